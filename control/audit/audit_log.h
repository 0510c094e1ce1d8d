// The audit log of a node's control process: a line for each handshake, each change and each start,
// in a file that only its user reads. See record.h for the lines.
//
// Faults of the file stop nothing, and neither does a disk that hangs. A line is written before the
// call returns, unless the disk stalls. Then lines wait in memory, and those beyond the queue's
// limit count as lost. One thread's.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "control/audit/audit_file.h"
#include "control/audit/record.h"
#include "control/base/disk_thread.h"
#include "control/base/log.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

// Where a node's audit log goes; empty: nowhere. Without /control/audit/file it is in the folder
// that the service manager gave us for such files ($STATE_DIRECTORY).
std::string audit_file_of(const NodeConfig& config);

class AuditLog {
 public:
  // `log` outlives it. An empty path: all calls do nothing. `rotate_bytes` is as in AuditFile.
  AuditLog(const std::string& path, NodeId node, Log& log, std::uint64_t rotate_bytes = 0);

  void write(std::string_view event, const AuditFields& fields = AuditFields::object());
  // As in AuditFile. Called again and again; it also picks up the results of late writes.
  void look_for_move();
  // Why it cannot be written, with the fix; empty: it can, as far as is known.
  std::string fault(Nanos now) const;

  // The last line that tells of this node itself, and not of what its peers said.
  const AuditMark& own() const { return seen_.own; }
  // Brings all lines to the disk; may take some milliseconds. durable() then equals own().
  void flush();
  const AuditMark& durable() const { return seen_.durable; }

 private:
  // False: the task was dropped.
  bool use_file(std::function<void()> task);

  const std::string path_;
  Log& log_;
  AuditFile file_;  // only tasks use it
  std::mutex mutex_;
  AuditFile::State published_;  // by the last task; under `mutex_`
  AuditFile::State seen_;
  std::uint64_t dropped_ = 0, lost_logged_ = 0;
  std::optional<DiskThread> thread_;  // last: it ends before what its tasks use
};

}  // namespace ringroad::control
