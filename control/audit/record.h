// A line of the audit log, and how lines are read from a file.
//
//   {"sequence":17,"time":"2026-03-01T12:00:00.123Z","node":1,"event":"stop","before":"9f..."}
//
// `before` is the SHA-256 of the line before, without its newline; of the first one it is all
// zeros. So a line can be changed or removed only if all later ones are written anew. The other
// nodes remember the last line, and notice that.
//
// The node's own rotation renames FILE to FILE.1, and so on. Each new file begins with a line
// "rotation". Before the oldest file is deleted, a line "deletion" names the first line that stays.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "control/core/audit_mark.h"
#include "dataplane/base/ids.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

using AuditFields = nlohmann::ordered_json;

inline constexpr std::size_t kAuditLineBytesMax = 64 * 1024;

inline constexpr int kAuditFilesKept = 8;  // besides the present one
inline constexpr char kAuditRotation[] = "rotation", kAuditFilesKeptKey[] = "files_kept";
inline constexpr char kAuditDeletion[] = "deletion", kAuditKeptFromKey[] = "kept_from";

// Number 0 is the present file.
inline std::string rotated_audit_file(const std::string& path, int number) {
  return number == 0 ? path : path + "." + std::to_string(number);
}

struct AuditRecord {
  AuditMark mark;
  NodeId node;  // whose log it is
  std::string event;
  std::string before;
  AuditFields fields;  // all of them
};

bool is_audit_hash(std::string_view text);

// The line that follows `last`, without a newline. `time` is the wall clock's.
std::string make_audit_line(const AuditMark& last, Nanos time, NodeId node, std::string_view event,
                            const AuditFields& fields);
// Nothing when the line is none of an audit log.
std::optional<AuditRecord> read_audit_record(std::string_view line);

// Calls take(line, whether its newline was there) until it returns false. Errors: the file cannot
// be read, or has a line of more than 1 MiB.
absl::Status for_each_line(const std::string& path,
                           const std::function<bool(std::string_view, bool)>& take);

}  // namespace ringroad::control
