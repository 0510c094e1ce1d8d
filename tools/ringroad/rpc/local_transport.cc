#include "tools/ringroad/rpc/local_transport.h"

#include <grp.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "dataplane/config/config.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::cli {
namespace {

// Names the users with a right to the socket, if it can be looked at. If its group is the owner's
// own, no group is configured, as in a deployment. But the units' user has the default group.
std::string who_may(const std::string& socket) {
  struct stat info{};
  const bool is_seen = ::stat(socket.c_str(), &info) == 0;
  if (is_seen && Advice().is_in_container()) {
    return cat("fix: ", Advice().run_as(info.st_uid, info.st_gid));
  }
  const passwd* const owner = is_seen ? ::getpwuid(info.st_uid) : nullptr;
  if (owner == nullptr) {
    return "fix: join the group that /control/group of the node's configuration names, or ask as "
           "the user that runs the node";
  }
  const std::string user = printable(owner->pw_name);
  const std::string as_user = cat("sudo -u ", user, " ringroad ...");
  const bool is_shared = info.st_gid != owner->pw_gid || user == ControlConfig::kDefaultGroup;
  const bool has_group = is_shared && (info.st_mode & S_IWGRP) != 0;
  const group* const members = has_group ? ::getgrgid(info.st_gid) : nullptr;
  if (members == nullptr) {
    return cat("user ", user,
               " runs the node, and no /control/group lets others in; fix: ", as_user);
  }
  const std::string name = printable(members->gr_name);
  return cat("user ", user, " runs the node, and /control/group is ", name,
             "; fix: sudo usermod "
             "-aG ",
             name, " $USER, then log in again    or: ", as_user);
}

absl::Status connect_error(const std::string& socket, int error) {
  const std::string text = cat("no control process answers at ", socket, ": ",
                               error == ENOENT ? "no such socket" : reason_of(error));
  if (error == EACCES || error == EPERM) {
    return absl::PermissionDeniedError(cat(socket, ": permission denied; ", who_may(socket)));
  }
  return absl::UnavailableError(text);
}

// Connects `socket`, waiting while the listener's queue is full. 0 or an errno.
int connect_in_time(const UnixAddress& address, Deadline deadline, Interrupts& interrupts,
                    FileDescriptor& socket) {
  for (;;) {
    socket = connect_to(address, SOCK_STREAM | SOCK_NONBLOCK);
    if (socket.valid()) return 0;
    if (errno != EAGAIN && errno != EINTR) return errno;
    const auto wake = interrupts.wait(-1, 0, std::min(deadline, deadline_in(0.02)));
    if (wake == Interrupts::Wake::kStopped) return ECANCELED;
    if (Clock::now() >= deadline) return ETIMEDOUT;
  }
}

class LocalTransport final : public Transport {
 public:
  LocalTransport(std::string path, FileDescriptor socket)
      : path_(std::move(path)), socket_(std::move(socket)) {}

  Moved send(std::string_view bytes) override {
    return moved(::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL));
  }
  Moved receive(std::span<char> room) override {
    const Moved got = moved(::recv(socket_.get(), room.data(), room.size(), 0));
    return got.state == State::kDone && got.bytes == 0 ? Moved{.state = State::kHungUp} : got;
  }
  absl::Status fault() const override { return connect_error(path_, error_); }
  bool has_received() const override { return false; }
  bool has_hung_up() const override {
    char byte = 0;
    const ssize_t n = ::recv(socket_.get(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
  }
  int descriptor() const override { return socket_.get(); }

 private:
  Moved moved(ssize_t result) {
    if (result >= 0) return {.state = State::kDone, .bytes = static_cast<std::size_t>(result)};
    error_ = errno;
    if (error_ == EAGAIN || error_ == EINTR) return {.state = State::kWaits};
    if (error_ == EPIPE || error_ == ECONNRESET) return {.state = State::kHungUp};
    return {.state = State::kFailed};
  }

  const std::string path_;
  FileDescriptor socket_;
  int error_ = 0;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Transport>> connect_local(const std::string& socket,
                                                         double timeout_seconds,
                                                         Interrupts& interrupts) {
  const auto address = unix_address(socket);
  if (!address) {
    return absl::InvalidArgumentError(cat("\"", printable(socket),
                                          "\" is not a socket's path (1 to ", kSocketPathBytesMax,
                                          " bytes)"));
  }
  FileDescriptor descriptor;
  const int error = connect_in_time(*address, deadline_in(timeout_seconds), interrupts, descriptor);
  if (error == ECANCELED) return interrupted();
  if (error == ETIMEDOUT) return too_late(socket, "did not take the connection");
  if (error != 0) return connect_error(socket, error);
  return std::make_unique<LocalTransport>(socket, std::move(descriptor));
}

}  // namespace ringroad::cli
