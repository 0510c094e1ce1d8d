#include "dataplane/system/file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "dataplane/base/edited_text.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

absl::Status fault_at(const std::string& path) {
  return absl::ErrnoToStatus(errno, to_absl(printable(path)));
}

std::string draft_of(const NewFile& file) { return file.path + ".new"; }

// Nobody else can read it for a moment before it has its mode. It gets the owner of the file that
// it will replace.
absl::Status write_new(const std::string& path, const NewFile& file) {
  const FileDescriptor opened{::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
  if (!opened.valid()) return fault_at(path);
  absl::Cleanup half_written = [&path] { ::unlink(path.c_str()); };
  struct stat old{};
  struct stat own{};
  const bool is_foreign = ::stat(file.path.c_str(), &old) == 0 &&
                          ::fstat(opened.get(), &own) == 0 &&
                          (old.st_uid != own.st_uid || old.st_gid != own.st_gid);
  // A file that root has put into this user's directory becomes the user's.
  const bool may_change_owner = old.st_uid == 0 && own.st_uid != 0;
  if (is_foreign && !may_change_owner && ::fchown(opened.get(), old.st_uid, old.st_gid) != 0)
    return fault_at(path);
  if (::fchmod(opened.get(), file.mode) != 0) return fault_at(path);
  for (std::string_view rest = file.text; !rest.empty();) {
    const ssize_t written = ::write(opened.get(), rest.data(), rest.size());
    if (written < 0 && errno != EINTR) return fault_at(path);
    rest.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
  }
  if (::fsync(opened.get()) != 0) return fault_at(path);
  std::move(half_written).Cancel();
  return absl::OkStatus();
}

}  // namespace

std::optional<std::string> read_file(const std::string& path, std::size_t bytes_max) {
  const OpenedFile opened = open_file(path, O_RDONLY, Pipes::kAllowed);
  return opened.file.valid() ? read_to_end(opened.file.get(), bytes_max) : std::nullopt;
}

absl::StatusOr<FileDescriptor> open_named_file(const std::string& path, int flags, Pipes pipes,
                                               mode_t mode) {
  OpenedFile opened = open_file(path, flags, pipes, mode);
  if (opened.file.valid()) return std::move(opened.file);
  const int error = errno;
  const bool is_of_type = error == ENXIO || error == EINVAL;
  return absl::Status(
      is_of_type ? absl::StatusCode::kFailedPrecondition : absl::ErrnoToStatusCode(error),
      cat(printable(path), ": ", opened.fault));
}

// A file that says how large it is need not be read for that.
absl::StatusOr<std::string> read_whole_file(const std::string& path, std::size_t bytes_max) {
  std::error_code none;
  const std::uintmax_t told = std::filesystem::file_size(path, none);
  if (none || told <= bytes_max) {
    const auto file = open_named_file(path, O_RDONLY, Pipes::kAllowed);
    if (!file.ok()) return file.status();
    auto text = read_to_end(file->get(), bytes_max + 1);
    if (!text) return absl::ErrnoToStatus(errno, to_absl(printable(path)));
    if (text->size() <= bytes_max) return *std::move(text);
  }
  return absl::FailedPreconditionError(
      cat(printable(path), ": larger than ", megabytes(bytes_max)));
}

absl::StatusOr<std::string> read_text_file(const std::string& path, std::size_t bytes_max) {
  auto bytes = read_whole_file(path, bytes_max);
  if (!bytes.ok()) return bytes;
  const absl::Cleanup may_be_secret = [&bytes] { wipe(bytes->data(), bytes->size()); };
  if (!is_utf8_text(*bytes))
    return absl::InvalidArgumentError(cat(printable(path), ": ", kNotUtf8));
  return normalized_text(*bytes);
}

std::vector<std::string> names_in(const std::string& folder) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    names.push_back(entry->path().filename().string());
  }
  std::ranges::sort(names);
  return names;
}

absl::Status make_file(const NewFile& file) { return write_new(file.path, file); }

absl::Status replace_files(const std::vector<NewFile>& files) {
  const auto cleanup = absl::MakeCleanup([&] {
    for (const NewFile& file : files) ::unlink(draft_of(file).c_str());
  });
  for (const NewFile& file : files) {
    ::unlink(draft_of(file).c_str());  // an interrupted attempt may have left one
    if (auto status = write_new(draft_of(file), file); !status.ok()) return status;
  }
  for (const NewFile& file : files) {
    if (::rename(draft_of(file).c_str(), file.path.c_str()) != 0) return fault_at(file.path);
  }
  return absl::OkStatus();
}

}  // namespace ringroad
