// The further lanes of a node's links. LaneChoice says which messages take them, and when one comes
// or goes; here they are asked for, opened, closed and counted. Lane 0 is the link itself: when its
// session ends, all others end too, and what was under way on them.
//
// A lane is opened by a hello, by either end. An end that has no such lane yet has one made, and
// answers a later hello. It runs on this lcore or on another one (node_lcores.cc).
#include <algorithm>
#include <utility>

#include "dataplane/core/frame_codec.h"
#include "dataplane/node/node_impl.h"

namespace ringroad {
namespace {

constexpr Nanos kLaneOpens = seconds(2);    // how long a lane may take to come up
constexpr std::uint64_t kMessageCost = 64;  // in bytes, beside its payload

// Programs' messages. Those of control and consensus have priority 0 and stay on lane 0.
bool has_flow(const OutboundMessage& message) {
  return message.priority.value != 0 && message.priority.value < kPriorities &&
         message.owner < kEndpointsMax;
}

}  // namespace

void Node::Impl::make_room_for_lanes() {
  for (std::size_t i = 0; i <= kNodesMax; ++i) peer_lanes.emplace_back(config.lanes_max());
  // A lane that has ended may wait for the other thread while its successor is made.
  constexpr std::size_t kMost = kNodesMax * kLanesMax;
  lanes.reserve(kMost);
  lane_wishes.reserve(kMost);
  leaving_lanes.reserve(kMost);
  ended_lanes.reserve(2 * kMost);
  lanes_due = {};
}

// ---- messages ----

// As Link::offer_burst().
std::uint32_t Node::Impl::offer_by_lane(Peer& peer, std::span<const OutboundMessage> messages,
                                        SendResult& refusal) {
  const OutboundMessage& first = messages.front();
  if (!has_flow(first)) return peer.woken_link().offer_burst(messages, refusal);
  // Until update_lanes() has ended them, lanes of the old session are up.
  if (peer.lanes->is_over) [[unlikely]] {
    if (peer.link->state() != LinkState::kUp)
      return peer.woken_link().offer_burst(messages, refusal);
    refusal = SendResult::kQueueFull;
    return 0;
  }
  LaneChoice& choice = peer.lanes->choice;
  const std::uint8_t number = choice.lane_for(first.owner, first.priority, pass_time);
  std::uint32_t taken = 0;
  if (number == 0) {
    taken = peer.woken_link().offer_burst(messages, refusal);
  } else {
    NodeLane* const lane = find_lane(peer, number);
    // Behind a fence, or while its lane ends.
    if (lane == nullptr || lane->state() != LinkState::kUp) {
      refusal = SendResult::kQueueFull;
      return 0;
    }
    taken = lane->offer_burst(messages, refusal);
  }
  if (taken != 0) {
    choice.on_accepted(first.owner, first.priority, taken, taken * (first.length + kMessageCost));
  }
  return taken;
}

// All messages are of one flow.
void Node::Impl::note_ended(std::span<const OutboundMessage> flow, Outcome outcome) {
  const OutboundMessage& first = flow.front();
  if (outcome == Outcome::kUnknown || outcome == Outcome::kNotSent) [[unlikely]] {
    // The link tells its outcomes before its state. Programs may send at once.
    const Peer* const peer = find_peer(first.to);
    if (peer != nullptr && peer->link->state() != LinkState::kUp) {
      peer->lanes->is_over = true;
      lanes_due = {};
    }
  }
  if (!has_flow(first) || first.to.value > kNodesMax) return;
  LaneChoice& choice = peer_lanes[first.to.value].choice;
  choice.on_ended(first.owner, first.priority, static_cast<std::uint32_t>(flow.size()));
  // By then the peer has noticed, too, that the lane is dead, and delivers no more of it.
  if (outcome == Outcome::kUnknown) {
    choice.bar(first.owner, first.priority, pass_time + dead_after * 2);
  }
}

void Node::Impl::forget_in_lanes(std::uint16_t owner) {
  for (OwnLane* lane : lanes) lane->link().forget_owner(owner);
  if (owner >= kEndpointsMax) return;
  for (PeerLanes& all : peer_lanes) all.choice.forget(owner);
}

// Counts only lanes that carry messages: an idle one makes no room for messages of the others.
std::uint64_t Node::Impl::queue_bytes_of_lanes(const Peer& peer) {
  std::uint64_t bytes = 0;
  for (PeerLanes::Lane& lane : peer.lanes->lanes) {
    if (lane.state == PeerLanes::State::kUp && lane.link->load().has_messages) {
      bytes += lane.link->queue_bytes(pass_time);
    }
  }
  return bytes;
}

// ---- frames ----

NodeLane* Node::Impl::find_lane(const Peer& peer, std::uint8_t number) const {
  if (peer.lanes == nullptr || number >= kLanesMax) return nullptr;
  if (OwnLane* const own = peer.lanes->own_lanes[number]) [[likely]]
    return own;
  return peer.lanes->lanes[number].link.get();
}

// The link of a further lane; null: the frame is of no session here. A hello has the lane made,
// which answers the next one.
Link* Node::Impl::link_for_frame(const Peer& peer, const std::byte* header) {
  if (peer.lanes->is_over) return nullptr;
  const auto number = std::to_integer<std::uint8_t>(header[offsetof(FrameHeader, lane)]);
  if (number < kLanesMax && peer.lanes->own_lanes[number] != nullptr) [[likely]]
    return &peer.lanes->own_lanes[number]->link();
  if (!peer.link->has_lanes() || find_lane(peer, number) != nullptr) return nullptr;
  const bool is_hello =
      header[offsetof(FrameHeader, kind)] == static_cast<std::byte>(FrameKind::kHello);
  if (!is_hello || number >= config.lanes_max()) return nullptr;
  // One at a time: nobody has checked the frame yet.
  const bool is_opening = std::ranges::any_of(peer.lanes->lanes, [](const PeerLanes::Lane& lane) {
    return lane.is_peers &&
           (lane.state == PeerLanes::State::kAsked || lane.state == PeerLanes::State::kOpening);
  });
  if (!is_opening) ask_for_lane(peer, number, true);
  return nullptr;
}

// ---- coming and going ----

void Node::Impl::ask_for_lane(const Peer& peer, std::uint8_t number, bool is_peers) {
  PeerLanes::Lane& lane = peer.lanes->lanes[number];
  if (lane.state != PeerLanes::State::kNone || lane_wishes.size() == lane_wishes.capacity()) return;
  lane.state = PeerLanes::State::kAsked;
  lane.is_peers = is_peers;
  lane.since = pass_time;
  // Nobody shall turn a link whose first lane is encrypted into a plain one.
  lane_wishes.push_back({.peer = peer.config.node_id,
                         .number = number,
                         .accepts_plain = config.security.accept_plain && !peer.link->is_sealed(),
                         .last_session = lane.last_session,
                         .header_bytes = header_bytes_to(peer.config)});  // has room
}

void Node::Impl::update_lanes(Nanos now) {
  bool is_closing = false;  // or opening, on another lcore, or without a way there
  for (Peer& peer : peers_) {
    PeerLanes& all = *peer.lanes;
    const bool is_over = std::exchange(all.is_over, false);
    for (std::uint8_t number = 1; number < static_cast<std::uint8_t>(config.lanes_max());
         ++number) {
      if (all.lanes[number].link == nullptr) continue;
      is_closing = !tell_way(peer, all.lanes[number], now) || is_closing;
      is_closing = update_lane(all, number, is_over, now) || is_closing;
    }
    all.is_ending = all.is_ending || is_over;
    if (all.is_ending) is_closing = end_session(all) || is_closing;
  }
  while (!leaving_lanes.empty() && leaving_lanes.back()->has_left(now) &&
         ended_lanes.size() < ended_lanes.capacity()) {
    ended_lanes.push_back(std::move(leaving_lanes.back()));  // has room
    leaving_lanes.pop_back();
  }
  is_closing = is_closing || !leaving_lanes.empty();
  if (now >= lanes_look) look_at_lanes(now);
  lanes_due = is_closing ? std::min(lanes_look, now + milliseconds(1)) : lanes_look;
}

// Lane 0's session has ended. Once no other lcore has a lane of it, messages of the next one are
// delivered. The peer does likewise, so that flows need not wait either. Returns whether to look
// again soon.
bool Node::Impl::end_session(PeerLanes& all) {
  const bool is_elsewhere = std::ranges::any_of(all.lanes, [](const PeerLanes::Lane& lane) {
    return lane.state == PeerLanes::State::kClosing && lane.link->own_link() == nullptr;
  });
  if (is_elsewhere) return true;
  for (LaneLcore* lcore : lcores) (void)take_ended(*lcore);  // outcomes set bars
  all.choice.lift_bars();
  all.is_ending = false;
  return !lcores.empty();  // messages were refused
}

// Returns whether to look again soon.
bool Node::Impl::update_lane(PeerLanes& all, std::uint8_t number, bool is_over, Nanos now) {
  PeerLanes::Lane& lane = all.lanes[number];
  const bool is_up = lane.link->state() == LinkState::kUp;
  switch (lane.state) {
    case PeerLanes::State::kNone:
    case PeerLanes::State::kAsked:
      return false;
    case PeerLanes::State::kOpening:
      if (is_up && !is_over) {
        lane.state = PeerLanes::State::kUp;
        lane.since = now;
        all.choice.on_up(number, now);
        return false;
      }
      if (!is_over && now - lane.since < kLaneOpens) return lane.link->own_link() == nullptr;
      if (!is_over && !lane.is_peers) all.choice.on_refused(now);
      break;
    case PeerLanes::State::kUp:
      if (is_up && !is_over) return false;
      break;
    case PeerLanes::State::kClosing:
      if (!lane.link->has_left(now) || ended_lanes.size() == ended_lanes.capacity()) return true;
      end_lane(all, number);
      return false;
  }
  close_lane(all, number, now);
  return true;
}

// This lcore finds the ways of its own lanes as it sends. False: the way is not known yet.
bool Node::Impl::tell_way(const Peer& peer, PeerLanes::Lane& lane, Nanos now) {
  if (lane.link->own_link() != nullptr) return true;
  Wire& out = wire_of(peer);
  if (out.stack().route(lane.way, now) != Route::kReady) return false;
  if (lane.way == lane.told) return true;
  lane.told = lane.way;
  const IpAddress first = peer.config.address, other = peer.config.second_address.value_or(first);
  lane.link->set_way({.to = lane.way,
                      .other = lane.way.address() == first ? other : first,
                      .is_by_second_port = &out != &first_port.wire});
  return true;
}

// A link that has lost its session ends here: left alone, it would say hello again.
void Node::Impl::close_lane(PeerLanes& all, std::uint8_t number, Nanos now) {
  PeerLanes::Lane& lane = all.lanes[number];
  lane.state = PeerLanes::State::kClosing;
  lane.since = now;
  all.choice.on_down(number);
  lane.link->close(now);
}

void Node::Impl::end_lane(PeerLanes& all, std::uint8_t number) {
  PeerLanes::Lane& lane = all.lanes[number];
  all.ended.add_lane(lane.link->link().statistics());
  lane.last_session = lane.link->link().last_session();
  lane.state = PeerLanes::State::kNone;
  ended_lanes.push_back(std::move(lane.link));  // has room
  index_lanes();
}

// For a peer that is removed. Closes the lanes that are still open; those of other lcores take a
// moment.
void Node::Impl::remove_lanes(PeerLanes& all) {
  for (std::uint8_t number = 1; number < kLanesMax; ++number) {
    PeerLanes::Lane& lane = all.lanes[number];
    if (lane.link == nullptr) continue;
    if (lane.state != PeerLanes::State::kClosing) close_lane(all, number, pass_time);
    NodeReport::LinkRow row{};
    lane.link->add_to(row);
    all.ended.add_lane(row.statistics);
    leaving_lanes.push_back(std::move(lane.link));  // has room
  }
  index_lanes();
  lanes_due = {};
  removed_links.add(all.ended);
  all.ended = {};
  all.is_over = all.is_ending = false;
  all.lanes = {};
  all.choice = LaneChoice(config.lanes_max());
}

void Node::Impl::index_lanes() {
  lanes.clear();
  for (const Peer& peer : peers_) {
    PeerLanes& all = *peer.lanes;
    all.own = 1;
    all.own_lanes.fill(nullptr);
    for (std::uint8_t number = 1; number < kLanesMax; ++number) {
      NodeLane* const lane = all.lanes[number].link.get();
      if (lane == nullptr || lane->own_link() == nullptr) continue;
      lanes.push_back(static_cast<OwnLane*>(lane));  // has room
      all.own |= 1u << number;
      all.own_lanes[number] = lanes.back();
    }
    all.awake = all.sending = all.stalled = all.own;
    all.deadlines.fill(kNever);
  }
}

// ---- load ----

void Node::Impl::look_at_lanes(Nanos now) {
  bool is_active = false;
  for (Peer& peer : peers_) {
    if (peer.link->has_lanes()) is_active = look_at_peer(peer, now) || is_active;
  }
  lanes_look = now + LaneChoice::kLook * (is_active ? 1 : 10);
  if (exchange == nullptr) return;
  for (ProgramInbox& inbox : exchange->inboxes) inbox.tidy();
}

// Returns whether messages moved, on any lane.
bool Node::Impl::look_at_peer(Peer& peer, Nanos now) {
  PeerLanes& all = *peer.lanes;
  std::uint32_t full = 0, active = 0;
  for (std::uint8_t number = 0; number < static_cast<std::uint8_t>(config.lanes_max()); ++number) {
    PeerLanes::Lane& lane = all.lanes[number];
    if (number != 0 && lane.state != PeerLanes::State::kUp) continue;
    const NodeLane::Load load = number == 0 ? load_of(*peer.link) : lane.link->load();
    const bool has_moved = std::exchange(lane.moved, load.moved) != load.moved;
    active |= std::uint32_t{has_moved || load.has_messages} << number;
    full |= std::uint32_t{load.is_behind} << number;
  }
  const LaneChoice::Advice advice = all.choice.look(full, active, now);
  if (advice.add != LaneChoice::kNone) ask_for_lane(peer, advice.add, false);
  if (advice.remove != LaneChoice::kNone) close_lane(all, advice.remove, now);
  return active != 0;
}

// ---- counters ----

void Node::Impl::OwnLane::add_to(NodeReport::LinkRow& row) const {
  row.statistics.add_lane(link_.statistics());
  row.has_stalled = row.has_stalled || link_.has_stalled();
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    row.unresolved[p] += link_.unresolved(Priority{p});
    if (row.backpressure[p] == Backpressure::kNone) {
      row.backpressure[p] = link_.backpressure(Priority{p});
    }
  }
}

void Node::Impl::report_lanes(const PeerLanes& all, NodeReport::LinkRow& row) const {
  row.statistics.add_lane(all.ended);
  for (const PeerLanes::Lane& lane : all.lanes) {
    if (lane.link != nullptr) lane.link->add_to(row);
    if (lane.state == PeerLanes::State::kUp) ++row.lanes;
  }
}

// ---- the node's functions for other threads ----

bool Node::has_lane_news() const {
  return !impl_->lane_wishes.empty() || !impl_->ended_lanes.empty();
}

bool Node::poll_lane_wish(LaneWish& wish) {
  if (impl_->lane_wishes.empty()) return false;
  wish = impl_->lane_wishes.back();
  impl_->lane_wishes.pop_back();
  return true;
}

std::unique_ptr<NodeLane> Node::poll_ended_lane() {
  if (impl_->ended_lanes.empty()) return nullptr;
  std::unique_ptr<NodeLane> lane = std::move(impl_->ended_lanes.back());
  impl_->ended_lanes.pop_back();
  return lane;
}

// Reads only what no pass changes.
std::unique_ptr<NodeLane> Node::draft_lane(const LaneWish& wish, std::uint64_t seed,
                                           Nanos now) const {
  LinkConfig link = impl_->link_config(wish.peer, wish.header_bytes);
  link.lane = wish.number;
  link.accepts_plain = wish.accepts_plain;
  link.last_session = wish.last_session;
  const std::size_t lcore = wish.number % (impl_->lcores.size() + 1);
  if (lcore == 0) return std::make_unique<Impl::OwnLane>(*impl_, link, Prng{seed}, now);
  link.names_frames = true;
  // Its frames wait for lcore 0 both ways, which is no sign of a bottleneck on the path.
  if (!impl_->lcores[lcore - 1]->has_queue()) link.features &= ~kFeatureWaits;
  return std::make_unique<RemoteLane>(*impl_->lcores[lcore - 1], link, Prng{seed}, now);
}

std::unique_ptr<NodeLane> Node::add_lane(const LaneWish& wish, std::unique_ptr<NodeLane> made) {
  const Impl::Peer* const peer = impl_->find_peer(wish.peer);
  if (peer == nullptr) return made;
  Impl::PeerLanes::Lane& lane = peer->lanes->lanes[wish.number];
  if (lane.state != Impl::PeerLanes::State::kAsked) return made;
  lane.state = Impl::PeerLanes::State::kNone;
  if (made == nullptr && !lane.is_peers) peer->lanes->choice.on_refused(impl_->pass_time);
  if (made == nullptr || peer->lanes->is_over || !peer->link->has_lanes()) return made;
  lane.state = Impl::PeerLanes::State::kOpening;
  lane.since = impl_->pass_time;
  lane.link = std::move(made);
  lane.way = impl_->way_to(*peer, wish.number);
  lane.told = {};
  lane.link->link().set_dead_after(impl_->dead_after);
  peer->link->share_secret(lane.link->link(), impl_->pass_time);
  lane.link->open(lane.way);
  impl_->index_lanes();
  impl_->lanes_due = {};
  return nullptr;
}

// ---- secrets ----

bool Node::install_secret(NodeId id, const LinkSecret& secret, bool sends, Nanos now) {
  const Impl::Peer* const peer = impl_->find_peer(id);
  if (peer == nullptr) return false;
  peer->woken_link().install_secret(secret, sends, now);
  if (peer->lanes == nullptr) return true;
  for (Impl::PeerLanes::Lane& lane : peer->lanes->lanes) {
    if (lane.link != nullptr) lane.link->install_secret(secret, sends, now);
  }
  return true;
}

bool Node::end_secrets(NodeId id, Nanos now) {
  const Impl::Peer* const peer = impl_->find_peer(id);
  if (peer == nullptr) return false;
  peer->woken_link().end_secrets(now);
  if (peer->lanes == nullptr) return true;
  for (Impl::PeerLanes::Lane& lane : peer->lanes->lanes) {
    if (lane.link != nullptr) lane.link->end_secrets(now);
  }
  return true;
}

}  // namespace ringroad
