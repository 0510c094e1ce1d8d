// Unix sockets: addresses, connections, and messages that carry file descriptors. Without Abseil,
// since libringroad.so compiles it in.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "dataplane/system/file_descriptor.h"

namespace ringroad {

inline constexpr std::size_t kSocketPathBytesMax = sizeof(sockaddr_un::sun_path) - 1;

struct UnixAddress {
  sockaddr_un bytes{};
  socklen_t size = 0;

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&bytes); }
};

// The address of a socket's file. None: the path is empty, too long, or has a NUL.
std::optional<UnixAddress> unix_address(std::string_view path);
// The address of a socket without a file. Any local user may connect to it. None as above.
std::optional<UnixAddress> abstract_address(std::string_view name);

// A socket connected to `address`, closed on exec. `type` is SOCK_STREAM or SOCK_SEQPACKET, and
// SOCK_NONBLOCK if wanted. When the result is not valid, errno says why.
[[nodiscard]] FileDescriptor connect_to(const UnixAddress& address, int type);

// Process, user and group that connected or listened at the other end.
std::optional<ucred> peer_credentials(int socket);
// Its further groups; nothing when the kernel does not tell.
std::optional<std::vector<gid_t>> peer_groups(int socket);

// How many descriptors a message can carry.
inline constexpr std::size_t kDescriptorsMax = 4;

// kAgain: the call would have blocked.
enum class SocketResult : std::uint8_t { kDone, kAgain, kClosed, kMalformed };

// Sends `bytes` as one message, with copies of the descriptors. Never blocks, raises no SIGPIPE.
[[nodiscard]] SocketResult send_bytes(int socket, std::span<const std::byte> bytes,
                                      std::span<const int> descriptors);

struct ReceivedBytes {
  SocketResult result = SocketResult::kMalformed;
  std::size_t size = 0;
  std::size_t descriptor_count = 0;
};

// Receives one message without blocking. kMalformed: it has more bytes or descriptors than there is
// room for, or descriptors and no bytes. Then all its descriptors are closed.
[[nodiscard]] ReceivedBytes receive_bytes(int socket, std::span<std::byte> bytes,
                                          std::span<FileDescriptor> descriptors);

}  // namespace ringroad
