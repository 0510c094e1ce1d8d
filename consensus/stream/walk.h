// Checks that a member's store has all entries that it has to keep, and fetches those that it
// lacks. A round goes through all streams, and asks one peer after the other for each gap. Rounds
// are repeated until one leaves nothing out.
//
// An entry is lost when each other member has said for certain that it lacks the entry, too. While
// a member is away, the entry is only missing.
//
// Pure; the replica's thread's.
#pragma once

#include <optional>

#include "absl/functional/function_ref.h"
#include "consensus/stream/placement.h"
#include "consensus/stream/remote_reads.h"

namespace ringroad::stream {

class Walk {
 public:
  // A question for the store.
  struct Check {
    machine::StreamId stream;
    std::uint64_t position = 0;
    // Its answers.
    std::uint64_t held_until = 0, gap_until = 0;
    bool may_hold = false;
  };
  struct Missing {
    std::uint64_t entries = 0;
    machine::StreamId stream;  // that has some of them
  };

  Walk(Host& host, const Placement& placement, NodeId self)
      : host_(host), placement_(placement), self_(self) {}

  // Gives up the present round for a new one.
  void restart();
  // Another round follows the present one.
  void repeat() { must_repeat_ = true; }
  void on_damage() { must_repeat_ = has_met_gap_ = true; }
  // Entries that count as lost may have come back, with a member or its disk.
  void look_for_lost() { must_repeat_ |= has_passed_lost_; }

  // Without `has_room`, it fetches nothing.
  std::optional<Check> poll(const machine::Streams& streams, bool has_room, Nanos now);
  void on_checked(const Check& check, Nanos goes_on_at);
  // A peer's reply to a fetch. `store` gets each entry that is needed.
  void on_reply(NodeId from, const PeerMessage& reply, const machine::Streams& streams, Nanos now,
                absl::FunctionRef<void(const machine::LogItem&)> store);
  Nanos next_deadline() const { return is_done() ? kNever : goes_on_at_; }

  bool is_on() const { return round_.has_value(); }
  bool is_done() const { return !round_ && !must_repeat_; }
  // Since it was last done.
  bool has_met_gap() const { return has_met_gap_; }
  // To check or to fetch in this round.
  std::uint64_t entries_left() const { return round_ ? round_->entries_left : 0; }
  // What it could not get. Nothing while entries keep coming.
  Missing missing(Nanos now) const;
  std::uint64_t entries_fetched() const { return entries_fetched_; }

 private:
  struct Gap {
    std::uint64_t until = 0;         // in this member's store
    std::uint64_t nobody_until = 0;  // neither this member nor a peer that has answered has those
    NodeId asked = kNoNode;          // and has not answered
    raft::NodeSet tried = {}, lacking = {};
  };
  struct Round {
    machine::Blob name;  // where it is
    machine::StreamId stream;
    std::uint64_t position = 0;
    std::uint64_t last = 0;  // when it came to the stream; later entries came by the log
    std::optional<Gap> gap;
    std::uint64_t entries_left = 0;
    Missing missing;
  };

  void begin_round(const machine::Streams& streams);
  const machine::Stream* find_position(const machine::Streams& streams, Round& round) const;
  static void move_to(Round& round, std::uint64_t position);
  bool ask_next_peer(const Round& round, Gap& gap, Nanos now);
  void pass_gap(const machine::Stream& stream, Round& round, const Gap& gap);

  Host& host_;
  const Placement& placement_;
  const NodeId self_;
  std::optional<Round> round_;
  bool must_repeat_ = false, has_met_gap_ = false, has_passed_lost_ = false;
  Missing missed_before_;    // by the last whole round
  NodeId source_ = kNoNode;  // of the latest entries; it is asked first
  Nanos goes_on_at_, fetches_until_;
  std::uint64_t entries_fetched_ = 0;
};

}  // namespace ringroad::stream
