// A node's second port, and which of two ways the frames for each peer take. Frames are taken in
// from either port, whichever way ours go: each end chooses by itself. A link's session goes on
// when its way changes, so that messages are repeated, and none is delivered twice.
#include <rte_mbuf.h>

#include <algorithm>
#include <array>
#include <string>

#include "dataplane/node/node_impl.h"
#include "dataplane/node/packet_mesh.h"
#include "dataplane/system/text.h"

namespace ringroad {

absl::Status Node::add_port(Port& port) {
  const PortCapabilities& can = port.capabilities();
  const std::uint32_t least = impl_->first_port.port.capabilities().mtu;
  if (can.mtu < least) {
    const std::string why = can.shortfall.empty() ? "" : cat(" (", can.shortfall, ")");
    return absl::InvalidArgumentError(
        cat("/ports/1/mtu: the port's is ", can.mtu, why, ", that of the first port ", least,
            "; expected at least as much, since frames may take either"));
  }
  impl_->second_port = std::make_unique<Impl::NodePort>(
      port, impl_->pool, stack_config(impl_->config, port, 1), impl_->pass_time);
  impl_->has_ways = true;
  return absl::OkStatus();
}

Pollable* Node::second_port() { return impl_->second_port.get(); }

// ---- ways ----

Wire& Node::Impl::wire_of(const Peer& peer) {
  return second_port != nullptr && peer.way.path() == 1 ? second_port->wire : first_port.wire;
}

Stack::Destination Node::Impl::way_to(const Peer& peer, std::uint8_t lane) {
  const PeerConfig& config_of_peer = peer.config;
  const bool is_second = peer.way.path() == 1 && config_of_peer.second_address.has_value();
  const std::uint16_t udp_port =
      is_second ? config_of_peer.second_port.value_or(kUdpPortDefault) : config_of_peer.port;
  return destination_of(wire_of(peer).stack(),
                        is_second ? *config_of_peer.second_address : config_of_peer.address,
                        udp_port, lane);
}

// A peer with one endpoint, of a node with one port, has one way.
void Node::Impl::choose_ways(Nanos now) {
  const NodePort& other = second_port == nullptr ? first_port : *second_port;
  const std::uint32_t up = first_port.port.is_link_up() | other.port.is_link_up() << 1;
  for (Peer& peer : peers_) {
    if (second_port == nullptr && !peer.config.second_address) continue;
    const bool is_up = peer.link->state() == LinkState::kUp;
    const Nanos since = is_up ? owed_since(peer) : peer.since;
    const Nanos round_trip = is_up ? peer.link->statistics().smoothed_rtt : Nanos{};
    if (!peer.way.look(up, since, round_trip, now)) continue;
    peer.destination = way_to(peer, 0);
    peer.woken_link().on_new_way();
    if (peer.lanes != nullptr) change_ways(peer);
  }
}

// All lanes go the way of lane 0. Those of other lcores are told as soon as it is known.
void Node::Impl::change_ways(const Peer& peer) {
  for (std::uint8_t number = 1; number < kLanesMax; ++number) {
    PeerLanes::Lane& lane = peer.lanes->lanes[number];
    if (lane.link == nullptr) continue;
    lane.way = way_to(peer, number);
    Link* const own = lane.link->own_link();
    if (own == nullptr) continue;
    own_lane(*peer.lanes, number).destination = lane.way;
    own->on_new_way();
  }
  lanes_due = {};
}

// Lane 0 says it for all, unless it waits for nothing. Then it is the latest of the others': a
// frame on any of them shows that the way works.
Nanos Node::Impl::owed_since(const Peer& peer) {
  const Nanos since = peer.link->owed_since();
  if (since != kNever || peer.lanes == nullptr) return since;
  Nanos latest;
  for (const PeerLanes::Lane& lane : peer.lanes->lanes) {
    const Nanos owed = lane.state == PeerLanes::State::kUp ? lane.link->owed_since() : kNever;
    if (owed != kNever) latest = std::max(latest, owed);
  }
  return latest == Nanos{} ? kNever : latest;
}

// Notes the path of a frame that its link has accepted. Of two endpoints that differ by their port
// alone, the frames tell nothing: they count for the way taken.
void Node::Impl::note_way(Peer& peer, const Inbound& inbound, Nanos now) {
  const PeerConfig& ends = peer.config;
  const bool tells_nothing = second_port == nullptr && ends.second_address == ends.address;
  const bool is_second = tells_nothing ? peer.way.path() == 1
                                       : is_on_second_port || ends.second_address == inbound.source;
  peer.way.on_frame(is_second ? std::uint8_t{1} : std::uint8_t{0}, now);
}

// When to look again, though nothing arrives.
Nanos Node::Impl::ways_due() const {
  const bool is_waiting = std::ranges::any_of(peers_, [](const Peer& peer) {
    return peer.link->state() == LinkState::kConnecting || owed_since(peer) != kNever;
  });
  return is_waiting ? pass_time + PathChoice::kSilenceMax / 4 : kNever;
}

// Drops packets of other lcores for a port without a link. Their links repeat them by the other
// port. If the packets stayed, these lcores would wait for room, and never sleep.
std::uint32_t Node::Impl::drop_for_lcores() {
  std::uint32_t dropped = 0;
  const auto drop = [&dropped](PacketRing& packets) {
    std::array<rte_mbuf*, 32> burst;
    for (std::size_t i = 0; i < kLcoreRingPackets; i += burst.size()) {
      const std::uint16_t count = packets.pop(burst);
      if (count == 0) return;
      rte_pktmbuf_free_bulk(burst.data(), count);
      dropped += count;
    }
  };
  for (const LaneLcore* lcore : lcores) {
    if (!first_port.port.is_link_up()) drop(exchange->packets.outgoing(lcore->index()));
    if (!second_port->port.is_link_up()) drop(exchange->packets.outgoing_by_second(lcore->index()));
  }
  return dropped;
}

}  // namespace ringroad
