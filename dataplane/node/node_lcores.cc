// A node's further io lcores, as the first one sees them: which lanes they run, what they are told,
// and what comes back. All by rings (lane_lcore.h).
#include <algorithm>
#include <array>
#include <cstring>

#include "dataplane/base/add_counters.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/node/node_impl.h"

namespace ringroad {

void Node::set_lcores(LcoreExchange& exchange, std::span<LaneLcore* const> others) {
  impl_->exchange = &exchange;
  impl_->lcores.assign(others.begin(), others.end());
}

void Node::set_idle(IdlePolicy idle) {
  if (impl_->exchange == nullptr) return;
  impl_->exchange->idle.store(static_cast<std::uint8_t>(idle), std::memory_order_relaxed);
  for (const LaneLcore* lcore : impl_->lcores) impl_->exchange->wake(lcore->index());
}

bool Node::has_settled() const {
  return std::ranges::all_of(impl_->lcores, &LaneLcore::has_settled);
}

// Programs or bindings have changed. The number comes last.
void Node::Impl::announce_change() {
  if (exchange == nullptr) return;
  const EndpointSet& programs = delivery.attached();
  const auto count = static_cast<std::uint32_t>(std::max<std::size_t>(1, programs.size()));
  programs.for_each([&](std::size_t index) {
    exchange->inboxes[index].set_frames_max(std::min(kInboxFrames, kInboxFramesOfAll / count));
  });
  exchange->attached.write(programs);
  const std::uint64_t bindings = delivery.bindings().changes();
  if (exchange->bindings_change.load(std::memory_order_relaxed) != bindings) {
    exchange->bindings.write(delivery.bindings());
    exchange->bindings_change.store(bindings, std::memory_order_release);
  }
  exchange->change.store(exchange->change.load(std::memory_order_relaxed) + 1,
                         std::memory_order_release);
  for (const LaneLcore* lcore : lcores) exchange->wake(lcore->index());
}

// ---- from them ----

std::uint32_t Node::Impl::take_from_lcores(Nanos now) {
  std::uint32_t work = 0, changes = 0, handed = 0;
  handed_silence = handed_quiet_since == kNever ? Nanos{} : now - handed_quiet_since;
  for (LaneLcore* lcore : lcores) {
    work += take_ended(*lcore);
    changes += lcore->state_changes();
    std::array<rte_mbuf*, 32> packets;
    const std::uint16_t count = exchange->packets.received(lcore->index(), 0).pop(packets);
    is_handed = true;
    for (std::uint16_t i = 0; i < count; ++i) {
      const Inbound inbound = first_port.wire.stack().on_packet(packet_bytes(packets[i]), now);
      on_inbound(packets[i], inbound, std::nullopt, nullptr, now);
    }
    is_handed = false;
    handed += count;
    if (!exchange->packets.tapped(lcore->index()).empty()) [[unlikely]]
      show_tapped(*lcore);
  }
  handed_quiet_since = handed != 0 ? kNever : std::min(handed_quiet_since, now);
  if (changes != state_changes) {
    state_changes = changes;
    lanes_due = {};
  }
  return work + handed;
}

// Copies of packets that passed its queue (LaneLcore::on_packet).
void Node::Impl::show_tapped(LaneLcore& lcore) {
  std::array<rte_mbuf*, 32> copies;
  const std::uint16_t count = exchange->packets.tapped(lcore.index()).pop(copies);
  PacketTap* const tap = first_port.wire.tap();
  for (std::uint16_t i = 0; i < count; ++i) {
    Nanos time;
    std::memcpy(&time, copies[i]->buf_addr, sizeof time);
    if (tap != nullptr) tap->on_packet(copies[i]->port != 0, packet_bytes(copies[i]), time);
    rte_pktmbuf_free(copies[i]);
  }
  const std::uint64_t missed = exchange->taps_missed.exchange(0, std::memory_order_relaxed);
  if (tap != nullptr && missed != 0) tap->on_missed(missed);
}

std::uint32_t Node::Impl::take_ended(LaneLcore& lcore) {
  std::array<OutboundMessage, 64> burst;
  std::uint32_t taken = 0;
  for (auto ended = lcore.ended(); !ended.empty(); ended = lcore.ended()) {
    const Outcome outcome = ended.front().outcome;
    std::size_t count = 0;
    const std::size_t most = std::min(ended.size(), burst.size());
    for (; count < most && ended[count].outcome == outcome; ++count) {
      burst[count] = ended[count].message;
    }
    lcore.pop_ended(count);
    for_each_flow(std::span(burst).first(count),
                  [&](std::span<const OutboundMessage> flow) { on_outcomes(flow, outcome); });
    taken += static_cast<std::uint32_t>(count);
  }
  return taken;
}

// ---- to them ----

// Whether the packet is another lcore's now. One that came from there stays.
bool Node::Impl::hand_on(rte_mbuf* packet, const Peer& peer, const std::byte* header) {
  const auto number = std::to_integer<std::uint8_t>(header[offsetof(FrameHeader, lane)]);
  if (exchange == nullptr || is_handed) return false;
  NodeLane* const lane = find_lane(peer, number);
  if (lane == nullptr || lane->own_link() != nullptr) return false;
  const auto owner = static_cast<std::uint32_t>(number % (lcores.size() + 1));
  packet->port = is_on_second_port ? 1 : 0;
  if (exchange->packets.received(0, owner).push({&packet, 1}) == 1) {
    handed_to |= 1u << owner;
  } else {
    ++statistics.no_buffer;  // the sender repeats it
    rte_pktmbuf_free(packet);
  }
  return true;
}

// At the end of a pass.
void Node::Impl::tell_lcores() {
  for (LaneLcore* lcore : lcores) {
    lcore->publish_sent();
    if ((handed_to >> lcore->index() & 1) != 0) exchange->wake(lcore->index());
  }
  handed_to = 0;
}

bool Node::Impl::has_news_of_lcores() const {
  std::uint32_t changes = 0;
  for (const LaneLcore* lcore : lcores) {
    changes += lcore->state_changes();
    if (!lcore->ended().empty() || !exchange->packets.received(lcore->index(), 0).empty() ||
        !exchange->packets.tapped(lcore->index()).empty()) {
      return true;
    }
    // While the port refuses packets, these wait as its own do.
    if (!first_port.wire.waits_for_room() && !exchange->packets.outgoing(lcore->index()).empty()) {
      return true;
    }
    if (second_port != nullptr && !second_port->wire.waits_for_room() &&
        !exchange->packets.outgoing_by_second(lcore->index()).empty()) {
      return true;
    }
  }
  return changes != state_changes;
}

// ---- counters ----

void Node::Impl::report_lcores(NodeReport& out) const {
  NodeReport::PortRow& port_row = out.ports.front();
  for (LaneLcore* lcore : lcores) {
    const std::uint32_t index = lcore->index();
    const LaneLcore::Counts& counts = lcore->counts();
    add_counters(out.node, counts.node);
    add_counters(out.stack, counts.stack);
    if (lcore->has_queue()) {
      port_row.queues[index] = counts.queue;
      port_row.queue_count = std::max(port_row.queue_count, index + 1);
    }
  }
  for (std::uint32_t i = 1; i <= lcores.size(); ++i) {
    if (exchange->loops[i] != nullptr) out.loops[i] = exchange->loops[i]->report();
  }
}

}  // namespace ringroad
