// The replicated state machine of a cluster: it is given the committed entries of the log, one
// after the other, and each of them changes the state in the same way on every node. It knows no
// clock, socket, thread or chance; time comes in as the leader's readings of its clock, which are
// entries themselves. Owned by the thread that drives the node's Raft.
//
// Invariants: entries are applied in the order of their indexes, none twice. What an entry does
// depends on the entry and the state alone. No entry does more than a bounded amount of work, none
// is too malformed to be refused.
//
// Levels. A node may run an older program than the others. What programs understand is numbered:
// every kind of command, and every rule about one, belongs to a level (rules.h). The state has a
// level of its own, and a command above it, or of a kind that the level does not have, is refused
// by every node, however new. So a new kind is used only after a command raised the level, which a
// node proposes when all members can follow. A node that can't is halted by it: it applies nothing
// from there on, and catches up from where it was when it runs a newer program. Refusing is a
// matter of the bytes and the state's level, never of what the program happens to know.
//
// The clock. The leader, and it alone, proposes kAdvanceClock from time to time: with its term, and
// with the state's clock as it was when it had applied the first entry of its own term, plus its
// own time since then. It takes the reading before it proposes what came in since the last one. A
// reading whose term is not that of its entry is refused, and the clock never goes back. Why
// nothing ends early by this: deadlines.h. These readings are the cluster's uptime. From level 7
// on, streams also count its downtime (downtime.h).
#pragma once

#include <memory>

#include "consensus/machine/ordered_log.h"
#include "consensus/machine/readings.h"
#include "consensus/machine/state.h"
#include "consensus/machine/stream_changes.h"

namespace ringroad::machine {

class Machine {
 public:
  // `known` is what this program understands; less than all of it only in tests.
  explicit Machine(const Limits& limits = {}, Level known = kLevelKnown)
      : known_(known), state_(std::make_unique<State>(limits)) {}
  // From a snapshot.
  explicit Machine(std::unique_ptr<State> state, Level known = kLevelKnown)
      : known_(known), state_(std::move(state)), stream_changes_(state_->applied) {}

  // Applies an entry. Without payload it is Raft's own and does nothing.
  // Invariant: it is the one after applied(), or the machine is halted.
  Answer apply(Index index, Term term, Bytes payload);
  // An entry that is none of the machine's: a change of membership.
  void pass(Index index);
  // After pass(), in Raft's mode: the members that this entry leaves.
  void note_members(raft::EntryId entry, raft::NodeSet members);

  // Answers an encoded query from what is applied; returns the bytes of the answer. Invariant:
  // room for an answer's header. An answer that does not fit says so.
  std::size_t query(Bytes request, std::span<std::byte> to);
  // Writes the answer to a `put batch` that has stored keys, with their versions. Returns its size.
  std::size_t describe_puts(const Answer& answer, std::span<std::byte> to) const;
  // Ends the readings of all keys that nobody has continued since the last call.
  void end_idle_readings() { readings_.end_idle(*state_); }
  // Likewise for listings (key_versions.h).
  void end_idle_listings() { state_->registry.versions().close_idle(); }

  // Frees memory that readings and snapshots no longer need, a little at a time. Returns how much
  // work that was.
  std::size_t tidy();

  // Of all commands and queries so far (work.h).
  std::uint64_t work() const { return state_->work().done(); }
  // The latest reading of the clock has left work, so the next one should come soon.
  bool has_backlog() const { return has_backlog_; }

  bool is_halted() const { return is_halted_; }
  Index applied() const { return state_->applied; }
  // The leader's latest reading.
  Nanos cluster_time() const { return state_->uptime(); }
  Level level() const { return state_->level; }
  const Rules& rules() const { return state_->rules(); }
  // When these move there is something new for watchers and subscribers.
  Revision revision() const { return state_->registry.revision(); }
  LogPosition log_last() const { return last_in_log(*state_); }
  const State& state() const { return *state_; }
  // For SnapshotWriter.
  State& state() { return *state_; }

 private:
  std::size_t answer_query(Bytes bytes, std::span<std::byte> to);
  Answer execute(const Request& request, Index index, Term term);
  Answer execute_once(const Request& request, Index index);
  Answer put_batch(const Request& batch);
  bool has_memory_for(const Request& write) const;
  Answer advance_clock(const Request& request, Term term);
  Answer raise_level(const Request& request);
  void import_marks();
  // cluster_record.cc
  Answer name_history(const Request& request, raft::EntryId entry);
  Answer jump_revision(const Request& request);
  Answer describe_member(const Request& request);
  Answer limit_state(const Request& request);
  Answer hold_leases(const Request& request);
  // downtime.cc
  Answer report_clock(const Request& request, Term term);

  Level known_;
  bool is_halted_ = false, has_backlog_ = false;
  std::unique_ptr<State> state_;
  Readings readings_;
  StreamChanges stream_changes_;
};

}  // namespace ringroad::machine
