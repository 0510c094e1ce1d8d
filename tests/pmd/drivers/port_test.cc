// Each kind of port through the one interface, over real EAL and mempools: what goes in comes out,
// and every buffer comes home. kernel_port_test.cc has those on interfaces of the kernel.
//
// `--huge` runs the same on 2 MB hugepages, when some are free.
#include <sched.h>
#include <unistd.h>

#include "drivers/ethdev_port.h"
#include "tests/pmd/drivers/port_fixture.h"
#include "tests/pmd/drivers/wanted_memory.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

TEST_F(PortTest, NullSwallowsEverythingAndSaysNothing) {
  Port* port = make(config_of(PortKind::kNull, 9'000));
  ASSERT_NE(port, nullptr);
  EXPECT_TRUE(port->is_link_up());
  EXPECT_EQ(port->queue(0).wait_descriptor(), -1);
  for (int round = 0; round < 100; ++round) {
    std::vector<rte_mbuf*> burst;
    burst.reserve(32);
    for (std::uint8_t i = 0; i < 32; ++i) burst.push_back(packet(64, i));
    ASSERT_EQ(port->queue(0).transmit_burst(burst), 32);
  }
  std::vector<rte_mbuf*> none(32);
  EXPECT_EQ(port->queue(0).receive_burst(none), 0);
  EXPECT_EQ(port->statistics().packets_sent, 3'200u);
  EXPECT_EQ(port->statistics().bytes_sent, 3'200u * 64);
  const std::string text = print_capabilities(*port);
  EXPECT_NE(text.find("null (net_null)"), std::string::npos) << text;
  EXPECT_NE(text.find("9000 bytes"), std::string::npos) << text;
  EXPECT_NE(text.find("it has no descriptor"), std::string::npos) << text;
  EXPECT_NE(text.find("02:52:52:00:00:07"), std::string::npos) << text;
}

TEST_F(PortTest, RingGivesBackWhatItWasGivenInOrder) {
  Port* port = make(config_of(PortKind::kRing, 9'000));
  ASSERT_NE(port, nullptr);
  std::vector<std::string> sent;
  for (std::uint8_t i = 0; i < 200; ++i) {
    rte_mbuf* one = packet(static_cast<std::uint16_t>(60 + i * 40), i);
    sent.push_back(bytes_of(one));
    ASSERT_EQ(port->queue(0).transmit_burst({&one, 1}), 1);
  }
  EXPECT_TRUE(same(receive(*port, sent.size()), sent));
  EXPECT_EQ(port->statistics().packets_received, sent.size());
  EXPECT_EQ(port->statistics().bytes_received, port->statistics().bytes_sent);
}

TEST_F(PortTest, TwoRingPortsAreTwoDevices) {
  Port* one = make(config_of(PortKind::kRing, 1'500));
  Port* two = make(config_of(PortKind::kRing, 1'500));
  ASSERT_TRUE(one != nullptr && two != nullptr);
  rte_mbuf* sent = packet(64, 1);
  ASSERT_EQ(one->queue(0).transmit_burst({&sent, 1}), 1);
  std::vector<rte_mbuf*> mbufs(4);
  EXPECT_EQ(two->queue(0).receive_burst(mbufs), 0);
  EXPECT_EQ(receive(*one, 1).size(), 1u);
}

// DPDK's ring device joins each of its transmit queues to the receive queue of the same index.
TEST_F(PortTest, QueuesOfOneDeviceCarryTheirOwnPackets) {
  auto device = Ethdev::make_virtual("net_ring", "");
  ASSERT_TRUE(device.ok()) << device.status();
  auto made = EthdevPort::create(*std::move(device), {.kind = "ring", .queues = 2, .pool = pool_});
  ASSERT_TRUE(made.ok()) << made.status();
  EthdevPort& port = **made;
  ASSERT_TRUE(port.start().ok());
  ASSERT_EQ(port.queue_count(), 2);
  std::vector<rte_mbuf*> sent = {packet(64, 1), packet(64, 2), packet(64, 3)};
  ASSERT_EQ(port.queue(0).transmit_burst(std::span(sent).first(1)), 1);
  ASSERT_EQ(port.queue(1).transmit_burst(std::span(sent).subspan(1)), 2);
  std::vector<rte_mbuf*> mbufs(4);
  EXPECT_EQ(port.queue(1).receive_burst(mbufs), 2);
  EXPECT_EQ(port.queue(1).statistics().packets_received, 2u);
  EXPECT_EQ(port.queue(0).statistics().packets_received, 0u);
  EXPECT_EQ(port.statistics().packets_sent, 1u) << "another lcore counts those of queue 1";
  rte_pktmbuf_free_bulk(mbufs.data(), 2);
  port.stop();
  EXPECT_EQ(rte_mempool_avail_count(pool_), kPoolSize) << "the packet of queue 0 was not freed";
}

TEST_F(PortTest, RingGivesBackWhatNobodyReceived) {
  Port* port = make(config_of(PortKind::kRing, 1'500));
  ASSERT_NE(port, nullptr);
  rte_mbuf* sent = packet(64, 1);
  ASSERT_EQ(port->queue(0).transmit_burst({&sent, 1}), 1);
  port->stop();
  EXPECT_EQ(rte_mempool_avail_count(pool_), kPoolSize);
}

// One port writes the file, another reads it.
TEST_F(PortTest, PcapWritesACaptureAndReadsIt) {
  const TemporaryDirectory directory;
  PortConfig config = config_of(PortKind::kPcap, 1'500);
  config.write_file = directory / "packets.pcap";
  Port* writer = make(config);
  ASSERT_NE(writer, nullptr);
  std::vector<std::string> sent;
  for (std::uint8_t i = 0; i < 50; ++i) {
    rte_mbuf* one = packet(static_cast<std::uint16_t>(60 + i * 29), i);
    sent.push_back(bytes_of(one));
    ASSERT_EQ(writer->queue(0).transmit_burst({&one, 1}), 1);
  }
  std::vector<rte_mbuf*> none(4);
  EXPECT_EQ(writer->queue(0).receive_burst(none), 0);
  ports_.clear();

  config.read_file = std::exchange(config.write_file, std::nullopt);
  Port* reader = make(config);
  ASSERT_NE(reader, nullptr);
  EXPECT_TRUE(reader->is_link_up());
  EXPECT_TRUE(same(receive(*reader, sent.size()), sent));
  EXPECT_EQ(reader->queue(0).receive_burst(none), 0) << "the file has ended";
}

TEST_F(PortTest, PcapWithoutItsFilesIsRefused) {
  PortConfig config = config_of(PortKind::kPcap, 1'500);
  EXPECT_TRUE(mentions(make_port(config, 0, NodeId{7}, pool_).status(), "set its read_file"));
  config.read_file = "/no/such.pcap";
  EXPECT_TRUE(mentions(make_port(config, 0, NodeId{7}, pool_).status(),
                       "read_file \"/no/such.pcap\": No such file or directory"));
}

TEST_F(PortTest, ADriverThatIsNotInstalledIsSaidToBe) {
  const auto made = Ethdev::make_virtual("net_nosuch", "");
  EXPECT_TRUE(mentions(made.status(), "the installed DPDK has no driver net_nosuch"));
}

// ---- memif ------------------------------------------------------------------------------------

class MemifPortTest : public PortTest {
 protected:
  void SetUp() override {
    PortTest::SetUp();
    PortConfig config = config_of(PortKind::kMemif, 9'000);
    config.socket = absl::StrCat("@ringroad-port-test-", getpid());
    config.ring_slots = 64;
    config.role = MemifRole::kMaster;
    master_ = make(config);
    config.role = MemifRole::kSlave;
    slave_ = make(config);
    ASSERT_TRUE(master_ != nullptr && slave_ != nullptr);
    ASSERT_TRUE(eventually([this] { return master_->is_link_up() && slave_->is_link_up(); }));
  }
  Port* master_ = nullptr;
  Port* slave_ = nullptr;
};

TEST_F(MemifPortTest, CarriesPacketsBothWays) {
  for (auto [from, to] : {std::pair(master_, slave_), std::pair(slave_, master_)}) {
    std::vector<std::string> sent, received;
    for (std::uint8_t i = 0; i < 250; ++i) {
      rte_mbuf* one = packet(static_cast<std::uint16_t>(14 + i * 36), i);
      sent.push_back(bytes_of(one));
      ASSERT_EQ(from->queue(0).transmit_burst({&one, 1}), 1);
      if (i % 50 != 49) continue;
      for (std::string& bytes : receive(*to, 50)) received.push_back(std::move(bytes));
    }
    EXPECT_TRUE(same(received, sent));
  }
  EXPECT_EQ(master_->statistics().link_changes, 1u);
  EXPECT_TRUE(master_->capabilities().shared_memory);
  EXPECT_GE(slave_->queue(0).wait_descriptor(), 0);
}

TEST_F(MemifPortTest, KeepsWhatTheRingHasNoRoomFor) {
  std::vector<rte_mbuf*> burst;
  burst.reserve(100);
  for (std::uint8_t i = 0; i < 100; ++i) burst.push_back(packet(64, i));
  EXPECT_EQ(slave_->queue(0).transmit_burst(burst), 64);
  EXPECT_EQ(slave_->statistics().send_ring_full, 36u);
  EXPECT_EQ(receive(*master_, 64).size(), 64u);
  EXPECT_EQ(slave_->queue(0).transmit_burst(std::span(burst).subspan(64)), 36);
  EXPECT_EQ(receive(*master_, 36).size(), 36u);
}

TEST_F(MemifPortTest, WithoutBuffersPacketsWaitInTheRing) {
  rte_mbuf* one = packet(64, 1);
  ASSERT_EQ(slave_->queue(0).transmit_burst({&one, 1}), 1);
  std::vector<rte_mbuf*> hoard;
  while (rte_mbuf* mbuf = rte_pktmbuf_alloc(pool_)) hoard.push_back(mbuf);
  std::vector<rte_mbuf*> mbufs(4);
  EXPECT_EQ(master_->queue(0).receive_burst(mbufs), 0);
  EXPECT_GT(master_->statistics().received_no_buffer, 0u);
  rte_pktmbuf_free_bulk(hoard.data(), static_cast<unsigned>(hoard.size()));
  EXPECT_EQ(receive(*master_, 1).size(), 1u);
}

TEST_F(MemifPortTest, StopAndStartAgain) {
  slave_->stop();
  EXPECT_TRUE(eventually([this] { return !master_->is_link_up(); }));
  ASSERT_TRUE(slave_->start().ok());
  EXPECT_TRUE(eventually([this] { return master_->is_link_up() && slave_->is_link_up(); }));
  EXPECT_EQ(master_->statistics().link_changes, 3u);
}

TEST_F(PortTest, MtuBeyondTheBuffersIsRefused) {
  const auto made = make_port(config_of(PortKind::kNull, 9'100), 0, NodeId{7}, pool_);
  EXPECT_TRUE(mentions(made.status(), "mtu 9100 needs buffers of 9118 bytes")) << made.status();
}

}  // namespace
}  // namespace ringroad

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  ringroad::has_own_network = unshare(CLONE_NEWNET) == 0;
  return ringroad::run_in_wanted_memory(argc, argv);
}
