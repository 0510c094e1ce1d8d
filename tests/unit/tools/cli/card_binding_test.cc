// The commands port bind and port unbind on planted machines: their steps, and their refusals.
#include "tools/ringroad/cards/card_binding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rte_version.h>

#include <string>

#include "drivers/host_traffic.h"
#include "tests/planted_cards.h"
#include "tests/temporary_directory.h"
#include "tools/ringroad/cards/card_list.h"
#include "tools/ringroad/cards/card_records.h"

namespace ringroad::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr char kCard[] = "0000:3b:00.0";

class CardBindingTest : public ::testing::Test {
 protected:
  CardBindingTest() {
    cards_.plant_card(kCard, "i40e", "eth0");
    cards_.plant_card("0000:3b:00.1", "i40e", "eth1");
    plant_routes("");
  }

  // Each line: interface, destination and mask, as the kernel prints them.
  void plant_routes(const std::string& rows) const {
    cards_.plant("/proc/net/route",
                 "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\n" + rows);
  }
  static std::string route(const std::string& interface, const std::string& destination,
                           const std::string& mask, const std::string& metric = "0") {
    return interface + "\t" + destination + "\t00000000\t0001\t0\t0\t" + metric + "\t" + mask +
           "\t0\n";
  }
  // This process, started by sudo, started by the shell of an SSH session.
  void plant_session(const std::string& client) const {
    cards_.plant("/proc/self/environ", std::string("HOME=/root\0", 11));
    cards_.plant("/proc/self/status", "Name:\tringroad\nPPid:\t77\n");
    cards_.plant("/proc/77/environ", std::string("HOME=/root\0SSH_CONNECTION=", 26) + client +
                                         std::string(" 50000 10.0.0.1 22\0", 19));
  }
  std::string refusal(const std::string& device) const {
    return std::string(plan_bind(device, false, cards_.root()).status().message());
  }

  void plant_without_iommu(const std::string& vendor, const std::string& device) const {
    const std::string folder = std::string("/sys/devices/pci0000:00/") + kCard;
    std::filesystem::remove_all(cards_.root() + folder + "/iommu_group");
    cards_.plant(folder + "/vendor", vendor + "\n");
    cards_.plant(folder + "/device", device + "\n");
  }

  const TemporaryDirectory directory_;
  const PlantedCards cards_{directory_.path()};
};

TEST_F(CardBindingTest, IsAskedOfDriverctl) {
  const auto bound = plan_bind("eth0", false, cards_.root());
  ASSERT_TRUE(bound.ok()) << bound.status();
  EXPECT_THAT(bound->command, ElementsAre("driverctl", "set-override", kCard, "vfio-pci"));
  cards_.plant_card(kCard, "vfio-pci", "");
  EXPECT_THAT(plan_bind(kCard, false, cards_.root())->command, IsEmpty());
  const auto unbound = plan_unbind(kCard, cards_.root());
  ASSERT_TRUE(unbound.ok()) << unbound.status();
  EXPECT_THAT(unbound->command, ElementsAre("driverctl", "unset-override", kCard));
  cards_.plant_card(kCard, "i40e", "");
  EXPECT_THAT(plan_unbind(kCard, cards_.root())->command, IsEmpty());
}

TEST_F(CardBindingTest, ACardBoundForOtherProgramsOfDpdkChangesOver) {
  cards_.plant_card(kCard, "uio_pci_generic", "");
  const auto bound = plan_bind(kCard, false, cards_.root());
  ASSERT_TRUE(bound.ok()) << bound.status();
  EXPECT_THAT(bound->command, ElementsAre("driverctl", "set-override", kCard, "vfio-pci"));
}

TEST_F(CardBindingTest, BifurcatedCardsStayAsTheyAre) {
  cards_.plant_card(kCard, "mlx5_core", "eth0");
  const auto bound = plan_bind(kCard, false, cards_.root());
  ASSERT_TRUE(bound.ok()) << bound.status();
  EXPECT_THAT(bound->command, IsEmpty());
  EXPECT_THAT(bound->text, HasSubstr("keeps its driver mlx5_core"));
  EXPECT_THAT(plan_unbind(kCard, cards_.root())->command, IsEmpty());
}

TEST_F(CardBindingTest, TheDefaultRouteIsKept) {
  plant_routes(route("eth0", "00000000", "00000000"));
  EXPECT_EQ(
      refusal("eth0"),
      "0000:3b:00.0 (eth0) carries the default route, which binding would cut; fix: another card, "
      "or --yes-cut-me-off");
  EXPECT_EQ(refusal("eth1"), "");
  EXPECT_TRUE(plan_bind("eth0", true, cards_.root()).ok());
}

TEST_F(CardBindingTest, ASpareCardMayHaveADefaultRouteWithAHigherMetric) {
  plant_routes(route("eth0", "00000000", "00000000", "100") +
               route("eth1", "00000000", "00000000", "200"));
  EXPECT_THAT(refusal("eth0"), HasSubstr("the default route"));
  EXPECT_EQ(refusal("eth1"), "");
}

TEST_F(CardBindingTest, TheDefaultRouteIsFoundUnderWhatLiesOnTheCard) {
  cards_.plant_link("/sys/class/net/bond0/lower_eth0", "../eth0");
  cards_.plant_link("/sys/class/net/vlan5/lower_bond0", "../bond0");
  plant_routes(route("vlan5", "00000000", "00000000"));
  EXPECT_THAT(refusal("eth0"), HasSubstr("the default route"));
  EXPECT_EQ(refusal("eth1"), "");
}

TEST_F(CardBindingTest, TheDefaultRouteIsFoundOnAVirtualFunctionOfTheCard) {
  cards_.plant_card("0000:3b:02.0", "iavf", "eth0v0");
  cards_.plant_link(std::string("/sys/devices/pci0000:00/") + kCard + "/virtfn0",
                    "../0000:3b:02.0");
  plant_routes(route("eth0v0", "00000000", "00000000"));
  EXPECT_THAT(refusal("eth0"), HasSubstr("0000:3b:00.0 (eth0, eth0v0) carries the default route"));
  EXPECT_EQ(refusal("eth1"), "");
}

TEST_F(CardBindingTest, TheDefaultRouteIsFoundUnderOpenVswitch) {
  cards_.plant_link("/sys/class/net/ovs-system/lower_eth0", "../eth0");
  plant_routes(route("br-ex", "00000000", "00000000"));
  EXPECT_THAT(refusal("eth0"), HasSubstr("the default route"));
  plant_routes(route("eth1", "00000000", "00000000"));
  EXPECT_EQ(refusal("eth0"), "");
}

TEST_F(CardBindingTest, TheDefaultRouteOfIpv6Too) {
  const std::string zeros(32, '0');
  const std::string everywhere = zeros + " 00 " + zeros + " 00 " + zeros;
  cards_.plant("/proc/net/ipv6_route", everywhere + " 00000400 00000001 00000000 00000003 eth0\n" +
                                           everywhere +
                                           " ffffffff 00000001 00000000 00200200 eth1\n");
  EXPECT_THAT(refusal("eth0"), HasSubstr("the default route"));
  EXPECT_EQ(refusal("eth1"), "") << "that route refuses packets";
}

// The client is 192.168.7.9; the closer one of two routes leads to it.
TEST_F(CardBindingTest, TheCallersSshSessionIsKept) {
  plant_routes(route("eth1", "0000A8C0", "0000FFFF") + route("eth0", "0007A8C0", "00FFFFFF"));
  EXPECT_EQ(refusal("eth0"), "") << "without a session";
  plant_session("192.168.7.9");
  EXPECT_THAT(refusal("eth0"), HasSubstr("carries your SSH session, which binding would cut"));
  EXPECT_EQ(refusal("eth1"), "");
  plant_session("192.168.8.9");
  EXPECT_EQ(refusal("eth0"), "");
  EXPECT_THAT(refusal("eth1"), HasSubstr("your SSH session"));
}

// Under systemd or tmux, only the kernel's table shows the session. Its client is 192.168.7.9.
TEST_F(CardBindingTest, AnyConnectionToSshdIsKept) {
  plant_routes(route("eth0", "0007A8C0", "00FFFFFF"));
  cards_.plant("/proc/net/tcp",
               " 0: 0107A8C0:0050 0907A8C0:C350 01\n 1: 0107A8C0:0016 0907A8C0:C351 06\n");
  EXPECT_EQ(refusal("eth0"), "") << "another port, and a closed session";
  cards_.plant("/proc/net/tcp", " 0: 0107A8C0:0016 0907A8C0:C350 01\n");
  EXPECT_THAT(refusal("eth0"), HasSubstr("carries an SSH session"));
  EXPECT_EQ(refusal("eth1"), "");
  cards_.plant("/proc/net/tcp", "");
  const std::string mapped = "0000000000000000FFFF0000";
  cards_.plant("/proc/net/tcp6",
               " 0: " + mapped + "0107A8C0:0016 " + mapped + "0907A8C0:C350 01\n");
  EXPECT_THAT(refusal("eth0"), HasSubstr("carries an SSH session"));
}

TEST_F(CardBindingTest, ANodeMayTakeASecondDefaultRouteAndASparePortOfASharedCard) {
  cards_.plant_card(kCard, "mlx4_core", "eth0");
  cards_.plant_card(kCard, "mlx4_core", "eth2");
  cards_.plant("/sys/class/net/eth2/dev_port", "1\n");
  const auto is_refused = [&](const std::string& name, CutOff which) {
    return find_cut_off(*find_card(name, cards_.root()), which, cards_.root()).has_value();
  };
  const std::string everywhere = "00000000";
  plant_routes(route("eth0", everywhere, everywhere));
  EXPECT_TRUE(is_refused("eth0", CutOff::kLockout));
  EXPECT_FALSE(is_refused("eth2", CutOff::kAny));
  plant_routes("eth0 00000000 00000000 0001 0 0 200 00000000\n" +
               route("eth1", everywhere, everywhere));
  plant_session("192.168.7.9");
  EXPECT_FALSE(is_refused("eth0", CutOff::kLockout));
  EXPECT_FALSE(is_refused("eth0", CutOff::kAny));
  const std::string zeros(32, '0');
  cards_.plant("/proc/net/ipv6_route", zeros + " 00 " + zeros + " 00 " + zeros +
                                           " 00000400 00000001 00000000 00000003 eth0\n");
  EXPECT_FALSE(is_refused("eth0", CutOff::kLockout));
  EXPECT_TRUE(is_refused("eth0", CutOff::kAny));
}

TEST_F(CardBindingTest, WithoutAnIommuNothingIsBound) {
  std::filesystem::remove_all(cards_.root() + "/sys/devices/pci0000:00/" + kCard + "/iommu_group");
  EXPECT_THAT(refusal(kCard), HasSubstr("has no IOMMU group"));
  cards_.plant("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "N\n");
  EXPECT_THAT(refusal(kCard), HasSubstr("sudo ringroad port bind --no-iommu"));
  cards_.plant("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "Y\n");
  EXPECT_EQ(refusal(kCard), "") << "the operator allows it";
}

TEST_F(CardBindingTest, NamesWhatElseIsInTheIommuGroup) {
  cards_.plant_neighbour(kCard, "0000:3b:00.1");
  const auto bound = plan_bind(kCard, false, cards_.root());
  ASSERT_TRUE(bound.ok()) << bound.status();
  EXPECT_THAT(bound->text, HasSubstr("; but 0000:3b:00.1 (i40e) is in its IOMMU group"));
  EXPECT_THAT(bound->text, HasSubstr("fix: sudo ringroad port bind 0000:3b:00.1"));
  cards_.plant_card("0000:3b:00.1", "vfio-pci", "");
  EXPECT_THAT(plan_bind(kCard, false, cards_.root())->text, Not(HasSubstr("IOMMU group")));
}

TEST_F(CardBindingTest, AGuestThatHasNoIommuGetsUio) {
  std::filesystem::remove_all(cards_.root() + "/sys/devices/pci0000:00/" + kCard + "/iommu_group");
  const auto to_uio = ElementsAre("driverctl", "set-override", kCard, "uio_pci_generic");
  EXPECT_THAT(plan_bind(kCard, false, cards_.root(), WithoutIommu::kAllowed)->command, to_uio);
  cards_.plant("/proc/cpuinfo", "flags\t: fpu hypervisor avx2\n");
  EXPECT_THAT(plan_bind(kCard, false, cards_.root())->command, to_uio);
  cards_.plant("/sys/firmware/acpi/tables/DMAR", "");
  EXPECT_THAT(refusal(kCard), HasSubstr("intel_iommu=on")) << "this one has it turned off";
}

TEST_F(CardBindingTest, AnXxv710WithoutAnIommuIsBoundOnlyToIgbUio) {
  plant_without_iommu("0x8086", "0x158b");
  const auto bind = [&] { return plan_bind(kCard, false, cards_.root(), WithoutIommu::kAllowed); };
  EXPECT_FALSE(bind().ok());
  EXPECT_THAT(refusal(kCard), HasSubstr("uio_pci_generic refuses 0000:3b:00.0"));
  EXPECT_THAT(refusal(kCard), testing::AllOf(HasSubstr("intel_iommu=on"), HasSubstr("igb_uio")));
  EXPECT_THAT(refusal(kCard), Not(HasSubstr("--no-iommu"))) << "that would not help";
  cards_.plant("/sys/module/igb_uio/refcnt", "0\n");
  EXPECT_THAT(refusal(kCard), HasSubstr("--no-iommu"));
  EXPECT_THAT(bind().value().command, ElementsAre("driverctl", "set-override", kCard, "igb_uio"));
  plant_without_iommu("0x8086", "0x10fb");
  EXPECT_EQ(bind().value().driver, "uio_pci_generic") << "an 82599 does not need it";
}

TEST_F(CardBindingTest, UioIsRefusedWhereNoSettingOfThePortCouldHelp) {
  cards_.plant("/proc/cpuinfo", "flags\t: fpu hypervisor avx2\n");
  plant_without_iommu("0x1d0f", "0xec20");
  EXPECT_EQ(refusal(kCard).contains("(ena) gets no interrupts"),
            RTE_VERSION < RTE_VERSION_NUM(24, 11, 0, 0));
  cards_.plant("/sys/module/igb_uio/refcnt", "0\n");
  EXPECT_EQ(plan_bind(kCard, false, cards_.root()).value().driver, "igb_uio");
  cards_.plant("/sys/kernel/security/lockdown", "none [integrity] confidentiality\n");
  EXPECT_THAT(refusal(kCard), HasSubstr("Secure Boot"));
}

TEST_F(CardBindingTest, AnInterfaceNamesItsCardUntilThatIsUnbound) {
  const std::string drop_in =
      cards_.root() + "/etc/systemd/system/driverctl@pci-" + kCard + ".service.d/ringroad.conf";
  ASSERT_EQ(record_binding(*plan_bind("eth0", false, cards_.root()), cards_.root()),
            absl::OkStatus());
  EXPECT_TRUE(std::filesystem::exists(drop_in));
  std::filesystem::remove(cards_.root() + "/sys/class/net/eth0");
  cards_.plant_card(kCard, "vfio-pci", "");
  ASSERT_EQ(find_card("eth0", cards_.root()).value_or(Card{}).address, kCard);
  ASSERT_EQ(record_binding(*plan_unbind("eth0", cards_.root()), cards_.root()), absl::OkStatus());
  EXPECT_FALSE(find_card("eth0", cards_.root()).ok());
  EXPECT_FALSE(std::filesystem::exists(drop_in));
}

TEST_F(CardBindingTest, TheListSaysWhichCardsCanBeBound) {
  const std::string folder = std::string("/sys/devices/pci0000:00/") + kCard;
  cards_.plant(folder + "/numa_node", "1\n");
  cards_.plant("/sys/kernel/iommu_groups/31/type", "");
  cards_.plant_link(folder + "/iommu_group", "../../../kernel/iommu_groups/31");
  cards_.plant(std::string("/run/udev/data/+pci:") + kCard, "E:ID_MODEL_FROM_DATABASE=X710\n");
  cards_.plant("/sys/devices/pci0000:00/0000:3b:00.1/vendor", "0x8086\n");
  cards_.plant("/sys/devices/pci0000:00/0000:3b:00.1/device", "0x1572\n");
  plant_routes(route("eth1", "00000000", "00000000"));
  EXPECT_THAT(card_list_text(card_list(cards_.root()), {}),
              testing::StartsWith("ADDRESS       MODEL      INTERFACE  DRIVER  NUMA  IOMMU  BIND\n"
                                  "0000:3b:00.0  X710       eth0       i40e       1     31  yes\n"
                                  "0000:3b:00.1  8086:1572  eth1       i40e       -      -  no\n"
                                  "! 0000:3b:00.1 (eth1) carries the default route"));
}

}  // namespace
}  // namespace ringroad::cli
