#include "dataplane/process/node_changes.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "dataplane/base/check.h"

namespace ringroad {

NodeChanges::NodeChanges(Parts parts)
    : ProgramBells(parts.server, 0),
      parts_(std::move(parts)),
      node_(parts_.lanes.first()),
      loop_(parts_.lanes.loop()) {
  for (const PeerConfig& peer : node_.config().cluster_nodes) peers_.push_back(peer.node_id);
  if (parts_.server != nullptr) parts_.server->set_node(*this);
}

// ---- the io lcore ----

std::uint32_t NodeChanges::poll(Nanos /*now*/) {
  const bool is_due = parts_.lanes.must_follow() ||
                      (parts_.control != nullptr && parts_.control->has_peer_change());
  if (is_due && !is_rung_.exchange(true)) ::eventfd_write(parts_.slow_bell, 1);
  return 0;
}

void NodeChanges::on_idle(IdlePolicy idle) {
  if (parts_.server != nullptr) parts_.server->set_never_sleeps(idle == IdlePolicy::kPoll);
}

// ---- programs ----

void NodeChanges::attach(std::uint16_t index, Endpoint& program, std::size_t home) {
  parts_.lanes.attach(index, program, home);
}
void NodeChanges::detach(std::uint16_t index) { parts_.lanes.detach(index); }
BindResult NodeChanges::bind(std::uint16_t index, MessageType type, BindMode mode) {
  return parts_.lanes.bind(index, type, mode);
}
void NodeChanges::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  parts_.lanes.unbind(index, type, mode);
}

void NodeChanges::set_control(host::ControlChannel* channel) {
  loop_.call(
      [&] { channel != nullptr ? parts_.control->attach(*channel) : parts_.control->detach(); });
}

// ---- peers ----

// One change, so that programs have their turn. The loop rings again while more is due.
void NodeChanges::serve(Nanos now) {
  if (!is_rung_.exchange(false)) return;
  parts_.lanes.follow();
  serve_peer(now);
}

void NodeChanges::serve_peer(Nanos now) {
  std::optional<ControlEndpoint::PeerChange> change;
  if (parts_.control != nullptr) loop_.call([&] { change = parts_.control->peer_change(); });
  if (!change) return;
  const NodeId peer = change->peer;
  Node::PeerDraft draft;
  std::unique_ptr<Link> removed;  // it is destroyed here
  auto result = host::ControlResult::kDone;
  if (change->is_removal) {
    parts_.lanes.remove_from_others(peer);
    std::erase(peers_, peer);
  } else if (parts_.has_room(peers_.size() + 1)) {
    parts_.lanes.add_to_others(change->config(), parts_.next_seed(), now);
    draft = node_.draft_peer(change->config(), parts_.next_seed(), now);
    peers_.insert(std::ranges::upper_bound(peers_, peer), peer);
  } else {
    result = host::ControlResult::kNoRoom;
  }
  loop_.call([&] {
    if (draft.link != nullptr) RR_CHECK(node_.add_peer(std::move(draft)));
    if (change->is_removal) removed = node_.remove_peer(peer);
    parts_.control->finish_peer_change(peer, result);
  });
  if (parts_.server != nullptr) parts_.server->set_peers(peers_);
}

}  // namespace ringroad
