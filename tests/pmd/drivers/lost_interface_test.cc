// af_packet and af_xdp ports on a veth that is deleted and created again, in the network namespace
// of this process. An af_packet port on the veth's other end is their peer.
#include <net/if.h>
#include <rte_ethdev.h>
#include <sys/epoll.h>

#include <cstdlib>
#include <filesystem>

#include "dataplane/system/file.h"
#include "drivers/interface_counters.h"
#include "drivers/kernel_interface.h"
#include "tests/pmd/drivers/port_fixture.h"

namespace ringroad {
namespace {

bool run_ip(const std::string& words) {
  // NOLINTNEXTLINE(bugprone-command-processor): the words are this file's own
  return std::system(("ip " + words).c_str()) == 0;
}

std::ptrdiff_t count_sockets() {
  return std::ranges::count_if(names_in("/proc/self/fd"), [](const std::string& name) {
    std::error_code is_closed;
    return std::filesystem::is_socket("/proc/self/fd/" + name, is_closed);
  });
}

class VethTest : public PortTest {
 protected:
  void SetUp() override {
    PortTest::SetUp();
    if (!has_own_network) GTEST_SKIP() << "needs root, for a network namespace";
    if (!create_veth()) GTEST_SKIP() << "needs ip, and veth in the kernel";
  }
  void TearDown() override {
    PortTest::TearDown();
    if (has_own_network && interface_exists("rrnear")) {
      EXPECT_TRUE(run_ip("link delete rrnear"));
    }
  }
  static bool create_veth(const std::string& options = "") {
    return run_ip("link add rrnear " + options + " up type veth peer name rrfar") &&
           run_ip("link set rrfar up");
  }
};

TEST_F(VethTest, TheKernelsCountersOfAnInterfaceAreRead) {
  const std::vector<CardCounter> counters = read_interface_counters(if_nametoindex("rrnear"));
  ASSERT_GT(counters.size(), 1u);
  EXPECT_EQ(counters[0], (CardCounter{"peer_ifindex", if_nametoindex("rrfar")}));
  EXPECT_TRUE(counters[1].name.starts_with("rx_queue_0_")) << counters[1].name;
  EXPECT_TRUE(read_interface_counters(if_nametoindex("lo")).empty());
  EXPECT_TRUE(read_interface_counters(9'999).empty());
}

class LostInterface : public VethTest, public testing::WithParamInterface<PortKind> {
 protected:
  void SetUp() override {
    VethTest::SetUp();
    if (IsSkipped()) return;
    PortConfig config = config_of(GetParam(), 1'400);
    config.interface = "rrnear";
    auto made = make_port(config, 0, NodeId{7}, pool_);
    const absl::Status started = made.ok() ? (*made)->start() : made.status();
    if (!started.ok() && GetParam() == PortKind::kAfXdp) GTEST_SKIP() << started;
    ASSERT_TRUE(started.ok()) << started;
    near_ = ports_.emplace_back(*std::move(made)).get();
    config.kind = PortKind::kAfPacket;
    config.interface = "rrfar";
    far_ = make(config);
    ASSERT_NE(far_, nullptr);
    ASSERT_TRUE(links_become(true));
  }

  // A port leaves its device only when its queue is polled.
  bool poll_until(const std::function<bool()>& condition) {
    return eventually([&] {
      for (Port* port : {near_, far_}) receive(*port, 0);
      return condition();
    });
  }
  bool links_become(bool up) {
    return poll_until([&] { return near_->is_link_up() == up && far_->is_link_up() == up; });
  }
  void expect_packets_pass() {
    for (auto [from, to] : {std::pair(near_, far_), std::pair(far_, near_)}) {
      rte_mbuf* one = packet(1'414, 3);
      const std::string sent = bytes_of(one);
      ASSERT_EQ(from->queue(0).transmit_burst({&one, 1}), 1);
      EXPECT_TRUE(same(receive(*to, 1), {sent}));
    }
  }

  Port *near_ = nullptr, *far_ = nullptr;
};

// More than once, because af_xdp's driver keeps half of its pool when it closes.
TEST_P(LostInterface, ThePortWorksAgainEachTimeThatItIsCreated) {
  const MacAddress mac = near_->mac();
  const FileDescriptor loop{::epoll_create1(EPOLL_CLOEXEC)};
  epoll_event event{.events = EPOLLIN};
  ASSERT_EQ(::epoll_ctl(loop.get(), EPOLL_CTL_ADD, near_->queue(0).wait_descriptor(), &event), 0);
  const std::uint64_t changes = near_->statistics().link_changes;
  const auto sockets = count_sockets();
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(run_ip("link delete rrnear"));
    ASSERT_TRUE(links_become(false));
    EXPECT_EQ(::epoll_wait(loop.get(), &event, 1, 0), 0) << "the loop would spin";
    ASSERT_TRUE(create_veth());
    ASSERT_TRUE(links_become(true));
    expect_packets_pass();
  }
  EXPECT_EQ(count_sockets(), sockets);
  EXPECT_EQ(near_->statistics().link_changes, changes + 4);
  EXPECT_EQ(interface_mtu("rrnear"), 1'400u);
  EXPECT_EQ(near_->mac(), mac);
  EXPECT_TRUE(run_ip("link show rrnear | grep -q PROMISC")) << "the veth has another address now";

  rte_mbuf* one = packet(100, 1);
  ASSERT_EQ(far_->queue(0).transmit_burst({&one, 1}), 1);
  EXPECT_TRUE(near_->queue(0).has_signal());
  EXPECT_EQ(TEMP_FAILURE_RETRY(::epoll_wait(loop.get(), &event, 1, 60'000)), 1);
}

TEST_P(LostInterface, OneThatReturnsAtOnceWithItsOldIndexIsNoticed) {
  const std::string index = std::to_string(if_nametoindex("rrnear"));
  const std::uint64_t changes = near_->statistics().link_changes;
  ASSERT_TRUE(run_ip("link delete rrnear"));
  ASSERT_TRUE(create_veth("index " + index));
  ASSERT_TRUE(poll_until([&] { return near_->statistics().link_changes != changes; }));
  ASSERT_TRUE(links_become(true));
  expect_packets_pass();
}

TEST_P(LostInterface, AnotherPortMayStartMeanwhileAndThePortMayEndWithoutIt) {
  ASSERT_TRUE(run_ip("link delete rrnear"));
  ASSERT_TRUE(links_become(false));
  // Both have given up their devices, and with them their names in DPDK.
  ASSERT_TRUE(poll_until([] { return rte_eth_dev_count_avail() == 0; }));
  PortConfig config = config_of(PortKind::kAfPacket, 1'400);
  config.interface = "lo";
  ASSERT_NE(make(config), nullptr);
  ports_.erase(ports_.begin() + 1);
  EXPECT_EQ(rte_eth_dev_count_avail(), 1) << "the new port keeps its device";
}

INSTANTIATE_TEST_SUITE_P(Kinds, LostInterface,
                         testing::Values(PortKind::kAfPacket, PortKind::kAfXdp),
                         [](const auto& kind) { return row_of(kind.param).name; });

}  // namespace
}  // namespace ringroad
