// Appends the lines of an audit log to its file. Each call may block on the disk. One thread's.
//
// Lines that cannot be written are counted, and the next line has their number. A line that was cut
// short, by a crash or a full disk, stays as it is; a line "torn" behind it names it by its hash.
//
// A file may be moved away, as logrotate does, or rotated here (record.h). Then the next line
// stands in a new one, and goes on where the old one ended.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "control/audit/record.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::control {

class AuditFile {
 public:
  struct State {
    std::string fault;  // why lines are not written or not rotated, with the fix; empty: they are
    std::uint64_t lost_total = 0;
    // The last line that tells of this node itself, and not of what its peers said.
    AuditMark own;
    AuditMark durable;  // `own` at the last flush
  };

  // With a `rotate_bytes` of 0, the file is never rotated.
  AuditFile(std::string path, NodeId node, std::uint64_t rotate_bytes)
      : path_(std::move(path)), node_(node), rotate_bytes_(rotate_bytes) {}

  // `time` is the wall clock's.
  void write(Nanos time, std::string_view event, const AuditFields& fields);
  void count_lost(std::uint64_t lines);
  // Begins a new file at once, if the old one was moved away. Without a line in it, a process that
  // is killed now would leave nothing to go on from.
  void look_for_move(Nanos time);
  void flush();
  const State& state() const { return state_; }

 private:
  absl::Status try_to_write(std::string_view event, const AuditFields& fields);
  absl::Status open();
  absl::Status continue_chain();
  void go_on_behind(const AuditMark& mark);
  absl::Status append(std::string_view event, const AuditFields& fields);
  bool is_moved() const;
  void maybe_rotate();
  absl::Status rotate();

  const std::string path_;
  const NodeId node_;
  const std::uint64_t rotate_bytes_;
  FileDescriptor file_;
  std::uint64_t size_ = 0;
  Nanos time_;  // of the present call
  AuditMark last_;
  std::string loose_;  // what stands in the file behind the last whole line
  std::uint64_t lost_ = 0;
  std::uint64_t retry_at_size_ = 0;  // after a rotation that failed
  std::string rotation_fault_;
  State state_;
};

}  // namespace ringroad::control
