#include "drivers/udp/socket.h"

#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/net_tstamp.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netinet/udp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <array>
#include <bit>
#include <cerrno>
#include <cstring>
#include <span>

#include "dataplane/base/limits.h"
#include "dataplane/core/frame.h"
#include "dataplane/system/text.h"

namespace ringroad::udp_port {
namespace {

template <typename Value>
bool set_option(const Socket& socket, int level, int name, const Value& value) {
  return ::setsockopt(socket.descriptor.get(), level, name, &value, sizeof value) == 0;
}

absl::Status socket_error(const IpEndpoint& local) {
  const int error = errno;
  const std::string fix =
      error == EADDRNOTAVAIL ? "use an address that this host has (ip address show)"
      : error == EADDRINUSE  ? cat("stop the program that has it (ss -ulpn sport = ", local.port,
                                   "), or use another address or port")
      : error == EACCES      ? "use a port above 1023"
                             : "allow this program sockets of that address family";
  return absl::FailedPreconditionError(cat("port udp ", to_string(local.address, local.port), ": ",
                                           std::strerror(error), "; fix: ", fix));
}

// `sharing` is SO_REUSEADDR, SO_REUSEPORT or 0.
absl::StatusOr<Socket> bind_socket(const IpEndpoint& local, unsigned interface, int sharing) {
  const SocketAddress address = socket_address(local, interface);
  Socket socket{
      FileDescriptor{::socket(address.any.sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)},
      local, interface};
  if (!socket.descriptor.valid() || (sharing != 0 && !set_option(socket, SOL_SOCKET, sharing, 1)) ||
      ::bind(socket.descriptor.get(), &address.any, sizeof address) != 0) {
    return socket_error(local);
  }
  return socket;
}

// A socket works without each of these options.
void tune_for_frames(const Socket& socket, std::uint8_t dscp) {
  for (const auto& [privileged, ordinary] :
       {std::pair{SO_RCVBUFFORCE, SO_RCVBUF}, std::pair{SO_SNDBUFFORCE, SO_SNDBUF}}) {
    if (!set_option(socket, SOL_SOCKET, privileged, kSocketBufferBytes)) {
      set_option(socket, SOL_SOCKET, ordinary, kSocketBufferBytes);
    }
  }
  set_option(socket, SOL_UDP, UDP_GRO, 1);
  // Links find the path MTU themselves. So the kernel never fragments, and passes ICMP errors on.
  if (socket.local.address.is_ipv4()) {
    set_option(socket, SOL_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE);
    set_option(socket, SOL_IP, IP_RECVERR, 1);
    set_option(socket, SOL_IP, IP_TOS, dscp << 2);
    return;
  }
  set_option(socket, SOL_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
  set_option(socket, SOL_IPV6, IPV6_DONTFRAG, 1);
  set_option(socket, SOL_IPV6, IPV6_RECVERR, 1);
  set_option(socket, SOL_IPV6, IPV6_TCLASS, dscp << 2);
  set_option(socket, SOL_UDP, UDP_NO_CHECK6_RX, 1);  // nodes on cards send no checksum
}

// The filter returns the index of the socket in its group. Without it, lcores pass frames on.
void steer_by_lane(const Socket& socket) {
  std::array<sock_filter, 2> code{
      {{BPF_LD | BPF_B | BPF_ABS, 0, 0, offsetof(FrameHeader, lane)}, {BPF_RET | BPF_A, 0, 0, 0}}};
  set_option(socket, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, sock_fprog{code.size(), code.data()});
}

}  // namespace

SocketAddress socket_address(const IpEndpoint& endpoint, unsigned interface) {
  SocketAddress address{.six = {}};
  if (endpoint.address.is_ipv4()) {
    address.four = {AF_INET, htons(endpoint.port), {htonl(endpoint.address.ipv4().value)}};
  } else {
    address.six = {AF_INET6, htons(endpoint.port), 0,
                   std::bit_cast<in6_addr>(endpoint.address.bytes), interface};
  }
  return address;
}

IpEndpoint endpoint_of(const SocketAddress& address) {
  if (address.any.sa_family == AF_INET) {
    return {Ipv4Address{ntohl(address.four.sin_addr.s_addr)}, ntohs(address.four.sin_port)};
  }
  return {std::bit_cast<IpAddress>(address.six.sin6_addr), ntohs(address.six.sin6_port)};
}

HostInterface interface_of(const IpAddress& address) {
  HostInterface found;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return found;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr == nullptr ? AF_UNSPEC : one->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    const auto address_in = [family](const sockaddr* name) {
      SocketAddress own{.six = {}};
      std::memcpy(&own, name, family == AF_INET ? sizeof own.four : sizeof own.six);
      return endpoint_of(own).address;
    };
    if (address_in(one->ifa_addr) != address) continue;
    const IpAddress mask = address_in(one->ifa_netmask);
    int prefix_length = 0;
    for (const std::uint8_t byte : std::span(mask.bytes).last(family == AF_INET ? 4 : 16)) {
      prefix_length += std::popcount(byte);
    }
    found = {one->ifa_name,
             ::if_nametoindex(one->ifa_name),
             {address, static_cast<std::uint8_t>(prefix_length)}};
  }
  ::freeifaddrs(all);
  return found;
}

std::uint32_t Socket::receive_buffer_bytes() const {
  std::uint32_t doubled = 0;
  socklen_t size = sizeof doubled;
  (void)::getsockopt(descriptor.get(), SOL_SOCKET, SO_RCVBUF, &doubled, &size);
  return doubled / 2;
}

std::uint32_t Socket::drops() const {
  std::array<std::uint32_t, SK_MEMINFO_VARS> counters{};
  socklen_t size = sizeof counters;
  (void)::getsockopt(descriptor.get(), SOL_SOCKET, SO_MEMINFO, counters.data(), &size);
  return counters[SK_MEMINFO_DROPS];
}

std::uint32_t Socket::queued_bytes() const {
  std::uint32_t bytes = 0;
  (void)::ioctl(descriptor.get(), SIOCOUTQ, &bytes);
  return bytes;
}

// Without SOF_TIMESTAMPING_SOFTWARE, reads get no control message with a time, for which they have
// no room.
bool Socket::number_marks() const {
  constexpr int kFlags = SOF_TIMESTAMPING_OPT_ID | SOF_TIMESTAMPING_OPT_TSONLY;
  return set_option(*this, SOL_SOCKET, SO_TIMESTAMPING, 0) &&
         set_option(*this, SOL_SOCKET, SO_TIMESTAMPING, kFlags);
}

absl::StatusOr<std::vector<Socket>> open_frame_sockets(const IpEndpoint& local, std::uint16_t count,
                                                       std::uint8_t dscp) {
  const unsigned interface = interface_of(local.address).index;
  // Sockets with SO_REUSEPORT would silently join those of another node of this user.
  if (auto alone = bind_socket(local, interface, 0); !alone.ok()) return alone.status();
  std::vector<Socket> sockets;
  while (sockets.size() < count) {
    auto socket = bind_socket(local, interface, count > 1 ? SO_REUSEPORT : 0);
    if (!socket.ok()) return socket.status();
    socket->reports_marks = socket->number_marks();
    tune_for_frames(sockets.emplace_back(*std::move(socket)), dscp);
  }
  if (count > 1) steer_by_lane(sockets.front());
  return sockets;
}

absl::StatusOr<Socket> open_source_socket(const IpAddress& address, std::uint8_t dscp) {
  auto socket = bind_socket({address, 0}, interface_of(address).index, 0);
  if (!socket.ok()) return socket;
  SocketAddress name{.six = {}};
  socklen_t size = sizeof name;
  sock_filter drop_all{BPF_RET | BPF_K, 0, 0, 0};
  if (::getsockname(socket->descriptor.get(), &name.any, &size) != 0 ||
      !set_option(*socket, SOL_SOCKET, SO_ATTACH_FILTER, sock_fprog{1, &drop_all})) {
    return socket_error(socket->local);
  }
  socket->local = endpoint_of(name);
  socket->reports_marks = socket->number_marks();
  tune_for_frames(*socket, dscp);
  return socket;
}

absl::StatusOr<Socket> open_discovery_socket(const IpAddress& address) {
  return bind_socket({address, kDiscoveryPort}, interface_of(address).index, 0);
}

absl::StatusOr<Socket> open_group_socket(const IpAddress& address) {
  const unsigned interface = interface_of(address).index;
  const IpEndpoint group{address.is_ipv4() ? kDiscoveryGroup : kDiscoveryGroupIpv6, kDiscoveryPort};
  auto socket = bind_socket(group, interface, SO_REUSEADDR);
  if (!socket.ok()) return socket;
  const SocketAddress name = socket_address(group, interface);
  const bool is_member =
      address.is_ipv4() ? set_option(*socket, SOL_IP, IP_MULTICAST_ALL, 0) &&
                              set_option(*socket, SOL_IP, IP_ADD_MEMBERSHIP,
                                         ip_mreq{name.four.sin_addr, {htonl(address.ipv4().value)}})
                        : set_option(*socket, SOL_IPV6, IPV6_JOIN_GROUP,
                                     ipv6_mreq{name.six.sin6_addr, interface});
  if (!is_member) return socket_error(group);
  return socket;
}

}  // namespace ringroad::udp_port
