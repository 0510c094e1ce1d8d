// Checks of a running node: each without a fault first, and then with one.
#include "planted_machine.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;
using Doctor = PlantedMachine;
using enum Severity;

json problem(const char* subject, const char* text, const char* mend = "") {
  return {{"severity", "warning"},
          {"subject", subject},
          {"text", text},
          {"next", {"ringroad doctor --node 1", "ringroad app show --node 1"}},
          {"mend", mend}};
}

json status(const json& problems = json::array()) {
  return {{"node_id", 1},
          {"dataplane", {{"attached", true}, {"process_id", 101}}},
          {"links_up", 2},
          {"links_total", 2},
          {"problems", problems}};
}

json link(std::uint64_t peer, std::uint64_t frame_bytes, std::uint64_t peer_frame_bytes) {
  return {{"peer_id", peer},
          {"frame_bytes_max", frame_bytes},
          {"path_frame_bytes", frame_bytes},
          {"peer_frame_bytes_max", peer_frame_bytes}};
}

TEST_F(Doctor, BelievesANodeThatFindsNothingWrong) {
  expect("node", kOk, "no running node tells");
  examination_.status = status();
  expect("node", kOk, "node 1: its dataplane moves");
  expect("links", kOk, "2 of 2 up");
  expect("programs", kOk, "read");
  expect("config", kOk, "runs as configured");
}

TEST_F(Doctor, BelievesARunningNodeAboutItsKernels) {
  examination_.status = status();
  (*examination_.status)["dataplane"]["kernels"] = "avx2";
  expect("kernels", kWarning, "avx2, as RINGROAD_KERNELS asks; avx512 runs here too", "restart");
  config().dataplane.kernels = "avx2";
  expect("kernels", kWarning, "avx2, as /dataplane/kernels asks", "set /dataplane/kernels");
  (*examination_.status)["dataplane"]["kernels"] = "avx512";
  expect("kernels", kOk, "avx512");
}

TEST_F(Doctor, CallsWrongWhateverTheNodeCallsAProblem) {
  const char* restart = "tools/deploy_distributed.sh restart 1 dataplane";
  examination_.status =
      status({problem("node", "its dataplane has not moved for 7 s", restart),
              problem("link", "link to node 3 is down"), problem("port", "its port is down"),
              problem("program", "messages wait for sink"),
              problem("config", "/cpu changes only at a restart")});
  expect("node", kWrong, "has not moved for 7 s", restart);
  expect("links", kWrong, "link to node 3 is down", "ringroad app show --node 1");
  expect("port 0", kWrong, "its port is down", "ringroad");
  expect("programs", kWrong, "messages wait for sink", "ringroad app show --node 1");
  expect("config", kWrong, "/cpu changes only at a restart", "ringroad");
}

TEST_F(Doctor, TellsAHaltedDataplaneOnFromOneThatHangs) {
  examination_.status =
      status(json::array({problem("node", "its dataplane has not moved for 7 s", "restart")}));
  plant("/proc/101/stat", "101 (ringroad) (T) R 1 1");
  expect("node", kWrong, "has not moved", "restart");
  plant("/proc/101/stat", "101 (ringroad) (R) T 1 1");
  expect("node", kWrong, "the dataplane (process 101) is halted", "kill -CONT 101");
}

// For a dataplane that is gone, one that is stuck, and one that was stopped a moment ago.
TEST_F(Doctor, CallsNothingWellOfWhichOnlyADataplaneThatMovesCouldTell) {
  const auto expect_unknown = [this](const json& status, const std::string& mend) {
    examination_.status = status;
    for (const char* subject : {"config", "links", "programs", "port 0", "MTU", "buffers"}) {
      expect(subject, kWarning, "not known", mend);
    }
  };
  json told = status();
  told["dataplane"] = {{"attached", false}, {"moves", false}, {"mend", "start it"}};
  expect_unknown(told, "start it");
  told["dataplane"] = {{"attached", true}, {"moves", false}, {"process_id", 101}};
  expect_unknown(told, "sudo systemctl restart ringroad-dataplane@1");
  told["dataplane"]["moves"] = true;
  plant("/proc/101/stat", "101 (ringroad) T 1 1");
  expect_unknown(told, "kill -CONT 101");
}

TEST_F(Doctor, DoesNotSayThatNoNodeRunsWhenItsControlProcessIsMissed) {
  examination_.is_control_missed = true;
  for (const char* subject : {"node", "config", "links", "programs", "buffers"}) {
    expect(subject, kOk, "not known: the node's control process does not answer");
  }
}

TEST_F(Doctor, FindsTheHaltedProgramThatDoesNotRead) {
  examination_.status = status(json::array({problem("program", "messages wait for sink")}));
  examination_.programs =
      json::object({{"applications",
                     {{{"name", "sink"}, {"process_id", 4711}, {"does_read", false}},
                      {{"name", "other"}, {"process_id", 4712}, {"does_read", true}}}}});
  plant("/proc/4712/stat", "4712 (other) T 1 1");
  expect("programs", kWrong, "messages wait for sink", "ringroad app show");
  plant("/proc/4711/stat", "4711 (sink) T 1 1");
  expect("programs", kWrong, "program sink (process 4711) is halted", "kill -CONT 4711");
}

TEST_F(Doctor, DoesNotCallLinksWellThatAreDown) {
  for (const int up : {0, 1}) {
    json told = status(json::array({problem("port", "its network is cut")}));
    told["links_up"] = up;
    examination_.status = told;
    expect("links", kWarning, std::to_string(up) + " of 2 up", "firewall");
  }
}

TEST_F(Doctor, SaysWhatLimitsALink) {
  examination_.status = status();
  json one = link(2, 1'472, 1'472);
  one["limited_by"] = "loss";
  examination_.links = json::object({{"links", json::array({one})}});
  EXPECT_TRUE(says("links", "to node 2 limited by loss"));
}

TEST_F(Doctor, ComparesTheFrameSizesOfTheTwoEndsOfALink) {
  examination_.status = status();
  examination_.links = json::object({{"links", json::array({link(2, 1'472, 1'472)})}});
  expect("MTU", kOk, "MTU 1500");
  EXPECT_TRUE(says("MTU", "both ends are alike with node 2"));
  examination_.links = json::object({{"links", json::array({link(2, 1'472, 8'972)})}});
  expect("MTU", kWarning, "node 2 takes frames of 8972 bytes, this node of 1472",
         "set /ports/0/mtu to 9000 at node 1");
  examination_.links = json::object({{"links", json::array({link(2, 1'372, 1'372)})}});
  expect("MTU", kWarning, "node 2 takes frames of 1372 bytes, this node of 1472",
         "set /ports/0/mtu to 1500 at node 2");
  examination_.links =
      json::object({{"links", json::array({{{"peer_id", 2}, {"frame_bytes_max", nullptr}}, 7})}});
  EXPECT_TRUE(says("MTU", "no link is up whose ends could be compared"));
}

json status_with_port_problem(const char* name, int index) {
  json one = problem("port", name);
  one.update({{"name", name}, {"port_index", index}});
  return status(json::array({one}));
}

TEST_F(Doctor, WarnsOfTheOnePortThatIsDown) {
  examination_.status = status_with_port_problem("port_down", 1);
  expect("port 0", kOk, "");
  expect("port 1", kWarning, "port_down", "cable");
}

TEST_F(Doctor, OnlyWarnsOfPauseFramesAndThrottling) {
  for (const char* name : {"pause_frames", "cloud_throttling"}) {
    examination_.status = status_with_port_problem(name, 0);
    expect("port 0", kWarning, name, "ringroad app show --node 1");
  }
}

TEST_F(Doctor, LooksForIommuFaultsAndTheVlanOfASilentCard) {
  config().ports[0] = {.kind = PortKind::kNic, .vlan = 100, .device = "0000:3b:00.0"};
  cards().plant_card("0000:3b:00.0", "vfio-pci", "");
  examination_.status = status_with_port_problem("port_silent", 0);
  const auto says = [this](const std::string& text) {
    return std::ranges::any_of(examine(examination_), [&](const Finding& one) {
      return one.text.find(text) != text.npos;
    });
  };
  EXPECT_TRUE(says("tagged with VLAN 100"));
  EXPECT_TRUE(says("IOMMU faults were not checked"));
  plant("/dev/kmsg", "3,9,5,-;DMAR: [DMA Read] Request device [5e:00.0] fault addr 0x0\n");
  EXPECT_TRUE(says("has no IOMMU fault of 0000:3b:00.0"));
  for (const std::string line :
       {"DMAR: [DMA Read NO_PASID] Request device [3b:00.0] fault addr 0x0",
        "vfio-pci 0000:3b:00.0: AMD-Vi: Event logged [IO_PAGE_FAULT]"}) {
    plant("/dev/kmsg", "3,9,5,-;" + line + "\n");
    EXPECT_TRUE(says("the IOMMU blocked the DMA of 0000:3b:00.0: " + line));
  }
  EXPECT_FALSE(says("before this silence"));
  plant("/proc/uptime", "500.12 900.00");
  EXPECT_TRUE(says("before this silence"));
}

}  // namespace
}  // namespace ringroad::cli
