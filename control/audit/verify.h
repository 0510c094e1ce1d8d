// Whether an audit log is as its node wrote it: each line follows from the one before, and from
// what other nodes remember of it.
//
// Only the other nodes' logs reveal somebody who changes lines and writes all later ones anew.
// Their newest hash may be a minute old. Lines that were cut off since then leave no trace.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/audit/record.h"

namespace ringroad::control {

// One node's record of another node's log.
struct AuditWitness {
  NodeId witness, about;
  AuditMark mark;  // a line that `about` had
  std::string time;
};

struct AuditVerdict {
  NodeId node;              // whose log it is; kNoNode: it has no line
  std::uint64_t first = 1;  // the number of the first line that is there
  AuditMark last;
  std::uint64_t torn = 0;        // lines that a crash or a full disk cut short
  bool ends_torn = false;        // such a one is the last, which control names when it goes on
  std::uint64_t lost = 0;        // lines that could not be written
  std::string fault;             // the first line changed, removed or cut off; empty: none is
  bool lacks_only_head = false;  // the fault is that first lines are missing; the rest is whole
  std::vector<AuditWitness> witnessed;
};

// For a node, the line from which its log has to be there. The entry of kNoNode holds for nodes
// without one. The default is line 1, or the first line that the node's own rotation has kept.
using AuditBeginnings = std::map<NodeId, std::uint64_t>;

// One log in several files: those that were moved away come first, in their order. If its first
// lines are missing, the rest is checked all the same. Errors: a file cannot be read.
absl::StatusOr<AuditVerdict> verify_audit_log(const std::vector<std::string>& paths,
                                              const std::vector<AuditWitness>& witnesses,
                                              const AuditBeginnings& beginnings = {});
inline absl::StatusOr<AuditVerdict> verify_audit_log(const std::string& path,
                                                     const std::vector<AuditWitness>& witnesses) {
  return verify_audit_log(std::vector{path}, witnesses);
}

// Puts the files that a node has rotated itself before its present file, oldest first. A log of
// which the caller names an old file stays as it is.
std::vector<std::string> with_rotated_files(const std::vector<std::string>& paths);

// Parts files into logs, by the node that wrote them, and keeps their order. A file with line 1
// begins another log.
std::vector<std::vector<std::string>> part_audit_logs(const std::vector<std::string>& paths);

}  // namespace ringroad::control
