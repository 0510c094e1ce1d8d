// Finds problems of a machine, before and while a node runs on it. Reads /proc, /sys and the node's
// configuration; changes nothing, asks no other machine, and takes at most a few seconds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/config/config.h"
#include "nlohmann/json.hpp"

namespace ringroad::cli {

enum class Severity : std::uint8_t { kOk, kWarning, kWrong };

struct Finding {
  Severity severity = Severity::kOk;
  std::string subject;  // "CPU", "memory", "port 0"
  std::string text;  // what is so: "no hugepages: no-huge mode, about 25 % fewer frames a second"
  std::string mend;  // the command that mends it; empty when it is ok, or nothing does
};

// Parts "what is so; fix: the command". `mend` is what it is without one in the sentence.
struct Parted {
  std::string text, mend;
};
Parted part_mend(std::string_view sentence, std::string mend = "");

struct Examination {
  std::string root = "/";            // of /proc and /sys: another one in tests
  std::optional<NodeConfig> config;  // of the node to be examined, when one is known
  // Answers of its control process, if there are any: node.status, link.list, app.list.
  std::optional<nlohmann::json> status, links, programs;
  // The user named the node, and its control process does not answer. That was already reported.
  bool is_control_missed = false;
};

// The finding about a control process that does not answer because a disk hangs.
std::optional<Finding> find_disk_wait(const Examination& examination);

// In a fixed order, everything looked at: at least one finding a subject.
std::vector<Finding> examine(const Examination& examination);

}  // namespace ringroad::cli
