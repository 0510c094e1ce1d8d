// A node's second port, and which of two ways the frames for each peer take. Frames are taken in
// from either port, whichever way ours go: each end chooses by itself. A link's session goes on
// when its way changes, so that messages are repeated, and none is delivered twice.
// Echoes test both ways: see PathWatch.
#include <algorithm>
#include <optional>
#include <string>

#include "dataplane/base/check.h"
#include "dataplane/net/lane_port.h"
#include "dataplane/node/node_impl.h"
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

Wire& Node::Impl::wire_of(const Peer& peer) { return port_of(peer.way.path()).wire; }

// Where its frames go, from one of this lane's kSourcePorts UDP source ports.
Stack::Destination Node::Impl::way_to(const Peer& peer, std::uint8_t path,
                                      std::uint8_t source_port) {
  const PeerConfig& ends = peer.config;
  const bool is_second = path == 1 && ends.second_address.has_value();
  const IpAddress to = is_second ? *ends.second_address : ends.address;
  const std::uint16_t udp_port = is_second ? ends.second_port.value_or(kUdpPortDefault) : ends.port;
  const Wire& wire = port_of(path).wire;
  const StackConfig& own = wire.stack().config();
  const IpAddress from = to.is_ipv4() ? IpAddress{own.address} : own.ipv6.address;
  const std::uint16_t from_port =
      own.is_behind_kernel ? wire.queue().source_port(from, source_port).value_or(own.udp_port)
                           : lane_port(lane, source_port, from, to, udp_port);
  return wire.stack().destination(to, udp_port, from_port);
}

// A peer with one endpoint, of a node with one port, has one way.
void Node::Impl::choose_ways(Nanos now) {
  if (now >= echo_time) begin_echo_round(now);
  const NodePort& other = second_port == nullptr ? first_port : *second_port;
  const std::uint32_t up = first_port.port.is_link_up() | other.port.is_link_up() << 1;
  for (Peer& peer : peers_) {
    if (second_port == nullptr && !peer.config.second_address) continue;
    if (peer.link->state() == LinkState::kClosed) continue;
    const bool is_up = peer.link->state() == LinkState::kUp;
    const Nanos since = is_up ? peer.link->owed_since() : peer.since;
    const Nanos round_trip = is_up ? peer.link->statistics().smoothed_rtt : Nanos{};
    if (!peer.way.look(up, since, round_trip, now)) continue;
    peer.link->on_new_way(now);  // which calls on_source_port()
  }
}

// Notes the path of a frame that its link has accepted. Of two endpoints that differ by their port
// alone, the frames tell nothing: they count for the way taken.
void Node::Impl::note_way(Peer& peer, const IpAddress& source, Nanos now) {
  const PeerConfig& ends = peer.config;
  const bool tells_nothing = second_port == nullptr && ends.second_address == ends.address;
  const bool is_second = tells_nothing ? peer.way.path() == 1
                                       : receiving != &first_port || ends.second_address == source;
  peer.way.on_frame(is_second ? std::uint8_t{1} : std::uint8_t{0}, now);
}

// When to look again, though nothing arrives.
Nanos Node::Impl::ways_due() const {
  const bool is_waiting = std::ranges::any_of(peers_, [](const Peer& peer) {
    return peer.link->state() == LinkState::kConnecting || peer.link->owed_since() != kNever;
  });
  return std::min(echo_time, is_waiting ? pass_time + PathChoice::kSilenceMax / 4 : kNever);
}

// ---- other source ports ----

void Node::Impl::send_trials(Peer& peer, Nanos now) {
  Wire& out = wire_of(peer);
  const auto write = [&](std::span<std::byte> room) { return peer.link->write_trial(now, room); };
  while (peer.link->has_trial() && !out.is_full() &&
         out.send_one(way_to(peer, peer.way.path(), peer.link->take_trial_port()), now, write) !=
             0) {
  }
}

void Node::Impl::send_with_copies(Peer& peer, Nanos now) {
  Wire& out = wire_of(peer);
  std::array<std::byte, Link::kSessionFrameBytesMax> copy;
  while (peer.link->has_work() && !out.is_full()) {
    const std::size_t bytes = out.send_one(peer.destination, now, [&](std::span<std::byte> room) {
      const std::size_t written = peer.link->poll_frame(now, room);
      RR_CHECK(written <= copy.size());
      std::copy_n(room.begin(), written, copy.begin());
      return written;
    });
    if (bytes == 0) return;
    const auto write_copy = [&](std::span<std::byte> room) {
      std::copy_n(copy.begin(), bytes, room.begin());
      return bytes;
    };
    for (std::uint8_t left = Link::copies_of(copy); left > 0 && !out.is_full(); --left) {
      out.send_one(way_to(peer, peer.way.path(), peer.link->take_trial_port()), now, write_copy);
    }
  }
}

// ---- echoes ----

void Node::Impl::begin_echo_round(Nanos now) {
  echo_time = now + PathWatch::kRound;
  for (Peer& peer : peers_) {
    if (!peer.link->has_echoes()) continue;
    peer.watch.begin_round(peer.way, now);
    has_echoes_due = true;
  }
}

void Node::Impl::on_echo(NodeId peer, Echo echo) {
  ++run.echoes;
  find_peer(peer)->watch.on_echo(receiving == &first_port ? std::uint8_t{0} : std::uint8_t{1},
                                 echo);
  has_echoes_due = has_echoes_due || echo == Echo::kRequest;
}

// Echoes wait for room in a port, unless that port has no link.
void Node::Impl::send_echoes(Nanos now) {
  has_echoes_due = false;
  for (Peer& peer : peers_) {
    if (!peer.link->has_echoes()) continue;
    for (std::uint8_t path = 0; path < 2; ++path) {
      NodePort& out = port_of(path);
      if ((path == 1 && second_port == nullptr) || !out.port.is_link_up()) continue;
      while (!out.wire.is_full()) {
        const std::optional<Echo> echo = peer.watch.poll_echo(path);
        if (!echo) break;
        const std::uint8_t source_port = path == peer.way.path() ? peer.link->source_port() : 0;
        out.wire.send_one(way_to(peer, path, source_port), now, [&](std::span<std::byte> room) {
          return peer.link->write_echo(*echo, room);
        });
      }
      has_echoes_due = has_echoes_due || out.wire.is_full();
    }
  }
}

}  // namespace ringroad
