// Which CPUs a node's threads use, on planted /proc and /sys trees.
#include "control/state/cores.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

class Cores : public ::testing::Test {
 protected:
  void write(const std::string& path, const std::string& text) {
    const std::filesystem::path full = root() + path;
    std::filesystem::create_directories(full.parent_path());
    std::ofstream(full) << text;
  }
  void thread(int process, int id, const std::string& name, const std::string& cpus) {
    const std::string folder =
        "/proc/" + std::to_string(process) + "/task/" + std::to_string(id) + "/";
    write(folder + "comm", name + "\n");
    write(folder + "status", "Name:\t" + name + "\nCpus_allowed_list:\t" + cpus + "\nMems:\t1\n");
  }
  std::string shown(const CpuConfig& config) const {
    std::string text;
    for (const CoreUse& use : core_uses(config, 70, 80, root())) {
      text += use.role + " on " + use.cpus + ": " + use.why + "\n";
    }
    return text;
  }
  std::string root() const { return std::string(directory_.path()); }

  TemporaryDirectory directory_;
};

TEST_F(Cores, EachThreadIsShownWithItsCpusAndTheReason) {
  thread(70, 70, "ringroad-datapl", "2");
  thread(70, 71, "rr-io-10", "5");
  thread(70, 72, "rr-io-2", "3");
  thread(70, 73, "rr-consensus", "4");
  thread(70, 74, "dpdk-intr", "0-7");
  write("/proc/80/status", "Cpus_allowed_list:\t0-7\n");
  EXPECT_EQ(shown({.io = {2, 3, 5}}),
            "io-0 on 2: named in /cpu/io\n"
            "io-2 on 3: named in /cpu/io\n"
            "io-10 on 5: named in /cpu/io\n"
            "consensus on 4: it sleeps when idle, and runs on any free CPU\n"
            "control on 0-7: it sleeps most of the time\n");
}

TEST_F(Cores, OnAHybridProcessorControlIsOnTheEfficientCoresAndLoopsOnTheOthers) {
  write("/sys/devices/cpu_atom/cpus", "4-7\n");
  thread(70, 70, "ringroad-datapl", "0-3");
  thread(70, 71, "rr-consensus", "0-7");
  write("/proc/80/status", "Cpus_allowed_list:\t4-7\n");
  EXPECT_EQ(efficient_cpus(root()), (std::vector<std::uint32_t>{4, 5, 6, 7}));
  EXPECT_EQ(shown({}),
            "io-0 on 0-3: it needs performance cores, and sleeps when idle\n"
            "consensus on 0-7: it sleeps when idle, and runs on any free CPU\n"
            "control on 4-7: efficient cores are enough for it\n");
}

}  // namespace
}  // namespace ringroad::control
