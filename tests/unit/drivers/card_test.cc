// Which card a name means, and whether DPDK may drive it, on planted machines.
#include "drivers/card.h"

#include <gtest/gtest.h>

#include "tests/planted_cards.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

class CardTest : public ::testing::Test {
 protected:
  CardTest() {
    cards_.plant_card("0000:3b:00.0", "i40e", "eth0");
    cards_.plant_card("0000:3b:00.1", "vfio-pci", "");
    cards_.plant_card("0000:5e:00.0", "mlx5_core", "eth1");
    cards_.plant_card("0000:5e:00.1", "", "");
  }
  Card card(const std::string& device) const {
    const auto found = find_card(device, cards_.root());
    EXPECT_TRUE(found.ok()) << found.status();
    return found.value_or(Card{});
  }

  const TemporaryDirectory directory_;
  const PlantedCards cards_{directory_.path()};
};

TEST_F(CardTest, IsFoundByItsAddressAndByItsInterface) {
  for (const char* name : {"0000:3b:00.0", "3b:00.0", "0000:3B:00.0", "eth0"}) {
    EXPECT_EQ(card(name).address, "0000:3b:00.0") << name;
    EXPECT_EQ(card(name).driver, "i40e") << name;
    EXPECT_EQ(card(name).interfaces, std::vector<std::string>{"eth0"}) << name;
    EXPECT_TRUE(card(name).has_iommu) << name;
  }
}

// As of mlx4: two interfaces behind one address.
TEST_F(CardTest, OneOfSeveralPortsIsMeantByItsInterfaceOrItsNumber) {
  cards_.plant_card("0000:5e:00.0", "mlx4_core", "eth2");
  cards_.plant("/sys/class/net/eth2/dev_port", "1\n");
  EXPECT_EQ(card("eth1").port, 0u);
  EXPECT_EQ(card("eth2").port, 1u);
  EXPECT_EQ(card("eth2").interface, "eth2");
  EXPECT_EQ(card("5e:00.0").port, 0u);
  EXPECT_EQ(card("5e:00.0@1").port, 1u);
  EXPECT_EQ(card("5e:00.0@1").address, "0000:5e:00.0");
  for (const char* name : {"5e:00.0@", "5e:00.0@x", "5e:00.0@1x", "eth1@1", "@1"}) {
    EXPECT_FALSE(find_card(name, cards_.root()).ok()) << name;
  }
}

TEST_F(CardTest, TakesPhysicalAddressesWhereNobodyTranslates) {
  EXPECT_FALSE(card("3b:00.1").takes_physical_addresses());
  EXPECT_FALSE(card("5e:00.0").takes_physical_addresses());
  cards_.plant_card("0000:3b:00.0", "uio_pci_generic", "");
  EXPECT_TRUE(card("3b:00.0").takes_physical_addresses());
  // The group that vfio makes for a card in no-IOMMU mode.
  cards_.plant("/sys/devices/pci0000:00/0000:3b:00.1/iommu_group/name", "vfio-noiommu\n");
  EXPECT_TRUE(card("3b:00.1").takes_physical_addresses());
  EXPECT_FALSE(card("3b:00.1").has_iommu);
  EXPECT_TRUE(card("3b:00.1").may_lack_iommu);
}

TEST_F(CardTest, IsHeldBackByDriversOfItsIommuGroup) {
  for (const char* other : {"0000:3b:00.0", "0000:3b:00.2", "0000:3b:00.3", "0000:3b:00.4"}) {
    cards_.plant_neighbour("0000:3b:00.1", other);
  }
  cards_.plant_card("0000:3b:00.2", "pcieport", "");
  cards_.plant_card("0000:3b:00.3", "", "");
  cards_.plant_card("0000:3b:00.4", "snd_hda_intel", "");
  cards_.plant("/sys/devices/pci0000:00/0000:3b:00.4/class", "0x040300\n");
  const std::vector<Card::GroupBlocker> group_blockers = card("3b:00.1").group_blockers;
  ASSERT_EQ(group_blockers.size(), 2u);
  EXPECT_EQ(group_blockers[0].name, "0000:3b:00.0 (i40e)");
  EXPECT_EQ(group_blockers[0].mend, "sudo ringroad port bind 0000:3b:00.0");
  EXPECT_EQ(group_blockers[1].mend, "sudo driverctl set-override 0000:3b:00.4 vfio-pci");
}

TEST_F(CardTest, IsFoundUnderADeviceOfItsOwn) {
  cards_.plant_card("0000:00:03.0", "virtio-pci", "");
  cards_.plant_link("/sys/devices/pci0000:00/0000:00:03.0/virtio0/net/ens3/device",
                    "../../../virtio0");
  cards_.plant_link("/sys/class/net/ens3",
                    "../../devices/pci0000:00/0000:00:03.0/virtio0/net/ens3");
  EXPECT_EQ(card("ens3").address, "0000:00:03.0");
}

TEST_F(CardTest, WhatIsNoneIsSaidWithWhatThereIs) {
  cards_.plant("/sys/class/net/lo/mtu", "65536");
  for (const char* name : {"lo", "eth7", "0000:99:00.0", "..", "../eth0", ""}) {
    const auto found = find_card(name, cards_.root());
    ASSERT_FALSE(found.ok()) << name;
    EXPECT_EQ(std::string(found.status().message()),
              "\"" + std::string(name) +
                  "\" is no network card of this machine; name a PCI address (lspci -D), or an "
                  "interface on a card (eth0, eth1)");
  }
  const TemporaryDirectory bare;
  const std::string text(find_card("eth0", bare.path()).status().message());
  EXPECT_TRUE(text.ends_with("(there is none)")) << text;
}

TEST_F(CardTest, ADiskIsNoCard) {
  const std::string address = "0000:01:00.0";
  cards_.plant_card(address, "nvme", "");
  cards_.plant("/sys/devices/pci0000:00/" + address + "/class", "0x010802\n");
  EXPECT_FALSE(find_card(address, cards_.root()).ok());
  cards_.plant_card("0000:02:00.0", "vfio-pci", "");
  cards_.plant("/sys/devices/pci0000:00/0000:02:00.0/class", "0xff0000\n");
  EXPECT_TRUE(find_card("0000:02:00.0", cards_.root()).ok()) << "somebody has given it to DPDK";
}

TEST_F(CardTest, IsAsFastAsItsInterfaceAndNoFasterThanItsLinkToTheMachine) {
  const auto gigabits = [this](const std::string& device) {
    return card_speed_max(card(device), cards_.root()) / 1'000'000'000;
  };
  const auto plant_link = [this](const std::string& speed, const std::string& width) {
    const std::string folder = "/sys/devices/pci0000:00/0000:3b:00.1";
    cards_.plant(folder + "/current_link_speed", speed + "\n");
    cards_.plant(folder + "/current_link_width", width + "\n");
  };
  EXPECT_EQ(gigabits("3b:00.1"), 0u) << "the kernel tells nothing";
  plant_link("5.0 GT/s PCIe", "8");
  EXPECT_EQ(gigabits("3b:00.1"), 25u);
  plant_link("8.0 GT/s PCIe", "16");
  EXPECT_EQ(gigabits("3b:00.1"), 100u);
  plant_link("Unknown", "0");
  EXPECT_EQ(gigabits("3b:00.1"), 0u);
  cards_.plant("/sys/class/net/eth1/speed", "50000\n");
  EXPECT_EQ(card_speed(card("eth1"), cards_.root()), 50'000'000'000u);
  EXPECT_EQ(card_speed(card("3b:00.1"), cards_.root()), 0u);
}

TEST_F(CardTest, BifurcatedDriversAreNeverCalledWronglyBound) {
  EXPECT_TRUE(check_binding(card("eth1")).ok());
  EXPECT_TRUE(card("eth1").is_bifurcated());
  EXPECT_TRUE(check_binding(card("3b:00.1")).ok());
  EXPECT_FALSE(card("3b:00.1").is_bifurcated());
  EXPECT_EQ(std::string(check_binding(card("eth0")).message()),
            "0000:3b:00.0 is bound to the kernel's driver i40e, and DPDK cannot drive it; fix: "
            "sudo ringroad port bind 0000:3b:00.0");
  EXPECT_EQ(std::string(check_binding(card("5e:00.1")).message()),
            "0000:5e:00.1 is bound to no driver, and DPDK cannot drive it; fix: sudo ringroad "
            "port bind 0000:5e:00.1");
}

TEST_F(CardTest, ASyntheticInterfaceOfHyperVIsRefusedByName) {
  cards_.plant_link("/sys/class/net/eth7/device/driver", "../../bus/vmbus/drivers/hv_netvsc");
  const std::string text(find_card("eth7", cards_.root()).status().message());
  EXPECT_NE(text.find("(netvsc), which ports of kind nic do not support"), text.npos) << text;
}

}  // namespace
}  // namespace ringroad
