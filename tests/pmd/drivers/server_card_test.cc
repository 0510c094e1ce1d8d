// What server cards need and no emulated one shows: ring sizes, link settings, RSS, and a restart
// after a stall of which the driver sends no event.
#include "dataplane/net/lane_port.h"
#include "tests/pmd/drivers/device_fixture.h"

namespace ringroad {
namespace {

class ServerCard : public DeviceTest {
 protected:
  // Offers a packet each second. Returns after how many the port left the card; 0: it did not.
  int seconds_until_restart(const std::function<void()>& each_second = [] {}) {
    for (int second = 1; second <= 30; ++second) {
      rte_mbuf* one = packet(60, 'x');
      if (port_->queue(0).transmit_burst({&one, 1}) == 0) rte_pktmbuf_free(one);
      each_second();
      port_->service(seconds(second));
      if (device_->has_link && !port_->is_link_up()) return second;
    }
    return 0;
  }
  // Waits until the port's thread has read the card's counters.
  void count_sent_packet() {
    ++device_->sent;
    const std::uint64_t mark = ++device_->missed;
    while (port_->statistics().received_no_buffer != mark) std::this_thread::yield();
  }
};

TEST_F(ServerCard, GetsTheConfiguredDescriptorsAndNotTheFewThatItPrefers) {
  ASSERT_TRUE(start({.descriptors = 4'096}).ok());
  EXPECT_EQ(device_->receive_descriptors, 1'024);
  EXPECT_EQ(device_->transmit_descriptors, 1'024);
  descriptors_ = 8'192;
  ASSERT_TRUE(start({.descriptors = 4'096}).ok());
  EXPECT_EQ(device_->receive_descriptors, 4'096);
  EXPECT_EQ(shortfall(), "ring_slots 8192: the device takes 4096 at most");
}

TEST_F(ServerCard, GetsItsLinkSettingsAtEachStart) {
  ASSERT_TRUE(start({}).ok());
  EXPECT_EQ(device_->conf.link_speeds, 0u);
  EXPECT_EQ(device_->fec, 0u);
  link_ = {.speed_mbps = 25'000, .negotiates = false, .fec = "rs", .pause_frames = true};
  ASSERT_TRUE(start({}).ok());
  EXPECT_EQ(device_->conf.link_speeds, RTE_ETH_LINK_SPEED_25G | RTE_ETH_LINK_SPEED_FIXED);
  EXPECT_EQ(device_->pause.mode, RTE_ETH_FC_FULL);
  EXPECT_EQ(device_->pause.high_water, 77u);
  EXPECT_EQ(shortfall(), "");
  EXPECT_EQ(device_->fec.exchange(0), RTE_ETH_FEC_MODE_CAPA_MASK(RS));
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  EXPECT_TRUE(eventually([&] { return device_->fec == RTE_ETH_FEC_MODE_CAPA_MASK(RS); }));
}

TEST_F(ServerCard, ReportsLinkSettingsThatItsDriverLacks) {
  link_ = {.speed_mbps = 25'000, .fec = "off"};
  ASSERT_TRUE(start({.driver = "mlx5_pci", .fec_error = -ENOTSUP}).ok());
  const std::string why =
      ": the driver cannot set it (Operation not supported), so set it with ethtool";
  EXPECT_EQ(shortfall(), "speed_mbps 25000" + why + "; fec off" + why);
}

TEST_F(ServerCard, GetsTheRssKeyAndTableAfterItsStart) {
  ASSERT_TRUE(start({.queues = 3}, 3).ok());
  ASSERT_EQ(device_->rss_key.size(), 52u);
  for (std::size_t i = 0; i < 52; ++i) EXPECT_EQ(device_->rss_key[i], kSpreadingKey[i % 2]);
  for (int i = 0; i < 64; ++i) EXPECT_EQ(device_->rss_table.reta[i], i % 3);
  EXPECT_EQ(shortfall(), "");
  ASSERT_TRUE(start({.queues = 3, .rss_error = -EPERM}, 3).ok());
  EXPECT_TRUE(shortfall().starts_with("RSS: the card keeps its own key or table")) << shortfall();
}

TEST_F(ServerCard, IsRestartedWhenItsRingStaysFullWithALink) {
  ASSERT_TRUE(start({.descriptors = 2}).ok());
  EXPECT_EQ(seconds_until_restart(), 3 + 5);
  EXPECT_TRUE(eventually([&] { return device_->resets == 1 && port_->is_link_up(); }));
  EXPECT_EQ(seconds_until_restart(), 8 + 10 + 1 + 5) << "not as soon again";
  ASSERT_TRUE(start({.descriptors = 2}).ok());
  device_->has_link = false;
  (void)seconds_until_restart();
  device_->has_link = true;
  port_->service(seconds(31));
  EXPECT_TRUE(port_->is_link_up()) << "without a link, a full ring is no fault";
}

TEST_F(ServerCard, IsRestartedWhenItNeitherSendsNorReceives) {
  ASSERT_TRUE(start({}).ok());
  EXPECT_EQ(seconds_until_restart([&] { count_sent_packet(); }), 0) << "only its peers are down";
  ASSERT_TRUE(start({}).ok());
  count_sent_packet();
  EXPECT_EQ(seconds_until_restart(), 2 + 5);
}

}  // namespace
}  // namespace ringroad
