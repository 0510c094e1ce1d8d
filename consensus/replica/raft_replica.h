// The replica (replica.h) around a Raft.
//
// Files: raft_start.cc, raft_replica.cc (inputs, time), raft_ready.cc (the batch),
// raft_snapshots.cc, raft_memory.cc (the bound of the log, and who has enough memory to join),
// raft_members.cc (members, and who should lead), raft_levels.cc (when the level rises),
// raft_history.cc (one history, and digests), raft_time.cc (downtime and planned restarts),
// raft_renewals.cc (shared and confirmed renewals), raft_zones.cc (the members' zones).
#pragma once

#include "consensus/core/codec.h"
#include "consensus/core/raft.h"
#include "consensus/replica/peer_reports.h"
#include "consensus/replica/replica.h"
#include "consensus/stream/survey.h"

namespace ringroad::consensus {

class RaftReplica final : public Replica {
 public:
  // Starts from a formatted, recovered folder. An error says why this node cannot take part.
  // `channel` has no open job; a LogService with the log of the same recovery serves it. All
  // arguments but the config outlive the replica.
  static absl::StatusOr<std::unique_ptr<RaftReplica>> start(
      const ReplicaConfig& config, durable::FileSystem& files, const durable::Recovered& recovered,
      durable::LogChannel& channel, Outbox& outbox, RequestSink& requests, Prng prng, Nanos now);
  // For a folder of either mode that start() or the log refused: the replica behaves as after a
  // failed write. Its channel needs no LogService.
  static std::unique_ptr<RaftReplica> stopped(const ReplicaConfig& config,
                                              durable::LogChannel& channel, Outbox& outbox,
                                              RequestSink& requests, Prng prng, Nanos now,
                                              std::string why);
  ~RaftReplica() override;

  void tick(Nanos now) override;
  void on_message(NodeId from, std::span<const std::byte> bytes) override;
  void on_unreachable(NodeId peer) override;
  bool change_members(const MemberChange& change, std::uint64_t client, Nanos deadline) override;
  std::uint32_t poll(Nanos now) override;
  Nanos next_deadline() const override;
  ConsensusCounts counts() const override;
  void fill_in(host::ConsensusReport& report) const override;
  NodeId leader() const override { return raft_->leader(); }
  Nanos timeout() const override { return raft_->election_timeout(); }
  bool has_whole_streams() const override;

  // After leave(): asks the cluster to keep the leases of this node's agents until it is back.
  void announce_restart() { time_.is_restarting = true; }
  // The cluster has yet to confirm that.
  bool is_announcing_restart() const;
  void transfer_leader(NodeId to);
  void set_zone_loss(raft::ZoneLossPolicy policy) { raft_->set_zone_loss(policy); }
  void limit_inflight(std::uint32_t messages) { raft_->limit_inflight(messages); }
  const raft::Raft& raft() const { return *raft_; }
  // What counts against ReplicaConfig::log_bytes_max.
  std::uint64_t log_memory_bytes() const;
  // Holds the payloads of sent entries.
  raft::PayloadArena& payloads() { return raft_->arena(); }
  // Tests only: direct access to the core, to inject unexpected calls.
  raft::Raft& raft_to_bother() { return *raft_; }

 private:
  // What follows when a job is done.
  struct Sequel {
    std::vector<raft::Message> responses;
    std::vector<const std::byte*> payloads;  // in the arena, referenced
    std::unique_ptr<machine::State> state;   // from a received snapshot
    raft::Snapshot installed;
    std::optional<raft::Message> chunk;  // to send, with the job's bytes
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
    stream::Survey survey;
    stream::Finding of_streams;  // at the last look
    // An entry that was appended after the request came, and the members that have it.
    raft::EntryId probe;
    raft::NodeSet storers;
    std::optional<Nanos> memory_asked_at;
    std::optional<std::uint64_t> state_bytes_max;  // of the node, once it has replied
  };

  // Whether a leader's log waits for a follower.
  struct CatchUp {
    Nanos waits_until;
    Nanos waits_again_at;  // for one that has made no progress, and needs a snapshot
    std::pair<Index, std::uint64_t> stored;  // the latest snapshot, and its bytes that it has
    std::uint64_t snapshot_bytes = 0;        // of the one that it is sent
    Nanos slowed_for, slowed_at;  // for how long writers have waited for it lately, and when last
    Nanos ignored_until;
    std::uint32_t doublings = 0;  // of the time that they may wait
  };

  using Replica::Replica;

  // raft_start.cc
  absl::Status replay(durable::FileSystem& files, durable::EntryReader& reader, Index last,
                      raft::Snapshot& base);
  absl::Status make_core(raft::Restored restored, durable::EntryReader& reader, Index last,
                         Prng prng);

  // raft_memory.cc
  bool is_log_nearly_full() const override;
  bool is_log_at_bound() const;
  void note_progress(const raft::Message& response);
  bool lacks_snapshot(NodeId follower) const;
  bool is_snapshot_awaited() const;
  std::optional<Index> waited_for(NodeId follower);
  std::uint32_t trim_log();
  void slow_writers(bool is_slowed);
  void limit_slowing(NodeId follower);
  bool on_memory_message(NodeId from, const stream::PeerMessage& message);
  bool has_enough_memory(WaitingChange& first);
  bool is_outdated_for(const raft::Message& chunk) const;
  bool is_too_large_to_join(const raft::Snapshot& snapshot);

  // raft_replica.cc
  void read_round_trips();
  void repeat_lost_requests();
  void step(const raft::Message& message);
  bool is_refused(const raft::Message& message) const;
  std::uint32_t maybe_readmit();
  void on_stop() override;
  // A follower passes proposals on.
  bool may_propose() const override {
    return leader_ == config_.raft.id ||
           (leader_ != kNoNode && outbox_.is_connected(leader_) && outbox_.has_room(leader_));
  }
  bool may_lose_proposals() const override { return leader_ != config_.raft.id; }
  raft::StepResult propose(std::span<const raft::Entry> entries) override {
    return raft_->propose(entries);
  }
  bool ask_read(std::uint64_t context, raft::ReadMode mode) override {
    return !cluster().awaits_name() && (leader_ == self() || outbox_.is_connected(leader_)) &&
           raft_->read_index(context, mode) == raft::StepResult::kOk;
  }
  bool hears_quorum() const override;
  void propose_clock();
  bool has_clock_backlog() const;

  // raft_time.cc
  Nanos time_for_services() const override;
  bool awaits_downtime() const;
  void follow_downtime();
  void report_clock();
  void maybe_report_offset();
  bool has_waited_for_reports() const;
  void report_for_new_term(bool is_in_term);
  void propose_clock_report(machine::ClockReport purpose, Nanos wall_clock, std::uint64_t detail);
  bool is_back(NodeId node) const;
  void report_absences();

  // raft_renewals.cc
  void share_renewals();
  bool propose_renewals(std::span<const RequestSlot> slots);
  void note_shared_renewals(const Envelope& envelope, machine::Bytes renewals);
  void note_renewal(const raft::Entry& entry, const machine::Answer& result);
  void confirm_renewals();
  void on_renewed(machine::Bytes items);

  // raft_levels.cc
  bool keeps_streams() const override { return true; }
  raft::NodeSet linked_members() const override;
  raft::NodeSet all_members() const override { return raft_->tracker().members(); }
  void on_stream_message(NodeId from, const stream::PeerMessage& message);
  stream::PeerMessage report_on(const stream::PeerMessage& survey);
  bool is_up_to_date() const;
  Index log_first() const override { return raft_->log().first_index(); }
  void greet_members();
  machine::Level common_level() const;
  void maybe_raise_level();
  bool propose_level(machine::Level level);

  // raft_history.cc
  const machine::ClusterRecord& cluster() const { return machine_->state().cluster; }
  void note_entry(const raft::Entry& entry);
  std::uint64_t proposed_history() const;
  HistoryStamp stamp_for(NodeId peer) const;
  void send_stamped(raft::Message message);
  void send_to_keeper(NodeId peer, const stream::PeerMessage& message) override;
  bool accept_stamp(NodeId from, const Stamped& message);
  bool accept_sender(NodeId from, const std::optional<HistoryStamp>& stamp, raft::Message& message);
  bool is_joining() const;
  bool suits_empty_log(const HistoryStamp& peer, const raft::Message& message) const;
  bool contradicts_commit(const raft::Message& append) const;
  void check_newer_members();
  void maybe_name_history();
  void maybe_describe_self();
  void send_reports();
  void maybe_order_digest();
  void begin_digest();
  std::uint32_t continue_digest();

  // raft_zones.cc
  void note_zone(const raft::Entry& entry);
  std::uint64_t zone_of(NodeId member) const;
  void update_zones();
  raft::NodeSet voters_without_zone() const;

  // raft_members.cc
  void maybe_give_way();
  bool shows(const MemberChange& change) const;
  bool keeps_quorum(WaitingChange& first);
  bool keeps_copies(WaitingChange& first);
  raft::NodeSet voters_after(const MemberChange& change) const;
  bool answers(NodeId id) const;
  std::uint32_t change_members_on();
  std::uint32_t make_change(WaitingChange& first);
  void on_members_changed();
  void on_change_read(const raft::ReadState& read);
  RegistryOutcome why_not_changed(std::size_t place) const;
  void end_change(std::size_t place, RegistryOutcome outcome);
  Nanos change_waits_for() const;

  // raft_ready.cc
  bool may_take_ready() const;
  Nanos next_ready_at() const { return ready_taken_at_ + config_.raft.heartbeat_interval / 2; }
  void take_ready();
  void store(const raft::Ready& ready);
  void on_stored(std::size_t place, const durable::LogJob& job) override;
  void release(std::size_t place) override;
  void on_errand(std::size_t place) override;
  bool only_repeats_response(const raft::Ready& ready);
  std::span<const raft::Entry> apply(std::span<const raft::Entry> entries);
  void apply_conf_change(const raft::Entry& entry);
  void send(const raft::Message& message);

  // raft_snapshots.cc
  void read_chunk(const raft::Message& message);
  void finish_chunk(raft::Message message, const std::byte* bytes, bool is_read);
  bool take_arrival(const raft::Message& message);
  void drop_arrival();
  bool wait_for_backup();
  void take_chunks(const raft::Ready& ready, durable::LogJob& job, Sequel& sequel);
  std::uint32_t write_snapshot();
  void finish_snapshot(const raft::Snapshot& snapshot);
  Index needed_by_followers() const;
  bool is_long_by_streams() const;
  bool wants_snapshot() const;
  bool is_arriving() const;
  bool is_log_full() const override {
    return given_up_ > 0 && log_memory_bytes() >= config_.log_bytes_max;
  }

  std::unique_ptr<raft::Raft> raft_;
  raft::ConfState conf_;
  std::optional<durable::AppliedConfiguration> conf_to_store_;
  std::optional<raft::HardState> hard_state_to_store_;
  std::vector<raft::Entry> decoded_;
  std::vector<raft::Entry> committing_;
  Term leader_term_;
  Nanos gave_way_at_;
  std::deque<WaitingChange> changes_;
  std::optional<Nanos> change_pending_since_;  // leader: one is proposed, or has to be ended
  Nanos ready_taken_at_;
  Nanos read_round_trips_at_;
  bool has_lost_to_leader_ = false;
  Nanos repeat_lost_at_;
  std::array<Sequel, kJobs> sequels_;
  std::vector<const std::byte*> unstored_payloads_;  // referenced for the keeper's next errand
  std::uint64_t further_puts_ = 0;  // since the snapshot, behind the first of each batch
  raft::EntryId acknowledged_;      // in the latest response, with its term
  std::map<NodeId, std::vector<std::byte>> to_confirm_;  // leader: the renewals of this pass
  struct {
    std::vector<RequestSlot> waiting;
    Nanos proposed_at, due_at = kNever;
  } shared_renewals_;

  bool is_damaged_ = false;  // the latest snapshot: another one takes its place at once
  std::uint64_t bytes_since_snapshot_ = 0;  // applied
  std::uint64_t bytes_in_snapshot_ = 0;     // bytes_since_snapshot_ when the open one began
  std::uint64_t stream_bytes_at_snapshot_ = 0;
  std::uint64_t snapshot_state_bytes_ = 0, saving_state_bytes_ = 0;  // once they are in memory
  bool is_outdated_ = false;  // the latest snapshot: another one is made if a follower needs any
  Index compact_to_;          // the log is cut a part in each pass
  std::array<CatchUp, kNodesMax + 1> catch_ups_{};
  Nanos slowed_until_, tell_slowed_at_;
  Nanos backup_yields_at_ = kNever;  // to a snapshot that a follower awaits
  struct Arrival {
    raft::EntryId id;
    std::uint64_t bytes = 0, size_bytes = 0;
    Nanos latest_at;  // when the latest piece came
    std::unique_ptr<machine::SnapshotReader> reader;
    std::unique_ptr<machine::State> state;  // when all of it is here
  };
  Arrival arrival_;
  bool is_installing_ = false;

  bool has_caught_up_ = false;  // since its start
  raft::NodeSet greeted_;
  std::array<machine::Level, kNodesMax + 1> levels_{};  // that the members know; 0: not heard
  Nanos founded_at_ = kNever;  // when this node became the first leader of an empty log
  Nanos greet_at_, greet_again_at_, follower_raises_at_ = kNever;
  std::pair<Term, machine::Level> raised_;  // the latest proposal of this node

  std::uint64_t history_to_propose_ = 0;  // random
  Term named_in_;                         // the term in which this node has proposed it
  struct {
    raft::EntryId entry;
    std::uint64_t history = 0;
  } naming_;                 // the first name in the log
  Index last_change_index_;  // no name or change of members in the log is later
  struct {
    std::uint32_t changes = 0;
    raft::EntryId entry;
    NodeId told_by;
  } newer_members_;  // the newest that a peer has applied
  Nanos describe_at_;
  struct LoggedZone {
    Index index;
    std::uint64_t zone = 0;
  };
  std::array<LoggedZone, kNodesMax + 1> logged_zones_{};  // each node's latest one in the log

  PeerReports reports_{config_.raft.id};
  raft::NodeSet stamping_;        // peers whose latest message had a stamp
  raft::NodeSet reported_to_;     // since their link came up
  raft::NodeSet empty_peers_;     // linked ones whose latest message showed an empty log
  bool has_met_history_ = false;  // a peer has shown a named one since this node's start
  Nanos look_for_peers_at_, report_at_;
  struct {
    Index index;
    std::uint64_t value = 0, state_bytes = 0;
  } digest_;  // the latest
  std::uint64_t hashed_bytes_ = 0;
  Nanos digest_ordered_at_ = now_, hash_at_;

  // The leader's readings of the clock (machine/machine.h).
  Term clock_term_;
  Nanos clock_base_;
  Nanos clock_since_;
  Nanos clock_proposed_at_;

  struct {
    bool has_reached_term = false;  // since its start, it has applied an entry of a current term
    Nanos uptime;                   // the cluster's, in the previous pass
    Nanos downtime;                 // the cluster's, after the last applied command
    Nanos downtime_added_at;
    Nanos is_current_until;  // no outage before this is long enough to be counted
    Term round_term;         // the one that it reports for, until that is settled
    Nanos round_began_at;
    bool is_last_report = false;  // the leader waits for no further ones
    bool is_restarting = false;
    std::array<std::uint32_t, kNodesMax + 1> ended_runs{};  // absent ones whose link was seen down
    Nanos report_at, offset_at, absences_at;                // the earliest next proposals
  } time_;
};

// The machine of a folder's snapshot; a new one with those limits if the snapshot is empty.
absl::StatusOr<std::unique_ptr<machine::Machine>> read_machine(
    durable::FileSystem& files, const raft::Snapshot& snapshot, const machine::Limits& limits,
    const durable::OnProgress& on_progress = {});

// A planted bug for tests, on a state from a snapshot (consensus/log/planted.h).
void forget_sessions_if_planted(machine::State& state);

}  // namespace ringroad::consensus
