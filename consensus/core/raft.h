// Raft as a state machine. Every input is a message or the time, and all output leaves as a batch,
// a Ready. It has no clock, disk, socket, thread, log or randomness of its own. So the consensus
// lcore, the simulator, the scenario runner and the fuzzers drive the same object.
//
// Owned by one loop; nothing here is thread-safe. The driver's duties are listed in
// consensus/README.md; in short, and in this order for each Ready:
//   1. `messages` to other nodes may leave at once.
//   2. `hard_state`, `entries`, `chunks` and `snapshot` go to the disk, together and in order.
//   3. Only when they are durable, `responses` leave: those to other nodes over the wire, those to
//      this node through step().
//   4. `committed` is applied, in order; a change of membership by apply_conf_change().
//      When it is applied, `applied` goes through step().
//   5. `reads` are answered when the machine has applied up to their index.
// The next Ready may be taken before the last one is written or applied.
//
// Files: raft.cc (time, roles), timers.cc (paths), step.cc (terms, dispatch: 3.3), election.cc
// (votes: 3.4, 4.2.3, 9.6), replication.cc (append, commit: 3.5, 3.6), zones.cc (ours),
// snapshots.cc (5), reads.cc (6.4), membership.cc (3.10, 4), ready.cc (the batch). Numbers are the
// thesis's: D. Ongaro, Consensus: Bridging Theory and Practice, 2014.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/config.h"
#include "consensus/core/configuration.h"
#include "consensus/core/log.h"
#include "consensus/core/message.h"
#include "consensus/core/ready.h"
#include "consensus/core/tracker.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"

namespace ringroad::raft {

// Everything a person asks of a node.
struct Status {
  NodeId id;
  HardState hard_state;
  SoftState soft_state;
  Index applied, first, last, stable;
  NodeId transfer_to;
  bool zone_rule_degraded = false;
  // Takes no part in elections before it has this entry again; 0: it does.
  Index awaited;
  // Until when this leader may answer reads by its lease; 0 without one.
  Nanos lease_until;
  const Tracker* tracker = nullptr;
};

// The result of a message: accepted, or the reason of its refusal.
enum class StepResult : std::uint8_t {
  kOk,
  kNoLeader,          // proposal, read or transfer dropped
  kNotMember,         // the leader is no longer part of the configuration
  kTransferring,      // a leadership transfer is under way
  kUncommittedBound,  // the leader holds too much that is not applied yet
  kNotForwarded,      // this node does not forward proposals
  kReadsFull,
  kUnknownPeer,  // a response of a node that is no peer
  kMalformed,    // no such message travels, or its parts contradict each other
  kLostLog,      // the leader knows of entries that this node stored and no longer has
};
inline constexpr std::size_t kStepResults = static_cast<std::size_t>(StepResult::kLostLog) + 1;
std::string_view name_of(StepResult result);

class Raft {
 public:
  // Invariant: config.validate() is ok. Throws std::invalid_argument when what was restored
  // contradicts itself. `now` is the time at construction.
  Raft(const Config& config, const Restored& restored, Prng prng, Nanos now);
  ~Raft();
  Raft(const Raft&) = delete;
  Raft& operator=(const Raft&) = delete;

  // The time; never goes back. Runs the timers that are due, each at most once.
  void tick(Nanos now);
  // When tick() has something to do.
  Nanos next_deadline() const;
  // Call it before tick(), a few times in each heartbeat interval.
  // `heard`: the nodes whose links have received anything within an election timeout.
  void set_round_trips(const RoundTrips& round_trips, NodeSet heard = {});
  // The least time without a leader before this node campaigns, on the present paths.
  Nanos election_timeout() const { return timeout_; }
  // Lowers Config::inflight_messages_max, for a driver whose members share its buffers.
  void limit_inflight(std::uint32_t messages) { tracker_.limit_inflight(messages); }

  // A message from another node, checked by the driver for `from`, or a local report.
  [[nodiscard]] StepResult step(const Message& message);

  [[nodiscard]] StepResult propose(std::span<const Entry> entries);
  [[nodiscard]] StepResult propose_conf_change(const ConfChange& change, EntryType type);
  // A linearizable read: Ready::reads names `context` when it is safe. A context is never used
  // twice, not even after a restart: an answer to the first may still be on its way. With kLease
  // the leader's lease may answer, if it has one: then it is linearizable as far as no clock drifts
  // more than clock_drift_ppm_max.
  [[nodiscard]] StepResult read_index(std::uint64_t context, ReadMode mode = ReadMode::kSafe);
  // A read whose answer also names the members that have stored the entry at `index`.
  [[nodiscard]] StepResult read_storers(std::uint64_t context, Index index);
  void campaign();
  void transfer_leader(NodeId to);
  // kNoNode: the best one, by reluctance, priority and how far it is. kNoNode again when there is
  // none.
  NodeId best_successor() const;
  // This node should not lead if another one can. It still campaigns when nobody else does.
  void set_reluctance(Reluctance reluctance) { reluctance_[config_.id.value] = reluctance; }
  // Leader: hands over to a voter that is less reluctant than this node, if one has told so. So
  // leadership moves only toward the willing, and two reluctant nodes never exchange it.
  bool maybe_give_way();
  void report_unreachable(NodeId peer);
  void report_snapshot(NodeId peer, bool sent);
  // The snapshot that this node could send is damaged: it sends none before it has another one.
  void snapshot_lost() { snapshot_ = {}; }
  void forget_leader();
  // The driver has learned that this term has begun, otherwise than by a message of Raft.
  void learn_term(Term term) {
    if (term > term_) become_follower(term, kNoNode);
  }
  // An operator's word on a lost zone; holds until the node is restarted.
  void set_zone_loss(ZoneLossPolicy policy);
  // Replaces Config::zones. A leader commits what the new zones allow.
  void set_zones(const std::array<Zone, kNodesMax + 1>& zones);

  // Called for each committed change, in log order, as it is applied. Returns the configuration
  // that is now in force. All nodes refuse an invalid change alike, and keep the configuration.
  // They also keep it if a snapshot, taken in meanwhile, already has the change.
  absl::StatusOr<ConfState> apply_conf_change(Index index, const ConfChange& change);
  // Leaves `rest`, the end of the latest batch's `committed`, to the next batch, and shortens that
  // batch's `applied` to match. Invariant: at least one entry was applied.
  void postpone(std::span<const Entry> rest, Message& applied);
  // While they are held, batches have no `committed`.
  void hold_committed(bool is_held) { log_.hold_committed(is_held); }
  // The driver has a snapshot that can be sent to others. Ignored if it is older than the one that
  // a leader has sent meanwhile.
  void snapshot_made(const Snapshot& snapshot);
  // Whether step() will take the chunk as the next one of the snapshot that arrives.
  bool takes_chunk(const Message& message) const;
  // The pieces stored so far turned out to be damaged: ask for them again.
  void forget_chunks();
  // Whether a node that has lost entries has all of them again: durable here, and committed.
  bool has_awaited() const {
    return awaited_ != Index{} && log_.committed() >= awaited_ && log_.stable() >= awaited_ &&
           !log_.has_pending_snapshot();
  }
  // It votes and campaigns from now on.
  void readmit() { awaited_ = {}; }
  // Nobody needs entries up to `index` from this node's memory any more; at most applied.
  void compact(Index index);

  bool has_ready() const;
  // Hands the batch out. Its contents are handed out only once.
  const Ready& ready();

  Status status() const;
  Term term() const { return term_; }
  Role role() const { return role_; }
  NodeId leader() const { return leader_; }
  // Up to where the log is committed, as the latest leader has told. 0: not told.
  Index committed_by_leader() const {
    return role_ == Role::kLeader ? log_.committed() : committed_by_leader_;
  }
  // Leader: when it last had an answer of that node.
  Nanos heard_at(NodeId id) const { return heard_at_[id.value]; }
  // Leader: whether a change of the membership is on its way.
  bool has_pending_change() const {
    return pending_conf_index_ > log_.applied() || tracker_.configuration().joint();
  }
  bool is_handing_over() const { return transfer_to_ != kNoNode; }
  const Log& log() const { return log_; }
  const Tracker& tracker() const { return tracker_; }
  PayloadArena& arena() { return log_.arena(); }

  // Tests only: the next election of this node comes after exactly this long.
  void set_election_timeout(Nanos timeout) { randomized_timeout_ = timeout; }

 private:
  enum class Campaign : std::uint8_t { kPreElection, kElection, kTransfer };
  // A kAppend keeps the place of its entries in the log until it is handed out.
  struct Outgoing {
    Message message;
    Index first;
    std::uint64_t count = 0;
    bool is_forwarded = false;  // its entries are copies, in forwarded_
  };
  struct PendingRead {
    NodeId from;
    std::uint64_t context = 0;
    ReadMode mode = ReadMode::kSafe;
    Index stored;  // 0: nobody asks who has it
    Index index;
    std::uint64_t round = 0;
  };

  // raft.cc
  void send(Message message);
  void reset(Term term);
  void draw_election_timeout();
  void become_follower(Term term, NodeId leader);
  void become_candidate();
  void become_pre_candidate();
  void become_leader();
  void tick_leader();
  Term next_term() const { return Term{term_.value + 1}; }

  // timers.cc
  Nanos timeout_for(NodeId id) const {
    return config_.election_timeout_for(round_trips_[id.value]);
  }
  Nanos backed_off(Nanos timeout) const;
  Nanos campaign_timeout() const;
  Nanos promise() const { return std::min(timeout_, config_.promise_max()); }
  void renew_promise();
  void assume_promise();
  void maybe_withdraw(const Message& m);

  // step.cc
  bool step_term(const Message& m);
  bool tells_by_campaign(NodeId leader) const;
  void follow_term(const Message& m);
  StepResult step_leader(const Message& m);
  StepResult step_candidate(const Message& m);
  StepResult step_follower(const Message& m);
  bool is_well_formed(const Message& m) const;
  StepResult dispatch(const Message& m);
  StepResult on_leader_message(const Message& m);

  // election.cc
  void maybe_campaign(Campaign kind);
  void ask_for_votes(Campaign kind);
  void on_vote_request(const Message& m);
  void on_vote_response(const Message& m);
  void learn_commit(const Message& m);
  bool is_promotable() const;
  bool has_unapplied_conf_change() const;
  bool is_bound_to_leader(const Message& m) const;
  void on_check_quorum();

  // replication.cc
  StepResult on_proposal(const Message& m);
  StepResult forward_proposal(const Message& m);
  bool append_own(std::span<const Entry> entries);
  void on_append(const Message& m);
  void acknowledge(NodeId leader, Index matched);
  void on_append_response(const Message& m, Progress& progress);
  StepResult on_heartbeat(const Message& m);
  void on_heartbeat_response(const Message& m, Progress& progress);
  void note_known_commit(const Message& m);
  void broadcast_append();
  void broadcast_heartbeat();
  bool send_append(NodeId to, bool even_empty);
  void send_heartbeat(NodeId to);
  bool maybe_commit();
  void drop_stale_appends();

  // zones.cc
  void observe_zones();
  bool is_zone_rule_degraded() const;
  NodeSet zones_lost_in(NodeSet voters) const;

  // snapshots.cc
  bool send_snapshot(NodeId to);
  void send_chunks(NodeId to);
  void maybe_send_chunk_again(NodeId to, const Progress& progress, Nanos asked_at);
  void on_snapshot(const Message& m);
  void on_snapshot_response(const Message& m, Progress& progress);
  void on_snapshot_status(const Message& m, Progress& progress);
  bool holds_last_of(const Snapshot& snapshot) const;
  bool needs(const Snapshot& snapshot) const;
  bool is_of_arrival(const Message& m) const;
  bool starts_arrival(const Message& m) const;
  bool take_chunk(const Message& m, bool is_last);
  void restore(const Snapshot& snapshot);
  void on_snapshot_stable(Index index);

  // reads.cc
  StepResult on_read_index(const Message& m);
  StepResult forward_read(const Message& m);
  void begin_read(PendingRead read);
  void drop_reads();
  void start_read_round();
  void acknowledge_reads(NodeId from, std::uint64_t round);
  void answer_confirmed_reads();
  void answer_read(const PendingRead& read);
  void release_waiting_reads();
  bool has_committed_in_term() const;
  Nanos leased_for(Nanos promise) const;
  Nanos lease_until() const;

  // membership.cc
  void on_configuration();
  void maybe_hand_over();
  void on_transfer(const Message& m);
  void send_timeout_now(NodeId to);
  void maybe_leave_joint();

  // ready.cc
  void resolve_messages();
  Message storage_response() const;
  void on_applied(Index index, std::uint64_t stored, std::uint64_t payload);

  Config config_;
  Prng prng_;
  Log log_;
  Tracker tracker_;

  Term term_;
  NodeId vote_ = kNoNode;
  NodeId leader_ = kNoNode;
  Role role_ = Role::kFollower;
  NodeId transfer_to_ = kNoNode;
  // The leader asked this node to campaign before it had applied a committed change. It campaigns
  // once it has applied it, if the term is still the same, even if that leader has given the
  // transfer up. This may cause a needless election, which thesis 3.10 accepts of a slow successor.
  // Such a leader has no lease to lose: it has none in a term in which it asked anyone.
  bool campaigns_when_applied_ = false;
  // This leader is no voter any more, and hands over once a quorum knows of this commit index.
  Index hands_over_at_;
  std::array<Index, kNodesMax + 1> known_commit_{};
  // No new change is proposed before this index is applied (thesis 4.1: one at a time).
  Index pending_conf_index_;
  std::uint64_t uncommitted_bytes_ = 0;

  // This node's own, and those of others as they told it while it leads; nothing: not yet.
  std::array<std::optional<Reluctance>, kNodesMax + 1> reluctance_{};
  Index committed_by_leader_;

  Index awaited_;  // see Restored
  // Changes up to here are in the configuration, or were refused.
  Index configuration_index_;

  Nanos now_;
  Nanos election_since_;      // heard of a leader, campaigned, or checked its quorum
  Nanos heartbeat_since_;     // leader
  Nanos randomized_timeout_;  // by the configured timeout
  RoundTrips round_trips_{};
  Nanos timeout_ = config_.election_timeout;
  Nanos silence_timeout_ = timeout_;  // longer while the leader's or a quorum's links are alive
  std::uint32_t terms_without_commit_ = 0;  // in a row, with the present one
  // kLease: no vote against the leader, and no candidacy, before this time.
  Nanos promised_until_;

  // Reads: those that wait for the first commit of this term, and those whose round is under way.
  std::vector<PendingRead> waiting_reads_, pending_reads_;
  std::uint64_t read_round_ = 0;
  bool read_round_due_ = false;
  std::array<std::uint64_t, kNodesMax + 1> acked_round_{};
  // For leases: until when the node helps nobody else to lead, by this leader's clock.
  std::array<Nanos, kNodesMax + 1> leased_until_{};
  bool lease_forbidden_ = false;  // a successor was told to campaign in this term

  // Zones: when a node was last heard, for ZoneLossPolicy::kDegrade.
  std::array<Nanos, kNodesMax + 1> heard_at_{};

  // Snapshots: the one that this node can send, those on their way to peers, and the one that
  // arrives.
  Snapshot snapshot_;
  struct Transfer {
    Snapshot snapshot;
    std::uint64_t offset = 0;  // the follower has all before it
    std::uint64_t sent = 0;    // up to here it is under way
    // Where the follower missed a chunk. Those behind it were refused as well, and go once more.
    std::optional<std::uint64_t> missed;
    Nanos moved_at;               // a chunk was sent or answered
    std::uint32_t repeats = 0;    // since the last answer
    bool is_interrupted = false;  // the driver has reported lost messages
  };
  std::array<Transfer, kNodesMax + 1> transfers_{};
  struct Arrival {
    EntryId snapshot;
    NodeId from = kNoNode;
    Term term;
    std::uint64_t size_bytes = 0;
    std::uint64_t offset = 0;  // of the next byte
  };
  Arrival arrival_;

  // The contents of the next Ready.
  std::vector<Outgoing> outgoing_;
  std::vector<Message> after_append_;
  std::vector<ReadState> read_states_;
  std::vector<SnapshotChunk> chunks_;
  std::vector<Entry> forwarded_;
  std::vector<Entry> proposed_;  // on_proposal's, when it replaces a change
  // The last one that was handed out.
  Ready ready_;
  std::vector<Message> ready_messages_, ready_responses_;
  std::vector<ReadState> ready_reads_;
  std::vector<SnapshotChunk> ready_chunks_;
  std::vector<Entry> ready_forwarded_;
  Snapshot ready_snapshot_;
  HardState previous_hard_state_;
  SoftState previous_soft_state_;
};

}  // namespace ringroad::raft
