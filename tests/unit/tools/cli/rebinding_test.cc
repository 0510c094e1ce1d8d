// Binding bonds, and undoing a bind that fails, on a planted machine whose driverctl and ip only
// change its files.
#include "tools/ringroad/cards/rebinding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <set>
#include <string>

#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tests/planted_cards.h"
#include "tests/temporary_directory.h"
#include "tools/ringroad/cards/card_list.h"

namespace ringroad::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr char kFirst[] = "0000:3b:00.0", kSecond[] = "0000:3b:00.1";
constexpr char kFlush[] = "ip address flush dev bond0 scope global";

class RebindingTest : public ::testing::Test {
 protected:
  RebindingTest() {
    for (const auto& [address, interface] : interfaces_)
      cards_.plant_card(address, "i40e", interface);
  }
  void plant_bond(const std::string& mode = "802.3ad 4") const {
    cards_.plant_bond("bond0", mode, {"eth0", "eth1"});
  }
  const std::string& root() const { return cards_.root(); }
  void remove(const std::string& path) const { std::filesystem::remove_all(root() + path); }

  absl::Status run(const CommandLine& command) {
    calls_.push_back(join(command, " "));
    if (command[0] == "driverctl") return run_driverctl(command);
    if (command.back() == "nomaster") remove(cat("/sys/class/net/", command[4], "/master"));
    return absl::OkStatus();
  }
  absl::Status run_driverctl(const CommandLine& command) const {
    const std::string &address = command[2], &interface = interfaces_.at(address);
    remove(cat("/sys/devices/pci0000:00/", address, "/driver"));
    remove(cat("/sys/devices/pci0000:00/", address, "/net"));
    remove("/sys/class/net/" + interface);
    if (refused_.contains(calls_.back())) return absl::FailedPreconditionError("driverctl failed");
    const bool is_set = command[1] == "set-override";
    cards_.plant_card(address, is_set ? command[3] : "i40e", is_set ? "" : interface);
    return absl::OkStatus();
  }
  // The error, if any.
  std::string apply(const auto& binding) {
    calls_.clear();
    const RunCommand runner = [this](const CommandLine& command) { return run(command); };
    return std::string(rebind(binding, runner, root()).message());
  }

  KernelBond bond() const { return find_bond("bond0", root()).value_or(KernelBond{}); }
  std::string bind_bond() { return apply(plan_bond_bind(bond(), false, root()).value()); }
  std::string unbind_bond() { return apply(plan_bond_unbind(bond(), root())); }
  std::string refusal() const {
    return std::string(plan_bond_bind(bond(), false, root()).status().message());
  }
  std::string driver_of(const std::string& address) const {
    return find_card(address, root())->driver;
  }
  std::vector<std::string> records() const {
    std::vector<std::string> names = names_in(root() + kCardNamesFolder);
    names.append_range(names_in(root() + "/etc/systemd/system"));
    return names;
  }

  const TemporaryDirectory directory_;
  const PlantedCards cards_{directory_.path()};
  const std::map<std::string, std::string> interfaces_ = {{kFirst, "eth0"}, {kSecond, "eth1"}};
  std::set<std::string> refused_;  // commands that leave their card without a driver
  std::vector<std::string> calls_;
};

TEST_F(RebindingTest, ACardThatItsNewDriverRefusesGoesBackToTheKernel) {
  refused_ = {"driverctl set-override 0000:3b:00.0 vfio-pci"};
  EXPECT_EQ(apply(*plan_bind("eth0", false, root())),
            "driverctl failed; 0000:3b:00.0 is as it was before");
  EXPECT_EQ(driver_of(kFirst), "i40e");
  EXPECT_THAT(records(), IsEmpty());
}

TEST_F(RebindingTest, ACardOfAnotherDpdkDriverGoesBackToThat) {
  cards_.plant_card(kFirst, "igb_uio", "");
  refused_ = {"driverctl set-override 0000:3b:00.0 vfio-pci"};
  EXPECT_THAT(apply(*plan_bind(kFirst, false, root())), HasSubstr("as it was before"));
  EXPECT_EQ(driver_of(kFirst), "igb_uio");
}

TEST_F(RebindingTest, AnUndoThatFailsIsNamed) {
  refused_ = {"driverctl set-override 0000:3b:00.0 vfio-pci",
              "driverctl unset-override 0000:3b:00.0"};
  EXPECT_THAT(apply(*plan_bind("eth0", false, root())),
              HasSubstr("back failed too (driverctl failed); fix: sudo ringroad port unbind"));
}

TEST_F(RebindingTest, ABondGoesToDpdkAndBack) {
  plant_bond();
  ASSERT_EQ(bind_bond(), "");
  EXPECT_THAT(calls_, ElementsAre("ip link set dev eth0 nomaster", "ip link set dev eth1 nomaster",
                                  "driverctl set-override 0000:3b:00.0 vfio-pci",
                                  "driverctl set-override 0000:3b:00.1 vfio-pci", kFlush));
  cards_.plant_bond("bond0", "802.3ad 4", {});
  cards_.plant("/sys/class/net/bond0/address", "02:00:00:00:00:99\n");
  EXPECT_THAT(bond().members, ElementsAre(kFirst, kSecond));
  EXPECT_TRUE(plan_bond_bind(bond(), false, root())->is_done());
  ASSERT_EQ(unbind_bond(), "");
  EXPECT_THAT(calls_, ElementsAre("driverctl unset-override 0000:3b:00.0",
                                  "driverctl unset-override 0000:3b:00.1", "udevadm settle",
                                  "ip link set dev eth0 down", "ip link set dev eth0 master bond0",
                                  "ip link set dev eth1 down", "ip link set dev eth1 master bond0",
                                  "ip link set dev bond0 address 52:54:00:00:00:01 up"));
  EXPECT_THAT(records(), IsEmpty());
  EXPECT_EQ(unbind_bond(), "");
  EXPECT_THAT(calls_, IsEmpty());
}

TEST_F(RebindingTest, ABondThatARebootHasRemovedIsMadeAgain) {
  plant_bond();
  ASSERT_EQ(bind_bond(), "");
  remove("/sys/class/net/bond0");
  ASSERT_EQ(list_bonds(root()).size(), 1u);
  ASSERT_EQ(unbind_bond(), "");
  EXPECT_THAT(calls_, testing::Contains("ip link add name bond0 mtu 9000 type bond mode 802.3ad "
                                        "miimon 100 lacp_rate fast"));
}

TEST_F(RebindingTest, ABondWhoseSecondMemberFailsIsGivenBackWithItsAddresses) {
  plant_bond();
  refused_ = {"driverctl set-override 0000:3b:00.1 vfio-pci"};
  EXPECT_THAT(bind_bond(), testing::EndsWith("bond0 is as it was before"));
  EXPECT_EQ(driver_of(kFirst) + driver_of(kSecond), "i40ei40e");
  EXPECT_THAT(calls_, testing::IsSupersetOf({"ip link set dev eth0 master bond0",
                                             "ip link set dev eth1 master bond0"}));
  EXPECT_THAT(calls_, Not(testing::Contains(kFlush)));
  EXPECT_THAT(records(), IsEmpty());
}

TEST_F(RebindingTest, MembersThatKeepTheirDriverLeaveTheBondAgainAfterAReboot) {
  for (const auto& [address, interface] : interfaces_)
    cards_.plant_card(address, "mlx5_core", interface);
  for (int boot = 0; boot < 2; ++boot) {
    plant_bond();
    EXPECT_EQ(find_member_fault(*find_card(kFirst, root()), root()).value_or(CardFault{}).cause,
              "0000:3b:00.0 is still a member of the kernel's bond bond0");
    ASSERT_EQ(bind_bond(), "");
    EXPECT_THAT(calls_,
                ElementsAre("ip link set dev eth0 nomaster", "ip link set dev eth0 up",
                            "ip link set dev eth1 nomaster", "ip link set dev eth1 up", kFlush));
    EXPECT_FALSE(find_member_fault(*find_card(kFirst, root()), root()));
  }
  const std::string drop_in = "/etc/systemd/system/ringroad-dataplane@.service.d/bond-bond0.conf";
  EXPECT_THAT(read_file(root() + drop_in, 4'096).value_or(""),
              testing::ContainsRegex("\nExecStartPre=-[+]\"/.+\" port bind bond0\n"));
}

TEST_F(RebindingTest, ABondThatCannotWorkIsRefused) {
  plant_bond("active-backup 1");
  EXPECT_THAT(refusal(), HasSubstr("bond0 has the mode active-backup, and a port of kind nic "
                                   "supports only 802.3ad (LACP); fix: use a udp port on bond0"));
  EXPECT_TRUE(plan_bind("eth0", false, root()).ok()) << "its switch port expects no LACP";
  cards_.plant_bond("bond0", "802.3ad 4", {});
  EXPECT_THAT(refusal(), HasSubstr("bond0 has no members"));
  cards_.plant_bond("bond0", "802.3ad 4", {"eth0", "veth7"});
  EXPECT_THAT(refusal(), HasSubstr("veth7, a member of bond0, is not on a PCI card"));
  plant_bond();
  remove(cat("/sys/devices/pci0000:00/", kSecond, "/iommu_group"));
  EXPECT_THAT(refusal(), HasSubstr("0000:3b:00.1 has no IOMMU group"));
  EXPECT_THAT(refusal(), HasSubstr("port bind --no-iommu bond0"));
  cards_.plant("/proc/net/route", "bond0 00000000 00000000 0001 0 0 0 00000000\n");
  EXPECT_THAT(refusal(), HasSubstr("bond0 carries the default route, which binding would cut"));
}

TEST_F(RebindingTest, AMemberIsNotBoundAlone) {
  plant_bond();
  EXPECT_THAT(std::string(plan_bind("eth1", false, root()).status().message()),
              HasSubstr("0000:3b:00.1 is a member of bond0"));
  EXPECT_THAT(std::string(find_card("bond0", root()).status().message()),
              HasSubstr("is a bond; list its cards in the port's members"));
}

TEST_F(RebindingTest, TheListShowsBondsAndMembersMayShareAnIommuGroup) {
  plant_bond();
  cards_.plant_neighbour(kFirst, kSecond);
  EXPECT_THAT(
      card_list_text(card_list(root()), {}),
      testing::EndsWith("\nBOND   MODE     MAC                MEMBERS                    BIND\n"
                        "bond0  802.3ad  52:54:00:00:00:01  0000:3b:00.0,0000:3b:00.1  yes\n"));
  ASSERT_EQ(bind_bond(), "");
  EXPECT_THAT(card_list_text(card_list(root()), {}), testing::EndsWith("0000:3b:00.1  done\n"));
}

}  // namespace
}  // namespace ringroad::cli
