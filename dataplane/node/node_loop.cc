// One pass of a node's loop. poll() is its table of contents. The order matters: received frames
// free credit and memory for the endpoints' messages, and acknowledgements leave with these. The
// time is read once a pass, by the caller.
//
// Nothing here allocates (mbufs come from the pool), locks, logs or calls the system, ringing a
// sleeping application's bell aside.
#include <rte_mbuf.h>

#include <algorithm>

#include "dataplane/base/byte_order.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/message_trace.h"
#include "dataplane/node/node_impl.h"

namespace ringroad {
namespace {

constexpr Nanos kRefusedRetry = microseconds(20);

}  // namespace

[[gnu::hot]] std::uint32_t Node::poll(Nanos now) {
  impl_->pass_time = now;
  impl_->delivery.begin_pass(now);
  std::uint32_t work = 0;
  impl_->for_each_port([this, now, &work](Impl::NodePort& from) {
    work += from.wire.retry_refused();
    work += impl_->receive(from, now);
  });
  if (impl_->exchange != nullptr) [[unlikely]]
    work += impl_->take_from_lcores(now);
  if (now >= impl_->lanes_due) [[unlikely]]
    impl_->update_lanes(now);
  work += impl_->poll_endpoints(now);
  // Programs have what came before its sender is told so. This process may be killed in between.
  if (work != 0) impl_->publish();
  work += impl_->send(now);
  // After the answers to what was received, which must not wait.
  work += impl_->service_ports(now);
  if (impl_->run_timers(now)) [[unlikely]]
    work += impl_->send(now);
  impl_->publish();
  if (kLooksForTrace && impl_->trace != nullptr) [[unlikely]]
    impl_->trace->on_published();
  if (impl_->exchange != nullptr) [[unlikely]]
    impl_->tell_lcores();
  ++impl_->statistics.polls;
  if (work != 0) ++impl_->statistics.busy_polls;
  return work;
}

// Neighbours get our MAC whenever they may not know it. Both ports are looked at together: if the
// second were seen to come up first, links would take it and stay there.
std::uint32_t Node::Impl::service_ports(Nanos now) {
  std::uint32_t work = 0;
  for_each_port([now, &work](NodePort& one) {
    work += one.port.service(now);
    // A peer that dies is noticed wherever the port looks at it, also while it receives.
    const bool up = one.port.is_link_up();
    if (up == one.is_up.load(std::memory_order_relaxed)) [[likely]]
      return;
    if (up) one.wire.stack().announce();
    one.since = now;
    one.is_up.store(up, std::memory_order_relaxed);
    ++work;  // the next pass sends the announcement
  });
  if (second_port != nullptr) [[unlikely]]
    work += drop_for_lcores();
  return work;
}

// ---- in ----

[[gnu::hot]] std::uint32_t Node::Impl::receive(NodePort& from, Nanos now) {
  is_on_second_port = &from != &first_port;
  const auto receive_burst = [this, &from, now] {
    return from.wire.receive(
        now,
        [this, now](rte_mbuf* packet, const Inbound& inbound, std::optional<std::uint32_t> checksum,
                    const std::byte* rest) { on_inbound(packet, inbound, checksum, rest, now); });
  };
  std::uint32_t received = receive_burst();
  // Lcores without a queue send a burst each in a pass, and as much comes back. None but this one
  // has a queue of the second port.
  for (const LaneLcore* lcore : lcores) {
    if (received == 0 || (lcore->has_queue() && !is_on_second_port)) break;
    const std::uint32_t more = receive_burst();
    if (more == 0) break;
    received += more;
  }
  is_on_second_port = false;
  return received;
}

void Node::Impl::on_inbound(rte_mbuf* packet, const Inbound& inbound,
                            std::optional<std::uint32_t> checksum, const std::byte* rest,
                            Nanos now) {
  if (inbound.kind == Inbound::Kind::kFrame) [[likely]]
    return on_frame(packet, inbound, checksum, rest, now);
  if (inbound.kind == Inbound::Kind::kTooLong) on_too_long(inbound, now);
  if (inbound.kind == Inbound::Kind::kDatagram && datagram_sink != nullptr) {
    datagram_sink->on_datagram(inbound.source, inbound.source_port, inbound.payload);
  }
  rte_pktmbuf_free(packet);
}

// A router's word counts when it shows a frame's header that only who saw the frame can know.
void Node::Impl::on_too_long(const Inbound& inbound, Nanos now) {
  const std::size_t header_bytes = Stack::ip_and_udp_bytes(inbound.source);
  if (inbound.payload.size() < kFrameHeaderBytes || inbound.mtu <= header_bytes) return;
  const auto header = load_record<FrameHeader>(inbound.payload.data());
  Peer* peer = find_peer(NodeId{header.destination_node});
  if (peer == nullptr || NodeId{header.source_node} != self() || !is_from(*peer, inbound) ||
      peer->destination.port() != inbound.source_port || header.lane >= kLanesMax ||
      way_to(*peer, header.lane).source_port() != inbound.own_port) {
    return;
  }
  const auto frame_bytes = static_cast<std::uint32_t>(inbound.mtu - header_bytes);
  const SessionId session{header.source_session};
  if (header.lane == 0) return peer->woken_link().on_path_limit(session, frame_bytes, now);
  if (NodeLane* lane = find_lane(*peer, header.lane))
    lane->on_path_limit(session, frame_bytes, now);
}

// A node that has moved, or a second machine with its id. Control looks into it.
void Node::Impl::on_unknown_source(NodeId named, const Inbound& inbound, Nanos now) {
  const bool is_known = named == self() || find_peer(named) != nullptr;
  if (unknown_source_sink == nullptr || !is_known || !strangers.take(inbound.source, now)) return;
  unknown_source_sink->on_unknown_source(named, inbound.source, inbound.source_port,
                                         inbound.payload);
}

// Finds the link a frame belongs to by its header; the link believes nothing of it until it has
// checked the whole frame.
[[gnu::hot]] void Node::Impl::on_frame(rte_mbuf* packet, const Inbound& inbound,
                                       std::optional<std::uint32_t> checksum, const std::byte* rest,
                                       Nanos now) {
  FrameError error = FrameError::kNone;
  FrameDisposition disposition = FrameDisposition::kDone;
  const std::span<const std::byte> bytes = inbound.payload;
  if (bytes.size() < kFrameBytesMin) {
    error = FrameError::kTruncated;
  } else {
    const std::byte* header = bytes.data();
    const NodeId source{load_le<std::uint16_t>(header + offsetof(FrameHeader, source_node))};
    const NodeId destination{
        load_le<std::uint16_t>(header + offsetof(FrameHeader, destination_node))};
    Peer* peer = find_peer(source);
    if (destination != self()) {
      error = FrameError::kDestination;
    } else if (peer == nullptr || !is_from(*peer, inbound)) {
      error = FrameError::kSource;
      on_unknown_source(source, inbound, now);
    } else {
      Link* link = peer->link.get();
      if (peer->lanes != nullptr) [[unlikely]] {
        const bool is_further = header[offsetof(FrameHeader, lane)] != std::byte{0};
        if (is_further && hand_on(packet, *peer, header)) return;
        link = is_further ? link_for_frame(*peer, header) : &peer->woken_link();
      }
      if (link == nullptr) {
        error = FrameError::kSession;
      } else {
        std::byte* const start = rte_pktmbuf_mtod(packet, std::byte*);
        disposition = link->on_frame({.bytes = {start + (header - start), bytes.size()},
                                      .handle = reinterpret_cast<std::uintptr_t>(packet),
                                      .checksum = checksum,
                                      .rest = rest,
                                      .silence = silence_before(),
                                      .waited_max = waited_max()},
                                     now, error);
        if (has_ways && error == FrameError::kNone) [[unlikely]]
          note_way(*peer, inbound, now);
      }
    }
  }
  ++statistics.frame_errors[static_cast<std::size_t>(error)];
  if (disposition == FrameDisposition::kDone) rte_pktmbuf_free(packet);
}

// ---- endpoints and timers ----

std::uint32_t Node::Impl::poll_endpoints(Nanos now) {
  std::uint32_t work = 0;
  for (Endpoint** at = endpoints.data(); *at != nullptr; ++at) work += (*at)->poll(now, *this);
  if (!lanes.empty()) [[unlikely]]
    return work + redeliver_by_lanes(now);
  for (Peer& peer : peers_) {
    if (peer.link->has_stalled()) work += peer.link->redeliver(now);
  }
  return work;
}

// Returns whether any was due that can't wait for the next pass.
bool Node::Impl::run_timers_of(Link& link, Nanos now) {
  const Nanos deadline = link.next_deadline();
  if (now < deadline) [[likely]]
    return false;
  // Controls that a link has put off are due at 0. What they bring can wait.
  const bool is_pressing = deadline != Nanos{} || link.state() != LinkState::kUp;
  link.on_time(now);
  return is_pressing;
}

bool Node::Impl::run_timers(Nanos now) {
  bool was_due = false;
  if (!lanes.empty()) [[unlikely]] {
    was_due = run_timers_of_lanes(now);
  } else {
    for (Peer& peer : peers_) was_due = run_timers_of(*peer.link, now) || was_due;
  }
  for_each_port([now, &was_due](NodePort& one) {
    Stack& stack = one.wire.stack();
    if (now < stack.next_deadline()) [[likely]]
      return;
    stack.on_time(now);
    was_due = true;
  });
  return was_due;
}

// ---- out ----

[[gnu::hot]] std::uint32_t Node::Impl::send(Nanos now) {
  if (has_ways) [[unlikely]]
    choose_ways(now);
  // Lanes of a session that has just ended send nothing more.
  if (now >= lanes_due) [[unlikely]]
    update_lanes(now);
  return transmit(now);
}

[[gnu::hot]] std::uint32_t Node::Impl::transmit(Nanos now) {
  bool is_ready = false;
  for_each_port([now, &is_ready](NodePort& to) {
    if (!to.wire.begin_send()) return;
    is_ready = true;
    if (to.wire.stack().has_packet()) to.wire.send_own(now);
  });
  // Nobody has a turn, so first_link stays: else one link might miss each pass that can send.
  if (!is_ready) return 0;
  // A port may have room for one burst only: who goes first changes with each pass.
  const bool has_others = !lcores.empty(), are_others_first = statistics.polls % 2 != 0;
  if (has_others && are_others_first) [[unlikely]]
    send_for_lcores(now);
  const std::size_t links = peers_.size();
  const bool has_lanes = !lanes.empty();
  for (std::size_t i = 0; i < links; ++i) {
    std::size_t index = first_link + i;
    if (index >= links) index -= links;
    Peer& peer = peers_[index];
    Wire& out = wire_of(peer);
    if (out.is_full()) continue;  // it holds up its own links alone
    if (has_lanes) [[unlikely]] {
      send_by_lanes(peer, out, now);
    } else if (peer.link->has_work()) {
      out.send_from(*peer.link, peer.destination, now);
    }
  }
  if (has_others && !are_others_first) [[unlikely]]
    send_for_lcores(now);
  if (++first_link >= links) first_link = 0;
  std::uint32_t sent = 0;
  for_each_port([&sent](NodePort& to) { sent += to.wire.end_send(); });
  return sent;
}

// Packets of lcores without a queue of their own. Another one goes first every other pass, so that
// each has its turn both before and after the node's own.
void Node::Impl::send_for_lcores(Nanos now) {
  for (std::size_t i = 0; i < lcores.size(); ++i) {
    const LaneLcore& lcore = *lcores[(statistics.polls / 2 + i) % lcores.size()];
    PacketMesh& packets = exchange->packets;
    if (!lcore.has_queue()) first_port.wire.send_ready(packets.outgoing(lcore.index()), now);
    if (second_port != nullptr)
      second_port->wire.send_ready(packets.outgoing_by_second(lcore.index()), now);
  }
}

void Node::Impl::publish() {
  for (Endpoint** at = endpoints.data(); *at != nullptr; ++at) (*at)->publish();
}

// ---- the end ----

void Node::leave() {
  impl_->is_leaving = true;
  impl_->delivery.leave();
}

bool Node::has_left() const {
  const auto is_done = [](const Link& link) {
    return link.state() != LinkState::kUp || link.is_settled();
  };
  for (const Impl::Peer& peer : impl_->peers_) {
    if (!is_done(*peer.link)) return false;
    if (peer.lanes == nullptr) continue;
    for (const Impl::PeerLanes::Lane& lane : peer.lanes->lanes) {
      if (lane.state != Impl::PeerLanes::State::kUp) continue;
      Link* const own = lane.link->own_link();
      if (own == nullptr ? lane.link->load().has_messages : !is_done(*own)) return false;
    }
  }
  return true;
}

// Says goodbye on every link. What is in flight ends as unknown if leave() did not come before.
// A few passes, so that the goodbyes leave: nobody is left to send them again. The loops of the
// other lcores have ended.
void Node::close(Nanos now) {
  impl_->tell_lcores();
  for (LaneLcore* lcore : impl_->lcores) lcore->close(now);
  if (impl_->exchange != nullptr) (void)impl_->take_from_lcores(now);
  impl_->close_links(now);
  set_datagram_sink(nullptr);
  set_unknown_source_sink(nullptr);
  for (int pass = 0; pass < 3; ++pass) {
    impl_->for_each_port([](Impl::NodePort& to) { to.wire.retry_refused(); });
    // Each lane has its turn in each of them: a goodbye is one frame.
    for (Impl::PeerLanes& all : impl_->peer_lanes) all.turns.begin_pass(kLanesMax);
    impl_->transmit(now);
  }
  impl_->publish();
}

void Node::Impl::close_links(Nanos now) {
  // The peer has no outcome yet for a message that went to only some of its receivers.
  const bool is_last_word = is_leaving && !delivery.has_partial();
  for (OwnLane* lane : lanes) {
    lane->link().close(now, is_last_word);
    lane->close(now);
  }
  for (Peer& peer : peers_) peer.woken_link().close(now, is_last_word);
}

// ---- sleeping ----

bool Node::arm() {
  bool idle = impl_->first_port.arm() && !impl_->has_news_of_lcores();
  impl_->delivery.for_each_endpoint([&](Endpoint& endpoint) { idle = endpoint.arm() && idle; });
  return idle;
}

void Node::disarm() {
  impl_->first_port.disarm();
  impl_->delivery.for_each_endpoint([](Endpoint& endpoint) { endpoint.disarm(); });
}

Nanos Node::next_deadline() const {
  Nanos deadline = impl_->has_ways ? impl_->ways_due() : kNever;
  impl_->for_each_port([&](const Impl::NodePort& one) {
    deadline = std::min(deadline, one.wire.stack().next_deadline());
    // Room in a port's ring rings no bell: look again soon.
    const bool is_held_up = one.wire.waits_for_room() && one.port.is_link_up();
    if (is_held_up) deadline = std::min(deadline, impl_->pass_time + kRefusedRetry);
  });
  for (const Impl::Peer& peer : impl_->peers_) {
    deadline = std::min(deadline, peer.link->next_deadline());
  }
  deadline = std::min(deadline, impl_->delivery.next_deadline());
  for (Impl::OwnLane* lane : impl_->lanes) {
    deadline = std::min(deadline, lane->quiet_link().next_deadline());
  }
  if (!impl_->lanes.empty() || !impl_->lcores.empty()) {
    deadline = std::min(deadline, impl_->lanes_due);
  }
  impl_->delivery.for_each_endpoint(
      [&](const Endpoint& endpoint) { deadline = std::min(deadline, endpoint.next_deadline()); });
  return deadline;
}

}  // namespace ringroad
