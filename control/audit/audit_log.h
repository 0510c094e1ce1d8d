// The audit log of a node's control process: a line for each handshake, each change and each start,
// in a file that only its user reads. See record.h for the lines.
//
// Faults of the file stop nothing. Lines that cannot be written are counted, and the next line has
// their number. A line that was cut short, by a crash or a full disk, stays as it is; a line "torn"
// behind it names it by its hash.
//
// A file may be moved away, as logrotate does. Then the next line stands in a new one, and goes on
// where the old one ended. One thread's.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "control/audit/record.h"
#include "control/base/log.h"
#include "dataplane/config/config.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::control {

// Where a node's audit log goes; empty: nowhere. Without /control/audit/file it is in the folder
// that the service manager gave us for such files ($STATE_DIRECTORY).
std::string audit_file_of(const NodeConfig& config);

class AuditLog {
 public:
  // `log` outlives it. An empty path: all calls do nothing.
  AuditLog(std::string path, NodeId node, Log& log)
      : path_(std::move(path)), node_(node), log_(log) {}

  bool is_wanted() const { return !path_.empty(); }
  void write(std::string_view event, const AuditFields& fields = AuditFields::object());
  // Begins a new file at once, if the old one was moved away. Without a line in it, a process that
  // is killed now would leave nothing to go on from. Called again and again.
  void look_for_move();
  // Why it cannot be written, with the mend; empty: it can, as far as is known.
  const std::string& fault() const { return fault_; }

  // The last line that tells of this node itself, and not of what its peers said.
  const AuditMark& own() const { return own_; }
  // Brings all lines to the disk; may take some milliseconds. False: they may not be there.
  [[nodiscard]] bool flush();

 private:
  absl::Status open();
  absl::Status read_end(std::uint64_t size);
  void go_on_behind(const AuditMark& mark);
  absl::Status append(std::string_view event, const AuditFields& fields);
  absl::Status try_to_write(std::string_view event, const AuditFields& fields);
  bool is_moved() const;

  const std::string path_;
  const NodeId node_;
  Log& log_;
  FileDescriptor file_;
  AuditMark last_, own_;
  std::string loose_;  // what stands in the file behind the last whole line
  std::uint64_t lost_ = 0;
  std::string fault_;
};

}  // namespace ringroad::control
