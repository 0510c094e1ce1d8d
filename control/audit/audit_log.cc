#include "control/audit/audit_log.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "control/tls/sha256.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/open_file.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// At the file's end; holds the last whole line and what a full disk left behind it.
constexpr std::uint64_t kEndBytesMax = 1024 * 1024;
constexpr std::string_view kLineBegin = "{\"sequence\":";

absl::Status failure(const char* what) {
  return absl::InternalError(cat(what, ": ", std::strerror(errno)));
}

}  // namespace

std::string audit_file_of(const NodeConfig& config) {
  if (config.control.audit_file) return *config.control.audit_file;
  const char* const folder = std::getenv("STATE_DIRECTORY");
  if (folder == nullptr || *folder != '/') return "";
  const std::string_view folders = folder;  // several have colons between them
  return cat(folders.substr(0, folders.find(':')), "/node-", config.local_node.node_id.value,
             "-audit.log");
}

void AuditLog::write(std::string_view event, const AuditFields& fields) {
  if (!is_wanted()) return;
  const std::uint64_t lost = lost_;
  const absl::Status status = try_to_write(event, fields);
  if (!status.ok()) {
    ++lost_;
    const std::string before = std::exchange(
        fault_, cat("the audit log ", printable(path_), " is not written: ", message_of(status),
                    "; mend: make room and rights there, or change /control/audit/file"));
    if (before != fault_) log_.error(fault_);
    return;
  }
  if (!fault_.empty()) log_.info("the audit log is written again", {{"lost", lost}});
  fault_.clear();
}

absl::Status AuditLog::try_to_write(std::string_view event, const AuditFields& fields) {
  if (!file_.valid() || is_moved()) {
    if (auto status = open(); !status.ok()) return status;
  }
  if (!loose_.empty()) {
    const AuditFields torn = {{"bytes", loose_.size()}, {"sha256", sha256_hex(loose_)}};
    if (auto status = append("torn", torn); !status.ok()) return status;
  }
  return append(event, fields);
}

void AuditLog::look_for_move() {
  if (file_.valid() && is_moved()) write("rotation");
}

// Or removed. Everybody sees by the next file what is missing.
bool AuditLog::is_moved() const {
  struct stat ours{}, there{};
  return ::fstat(file_.get(), &ours) != 0 || ::stat(path_.c_str(), &there) != 0 ||
         ours.st_ino != there.st_ino || ours.st_dev != there.st_dev;
}

absl::Status AuditLog::open() {
  if (const std::string fault = file_type_fault(path_, Pipes::kRefused); !fault.empty()) {
    file_.reset();
    return absl::FailedPreconditionError("it " + fault);
  }
  file_.reset(::open(path_.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  if (!file_.valid()) return failure("it cannot be opened");
  struct stat facts{};
  absl::Status status;
  if (::fstat(file_.get(), &facts) != 0) {
    status = failure("it cannot be read");
  } else if (::flock(file_.get(), LOCK_EX | LOCK_NB) != 0) {
    status = absl::FailedPreconditionError("another process writes it");
  } else {
    status = read_end(static_cast<std::uint64_t>(facts.st_size));
  }
  if (!status.ok()) file_.reset();
  return status;
}

// Finds the last whole line, and what stands behind it.
absl::Status AuditLog::read_end(std::uint64_t size) {
  loose_.clear();
  if (size == 0) return absl::OkStatus();
  std::string text(std::min(size, kEndBytesMax), '\0');
  const auto begin = static_cast<off_t>(size - text.size());
  if (::pread(file_.get(), text.data(), text.size(), begin) != static_cast<ssize_t>(text.size())) {
    return failure("its end cannot be read");
  }
  std::size_t end = text.rfind('\n');
  const std::size_t tail = end == std::string::npos ? 0 : end + 1;
  if (const auto record = read_audit_record(std::string_view(text).substr(tail))) {
    // Nothing but its newline is missing.
    go_on_behind(record->mark);
    return ::write(file_.get(), "\n", 1) == 1 ? absl::OkStatus() : failure("it cannot be written");
  }
  while (end != std::string::npos) {
    const std::size_t before = end == 0 ? std::string::npos : text.rfind('\n', end - 1);
    const std::size_t first = before == std::string::npos ? 0 : before + 1;
    if (const auto record = read_audit_record(std::string_view(text).substr(first, end - first))) {
      go_on_behind(record->mark);
      loose_ = text.substr(end + 1);
      return absl::OkStatus();
    }
    end = before;
  }
  // The very first line may have been cut short.
  const std::size_t known = std::min(text.size(), kLineBegin.size());
  if (text.size() < size || text.substr(0, known) != kLineBegin.substr(0, known)) {
    return absl::FailedPreconditionError("it holds something else");
  }
  loose_ = std::move(text);
  return absl::OkStatus();
}

// A file that ends earlier than we know was cut off meanwhile: the gap stays to be seen.
void AuditLog::go_on_behind(const AuditMark& mark) {
  if (mark.sequence >= last_.sequence) last_ = mark;
}

absl::Status AuditLog::append(std::string_view event, const AuditFields& fields) {
  AuditFields all = fields;
  if (lost_ > 0) all["lost"] = lost_;
  const std::string line = make_audit_line(last_, wall_clock_now(), node_, event, all);
  const std::string data = cat(loose_.empty() ? "" : "\n", line, "\n");
  const ssize_t written = ::write(file_.get(), data.data(), data.size());
  if (written == static_cast<ssize_t>(data.size())) {
    last_ = {.sequence = last_.sequence + 1, .hash = sha256_hex(line)};
    if (event != "peer") own_ = last_;
    loose_.clear();
    lost_ = 0;
    return absl::OkStatus();
  }
  const absl::Status status = written < 0 ? failure("it cannot be written")
                                          : absl::ResourceExhaustedError("the disk is full");
  file_.reset();  // the next one looks what there is of this one
  return status;
}

bool AuditLog::flush() { return file_.valid() && ::fdatasync(file_.get()) == 0; }

}  // namespace ringroad::control
