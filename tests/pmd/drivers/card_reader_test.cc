// The firmware version and the extended statistics of cards, from drivers that tests script.
#include "drivers/card_reader.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "tests/pmd/drivers/device_fixture.h"

namespace ringroad {
namespace {

using Counters = std::vector<CardCounter>;

class ScriptedCards : public testing::Test {
 protected:
  struct Driver {
    const char* name = "net_i40e";
    std::string firmware;  // empty: it reports none
    Counters counters;
    Counters of_kernel;  // of its interface; empty: it has none
    int error = 0;
    unsigned reads = 0, firmware_reads = 0;
  };

  ScriptedCards() {
    drivers_.clear();
    calls_.get_info = [](std::uint16_t id, rte_eth_dev_info* info) {
      if (!drivers_.contains(id)) return -ENODEV;
      info->driver_name = drivers_[id].name;
      info->if_index = drivers_[id].of_kernel.empty() ? 0 : 100 + id;
      return 0;
    };
    calls_.get_name = [](std::uint16_t id, char* name) {
      std::snprintf(name, RTE_ETH_NAME_MAX_LEN, "0000:3b:00.%u", id);
      return 0;
    };
    calls_.get_firmware = [](std::uint16_t id, char* version, std::size_t size) {
      ++drivers_[id].firmware_reads;
      std::snprintf(version, size, "%s", drivers_[id].firmware.c_str());
      return drivers_[id].firmware.empty() ? -ENOTSUP : 0;
    };
    calls_.get_counter_names = [](std::uint16_t id, rte_eth_xstat_name* names, unsigned size) {
      const Counters& counters = drivers_[id].counters;
      for (unsigned i = 0; i < size; ++i) counters[i].name.copy(names[i].name, sizeof names->name);
      return static_cast<int>(counters.size());
    };
    calls_.get_counters = [](std::uint16_t id, rte_eth_xstat* values, unsigned size) {
      Driver& driver = drivers_[id];
      ++driver.reads;
      for (unsigned i = 0; i < size; ++i) values[i] = {i, driver.counters[i].value};
      return driver.error != 0 ? driver.error : static_cast<int>(size);
    };
    calls_.get_interface_counters = [](unsigned index) { return drivers_[index - 100].of_kernel; };
  }

  std::vector<CardReading> read(Nanos now, const std::vector<std::uint16_t>& devices = {0}) {
    reader_.maybe_read(calls_, devices, now);
    std::vector<CardReading> cards;
    reader_.add_to(cards);
    return cards;
  }

  static inline std::map<unsigned, Driver> drivers_;
  DeviceCalls calls_;
  CardReader reader_;
};

TEST_F(ScriptedCards, EachCardOfAPortShowsItsFirmwareAndItsCountersThatAreNotZero) {
  drivers_[0] = {.firmware = "9.20 0x8000d95e", .counters = {{"rx_errors", 0}, {"tx_errors", 7}}};
  drivers_[1] = {.name = "net_ena", .counters = {{"wd_expired", 1}}};
  const std::vector<CardReading> expected = {
      {0, "0000:3b:00.0", "net_i40e", "9.20 0x8000d95e", {{"tx_errors", 7}}},
      {0, "0000:3b:00.1", "net_ena", "", {{"wd_expired", 1}}}};
  EXPECT_EQ(read({}, {0, 5, 1}), expected) << "device 5 is gone";
}

TEST_F(ScriptedCards, CountersAreReadOnceASecondAndTheFirmwareOnce) {
  drivers_[0].counters = {{"rx_errors", 1}};
  for (int tenth = 0; tenth < 30; ++tenth) read(milliseconds(100) * tenth);
  EXPECT_EQ(drivers_[0].reads, 3u);
  EXPECT_EQ(drivers_[0].firmware_reads, 1u);
}

TEST_F(ScriptedCards, AFailedReadKeepsTheEarlierValues) {
  drivers_[0].counters = {{"rx_xoff_packets", 5}};
  read({});
  drivers_[0].counters = {{"rx_xoff_packets", 0}};
  drivers_[0].error = -EIO;
  EXPECT_EQ(read(seconds(1)).at(0).counters, (Counters{{"rx_xoff_packets", 5}}));
}

TEST_F(ScriptedCards, TooManyCountersCostThoseOfQueuesFirstAndNeverASignal) {
  Counters& counters = drivers_[0].counters;
  for (int i = 0; i < 200; ++i) counters.push_back({absl::StrCat("rx_q", i, "_bytes"), 1});
  counters.push_back({"rx_crc_errors", 2});
  counters.push_back({"pps_allowance_exceeded", 3});
  const CardReading card = read({}).at(0);
  ASSERT_EQ(card.counters.size(), 128u);
  EXPECT_EQ(card.omitted, 74u);
  EXPECT_EQ(card.counters[0].name, "pps_allowance_exceeded");
  EXPECT_EQ(card.counters[1].name, "rx_crc_errors");
}

TEST_F(ScriptedCards, TextsArePrintableAndBoundedAndNoNameComesTwice) {
  drivers_[0] = {.firmware = "1\x1b[2J\n\xff" + std::string(100, 'x'),
                 .counters = {{"a\x01", 1}, {"a\x02", 2}, {std::string(64, 'n'), 3}}};
  const CardReading card = read({}).at(0);
  EXPECT_EQ(card.firmware, "1?[2J??" + std::string(56, 'x'));
  EXPECT_EQ(card.counters, (Counters{{"a?", 1}, {std::string(63, 'n'), 3}}));
}

TEST_F(ScriptedCards, PauseFramesOfMlx5ComeFromItsKernelInterface) {
  drivers_[0] = {.name = "mlx5_pci",
                 .counters = {{"rx_phy_packets", 9}},
                 .of_kernel = {{"rx_packets", 1}, {"rx_pause_ctrl_phy", 4}}};
  EXPECT_EQ(read({}).at(0).counters, (Counters{{"rx_pause_ctrl_phy", 4}, {"rx_phy_packets", 9}}));
}

TEST_F(ScriptedCards, VhostIsNotAskedBecauseItsDriverCannotAnswerWithoutAPeer) {
  drivers_[0].name = "net_vhost";
  EXPECT_TRUE(read({}).empty());
  EXPECT_EQ(drivers_[0].reads, 0u);
}

using CardPort = DeviceTest;

TEST_F(CardPort, ItsThreadReadsTheCardAndAgainAfterAReset) {
  ASSERT_TRUE(start({}).ok());
  std::vector<CardReading> cards;
  const auto has_firmware = [&](const char* version) {
    cards.clear();
    port_->add_cards(cards);
    return cards.size() == 1 && cards[0].firmware == version;
  };
  ASSERT_TRUE(eventually([&] { return has_firmware("1.0"); }));
  device_->missed = 5;
  device_->report_event(RTE_ETH_EVENT_INTR_RESET);
  ASSERT_TRUE(eventually([&] { return has_firmware("1.1"); }));
  EXPECT_EQ(cards[0].counters, (Counters{{"rx_missed_errors", 5}}));
  EXPECT_EQ(device_->questions_by_lcore, 0u);
}

}  // namespace
}  // namespace ringroad
