// The commands of ringroad-log. Each reads a node's folder, prints to the given streams, and
// returns an exit code. Only format writes to the folder.
#pragma once

#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "consensus/log/recovery.h"

namespace ringroad::log_tool {

inline constexpr int kExitOk = 0;      // done, and what was read is intact
inline constexpr int kExitFailed = 1;  // no permission, or an I/O error of the folder itself
inline constexpr int kExitUsage = 2;
inline constexpr int kExitNotFound = 3;  // no such folder, or no log in it
inline constexpr int kExitDamaged = 5;   // done, and something is damaged

struct Options {
  std::string folder;
  bool is_json = false;
  bool with_records = false;  // inspect
  std::uint64_t from = 0;     // export: indexes, both included; 0: no limit
  std::uint64_t to = 0;
  std::string file = {};  // of a backup
};

inline constexpr char kDefaultCluster[] = "ringroad";

// Makes the log of a new node; changes nothing where there is one.
struct FormatOptions {
  std::string folder;
  std::string mode = "raft";  // or byzantine
  std::optional<std::string> cluster;
  std::uint32_t node = 0;
  std::vector<std::uint32_t> members;  // raft: the first, the same for all nodes
  bool joins = false;                  // raft: instead of `members`
  std::string founding, key;           // byzantine: paths
};
// Nothing if they are wrong, which it says.
std::optional<raft::ConfState> first_members(const FormatOptions& options, std::ostream& err);
raft::durable::Identity identity_of(const FormatOptions& options);
int format(const FormatOptions& options, std::ostream& out, std::ostream& err);

// kNotFound if the folder has no log.
absl::StatusOr<raft::durable::Recovered> recover_log(raft::durable::FileSystem& files);
int inspect(raft::durable::FileSystem& files, const Options& options, std::ostream& out,
            std::ostream& err);
int verify(raft::durable::FileSystem& files, const Options& options, std::ostream& out,
           std::ostream& err);
int export_entries(raft::durable::FileSystem& files, const Options& options, std::ostream& out,
                   std::ostream& err);

// Says it and returns the code that goes with it.
int fail(const absl::Status& status, std::ostream& err);
int fail_to_format(const absl::Status& status, const std::string& folder, std::ostream& err);

}  // namespace ringroad::log_tool
