// A switch port over one memif interface, and opening a row of them.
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
  std::size_t receive(std::span<memif::ReceiveBuffer> frames) override {
    return interface_->receive(frames);
  }
  std::size_t transmit(std::span<const memif::TransmitBuffer> frames) override {
    return interface_->put(frames);
  }
  std::span<const std::byte> peek() override { return interface_->peek(); }
  void skip(std::size_t length) override { interface_->skip(length); }
  void publish() override { interface_->publish(); }
  Refused refused() const override {
    const memif::Statistics& s = interface_->statistics();
    return {s.received_too_long, s.received_malformed};
  }
  int wait_descriptor() const override { return interface_->wait_descriptor(); }
  bool arm() override { return interface_->arm(); }
  void disarm() override { interface_->disarm(); }

 private:
  std::unique_ptr<memif::Interface> interface_;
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
