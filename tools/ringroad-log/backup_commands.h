// ringroad-log backup and restore: a folder into a file (backup_file.h), and a file into the folder
// of a new cluster's node.
#pragma once

#include <istream>

#include "tools/ringroad-log/commands.h"

namespace ringroad::log_tool {

struct BackupSummary {
  std::string checksum;
  raft::Index index;
  std::uint64_t keys = 0, streams = 0, entries = 0, lost_entries = 0;
  // The least /limits/message_bytes_max at which all can be read. Only check_backup() sets it.
  std::uint64_t message_bytes_needed = 0;
};

// Reads all of it, and holds the replicated state in memory meanwhile. Progress goes to `err`.
absl::StatusOr<BackupSummary> check_backup(std::istream& file, std::ostream& err);

int back_up(raft::durable::FileSystem& files, const Options& options, std::ostream& out,
            std::ostream& err);
// Of `options`, it takes `file` and `is_json`.
int restore(const Options& options, const FormatOptions& node, std::ostream& out,
            std::ostream& err);

}  // namespace ringroad::log_tool
