#include "control/audit/audit_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>

#include "absl/status/statusor.h"
#include "control/tls/sha256.h"
#include "dataplane/system/open_file.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// At the file's end; holds the last whole line and what a full disk left behind it.
constexpr std::uint64_t kEndBytesMax = 1024 * 1024;
constexpr std::string_view kLineBegin = "{\"sequence\":";
// Each attempt to rotate may write a line, so failed ones are this far apart.
constexpr std::uint64_t kRotationRetryBytes = 4'096;

absl::Status failure(std::string_view what) {
  const int error = errno;
  return absl::InternalError(cat(what, ": ", std::strerror(error)));
}

struct AuditFileEnd {
  std::uint64_t size = 0;
  std::optional<AuditMark> last;  // the last whole line
  bool lacks_newline = false;     // of that line
  std::string loose;              // what stands behind it
};

absl::StatusOr<AuditFileEnd> read_audit_end(const FileDescriptor& file) {
  struct stat facts{};
  if (::fstat(file.get(), &facts) != 0) return failure("it cannot be read");
  AuditFileEnd found{.size = static_cast<std::uint64_t>(facts.st_size)};
  std::string text(std::min(found.size, kEndBytesMax), '\0');
  const auto begin = static_cast<off_t>(found.size - text.size());
  if (::pread(file.get(), text.data(), text.size(), begin) != static_cast<ssize_t>(text.size())) {
    return failure("its end cannot be read");
  }
  std::size_t end = text.rfind('\n');
  const std::size_t tail = end == std::string::npos ? 0 : end + 1;
  if (const auto record = read_audit_record(std::string_view(text).substr(tail))) {
    found.last = record->mark;
    found.lacks_newline = true;
    return found;
  }
  while (end != std::string::npos) {
    const std::size_t before = end == 0 ? std::string::npos : text.rfind('\n', end - 1);
    const std::size_t first = before == std::string::npos ? 0 : before + 1;
    if (const auto record = read_audit_record(std::string_view(text).substr(first, end - first))) {
      found.last = record->mark;
      found.loose = text.substr(end + 1);
      return found;
    }
    end = before;
  }
  // The very first line may have been cut short.
  const std::size_t known = std::min(text.size(), kLineBegin.size());
  if (text.size() < found.size || text.substr(0, known) != kLineBegin.substr(0, known)) {
    return absl::FailedPreconditionError("it holds something else");
  }
  found.loose = std::move(text);
  return found;
}

std::optional<AuditMark> last_audit_line(const std::string& path) {
  const OpenedFile opened = open_file(path, O_RDONLY, Pipes::kRefused);
  if (!opened.file.valid()) return std::nullopt;
  const auto end = read_audit_end(opened.file);
  return end.ok() ? end->last : std::nullopt;
}

}  // namespace

void AuditFile::write(Nanos time, std::string_view event, const AuditFields& fields) {
  time_ = time;
  if (const absl::Status status = try_to_write(event, fields); !status.ok()) {
    count_lost(1);
    state_.fault =
        cat("the audit log ", printable(path_), " is not written: ", message_of(status),
            "; fix: free some space there, correct the permissions, or change /control/audit/file");
    return;
  }
  maybe_rotate();
  state_.fault = rotation_fault_;
}

void AuditFile::count_lost(std::uint64_t lines) {
  lost_ += lines;
  state_.lost_total += lines;
}

absl::Status AuditFile::try_to_write(std::string_view event, const AuditFields& fields) {
  if (!file_.valid() || is_moved()) {
    if (auto status = open(); !status.ok()) return status;
  }
  if (!loose_.empty()) {
    const AuditFields torn = {{"bytes", loose_.size()}, {"sha256", sha256_hex(loose_)}};
    if (auto status = append("torn", torn); !status.ok()) return status;
  }
  return append(event, fields);
}

void AuditFile::look_for_move(Nanos time) {
  if (file_.valid() && is_moved()) write(time, kAuditRotation, AuditFields::object());
}

// Or removed. Everybody sees by the next file what is missing.
bool AuditFile::is_moved() const {
  struct stat ours{}, there{};
  return ::fstat(file_.get(), &ours) != 0 || ::stat(path_.c_str(), &there) != 0 ||
         ours.st_ino != there.st_ino || ours.st_dev != there.st_dev;
}

absl::Status AuditFile::open() {
  if (const std::string fault = file_type_fault(path_, Pipes::kRefused); !fault.empty()) {
    file_.reset();
    return absl::FailedPreconditionError("it " + fault);
  }
  file_.reset(::open(path_.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  if (!file_.valid()) return failure("it cannot be opened");
  const absl::Status status = ::flock(file_.get(), LOCK_EX | LOCK_NB) != 0
                                  ? absl::FailedPreconditionError("another process writes it")
                                  : continue_chain();
  if (!status.ok()) file_.reset();
  return status;
}

absl::Status AuditFile::continue_chain() {
  auto end = read_audit_end(file_);
  if (!end.ok()) return end.status();
  size_ = end->size;
  loose_ = std::move(end->loose);
  if (end->last) go_on_behind(*end->last);
  if (end->lacks_newline) {
    if (::write(file_.get(), "\n", 1) != 1) return failure("it cannot be written");
    ++size_;
  }
  if (end->last || rotate_bytes_ == 0) return absl::OkStatus();
  // An earlier process may have died in the middle of a rotation.
  if (const auto last = last_audit_line(rotated_audit_file(path_, 1))) go_on_behind(*last);
  if (last_.sequence == 0 || !loose_.empty()) return absl::OkStatus();
  return append(kAuditRotation, {{kAuditFilesKeptKey, kAuditFilesKept}});
}

// A file that ends earlier than we know was cut off meanwhile: the gap stays to be seen.
void AuditFile::go_on_behind(const AuditMark& mark) {
  if (mark.sequence >= last_.sequence) last_ = mark;
}

absl::Status AuditFile::append(std::string_view event, const AuditFields& fields) {
  AuditFields all = fields;
  if (lost_ > 0) all["lost"] = lost_;
  const std::string line = make_audit_line(last_, time_, node_, event, all);
  const std::string data = cat(loose_.empty() ? "" : "\n", line, "\n");
  const ssize_t written = ::write(file_.get(), data.data(), data.size());
  if (written == static_cast<ssize_t>(data.size())) {
    last_ = {.sequence = last_.sequence + 1, .hash = sha256_hex(line)};
    if (event != "peer") state_.own = last_;
    size_ += data.size();
    loose_.clear();
    lost_ = 0;
    return absl::OkStatus();
  }
  const absl::Status status = written < 0 ? failure("it cannot be written")
                                          : absl::ResourceExhaustedError("the disk is full");
  file_.reset();  // the next one looks what there is of this one
  return status;
}

void AuditFile::flush() {
  if (file_.valid() && ::fdatasync(file_.get()) == 0) state_.durable = state_.own;
}

// A rotation that fails loses no line: the present file grows on.
void AuditFile::maybe_rotate() {
  if (rotate_bytes_ == 0) return;
  if (size_ >= rotate_bytes_) {
    if (size_ < retry_at_size_) return;
    if (const absl::Status status = rotate(); !status.ok()) {
      retry_at_size_ = size_ + kRotationRetryBytes;
      rotation_fault_ =
          cat("the audit log ", printable(path_), " is not rotated: ", message_of(status),
              "; fix: let the node's user create and rename files in that directory");
      return;
    }
  }
  retry_at_size_ = 0;
  rotation_fault_.clear();
}

// Files move up only as far as the first free number, so a repeated attempt deletes no second one.
absl::Status AuditFile::rotate() {
  const auto name = [this](int number) { return rotated_audit_file(path_, number); };
  int top = 1;
  while (top < kAuditFilesKept && ::access(name(top).c_str(), F_OK) == 0) ++top;
  // The deletion is on the disk before it happens, or a crash would make it look like tampering.
  if (const auto last = last_audit_line(name(top))) {
    const AuditFields fields = {{kAuditKeptFromKey, last->sequence + 1}};
    if (auto status = append(kAuditDeletion, fields); !status.ok()) return status;
  }
  if (::fdatasync(file_.get()) != 0) return failure("it cannot be flushed");
  for (; top > 0; --top) {
    if (std::rename(name(top - 1).c_str(), name(top).c_str()) != 0) {
      return failure("a file cannot be renamed");
    }
  }
  return open();
}

}  // namespace ringroad::control
