#include "drivers/memif/socket.h"

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace ringroad::memif {
namespace {

bool is_abstract(const std::string& path) { return path.starts_with('@'); }

}  // namespace

absl::StatusOr<UnixAddress> address_of(const std::string& path) {
  const auto address = is_abstract(path) ? abstract_address(path.substr(1)) : unix_address(path);
  if (address) return *address;
  return absl::InvalidArgumentError(cat("memif socket \"", printable(path),
                                        "\": fix: a path of 1 to ", kSocketPathBytesMax,
                                        " bytes, or \"@name\" for a socket without a file"));
}

absl::StatusOr<UnixListener> listen_at(const std::string& path) {
  return is_abstract(path) ? UnixListener::open_abstract(path.substr(1), SOCK_SEQPACKET)
                           : UnixListener::open(path, {.type = SOCK_SEQPACKET});
}

absl::StatusOr<FileDescriptor> connect_to_master(const std::string& path) {
  const auto address = address_of(path);
  if (!address.ok()) return address.status();
  FileDescriptor socket = connect_to(*address, SOCK_SEQPACKET | SOCK_NONBLOCK);
  if (socket.valid()) return socket;
  const int error = errno;
  const std::string name = cat("memif socket \"", path, "\": ");
  if (error == ENOENT || error == ECONNREFUSED || error == EAGAIN) {
    return absl::UnavailableError(cat(name, "no master listens there yet; fix: start it"));
  }
  return absl::FailedPreconditionError(
      cat(name, "cannot be connected to: ", std::strerror(error),
          error == EACCES ? "; fix: run as the master's user, or as a member of its group"
                          : "; fix: check that a memif master owns it"));
}

SocketResult receive_message(int socket, Incoming* out) {
  out->fd.reset();
  const auto room = std::as_writable_bytes(std::span{&out->message, 1});
  const ReceivedBytes received = receive_bytes(socket, room, std::span{&out->fd, 1});
  const bool is_short = received.result == SocketResult::kDone && received.size != room.size();
  return is_short ? SocketResult::kMalformed : received.result;
}

bool send_message(int socket, const Message& message, int fd) {
  const std::span<const int> descriptors{&fd, fd >= 0 ? std::size_t{1} : 0};
  return send_bytes(socket, std::as_bytes(std::span{&message, 1}), descriptors) ==
         SocketResult::kDone;
}

Message make_message(MessageKind kind) {
  Message message;
  message.kind = kind;
  message.bytes.fill('\0');
  return message;
}

Message make_disconnect(absl::string_view reason) {
  Message message = make_message(MessageKind::kDisconnect);
  message.disconnect.code = 0;
  reason = reason.substr(0, sizeof message.disconnect.reason - 1);
  reason.copy(message.disconnect.reason.data(), reason.size());
  return message;
}

}  // namespace ringroad::memif
