// Who takes part, and who should lead.
//
// Changes of members wait for each other in a queue. The first one is looked at, and made if the
// configuration does not show it yet. The look follows a round of heartbeats, so it sees what was
// changed before. A proposal may be lost or dropped on the way to the leader. So after a while all
// of this is repeated.
//
// A change must leave a majority of voters that work. A node that was halted a moment ago, or whose
// disk is stuck, still seems to. So an empty entry goes first, and only those count that store it.
// A change must also drop no needed copy of a stream (consensus/stream/survey.h).
//
// A node that should not lead tells so, and as a leader it hands over to one that minds less.
#include <algorithm>

#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {
constexpr std::size_t kChangesMax = 64;
// So many election timeouts after a proposal the configuration is looked at again.
constexpr std::int64_t kElectionsUntilLook = 4;
// So many heartbeats without an answer make a voter silent.
constexpr std::int64_t kHeartbeatsUntilSilent = 4;
// For so long a change that would lose the quorum waits for voters to answer again.
constexpr Nanos kQuorumPatience = seconds(1);
}  // namespace

// ---- leadership ----

void RaftReplica::maybe_give_way() {
  raft_->set_reluctance(reluctance());
  if (now_ - gave_way_at_ >= timeout() && raft_->maybe_give_way()) gave_way_at_ = now_;
}

// ---- changes of members ----

bool RaftReplica::change_members(const MemberChange& change, std::uint64_t client, Nanos deadline) {
  if (is_stopped()) {
    sink_.on_answer(client, RegistryOutcome::kStopped, {}, {});
    return true;
  }
  if (changes_.size() == kChangesMax) return false;
  changes_.push_back({.change = change, .client = client, .asked_at = now_, .deadline = deadline});
  return true;
}

bool RaftReplica::shows(const MemberChange& change) const {
  const raft::Configuration& now = raft_->tracker().configuration();
  if (now.joint()) return false;
  switch (change.type) {
    case raft::ConfChangeType::kAddNode:
      return now.voters.contains(change.node);
    case raft::ConfChangeType::kAddLearner:
      return now.learners.contains(change.node);
    default:
      return !now.members().contains(change.node);
  }
}

raft::NodeSet RaftReplica::voters_after(const MemberChange& change) const {
  raft::NodeSet voters = raft_->tracker().configuration().voters;
  if (change.type == raft::ConfChangeType::kAddNode) {
    voters.insert(change.node);
  } else {
    voters.erase(change.node);
  }
  return voters;
}

// False: not as far as is known yet. The next look tells more, unless the change ends here.
bool RaftReplica::keeps_quorum(WaitingChange& first) {
  if (first.probe.term != raft_->term()) {
    first.probe = {raft_->term(), next(raft_->log().last_index())};
    first.storers = {};
  }
  const raft::NodeSet voters = voters_after(first.change);
  const raft::NodeSet members = raft_->tracker().configuration().members();
  std::uint32_t answering = 0, storing = 0;
  for (const NodeId id : voters) {
    if (!answers(id)) continue;
    ++answering;
    // Who is no member yet gets no entries.
    if (first.storers.contains(id) || !members.contains(id)) ++storing;
  }
  const std::uint32_t majority = raft::majority_of(voters.count());
  if (storing >= majority) return true;
  if (raft_->log().last_index() < first.probe.index) {
    const raft::Entry empty;
    (void)raft_->propose({&empty, 1});  // one that is lost comes again
  }
  first.next_look_at = now_ + config_.raft.heartbeat_interval;
  // Who is silent for a moment may only be busy. Who answers has until the deadline to store.
  if (!first.loses_quorum_since || answering >= majority) first.loses_quorum_since = now_;
  if (now_ - *first.loses_quorum_since >=
      kQuorumPatience + (timeout() - config_.raft.election_timeout) * 2) {
    end_change(0, first.was_proposed ? RegistryOutcome::kTimedOut : RegistryOutcome::kLosesQuorum);
  }
  return false;
}

// As keeps_quorum(), but it never ends the change. Each look asks the members again.
bool RaftReplica::keeps_copies(WaitingChange& first) {
  const machine::Streams& streams = machine_->state().streams;
  const NodeId self = config_.raft.id, node = first.change.node;
  const bool removes = first.change.type == raft::ConfChangeType::kRemoveNode;
  first.of_streams = {};
  if (first.change.type == raft::ConfChangeType::kAddLearner || !all_members().contains(node) ||
      streams.map().size() == 0) {
    return true;
  }
  stream::Survey& survey = first.survey;
  const Index applied = machine_->applied();
  survey.require(survey.index() == Index{} ? applied
                                           : keeper_.placement().placed_at().value_or(applied));
  const stream::PeerMessage question{.type = stream::PeerMessage::Type::kSurvey,
                                     .first = removes ? node.value : 0U,
                                     .last = all_members().bits(),
                                     .token = survey.index().value,
                                     .since_ns = keeper_.placement().zones_digest()};
  const raft::NodeSet linked = linked_members() | raft::NodeSet{self};
  first.of_streams = removes ? survey.on_removal(node, linked, streams, keeper_.placement())
                             : survey.on_promotion(node, streams);
  if (first.of_streams.is == stream::Finding::Is::kRefused) return false;
  const raft::NodeSet asked = removes ? linked - raft::NodeSet{node} : raft::NodeSet{node};
  for (const NodeId id : asked - raft::NodeSet{self}) keeper_host_.send(id, question);
  if (asked.contains(self)) survey.on_report(self, report_on(question));
  if (first.of_streams.is == stream::Finding::Is::kSafe) return true;
  first.next_look_at = now_ + config_.raft.heartbeat_interval * 2;
  return false;
}

// A leader hears its followers at each heartbeat.
bool RaftReplica::answers(NodeId id) const {
  if (id == config_.raft.id) return true;
  if (!outbox_.is_connected(id)) return false;
  return raft_->role() != raft::Role::kLeader ||
         now_ - raft_->heard_at(id) <
             config_.raft.heartbeat_interval * kHeartbeatsUntilSilent + outbox_.round_trip(id) * 2;
}

std::uint32_t RaftReplica::change_members_on() {
  const bool is_pending = raft_->role() == raft::Role::kLeader && raft_->has_pending_change();
  if (!is_pending) change_pending_since_.reset();
  if (is_pending && !change_pending_since_) change_pending_since_ = now_;
  std::uint32_t work = 0;
  for (std::size_t i = changes_.size(); i-- > 0;) {
    if (now_ < changes_[i].deadline) continue;
    end_change(i, why_not_changed(i));
    ++work;
  }
  if (changes_.empty()) return work;
  WaitingChange& first = changes_.front();
  if (first.look_at) {
    if (machine_->applied() < *first.look_at) return work;
    first.look_at.reset();
    return work + make_change(first);
  }
  if (now_ < first.next_look_at || leader_ == kNoNode) return work;
  if (raft_->read_storers(last_context_ + 1, first.probe.index) != raft::StepResult::kOk)
    return work;
  first.read = ++last_context_;
  first.next_look_at = now_ + timeout() * kElectionsUntilLook;
  return work + 1;
}

std::uint32_t RaftReplica::make_change(WaitingChange& first) {
  const MemberChange& change = first.change;
  if (shows(change)) {
    end_change(0, RegistryOutcome::kDone);
    return 1;
  }
  if (change.needs_member && !all_members().contains(change.node)) {
    end_change(0, RegistryOutcome::kNotVoter);
    return 1;
  }
  // A leader would drop it, and is told when the other one is made.
  if (raft_->role() == raft::Role::kLeader && raft_->has_pending_change()) return 1;
  const bool checks = !change.may_lose_quorum && !durable::planted(durable::Bug::kQuorumNotChecked);
  if (checks && !has_enough_memory(first)) return 1;
  const bool is_safe = !checks || keeps_copies(first);
  if (checks && !keeps_quorum(first)) return 1;
  first.loses_quorum_since.reset();
  if (first.of_streams.is == stream::Finding::Is::kRefused) end_change(0, why_not_changed(0));
  if (!is_safe) return 1;
  const raft::ConfChange asked(raft::ConfChangeSingle{change.type, change.node});
  const auto result = raft_->propose_conf_change(asked, raft::EntryType::kConfChangeV2);
  first.was_proposed |= result == raft::StepResult::kOk;
  if (first.was_proposed && durable::planted(durable::Bug::kChangeDoneWhenProposed)) {
    end_change(0, RegistryOutcome::kDone);
  }
  return 1;
}

// The configuration has changed: the first one may be done, or may be made now. What changed after
// a look needs no other look, and there may be no quorum for one any more.
void RaftReplica::on_members_changed() {
  if (changes_.empty()) return;
  WaitingChange& first = changes_.front();
  if (first.was_proposed && shows(first.change)) return end_change(0, RegistryOutcome::kDone);
  first.survey = {};
  first.next_look_at = now_;
}

void RaftReplica::on_change_read(const raft::ReadState& read) {
  if (changes_.empty() || changes_.front().read != read.context) return;
  WaitingChange& first = changes_.front();
  first.read.reset();
  if (read.index == Index{}) return;
  first.look_at = read.index;
  first.storers = read.storers;
}

RegistryOutcome RaftReplica::why_not_changed(std::size_t place) const {
  if (changes_[place].was_proposed) return RegistryOutcome::kTimedOut;
  if (!hears_quorum()) return RegistryOutcome::kNoQuorum;
  if (leader_ == kNoNode) return RegistryOutcome::kNoLeader;
  if (changes_[place].of_streams.is != stream::Finding::Is::kSafe)
    return RegistryOutcome::kLosesStream;
  return changes_[place].loses_quorum_since ? RegistryOutcome::kLosesQuorum
                                            : RegistryOutcome::kOtherChange;
}

// Also one whose operator waits no longer.
Nanos RaftReplica::change_waits_for() const {
  const bool needs_voters = !changes_.empty() && changes_.front().of_streams.why.empty();
  const Nanos asked_at = needs_voters ? changes_.front().asked_at : now_;
  return now_ - std::min(asked_at, change_pending_since_.value_or(now_));
}

void RaftReplica::end_change(std::size_t place, RegistryOutcome outcome) {
  const std::uint64_t client = changes_[place].client;
  const stream::Finding finding = std::move(changes_[place].of_streams);
  changes_.erase(changes_.begin() + static_cast<std::ptrdiff_t>(place));
  if (finding.why.empty() || outcome == RegistryOutcome::kDone) {
    return sink_.on_answer(client, outcome, {}, {});
  }
  const machine::Answer result{.more = finding.is == stream::Finding::Is::kInProgress};
  sink_.on_answer(client, outcome, result, with_reason(machine::Kind::kNone, result, finding.why));
}

}  // namespace ringroad::consensus
