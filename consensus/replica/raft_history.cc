// Keeps Raft's replica within one history: it names the history, stamps what it sends, refuses
// other histories, and stops a node whose disk was rolled back. consensus/README.md, "Histories",
// gives the reasons.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

bool is_leaders(raft::MessageType type) {
  return type == raft::MessageType::kAppend || type == raft::MessageType::kHeartbeat ||
         type == raft::MessageType::kSnapshot;
}

bool is_vote_request(raft::MessageType type) {
  return type == raft::MessageType::kVote || type == raft::MessageType::kPreVote;
}

bool is_granted_vote(const raft::Message& message) {
  return !message.reject && (message.type == raft::MessageType::kVoteResponse ||
                             message.type == raft::MessageType::kPreVoteResponse);
}

}  // namespace

// ---- the own stamp ----

// Called for each entry that enters the log.
void RaftReplica::note_entry(const raft::Entry& entry) {
  note_zone(entry);
  if (entry.is_conf_change()) last_change_index_ = std::max(last_change_index_, entry.index);
  if (cluster().history != 0 || entry.is_conf_change()) return;
  const auto request = request_of_kind(entry, machine::Kind::kNameHistory);
  if (!request) return;
  last_change_index_ = std::max(last_change_index_, entry.index);
  if (proposed_history() == 0) naming_ = {{entry.term, entry.index}, request->after};
}

// The name in the log, until it is applied; 0: there is none.
std::uint64_t RaftReplica::proposed_history() const {
  return raft_->log().matches(naming_.entry) ? naming_.history : 0;
}

HistoryStamp RaftReplica::stamp_for(NodeId peer) const {
  const machine::ClusterRecord& record = cluster();
  const bool is_named = record.history != 0;
  return {.is_named = is_named,
          .has_pending_change = last_change_index_ > machine_->applied(),
          .knows_receiver = record.described.contains(peer),
          .history = is_named ? record.history : proposed_history(),
          .origin = record.origin,
          .index = is_named ? record.named_at : machine_->applied(),
          .changes = record.changes,
          .latest_change = record.latest_change};
}

void RaftReplica::send_stamped(raft::Message message) {
  const HistoryStamp::Bytes stamp = encode(stamp_for(message.to));
  message.prefix = stamp;
  outbox_.send(message);
}

void RaftReplica::send_to_keeper(NodeId peer, const stream::PeerMessage& message) {
  std::vector<std::byte> bytes;
  if (!message.is_greeting()) {
    const HistoryStamp::Bytes stamp = encode(stamp_for(peer));
    bytes.assign(stamp.begin(), stamp.end());
  }
  machine::append_item(message, bytes);
  // A message that is refused is asked for again.
  const bool is_urgent = message.type == stream::PeerMessage::Type::kRenewed;
  (void)(is_urgent ? outbox_.send_urgent(peer, bytes) : outbox_.send_bytes(peer, bytes));
}

// ---- peers' stamps ----

// False: the message is of no further use. May stop the replica.
bool RaftReplica::accept_stamp(NodeId from, const Stamped& message) {
  if (!raft::is_node(from)) return false;
  stamping_.insert(from);
  const HistoryStamp &own = stamp_for(from), &peer = message.stamp;
  is_empty(peer) ? empty_peers_.insert(from) : empty_peers_.erase(from);
  const bool is_other = !may_share_history(own, peer);
  if (is_other && !durable::planted(durable::Bug::kOtherHistoryAccepted)) {
    reports_.on_other_history(from, now_);
    if (peer.is_report) reports_.on_report(from, {.led_term = message.report.led_term}, now_);
    return false;
  }
  reports_.on_same_history(from);
  has_met_history_ = has_met_history_ || peer.is_named;
  if (peer.is_report) reports_.on_report(from, message.report, now_);
  // Entries only change the members. Without the first one, a leader has to send a snapshot.
  if (message.report.needs_snapshot) compact_to_ = std::max(compact_to_, Index{1});
  if (own.is_named && peer.changes > std::max(own.changes, newer_members_.changes)) {
    newer_members_ = {peer.changes, peer.latest_change, from};
    check_newer_members();
  }
  return !peer.is_report && !is_stopped();
}

// `stamp` is empty for a message that had none: the previous release sends none without a history.
bool RaftReplica::accept_sender(NodeId from, const std::optional<HistoryStamp>& stamp,
                                raft::Message& message) {
  if (durable::planted(durable::Bug::kOtherHistoryAccepted)) return true;
  if (!stamp) {
    stamping_.erase(from);
    if (is_vote_request(message.type) && message.index == Index{}) empty_peers_.insert(from);
    // All members of a restored cluster stamp their messages, except a new one before it has heard.
    if (cluster().origin != 0) {
      const bool has_log = message.index != Index{} || is_leaders(message.type);
      if (has_log) reports_.on_other_history(from, now_);
      return false;
    }
  }
  const HistoryStamp peer = stamp.value_or(HistoryStamp{});
  if (raft_->log().last_index() == Index{} && !suits_empty_log(peer, message)) return false;
  const bool leads = is_leaders(message.type), asks_for_vote = is_vote_request(message.type);
  if (!leads && !asks_for_vote && message.type != raft::MessageType::kTimeoutNow) return true;
  if (message.term < raft_->term()) return true;  // it only gets this node's term as an answer
  const HistoryStamp own = stamp_for(from);
  if (!may_be_led(own, peer, leads)) {
    // The candidate lacks a committed entry, whatever its last one is. Raft rejects it as usual, so
    // that the two still come to one term.
    message.log_term = {};
    message.index = {};
    return asks_for_vote && own.is_named && (own.origin == 0 || peer.history == own.history);
  }
  if (message.type != raft::MessageType::kAppend || !contradicts_commit(message)) return true;
  // Its own history began, and was replaced before this node learned that history's id.
  if (cluster().awaits_name()) {
    stop(absl::StrCat("its leader, node ", from.value,
                      ", has another history: the same backup was restored again without this "
                      "node; fix: stop this node, move its directory aside, and restore it again"),
         StopCause::kRolledBack);
    return false;
  }
  stop(absl::StrCat("it has committed other entries than its leader, node ", from.value,
                    ": the directory of this node or of another member was rolled back; fix: keep "
                    "this node's directory, since it may hold acknowledged writes that the others "
                    "lack. Then either restore a backup of it, or replace this node's disk"),
       StopCause::kRolledBack);
  return false;
}

// Its log was made without members, and it has no snapshot yet.
bool RaftReplica::is_joining() const {
  return conf_.voters.empty() && raft_->log().last_index() == Index{};
}

// Whether a node with an empty log may take the message. It must not found a second cluster.
bool RaftReplica::suits_empty_log(const HistoryStamp& peer, const raft::Message& message) const {
  const bool asks_for_vote = is_vote_request(message.type);
  if (is_joining()) {
    // A candidate that has added this node may need its vote before it can send a snapshot. One
    // that knows it from before counts on entries that this node has lost.
    if (asks_for_vote) return peer.changes > 1 && !peer.knows_receiver;
    return message.type != raft::MessageType::kAppend || message.index != Index{};
  }
  if (asks_for_vote) return message.index != Index{} || !has_met_history_;
  // Any initial member that is silent may have the cluster's history.
  return !is_granted_vote(message) ||
         (!has_met_history_ && all_members() - empty_peers_ == raft::NodeSet{self()});
}

// Raft trusts that a leader has all committed entries, so it does not compare them.
bool RaftReplica::contradicts_commit(const raft::Message& append) const {
  if (durable::planted(durable::Bug::kNewerMembersIgnored)) return false;
  const raft::Log& log = raft_->log();
  const auto differs = [&](Index index, Term term) {
    return index <= log.committed() && log.term(index).value_or(term) != term;
  };
  if (differs(append.index, append.log_term)) return true;
  if (log.committed() <= append.index) return false;
  return std::ranges::any_of(append.entries,
                             [&](const raft::Entry& e) { return differs(e.index, e.term); });
}

// A member that merely lags also lacks the latest change. Each condition here proves more than
// that.
void RaftReplica::check_newer_members() {
  if (newer_members_.changes <= cluster().changes || is_stopped() ||
      durable::planted(durable::Bug::kNewerMembersIgnored)) {
    return;
  }
  const raft::EntryId change = newer_members_.entry;
  const bool has_passed_it = machine_->applied() >= change.index;
  if (!has_passed_it &&
      (raft_->log().matches(change) || raft_->log().committed() >= change.index)) {
    return;
  }
  // No entry is committed without the only voter, and a leader that commits has those of all
  // earlier terms. A node that is still fetching entries may be passing the time when it was alone.
  const bool leads = raft_->role() == raft::Role::kLeader;
  const bool commits = leads && raft_->log().term(raft_->log().committed()) == raft_->term();
  const bool fetches = (raft_->leader() != kNoNode && !leads) || raft_->status().awaited != Index{};
  const bool is_alone = !fetches && last_change_index_ <= machine_->applied() &&
                        raft_->tracker().configuration().all_voters() == raft::NodeSet{self()};
  if (has_passed_it || is_alone || (commits && raft_->term() >= change.term)) {
    stop(
        absl::StrCat("node ", newer_members_.told_by.value,
                     " knows a newer membership, which this node should have: its directory was "
                     "rolled back, or is a copy of an older one; fix: stop this node, and keep its "
                     "directory, since it may hold writes that the others lack. Then remove node ",
                     self().value, " at another node, and add it as a new member"),
        StopCause::kRolledBack);
  } else if (leads) {
    raft_->learn_term(change.term);
  }
}

// ---- the own entries and reports ----

// After a restore, the name has to come before any command that hands out a number.
void RaftReplica::maybe_name_history() {
  if (cluster().history != 0 || raft_->role() != raft::Role::kLeader ||
      !machine_->rules().has_cluster_record || named_in_ == raft_->term() ||
      proposed_history() != 0) {
    return;
  }
  const bool is_proposed = propose_own({.kind = machine::Kind::kNameHistory,
                                        .after = history_to_propose_,
                                        .time = std::max(config_.wall_clock(), Nanos{})});
  if (is_proposed) named_in_ = raft_->term();
}

void RaftReplica::maybe_describe_self() {
  const machine::ClusterRecord& record = cluster();
  const machine::MemberFacts facts{
      .zone = config_.zone,
      .state_bytes_max = machine_->rules().bounds_memory ? config_.state_bytes_max : 0};
  const bool is_current =
      record.described.contains(self()) && record.members.at(self().value) == facts;
  if (is_current || record.history == 0 || now_ < describe_at_ || !all_members().contains(self()) ||
      !may_propose() || wants_room()) {
    return;
  }
  describe_at_ = now_ + PeerReports::kInterval;
  propose_own({.kind = machine::Kind::kDescribeMember, .after = facts.zone, .limit = self().value});
  if (record.members.at(self().value).state_bytes_max == facts.state_bytes_max) return;
  propose_own(
      {.kind = machine::Kind::kLimitState, .after = facts.state_bytes_max, .limit = self().value});
}

// A peer that is no member gets a report when its link comes up. It may be a removed member whose
// disk was rolled back, or a member of another history. If it answers, the reports continue.
void RaftReplica::send_reports() {
  if (now_ < look_for_peers_at_) return;
  look_for_peers_at_ = now_ + config_.raft.heartbeat_interval;
  const bool is_due = now_ >= report_at_;
  const Report report{.led_term = raft_->role() == raft::Role::kLeader ? raft_->term() : Term{},
                      .digest_index = digest_.index,
                      .digest = digest_.value,
                      .needs_snapshot = is_joining()};
  if (is_due) {
    report_at_ = now_ + PeerReports::kInterval;
    reports_.on_report(self(), report, now_);
    reports_.keep_members(all_members());
  }
  for (const NodeId peer : raft::NodeSet{~std::uint64_t{0}} - raft::NodeSet{self()}) {
    if (!outbox_.is_connected(peer)) {
      reported_to_.erase(peer);
      stamping_.erase(peer);
      empty_peers_.erase(peer);
      continue;
    }
    const bool is_regular = all_members().contains(peer) || stamping_.contains(peer);
    if (reported_to_.contains(peer) && !(is_due && is_regular)) continue;
    if (outbox_.send_bytes(peer, encode(stamp_for(peer), report))) reported_to_.insert(peer);
  }
}

// ---- digests ----

// The leader's entry makes all members hash their state at the same index.
void RaftReplica::maybe_order_digest() {
  const auto megabytes = static_cast<std::int64_t>(digest_.state_bytes >> 20);
  if (raft_->role() != raft::Role::kLeader || cluster().history == 0 ||
      now_ - digest_ordered_at_ < config_.digest_interval + seconds(megabytes) || wants_room() ||
      all_members().count() < 2) {
    return;
  }
  digest_ordered_at_ = now_;
  propose_own({.kind = machine::Kind::kTakeDigest});
}

// Only one writer can walk the state at a time. A member that is busy with another one, or is
// replaying its log, leaves this round out.
void RaftReplica::begin_digest() {
  digest_ordered_at_ = now_;
  const bool is_walked = writing_ != nullptr || hashing_ != nullptr ||
                         (backup_.source != nullptr && backup_.source->uses_state());
  if (is_walked || leader_ == kNoNode || raft_->log().has_pending_snapshot()) return;
  hashing_ = std::make_unique<machine::SnapshotWriter>(machine_->state());
  hashed_bytes_ = 0;
  hash_at_ = now_;
}

std::uint32_t RaftReplica::continue_digest() {
  constexpr Nanos kPause = milliseconds(2);
  constexpr int kPiecesAtOnce = 16;
  if (hashing_ == nullptr || now_ < hash_at_) return 0;
  hash_at_ = now_ + kPause;
  std::array<std::byte, 8192> piece;
  for (int i = 0; i < kPiecesAtOnce && !hashing_->is_done(); ++i) {
    hashed_bytes_ += hashing_->write(piece);
  }
  if (!hashing_->is_done()) return 1;
  digest_ = {hashing_->index(), hashing_->hash(), hashed_bytes_};
  hashing_.reset();
  report_at_ = now_;
  return 1;
}

}  // namespace ringroad::consensus
