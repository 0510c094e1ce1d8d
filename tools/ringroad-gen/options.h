// The command line of ringroad-gen, read into plain data and checked as a whole: what comes out can
// be run. Errors name the field, its value and the mend.
#pragma once

#include <cstdint>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "dataplane/system/file_descriptor.h"
#include "tools/ringroad-gen/consensus_load.h"
#include "tools/ringroad-gen/measured_limits.h"
#include "tools/ringroad-gen/summary.h"

namespace ringroad::gen {

struct ConsensusOptions {
  std::uint32_t embedded = 0;  // nodes of a cluster hosted here; 0: as a program of a running node
  std::string folder;          // of their logs; empty: a temporary one
  std::uint32_t flush_interval_us = 0;
  ConsensusLoad load{.clients = 4};  // without what Options says of each mode
};

struct QualifyOptions {
  std::vector<std::uint32_t> sizes;  // payload bytes; empty: a choice of them
  bool is_quick = false;
  Nanos trial{}, soak{};              // 0: by the kind of test
  std::uint64_t link_bits_per_s = 0;  // 0: as the kernel or the driver says
  std::string json_path;              // empty: none
};

struct ReportOptions {
  std::string folder;  // of the results; empty: no report is asked for, but a run
  std::string output;  // empty: report.html in the folder
};

struct Options {
  Mode mode = Mode::kRun;
  std::string node;  // configuration file, socket or node id; empty: the only one here
  bool is_inline = false;
  std::string config;  // of the node hosted inline

  std::vector<NodeId> to;
  bool to_all = false;
  SizeMix sizes{1024};
  std::vector<Priority> priorities{Priority{4}};
  std::uint64_t rate_per_s = 0;
  std::uint64_t count = 0;  // messages; 0: no limit
  Nanos duration = seconds(10);
  bool has_duration = false;  // of a sink, which else runs until it is stopped
  Nanos warmup{};
  std::uint64_t seed = 0;  // 0: from time and process
  Verify verify = Verify::kStamp;
  std::uint32_t type = kTypeDefault.value;
  std::uint32_t arena_kb = 0;            // 0: by the rate
  std::optional<std::uint32_t> spin_us;  // none: as its CPUs allow
  Nanos connect_timeout = seconds(10);

  ConsensusOptions consensus;
  QualifyOptions qualify;
  ReportOptions report;

  bool json = false;
  bool quiet = false;
  std::string hdr_path;
  std::shared_ptr<FileDescriptor> json_file;  // stays open, so that a pipe keeps its reader
  std::shared_ptr<std::ofstream> hdr_file;    // open for writing; none without a path
  Limits limits;                              // of --limits
  double limit_msgs = 0;                      // of --limit-msgs, which goes before
  std::string limit_source;
};

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitUnreachable = 4;
inline constexpr int kExitUnverified = 5;
inline constexpr int kExitTimedOut = 6;
// The exit code if the node is not found, or refuses the program.
inline int exit_code_of(const absl::Status& status) {
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitUnreachable;
}

// The options, or the exit code of a program that has already said what there was to say.
std::variant<Options, int> read_options(int argc, char** argv);

}  // namespace ringroad::gen
