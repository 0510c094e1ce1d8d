// A port over a device with odd limits (odd_device.h): it starts within them, or says why not.
#include <rte_dev.h>
#include <rte_mbuf.h>
#include <rte_timer.h>
#include <rte_version.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "dataplane/net/packet_writer.h"
#include "drivers/ethdev_port.h"
#include "tests/pmd/drivers/device_fixture.h"
#include "tests/pmd/eal_fixture.h"

namespace ringroad {
namespace {

TEST_F(DeviceTest, StartsWithinItsLimitsAndSaysWhatItFallsShortOf) {
  const absl::Status status = start({}, 4, 3'000);
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_EQ(port_->queue_count(), 1);
  EXPECT_EQ(port_->capabilities().mtu, 1'500u);
  EXPECT_FALSE(port_->capabilities().checksum_offload);
  EXPECT_EQ(port_->capabilities().link_bits_per_s, 25'000'000'000u);
  EXPECT_EQ(shortfall(), "mtu 3000: the device takes 1500 at most; 4 queues: the device has 1");
  EXPECT_EQ(to_string(port_->mac()), "02:00:00:00:00:0d");
  EXPECT_TRUE(port_->is_link_up());
}

constexpr MacAddress kMac{{0x02, 0, 0, 0, 0, 0x77}};
constexpr char kTrust[] = "have the host run: ip link set dev PORT vf NUMBER trust on";

TEST_F(DeviceTest, TakesTheConfiguredMac) {
  mac_ = kMac;
  ASSERT_TRUE(start({}).ok());
  EXPECT_TRUE(std::ranges::equal(device_->mac.addr_bytes, kMac.bytes));
  EXPECT_EQ(device_->promiscuous_calls, 0u);
  EXPECT_EQ(shortfall(), "");
  // A reset leaves the card's own one.
  device_->mac = {{0x02, 0, 0, 0, 0, 0x0d}};
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  ASSERT_TRUE(eventually([&] { return port_->is_link_up() && device_->starts == 2; }));
  EXPECT_TRUE(std::ranges::equal(device_->mac.addr_bytes, kMac.bytes));
}

TEST_F(DeviceTest, SaysThatTheDriverRefusesTheMac) {
  mac_ = kMac;
  ASSERT_TRUE(start({.mac_error = -EPERM, .promiscuous_error = 0}).ok());
  EXPECT_EQ(device_->promiscuous_calls, 1u) << "some cards let the packets in this way";
  EXPECT_EQ(shortfall(),
            std::string("mac 02:00:00:00:00:77: the driver refuses it (Operation not permitted), "
                        "and packets to it may not arrive; for a virtual function, ") +
                kTrust);
}

// A host may call the first a success, and let nothing in.
TEST_F(DeviceTest, IsToldTheGroupsEvenIfItAgreesToLetAllIn) {
  const std::array groups = {MacAddress{{0x33, 0x33, 0, 0, 0, 1}}};
  for (const int all_error : {0, -EPERM, -ENOTSUP}) {
    port_.reset();
    device_.reset();
    ASSERT_TRUE(start({.multicast_error = all_error, .groups_error = 0}).ok());
    port_->join(groups);
    ASSERT_EQ(device_->groups.size(), 1u);
    EXPECT_TRUE(std::ranges::equal(device_->groups[0].addr_bytes, groups[0].bytes));
    EXPECT_EQ(shortfall(), "");
  }
  device_->groups.clear();
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  ASSERT_TRUE(eventually([&] { return port_->is_link_up() && device_->starts == 2; }));
  EXPECT_EQ(device_->groups.size(), 1u) << "again after a reset";
}

TEST_F(DeviceTest, SaysThatTheDriverRefusesMulticast) {
  const std::array groups = {MacAddress{{0x33, 0x33, 0, 0, 0, 1}}};
  const struct {
    int all_error, groups_error;
    const char* refusal;  // none: without either call a driver sees everything
  } cases[] = {{-EPERM, -ENOSPC, "No space left on device"},
               {-EPERM, -ENOTSUP, "Operation not permitted"},
               {-ENOTSUP, -EPERM, "Operation not permitted"},
               {-ENOTSUP, -ENOTSUP, nullptr},
               {0, -ENOTSUP, nullptr},
               {0, -EPERM, "Operation not permitted"}};
  for (const auto& one : cases) {
    port_.reset();
    device_.reset();
    ASSERT_TRUE(start({.multicast_error = one.all_error, .groups_error = one.groups_error}).ok());
    port_->join(groups);
    const std::string text =
        one.refusal == nullptr
            ? ""
            : std::string("multicast: the driver refuses it (") + one.refusal +
                  "), and neighbours of IPv6 and other nodes may not be found; for a virtual "
                  "function, " +
                  kTrust;
    EXPECT_EQ(shortfall(), text);
  }
}

TEST_F(DeviceTest, KeepsToItsBurstsAndDescriptors) {
  ASSERT_TRUE(start({}).ok());
  std::vector<rte_mbuf*> burst;
  burst.reserve(70);
  for (int i = 0; i < 70; ++i) burst.push_back(packet(60, static_cast<char>('0' + i)));
  ASSERT_EQ(port_->queue(0).transmit_burst(burst), 64) << "as many as it has descriptors";
  EXPECT_EQ(port_->statistics().send_ring_full, 6u);
  const std::vector<std::string> received = receive();
  ASSERT_EQ(received.size(), 64u);
  for (std::size_t i = 0; i < received.size(); ++i) {
    EXPECT_EQ(received[i], std::string(60, static_cast<char>('0' + i))) << i;
  }
  EXPECT_EQ(device_->bursts_too_long, 0u);
  rte_pktmbuf_free_bulk(burst.data() + 64, 6);
}

// A node with jumbo frames takes a few packets at a time.
TEST_F(DeviceTest, ServesShortBurstsOfADriverThatGivesPacketsByEights) {
  ASSERT_TRUE(start({.multiple = 8}).ok());
  std::vector<rte_mbuf*> sent;
  for (int i = 0; i < 20; ++i) sent.push_back(packet(60, static_cast<char>('a' + i)));
  ASSERT_EQ(port_->queue(0).transmit_burst(sent), 20);
  std::vector<rte_mbuf*> received, burst(5);
  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(port_->queue(0).receive_burst(burst), 5) << i;
    received.insert(received.end(), burst.begin(), burst.end());
  }
  EXPECT_FALSE(port_->queue(0).arm()) << "packets wait";
  sent.resize(received.size());
  EXPECT_EQ(received, sent);
  rte_pktmbuf_free_bulk(received.data(), static_cast<unsigned>(received.size()));
}

TEST_F(DeviceTest, SpreadsPacketsWithAKeyOfTheDevicesLength) {
  for (const std::uint8_t bytes : {std::uint8_t{40}, std::uint8_t{52}}) {
    port_.reset();
    device_.reset();
    const absl::Status status = start({.queues = 4, .key_bytes = bytes}, 4);
    ASSERT_TRUE(status.ok()) << status;
    EXPECT_EQ(port_->queue_count(), 4);
    EXPECT_EQ(device_->conf.rx_adv_conf.rss_conf.rss_key_len, bytes);
    EXPECT_EQ(shortfall(), "");
  }
}

TEST_F(DeviceTest, ADriverThatRefusesToSpreadPacketsGivesThemAllToOneQueue) {
  const absl::Status status = start({.queues = 4, .spread_error = -ENOTSUP}, 4);
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_EQ(port_->queue_count(), 4);
  EXPECT_EQ(device_->conf.rxmode.mq_mode, RTE_ETH_MQ_RX_NONE);
  EXPECT_EQ(shortfall(), "RSS: the driver refuses it, and one queue receives all packets");
}

TEST_F(DeviceTest, SpreadsPacketsThoughItsFirstStartFailed) {
  ASSERT_FALSE(start({.queues = 4, .configure_error = -EIO}, 4).ok());
  device_->limits.configure_error = 0;
  ASSERT_TRUE(port_->start().ok());
  EXPECT_EQ(device_->conf.rxmode.mq_mode, RTE_ETH_MQ_RX_RSS);
}

TEST_F(DeviceTest, ADriverThatRefusesAnMtuKeepsItsOwn) {
  ASSERT_TRUE(start({.mtu = 9'000, .set_mtu_error = -EINVAL}, 1, 3'000).ok());
  EXPECT_EQ(port_->capabilities().mtu, 1'500u);
  EXPECT_EQ(device_->conf.rxmode.mtu, 1'500u);
  EXPECT_EQ(shortfall(), "mtu 3000: the driver refuses it (Invalid argument) and keeps 1500");
}

TEST_F(DeviceTest, ADriverWithoutACallForTheMtuIsConfiguredWithIt) {
  ASSERT_TRUE(start({.mtu = 9'000, .set_mtu_error = -ENOTSUP}, 1, 3'000).ok());
  EXPECT_EQ(port_->capabilities().mtu, 3'000u);
  EXPECT_EQ(device_->conf.rxmode.mtu, 3'000u);
  EXPECT_EQ(shortfall(), "");
}

TEST_F(DeviceTest, DropsWhatTheDeviceFoundDamaged) {
  ASSERT_TRUE(start({.receive_offloads = RTE_ETH_RX_OFFLOAD_CHECKSUM}).ok());
  EXPECT_TRUE(port_->capabilities().checksum_offload);
  EXPECT_EQ(device_->conf.rxmode.offloads, RTE_ETH_RX_OFFLOAD_IPV4_CKSUM);
  device_->wire = {packet(60, 'a'), packet(60, 'b'), packet(60, 'c')};
  device_->wire[0]->ol_flags = RTE_MBUF_F_RX_IP_CKSUM_GOOD;
  device_->wire[1]->ol_flags = RTE_MBUF_F_RX_IP_CKSUM_BAD;
  EXPECT_EQ(receive(), (std::vector{std::string(60, 'a'), std::string(60, 'c')}));
  EXPECT_EQ(port_->statistics().received_malformed, 1u);
}

TEST_F(DeviceTest, LeavesUdpChecksumsToADeviceThatFillsThem) {
  ASSERT_TRUE(start({}).ok());
  EXPECT_FALSE(port_->capabilities().fills_udp_checksum);
  port_.reset();
  device_.reset();
  ASSERT_TRUE(start({.transmit_offloads = RTE_ETH_TX_OFFLOAD_UDP_CKSUM}).ok());
  EXPECT_TRUE(port_->capabilities().fills_udp_checksum);

  std::array<std::byte, 60> bytes{};
  write_ipv4(std::span(bytes).subspan(write_ethernet(bytes, kMacBroadcast, port_->mac(),
                                                     ethernet::kTypeIpv4, /*vlan_id=*/7)),
             Ipv4Address{1}, Ipv4Address{2}, ipv4::kProtocolUdp, 42);
  std::array<rte_mbuf*, 2> sent{packet(60, 'x'), packet(60, 'x')};  // the other is no IP packet
  std::memcpy(rte_pktmbuf_mtod(sent[0], std::byte*), bytes.data(), bytes.size());
  ASSERT_EQ(port_->queue(0).transmit_burst(sent), 2);
  EXPECT_EQ(sent[0]->ol_flags, RTE_MBUF_F_TX_UDP_CKSUM | RTE_MBUF_F_TX_IPV4);
  EXPECT_EQ(sent[0]->l2_len, 18u);
  EXPECT_EQ(sent[0]->l3_len, 20u);
  EXPECT_EQ(sent[1]->ol_flags, 0u);
}

TEST_F(DeviceTest, JoinsPacketsInSeveralBuffers) {
  ASSERT_TRUE(start({}).ok());
  const auto chain = [this](std::uint16_t first, std::uint16_t second) {
    rte_mbuf* const head = packet(first, 'a');
    EXPECT_EQ(rte_pktmbuf_chain(head, packet(second, 'b')), 0);
    return head;
  };
  device_->wire = {chain(1'000, 500), chain(4'000, 500), packet(60, 'c')};
  EXPECT_EQ(receive(),
            (std::vector{std::string(1'000, 'a') + std::string(500, 'b'), std::string(60, 'c')}));
  EXPECT_EQ(port_->statistics().packets_joined, 1u);
  EXPECT_EQ(port_->statistics().packets_received, 2u);
  EXPECT_EQ(port_->statistics().bytes_received, 1'560u);
  EXPECT_EQ(port_->statistics().received_too_long, 1u) << "no buffer holds it";
}

TEST_F(DeviceTest, SaysPreciselyWhyItDoesNotStart) {
  const struct {
    OddDevice::Limits limits;
    const char* text;
  } cases[] = {
      {{.queues = 0}, "port nic 0000:3b:00.0: it has no queues: No such device; "},
      {{.descriptors = 0}, "setting up its queues (0 and 0 descriptors): Invalid argument; "},
      {{.configure_error = -EBUSY},
       "configuring queues (1) and mtu 1500: Device or resource busy; "},
      {{.start_error = -EIO}, "starting: Input/output error; see the driver's message above"},
  };
  for (const auto& one : cases) {
    const absl::Status status = start(one.limits);
    EXPECT_NE(std::string(status.message()).find(one.text), std::string::npos) << status;
    port_.reset();
    device_.reset();
  }
}

TEST_F(DeviceTest, TellsItsSpeedOnceItHasALink) {
  ASSERT_TRUE(start({}).ok());
  port_->stop();
  device_->has_link = false;
  ASSERT_TRUE(port_->start().ok());
  EXPECT_EQ(port_->capabilities().link_bits_per_s, 0u);
  device_->has_link = true;
  ASSERT_TRUE(eventually([&] { return port_->is_link_up(); }));
  EXPECT_EQ(port_->capabilities().link_bits_per_s, 25'000'000'000u);
}

TEST_F(DeviceTest, IsAskedForItsCountersByAnotherThread) {
  ASSERT_TRUE(start({}).ok());
  device_->missed = 5;
  EXPECT_TRUE(eventually([&] { return port_->statistics().received_no_buffer == 5; }));
  EXPECT_EQ(device_->questions_by_lcore, 0u);
}

TEST_F(DeviceTest, FollowsItsLink) {
  ASSERT_TRUE(start({}).ok());
  device_->has_link = false;
  device_->report_event(RTE_ETH_EVENT_INTR_LSC);
  EXPECT_EQ(port_->service(Nanos{1}), 1u);
  EXPECT_FALSE(port_->is_link_up());
  device_->has_link = true;
  device_->report_event(RTE_ETH_EVENT_INTR_LSC);
  EXPECT_EQ(port_->service(Nanos{2}), 1u) << "at once, and not when it is time to look again";
  EXPECT_TRUE(port_->is_link_up());
  EXPECT_EQ(port_->statistics().link_changes, 2u);
}

TEST_F(DeviceTest, IsResetUnderLoadWhenItAsks) {
  ASSERT_TRUE(start({}).ok());
  for (unsigned round = 1; round <= 3; ++round) {
    ASSERT_TRUE(passes_a_packet());
    device_->report_event(RTE_ETH_EVENT_INTR_RESET);
    port_->service(Nanos{1});
    EXPECT_FALSE(port_->is_link_up());
    EXPECT_FALSE(passes_a_packet()) << "the caller keeps it";
    ASSERT_TRUE(eventually([&] { return port_->is_link_up(); }));
    EXPECT_EQ(device_->resets.load(), round);
  }
  EXPECT_TRUE(passes_a_packet());
  EXPECT_EQ(device_->bursts_while_stopped, 0u);
  EXPECT_EQ(port_->statistics().link_changes, 6u);
}

TEST_F(DeviceTest, ADriverWithoutAResetIsStoppedAndStarted) {
  ASSERT_TRUE(start({.reset_error = -ENOTSUP}).ok());
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  ASSERT_TRUE(eventually([&] { return port_->is_link_up() && device_->starts == 2; }));
  EXPECT_TRUE(passes_a_packet());
}

TEST_F(DeviceTest, IsStartedAgainOnceItIsBack) {
  ASSERT_TRUE(start({}).ok());
  device_->is_there = false;
  device_->report_event(RTE_ETH_EVENT_INTR_RMV);
  ASSERT_TRUE(eventually([&] { return !port_->is_link_up(); }));
  device_->is_there = true;
  ASSERT_TRUE(eventually([&] { return port_->is_link_up(); }));
  EXPECT_TRUE(passes_a_packet());
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  port_->service(Nanos{1});
  EXPECT_FALSE(port_->is_link_up()) << "its events are not watched any more";
}

// As vfio-pci does, before it lets go of a card.
TEST_F(DeviceTest, IsLetGoWhenTheKernelWantsItBack) {
  ASSERT_TRUE(start({}).ok());
  device_->is_there = false;
  rte_dev_event_callback_process("stand-in", RTE_DEV_EVENT_REMOVE);
  ASSERT_TRUE(eventually([&] { return device_->detachments == 1; }));
  EXPECT_FALSE(port_->is_link_up());
  device_->is_there = true;
  ASSERT_TRUE(eventually([&] { return port_->is_link_up(); }));
  EXPECT_TRUE(passes_a_packet());
}

TEST_F(DeviceTest, IsStoppedWhileItIsAway) {
  ASSERT_TRUE(start({}).ok());
  device_->is_there = false;
  device_->report_event(RTE_ETH_EVENT_INTR_RMV);
  ASSERT_TRUE(eventually([&] { return device_->detachments == 1; }));
  port_->stop();
  const absl::Status status = port_->start();
  EXPECT_NE(std::string(status.message()).find("it was removed"), std::string::npos) << status;
  device_->is_there = true;
  EXPECT_TRUE(port_->start().ok());
  EXPECT_TRUE(passes_a_packet());
}

TEST_F(DeviceTest, IsToldItsVlanAtEachStart) {
  vlan_ = 100;
  ASSERT_TRUE(start({.receive_offloads = RTE_ETH_RX_OFFLOAD_VLAN_FILTER}).ok());
  EXPECT_EQ(device_->vlan, 100);
  EXPECT_FALSE(port_->capabilities().checksum_offload);
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  ASSERT_TRUE(eventually([&] { return port_->is_link_up() && device_->starts == 2; }));
  EXPECT_EQ(device_->vlan, 100);
}

TEST_F(DeviceTest, PutsBackATagThatTheCardHasStripped) {
  vlan_ = 100;
  ASSERT_TRUE(start({}).ok());
  device_->wire = {packet(60, 'x')};
  device_->wire[0]->ol_flags = RTE_MBUF_F_RX_VLAN | RTE_MBUF_F_RX_VLAN_STRIPPED;
  device_->wire[0]->vlan_tci = 100;
  const std::string tag("\x81\x00\x00\x64", 4);
  EXPECT_EQ(receive(), std::vector{std::string(12, 'x') + tag + std::string(48, 'x')});
}

TEST_F(DeviceTest, SaysThatTheDriverRefusesTheVlan) {
  vlan_ = 100;
  ASSERT_TRUE(
      start({.receive_offloads = RTE_ETH_RX_OFFLOAD_VLAN_FILTER, .vlan_error = -EPERM}).ok());
  EXPECT_TRUE(shortfall().starts_with("vlan 100: the driver refuses it")) << shortfall();
}

TEST_F(DeviceTest, TakesFewerQueuesIfTheDriverWantsAPowerOfTwo) {
  ASSERT_TRUE(start({.queues = 4, .starts_only_powers_of_two = true}, 3).ok());
  EXPECT_EQ(port_->queue_count(), 2);
  EXPECT_EQ(shortfall(), "3 queues: the driver refuses them, and takes 2");
}

TEST_F(DeviceTest, StartsWithoutItsCardAndTakesItLater) {
  absence_ = "it is unplugged";
  mac_ = kMac;
  ASSERT_TRUE(start({.queues = 4, .groups_error = 0}, 4).ok());
  port_->join(std::array{MacAddress{{0x33, 0x33, 0, 0, 0, 1}}});
  EXPECT_FALSE(port_->is_link_up());
  EXPECT_FALSE(passes_a_packet());
  device_->is_there = true;
  ASSERT_TRUE(eventually([&] { return port_->is_link_up(); }));
  EXPECT_TRUE(passes_a_packet());
  EXPECT_EQ(device_->groups.size(), 1u);
  EXPECT_TRUE(std::ranges::equal(device_->mac.addr_bytes, kMac.bytes));
}

TEST_F(DeviceTest, GveIsAskedForItsLinkByAnotherThread) {
  ASSERT_TRUE(start({.driver = "net_gve", .flags = 0}).ok());
  EXPECT_TRUE(port_->is_link_up());
  device_->questions_by_lcore = 0;
  for (const bool has_link : {false, true}) {
    device_->has_link = has_link;
    ASSERT_TRUE(eventually([&] { return port_->is_link_up() == has_link; }));
  }
  EXPECT_EQ(device_->questions_by_lcore, 0u);
}

TEST_F(DeviceTest, SaysHowManyPacketsItsRingHoldsAndHowLongI40eHidesThem) {
  ASSERT_TRUE(start({.driver = "net_i40e"}).ok());
  EXPECT_EQ(port_->capabilities().card_ring_packets, 1'024u);
  EXPECT_EQ(port_->capabilities().card_hold, microseconds(32));
}

TEST_F(DeviceTest, GveIsNotAskedForWhatItOnlyReports) {
  ASSERT_TRUE(
      start({.mtu = 8'896, .transmit_offloads = RTE_ETH_TX_OFFLOAD_UDP_CKSUM, .driver = "net_gve"},
            1, 3'000)
          .ok());
  EXPECT_FALSE(port_->capabilities().fills_udp_checksum);
  EXPECT_EQ(port_->capabilities().mtu, RTE_VER_YEAR == 22 ? 1'500u : 3'000u);
}

// As ena does, each start arms a timer on the caller's lcore, and only that timer asks for a reset.
TEST_F(DeviceTest, EnaGetsTheResetsOfItsWatchdog) {
  static rte_timer timer;
  static std::unique_ptr<OddDevice>* device;
  device = &device_;
  ASSERT_EQ(rte_timer_subsystem_init(), 0);
  rte_timer_init(&timer);
  const auto arm = [] {
    const auto bark = [](rte_timer*, void*) { (*device)->report_event(RTE_ETH_EVENT_INTR_RESET); };
    rte_timer_reset_sync(&timer, 1, SINGLE, rte_lcore_id(), bark, nullptr);
  };
  ASSERT_TRUE(start({.driver = "net_ena", .on_start = arm}).ok());
  EXPECT_TRUE(device_->conf.intr_conf.lsc) << "without it, ena never reports a link";
  EXPECT_TRUE(eventually([&] { return device_->resets >= 2; })) << "the mender armed the second";
  port_->stop();
  rte_timer_stop_sync(&timer);
}

TEST_F(DeviceTest, OnlyAVirtualFunctionIsRestartedWhenItStopsReceiving) {
  for (const bool is_virtual : {false, true}) {
    port_.reset();
    device_.reset();
    ASSERT_TRUE(start({.driver = is_virtual ? "net_iavf" : "net_i40e"}).ok());
    ASSERT_TRUE(passes_a_packet());
    for (int second = 0; second <= 6; ++second) {
      EXPECT_TRUE(port_->is_link_up()) << second;
      rte_mbuf* unanswered = packet(60, 'x');
      ASSERT_EQ(port_->queue(0).transmit_burst({&unanswered, 1}), 1);
      port_->service(seconds(second));
    }
    EXPECT_EQ(port_->is_link_up(), !is_virtual);
  }
}

TEST_F(DeviceTest, WaitsForACardThatDoesNotStartAndLetsItGoWhenAsked) {
  may_wait_ = true;
  ASSERT_TRUE(start({.start_error = -EIO}).ok());
  EXPECT_NE(port_->capabilities().absence.find("Input/output error"), std::string::npos);
  ASSERT_TRUE(eventually([&] { return device_->starts >= 2; }));
  device_->is_there = false;
  rte_dev_event_callback_process("stand-in", RTE_DEV_EVENT_REMOVE);
  ASSERT_TRUE(eventually([&] { return device_->detachments == 2; }));
  device_->limits.start_error = 0;
  device_->is_there = true;
  ASSERT_TRUE(eventually([&] { return port_->is_link_up(); }));
  EXPECT_TRUE(passes_a_packet());
}

TEST_F(DeviceTest, AReplacementWithoutTheChecksumOffloadIsNotStarted) {
  ASSERT_TRUE(start({.transmit_offloads = RTE_ETH_TX_OFFLOAD_UDP_CKSUM}).ok());
  device_->limits.transmit_offloads = 0;
  device_->report_event(RTE_ETH_EVENT_INTR_RMV);
  ASSERT_TRUE(eventually([&] { return device_->detachments == 1; }));
  port_->stop();  // waits for the attempt
  EXPECT_EQ(device_->starts, 1u);
}

// The seconds in which a device that always sends is restarted.
std::vector<int> restarts_of(std::uint64_t received, bool has_link) {
  SilenceWatch watch;
  std::vector<int> restarts;
  for (int second = 0; second < 240; ++second) {
    if (watch.wants_restart(second, received, has_link, seconds(second)))
      restarts.push_back(second);
  }
  return restarts;
}

TEST(SilenceWatch, DoublesItsTimeoutAndLeavesALoneNodeAlone) {
  EXPECT_EQ(restarts_of(1, /*has_link=*/true), (std::vector{6, 17, 38, 79}));
  EXPECT_EQ(restarts_of(1, /*has_link=*/false), (std::vector{6, 17, 38, 79, 140, 201}));
  EXPECT_EQ(restarts_of(0, /*has_link=*/true), std::vector<int>{});
}

}  // namespace
}  // namespace ringroad

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return ringroad::run_with_eal(argv[0], {"--no-huge", "-m", "64"});
}
