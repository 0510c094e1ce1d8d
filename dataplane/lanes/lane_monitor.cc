#include "dataplane/lanes/lane_monitor.h"

#include <rte_mbuf.h>

#include <cstring>

#include "dataplane/net/headers.h"
#include "dataplane/node/node_wire.h"

namespace ringroad {

LaneMonitor::~LaneMonitor() {
  (void)packets_.publish();
  (void)forward(nullptr, nullptr);
}

// ---- lcore 0 ----

std::uint32_t LaneMonitor::forward(PacketTap* tap, MessageTrace* trace) {
  std::size_t count = 0;
  for (int part = 0; part < 2 && has_events(); ++part) {  // of rings that wrap
    const std::span<const Packet> packets = packets_.peek();
    for (const auto& [copy, time, is_outgoing] : packets) {
      if (tap != nullptr) tap->on_packet(is_outgoing, packet_bytes(copy), time);
      rte_pktmbuf_free(copy);
    }
    packets_.pop(packets.size());
    const std::span<const Step> steps = steps_.peek();
    for (const Step& step : steps) {
      if (trace != nullptr) replay(step, *trace);
    }
    steps_.pop(steps.size());
    count += packets.size() + steps.size();
  }
  if (packets_missed_.load(std::memory_order_relaxed) != 0) {
    const std::uint64_t missed = packets_missed_.exchange(0, std::memory_order_relaxed);
    if (tap != nullptr) tap->on_missed(missed);
  }
  return static_cast<std::uint32_t>(count);
}

void LaneMonitor::replay(const Step& step, MessageTrace& trace) {
  const std::span<const std::byte> name{step.payload, std::size_t{0}};
  switch (step.kind) {
    case Step::Kind::kTaken:
      return trace.on_taken(step.payload, step.stamp_or_token, step.time);
    case Step::Kind::kWrite:
      return trace.on_write(
          step.owner, step.stamp_or_token,
          {.priority = step.priority, .length = step.length, .pieces = {&name, 1}});
    case Step::Kind::kWritten:
      return trace.on_written(step.owner, step.stamp_or_token, step.time);
  }
}

const NodeReport& LaneMonitor::report() {
  published_.update(read_);
  return read_;
}

// ---- the lane's lcore ----

void LaneMonitor::publish(Nanos now) {
  const bool has_packets = packets_.publish();
  if (steps_.publish() || has_packets) first_loop_.wake();
  if (now < report_time_) return;
  report_time_ = now + milliseconds(100);
  publish_report();
}

void LaneMonitor::publish_report() {
  node_.report(written_);
  published_.write(written_);
}

void LaneMonitor::on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) {
  if (!is_outgoing && find_udp(bytes.data()) == 0) return;  // lane 0 has it, too
  rte_mbuf* const copy = rte_pktmbuf_alloc(node_.pool());
  char* const room = copy == nullptr
                         ? nullptr
                         : rte_pktmbuf_append(copy, static_cast<std::uint16_t>(bytes.size()));
  if (room != nullptr) {
    std::memcpy(room, bytes.data(), bytes.size());
    if (packets_.push({copy, now, is_outgoing})) return;
  }
  rte_pktmbuf_free(copy);
  packets_missed_.fetch_add(1, std::memory_order_relaxed);
}

void LaneMonitor::on_taken(const std::byte* payload, std::uint64_t stamp, Nanos now) {
  (void)steps_.push({.payload = payload, .stamp_or_token = stamp, .time = now});
}

void LaneMonitor::on_write(std::uint16_t owner, std::uint64_t token,
                           const InboundMessage& message) {
  (void)steps_.push({Step::Kind::kWrite, message.priority, owner, message.length,
                     message.pieces.front().data(), token});
}

void LaneMonitor::on_written(std::uint16_t owner, std::uint64_t token, Nanos flush) {
  (void)steps_.push(
      {.kind = Step::Kind::kWritten, .owner = owner, .stamp_or_token = token, .time = flush});
}

}  // namespace ringroad
