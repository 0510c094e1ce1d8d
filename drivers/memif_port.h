// A port over our own memif: packets are copied between mbufs and the shared rings.
//
// Each queue keeps up to kSpareMax empty mbufs between bursts, so that an empty poll
// neither allocates nor frees one. stop() returns them to the pool.
#pragma once

#include <array>
#include <deque>
#include <memory>

#include "drivers/memif/interface.h"
#include "drivers/port.h"

namespace ringroad {

class alignas(64) MemifQueue final : public PortQueue {
 public:
  MemifQueue(std::uint32_t mtu, rte_mempool* pool, bool is_first)
      : mtu_(mtu), pool_(pool), is_first_(is_first) {}
  // While no lcore uses it. `queue` lives until close().
  void open(memif::Queue& queue) { queue_ = &queue; }
  void close();

  std::uint16_t receive_burst(std::span<rte_mbuf*> out) override;
  std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) override;
  bool has_peer() const override { return queue_ != nullptr && queue_->is_connected(); }
  Claim claim(std::span<std::byte>& room) override;
  void commit(std::uint32_t bytes) override;
  void publish() override;
  bool is_reader_far() const override;
  int wait_descriptor() const override;
  bool arm() override;
  void disarm() override;
  PortStatistics statistics() const override;

 private:
  static constexpr std::size_t kSpareMax = 64;

  bool take(std::size_t count);
  std::size_t refill(std::size_t wanted);

  const std::uint32_t mtu_;
  rte_mempool* const pool_;
  const bool is_first_;
  memif::Queue* queue_ = nullptr;
  PortStatistics before_;  // until it was last closed
  std::uint64_t no_buffer_ = 0;
  std::array<rte_mbuf*, kSpareMax> spare_{};
  // Where spare_[i]'s data goes: filled in once a buffer, so that an empty poll writes nothing.
  std::array<memif::ReceiveBuffer, kSpareMax> places_{};
  std::array<memif::TransmitBuffer, kSpareMax> outgoing_{};
  std::size_t spare_first_ = 0, spare_end_ = 0;  // those not yet used
};

class MemifPort final : public Port {
 public:
  // `mtu`: the largest IP packet; the pools' buffers must hold it and its Ethernet header.
  MemifPort(memif::Config config, MacAddress mac, std::uint32_t mtu, const QueuePools& pools);
  ~MemifPort() override;

  absl::Status start() override;
  void stop() override;
  std::uint16_t queue_count() const override { return config_.queues; }
  PortQueue& queue(std::uint16_t index) override { return queues_[index]; }
  std::uint32_t service(Nanos now) override;
  bool is_link_up() const override;
  MacAddress mac() const override { return mac_; }
  const PortCapabilities& capabilities() const override { return capabilities_; }
  PortStatistics statistics() const override;

 private:
  memif::Config config_;
  const MacAddress mac_;
  PortCapabilities capabilities_;
  std::unique_ptr<memif::Interface> interface_;
  std::deque<MemifQueue> queues_;
  std::uint64_t link_changes_ = 0;
  bool was_up_ = false;
};

}  // namespace ringroad
