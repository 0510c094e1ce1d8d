// When a cluster raises its level (machine/machine.h, "Levels"), and the messages of streams.
//
// Every member knows the previous release's level, so a leader raises a lower one at once. That is
// the case in a new cluster, and with stored data of any age. Members tell each other the level
// that they know, whenever their link comes up. Once all run this release, the leader raises the
// level to that. Until then, the upgraded members can go back.
#include <algorithm>
#include <utility>

#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

constexpr Nanos kLookInterval = milliseconds(20);
// A new cluster waits so long for a member that has never answered.
constexpr Nanos kAbsentFounderTimeout = seconds(10);

}  // namespace

raft::NodeSet RaftReplica::linked_members() const {
  raft::NodeSet linked;
  for (const NodeId id : raft_->tracker().members()) {
    if (id != config_.raft.id && outbox_.is_connected(id)) linked.insert(id);
  }
  return linked;
}

void RaftReplica::on_stream_message(NodeId from, const stream::PeerMessage& message) {
  using Type = stream::PeerMessage::Type;
  if (!raft::is_node(from)) return;
  if (message.is_greeting()) {
    levels_.at(from.value) = message.level;
    if (message.type == Type::kHello) keeper_host_.send(from, {.type = Type::kWelcome});
  } else if (message.type == Type::kRenewed) {
    if (from == leader_) on_renewed(message.items);
  } else if (message.type == Type::kSurvey) {
    keeper_host_.send(from, report_on(message));
  } else if (message.type == Type::kReport) {
    if (!changes_.empty()) changes_.front().survey.on_report(from, message);
  } else if (machine_->rules().has_streams && raft_->tracker().contains(from)) {
    keeper_.on_message(from, message, machine_->state().streams, now_);
  }
}

// A new member may have no index of streams yet.
stream::PeerMessage RaftReplica::report_on(const stream::PeerMessage& survey) {
  stream::PeerMessage report{.type = stream::PeerMessage::Type::kReport,
                             .first = std::min(survey.token, machine::kKeptBytesMax),
                             .token = survey.token};
  if (machine_->rules().has_streams) report = keeper_.report(survey, now_);
  if (wants_room() || leader_ == kNoNode) report.last = std::max(report.last, report.first);
  return report;
}

// A member knows a new leader before it knows what that has committed.
bool RaftReplica::is_up_to_date() const {
  return machine_->applied() >= raft_->committed_by_leader() &&
         raft_->log().term(machine_->applied()) == raft_->term();
}

// A member that comes back may run another release. One that is away counts as it was.
void RaftReplica::greet_members() {
  const raft::NodeSet linked = linked_members();
  const raft::NodeSet returned = linked - std::exchange(greeted_, linked);
  const bool repeats = now_ >= greet_again_at_;  // a greeting or its reply may be lost
  if (repeats) greet_again_at_ = now_ + timeout();
  for (const NodeId id : linked) {
    machine::Level& level = levels_.at(id.value);
    if (returned.contains(id)) level = {};
    if (returned.contains(id) || (repeats && level == machine::Level{})) keeper_host_.send(id, {});
  }
}

// Of a leader: the highest level that all members know.
machine::Level RaftReplica::common_level() const {
  machine::Level common = machine::kLevelKnown;
  for (const NodeId id : all_members() - raft::NodeSet{self()}) {
    const bool is_absent = levels_.at(id.value) == machine::Level{} && !outbox_.is_connected(id) &&
                           raft_->tracker().progress(id).match == Index{};
    if (is_absent && founded_at_ != kNever && now_ - founded_at_ >= kAbsentFounderTimeout) continue;
    common = std::min(common, levels_.at(id.value));
  }
  return std::max(common, machine::kLevelPrevious);
}

void RaftReplica::maybe_raise_level() {
  if (machine_->level() >= machine::kLevelKnown) return;
  if (now_ >= greet_at_) {
    greet_at_ = now_ + kLookInterval;
    greet_members();
    std::erase_if(awaiting_level_, [this](RequestSlot slot) { return !requests_.find(slot); });
  }
  // A member that is behind may have yet to apply the level, or a change of members.
  if (!may_propose() || !is_up_to_date()) return;
  if (raft_->role() == raft::Role::kLeader) {
    const std::pair proposal{raft_->term(), common_level()};
    if (proposal.second > machine_->level() && proposal > raised_ && propose_level(proposal.second))
      raised_ = proposal;
  } else if (machine_->level() < machine::kLevelPrevious) {
    // A leader of the previous release does not raise it while a member is away.
    if (now_ >= follower_raises_at_ && propose_level(machine::kLevelPrevious))
      follower_raises_at_ = kNever;
    follower_raises_at_ = std::min(follower_raises_at_, now_ + timeout());
  }
}

bool RaftReplica::propose_level(machine::Level level) {
  return propose_own({.kind = machine::Kind::kRaiseLevel, .level = level});
}

}  // namespace ringroad::consensus
