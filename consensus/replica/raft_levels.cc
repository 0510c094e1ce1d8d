// When a cluster raises its level (machine/machine.h, "Levels"), and the messages of streams.
//
// Members tell each other the level that they know, whenever their link comes up. The first command
// that needs a higher level waits. Its node proposes the highest level that all members know.
// Queues need no such command, since level 4 fixes their defaults.
// Once all members run this release, the leader raises the level by itself, so that the history
// gets its id. Until then, the upgraded members can go back.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

constexpr Nanos kLookInterval = milliseconds(20);
// For the word of a member, before a command is refused.
constexpr Nanos kLevelPatience = milliseconds(500);
// A new cluster waits so long for a member that has never answered. That machine may come with the
// disk of an earlier cluster, which only a history's id can keep out.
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
    if (message.level < machine::kLevelHistory && cluster().origin != 0) {
      reports_.on_other_history(from, now_);
    } else if (message.level < machine::kLevelHistory && cluster().history != 0 &&
               all_members().contains(from)) {
      reports_.on_earlier_release(from, now_);
    }
    if (message.type == Type::kHello) keeper_host_.send(from, {.type = Type::kWelcome});
  } else if (message.type == Type::kRenewed) {
    if (from == leader_) on_renewed(message.items);
  } else if (message.type == Type::kSurvey) {
    keeper_host_.send(from, report_on(message));
  } else if (message.type == Type::kReport) {
    if (!changes_.empty()) changes_.front().survey.on_report(from, message);
  } else if (machine_->level() >= machine::kLevelStreams && raft_->tracker().contains(from)) {
    keeper_.on_message(from, message, machine_->state().streams, now_);
  }
}

// A new member may have no index of streams yet.
stream::PeerMessage RaftReplica::report_on(const stream::PeerMessage& survey) {
  stream::PeerMessage report{.type = stream::PeerMessage::Type::kReport,
                             .first = std::min(survey.token, machine::kKeptBytesMax),
                             .token = survey.token};
  if (machine_->level() >= machine::kLevelStreams) report = keeper_.report(survey, now_);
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
  greeted_ = greeted_ & linked;
  for (const NodeId id : linked) {
    if (greeted_.contains(id) || !outbox_.send_bytes(id, stream::encode({}))) continue;
    greeted_.insert(id);
    levels_.at(id.value) = {};
    level_unsure_at_ = now_;
  }
}

void RaftReplica::maybe_raise_level() {
  if (now_ < level_look_at_ || machine_->level() >= machine::kLevelKnown) return;
  level_look_at_ = now_ + kLookInterval;
  greet_members();
  std::erase_if(to_raise_, [this](RequestSlot slot) { return requests_.find(slot) == nullptr; });
  // A member that is behind may have yet to apply the level.
  if (!may_propose() || !is_up_to_date()) {
    level_unsure_at_ = now_;
    return;
  }
  const bool is_needed = !to_raise_.empty() || has_loss_to_record_ ||
                         machine_->state().streams.has_queues() ||
                         machine_->state().streams.has_waiting_with_age();
  if (!is_needed && leader_ != self()) return;
  machine::Level common = machine::kLevelKnown;
  for (const NodeId id : all_members() - raft::NodeSet{config_.raft.id}) {
    const bool is_absent = levels_.at(id.value) == machine::Level{} && !outbox_.is_connected(id) &&
                           leader_ == self() && raft_->tracker().progress(id).match == Index{};
    if (is_absent && founded_at_ != kNever && now_ - founded_at_ >= kAbsentFounderTimeout) continue;
    common = std::min(common, levels_.at(id.value));
    if (common <= machine_->level()) return refuse_for_level(id);
  }
  if (!is_needed && common < machine::kLevelHistory) return;
  propose_own({.kind = machine::Kind::kRaiseLevel, .level = common});
  level_look_at_ = now_ + timeout();
}

void RaftReplica::refuse_for_level(NodeId member) {
  const Nanos patience = kLevelPatience + outbox_.round_trip(member) * 3;
  for (const RequestSlot slot : to_raise_) {
    if (now_ - std::max(requests_.at(slot).asked_at, level_unsure_at_) < patience) continue;
    greeted_.erase(member);  // the greeting may have been lost
    refuse(slot, {.status = machine::Status::kUnsupported},
           absl::StrCat(
               machine_->level() < machine::kLevelStreams ? "the first stream" : "this change",
               " needs a word of each member, and node ", member.value,
               outbox_.is_connected(member) ? " runs an earlier release; fix: upgrade"
                                            : " is away; fix: start",
               " it, or ringroad cluster remove ", member.value));
  }
}

}  // namespace ringroad::consensus
