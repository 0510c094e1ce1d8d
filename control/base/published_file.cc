#include "control/base/published_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"
#include "dataplane/system/unix_listener.h"

namespace ringroad::control {
namespace {

absl::Status publishing_fault(const std::string& path) {
  return absl::ErrnoToStatus(errno, to_absl(printable(path)));
}

// An earlier control process's file, if this process may go on with it.
FileDescriptor open_earlier(const std::string& path, std::size_t bytes) {
  FileDescriptor file{::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW)};
  struct stat status{};
  const bool fits = file.valid() && ::fstat(file.get(), &status) == 0 && S_ISREG(status.st_mode) &&
                    status.st_uid == ::geteuid() && status.st_nlink == 1 &&
                    static_cast<std::size_t>(status.st_size) == bytes;
  if (!fits) file.reset();
  return file;
}

// Only for those who may attach. `group` may be empty.
absl::Status give_to_group(const FileDescriptor& file, const std::string& path,
                           const std::string& group) {
  const auto id = find_group(group);
  if (!group.empty() && !id) {
    return absl::NotFoundError(cat(printable(path), ": no group is named \"", printable(group),
                                   "\"; fix: ", Advice().add_group(group)));
  }
  const bool is_done = (!id || ::fchown(file.get(), static_cast<uid_t>(-1), *id) == 0) &&
                       ::fchmod(file.get(), id ? 0640 : 0600) == 0;
  return is_done ? absl::OkStatus() : publishing_fault(path);
}

}  // namespace

PublishedFile::PublishedFile(std::string path, FileDescriptor file, std::size_t bytes)
    : path_(std::move(path)), file_(std::move(file)), bytes_(bytes) {
  void* at = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file_.get(), 0);
  if (at != MAP_FAILED) memory_ = at;
}

PublishedFile::~PublishedFile() {
  if (memory_ != nullptr) ::munmap(memory_, bytes_);
  if (!is_published_) ::unlink(draft().c_str());
}

absl::StatusOr<std::unique_ptr<PublishedFile>> PublishedFile::make(const std::string& path,
                                                                   const std::string& group,
                                                                   std::size_t bytes) {
  std::error_code ignored;  // open() says what is wrong
  std::filesystem::create_directories(std::filesystem::path{path}.parent_path(), ignored);
  const std::string draft = path + ".new";
  ::unlink(draft.c_str());
  FileDescriptor descriptor{
      ::open(draft.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600)};
  if (!descriptor.valid() || ::ftruncate(descriptor.get(), static_cast<off_t>(bytes)) != 0) {
    return publishing_fault(draft);
  }
  if (auto status = give_to_group(descriptor, draft, group); !status.ok()) return status;
  std::unique_ptr<PublishedFile> file{new PublishedFile(path, std::move(descriptor), bytes)};
  if (file->memory_ == nullptr) return publishing_fault(draft);
  return file;
}

absl::StatusOr<std::unique_ptr<PublishedFile>> PublishedFile::continue_or_make(
    const std::string& path, const std::string& group, std::size_t bytes,
    std::size_t reserved_bytes) {
  if (FileDescriptor earlier = open_earlier(path, bytes); earlier.valid()) {
    if (auto status = give_to_group(earlier, path, group); !status.ok()) return status;
    std::unique_ptr<PublishedFile> file{new PublishedFile(path, std::move(earlier), bytes)};
    file->is_published_ = true;
    if (file->memory_ == nullptr) return publishing_fault(path);
    return file;
  }
  auto file = make(path, group, bytes);
  if (!file.ok()) return file;
  if (auto status = (*file)->reserve(0, reserved_bytes); !status.ok()) return status;
  if (auto status = (*file)->publish(); !status.ok()) return status;
  return file;
}

absl::Status PublishedFile::reserve(std::size_t offset, std::size_t bytes) {
  const int error =
      ::posix_fallocate(file_.get(), static_cast<off_t>(offset), static_cast<off_t>(bytes));
  if (error == 0) return absl::OkStatus();
  errno = error;
  return publishing_fault(path_);
}

absl::Status PublishedFile::publish() {
  if (is_published_) return absl::OkStatus();
  if (::rename(draft().c_str(), path_.c_str()) != 0) return publishing_fault(path_);
  is_published_ = true;
  return absl::OkStatus();
}

}  // namespace ringroad::control
