#include "control/audit/record.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "absl/time/time.h"
#include "control/tls/sha256.h"
#include "dataplane/base/limits.h"
#include "dataplane/system/file.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kForeignLineBytesMax = 1024 * 1024;

std::string time_text(Nanos time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixNanos(time.count),
                          absl::UTCTimeZone());
}

}  // namespace

bool is_audit_hash(std::string_view text) {
  return text.size() == kAuditHashDigits &&
         text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string make_audit_line(const AuditMark& last, Nanos time, NodeId node, std::string_view event,
                            const AuditFields& fields) {
  AuditFields line = AuditFields::object();
  line["sequence"] = last.sequence + 1;
  line["time"] = time_text(time);
  line["node"] = node.value;
  line["event"] = std::string(event);
  for (const auto& [key, value] : fields.items()) line[key] = value;
  line["before"] = last.hash;
  return line.dump(-1, ' ', false, AuditFields::error_handler_t::replace);
}

std::optional<AuditRecord> read_audit_record(std::string_view line) {
  if (line.size() > kAuditLineBytesMax || !line.starts_with('{')) return std::nullopt;
  AuditFields fields = AuditFields::parse(line, nullptr, false);
  if (!fields.is_object()) return std::nullopt;
  for (const char* key : {"sequence", "node"}) {
    if (!fields.contains(key) || !fields[key].is_number_unsigned()) return std::nullopt;
  }
  for (const char* key : {"time", "event", "before"}) {
    if (!fields.contains(key) || !fields[key].is_string()) return std::nullopt;
  }
  const auto node = fields["node"].get<std::uint64_t>();
  AuditRecord record;
  record.before = fields["before"].get<std::string>();
  if (node < 1 || node > kNodesMax || !is_audit_hash(record.before)) return std::nullopt;
  record.mark = {.sequence = fields["sequence"].get<std::uint64_t>(), .hash = sha256_hex(line)};
  record.node = NodeId{static_cast<std::uint16_t>(node)};
  record.event = fields["event"].get<std::string>();
  record.fields = std::move(fields);
  return record;
}

absl::Status for_each_line(const std::string& path,
                           const std::function<bool(std::string_view, bool)>& take) {
  const auto file = open_named_file(path, O_RDONLY, Pipes::kAllowed);
  if (!file.ok()) return file.status();
  std::string text, chunk(64 * 1024, '\0');
  while (true) {
    const ssize_t got = ::read(file->get(), chunk.data(), chunk.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return absl::ErrnoToStatus(errno, to_absl(printable(path)));
    if (got == 0) break;
    text.append(chunk, 0, static_cast<std::size_t>(got));
    std::size_t begin = 0, end = 0;
    while ((end = text.find('\n', begin)) != std::string::npos) {
      if (!take(std::string_view(text).substr(begin, end - begin), true)) return absl::OkStatus();
      begin = end + 1;
    }
    text.erase(0, begin);
    if (text.size() > kForeignLineBytesMax) {
      return absl::FailedPreconditionError(
          cat(printable(path), ": a line of more than 1 MiB: this is no audit log"));
    }
  }
  if (!text.empty()) take(text, false);
  return absl::OkStatus();
}

}  // namespace ringroad::control
