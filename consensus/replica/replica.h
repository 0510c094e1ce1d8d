// A node's part in consensus. It connects a core to the log on disk, the replicated state, the
// peers and the programs. This class has all that does not depend on the core: raft_replica.h and
// byzantine_replica.h add one each. The consensus lcore, the embedded cluster and the simulator all
// run these objects by poll(now).
//
//   requests ──> queue ──> propose ─┐                ┌─> messages ──> Outbox
//   peers' messages ──> step ───────┼──> core ──> Ready ─> LogChannel ──> responses, when durable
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
// Files: replica.cc (start and end, counts), replica_jobs.cc (the log's jobs, its own snapshots),
// replica_requests.cc (requests of programs), replica_repeats.cc (when they are proposed again),
// replica_programs.cc (watches, what programs hold), replica_streams.cc (requests that need the
// disk), replica_admission.cc (when commands enter the log), replica_backup.cc, replica_burials.cc.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/raft.h"
#include "consensus/log/log_channel.h"
#include "consensus/log/log_writer.h"
#include "consensus/log/planted.h"
#include "consensus/log/recovery.h"
#include "consensus/machine/machine.h"
#include "consensus/machine/snapshot.h"
#include "consensus/replica/largest_holders.h"
#include "consensus/replica/outbox.h"
#include "consensus/replica/request_table.h"
#include "consensus/replica/room.h"
#include "consensus/replica/vitals.h"
#include "consensus/replica/watches.h"
#include "consensus/replica/work_window.h"
#include "consensus/stream/backup_source.h"
#include "consensus/stream/keeper.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"
#include "dataplane/core/consensus_counts.h"

namespace ringroad::consensus {

namespace durable = raft::durable;

// Of `raft`, the Byzantine mode takes the id and the election timeout.
struct ReplicaConfig {
  raft::Config raft;
  machine::Limits limits;
  // The replicated state that this member can hold (machine/memory.h). 0: no limit.
  std::uint64_t state_bytes_max = 0;
  // A snapshot is made, and the log cut, after compaction_entries, or held_bytes_max. These must
  // also have compaction_percent of the last snapshot's bytes, up to a quarter of held_bytes_max,
  // and at least all of its bytes. So the cost stays in proportion to the writes.
  std::uint64_t compaction_entries = 10'000;
  std::uint32_t compaction_percent = 100;
  // Or after so many bytes for streams, and then no more stay in the log. Their files have them
  // too. A short log uses its memory and its segments again.
  std::uint64_t compaction_stream_bytes = 16 << 20;
  // Entries before the snapshot that the log keeps for followers that are a little behind. They
  // have at most held_bytes_max.
  std::uint64_t kept_entries = 5'000;
  // A leader does not replace a snapshot that a follower still needs, up to these bounds.
  std::uint64_t held_entries_max = 160'000;
  std::uint64_t held_bytes_max = 64 << 20;
  // For the log in memory (raft_memory.cc). An entry counts as its payload and kLogEntryBytes.
  std::uint64_t log_bytes_max = 512 << 20;
  static constexpr std::uint64_t kLogEntryBytes = 256;
  // For each of: what a repair reads ahead, what a backup does, and a backup's pages of state.
  std::uint64_t read_ahead_bytes_max = 32 << 20;
  // The replica writes its own snapshots in pieces of this size.
  std::uint32_t snapshot_piece_bytes = 256 * 1024;
  // Limits of one proposal.
  std::uint32_t batch_requests_max = 256;
  std::uint32_t batch_bytes_max = 256 * 1024;
  // Of this node's writes to streams that are proposed and not answered. Further ones wait, so that
  // lease renewals and other small commands have no more than this ahead of them in the log.
  std::uint64_t stream_bytes_in_flight_max = 2 << 20;
  std::uint32_t message_bytes_max = 64 * 1024;  // to a peer
  // Limits an answer to a query. An answer that leaves items out says where to continue.
  std::uint32_t answer_bytes_max = machine::kValueBytesMax + 64 * 1024;
  // How often the leader writes the time to the log, while leases or sessions can expire.
  Nanos clock_interval = milliseconds(100);
  RequestLimits requests;
  // A member that has committed nothing for so long proposes an empty entry, to see that it can.
  Nanos probe_interval = seconds(5);
  // Members compare digests of their state at this interval, plus a second for each MiB of it.
  Nanos digest_interval = seconds(10);
  std::uint64_t zone = 0;  // machine::zone_number() of this node's zone
  // Whether an entry must be in raft.quorum_zones zones. The replica then sets raft.zones.
  bool commits_by_zones = false;
  // By node id, the zones in the configuration. They count for members that have recorded none.
  std::array<std::uint64_t, kNodesMax + 1> listed_zones{};
  // The time since 1970. It names a history, and measures downtime. 0: there is no such clock.
  std::function<Nanos()> wall_clock = [] { return Nanos{}; };
  durable::OnProgress on_progress;  // called only during the start
};

// A change of one member that an operator asks for.
struct MemberChange {
  raft::ConfChangeType type = raft::ConfChangeType::kAddNode;
  NodeId node;
  // Also if those voters that answer are then no majority: nothing commits before others are back.
  // And also if it drops a needed copy of a stream (consensus/stream/survey.h).
  bool may_lose_quorum = false;
  // Under Raft, a promotion ends with kNotVoter if the node has been removed meanwhile.
  bool needs_member = false;
};

class Replica {
 public:
  // Most Readys that can be on their way to the disk.
  static constexpr std::size_t kJobs = 256;
  // From this many on, the disk is busy: snapshots wait.
  static constexpr std::size_t kJobsOfABusyDisk = 32;
  // A pass applies no further command after so much work (machine/work.h), and likewise for
  // queries.
  static constexpr std::uint64_t kPassWork = machine::kStepWork;

  virtual ~Replica() = default;
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Sets the time. Call it before on_message: no message may be newer than the time, since leases
  // rely on it.
  virtual void tick(Nanos now) = 0;
  // An encoded message. `from` is the peer whose link it came over.
  virtual void on_message(NodeId from, std::span<const std::byte> bytes) = 0;
  // Messages to the peer are lost.
  virtual void on_unreachable(NodeId /*peer*/) {}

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
  [[nodiscard]] virtual bool change_members(const MemberChange& change, std::uint64_t client,
                                            Nanos deadline) = 0;
  // A drained node leads only when no other node can.
  void drain(bool is_drained) { is_drained_ = is_drained; }
  bool is_drained() const { return is_drained_; }
  // The node is about to end: any other one should lead.
  void leave() { is_leaving_ = true; }

  // Takes the finished jobs of the log. poll() does this first; tests call it to see the core
  // before the next Ready.
  std::uint32_t take_stored(Nanos now);
  // Does all pending work; returns how much there was.
  virtual std::uint32_t poll(Nanos now) = 0;
  // Next time at which poll() has work.
  virtual Nanos next_deadline() const = 0;

  // How long the log took to make the latest batch durable.
  Nanos latest_flush() const { return latest_flush_; }
  // The election timeout on the present paths. Other timeouts are multiples of it.
  virtual Nanos timeout() const { return config_.raft.election_timeout; }
  // The replica's part of ConsensusCounts. A copy has 1.5 KB.
  virtual ConsensusCounts counts() const = 0;
  // Writes what counts() does not have: its role and the members.
  virtual void fill_in(host::ConsensusReport& report) const = 0;
  // kNoNode: none is known here.
  virtual NodeId leader() const = 0;
  const machine::Machine& machine() const { return *machine_; }
  const stream::Keeper& keeper() const { return keeper_; }
  // It is a member that has caught up once, and has all entries that it has to keep.
  virtual bool has_whole_streams() const { return true; }
  bool is_stopped() const { return !stopped_.empty(); }
  // Why consensus stopped on this node; empty while it runs.
  const std::string& why_stopped() const { return stopped_; }
  // A snapshot of this node's own is being written, or a digest is being taken.
  bool is_saving() const { return is_saving_ || hashing_ != nullptr; }
  // The disk had no room for the last snapshot.
  bool snapshot_lacks_room() const { return given_up_ > 0; }
  // The log takes no more entries until its disk has room for them, or for a snapshot.
  bool wants_room() const { return channel_.wants_room() || is_log_full(); }

 protected:
  static constexpr std::uint32_t kReadysPerPass = 16;

  // A job on its way to the disk.
  struct Stored {
    Nanos since;
    bool is_batch = false;
    raft::Snapshot made;           // it ends this snapshot of the node's own
    std::vector<std::byte> bytes;  // a piece of a snapshot
  };

  Replica(const ReplicaConfig& config, durable::LogChannel& channel, Outbox& outbox,
          RequestSink& requests, Nanos now);

  // ---- What a core adds. ----

  // The job at this place of `stored_` has ended, and consensus goes on.
  virtual void on_stored(std::size_t place, const durable::LogJob& job) = 0;
  // Nothing of that job is needed any more.
  virtual void release(std::size_t place) = 0;
  // The job at that place is the keeper's errand, with all payloads that were applied so far.
  virtual void on_errand(std::size_t /*place*/) {}
  virtual void on_stop() = 0;
  virtual bool may_propose() const = 0;
  virtual raft::StepResult propose(std::span<const raft::Entry> entries) = 0;
  // False: what propose() has accepted is committed or replaced, without a second proposal.
  virtual bool may_lose_proposals() const { return true; }
  // on_read() will get the context. False: not now.
  virtual bool ask_read(std::uint64_t context, raft::ReadMode mode) = 0;
  // A quorum of the voters has links to this node.
  virtual bool hears_quorum() const = 0;
  virtual bool is_log_full() const { return false; }
  // Commands that add data wait meanwhile.
  virtual bool is_log_nearly_full() const { return false; }
  virtual bool keeps_streams() const { return false; }
  // Since 1970, for an entry of a replicated service.
  virtual Nanos time_for_services() const { return {}; }
  bool has_lost_files() const { return channel_.lost_files() != LostFiles::kNone; }
  // Requests for streams wait meanwhile. A leader raises the level at once (raft_levels.cc).
  bool awaits_level() const {
    return keeps_streams() && machine_->level() < machine::kLevelPrevious;
  }
  // The other members with a link.
  virtual raft::NodeSet linked_members() const { return {}; }
  // Those that keep streams.
  virtual raft::NodeSet all_members() const { return {}; }
  virtual Index log_first() const { return {}; }
  virtual void send_to_keeper(NodeId /*peer*/, const stream::PeerMessage& /*message*/) {}

  // replica.cc
  static absl::Status may_take_part(const durable::Recovered& recovered, NodeId self);
  void draw_life(Prng& prng);
  void stop(std::string why, StopCause cause = StopCause::kDisk);
  NodeId self() const { return config_.raft.id; }
  raft::Reluctance reluctance() const;
  bool needs_clock() const;
  // True if the message is of the other mode, and so of no use.
  bool note_mode(NodeId from, std::span<const std::byte> message, bool is_byzantine);
  Nanos own_deadline(bool has_change) const;
  // Without the core's own. A removed node gets no news, and lacks none.
  ConsensusCounts shared_counts(bool is_member) const;

  // replica_jobs.cc
  bool can_take_ready() const { return jobs_ < kJobs - 2; }
  durable::LogJob& claim();
  std::size_t last_place() const { return (first_job_ + jobs_ - 1) % kJobs; }
  std::uint32_t finish_jobs();
  std::span<std::byte> take_buffer(std::size_t bytes);
  void begin_snapshot(const raft::Snapshot& snapshot, std::vector<std::byte> front = {});
  std::optional<std::span<const std::byte>> write_piece(bool is_awaited);
  void give_up_snapshot();
  void count_snapshot();
  bool waits_for_room() const;
  void replace_machine(std::unique_ptr<machine::State> state);
  std::uint32_t discard_machines();

  // replica_programs.cc
  void wait_for_change(RequestSlot slot);
  void move_on(Request& request, machine::Revision from);
  void move_on(Request& request, Index from);
  void stop_waiting(RequestSlot slot);
  std::uint32_t answer_watches();
  void hold(Request& waiting, machine::Request& decoded);
  bool is_refused_for_room(const ClientRequest& request, const machine::Request& decoded);
  std::span<const std::byte> answer_with_reason(Limit limit, const machine::Request& request);
  machine::Holder holder_of(const Program& program, Share share) const;
  void end_unasked_session(std::span<const std::byte> request, const machine::Answer& result);
  std::uint32_t close_sessions();

  // replica_requests.cc
  std::uint32_t propose_requests();
  std::uint32_t propose_from(std::deque<RequestSlot>& queue);
  void mark_proposed(Request& request);
  std::deque<RequestSlot>& queue_for(const Request& request) {
    return is_renewal(request.kind) ? to_renew_ : to_propose_;
  }
  std::vector<RequestSlot>& to_read(raft::ReadMode mode) {
    return to_read_[static_cast<std::size_t>(mode)];
  }
  std::uint32_t start_reads(raft::ReadMode mode);
  void on_read(const raft::ReadState& read);
  std::uint32_t answer_reads();
  bool answer_query(RequestSlot slot);
  bool run_query(RequestSlot slot);
  bool lacks_reply_space(const Request& request) const;
  std::uint32_t answer_postponed();
  std::string describe_refusal(const machine::Request& request, const machine::Answer& result);
  std::uint32_t update_readings();
  machine::Answer apply_command(Index index, Term term, std::span<const std::byte> entry,
                                bool may_be_own);
  void answer_command(std::span<const std::byte> entry, const machine::Answer& result);
  std::uint32_t expire();
  void answer(RequestSlot slot, RegistryOutcome outcome, const machine::Answer& answer,
              std::span<const std::byte> bytes = {});
  RegistryOutcome why_not_done(const Request& request) const;
  std::span<const std::byte> own_entry(const machine::Request& request);
  // One that is lost has to come again.
  bool propose_own(const machine::Request& request);
  // Nothing if the entry holds another kind, or no valid request.
  static std::optional<machine::Request> request_of_kind(const raft::Entry& entry,
                                                         machine::Kind kind);
  void maybe_probe(bool is_member);
  std::span<const std::byte> clock_entry(Nanos time, Term term);

  // replica_repeats.cc
  Nanos repeat_timeout(std::uint32_t repeats) const;
  void propose_again();
  void ask_reads_again();
  void maybe_repeat(RequestSlot slot);
  void repeat(RequestSlot slot);
  bool abandon(RequestSlot slot);
  bool resume(const ClientRequest& request, const machine::Request& decoded);
  void forget_abandoned(const Request& request);

  // replica_streams.cc
  void on_new_streams();
  void take_stream_news();
  void wake_from(std::size_t first);
  std::uint32_t serve_streams();
  void invite_workers();
  // Of a worker's query that has to wait, though the state may have an answer: where it goes on.
  std::optional<machine::Next> lacks_news_for_worker(const Request& request) const;
  void answer_without_news(RequestSlot slot, machine::Next next);
  std::optional<stream::Keeper::FullDisk> disk_without_space_for(
      const machine::Request& command) const;
  void finish_errand();
  void read_stream(RequestSlot slot, const machine::AnswerReader& index);
  void on_stream_read(const stream::Read& read);
  bool stand_in_for_lost(RequestSlot slot, stream::Read& read);
  void answer_with_entries(RequestSlot slot, const stream::Read& read);
  void answer_with_log_entries(RequestSlot slot, const stream::Read& read);
  void ask_again_soon(RequestSlot slot);
  static std::uint64_t token_of(RequestSlot slot) {
    return std::uint64_t{slot.generation} << 32 | slot.index;
  }
  static RequestSlot slot_of(std::uint64_t token) {
    return {static_cast<std::uint32_t>(token), static_cast<std::uint32_t>(token >> 32)};
  }
  static RequestSlot slot_of(const stream::Read& read) { return slot_of(read.token); }
  void record_loss(const machine::Request& loss);
  void submit_of_streams(RequestSlot slot, const machine::Request& request);
  void refuse(RequestSlot slot, machine::Answer result, const std::string& reason);
  std::span<const std::byte> with_reason(machine::Kind kind, const machine::Answer& result,
                                         const std::string& reason);

  // replica_admission.cc
  bool writes_stream(const machine::Request& command) const {
    return is_stream_write(command) ||
           (appends_to_log(command.kind) && machine_->rules().stores_ordered_log);
  }
  bool has_slot_for(const ClientRequest& request, const machine::Request& decoded) const;
  void submit_of_registry(RequestSlot slot, const machine::Request& command);
  void queue_of_streams(RequestSlot slot, const machine::Request& command);
  void admit_commands();
  std::uint64_t stream_bytes_allowed() const;
  void size_windows(const Request& committed);
  void leave_window(const Request& request);

  // replica_backup.cc
  void begin_backup(RequestSlot slot);
  void answer_backup(RequestSlot slot);
  void refuse_backup_page(RequestSlot slot);
  void on_backup_read(const stream::Read& read);
  void tend_backup();

  // replica_burials.cc
  void read_spent_jobs();
  void on_burial_read(const stream::Read& read);
  void propose_burial(const machine::Blob& queue, machine::StreamId id,
                      const machine::LogItem& job);
  bool has_disk_for_letters() const;

  struct {
    Nanos next_at;
    machine::EntryKey next;  // the spent job that the next round begins with
    std::uint32_t reads = 0;
  } burials_;

  ReplicaConfig config_;
  durable::LogChannel& channel_;
  Outbox& outbox_;
  RequestSink& sink_;
  Nanos now_;
  std::uint32_t life_ = 0;  // random; tells this run's envelopes from those of earlier runs
  std::string stopped_;
  StopCause stop_cause_ = StopCause::kDisk;

  std::unique_ptr<machine::Machine> machine_;
  std::vector<std::unique_ptr<machine::Machine>> discarded_;  // freed a part in each pass
  NodeId leader_ = kNoNode;                                   // whom requests wait for
  bool is_drained_ = false, is_leaving_ = false;
  Vitals vitals_;
  std::array<Nanos, kNodesMax + 1> other_mode_until_{};

  std::array<Stored, kJobs> stored_;
  std::uint64_t first_job_ = 0;  // oldest open job
  std::size_t jobs_ = 0;
  std::vector<std::vector<std::byte>> buffers_;  // Stored::bytes of finished jobs

  // Snapshots: the latest durable one, and the one being written.
  raft::Snapshot snapshot_;
  Index previous_snapshot_;
  std::unique_ptr<machine::SnapshotWriter> writing_;
  std::unique_ptr<machine::SnapshotWriter> hashing_;  // for a digest; never beside `writing_`
  std::vector<std::byte> front_;                      // goes before the machine's state
  raft::Snapshot to_write_;
  std::uint64_t written_bytes_ = 0;
  bool is_saving_ = false;      // until it is durable
  std::uint32_t given_up_ = 0;  // since the last successful one
  Nanos saving_since_;
  Nanos next_piece_at_;
  Nanos gave_up_at_;
  std::uint64_t bytes_since_piece_ = 0;  // applied

  RequestTable requests_;
  std::deque<RequestSlot> to_renew_, to_propose_;  // renewals go first
  std::deque<RequestSlot> held_writes_;            // of keys, until the log has space
  std::set<std::uint32_t> held_programs_;          // the places of those
  std::deque<RequestSlot> postponed_;  // queries that are due, and wait for a later pass
  std::uint64_t query_work_ = 0, apply_work_ = 0;  // of this pass
  std::uint64_t command_work_ = 0;                 // of the latest command
  std::uint64_t memory_before_ = 0;                // the state's, before the latest command
  LargestHolders holders_;
  bool has_proposed_ = false;  // since propose_again()
  struct {
    Nanos proposed_at, committed_at;
  } latest_commit_;  // of this node's commands
  // Proposed commands without a client, by session and number.
  std::map<std::pair<std::uint64_t, std::uint64_t>, RequestSlot> abandoned_;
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
  std::uint32_t read_repeats_ = 0;  // since the last answer
  Watches watches_;
  // What watches were last told of.
  machine::Revision watched_revision_;
  machine::LogPosition watched_log_;
  std::vector<RequestSlot> woken_;
  Programs programs_;
  std::vector<machine::ClientId> to_close_;
  std::uint64_t growth_ = 0;       // bytes that the writes under way add to the registry
  std::vector<std::byte> reason_;  // an answer with one, or with entries of a stream
  std::uint64_t last_context_ = 0;
  Nanos next_idle_readings_at_;
  std::uint32_t idle_periods_ = 0;
  std::vector<std::byte> answer_buffer_;
  std::vector<raft::Entry> proposal_;

  class KeeperHost final : public stream::Keeper::Host {
   public:
    explicit KeeperHost(Replica& replica) : replica_(replica) {}
    raft::NodeSet peers() const override { return replica_.linked_members(); }
    raft::NodeSet members() const override { return replica_.all_members(); }
    Index log_first() const override { return replica_.log_first(); }
    Nanos round_trip(NodeId peer) const override { return replica_.outbox_.round_trip(peer); }
    bool has_room(NodeId peer) const override { return replica_.outbox_.has_room(peer); }
    void send(NodeId peer, const stream::PeerMessage& message) override {
      replica_.send_to_keeper(peer, message);
    }
    void on_read(const stream::Read& read) override { replica_.on_stream_read(read); }
    bool is_awaited(const stream::Read& read) const override {
      return replica_.requests_.find(slot_of(read)) != nullptr;
    }
    void on_loss(machine::Bytes name, machine::StreamId stream, std::uint64_t first,
                 std::uint64_t last) override {
      replica_.record_loss({.kind = machine::Kind::kRecordLoss,
                            .key = name,
                            .revision = machine::Revision{last},
                            .position = machine::LogPosition{first},
                            .after = stream.value});
    }

   private:
    Replica& replica_;
  } keeper_host_{*this};
  stream::Keeper keeper_;
  WorkWindow stream_writes_, costly_;
  std::uint64_t stream_bytes_in_flight_ = 0;
  std::uint64_t stream_window_bytes_ = config_.stream_bytes_in_flight_max;
  std::vector<RequestSlot> awaiting_level_;  // commands
  std::vector<RequestSlot> streams_woken_, at_gaps_;
  Nanos read_gaps_at_ = kNever;
  struct Backup {
    std::uint64_t id = 0;  // 0: there is none
    Nanos asked_at;
    std::unique_ptr<stream::BackupSource> source;
  } backup_;
  std::vector<RequestSlot> awaiting_pages_;

  std::vector<std::byte> own_entry_;
  Nanos probed_at_;
  Nanos expired_at_;
  Nanos first_deadline_ = kNever;  // no request has an earlier one

  ConsensusCounts counts_;  // without its gauges
  Nanos latest_flush_;
};

}  // namespace ringroad::consensus
