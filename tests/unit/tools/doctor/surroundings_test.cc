// The port, sockets, disks and what was left behind, each well once and then with its fault
// planted.
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <cstring>
#include <utility>
#include <vector>

#include "control/state/restart_commands.h"
#include "dataplane/base/check.h"
#include "dataplane/system/unix_socket.h"
#include "planted_machine.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {
namespace {

using Doctor = PlantedMachine;
using enum Severity;

TEST_F(Doctor, LooksAtTheInterfaceAPortStandsOn) {
  expect("port 0", kOk, "eth9 is up, driver i40e");
  plant("/sys/class/net/eth9/carrier", "0");
  expect("port 0", kWrong, "has no carrier", "ip link show eth9");
  plant("/sys/class/net/eth9/flags", "0x1002");
  expect("port 0", kWrong, "eth9 is down", "sudo ip link set dev eth9 up");
  config().ports[0].interface = "eth8";
  expect("port 0", kWrong, "no interface is named \"eth8\" (there are: eth9)", "ip link show");
}

TEST_F(Doctor, WarnsOfAPortOnAnotherNumaNodeThanItsLoop) {
  config().cpu.io = {1};
  expect("port 0", kOk, "eth9 is up");
  plant("/sys/class/net/eth9/device/numa_node", "1");
  expect("port 0", kWarning, "eth9 is on NUMA node 1, its loop's CPU 1 on node 0",
         "name CPUs of node 1 in /cpu/io: 2-3,6-7");
  plant("/sys/class/net/eth9/device/numa_node", "-1");
  expect("port 0", kOk, "eth9 is up");
}

TEST_F(Doctor, ComparesMtus) {
  expect("MTU", kOk, "MTU 1500, eth9 carries 1500");
  config().ports[0].mtu = 9'000;
  expect("MTU", kWrong, "MTU 9000 is configured, eth9 carries 1500",
         "sudo ip link set dev eth9 mtu 9000");
}

TEST_F(Doctor, ComparesTheMtusOfWhatAnInterfaceBelongsToAndLiesOn) {
  plant("/sys/class/net/br0/mtu", "1400");
  plant_link("/sys/class/net/eth9/master", "../br0");
  expect("MTU", kWrong, "MTU 1500 is configured, br0 carries 1400", "dev br0 mtu 1500");
  plant("/sys/class/net/br0/mtu", "1500");
  plant("/sys/class/net/bond0/mtu", "1280");
  plant_link("/sys/class/net/eth9/lower_bond0", "../bond0");
  expect("MTU", kWrong, "MTU 1500 is configured, bond0 carries 1280", "dev bond0 mtu 1500");
  plant("/sys/class/net/bond0/mtu", "9000");
  expect("MTU", kOk, "eth9 carries 1500, br0 carries 1500, bond0 carries 9000");
}

TEST_F(Doctor, LooksForTheOtherEndOfAMemif) {
  PortConfig& port = config().ports[0];
  port = {.kind = PortKind::kMemif, .socket = "/run/ringroad/fabric.sock"};
  expect("port 0", kWarning, "nobody serves /run/ringroad/fabric.sock",
         "ringroad-fabric run --socket /run/ringroad/fabric.sock");
  plant_listeners({{"/run/ringroad/fabric.sock", "42"}});
  expect("port 0", kOk, "/run/ringroad/fabric.sock is served");
  port.role = MemifRole::kMaster;
  port.socket = "/srv/new/memif.sock";
  expect("port 0", kOk, "memif master, /srv/new/memif.sock is free");
  port.buffer_bytes = 2'048;
  expect("MTU", kWarning, "takes several buffers of 2048 bytes", "/ports/0/buffer_bytes");
  port.buffer_bytes = 0;
  expect("MTU", kOk, "MTU 9000");
}

TEST_F(Doctor, WantsTheTunDeviceForATap) {
  config().ports[0] = {.kind = PortKind::kTap, .mtu = 1'500, .interface = "rr0"};
  expect("port 0", kWrong, "/dev/net/tun is not there", "sudo modprobe tun");
  plant("/dev/net/tun", "");
  expect("port 0", kOk, "tap rr0 will be made");
}

TEST_F(Doctor, LooksForTheFileAPortReads) {
  config().ports[0] = {.kind = PortKind::kPcap, .mtu = 1'500, .read_file = "/srv/in.pcap"};
  expect("port 0", kWrong, "there is no capture /srv/in.pcap", "/ports/0/read_file");
  plant("/srv/in.pcap", "");
  expect("port 0", kOk, "packets come from a file");
}

TEST_F(Doctor, WantsACardThatDpdkMayDrive) {
  const std::string address = "0000:3b:00.0";
  config().ports[0] = {.kind = PortKind::kNic, .mtu = 1'500, .device = address};
  expect("port 0", kWrong, "is no network card of this machine", "lspci -D");
  cards().plant_card(address, "i40e", "eth0");
  expect("port 0", kWrong, "0000:3b:00.0 is bound to i40e", "sudo ringroad port bind 0000:3b:00.0");
  cards().plant_card(address, "vfio-pci", "");
  expect("port 0", kOk, "0000:3b:00.0 is bound to vfio-pci");
  remove("/sys/devices/pci0000:00/" + address + "/iommu_group");
  expect("port 0", kWrong, "has no IOMMU group", "intel_iommu=on");
  cards().plant("/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", "Y\n");
  expect("port 0", kWarning, "without an IOMMU: the card can reach all memory", "intel_iommu=on");
  cards().plant_card(address, "igb_uio", "");
  expect("port 0", kWarning, "past the IOMMU", "sudo ringroad port bind 0000:3b:00.0");
  cards().plant_card(address, "vfio-pci", "");
  cards().plant_card("0000:3b:00.1", "i40e", "eth1");
  cards().plant_neighbour(address, "0000:3b:00.1");
  expect("port 0", kWrong, "0000:3b:00.1 (i40e) is in the IOMMU group of 0000:3b:00.0",
         "sudo ringroad port bind 0000:3b:00.1");
  cards().plant_card(address, "igb_uio", "");  // which takes no whole group
  expect("port 0", kWarning, "past the IOMMU", "sudo ringroad port bind 0000:3b:00.0");
  cards().plant_card(address, "mlx5_core", "eth0");
  expect("port 0", kOk, "bound to mlx5_core, which DPDK works beside");
}

TEST_F(Doctor, ChecksEachMemberOfABond) {
  config().ports[0] = {.kind = PortKind::kNic,
                       .mtu = 1'500,
                       .device = "bond0",
                       .members = {{"0000:3b:00.0", "0000:3b:00.1"}}};
  cards().plant_card("0000:3b:00.0", "vfio-pci", "");
  expect("port 0", kWrong, "is no network card of this machine", "set /ports/0/members/1 to");
  cards().plant_card("0000:3b:00.1", "mlx5_core", "eth1");
  cards().plant_bond("bond0", "802.3ad 4", {"eth1"});
  expect("port 0", kWrong, "0000:3b:00.1 is still a member of the kernel's bond",
         "sudo ringroad port bind bond0");
}

TEST_F(Doctor, NamesTheSecondPortWhereThatIsWrong) {
  config().ports.push_back({.kind = PortKind::kNic, .mtu = 1'500, .device = "eth5"});
  expect("port 0", kOk, "eth9 is up");
  expect("port 1", kWrong, "\"eth5\" is no network card", "set /ports/1/device to one of");
}

TEST_F(Doctor, SaysWhoHasTheMetricsPort) {
  expect("metrics", kOk, "127.0.0.1:8901 is free");
  // Port 8901 (0x22C5) of 127.0.0.1: an old connection of it, then also a listener.
  const std::string head =
      "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n";
  const std::string rest = " 00000000:00000000 00:00000000 00000000 0 0 4242 1";
  const std::string connection = "   0: 0100007F:22C5 0100007F:9999 06" + rest;
  plant("/proc/net/tcp", head + connection);
  expect("metrics", kOk, "127.0.0.1:8901 is free");
  plant("/proc/net/tcp", head + connection + "\n   1: 0100007F:22C5 00000000:0000 0A" + rest);
  expect("metrics", kWarning, "taken by a program that is not readable", "a free port");
  plant_owner(77, "prometheus", "4242");
  expect("metrics", kWarning, "taken by prometheus (process 77)", "set /metrics/listen");
  plant("/proc/77/comm", "ringroad-contro");
  expect("metrics", kOk, "served by ringroad-contro (process 77)");
  config().metrics.listen = "127.0.0.1:9091";
  expect("metrics", kOk, "127.0.0.1:9091 is free");
  config().metrics.listen = "0.0.0.0:8901";
  expect("metrics", kOk, "served by ringroad-contro");
  config().metrics.listen = "";
  expect("metrics", kOk, "not served");
}

TEST_F(Doctor, WarnsIfTheNodeDoesNotServeMetricsAtItsDefaultPort) {
  examination_.status = nlohmann::json::object({{"metrics_listen", "127.0.0.1:8901"}});
  expect("metrics", kOk, "127.0.0.1:8901 is served");
  examination_.status = nlohmann::json::object({{"metrics_listen", "127.0.0.1:40001"}});
  expect("metrics", kWarning,
         "127.0.0.1:8901 was taken, so metrics and probes are at 127.0.0.1:40001",
         "set /metrics/listen");
  config().metrics.listen = "127.0.0.1:0";
  expect("metrics", kOk, "127.0.0.1:40001 is served");
}

TEST_F(Doctor, SaysWhoHasTheNodesSockets) {
  const std::string host = "/run/ringroad/node-1.sock";
  const std::string control = "/run/ringroad/node-1-control.sock";
  expect("sockets", kOk, host + " is free");
  plant_listeners({{host, "4243"}, {control, "4244"}});
  expect("sockets", kOk, "by whom is not readable to this user");
  plant_owner(78, "nginx", "4243");
  expect("sockets", kWrong, host + " is taken by nginx (process 78)", "kill 78");
  plant("/proc/78/comm", "ringroad-datapl");
  expect("sockets", kOk, "served by ringroad-datapl (process 78)");
  plant("/proc/78/cmdline", std::string("/usr/bin/ringroad-dataplane\0--config\0f\0", 39));
  expect("sockets", kOk, "served by ringroad-dataplane (process 78)");
}

TEST_F(Doctor, CallsASocketWrongWhoseProcessIsHalted) {
  plant_listeners(
      {{"/run/ringroad/node-1.sock", "4243"}, {"/run/ringroad/node-1-control.sock", "4244"}});
  plant_owner(101, "ringroad-datapl", "4243");
  expect("sockets", kOk, "served");
  plant("/proc/101/stat", "101 (ringroad-datapl) T 1 1");
  expect("sockets", kWrong, "/run/ringroad/node-1.sock does not answer: ringroad-datapl",
         "kill -CONT 101");
}

TEST_F(Doctor, MissesTheOtherProcessOfANode) {
  const std::string host = "/run/ringroad/node-1.sock";
  const std::string control = "/run/ringroad/node-1-control.sock";
  plant_listeners({{host, "4243"}});
  expect("sockets", kWarning, "its control process does not: nobody serves " + control,
         "sudo systemctl start ringroad-control@1");
  plant_listeners({{control, "4244"}});
  expect("sockets", kWrong, "its dataplane does not run: nobody serves " + host,
         "sudo systemctl start ringroad-dataplane@1");
}

TEST_F(Doctor, SaysOnceThatAControlProcessIsMissed) {
  const std::string host = "/run/ringroad/node-1.sock";
  examination_.is_control_missed = true;
  plant_listeners({{host, "4243"}});
  EXPECT_EQ(worst("sockets").severity, kOk);
  EXPECT_TRUE(says("sockets", "the dataplane runs and its control process does not"));
  plant_listeners({});
  expect("sockets", kWrong, "its dataplane does not run: nobody serves " + host,
         "sudo systemctl start ringroad-dataplane@1");
}

TEST_F(Doctor, NamesTheScriptThatDeployedTheNode) {
  PortConfig& port = config().ports[0];
  port = {.kind = PortKind::kMemif, .socket = "/run/ringroad/fabric.sock"};
  examination_.is_control_missed = true;
  plant("/run/ringroad/deployment/deployment", "cluster=demo");
  plant("/run/ringroad/deployment/node-2.json", "{}");
  expect("sockets", kWrong, "dataplane", "sudo systemctl start ringroad-dataplane@1");
  plant("/run/ringroad/deployment/node-1.json", "{}");
  expect("sockets", kWrong, "dataplane", "tools/deploy_distributed.sh start 1 dataplane");
  expect("port 0", kWrong, "nobody serves /run/ringroad/fabric.sock",
         "tools/deploy_distributed.sh restart fabric");
  remove("/run/ringroad/deployment");
  plant("/run/ringroad/deployment", "cluster=demo");
  plant("/run/ringroad/node-1.json", "{}");
  expect("sockets", kWrong, "dataplane",
         "tools/deploy_distributed.sh start 1 dataplane --directory /run/ringroad");
  plant("/run/ringroad/deployment", "cluster=demo\ncommand=ringroad-deploy");
  expect("sockets", kWrong, "dataplane",
         "ringroad deploy start 1 dataplane --directory /run/ringroad");
}

TEST_F(Doctor, MeasuresFlushesAndRoom) {
  EXPECT_TRUE(says("flush", "4 KB written and flushed in /var/lib/ringroad: median "));
  const Finding room = worst("disk");
  EXPECT_NE(room.text.find(" free in /run/ringroad"), std::string::npos) << room.text;
}

TEST_F(Doctor, MeasuresFlushesWhereTheLogOfConsensusIs) {
  std::filesystem::create_directories(real("/srv/log/node-1"));
  config().consensus.directory = "/srv/log/node-1";
  EXPECT_TRUE(says("flush", "4 KB written and flushed in /srv/log/node-1: median "));
}

TEST(Flushes, AreSlowWhereMostOfThemTakeTenMilliseconds) {
  using std::chrono::milliseconds;
  const auto judge = [](std::vector<std::chrono::nanoseconds> took) {
    Findings findings;
    judge_flushes("/srv/log", std::move(took), findings);
    return findings.take().at(0);
  };
  const Finding well = judge({milliseconds(50), milliseconds(9), milliseconds(1)});
  EXPECT_EQ(well.severity, kOk);
  EXPECT_EQ(well.text, "4 KB written and flushed in /srv/log: median 9.00 ms, worst 50.00 ms of 3");
  const Finding slow = judge({milliseconds(10), milliseconds(1), milliseconds(11)});
  EXPECT_EQ(slow.severity, kWarning);
  EXPECT_NE(slow.mend.find("findmnt -T /srv/log"), std::string::npos) << slow.mend;
}

// As another user than root, whom nothing is denied to.
class AsNobody {
 public:
  AsNobody() : is_root_(geteuid() == 0) { RR_CHECK(!is_root_ || seteuid(65'534) == 0); }
  ~AsNobody() { RR_CHECK(!is_root_ || seteuid(0) == 0); }

 private:
  bool is_root_;
};

TEST_F(Doctor, CallsNoFolderWellThatItMayNotLookInto) {
  const auto allow = [this](const char* folder, int mode) {
    ASSERT_EQ(chmod(real(folder).c_str(), static_cast<mode_t>(mode)), 0) << strerror(errno);
  };
  allow("/", 0755);
  {
    const AsNobody nobody;
    expect("left files", kOk, "no hugepages");
  }
  allow("/run/ringroad", 0);
  allow("/var/lib/ringroad", 0);
  {
    const AsNobody nobody;
    expect("left files", kWarning, "not known: this user may not look into /run/ringroad", "sudo");
    expect("flush", kWarning, "not known: this user may not write to", "sudo ringroad doctor");
  }
  allow("/run/ringroad", 0755);
  allow("/dev/hugepages", 0);
  {
    const AsNobody nobody;
    expect("left files", kWarning, "may not look into /dev/hugepages", "sudo");
  }
  for (const char* folder : {"/dev/hugepages", "/var/lib/ringroad"}) allow(folder, 0755);
}

TEST_F(Doctor, SaysThatADiskIsFull) {
  if (geteuid() != 0 || unshare(CLONE_NEWNS) != 0) {
    GTEST_SKIP() << "mounting a small disk takes root";
  }
  const std::string state = real("/var/lib/ringroad");
  ASSERT_EQ(mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr), 0) << strerror(errno);
  ASSERT_EQ(mount("tmpfs", state.c_str(), "tmpfs", 0, "size=2M"), 0) << strerror(errno);
  expect("disk", kWarning, "2 MB free in /var/lib/ringroad", "df -h /var/lib/ringroad");
  config().consensus.directory = "/var/lib/ringroad/node-1";  // of which that is the closest
  expect("disk", kWarning, "2 MB free in /var/lib/ringroad", "df -h /var/lib/ringroad");
  {
    std::ofstream filler(state + "/filler", std::ios::binary);
    const std::string block(65'536, 'x');
    while (filler.write(block.data(), static_cast<std::streamsize>(block.size())).flush()) {
    }
  }
  expect("disk", kWrong, "/var/lib/ringroad is full", "df -h /var/lib/ringroad");
  expect("flush", kWrong, "/var/lib/ringroad is full: nothing can be written",
         "df -h /var/lib/ringroad");
  EXPECT_EQ(umount(state.c_str()), 0);
}

TEST_F(Doctor, FindsPacketBuffersThatAreNotGivenBack) {
  expect("buffers", kOk, "no running node tells");
  nlohmann::json status = {{"buffers_total", 4'095},
                           {"buffers_free", 2'000},
                           {"loops", {{{"name", "io 0"}, {"busy_share", 0.001}}}}};
  examination_.status = status;
  expect("buffers", kOk, "2,000 of 4,095 packet buffers free");
  status["buffers_free"] = 95;
  examination_.status = status;
  expect("buffers", kWrong, "4,000 are not given back",
         "sudo systemctl restart ringroad-dataplane@1");
  status["loops"][0]["busy_share"] = 0.7;  // under load they are in use
  examination_.status = status;
  expect("buffers", kOk, "95 of 4,095");
  status["buffers_free"] = 0;
  examination_.status = status;
  expect("buffers", kWarning, "packets are refused", "set /memory/buffers to more than 4095");
}

TEST_F(Doctor, NamesAMissingDriverAndAnAddressThatTheKernelHasToo) {
  config().ports = {{.kind = PortKind::kAfPacket}};
  config().ports[0].interface = "lan0";
  plant("/sys/class/net/lan0/flags", "0x1");
  plant("/usr/lib/x86_64-linux-gnu/dpdk/pmds-23.0/librte_mempool_ring.so.23", "");
  expect("port 0", kWrong, "no driver net_af_packet", "apt install 'librte-net-af-packet*'");
  plant("/usr/lib/x86_64-linux-gnu/dpdk/pmds-23.0/librte_net_af_packet.so.23", "");
  expect("port 0", kOk, "lan0 is up");
  plant("/proc/net/fib_trie",
        " |-- " + to_string(config().local_node.bind_address) + "\n    /32 host LOCAL\n");
  expect("port 0", kWarning, "the kernel has", "udp");
}

TEST_F(Doctor, NamesTheAddressOfAUdpPortThatTheHostLacks) {
  config().ports = {{.kind = PortKind::kUdp}};
  expect("port 0", kOk, "udp");
  const std::string table =
      "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 10.77.0.0\n        /24 link UNICAST\n"
      "     |-- 10.77.0.9\n        /32 host LOCAL\n     |-- 127.0.0.0\n        /8 host LOCAL\n";
  plant("/proc/net/fib_trie", table + table);
  expect("port 0", kWrong, "does not have 10.77.0.1 (/local_node/bind_address)",
         "set /local_node/bind_address to 10.77.0.9, then: sudo systemctl restart");
  plant("/var/lib/ringroad-deploy/deployment", "cluster=c\ncommand=ringroad-deploy\nfabric=none");
  plant("/var/lib/ringroad-deploy/node-1.json", "{}");
  EXPECT_TRUE(worst("port 0").mend.ends_with("ringroad deploy restart --address 10.77.0.9"))
      << worst("port 0").mend;
  plant("/proc/net/fib_trie", table + "     |-- 172.17.0.1\n        /32 host LOCAL");
  expect("port 0", kWrong, "it has 10.77.0.9, 172.17.0.1", "restart --address IP");
  for (const char* address : {"10.77.0.9", "127.0.0.5"}) {
    config().local_node.bind_address = parse_ip(address).value();
    expect("port 0", kOk, "udp");
  }
  config().local_node.bind_address6 = parse_ip("fd00::1");
  plant("/proc/net/if_inet6",
        "fd000000000000000000000000000002 02 40 00 80 eth9\n"
        "fe800000000000000000000000000002 02 40 20 80 eth9");
  expect("port 0", kWrong, "does not have fd00::1", "set /local_node/bind_address6 to fd00::2,");
  config().local_node.bind_address6 = parse_ip("fd00::2");
  expect("port 0", kOk, "udp");
}

TEST_F(Doctor, NamesADiskThatHangsAndDoesNotWriteToIt) {
  plant_listeners({{config().control.socket, "4242"}});
  plant_owner(77, "ringroad-contro", "4242");
  plant("/proc/77/stat", "77 (ringroad-contro) D 1");
  EXPECT_FALSE(find_disk_wait(examination_)) << "it answers";
  examination_.is_control_missed = true;
  EXPECT_EQ(find_disk_wait(examination_).value().mend, control::kDiskStallFix);
  expect("flush", kWarning, "not measured", "dmesg");
  plant("/proc/77/stat", "77 (ringroad-contro) S 1");
  EXPECT_FALSE(find_disk_wait(examination_));

  for (const int node : {1, 2}) {
    const nlohmann::json problem = {
        {"node_id", node}, {"name", "slow_disk"}, {"severity", "wrong"}};
    examination_.status = {{"node_id", 1}, {"problems", nlohmann::json::array({problem})}};
    EXPECT_EQ(says("flush", "not measured"), node == 1);
  }
}

TEST_F(Doctor, TellsIpv6AddressesOfTheMetricsPortApart) {
  plant("/proc/net/tcp6",
        "   0: 000000FD000000000000000001000000:22C5 0:0 0A 0:0 00:0 00000000 0 0 4242 1");
  config().metrics.listen = "[fd00::1]:8901";
  expect("metrics", kWarning, "taken by", "a free port");
  config().metrics.listen = "[fd00::2]:8901";
  expect("metrics", kOk, "is free");
}

TEST_F(Doctor, NamesNoUnitForANodeThatWasStartedByHand) {
  const auto command = [this](const char* sockets) {
    return control::RestartCommands(sockets, examination_.root)
        .restart_command(NodeId{1}, control::Restart::kControl);
  };
  const std::string by_hand = "restart it by hand: ringroad-control --config FILE";
  EXPECT_EQ(command("/run/ringroad"), "sudo systemctl restart ringroad-control@1");
  EXPECT_EQ(command("/var/tmp/ringroad-1000"), by_hand);
  remove("/lib/systemd/system/ringroad-control@.service");
  EXPECT_EQ(command("/run/ringroad"), by_hand);
}

TEST_F(Doctor, NamesTheFolderOfADeploymentAsAShellTakesIt) {
  plant("/srv/$ a/deployment", "");
  plant("/srv/$ a/node-1.json", "{}");
  const control::RestartCommands restart_commands("/srv/$ a", examination_.root);
  EXPECT_EQ(restart_commands.restart_command(NodeId{1}, control::Restart::kControl),
            "tools/deploy_distributed.sh restart 1 control --directory '/srv/$ a'");
}

TEST_F(Doctor, IsNotMisledByAStatusOfAnotherShape) {
  for (const nlohmann::json& status :
       {nlohmann::json("text"), nlohmann::json::array({1, 2}),
        nlohmann::json{{"buffers_total", -1}, {"buffers_free", "many"}, {"loops", 3}},
        nlohmann::json{{"buffers_total", 1}, {"buffers_free", 9}, {"dataplane", {1}}},
        nlohmann::json{{"buffers_total", 9}, {"buffers_free", 0}, {"loops", {1, {{"a", 1}}}}}}) {
    examination_.status = status;
    EXPECT_GE(all().size(), 20u) << status;
  }
}

TEST_F(Doctor, FindsHugepagesOfProgramsThatAreGone) {
  plant("/dev/hugepages/rtemap_0", "");
  expect("left files", kWarning, "hugepages of a program that is gone: /dev/hugepages/rtemap_0",
         "sudo rm /dev/hugepages/rtemap_0");
  plant("/proc/99/maps", "7f00-7f01 rw-s 00000000 00:0f 12   /dev/hugepages/rtemap_01");
  expect("left files", kWarning, "/dev/hugepages/rtemap_0", "rm /dev/hugepages/rtemap_0");
  plant("/proc/99/maps", "7f00-7f01 rw-s 00000000 00:0f 12   /dev/hugepages/rtemap_0");
  expect("left files", kOk, "no hugepages of programs that are gone");
}

TEST_F(Doctor, CallsNoHugepagesLeftWhileAProgramCannotBeLookedAt) {
  plant("/dev/hugepages/rtemap_0", "");
  plant("/proc/98/status", "Name:\tkthreadd\nThreads:\t1");
  expect("left files", kWarning, "gone: /dev/hugepages/rtemap_0", "sudo rm");
  plant("/proc/99/status", "Name:\ttestpmd\nVmSize:\t  123 kB");
  expect("left files", kOk, "unknown whether a program uses /dev/hugepages/rtemap_0");
  expect("left files", kOk, "run it as root");
  plant("/proc/99/maps", "");
  expect("left files", kWarning, "gone: /dev/hugepages/rtemap_0", "sudo rm");
  std::filesystem::create_directories(real("/proc/97"));  // one that shows itself, and no more
  expect("left files", kOk, "unknown whether");
  remove("/proc/97");
  plant("/proc/mounts",
        "proc /proc proc rw,nosuid,hidepid=invisible 0 0\n"
        "hugetlbfs /dev/hugepages hugetlbfs rw,pagesize=2M 0 0");
  expect("left files", kOk, "unknown whether");
  plant("/proc/1/maps", "");  // hidden from others, not from us
  expect("left files", kWarning, "gone: /dev/hugepages/rtemap_0", "sudo rm");
}

TEST_F(Doctor, FindsSocketsNobodyListensAt) {
  const auto address = unix_address(real("/run/ringroad/other.sock"));
  ASSERT_TRUE(address);
  FileDescriptor left{socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)};
  ASSERT_EQ(bind(left.get(), address->get(), address->size), 0);
  left.reset();
  plant("/run/ringroad/node-1.json", "{}");  // no socket: none of its business
  expect("left files", kWarning, "/run/ringroad/other.sock is there and nobody listens",
         "rm /run/ringroad/other.sock");
  plant_listeners({{"/run/ringroad/other.sock", "42"}});
  EXPECT_EQ(worst("left files").severity, kOk);
  plant_listeners({});
  std::filesystem::rename(real("/run/ringroad/other.sock"), real("/run/ringroad/node-1.sock"));
  EXPECT_EQ(worst("left files").severity, kOk) << "the node's next start replaces it";
}

TEST_F(Doctor, CallsALowMemlockLimitWrongForACard) {
  config().ports[0] = {.kind = PortKind::kNic, .device = "0000:3b:00.0"};
  cards().plant_card("0000:3b:00.0", "vfio-pci", "");
  plant("/proc/self/limits", "Max locked memory   8388608   8388608   bytes");
  expect("memlock", kWrong, "the memlock limit is 8 MB", "--memlock=unlimited");
}

TEST_F(Doctor, CallsTheVirtualFunctionOfAzureUnsupported) {
  config().ports[0] = {.kind = PortKind::kNic, .device = "0000:3b:00.0"};
  cards().plant_card("0000:3b:00.0", "mlx5_core", "enP1");
  cards().plant_link("/sys/class/net/enP1/master", "../eth7");
  cards().plant_link("/sys/class/net/eth7/device/driver", "../hv_netvsc");
  expect("port 0", kWrong, "belongs to eth7 (netvsc)", "af_packet on eth7");
}

}  // namespace
}  // namespace ringroad::cli
