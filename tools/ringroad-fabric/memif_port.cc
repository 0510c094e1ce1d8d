#include "tools/ringroad-fabric/memif_port.h"

#include <bit>

#include "dataplane/lanes/packet_lane.h"
#include "dataplane/system/text.h"

namespace ringroad::fabric {

std::span<const std::byte> MemifPort::peek() {
  for (std::size_t left = queues(); left != 0; --left, advance()) {
    if (const auto frame = interface_->queue(current_).peek(); !frame.empty()) return frame;
  }
  return {};
}

// Visits each queue, which also gives back the buffers of skipped frames.
std::size_t MemifPort::receive(std::span<memif::ReceiveBuffer> frames) {
  std::size_t count = 0;
  for (std::size_t left = queues(); left != 0; --left, advance()) {
    count += interface_->queue(current_).receive(frames.subspan(count));
  }
  advance();
  return count;
}

std::size_t MemifPort::transmit(std::span<const memif::TransmitBuffer> frames) {
  if (queues() <= 1) return interface_->put(frames);
  std::size_t count = 0;
  for (const memif::TransmitBuffer& frame : frames) {
    const std::size_t lane = lane_of({frame.data, frame.length}, 0);
    if (interface_->queue(lane < queues() ? lane : 0).put({&frame, 1}) == 0) break;
    ++count;
  }
  return count;
}

void MemifPort::publish() {
  for (std::size_t i = 0; i < queues(); ++i) interface_->queue(i).publish();
}

Port::Refused MemifPort::refused() const {
  Refused sum;
  for (std::size_t i = 0; i < interface_->config().queues; ++i) {
    sum.too_long += interface_->queue(i).statistics().received_too_long;
    sum.malformed += interface_->queue(i).statistics().received_malformed;
  }
  return sum;
}

bool MemifPort::arm() {
  bool is_idle = interface_->arm();
  for (std::size_t i = 1; i < queues(); ++i) is_idle = is_idle && interface_->queue(i).arm();
  return is_idle;
}

void MemifPort::disarm() {
  for (std::size_t i = 0; i < queues(); ++i) interface_->queue(i).disarm();
}

absl::StatusOr<std::vector<std::unique_ptr<Port>>> open_ports(const MemifPorts& options) {
  std::vector<std::unique_ptr<Port>> ports;
  for (std::uint32_t number = 1; number <= options.count; ++number) {
    memif::Config config;
    config.role = memif::Role::kMaster;
    config.socket_path = options.socket_directory.empty()
                             ? options.socket
                             : cat(options.socket_directory, "/port-", number, ".sock");
    config.id = number;
    config.accepts = number == 1 || !options.socket_directory.empty();
    config.queues = kLanesMax;
    config.name = "ringroad-fabric";
    config.log2_ring_size = static_cast<std::uint16_t>(std::countr_zero(options.ring_slots));
    config.buffer_bytes = options.buffer_bytes;
    auto interface = memif::Interface::create(config);
    if (!interface.ok()) return interface.status();
    ports.push_back(std::make_unique<MemifPort>(std::move(*interface)));
  }
  return ports;
}

}  // namespace ringroad::fabric
