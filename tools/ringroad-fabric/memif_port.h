// A switch port over one memif interface, and opening a row of them. It reads the node's queues in
// turn, and gives each frame to the queue of its lane, as a card does by RSS.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/ringroad-fabric/port.h"

namespace ringroad::fabric {

class MemifPort final : public Port {
 public:
  explicit MemifPort(std::unique_ptr<memif::Interface> interface)
      : interface_(std::move(interface)) {}

  std::uint32_t service(Nanos now) override { return interface_->service(now); }
  bool is_connected() const override { return interface_->is_connected(); }
  std::string peer_name() const override { return interface_->peer_name(); }
  std::size_t receive(std::span<memif::ReceiveBuffer> frames) override;
  std::size_t transmit(std::span<const memif::TransmitBuffer> frames) override;
  std::span<const std::byte> peek() override;
  void skip(std::size_t length) override { interface_->queue(current_).skip(length); }
  void publish() override;
  Refused refused() const override;
  int wait_descriptor() const override { return interface_->wait_descriptor(); }
  bool arm() override;
  void disarm() override;

 private:
  std::size_t queues() const { return interface_->connected_queues(); }
  void advance() { current_ = current_ + 1 < queues() ? current_ + 1 : 0; }

  std::unique_ptr<memif::Interface> interface_;
  std::size_t current_ = 0;  // the queue that is read next
};

struct MemifPorts {
  std::uint32_t count = 0;
  std::string socket;                // one for all: port N is memif id N there
  std::string socket_directory;      // or, when not empty, one each: port-N.sock in it
  std::uint32_t ring_slots = 1'024;  // a power of two
  std::uint32_t buffer_bytes = 0;
};
absl::StatusOr<std::vector<std::unique_ptr<Port>>> open_ports(const MemifPorts& options);

}  // namespace ringroad::fabric
