// The commands of ringroad-log that make a cluster of the Byzantine mode: its founding, and the
// folders of its nodes. Both return an exit code.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "tools/ringroad-log/commands.h"

namespace ringroad::log_tool {

struct FoundOptions {
  std::string cluster = kDefaultCluster;
  std::string id;                   // 32 hexadecimal digits; empty: a random one
  std::uint64_t checkpoint_kb = 0;  // 0: the default
  std::vector<std::string> voters;  // NODE=FILE
};
// The founding goes to `out`, and what its voters survive to `err`.
int found(const FoundOptions& options, std::ostream& out, std::ostream& err);

// What format() does in that mode.
int format_from_founding(const FormatOptions& options, std::ostream& out, std::ostream& err);

}  // namespace ringroad::log_tool
