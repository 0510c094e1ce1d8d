// When a cluster begins to keep streams (machine/machine.h, "Levels"), and the messages of streams.
//
// Members tell each other the level that they know, whenever their link comes up. The first command
// that needs a higher level waits. Its node proposes the level if it has heard that of all members.
// So a cluster that uses no streams can still go back to an earlier release.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

constexpr Nanos kLookInterval = milliseconds(20);
// For the word of a member, before a command is refused.
constexpr Nanos kLevelPatience = milliseconds(500);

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
  if (message.type == Type::kHello || message.type == Type::kWelcome) {
    if (message.level >= machine::kLevelStreams) know_streams_.insert(from);
    if (message.type == Type::kHello) {
      (void)outbox_.send_bytes(from, stream::encode({.type = Type::kWelcome}));
    }
  } else if (machine_->level() >= machine::kLevelStreams && raft_->tracker().contains(from)) {
    keeper_.on_message(from, message, machine_->state().streams, now_);
  }
}

// A member that comes back may run another release. One that is away counts as it was.
void RaftReplica::greet_members() {
  const raft::NodeSet linked = linked_members();
  greeted_ = greeted_ & linked;
  for (const NodeId id : linked) {
    if (greeted_.contains(id) || !outbox_.send_bytes(id, stream::encode({}))) continue;
    greeted_.insert(id);
    know_streams_.erase(id);
    level_unsure_at_ = now_;
  }
}

void RaftReplica::maybe_raise_level() {
  if (now_ < level_look_at_ || machine_->level() >= machine::kLevelStreams) return;
  level_look_at_ = now_ + kLookInterval;
  greet_members();
  std::erase_if(to_raise_, [this](RequestSlot slot) { return requests_.find(slot) == nullptr; });
  // A member that is behind may have yet to apply the level. It knows a new leader before it knows
  // what that has committed.
  if (!may_propose() || machine_->applied() < raft_->committed_by_leader() ||
      raft_->log().term(machine_->applied()) != raft_->term()) {
    level_unsure_at_ = now_;
    return;
  }
  if (to_raise_.empty()) return;
  for (const NodeId id : raft_->tracker().members()) {
    if (id != config_.raft.id && !know_streams_.contains(id)) return refuse_for_level(id);
  }
  const auto bytes =
      own_entry({.kind = machine::Kind::kRaiseLevel, .level = machine::kLevelStreams});
  const raft::Entry entry{.data = bytes.data(),
                          .size_bytes = static_cast<std::uint32_t>(bytes.size())};
  (void)raft_->propose({&entry, 1});  // one that is lost comes again
  level_look_at_ = now_ + config_.raft.election_timeout;
}

void RaftReplica::refuse_for_level(NodeId member) {
  for (const RequestSlot slot : to_raise_) {
    if (now_ - std::max(requests_.at(slot).asked_at, level_unsure_at_) < kLevelPatience) continue;
    greeted_.erase(member);  // the greeting may have been lost
    refuse(slot, {.status = machine::Status::kUnsupported},
           absl::StrCat("the first stream needs a word of each member, and node ", member.value,
                        outbox_.is_connected(member) ? " runs an earlier release; mend: upgrade"
                                                     : " is away; mend: start",
                        " it, or ringroad cluster remove ", member.value));
  }
}

}  // namespace ringroad::consensus
