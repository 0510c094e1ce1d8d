#include "dataplane/system/unix_socket.h"

#include <array>
#include <cerrno>
#include <cstring>

#include "dataplane/base/check.h"
#include "dataplane/system/standard_streams.h"

namespace ringroad {
namespace {

// Takes each descriptor that came, so that none stays open. False: there is no room for one.
bool take_descriptors(msghdr& header, std::span<FileDescriptor> room, std::size_t& count) {
  bool fits = (header.msg_flags & MSG_CTRUNC) == 0;
  for (cmsghdr* part = CMSG_FIRSTHDR(&header); part != nullptr; part = CMSG_NXTHDR(&header, part)) {
    if (part->cmsg_level != SOL_SOCKET || part->cmsg_type != SCM_RIGHTS) continue;
    const std::size_t came = (part->cmsg_len - CMSG_LEN(0)) / sizeof(int);
    for (std::size_t i = 0; i < came; ++i) {
      int number = -1;
      std::memcpy(&number, CMSG_DATA(part) + i * sizeof number, sizeof number);
      FileDescriptor descriptor{number};
      if (count == room.size()) {
        fits = false;
      } else {
        room[count++] = std::move(descriptor);
      }
    }
  }
  return fits;
}

}  // namespace

std::optional<UnixAddress> unix_address(std::string_view path) {
  if (path.empty() || path.size() > kSocketPathBytesMax || path.find('\0') != path.npos) {
    return std::nullopt;
  }
  UnixAddress address{.bytes = {}, .size = sizeof(sockaddr_un)};
  address.bytes.sun_family = AF_UNIX;
  path.copy(address.bytes.sun_path, path.size());
  return address;
}

// unix(7): the name follows a NUL, and the address's size ends it. DPDK's memif writes it likewise.
std::optional<UnixAddress> abstract_address(std::string_view name) {
  auto address = unix_address(name);
  if (!address || name.size() == kSocketPathBytesMax) return std::nullopt;
  address->bytes.sun_path[0] = '\0';
  name.copy(address->bytes.sun_path + 1, name.size());
  address->size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  return address;
}

FileDescriptor connect_to(const UnixAddress& address, int type) {
  // Each of the library's attachments begins here, and opens its other descriptors afterwards.
  if (!hold_standard_streams(O_CLOEXEC)) return {};
  FileDescriptor socket{::socket(AF_UNIX, type | SOCK_CLOEXEC, 0)};
  if (socket.valid() && ::connect(socket.get(), address.get(), address.size) != 0) {
    const int error = errno;
    socket.reset();
    errno = error;
  }
  return socket;
}

std::optional<std::vector<gid_t>> peer_groups(int socket) {
  for (std::vector<gid_t> groups(64);;) {
    auto bytes = static_cast<socklen_t>(groups.size() * sizeof(gid_t));
    const bool is_read =
        ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &bytes) == 0;
    const std::size_t count = bytes / sizeof(gid_t);
    if (!is_read && (errno != ERANGE || count <= groups.size())) return std::nullopt;
    groups.resize(count);
    if (is_read) return groups;
  }
}

std::optional<ucred> peer_credentials(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  const bool is_known = ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0;
  return is_known && size == sizeof peer ? std::optional{peer} : std::nullopt;
}

SocketResult send_bytes(int socket, std::span<const std::byte> bytes,
                        std::span<const int> descriptors) {
  RR_CHECK(descriptors.size() <= kDescriptorsMax);
  iovec vector{const_cast<std::byte*>(bytes.data()), bytes.size()};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int) * kDescriptorsMax)> control{};
  msghdr header{};
  header.msg_iov = &vector;
  header.msg_iovlen = 1;
  if (!descriptors.empty()) {
    header.msg_control = control.data();
    header.msg_controllen = CMSG_SPACE(descriptors.size_bytes());
    cmsghdr* rights = CMSG_FIRSTHDR(&header);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(descriptors.size_bytes());
    std::memcpy(CMSG_DATA(rights), descriptors.data(), descriptors.size_bytes());
  }
  while (true) {
    if (::sendmsg(socket, &header, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0) return SocketResult::kDone;
    if (errno == EINTR) continue;
    return errno == EAGAIN || errno == ENOBUFS ? SocketResult::kAgain : SocketResult::kClosed;
  }
}

ReceivedBytes receive_bytes(int socket, std::span<std::byte> bytes,
                            std::span<FileDescriptor> descriptors) {
  iovec vector{bytes.data(), bytes.size()};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int) * kDescriptorsMax)> control{};
  msghdr header{};
  header.msg_iov = &vector;
  header.msg_iovlen = 1;
  header.msg_control = control.data();
  header.msg_controllen = control.size();
  const auto receive = [&] {
    ssize_t got = 0;
    do {
      got = ::recvmsg(socket, &header, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    } while (got < 0 && errno == EINTR);
    return got;
  };
  ssize_t size = receive();
  // The peer closed with messages unread. Linux tells that once, before what the peer sent last.
  if (size < 0 && errno == ECONNRESET) size = receive();
  if (size < 0) return {errno == EAGAIN ? SocketResult::kAgain : SocketResult::kClosed};
  std::size_t count = 0;
  const bool fits = take_descriptors(header, descriptors, count);
  if (size == 0 && count == 0 && fits) return {SocketResult::kClosed};
  if (!fits || size == 0 || (header.msg_flags & MSG_TRUNC) != 0) {
    for (FileDescriptor& descriptor : descriptors.first(count)) descriptor.reset();
    return {SocketResult::kMalformed};
  }
  return {SocketResult::kDone, static_cast<std::size_t>(size), count};
}

}  // namespace ringroad
