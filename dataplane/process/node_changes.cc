#include "dataplane/process/node_changes.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "dataplane/base/check.h"
#include "dataplane/node/node_lane.h"

namespace ringroad {

NodeChanges::NodeChanges(Parts parts) : parts_(std::move(parts)) {
  for (const PeerConfig& peer : parts_.node.config().cluster_nodes) peers_.push_back(peer.node_id);
  if (parts_.server != nullptr) parts_.server->set_node(*this);
}

// ---- the io lcore ----

std::uint32_t NodeChanges::poll(Nanos /*now*/) {
  const bool is_due = parts_.node.has_lane_news() ||
                      (parts_.control != nullptr && parts_.control->has_peer_change());
  if (is_due && !is_rung_.exchange(true)) ::eventfd_write(parts_.slow_bell, 1);
  return 0;
}

int NodeChanges::wait_descriptor() const {
  return parts_.server == nullptr ? -1 : parts_.server->wake_descriptor();
}

void NodeChanges::disarm() {
  if (parts_.server != nullptr) parts_.server->clear_wake();
}

void NodeChanges::on_idle(IdlePolicy idle) {
  if (parts_.server != nullptr) parts_.server->set_never_sleeps(idle == IdlePolicy::kPoll);
}

// ---- programs ----

// Returns when all io lcores know of it.
void NodeChanges::change_programs(const std::function<void()>& change) {
  bool has_settled = false;
  parts_.loop.call([&] {
    change();
    has_settled = parts_.node.has_settled();
  });
  while (!has_settled) parts_.loop.call([&] { has_settled = parts_.node.has_settled(); });
}

void NodeChanges::attach(std::uint16_t index, Endpoint& program) {
  change_programs([&] { parts_.node.attach(index, program); });
}

void NodeChanges::detach(std::uint16_t index) {
  parts_.loop.call([] {});  // a whole pass follows, so that what it sent last still leaves
  change_programs([&] { parts_.node.detach(index); });
}

BindResult NodeChanges::bind(std::uint16_t index, MessageType type, BindMode mode) {
  BindResult result = BindResult::kBound;
  change_programs([&] { result = parts_.node.bind(index, type, mode); });
  return result;
}

void NodeChanges::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  change_programs([&] { parts_.node.unbind(index, type, mode); });
}

void NodeChanges::set_control(host::ControlChannel* channel) {
  parts_.loop.call(
      [&] { channel != nullptr ? parts_.control->attach(*channel) : parts_.control->detach(); });
}

// ---- peers and lanes ----

// One change, so that programs have their turn. The loop rings again while more is due.
void NodeChanges::serve(Nanos now) {
  if (!is_rung_.exchange(false)) return;
  if (!serve_peer(now)) (void)serve_lane(now);
}

// False: none is due.
bool NodeChanges::serve_peer(Nanos now) {
  std::optional<ControlEndpoint::PeerChange> change;
  if (parts_.control != nullptr) parts_.loop.call([&] { change = parts_.control->peer_change(); });
  if (!change) return false;
  const NodeId peer = change->peer;
  Node::PeerDraft draft;
  std::unique_ptr<Link> removed;  // it is destroyed here
  auto result = host::ControlResult::kDone;
  if (change->is_removal) {
    std::erase(peers_, peer);
  } else if (has_room_for_link()) {
    draft = parts_.node.draft_peer(change->config(), parts_.next_seed(), now);
    peers_.insert(std::ranges::upper_bound(peers_, peer), peer);
  } else {
    result = host::ControlResult::kNoRoom;
  }
  parts_.loop.call([&] {
    if (draft.link != nullptr) RR_CHECK(parts_.node.add_peer(std::move(draft)));
    if (change->is_removal) removed = parts_.node.remove_peer(peer);
    parts_.control->finish_peer_change(peer, result);
  });
  if (parts_.server != nullptr) parts_.server->set_peers(peers_);
  return true;
}

// False: no lane has ended, and none is wanted.
bool NodeChanges::serve_lane(Nanos now) {
  std::unique_ptr<NodeLane> lane;  // it is destroyed here
  Node::LaneWish wish;
  bool is_wanted = false;
  parts_.loop.call([&] {
    lane = parts_.node.poll_ended_lane();
    is_wanted = lane == nullptr && parts_.node.poll_lane_wish(wish);
  });
  if (is_wanted) {
    if (has_room_for_link()) {
      lane = parts_.node.draft_lane(wish, parts_.next_seed(), now);
      ++lanes_;
    }
    parts_.loop.call([&] { lane = parts_.node.add_lane(wish, std::move(lane)); });
  }
  if (lane != nullptr) --lanes_;
  return is_wanted || lane != nullptr;
}

}  // namespace ringroad
