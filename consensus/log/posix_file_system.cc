#include "consensus/log/posix_file_system.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "absl/strings/str_cat.h"

namespace ringroad::raft::durable {

namespace {

namespace fs = std::filesystem;

absl::Status error_of(int error, const std::string& what) {
  if (error == ENOSPC || error == EDQUOT) {
    return absl::ResourceExhaustedError(absl::StrCat(what, ": no room left"));
  }
  if (error == EIO) return absl::DataLossError(absl::StrCat(what, ": I/O error"));
  return absl::ErrnoToStatus(error, what);
}

class PosixFile : public File {
 public:
  PosixFile(std::string path, FileDescriptor descriptor)
      : path_(std::move(path)), descriptor_(std::move(descriptor)) {}

  absl::Status write(std::uint64_t offset, std::span<const std::byte> bytes) override {
    while (!bytes.empty()) {
      const ssize_t count =
          ::pwrite(descriptor_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (count < 0 && errno == EINTR) continue;
      if (count < 0) return error_of(errno, absl::StrCat("write ", path_));
      offset += static_cast<std::uint64_t>(count);
      bytes = bytes.subspan(static_cast<std::size_t>(count));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::size_t> read(std::uint64_t offset, std::span<std::byte> to) override {
    std::size_t done = 0;
    while (done < to.size()) {
      const ssize_t count = ::pread(descriptor_.get(), to.data() + done, to.size() - done,
                                    static_cast<off_t>(offset + done));
      if (count < 0 && errno == EINTR) continue;
      if (count < 0) return error_of(errno, absl::StrCat("read ", path_));
      if (count == 0) break;
      done += static_cast<std::size_t>(count);
    }
    return done;
  }

  absl::Status flush() override {
    if (::fdatasync(descriptor_.get()) != 0) return error_of(errno, absl::StrCat("flush ", path_));
    return absl::OkStatus();
  }

  void begin_flush() override {
    (void)::sync_file_range(descriptor_.get(), 0, 0, SYNC_FILE_RANGE_WRITE);
  }

  absl::StatusOr<std::uint64_t> size() override {
    struct stat status{};
    if (::fstat(descriptor_.get(), &status) != 0)
      return error_of(errno, absl::StrCat("stat ", path_));
    return static_cast<std::uint64_t>(status.st_size);
  }

 private:
  std::string path_;
  FileDescriptor descriptor_;
};

constexpr int kFlags[] = {O_RDONLY, O_RDWR, O_RDWR | O_CREAT | O_TRUNC};  // by OpenMode

// systemd-tmpfiles takes nothing out of a locked folder (tmpfiles.d(5), "Age"). It holds the lock
// itself while it looks there. After a second the log does without.
void keep_cleaners_away(const FileDescriptor& folder) {
  for (int tries = 0; tries < 100; ++tries) {
    if (::flock(folder.get(), LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK) return;
    ::usleep(10'000);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<PosixFileSystem>> PosixFileSystem::create(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
    return error_of(errno, absl::StrCat("make ", path));
  }
  return open_folder(path);
}

absl::StatusOr<std::unique_ptr<PosixFileSystem>> PosixFileSystem::open_folder(
    const std::string& path) {
  FileDescriptor folder{::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (!folder.valid()) return error_of(errno, absl::StrCat("open ", path));
  keep_cleaners_away(folder);
  return std::unique_ptr<PosixFileSystem>(new PosixFileSystem(path, std::move(folder)));
}

absl::StatusOr<std::unique_ptr<File>> PosixFileSystem::open(const std::string& name,
                                                            OpenMode mode) {
  const std::string path = absl::StrCat(path_, "/", name);
  const int flags = kFlags[static_cast<std::size_t>(mode)] | O_CLOEXEC;
  FileDescriptor descriptor{::openat(folder_.get(), name.c_str(), flags, 0600)};
  if (!descriptor.valid()) return error_of(errno, absl::StrCat("open ", path));
  return std::make_unique<PosixFile>(path, std::move(descriptor));
}

absl::Status PosixFileSystem::rename(const std::string& from, const std::string& to) {
  if (::renameat(folder_.get(), from.c_str(), folder_.get(), to.c_str()) != 0) {
    return error_of(errno, absl::StrCat("rename ", path_, "/", from, " to ", to));
  }
  return absl::OkStatus();
}

absl::Status PosixFileSystem::remove(const std::string& name) {
  if (::unlinkat(folder_.get(), name.c_str(), 0) != 0) {
    return error_of(errno, absl::StrCat("remove ", path_, "/", name));
  }
  return absl::OkStatus();
}

absl::Status PosixFileSystem::flush_folder() {
  if (::fsync(folder_.get()) != 0) return error_of(errno, absl::StrCat("flush ", path_));
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> PosixFileSystem::list() {
  std::vector<std::string> names;
  std::error_code error, gone;
  for (fs::directory_iterator at(path_, error), end; !error && at != end; at.increment(error)) {
    if (fs::is_regular_file(at->symlink_status(gone))) names.push_back(at->path().filename());
  }
  if (error) return error_of(error.value(), absl::StrCat("list ", path_));
  std::ranges::sort(names);
  return names;
}

absl::StatusOr<std::uint64_t> PosixFileSystem::free_bytes() {
  struct statvfs status{};
  if (::fstatvfs(folder_.get(), &status) != 0) return error_of(errno, absl::StrCat("stat ", path_));
  return std::uint64_t{status.f_bavail} * status.f_frsize;
}

}  // namespace ringroad::raft::durable
