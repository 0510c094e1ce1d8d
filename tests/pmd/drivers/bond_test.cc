// A bond's port against a second bond in the switch's place. Each cable is a pair of DPDK's ring
// devices. tests/vm runs the port against the kernel's bond, on emulated cards.
#include "drivers/bond.h"

#include <rte_eth_bond_8023ad.h>
#include <rte_eth_ring.h>
#include <rte_ip.h>
#include <rte_udp.h>

#include <array>
#include <atomic>
#include <thread>

#include "dataplane/net/lane_port.h"
#include "drivers/device_calls.h"
#include "drivers/ethdev_port.h"
#include "tests/pmd/drivers/port_fixture.h"

// From DPDK's interface for drivers. Debian does not install its header.
extern "C" {
struct rte_eth_dev* rte_eth_dev_allocated(const char* name);
int rte_eth_dev_callback_process(struct rte_eth_dev* device, enum rte_eth_event_type event,
                                 void* result);
}

namespace ringroad {
namespace {

using enum MemberState;

constexpr std::uint64_t kCableBitsPerS = 10'000'000'000;
constexpr std::uint16_t kPackets = 50;

std::atomic<int> removed_device{-1};

// A ring device cannot be probed again, so it only pretends to go and come.
constexpr DeviceCalls kRingCalls{
    .detach = [](std::uint16_t, const char*) { return 0; },
    .attach = [](const char*, const char*,
                 std::uint16_t* id) { return *id == removed_device ? -ENODEV : 0; }};

struct Cable {
  std::array<rte_ring*, 2> rings;
  std::uint16_t ours, theirs;
};

class BondTest : public PortTest {
 protected:
  void SetUp() override {
    PortTest::SetUp();
    removed_device = -1;
    for (Cable& cable : cables_) {
      const std::string name = absl::StrCat("cable", ++cables_made_);
      auto& [in, out] = cable.rings;
      in = rte_ring_create((name + "in").c_str(), 256, 0, 0);
      out = rte_ring_create((name + "out").c_str(), 256, 0, 0);
      cable.ours =
          static_cast<std::uint16_t>(rte_eth_from_rings((name + "a").c_str(), &in, 1, &out, 1, 0));
      cable.theirs =
          static_cast<std::uint16_t>(rte_eth_from_rings((name + "b").c_str(), &out, 1, &in, 1, 0));
    }
  }
  void TearDown() override {
    ports_.clear();
    for (const Cable& cable : cables_) {
      for (rte_ring* ring : cable.rings) {
        for (void* left = nullptr; rte_ring_dequeue(ring, &left) == 0;)
          rte_pktmbuf_free(static_cast<rte_mbuf*>(left));
      }
    }
    PortTest::TearDown();
  }

  // With timers that are short enough for a test.
  Port& open(const std::vector<std::uint16_t>& devices, std::uint32_t mtu = 1'500) {
    std::vector<std::unique_ptr<Ethdev>> members;
    members.reserve(devices.size());
    for (const std::uint16_t id : devices) members.push_back(Ethdev::stand_in(id, kRingCalls));
    auto bond = std::make_unique<Bond>(std::move(members));
    EXPECT_EQ(bond->assemble(), absl::OkStatus());
    rte_eth_bond_8023ad_conf timers{};
    EXPECT_EQ(rte_eth_bond_8023ad_conf_get(bond->id(), &timers), 0);
    timers.aggregate_wait_timeout_ms = timers.tx_period_ms = timers.update_timeout_ms = 10;
    timers.fast_periodic_ms = 50;
    timers.slow_periodic_ms = 100;
    EXPECT_EQ(rte_eth_bond_8023ad_setup(bond->id(), &timers), 0);
    const NodeId node{static_cast<std::uint16_t>(ports_.size() + 1)};
    ports_.push_back(EthdevPort::create(std::move(bond), {.kind = "nic",
                                                          .device = "bond0",
                                                          .mtu = mtu,
                                                          .is_card = true,
                                                          .mac = default_mac(0, node),
                                                          .pool = pool_})
                         .value());
    EXPECT_EQ(ports_.back()->start(), absl::OkStatus());
    return *ports_.back();
  }
  Port& open_ours(std::uint32_t mtu = 1'500) {
    return open({cables_[0].ours, cables_[1].ours}, mtu);
  }
  Port& open_switch() { return open({cables_[0].theirs, cables_[1].theirs}); }

  // Polls as an idle loop does: it receives, and sends nothing.
  bool idles_until(const std::function<bool()>& condition) {
    return eventually([&] {
      for (const auto& port : ports_) {
        std::array<rte_mbuf*, 32> packets{};
        const std::uint16_t count = port->queue(0).receive_burst(packets);
        rte_pktmbuf_free_bulk(packets.data(), count);
        received_ += count;
      }
      std::this_thread::yield();  // LACP runs on another thread of this CPU
      return condition();
    });
  }
  bool reaches(const Port& port, MemberState first, MemberState second, std::uint64_t cables) {
    return idles_until([&] {
      return port.member_states() == MemberStates{first, second} && port.is_link_up() &&
             port.capabilities().link_bits_per_s == cables * kCableBitsPerS;
    });
  }

  // Has only the fields by which the bonding driver chooses a member, or drops a packet.
  rte_mbuf* packet_of_lane(std::uint8_t lane, MacAddress to) {
    constexpr Ipv4Address kSource{0x0a00'0001}, kDestination{0x0a00'0002};
    rte_mbuf* const made = packet(100, 0);
    auto* const ethernet = rte_pktmbuf_mtod(made, rte_ether_hdr*);
    std::ranges::copy(to.bytes, ethernet->dst_addr.addr_bytes);
    ethernet->ether_type = rte_cpu_to_be_16(RTE_ETHER_TYPE_IPV4);
    auto* const ip = reinterpret_cast<rte_ipv4_hdr*>(ethernet + 1);
    *ip = {};
    ip->version_ihl = RTE_IPV4_VHL_DEF;
    ip->next_proto_id = IPPROTO_UDP;
    ip->src_addr = rte_cpu_to_be_32(kSource.value);
    ip->dst_addr = rte_cpu_to_be_32(kDestination.value);
    auto* const udp = reinterpret_cast<rte_udp_hdr*>(ip + 1);
    udp->src_port = rte_cpu_to_be_16(lane_port(lane, 0, kSource, kDestination, kUdpPortDefault));
    udp->dst_port = rte_cpu_to_be_16(kUdpPortDefault);
    return made;
  }
  // Sends kPackets of each of two lanes. True once all have arrived.
  bool carries(Port& from, const Port& to) {
    std::vector<rte_mbuf*> packets(std::size_t{2} * kPackets);
    for (std::size_t i = 0; i < packets.size(); ++i) packets[i] = packet_of_lane(i % 2, to.mac());
    received_ = 0;
    return from.queue(0).transmit_burst(packets) == packets.size() &&
           idles_until([&] { return received_ == packets.size(); });
  }
  static std::uint64_t packets_sent_by(std::uint16_t member) {
    rte_eth_stats counts{};
    EXPECT_EQ(rte_eth_stats_get(member, &counts), 0);
    return counts.opackets;
  }
  static void set_cable(const Cable& cable, bool is_plugged) {
    for (const std::uint16_t end : {cable.ours, cable.theirs}) {
      EXPECT_EQ(is_plugged ? rte_eth_dev_set_link_up(end) : rte_eth_dev_set_link_down(end), 0);
    }
  }

  static inline unsigned cables_made_ = 0;
  std::array<Cable, 2> cables_{};
  std::size_t received_ = 0;
};

TEST_F(BondTest, AggregatesWhileIdleAndGivesTwoLanesAMemberEach) {
  Port &ours = open_ours(9'000), &other = open_switch();
  ASSERT_TRUE(reaches(ours, kActive, kActive, 2) && reaches(other, kActive, kActive, 2));
  EXPECT_EQ(received_, 0u) << "LACP packets stay in the driver";
  EXPECT_EQ(ours.capabilities().shortfall, "");
  EXPECT_FALSE(ours.queue(0).has_signal()) << "its loop must wake by the clock";
  for (const Cable& cable : cables_) EXPECT_EQ(rte_eth_stats_reset(cable.ours), 0);
  ASSERT_TRUE(carries(ours, other));
  for (const Cable& cable : cables_) {
    EXPECT_GE(packets_sent_by(cable.ours), kPackets);
    std::uint16_t mtu = 0;
    EXPECT_EQ(rte_eth_dev_get_mtu(cable.ours, &mtu), 0);
    EXPECT_EQ(mtu, 9'000);
    EXPECT_EQ(rte_eth_promiscuous_get(cable.ours), 1) << "a ring device takes no MAC address";
  }
}

TEST_F(BondTest, StaysUpWithoutOneCableAndTakesItBack) {
  Port &ours = open_ours(), &other = open_switch();
  ASSERT_TRUE(reaches(ours, kActive, kActive, 2));
  set_cable(cables_[0], false);
  ASSERT_TRUE(reaches(ours, kNoLink, kActive, 1) && reaches(other, kNoLink, kActive, 1));
  EXPECT_TRUE(carries(ours, other));
  set_cable(cables_[0], true);
  ASSERT_TRUE(reaches(ours, kActive, kActive, 2));
  EXPECT_EQ(ours.statistics().link_changes, 1u);
  for (const Cable& cable : cables_) set_cable(cable, false);
  EXPECT_TRUE(idles_until([&] { return !ours.is_link_up(); }));
}

TEST_F(BondTest, HasNoLinkUntilTheSwitchAggregatesAMember) {
  Port& ours = open_ours();
  const MemberStates unanswered = {kNoPartner, kNoPartner};
  ASSERT_TRUE(idles_until([&] { return ours.member_states() == unanswered; }));
  (void)ours.service(monotonic_now() + seconds(1));
  EXPECT_FALSE(ours.is_link_up()) << "both members have a carrier";
  const Port& other = open({cables_[1].theirs});
  ASSERT_TRUE(reaches(ours, kNoPartner, kActive, 1) && reaches(other, kActive, kMissing, 1));
  EXPECT_TRUE(carries(ours, other));
}

TEST_F(BondTest, NamesAMemberThatEndsInAnotherGroup) {
  const Port& ours = open_ours();
  for (const Cable& cable : cables_) open({cable.theirs});
  EXPECT_TRUE(reaches(ours, kActive, kOtherGroup, 2));
}

// The new bond has the driver's own timers, so this takes over two seconds.
TEST_F(BondTest, GoesOnWithoutAMemberThatWasRemoved) {
  Port &ours = open_ours(), &other = open_switch();
  ASSERT_TRUE(reaches(ours, kActive, kActive, 2));
  removed_device = cables_[0].ours;
  std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
  ASSERT_EQ(rte_eth_dev_get_name_by_port(cables_[0].ours, name.data()), 0);
  rte_eth_dev_callback_process(rte_eth_dev_allocated(name.data()), RTE_ETH_EVENT_INTR_RMV, nullptr);
  ASSERT_EQ(rte_eth_dev_set_link_down(cables_[0].theirs), 0);
  ASSERT_TRUE(reaches(ours, kMissing, kActive, 1) && reaches(other, kNoLink, kActive, 1));
  EXPECT_TRUE(carries(other, ours)) << "it keeps its MAC address";
}

TEST_F(BondTest, WithoutAnyMemberTheFirstOneIsNamed) {
  PortConfig config = config_of(PortKind::kNic, 1'500);
  config.device = "bond0";
  config.members = {"0000:fe:00.0", "0000:fe:00.1"};
  const absl::Status status = make_port(config, 0, NodeId{7}, pool_).status();
  EXPECT_TRUE(mentions(status, "port nic bond0: member 0000:fe:00.0: ")) << status;
}

}  // namespace
}  // namespace ringroad

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return ringroad::run_with_eal(argv[0], {"--no-huge", "-m", "128"});
}
