#include "dataplane/lanes/lane.h"

#include <algorithm>
#include <utility>

namespace ringroad {

Lane::Lane(Node& node, Loop& loop, const All& all)
    : node_(node), loop_(loop), all_(all), number_(all.size()) {
  if (number_ == 0) return;
  monitor_ = std::make_unique<LaneMonitor>(node, all.front()->loop_);  // at start
  all.front()->monitors_.push_back(monitor_.get());                    // at start
  for (std::size_t lanes = 1; lanes <= number_; ++lanes) {
    Lane& other = *all[number_ % lanes];
    std::unique_ptr<LaneRelay>& relay = relays_[other.number_];
    if (relay != nullptr) continue;
    relay = std::make_unique<LaneRelay>(loop, other.loop_, other.node_.sender());  // at start
    outgoing_.push_back(relay.get());                                              // at start
    other.incoming_.push_back(relay.get());                                        // at start
  }
}

// The order gives lane 0's trace the steps of a message before its node packs that message.
std::uint32_t Lane::poll(Nanos now) {
  if (monitor_ != nullptr) monitor_->publish(now);
  std::uint32_t work = exchange();
  for (LaneMonitor* const other : monitors_)
    work += other->forward(node_.tap(), node_.program_trace());
  // Programs learn of it in one more pass.
  if (has_link_changes_.load() && has_link_changes_.exchange(false)) ++work;
  return work;
}

// States first: a program may send again as soon as it has an outcome.
std::uint32_t Lane::exchange() {
  if (published_changes_ != node_.changes()) {
    published_changes_ = node_.changes();
    for (std::uint16_t peer = 1; peer <= kNodesMax; ++peer) publish_link(NodeId{peer});
  }
  std::uint32_t work = 0;
  for (LaneRelay* const relay : outgoing_) work += relay->poll_home(programs_);
  for (LaneRelay* const relay : incoming_) work += relay->poll_lane();
  return work;
}

bool Lane::arm() {
  return !has_link_changes_.load() && published_changes_ == node_.changes() &&
         std::ranges::none_of(outgoing_, &LaneRelay::has_outcomes) &&
         std::ranges::none_of(incoming_, &LaneRelay::has_messages) &&
         std::ranges::none_of(monitors_, &LaneMonitor::has_events);
}

void Lane::follow(NodeId peer, const LinkLead& first) {
  node_.follow(peer, first);
  followed_[peer.value] = first.began;
  publish_link(peer);
}

void Lane::publish_link(NodeId peer) {
  const Link* const own = node_.link(peer);
  const bool is_linked = own != nullptr && own->state() == LinkState::kUp;
  Nanos session;
  if (is_linked) session = number_ == 0 ? own->began() : followed_[peer.value];
  LinkView& view = links_[peer.value];
  if (view.session == session.count) return;
  if (is_linked) {
    view.session = session.count;
    view.message_bytes_max = own->message_bytes_max();
    view.lanes = own->lanes();
  } else {
    view.lanes = 0;
    view.session = 0;
  }
  for (const auto& lane : all_) {
    lane->has_link_changes_ = true;
    lane->loop_.wake();
  }
}

}  // namespace ringroad
