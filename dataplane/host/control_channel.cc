#include "dataplane/host/control_channel.h"

#include <rte_ring.h>
#include <rte_ring_elem.h>

#include <algorithm>
#include <cstring>

#include "dataplane/base/check.h"
#include "dataplane/base/wipe.h"
#include "dataplane/host/control_segment.h"
#include "dataplane/host/socket.h"
#include "dataplane/system/secret_memory.h"

namespace ringroad::host {

absl::StatusOr<std::unique_ptr<ControlChannel>> ControlChannel::create(
    FileDescriptor ringer, std::string_view started_config, std::string_view kernels) {
  auto segment = SharedSegment::create("ringroad-control", control_segment_bytes());
  if (!segment.ok()) return segment.status();
  if (auto status = segment->map(); !status.ok()) return status;
  if (auto status = segment->populate(); !status.ok()) return status;
  auto channel =
      std::unique_ptr<ControlChannel>(new ControlChannel(std::move(*segment), std::move(ringer)));
  constexpr unsigned kFlags = RING_F_SP_ENQ | RING_F_SC_DEQ;
  if (rte_ring_init(channel->commands_, "commands", kControlRing, kFlags) != 0 ||
      rte_ring_init(channel->events_, "events", kControlRing, kFlags) != 0) {
    return absl::InternalError("rte_ring_init of the control channel");
  }
  StartedConfig& started = channel->shared().started_config;
  if (started_config.size() <= StartedConfig::kBytes) {
    started.length = static_cast<std::uint32_t>(started_config.size());
    std::ranges::copy(started_config, started.text);
  }
  RR_CHECK(kernels.size() < kKernelsNameMax);
  std::ranges::copy(kernels, channel->shared().kernels);
  return channel;
}

// A new memfd reads as zeros, and each part of the segment begins so.
ControlChannel::ControlChannel(SharedSegment segment, FileDescriptor ringer)
    : segment_(std::move(segment)),
      ringer_(std::move(ringer)),
      commands_(command_ring(segment_.data())),
      events_(event_ring(segment_.data())) {
  protect_secret(commands_, control_ring_bytes());
}

ControlSegment& ControlChannel::shared() { return *segment_.at<ControlSegment>(0); }

void ControlChannel::write_applications(const ApplicationsReport& report) {
  const std::size_t rows = std::min<std::size_t>(report.count, kEndpointsMax);
  shared().applications.write(
      report, offsetof(ApplicationsReport, rows) + rows * sizeof(ApplicationsReport::Row));
}

void ControlChannel::write_cards(std::span<const CardReading> cards) {
  const auto report = std::make_unique_for_overwrite<CardsReport>();
  report->assign(cards);
  shared().cards.write(*report, report->used_bytes());
}

// In place, so that a secret does not stay in the ring until another command overwrites it.
bool ControlChannel::poll_command(ControlCommand& command) {
  rte_ring_zc_data slot;
  if (rte_ring_dequeue_zc_bulk_elem_start(commands_, sizeof command, 1, &slot, nullptr) == 0) {
    return false;
  }
  std::memcpy(&command, slot.ptr1, sizeof command);
  if (command.kind == ControlCommandKind::kInstallSecret) wipe(slot.ptr1, sizeof command);
  rte_ring_dequeue_zc_elem_finish(commands_, 1);
  return true;
}

bool ControlChannel::has_command() const { return rte_ring_empty(commands_) == 0; }

bool ControlChannel::post_event(const ControlEvent& event, bool may_wait) {
  ControlEvent copy = event;  // the ring's interface takes no const
  if (rte_ring_sp_enqueue_elem(events_, &copy, sizeof copy) != 0) return false;
  has_news_ = true;
  has_urgent_news_ |= !may_wait || rte_ring_count(events_) > kControlRing / 8;
  return true;
}

std::uint32_t ControlChannel::event_room() const { return rte_ring_free_count(events_); }

void ControlChannel::write_report(const NodeReport& report) {
  const std::size_t rows = report.present_links().size() + 1;  // and the removed links' sums
  shared().report.write(report, offsetof(NodeReport, links) + rows * sizeof(NodeReport::LinkRow));
}

void ControlChannel::count_missed(std::uint64_t packets) {
  shared().capture.dropped.fetch_add(packets, std::memory_order_relaxed);
}

void ControlChannel::capture(const CapturedPacket& packet, std::span<const std::byte> bytes) {
  CaptureRing& ring = shared().capture;
  RR_CHECK(packet.captured_length <= bytes.size());
  const std::uint64_t tail = ring.tail.load(std::memory_order_relaxed);
  const std::size_t padded = (sizeof packet + packet.captured_length + 7) / 8 * 8;
  if (CaptureRing::kBytes - (tail - ring.head.load(std::memory_order_acquire)) < padded) {
    ring.dropped.fetch_add(1, std::memory_order_relaxed);
    return;
  }
  // In at most two parts each: the ring may wrap anywhere.
  const auto put = [&](std::uint64_t at, const std::byte* from, std::size_t count) {
    const std::size_t offset = at % CaptureRing::kBytes;
    const std::size_t first = std::min<std::size_t>(count, CaptureRing::kBytes - offset);
    std::memcpy(ring.bytes + offset, from, first);
    std::memcpy(ring.bytes, from + first, count - first);
  };
  put(tail, reinterpret_cast<const std::byte*>(&packet), sizeof packet);
  put(tail + sizeof packet, bytes.data(), packet.captured_length);
  ring.tail.store(tail + padded, std::memory_order_release);
  has_news_ = has_urgent_news_ = true;
}

void ControlChannel::publish() {
  if (!has_news_) return;
  const bool is_urgent = has_urgent_news_;
  has_news_ = has_urgent_news_ = false;
  full_fence();  // what was posted comes before the look at the flag
  const std::uint32_t asleep = shared().control_asleep.load(std::memory_order_relaxed);
  if (asleep == 0 || (asleep == kControlDozes && !is_urgent)) return;
  shared().control_asleep.store(0, std::memory_order_relaxed);
  ring_bell(ringer_.get());
}

bool ControlChannel::arm() {
  shared().dataplane_asleep.store(1, std::memory_order_relaxed);
  full_fence();  // the flag comes before the look
  return !has_command();
}

void ControlChannel::disarm() { shared().dataplane_asleep.store(0, std::memory_order_relaxed); }

}  // namespace ringroad::host
