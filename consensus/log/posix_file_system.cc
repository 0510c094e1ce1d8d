#include "consensus/log/posix_file_system.h"

#include <dirent.h>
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
#include "consensus/log/layout.h"
#include "dataplane/base/freed.h"

namespace ringroad::raft::durable {

namespace {

namespace fs = std::filesystem;

absl::Status error_of(int error, const std::string& what) {
  if (error == ENOSPC || error == EDQUOT) {
    return absl::ResourceExhaustedError(absl::StrCat(what, ": no space left"));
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

  void drop_cache() override {
    (void)::posix_fadvise(descriptor_.get(), 0, 0, POSIX_FADV_DONTNEED);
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

// The lock keeps other writers out, and systemd-tmpfiles (tmpfiles.d(5), "Age"). That holds the
// lock itself while it looks into the folder, so this waits a few seconds.
absl::Status lock_for_writing(const FileDescriptor& folder, const std::string& path) {
  for (int tries = 0; tries < 300; ++tries) {
    // Some network file systems cannot lock a folder.
    if (::flock(folder.get(), LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return {};
    ::usleep(10'000);
  }
  return absl::UnavailableError(
      absl::StrCat("another process is using this directory; fix: stop it (fuser -v ", path,
                   " names it), or give each node a directory of its own"));
}

// What is lost with the file of this name. kNone: the log does not need it.
LostFiles kind_of(const std::string& name) {
  if (name.ends_with(kPartSuffix)) return LostFiles::kNone;
  if (name.starts_with(kSegmentPrefix)) return LostFiles::kSegment;
  if (name.starts_with(kSnapshotPrefix)) return LostFiles::kSnapshot;
  const bool is_identity =
      name == kIdentityName || name == kFoundingName || name == kSigningKeyName;
  return is_identity ? LostFiles::kIdentity : LostFiles::kNone;
}

// An error that leaves the answer open, such as a missing permission, does not count.
bool is_lost(int folder, const std::string& path, std::pair<std::uint64_t, std::uint64_t> id) {
  struct stat status{};
  if (::fstatat(folder, path.c_str(), &status, 0) != 0) {
    return errno == ENOENT || errno == ENOTDIR || errno == ESTALE;
  }
  return status.st_dev != id.first || status.st_ino != id.second;
}

}  // namespace

PosixFileSystem::PosixFileSystem(std::string path, FileDescriptor folder)
    : path_(std::move(path)), folder_(std::move(folder)) {
  std::error_code error;
  absolute_path_ = fs::absolute(path_, error);
  if (error) absolute_path_ = path_;
}

absl::StatusOr<std::unique_ptr<PosixFileSystem>> PosixFileSystem::create(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) == 0) {
    // The new name is durable only when its parent is flushed, which takes the right to read that.
    if (const auto parent = open_folder(path + "/.."); parent.ok()) {
      if (absl::Status status = (*parent)->flush_folder(); !status.ok()) return status;
    }
  } else if (errno != EEXIST) {
    return error_of(errno, absl::StrCat("make ", path));
  }
  return open_for_writing(path);
}

absl::StatusOr<std::unique_ptr<PosixFileSystem>> PosixFileSystem::open_for_writing(
    const std::string& path) {
  auto files = open_folder(path);
  if (!files.ok()) return files;
  if (absl::Status status = lock_for_writing((*files)->folder_, path); !status.ok()) return status;
  return files;
}

absl::StatusOr<std::unique_ptr<PosixFileSystem>> PosixFileSystem::open_folder(
    const std::string& path) {
  FileDescriptor folder{::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (!folder.valid()) return error_of(errno, absl::StrCat("open ", path));
  return std::unique_ptr<PosixFileSystem>(new PosixFileSystem(path, std::move(folder)));
}

absl::StatusOr<std::unique_ptr<File>> PosixFileSystem::open(const std::string& name,
                                                            OpenMode mode) {
  const std::string path = absl::StrCat(path_, "/", name);
  const int flags = kFlags[static_cast<std::size_t>(mode)] | O_CLOEXEC;
  FileDescriptor descriptor{::openat(folder_.get(), name.c_str(), flags, 0600)};
  if (!descriptor.valid()) return error_of(errno, absl::StrCat("open ", path));
  if (mode == OpenMode::kCreate || !watched_.contains(name)) watch(name);
  return std::make_unique<PosixFile>(path, std::move(descriptor));
}

absl::Status PosixFileSystem::rename(const std::string& from, const std::string& to) {
  if (::renameat(folder_.get(), from.c_str(), folder_.get(), to.c_str()) != 0) {
    return error_of(errno, absl::StrCat("rename ", path_, "/", from, " to ", to));
  }
  watched_.erase(from);
  watch(to);
  return absl::OkStatus();
}

absl::Status PosixFileSystem::remove(const std::string& name) {
  if (::unlinkat(folder_.get(), name.c_str(), 0) != 0) {
    return error_of(errno, absl::StrCat("remove ", path_, "/", name));
  }
  watched_.erase(name);
  return absl::OkStatus();
}

absl::Status PosixFileSystem::flush_folder() {
  if (::fsync(folder_.get()) != 0) return error_of(errno, absl::StrCat("flush ", path_));
  return absl::OkStatus();
}

// By the descriptor, like all other calls: the path may lead to another folder by now.
absl::StatusOr<std::vector<std::string>> PosixFileSystem::list() {
  const int descriptor = ::openat(folder_.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const std::unique_ptr<DIR, Freed<::closedir>> entries(descriptor < 0 ? nullptr
                                                                       : ::fdopendir(descriptor));
  if (entries == nullptr) {
    const int error = errno;
    if (descriptor >= 0) ::close(descriptor);
    return error_of(error, absl::StrCat("list ", path_));
  }
  std::vector<std::string> names;
  while (true) {
    errno = 0;
    const dirent* const entry = ::readdir(entries.get());
    if (entry == nullptr) break;
    struct stat status{};
    if (::fstatat(descriptor, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0) continue;
    if (S_ISREG(status.st_mode)) names.emplace_back(entry->d_name);
  }
  if (errno != 0) return error_of(errno, absl::StrCat("list ", path_));
  std::ranges::sort(names);
  return names;
}

absl::StatusOr<std::uint64_t> PosixFileSystem::free_bytes() {
  struct statvfs status{};
  if (::fstatvfs(folder_.get(), &status) != 0) return error_of(errno, absl::StrCat("stat ", path_));
  return std::uint64_t{status.f_bavail} * status.f_frsize;
}

void PosixFileSystem::watch(const std::string& name) {
  if (kind_of(name) == LostFiles::kNone) return;
  struct stat status{};
  if (::fstatat(folder_.get(), name.c_str(), &status, 0) == 0) {
    watched_[name] = {status.st_dev, status.st_ino};
  } else {
    watched_.erase(name);
  }
}

bool PosixFileSystem::has_changed() {
  struct stat folder{};
  if (::fstat(folder_.get(), &folder) != 0) return true;
  const decltype(changed_at_) time{folder.st_ctim.tv_sec, folder.st_ctim.tv_nsec};
  return std::exchange(changed_at_, time) != time;
}

LostFiles PosixFileSystem::find_lost() {
  struct stat folder{};
  if (::fstat(folder_.get(), &folder) == 0 &&
      is_lost(AT_FDCWD, absolute_path_, {folder.st_dev, folder.st_ino})) {
    return LostFiles::kDirectory;
  }
  // A snapshot exists once its manifest does, and the names sort by index.
  std::string_view latest;
  for (const auto& [name, id] : watched_) {
    if (name.ends_with(".manifest")) latest = std::string_view(name).substr(0, name.rfind('.'));
  }
  for (const auto& [name, id] : watched_) {
    const LostFiles kind = kind_of(name);
    if (kind == LostFiles::kSnapshot && (latest.empty() || !name.starts_with(latest))) continue;
    if (is_lost(folder_.get(), name, id)) return kind;
  }
  return LostFiles::kNone;
}

}  // namespace ringroad::raft::durable
