// Ports of kind nic on a pair of DPDK's virtual cards, which are real drivers: net_vhost listens at
// a Unix socket, net_virtio_user connects to it and negotiates. Both ends live in this process.
//
// Both report changes of their link. Neither ever asks for a reset or says that it was removed:
// here the test says so in the driver's place. All that follows is the drivers' own work.
#include <rte_mbuf.h>
#include <signal.h>

#include <array>
#include <chrono>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "drivers/ethdev_port.h"
#include "drivers/factory.h"
#include "tests/pmd/drivers/wanted_memory.h"
#include "tests/temporary_directory.h"

// From DPDK's interface for drivers. Debian does not install its header.
extern "C" {
struct rte_eth_dev* rte_eth_dev_allocated(const char* name);
int rte_eth_dev_callback_process(struct rte_eth_dev* device, enum rte_eth_event_type event,
                                 void* result);
}

namespace ringroad {
namespace {

constexpr std::uint32_t kPoolSize = 4'095;
constexpr std::uint32_t kBufferBytes = 9'792;  // the most that net_virtio_user receives, and more
constexpr std::uint16_t kQueues = 2;

class VhostTest : public testing::Test {
 protected:
  void SetUp() override {
    pool_ =
        rte_pktmbuf_pool_create("vhost", kPoolSize, 0, 0, RTE_PKTMBUF_HEADROOM + kBufferBytes, 0);
    ASSERT_NE(pool_, nullptr);
  }
  void TearDown() override {
    virtio_.reset();
    vhost_.reset();
    EXPECT_EQ(rte_mempool_avail_count(pool_), kPoolSize) << "buffers did not come home";
    rte_mempool_free(pool_);
  }

  std::unique_ptr<EthdevPort> open(const std::string& driver, const std::string& arguments,
                                   std::uint16_t queues, std::uint32_t mtu) {
    auto device = Ethdev::make_virtual(driver, absl::StrCat(arguments, ",queues=", kQueues));
    EXPECT_TRUE(device.ok()) << device.status();
    if (!device.ok()) return nullptr;
    auto port = EthdevPort::create(*std::move(device), {.kind = "nic",
                                                        .device = driver,
                                                        .mtu = mtu,
                                                        .queues = queues,
                                                        .is_card = true,
                                                        .use_device_mac = true,
                                                        .pool = pool_});
    EXPECT_TRUE(port.ok()) << port.status();
    if (!port.ok()) return nullptr;
    const absl::Status started = (*port)->start();
    EXPECT_TRUE(started.ok()) << started;
    return started.ok() ? *std::move(port) : nullptr;
  }
  void open_vhost(std::uint16_t queues = kQueues, std::uint32_t mtu = 1'500) {
    vhost_ = open("net_vhost", "iface=" + socket_, queues, mtu);
  }
  void open_virtio(std::uint16_t queues = kQueues, std::uint32_t mtu = 1'500) {
    virtio_ = open("net_virtio_user", "path=" + socket_, queues, mtu);
  }

  // Serves both ports and polls all their queues, as lcores do, until the condition holds. What
  // comes in is kept by port and queue.
  bool eventually(const std::function<bool()>& condition) {
    const auto begun = std::chrono::steady_clock::now();
    while (!condition()) {
      const auto passed = std::chrono::steady_clock::now() - begun;
      if (passed > std::chrono::seconds(60)) return false;
      time_ = time_ + tick_;
      poll(vhost_.get(), at_vhost_);
      poll(virtio_.get(), at_virtio_);
    }
    return true;
  }
  bool are_both_up() {
    return eventually([this] { return vhost_->is_link_up() && virtio_->is_link_up(); });
  }

  using Received = std::array<std::vector<std::string>, kQueues>;
  void poll(EthdevPort* port, Received& received) const {
    if (port == nullptr) return;
    port->service(time_);
    for (std::uint16_t queue = 0; queue < port->queue_count(); ++queue) {
      std::array<rte_mbuf*, 32> packets;
      const std::uint16_t count = port->queue(queue).receive_burst(packets);
      for (std::uint16_t i = 0; i < count; ++i) {
        received[queue].emplace_back(rte_pktmbuf_mtod(packets[i], const char*),
                                     packets[i]->data_len);
      }
      rte_pktmbuf_free_bulk(packets.data(), count);
    }
  }

  // Sends a packet of its own text over a queue, and waits until it is at the other end's.
  bool passes(EthdevPort& from, const Received& received, std::uint16_t queue, std::uint16_t size) {
    std::string text(size, '\0');
    for (std::size_t i = 0; i < size; ++i) text[i] = static_cast<char>(i * 7 + sent_);
    ++sent_;
    rte_mbuf* packet = rte_pktmbuf_alloc(pool_);
    std::memcpy(rte_pktmbuf_append(packet, size), text.data(), size);
    // A queue takes packets once the other end has enabled it.
    if (!eventually([&] { return from.queue(queue).transmit_burst({&packet, 1}) == 1; })) {
      rte_pktmbuf_free(packet);
      return false;
    }
    return eventually([&] { return !received[queue].empty() && received[queue].back() == text; });
  }
  void expect_packets_both_ways(std::uint16_t size = 1'514) {
    for (std::uint16_t queue = 0; queue < vhost_->queue_count(); ++queue) {
      EXPECT_TRUE(passes(*virtio_, at_vhost_, queue, size)) << "to net_vhost, queue " << queue;
      EXPECT_TRUE(passes(*vhost_, at_virtio_, queue, size)) << "to net_virtio_user, " << queue;
    }
  }

  const TemporaryDirectory directory_;
  const std::string socket_ = directory_ / "pair.sock";
  rte_mempool* pool_ = nullptr;
  std::unique_ptr<EthdevPort> vhost_, virtio_;
  Received at_vhost_, at_virtio_;
  Nanos time_ = seconds(1), tick_ = microseconds(10);
  unsigned sent_ = 0;
};

// Both ends are up, and the driver of one, named by its device, reports an event.
class VhostEvent : public VhostTest, public testing::WithParamInterface<const char*> {
 protected:
  void SetUp() override {
    VhostTest::SetUp();
    open_vhost();
    open_virtio();
    ASSERT_TRUE(vhost_ != nullptr && virtio_ != nullptr);
    ASSERT_TRUE(are_both_up());
  }
  EthdevPort& end() const { return GetParam() == std::string("net_vhost0") ? *vhost_ : *virtio_; }
  // Packets are under way both ways.
  void report(rte_eth_event_type event) {
    for (EthdevPort* const port : {vhost_.get(), virtio_.get()}) {
      for (std::uint16_t queue = 0; queue < kQueues; ++queue) {
        std::array<rte_mbuf*, 32> packets;
        ASSERT_EQ(rte_pktmbuf_alloc_bulk(pool_, packets.data(), packets.size()), 0);
        for (rte_mbuf* const packet : packets) std::memset(rte_pktmbuf_append(packet, 60), 0, 60);
        const std::uint16_t sent = port->queue(queue).transmit_burst(packets);
        rte_pktmbuf_free_bulk(packets.data() + sent, packets.size() - sent);
      }
    }
    rte_eth_dev_callback_process(rte_eth_dev_allocated(GetParam()), event, nullptr);
    end().service(time_);
    EXPECT_FALSE(end().is_link_up());
  }
};

TEST_F(VhostTest, CarriesPacketsBothWaysOnEachNegotiatedQueue) {
  open_vhost();
  ASSERT_NE(vhost_, nullptr);
  EXPECT_FALSE(vhost_->is_link_up()) << "nobody has connected";
  open_virtio();
  ASSERT_NE(virtio_, nullptr);
  ASSERT_TRUE(are_both_up());
  for (EthdevPort* const port : {vhost_.get(), virtio_.get()}) {
    EXPECT_EQ(port->queue_count(), kQueues);
    EXPECT_EQ(port->capabilities().shortfall, "");
    EXPECT_EQ(port->capabilities().link_bits_per_s, 0u) << "memory has no speed of its own";
    EXPECT_EQ(port->capabilities().card_ring_packets, 0u) << "a full ring drops nothing";
  }
  EXPECT_TRUE(virtio_->capabilities().is_read_by_core) << "the other end copies from its buffers";
  EXPECT_FALSE(vhost_->capabilities().is_read_by_core) << "it copies what it sends itself";
  EXPECT_TRUE(vhost_->queue(0).is_reader_far()) << "nobody reads its packets where they lie";
  expect_packets_both_ways();
  for (EthdevPort* const port : {vhost_.get(), virtio_.get()}) {
    EXPECT_EQ(port->statistics().packets_sent, 1u) << "of queue 0 only";
    EXPECT_EQ(port->statistics().bytes_sent, 1'514u);
    EXPECT_EQ(port->statistics().packets_received, 1u);
    EXPECT_EQ(port->queue(1).statistics().packets_received, 1u);
    EXPECT_EQ(port->statistics().received_malformed, 0u);
  }
}

TEST_F(VhostTest, CarriesJumboFrames) {
  open_vhost(1, 9'000);
  open_virtio(1, 9'000);
  ASSERT_TRUE(vhost_ != nullptr && virtio_ != nullptr);
  ASSERT_TRUE(are_both_up());
  EXPECT_EQ(virtio_->capabilities().mtu, 9'000u);
  expect_packets_both_ways(9'014);
}

TEST_F(VhostTest, SaysWhatTheDeviceDoesNotDo) {
  open_vhost();
  open_virtio(4, 9'900);
  ASSERT_TRUE(vhost_ != nullptr && virtio_ != nullptr);
  EXPECT_EQ(virtio_->queue_count(), kQueues);
  EXPECT_LT(virtio_->capabilities().mtu, 9'900u);
  const std::string shortfall = virtio_->capabilities().shortfall;
  EXPECT_NE(shortfall.find("mtu 9900: the device takes "), std::string::npos) << shortfall;
  EXPECT_NE(shortfall.find("4 queues: the device has 2"), std::string::npos) << shortfall;
}

TEST_F(VhostTest, TheListeningEndFollowsTheOther) {
  open_vhost();
  open_virtio();
  ASSERT_TRUE(vhost_ != nullptr && virtio_ != nullptr);
  ASSERT_TRUE(are_both_up());
  virtio_.reset();
  ASSERT_TRUE(eventually([this] { return !vhost_->is_link_up(); }));
  open_virtio();
  ASSERT_NE(virtio_, nullptr);
  ASSERT_TRUE(are_both_up());
  expect_packets_both_ways();
  EXPECT_GE(vhost_->statistics().link_changes, 3u);
}

// Its device connects once. So the port takes it off its bus and makes it again.
TEST_F(VhostTest, TheConnectingEndFindsTheOtherAgain) {
  open_vhost();
  open_virtio();
  ASSERT_TRUE(vhost_ != nullptr && virtio_ != nullptr);
  for (unsigned round = 1; round <= 2; ++round) {
    ASSERT_TRUE(are_both_up());
    expect_packets_both_ways();
    vhost_.reset();
    ASSERT_TRUE(eventually([this] { return !virtio_->is_link_up(); }));
    open_vhost();
    ASSERT_NE(vhost_, nullptr);
  }
  ASSERT_TRUE(are_both_up());
  expect_packets_both_ways();
  EXPECT_GE(virtio_->statistics().link_changes, 4u);
}

// Where the card listens and net_vhost connects, both devices live on without each other.
TEST_F(VhostTest, ACardThatListensHasALinkAgainOnceTheOtherEndIsBack) {
  const auto open_connecting = [this] {
    vhost_ = open("net_vhost", "client=1,iface=" + socket_, kQueues, 1'500);
  };
  open_connecting();
  virtio_ = open("net_virtio_user", "server=1,path=" + socket_, kQueues, 1'500);
  ASSERT_TRUE(vhost_ != nullptr && virtio_ != nullptr);
  ASSERT_TRUE(are_both_up());
  vhost_.reset();
  ASSERT_TRUE(eventually([this] { return !virtio_->is_link_up(); }));
  open_connecting();
  ASSERT_NE(vhost_, nullptr);
  ASSERT_TRUE(are_both_up());
  expect_packets_both_ways();
  EXPECT_GE(virtio_->statistics().link_changes, 2u);
  vhost_.reset();
  ASSERT_TRUE(eventually([this] { return !virtio_->is_link_up(); }));
}

// A port looks at its link now and then. Here no time passes, and the drivers have to tell it.
TEST_F(VhostTest, BothDriversSayWhenTheirLinkChanges) {
  open_vhost();
  ASSERT_NE(vhost_, nullptr);
  vhost_->service(time_);
  tick_ = {};
  open_virtio();
  ASSERT_NE(virtio_, nullptr);
  ASSERT_TRUE(are_both_up());
  virtio_.reset();
  ASSERT_TRUE(eventually([this] { return !vhost_->is_link_up(); }));
  open_virtio();
  ASSERT_NE(virtio_, nullptr);
  virtio_->service(time_);
  ASSERT_TRUE(are_both_up());
  vhost_.reset();
  EXPECT_TRUE(eventually([this] { return !virtio_->is_link_up(); }));
}

// Neither driver has a reset of its own: the port stops, configures and starts the device.
TEST_P(VhostEvent, EachEndIsResetUnderLoadWhenItAsks) {
  for (int round = 0; round < 2; ++round) {
    report(RTE_ETH_EVENT_INTR_RESET);
    ASSERT_TRUE(are_both_up());
    expect_packets_both_ways();
  }
  EXPECT_GE(end().statistics().link_changes, 4u);
}

TEST_P(VhostEvent, EachEndIsStartedAgainOnceItIsBack) {
  for (int round = 0; round < 2; ++round) {
    report(RTE_ETH_EVENT_INTR_RMV);
    ASSERT_TRUE(are_both_up());
    expect_packets_both_ways();
  }
  EXPECT_GE(end().statistics().link_changes, 4u);
}

INSTANTIATE_TEST_SUITE_P(Drivers, VhostEvent, testing::Values("net_vhost0", "net_virtio_user0"));

TEST_F(VhostTest, AConfigurationNamesOnlyDevicesThatWereMade) {
  PortConfig config;
  config.kind = PortKind::kNic;
  config.mtu = 1'500;
  config.device = "net_virtio_user7";
  const absl::Status status = make_port(config, 0, NodeId{7}, pool_).status();
  const std::string text(status.message());
  EXPECT_NE(text.find("port nic net_virtio_user7: "), std::string::npos) << text;
  EXPECT_NE(text.find("/eal_extra"), std::string::npos) << text;
}

}  // namespace
}  // namespace ringroad

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  signal(SIGPIPE, SIG_IGN);  // as nodes do: DPDK writes to peers that have gone
  return ringroad::run_in_wanted_memory(argc, argv);
}
