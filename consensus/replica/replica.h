// A node's part in consensus. It drives a Raft and connects it to the log on disk, the replicated
// state, the peers and the programs. The consensus lcore, the embedded cluster and the simulator
// all run this object by poll(now).
//
//   requests ──> queue ──> propose ─┐                ┌─> messages ──> Outbox
//   peers' messages ──> step ───────┼──> Raft ──> Ready ─> LogChannel ──> responses, when durable
//   time ──────────────> tick ──────┘                └─> committed ──> Machine ──> answers
//
// One thread makes all calls; none blocks. The log writer's thread owns the other end of the
// channel (LogService).
//
// Invariants:
// - a Ready's responses are sent only after its job ended with kOk;
// - a Ready is taken only while a job is free to store it, so queues are bounded;
// - each request gets one answer: its result, or why there is none;
// - after a failed write the replica sends and stores nothing, and answers kStopped.
//
// Files: replica.cc (start, inputs, time), replica_ready.cc (the batch), replica_snapshots.cc,
// replica_requests.cc (requests of programs), replica_programs.cc (watches, and what programs
// hold), replica_members.cc (members, and who should lead).
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/codec.h"
#include "consensus/core/raft.h"
#include "consensus/log/log_channel.h"
#include "consensus/log/log_writer.h"
#include "consensus/log/planted.h"
#include "consensus/log/recovery.h"
#include "consensus/machine/machine.h"
#include "consensus/machine/snapshot.h"
#include "consensus/replica/request_table.h"
#include "consensus/replica/room.h"
#include "consensus/replica/vitals.h"
#include "consensus/replica/watches.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"
#include "dataplane/core/consensus_counts.h"

namespace ringroad::consensus {

namespace durable = raft::durable;

// Sends messages to the peers. It may lose, repeat and reorder them.
class Outbox {
 public:
  // The message's data is valid during the call. To keep payloads of entries longer, reference them
  // (Replica::payloads).
  virtual void send(const raft::Message& message) = 0;
  // The link to the peer is up.
  virtual bool is_connected(NodeId peer) const = 0;
  // The peer takes more messages that can wait. Without room, messages may be lost.
  virtual bool has_room(NodeId /*peer*/) const { return true; }

 protected:
  ~Outbox() = default;
};

struct ReplicaConfig {
  raft::Config raft;
  machine::Limits limits;
  // A snapshot is made, and the log cut, after compaction_entries, or held_bytes_max. These must
  // also have at least compaction_percent of the last snapshot's bytes, or of a quarter of
  // held_bytes_max if that is less. So the cost stays in proportion to the writes.
  std::uint64_t compaction_entries = 10'000;
  std::uint32_t compaction_percent = 100;
  // Entries before the snapshot that the log keeps for followers that are a little behind. They
  // have at most held_bytes_max.
  std::uint64_t kept_entries = 5'000;
  // A leader also keeps the snapshot that it is sending, up to these bounds, and the entries that
  // connected followers lack, up to catch_up_bytes_max. Under load they would otherwise be gone
  // before they arrive.
  std::uint64_t held_entries_max = 160'000;
  std::uint64_t held_bytes_max = 64 << 20;
  std::uint64_t catch_up_bytes_max = 256 << 20;
  // For the log in memory. While the disk has no room for a snapshot, a log of this size takes no
  // more entries.
  std::uint64_t log_bytes_max = 128 << 20;
  // The replica writes its own snapshots in pieces of this size.
  std::uint32_t snapshot_piece_bytes = 256 * 1024;
  // Limits of one proposal.
  std::uint32_t batch_requests_max = 256;
  std::uint32_t batch_bytes_max = 256 * 1024;
  // Limits an answer to a query. An answer that leaves items out says where to continue.
  std::uint32_t answer_bytes_max = machine::kValueBytesMax + 64 * 1024;
  // How often the leader writes the time to the log, while leases or sessions can expire.
  Nanos clock_interval = milliseconds(100);
  RequestLimits requests;
};

// A change of one member that an operator asks for.
struct MemberChange {
  raft::ConfChangeType type = raft::ConfChangeType::kAddNode;
  NodeId node;
  // Also if those voters that answer are then no majority: nothing commits before others are back.
  bool may_lose_quorum = false;
};

class Replica {
 public:
  // Most Readys that can be on their way to the disk.
  static constexpr std::size_t kJobs = 256;
  // From this many on, the disk is busy: snapshots wait.
  static constexpr std::size_t kJobsOfABusyDisk = 32;

  // Starts from a formatted, recovered folder. An error says why this node cannot take part.
  // `channel` has no open job; a LogService with the log of the same recovery serves it. All
  // arguments but the config outlive the replica.
  static absl::StatusOr<std::unique_ptr<Replica>> start(
      const ReplicaConfig& config, durable::FileSystem& files, const durable::Recovered& recovered,
      durable::LogChannel& channel, Outbox& outbox, RequestSink& requests, Prng prng, Nanos now);
  // For a folder that start() or the log refused: the replica behaves as after a failed write. Its
  // channel needs no LogService.
  static std::unique_ptr<Replica> stopped(const ReplicaConfig& config, durable::LogChannel& channel,
                                          Outbox& outbox, RequestSink& requests, Prng prng,
                                          Nanos now, std::string why);
  ~Replica();
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Sets the time. Call it before on_message: no message may be newer than the time, since leases
  // rely on it.
  void tick(Nanos now);
  // An encoded message. `from` is the peer whose link it came over.
  void on_message(NodeId from, std::span<const std::byte> bytes);
  // Messages to the peer are lost.
  void on_unreachable(NodeId peer);

  // Takes a copy of an encoded request (machine/request.h). The sink gets its answer, possibly
  // before this returns. False: no room, and there will be no answer.
  [[nodiscard]] bool submit(const ClientRequest& request, Nanos now);

  // The names of this node's programs, which the caller keeps up to date.
  Programs& programs() { return programs_; }
  // The programs that were at this place before `generation` are gone: their reads end, and their
  // sessions are closed.
  void end_programs(std::uint32_t place, std::uint32_t generation, Nanos now);

  // Makes the change, after others that were asked for before. The sink gets the client's answer
  // when this node's configuration shows the change, or with the reason why it is not made. False:
  // no room, and there will be no answer.
  [[nodiscard]] bool change_members(const MemberChange& change, std::uint64_t client,
                                    Nanos deadline);
  void transfer_leader(NodeId to);
  // A drained node leads only when no other node can.
  void drain(bool is_drained) { is_drained_ = is_drained; }
  bool is_drained() const { return is_drained_; }
  // The node is about to end: any other one should lead.
  void leave() { is_leaving_ = true; }
  void set_zone_loss(raft::ZoneLossPolicy policy) { raft_->set_zone_loss(policy); }

  // Takes the finished jobs of the log. poll() does this first; tests call it to see the core
  // before the next Ready.
  std::uint32_t take_stored(Nanos now);
  // Does all pending work; returns how much there was.
  std::uint32_t poll(Nanos now);
  // Next time at which poll() has work.
  Nanos next_deadline() const;

  // How long the log took to make the latest batch durable.
  Nanos latest_flush() const { return latest_flush_; }
  // The replica's part of ConsensusCounts. A copy has 1.5 KB.
  ConsensusCounts counts() const;
  const raft::Raft& raft() const { return *raft_; }
  // Holds the payloads of sent entries.
  raft::PayloadArena& payloads() { return raft_->arena(); }
  // Tests only: direct access to the core, to inject unexpected calls.
  raft::Raft& raft_to_bother() { return *raft_; }
  const machine::Machine& machine() const { return *machine_; }
  bool is_stopped() const { return !stopped_.empty(); }
  // Why consensus stopped on this node; empty while it runs.
  const std::string& why_stopped() const { return stopped_; }
  // A snapshot of this node's own is being written.
  bool is_saving() const { return is_saving_; }
  // The disk had no room for the last snapshot.
  bool snapshot_lacks_room() const { return given_up_ > 0; }
  // The log takes no more entries until its disk has room for them, or for a snapshot.
  bool wants_room() const { return channel_.wants_room() || is_log_full(); }

 private:
  // A Ready on its way to the disk, with the work that follows when it is durable.
  struct Stored {
    Nanos since;  // start of the job
    bool is_batch = false;
    std::vector<raft::Message> responses;
    std::vector<const std::byte*> payloads;  // in the arena, referenced
    std::unique_ptr<machine::State> state;   // from a received snapshot
    raft::Snapshot installed;
    raft::Snapshot made;           // by this node
    std::vector<std::byte> bytes;  // of `made`, or of a chunk to send
    std::optional<raft::Message> chunk;
  };

  // A change of members that an operator waits for.
  struct WaitingChange {
    MemberChange change;
    std::uint64_t client = 0;
    Nanos asked_at, deadline;
    Nanos next_look_at;
    std::optional<std::uint64_t> read;  // the leader is asked how far to apply before a look
    std::optional<Index> look_at;       // so far
    bool was_proposed = false;          // at least once, so it may take effect
    std::optional<Nanos> loses_quorum_since;
    // An entry that was appended after the request came, and the members that have it.
    raft::EntryId probe;
    raft::NodeSet storers;
  };

  Replica(const ReplicaConfig& config, durable::LogChannel& channel, Outbox& outbox,
          RequestSink& requests, Nanos now);

  // replica.cc
  void step(const raft::Message& message);
  bool is_refused(const raft::Message& message) const;
  void stop(std::string why);
  std::uint32_t maybe_readmit();

  // replica_members.cc
  raft::Reluctance reluctance() const;
  void maybe_give_way();
  bool shows(const MemberChange& change) const;
  bool keeps_quorum(WaitingChange& first);
  raft::NodeSet voters_after(const MemberChange& change) const;
  bool answers(NodeId id) const;
  std::uint32_t change_members_on();
  std::uint32_t make_change(WaitingChange& first);
  void on_members_changed();
  void on_change_read(const raft::ReadState& read);
  RegistryOutcome why_not_changed(std::size_t place) const;
  void end_change(std::size_t place, RegistryOutcome outcome);
  Nanos change_waits_for() const;

  // replica_ready.cc
  bool can_take_ready() const { return jobs_ < kJobs - 2; }
  bool may_take_ready() const;
  Nanos next_ready_at() const { return ready_taken_at_ + config_.raft.heartbeat_interval / 2; }
  void take_ready();
  durable::LogJob& claim(Stored*& stored);
  void store(const raft::Ready& ready);
  std::uint32_t finish_jobs();
  void finish(Stored& stored, const durable::LogJob& job);
  void take_buffer(Stored& stored, std::size_t bytes);
  void release(Stored& stored);
  void apply(std::span<const raft::Entry> entries);
  void apply_conf_change(const raft::Entry& entry);
  void send(const raft::Message& message);

  // replica_snapshots.cc
  void read_chunk(const raft::Message& message);
  void finish_chunk(Stored& stored, bool is_read);
  bool take_arrival(const raft::Message& message);
  void take_chunks(const raft::Ready& ready, durable::LogJob& job, Stored& stored);
  std::uint32_t write_snapshot();
  void give_up_snapshot();
  void finish_snapshot(const raft::Snapshot& snapshot);
  Index needed_by_followers() const;
  bool waits_for_room() const;
  bool wants_snapshot() const;
  bool is_arriving() const;
  bool is_log_full() const {
    return given_up_ > 0 && raft_->log().bytes() >= config_.log_bytes_max;
  }

  // replica_programs.cc
  void wait_for_change(RequestSlot slot);
  void move_on(Request& request, machine::Revision from);
  void stop_waiting(RequestSlot slot);
  std::uint32_t answer_watches();
  void hold(Request& waiting, machine::Request& decoded);
  bool is_refused_for_room(const ClientRequest& request, const machine::Request& decoded);
  std::span<const std::byte> answer_with_reason(Limit limit, const machine::Request& request);
  void end_unasked_session(std::span<const std::byte> request, const machine::Answer& result);
  std::uint32_t close_sessions();

  // replica_requests.cc
  // A follower passes proposals on.
  bool may_propose() const {
    return leader_ == config_.raft.id || (leader_ != kNoNode && outbox_.has_room(leader_));
  }
  std::uint32_t propose_requests();
  std::vector<RequestSlot>& to_read(raft::ReadMode mode) {
    return to_read_[static_cast<std::size_t>(mode)];
  }
  std::uint32_t start_reads(raft::ReadMode mode);
  void on_reads(std::span<const raft::ReadState> reads);
  std::uint32_t answer_reads();
  bool answer_query(RequestSlot slot);
  std::uint32_t update_readings();
  void answer_command(std::span<const std::byte> entry, const machine::Answer& result);
  std::uint32_t expire();
  void answer(RequestSlot slot, RegistryOutcome outcome, const machine::Answer& answer,
              std::span<const std::byte> bytes = {});
  RegistryOutcome why_not_done(const Request& request) const;
  bool hears_quorum() const;
  void propose_clock();
  void propose_again();

  ReplicaConfig config_;
  durable::LogChannel& channel_;
  Outbox& outbox_;
  RequestSink& sink_;
  Nanos now_;
  std::uint32_t life_ = 0;  // random; tells this run's envelopes from those of earlier runs
  std::string stopped_;

  std::unique_ptr<raft::Raft> raft_;
  std::unique_ptr<machine::Machine> machine_;
  raft::ConfState conf_;
  std::optional<durable::AppliedConfiguration> conf_to_store_;
  std::optional<raft::HardState> hard_state_to_store_;
  std::vector<raft::Entry> decoded_;
  std::vector<raft::Entry> committing_;
  NodeId leader_ = kNoNode;
  Term leader_term_;
  bool is_drained_ = false, is_leaving_ = false;
  Nanos gave_way_at_;
  Nanos give_way_pause_;
  Vitals vitals_;
  std::deque<WaitingChange> changes_;
  std::optional<Nanos> change_pending_since_;  // leader: one is proposed, or has to be ended
  Nanos ready_taken_at_;

  std::array<Stored, kJobs> stored_;
  std::uint64_t first_job_ = 0;  // oldest open job
  std::size_t jobs_ = 0;
  std::vector<std::vector<std::byte>> buffers_;  // Stored::bytes of finished jobs

  // Snapshots: the latest durable one, the one being written, the one being received.
  raft::Snapshot snapshot_;
  Index previous_snapshot_;
  std::unique_ptr<machine::SnapshotWriter> writing_;
  raft::Snapshot to_write_;
  std::uint64_t written_bytes_ = 0;
  bool is_saving_ = false;      // until it is durable
  bool is_damaged_ = false;     // the latest one: another one takes its place at once
  std::uint32_t given_up_ = 0;  // since the last successful one
  Nanos saving_since_;
  Nanos next_piece_at_;
  Nanos gave_up_at_;
  std::uint64_t bytes_since_piece_ = 0;     // applied
  std::uint64_t bytes_since_snapshot_ = 0;  // likewise
  std::uint64_t bytes_in_snapshot_ = 0;     // bytes_since_snapshot_ when the open one began
  struct Arrival {
    raft::EntryId id;
    std::uint64_t bytes = 0, size_bytes = 0;
    Nanos latest_at;  // when the latest piece came
    std::unique_ptr<machine::SnapshotReader> reader;
    std::unique_ptr<machine::State> state;  // when all of it is here
  };
  Arrival arrival_;
  bool is_installing_ = false;

  RequestTable requests_;
  std::deque<RequestSlot> to_propose_;
  // By raft::ReadMode, so that lease reads do not wait for a round of heartbeats.
  std::array<std::vector<RequestSlot>, 2> to_read_;
  struct ReadGroup {
    raft::ReadMode mode = raft::ReadMode::kSafe;
    std::uint64_t context = 0;
    Nanos asked_at;
    std::optional<Index> index;
    std::vector<RequestSlot> members;
  };
  std::deque<ReadGroup> reads_;
  Watches watches_;
  // What watches were last told of.
  machine::Revision watched_revision_;
  machine::LogPosition watched_log_;
  std::vector<RequestSlot> woken_;
  Programs programs_;
  std::vector<machine::ClientId> to_close_;
  std::uint64_t growth_ = 0;  // bytes that the writes under way add to the registry
  struct Reason {             // why there was no room, as of some time ago
    std::string text;
    Nanos told_at;
  };
  std::array<Reason, kLimits> reasons_;
  std::vector<std::byte> reason_;  // an answer with one
  std::uint64_t last_context_ = 0;
  Nanos next_idle_readings_at_;
  std::vector<std::byte> answer_buffer_;
  std::vector<raft::Entry> proposal_;

  // The leader's readings of the clock (machine/machine.h).
  Term clock_term_;
  Nanos clock_base_;
  Nanos clock_since_;
  Nanos clock_proposed_at_;
  std::vector<std::byte> clock_entry_;
  Nanos expired_at_;

  ConsensusCounts counts_;  // without its gauges
  Nanos latest_flush_;
};

// A planted bug for tests, on a state from a snapshot (consensus/log/planted.h).
void forget_sessions_if_planted(machine::State& state);

}  // namespace ringroad::consensus
