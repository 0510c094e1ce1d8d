// Which counters of a card mean pause frames or throttling, and how long that is reported.
#include "control/core/card_watch.h"

#include <gtest/gtest.h>

namespace ringroad::control {
namespace {

std::vector<CardReading> card_with(std::vector<CardCounter> counters) {
  return {{.port = 1, .device = "0000:3b:00.0", .counters = std::move(counters)}};
}

// The troubles after a rise of this counter from 0.
std::uint8_t mask_after_rise_of(const char* counter) {
  CardWatch watch;
  watch.tick(card_with({}), seconds(1));
  watch.tick(card_with({{counter, 1}}), seconds(2));
  return watch.mask();
}

TEST(CardWatchTest, KnowsTheNamesOfEachDriver) {
  for (const char* name :
       {"rx_xoff_packets", "tx_xoff_packets", "rx_priority3_xoff_packets",
        "tx_priority0_xoff_packets", "rx_flow_control_xoff_packets", "tx_flow_control_xoff_packets",
        "rx_pause_frames", "tx_pause_frames", "rx_pfc_frames", "tx_pfc_frames", "rx_pause_ctrl_phy",
        "tx_pause_ctrl_phy", "rx_prio7_pause", "tx_prio7_pause"}) {
    ASSERT_EQ(mask_after_rise_of(name), kCardPaused) << name;
    EXPECT_EQ(std::string(signal_of(name)->cause).starts_with("the switch"), name[0] == 'r');
  }
  for (const char* name : {"bw_in_allowance_exceeded", "bw_out_allowance_exceeded",
                           "pps_allowance_exceeded", "conntrack_allowance_exceeded"}) {
    EXPECT_EQ(mask_after_rise_of(name), kCardThrottled) << name;
  }
  for (const char* name : {"", "rx_good_packets", "rx_xon_packets", "rx_priorityX_xoff_packets",
                           "rx_prio3_pause_duration", "linklocal_allowance_exceeded",
                           "conntrack_allowance_available"}) {
    EXPECT_EQ(mask_after_rise_of(name), 0) << name;
  }
}

TEST(CardWatchTest, ATroubleLastsUntilItsCountersHaveStoodStillForTenSeconds) {
  CardWatch watch;
  watch.tick(card_with({{"bw_in_allowance_exceeded", 900}}), seconds(1));
  EXPECT_EQ(watch.mask(), 0) << "it may have counted these before the node started";
  watch.tick(card_with({{"bw_in_allowance_exceeded", 901}}), seconds(2));
  const auto last =
      card_with({{"bw_in_allowance_exceeded", 901}, {"bw_out_allowance_exceeded", 1}});
  watch.tick(last, seconds(5));
  watch.tick(last, seconds(14));
  ASSERT_EQ(watch.troubles().size(), 1u);
  EXPECT_EQ(watch.troubles()[0].since, seconds(2));
  EXPECT_EQ(describe(watch.troubles()[0]),
            "port 1: the cloud delays or drops packets above the machine's bandwidth limit "
            "(bw_out_allowance_exceeded of 0000:3b:00.0 rises); fix: send less, or use a machine "
            "type with more bandwidth");
  watch.tick(last, seconds(15));
  EXPECT_TRUE(watch.troubles().empty());
}

TEST(CardWatchTest, NeitherAResetNorANewCardIsARise) {
  CardWatch watch;
  watch.tick(card_with({{"rx_xoff_packets", 900}}), seconds(1));
  std::vector<CardReading> cards = card_with({{"rx_xoff_packets", 3}});
  cards.push_back({.port = 1, .device = "0000:3b:00.1", .counters = {{"rx_xoff_packets", 999}}});
  watch.tick(cards, seconds(2));
  EXPECT_EQ(watch.mask(), 0);
  ++cards[1].counters[0].value;
  watch.tick(cards, seconds(3));
  ASSERT_EQ(watch.troubles().size(), 1u);
  EXPECT_EQ(watch.troubles()[0].device, "0000:3b:00.1");
}

}  // namespace
}  // namespace ringroad::control
