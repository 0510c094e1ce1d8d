// A port over a device with odd limits (odd_device.h).
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstring>
#include <functional>

#include "drivers/ethdev_port.h"
#include "tests/pmd/drivers/odd_device.h"

namespace ringroad {

inline constexpr std::uint32_t kPoolSize = 1'023;
inline constexpr std::uint32_t kBufferBytes = 4'096;

class DeviceTest : public testing::Test {
 protected:
  void SetUp() override {
    pool_ = rte_pktmbuf_pool_create("odd", kPoolSize, 0, 0, RTE_PKTMBUF_HEADROOM + kBufferBytes, 0);
    ASSERT_NE(pool_, nullptr);
  }
  void TearDown() override {
    port_.reset();
    device_.reset();
    EXPECT_EQ(rte_mempool_avail_count(pool_), kPoolSize) << "buffers did not come home";
    rte_mempool_free(pool_);
  }

  // Makes and starts a port over a device with these limits.
  absl::Status start(const OddDevice::Limits& limits, std::uint16_t queues = 1,
                     std::uint32_t mtu = 1'500) {
    port_.reset();
    device_.reset();
    device_ = std::make_unique<OddDevice>(limits);
    auto ethdev = Ethdev::stand_in(OddDevice::kId, OddDevice::calls());
    device_->is_there = absence_.empty();
    if (!absence_.empty()) ethdev->detach();
    auto made = EthdevPort::create(std::move(ethdev), {.kind = "nic",
                                                       .device = "0000:3b:00.0",
                                                       .mtu = mtu,
                                                       .queues = queues,
                                                       .is_card = true,
                                                       .fill_udp_checksum = true,
                                                       .mac = mac_.value_or(MacAddress{}),
                                                       .use_device_mac = !mac_,
                                                       .pool = pool_,
                                                       .vlan = vlan_,
                                                       .absence = absence_,
                                                       .may_wait = may_wait_,
                                                       .card_descriptors = descriptors_,
                                                       .link = link_});
    if (!made.ok()) return made.status();
    port_ = *std::move(made);
    return port_->start();
  }

  rte_mbuf* packet(std::uint16_t size, char fill) {
    rte_mbuf* mbuf = rte_pktmbuf_alloc(pool_);
    std::memset(rte_pktmbuf_append(mbuf, size), fill, size);
    return mbuf;
  }
  // One burst of up to 64 packets, as text; frees them.
  std::vector<std::string> receive() {
    std::vector<rte_mbuf*> mbufs(64);
    const std::uint16_t count = port_->queue(0).receive_burst(mbufs);
    std::vector<std::string> texts;
    texts.reserve(count);
    for (std::uint16_t i = 0; i < count; ++i) {
      texts.emplace_back(rte_pktmbuf_mtod(mbufs[i], const char*), mbufs[i]->data_len);
    }
    rte_pktmbuf_free_bulk(mbufs.data(), count);
    return texts;
  }
  // Serves the port and polls its queue, as an lcore does, until the condition holds.
  bool eventually(const std::function<bool()>& condition) {
    const auto start_time = std::chrono::steady_clock::now();
    while (!condition()) {
      const auto passed = std::chrono::steady_clock::now() - start_time;
      if (passed > std::chrono::seconds(60)) return false;
      port_->service(Nanos{passed / std::chrono::nanoseconds(1)});
      receive();
    }
    return true;
  }
  bool passes_a_packet() {
    rte_mbuf* one = packet(60, 'x');
    if (port_->queue(0).transmit_burst({&one, 1}) == 1) return receive().size() == 1;
    rte_pktmbuf_free(one);
    return false;
  }
  std::string shortfall() const { return port_->capabilities().shortfall; }

  std::optional<MacAddress> mac_;  // as configured
  std::optional<std::uint16_t> vlan_;
  std::string absence_;
  bool may_wait_ = false;
  std::uint16_t descriptors_ = 1'024;
  LinkSettings link_;
  rte_mempool* pool_ = nullptr;
  std::unique_ptr<OddDevice> device_;
  std::unique_ptr<EthdevPort> port_;
};

}  // namespace ringroad
