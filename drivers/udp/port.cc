#include "drivers/udp/port.h"

#include <deque>
#include <utility>

#include "dataplane/base/limits.h"
#include "dataplane/system/text.h"
#include "drivers/kernel_interface.h"
#include "drivers/udp/carrier_watch.h"
#include "drivers/udp/queue.h"

namespace ringroad {
namespace {

class UdpPort final : public Port {
 public:
  explicit UdpPort(UdpPortOptions options) : options_(std::move(options)) {
    while (queues_.size() < options_.queues) {
      queues_.emplace_back(options_.pool.of(queues_.size()), options_.mac);
    }
    capabilities_ = {.kind = "udp",
                     .driver = "kernel socket",
                     .mtu = options_.mtu,
                     .checksum_offload = true,
                     .fills_udp_checksum = true,
                     .has_descriptor = true,
                     .is_socket = true};
  }

  absl::Status start() override {
    capabilities_.shortfall.clear();
    for (const IpEndpoint& local : options_.local) {
      if (absl::Status status = open_for_frames(local); !status.ok()) {
        stop();
        return status;
      }
    }
    if (capabilities_.receive_buffer_bytes < udp_port::kSocketBufferBytes) {
      fall_short(cat("receive buffer: the kernel grants ", capabilities_.receive_buffer_bytes >> 10,
                     " KB, which may limit the rate; fix: sysctl net.core.rmem_max=",
                     udp_port::kSocketBufferBytes));
    }
    if (const absl::Status status = open_source_ports(); !status.ok()) {
      fall_short(cat("source ports: ", message_of(status)));
    }
    for (const IpEndpoint& local : options_.local) {
      if (local.port != kDiscoveryPort) {
        add_for_discovery(udp_port::open_discovery_socket(local.address));
      }
      add_for_discovery(udp_port::open_group_socket(local.address));
    }
    if (const absl::Status status = carrier_.start(options_.local); !status.ok()) {
      fall_short(cat("carrier: ", message_of(status)));
    }
    is_started_ = true;
    return absl::OkStatus();
  }

  void stop() override {
    is_started_ = false;
    carrier_.stop();
    for (udp_port::Queue& queue : queues_) queue.close();
  }

  std::uint16_t queue_count() const override { return options_.queues; }
  PortQueue& queue(std::uint16_t index) override { return queues_[index]; }
  std::uint32_t service(Nanos /*now*/) override { return 0; }
  bool is_link_up() const override { return is_started_ && carrier_.has_carrier(); }
  MacAddress mac() const override { return options_.mac; }
  const PortCapabilities& capabilities() const override { return capabilities_; }
  PortStatistics statistics() const override {
    PortStatistics statistics = queues_.front().statistics();
    statistics.link_changes = carrier_.changes();
    return statistics;
  }

 private:
  absl::Status open_for_frames(const IpEndpoint& local) {
    auto sockets = udp_port::open_frame_sockets(local, options_.queues, options_.dscp);
    if (!sockets.ok()) return sockets.status();
    capabilities_.receive_buffer_bytes = sockets->front().receive_buffer_bytes();
    const std::string interface = udp_port::interface_of(local.address).name;
    constexpr std::uint32_t kMtuMin = 576;  // that a link works with
    if (const std::uint32_t mtu = interface_mtu(interface);
        mtu >= kMtuMin && mtu < capabilities_.mtu) {
      fall_short(cat("mtu ", options_.mtu, ": ", interface, " carries ", mtu));
      capabilities_.mtu = mtu;
    }
    absl::Status status;
    for (std::size_t i = 0; i < queues_.size(); ++i) {
      status.Update(queues_[i].add(std::move((*sockets)[i]), udp_port::Queue::Use::kFrames));
    }
    return status;
  }

  // Without these, all frames leave from the port that the node listens at.
  absl::Status open_source_ports() {
    for (udp_port::Queue& queue : queues_) {
      for (const IpEndpoint& local : options_.local) {
        for (std::uint8_t choice = 1; choice < kSourcePorts; ++choice) {
          auto socket = udp_port::open_source_socket(local.address, options_.dscp);
          if (!socket.ok()) return socket.status();
          absl::Status status = queue.add(*std::move(socket), udp_port::Queue::Use::kSource);
          if (!status.ok()) return status;
        }
      }
    }
    return absl::OkStatus();
  }

  // Links to configured peers work without these.
  void add_for_discovery(absl::StatusOr<udp_port::Socket> socket) {
    const absl::Status status =
        socket.ok() ? queues_.front().add(*std::move(socket), udp_port::Queue::Use::kDiscovery)
                    : socket.status();
    if (!status.ok()) fall_short(cat("discovery: ", message_of(status)));
  }

  void fall_short(const std::string& what) {
    capabilities_.shortfall += capabilities_.shortfall.empty() ? what : "; " + what;
  }

  const UdpPortOptions options_;
  std::deque<udp_port::Queue> queues_;
  PortCapabilities capabilities_;
  udp_port::CarrierWatch carrier_;
  bool is_started_ = false;
};

}  // namespace

std::unique_ptr<Port> make_udp_port(UdpPortOptions options) {
  return std::make_unique<UdpPort>(std::move(options));
}

}  // namespace ringroad
