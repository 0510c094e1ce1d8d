#include "dataplane/system/unix_listener.h"

#include <fcntl.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <thread>
#include <utility>
#include <vector>

#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad {
namespace {

constexpr int kBacklog = 64;

absl::Status failed(const std::string& what) { return absl::ErrnoToStatus(errno, what); }

absl::Status wrong_path(const std::string& path) {
  return absl::InvalidArgumentError(
      cat("\"", printable(path), "\": a socket's path has 1 to ", kSocketPathBytesMax, " bytes"));
}

FileDescriptor new_socket(int type) {
  return FileDescriptor{::socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
}

// Processes that start together take turns in a directory. Otherwise one could remove the socket
// that another has bound and does not listen on yet. After a second it goes on without its turn:
// any user can hold the name. A lock of the directory would not do, since the processes of a
// deployment share one all the time (tools/local_cluster/deployment.py).
FileDescriptor take_turn(const std::string& directory) {
  struct stat found{};
  if (::stat(directory.c_str(), &found) != 0) return {};
  const auto name = abstract_address(cat("ringroad-turn-", found.st_dev, "-", found.st_ino));
  FileDescriptor turn = new_socket(SOCK_STREAM);
  for (int tries = 0; tries < 100 && turn.valid(); ++tries) {
    if (::bind(turn.get(), name->get(), name->size) == 0 || errno != EADDRINUSE) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return turn;
}

// A link to a deployment's socket. Release 0.5.0 made them in /run, and nothing else removes them.
bool is_sign(const std::filesystem::path& path) {
  std::error_code none;
  const std::filesystem::path target = std::filesystem::read_symlink(path, none);
  return !none && target.filename() == path.filename() &&
         target.parent_path().filename().string().starts_with("ringroad-");
}

// Removes the socket file that a killed process left, or a sign.
absl::Status remove_stale(const std::string& path, const UnixAddress& address, int type) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) != 0) return absl::OkStatus();  // removed meanwhile
  if (is_sign(path) && ::unlink(path.c_str()) == 0) return absl::OkStatus();
  if (!S_ISSOCK(status.st_mode)) {
    return absl::AlreadyExistsError(
        cat(path, " is there and is no socket; fix: remove it or choose another path"));
  }
  const bool is_used = connect_to(address, type | SOCK_NONBLOCK).valid();
  if (is_used || (errno != ECONNREFUSED && errno != ENOENT)) {
    return absl::AlreadyExistsError(cat(path,
                                        " is in use by another process; fix: stop that process "
                                        "(ss -xlp | grep ",
                                        path, ") or choose another path"));
  }
  return ::unlink(path.c_str()) == 0 || errno == ENOENT ? absl::OkStatus()
                                                        : failed(cat("remove ", path));
}

absl::Status bind_to(int socket, const std::string& path, const UnixAddress& address, int type) {
  if (::bind(socket, address.get(), address.size) == 0) return absl::OkStatus();
  if (errno != EADDRINUSE) return failed(cat("bind to ", path));
  if (auto removed = remove_stale(path, address, type); !removed.ok()) return removed;
  return ::bind(socket, address.get(), address.size) == 0 ? absl::OkStatus()
                                                          : failed(cat("bind to ", path));
}

}  // namespace

absl::Status remove_stale_socket(const std::string& path, int type) {
  const auto address = unix_address(path);
  return address ? remove_stale(path, *address, type) : wrong_path(path);
}

std::optional<gid_t> find_group(const std::string& name) {
  std::vector<char> buffer(64 * 1024);  // a group may have many members
  group entry{};
  group* found = nullptr;
  if (::getgrnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found) != 0 ||
      found == nullptr) {
    return std::nullopt;
  }
  return entry.gr_gid;
}

absl::StatusOr<UnixListener> UnixListener::open(const std::string& path,
                                                const ListenOptions& options) {
  const auto address = unix_address(path);
  if (!address) return wrong_path(path);
  const auto group = find_group(options.group);
  if (!options.group.empty() && !group) {
    return absl::NotFoundError(cat("no group is named \"", printable(options.group),
                                   "\"; fix: ", Advice().add_group(options.group)));
  }
  const std::string parent = std::filesystem::path{path}.parent_path().string();
  const std::string directory = parent.empty() ? "." : parent;
  std::error_code ignored;  // bind() reports what is wrong with the directory
  std::filesystem::create_directories(directory, ignored);
  const FileDescriptor turn = take_turn(directory);

  UnixListener listener;
  listener.socket_ = new_socket(options.type);
  if (!listener.valid()) return failed("socket");
  // The file is made with the socket's own mode, so that it is never open to others.
  ::fchmod(listener.get(), options.mode);
  if (auto bound = bind_to(listener.get(), path, *address, options.type); !bound.ok()) return bound;
  if (!listener.own_file(path)) return failed(cat("stat ", path));
  if (group && ::chown(path.c_str(), static_cast<uid_t>(-1), *group) != 0) {
    return failed(cat("give ", path, " to group ", options.group));
  }
  // The umask may have taken bits from the mode.
  if (::chmod(path.c_str(), options.mode) != 0) return failed(cat("chmod ", path));
  if (::listen(listener.get(), kBacklog) != 0) return failed(cat("listen at ", path));
  return listener;
}

absl::StatusOr<UnixListener> UnixListener::open_abstract(const std::string& name, int type) {
  const auto address = abstract_address(name);
  if (!address) {
    return absl::InvalidArgumentError(cat("\"", printable(name),
                                          "\": an abstract socket's name has 1 to ",
                                          kSocketPathBytesMax - 1, " bytes"));
  }
  UnixListener listener;
  listener.socket_ = new_socket(type);
  if (!listener.valid()) return failed("socket");
  if (::bind(listener.get(), address->get(), address->size) != 0) {
    if (errno != EADDRINUSE) return failed(cat("bind to @", name));
    return absl::AlreadyExistsError(cat(
        "@", name, " is in use by another process; fix: stop that process or choose another name"));
  }
  if (::listen(listener.get(), kBacklog) != 0) return failed(cat("listen at @", name));
  return listener;
}

UnixListener::~UnixListener() {
  struct stat status{};
  if (!path_.empty() && ::lstat(path_.c_str(), &status) == 0 && status.st_dev == device_ &&
      status.st_ino == inode_) {
    ::unlink(path_.c_str());
  }
}

void UnixListener::swap(UnixListener& other) noexcept {
  std::swap(socket_, other.socket_);
  std::swap(path_, other.path_);
  std::swap(device_, other.device_);
  std::swap(inode_, other.inode_);
}

bool UnixListener::own_file(const std::string& path) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) != 0) return false;
  path_ = path;
  device_ = status.st_dev;
  inode_ = status.st_ino;
  return true;
}

}  // namespace ringroad
