// The memory that a dataplane and its control process share: one memfd for each attachment. Private
// to control_channel.* (the dataplane's half) and control_attachment.* (control's half, which does
// without DPDK's library).
#pragma once

#include <rte_ring.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "dataplane/base/sequence_lock.h"
#include "dataplane/host/cards_report.h"
#include "dataplane/host/control_protocol.h"

namespace ringroad::host {

// Captured packets, back to back, each behind a CapturedPacket and padded to 8 bytes; indices run
// freely, in bytes. Written by the io lcore, which drops and counts what does not fit.
struct CaptureRing {
  static constexpr std::uint32_t kBytes = 1024 * 1024;  // a power of two
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> tail;
  std::atomic<std::uint64_t> dropped;
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> head;
  alignas(kCacheLineBytes) std::byte bytes[kBytes];
};

// The configuration that the dataplane was started with, as text. Written once, before control
// knows of the segment.
struct StartedConfig {
  static constexpr std::uint32_t kBytes = 64 * 1024;
  std::uint32_t length;  // 0: it did not fit, or is not known
  char text[kBytes];
};

// As control_asleep, beside 0 and 1: control sleeps, but looks for events again soon.
inline constexpr std::uint32_t kControlDozes = 2;

struct ControlSegment {
  alignas(kCacheLineBytes) std::atomic<std::uint32_t> control_asleep;
  alignas(kCacheLineBytes) std::atomic<std::uint32_t> dataplane_asleep;
  alignas(kCacheLineBytes) SequenceLocked<NodeReport> report;
  alignas(kCacheLineBytes) SequenceLocked<ApplicationsReport> applications;
  alignas(kCacheLineBytes) SequenceLocked<CardsReport> cards;
  alignas(kCacheLineBytes) CaptureRing capture;
  alignas(kCacheLineBytes) StartedConfig started_config;
  // Which kernels the node uses, likewise, with its final 0.
  char kernels[kKernelsNameMax];
  // Two rte_rings follow, each of control_ring_bytes(): commands, then events.
};
static_assert(std::is_standard_layout_v<ControlSegment>);
static_assert(sizeof(ControlSegment) - offsetof(ControlSegment, started_config) ==
              (sizeof(StartedConfig) / kCacheLineBytes + 1) * kCacheLineBytes);

static_assert(sizeof(ControlCommand) == sizeof(ControlEvent), "one ring size for both");
constexpr std::size_t control_ring_bytes() {  // as rte_ring_get_memsize_elem() computes it
  const std::size_t bytes = sizeof(rte_ring) + kControlRing * sizeof(ControlCommand);
  return (bytes + kCacheLineBytes - 1) / kCacheLineBytes * kCacheLineBytes;
}
constexpr std::size_t control_segment_bytes() {
  constexpr std::size_t kPage = 4'096;
  return (sizeof(ControlSegment) + 2 * control_ring_bytes() + kPage - 1) / kPage * kPage;
}
inline rte_ring* command_ring(std::byte* segment) {
  return reinterpret_cast<rte_ring*>(segment + sizeof(ControlSegment));
}
inline rte_ring* event_ring(std::byte* segment) {
  return reinterpret_cast<rte_ring*>(segment + sizeof(ControlSegment) + control_ring_bytes());
}

}  // namespace ringroad::host
