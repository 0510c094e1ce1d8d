#include "tools/ringroad-vhost-fabric/cards.h"

#include <rte_mbuf.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <span>
#include <utility>

#include "dataplane/base/check.h"
#include "dataplane/config/config.h"
#include "dataplane/process/runtime_plan.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/text.h"
#include "drivers/factory.h"
#include "hugepages/eal.h"
#include "tools/ringroad-fabric/fabric.h"

namespace ringroad::fabric {
namespace {

// One of the product's ports, as a port of the switch. Frames are copied in and out.
class CardPort final : public Port {
 public:
  // `pool` outlives it.
  CardPort(std::unique_ptr<ringroad::Port> port, rte_mempool* pool)
      : port_(std::move(port)), pool_(pool) {}

  std::uint32_t service(Nanos now) override { return port_->service(now); }
  bool is_connected() const override { return port_->is_link_up(); }
  std::string peer_name() const override { return "a virtual card"; }

  std::size_t receive(std::span<memif::ReceiveBuffer> frames) override {
    std::array<rte_mbuf*, Fabric::kBurst> packets;
    const std::size_t room = std::min(frames.size(), packets.size());
    const std::uint16_t count = port_->queue(0).receive_burst(std::span(packets).first(room));
    std::size_t filled = 0;
    for (const rte_mbuf* const packet : std::span(packets).first(count)) {
      if (packet->data_len > frames[filled].capacity) {
        ++too_long_;
        continue;
      }
      frames[filled].length = packet->data_len;
      std::memcpy(frames[filled].data, rte_pktmbuf_mtod(packet, const void*), packet->data_len);
      ++filled;
    }
    rte_pktmbuf_free_bulk(packets.data(), count);
    return filled;
  }

  std::size_t transmit(std::span<const memif::TransmitBuffer> frames) override {
    std::array<rte_mbuf*, Fabric::kBurst> packets;
    const std::size_t count = std::min(frames.size(), packets.size());
    if (rte_pktmbuf_alloc_bulk(pool_, packets.data(), static_cast<unsigned>(count)) != 0) return 0;
    for (std::size_t i = 0; i < count; ++i) {
      // The buffers hold what the switch lets pass.
      char* const room =
          rte_pktmbuf_append(packets[i], static_cast<std::uint16_t>(frames[i].length));
      RR_CHECK(room != nullptr);
      std::memcpy(room, frames[i].data, frames[i].length);
    }
    const std::uint16_t sent = port_->queue(0).transmit_burst(std::span(packets).first(count));
    rte_pktmbuf_free_bulk(packets.data() + sent, static_cast<unsigned>(count - sent));
    return sent;
  }

  Refused refused() const override {
    const PortStatistics counts = port_->statistics();
    return {counts.received_too_long + too_long_, counts.received_malformed};
  }
  int wait_descriptor() const override { return port_->queue(0).wait_descriptor(); }
  bool arm() override { return port_->queue(0).arm(); }
  void disarm() override { port_->queue(0).disarm(); }

 private:
  const std::unique_ptr<ringroad::Port> port_;
  rte_mempool* const pool_;
  std::uint64_t too_long_ = 0;
};

// As of a node with such ports and without hugepages.
NodeConfig config_of(const CardsOptions& options) {
  NodeConfig config;
  config.memory.mode = MemoryMode::kNone;
  for (std::uint32_t i = 0; i < options.count; ++i) {
    config.ports.push_back(
        {.kind = PortKind::kNic, .mtu = options.mtu, .device = cat("net_vhost", i)});
    config.eal_extra.insert(config.eal_extra.end(),
                            {"--vdev", cat(config.ports.back().device, ",iface=",
                                           options.socket_directory, "/port-", i + 1, ".sock")});
  }
  return config;
}

}  // namespace

absl::StatusOr<Cards> open_cards(const CardsOptions& options) {
  if (options.socket_directory.find_first_of("[],=") != std::string::npos) {
    return absl::InvalidArgumentError(cat("--socket-dir: ", options.socket_directory,
                                          " has one of []=, which DPDK takes for its own"));
  }
  if (::access(options.socket_directory.c_str(), W_OK | X_OK) != 0) {
    return absl::InvalidArgumentError(cat("--socket-dir: ", options.socket_directory, ": ",
                                          std::strerror(errno), "; name a directory of yours"));
  }
  const NodeConfig config = config_of(options);
  std::optional<HugepageTurn> turn{std::in_place};
  const auto plan = plan_runtime(config);
  if (!plan.ok()) return plan.status();
  if (!plan->lack.ok()) return plan->lack;
  Cards cards;
  auto eal = Eal::start(plan->eal_arguments, plan->cpus.other_cpus);
  restart_without_hugepages(eal.status());
  if (!eal.ok()) return eal.status();
  cards.eal = *std::move(eal);
  turn.reset();
  run_on(plan->cpus.cpus_of(CpuRole::kIo));
  auto pool = create_packet_pool("fabric", plan->memory.pools.front());
  if (!pool.ok()) return pool.status();
  cards.pool = *std::move(pool);
  for (std::uint32_t i = 0; i < options.count; ++i) {
    auto port = make_port(config.ports[i], i, NodeId{}, cards.pool.get());
    if (!port.ok()) return port.status();
    if (absl::Status status = (*port)->start(); !status.ok()) return status;
    cards.ports.push_back(std::make_unique<CardPort>(*std::move(port), cards.pool.get()));
  }
  return cards;
}

}  // namespace ringroad::fabric
