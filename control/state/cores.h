// Which CPUs the threads of a node may use, and why: for `ringroad node show`. Read from /proc when
// asked, so that it is what the kernel does, and not what was planned.
//
// `root` stands before /proc and /sys, so that a test can plant its own.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dataplane/config/config.h"

namespace ringroad::control {

struct CoreUse {
  std::string role;  // "io-0", "io-1", "consensus", "log writer", "control"
  std::string cpus;  // as the kernel writes lists: "2", "0-3,8"
  std::string why;
};

// Process 0: none. Roles whose threads cannot be read are left out.
std::vector<CoreUse> core_uses(const CpuConfig& config, std::uint32_t dataplane,
                               std::uint32_t control, const std::string& root = "");

// The efficient cores of a hybrid processor; none: it is no such processor.
std::vector<std::uint32_t> efficient_cpus(const std::string& root = "");

}  // namespace ringroad::control
