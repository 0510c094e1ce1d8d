#include "drivers/udp/sender.h"

#include <netinet/udp.h>
#include <rte_mbuf.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "dataplane/net/headers.h"
#include "dataplane/net/socket_packets.h"
#include "dataplane/net/stack.h"

namespace ringroad::udp_port {
namespace {

// The socket at `from`, or else the first one with its address.
const Socket* socket_for(std::span<const Socket> sockets, const IpEndpoint& from) {
  const Socket* found = nullptr;
  for (const Socket& socket : sockets) {
    if (socket.local.address != from.address) continue;
    if (socket.local.port == from.port) return &socket;
    if (found == nullptr) found = &socket;
  }
  return found;
}

// Collects the payloads of the packets at the front that one send can carry. They have the first
// one's addresses and ports. Only the last may be shorter than the first.
std::size_t collect_run(std::span<rte_mbuf* const> packets, const UdpDatagram& first,
                        std::span<iovec> payloads) {
  const auto* const model = rte_pktmbuf_mtod(packets.front(), const std::byte*);
  const auto headers = static_cast<std::size_t>(first.payload.data() - model);
  const std::size_t size = first.payload.size(), length_at = headers - udp::kBytes + udp::kLength;
  const std::size_t addresses_at =
      ethernet::kBytes + (first.to.address.is_ipv4() ? ipv4::kSource : ipv6::kSource);
  const std::size_t most = std::min({packets.size(), payloads.size(), kDatagramsBytesMax / size});
  std::size_t count = 0;
  do {
    auto* const bytes = rte_pktmbuf_mtod(packets[count], std::byte*);
    auto differences =
        std::to_integer<std::uint32_t>(bytes[ethernet::kType] ^ model[ethernet::kType]);
    for (std::size_t at = addresses_at; at < length_at; at += sizeof differences) {
      differences |= load_le<std::uint32_t>(bytes + at) ^ load_le<std::uint32_t>(model + at);
    }
    if (differences != 0) break;
    const std::size_t length = load_be<std::uint16_t>(bytes + length_at) - udp::kBytes;
    if (length > size) break;
    payloads[count++] = {bytes + headers, length};
    if (length < size) break;
  } while (count < most);
  return count;
}

// One datagram for each payload. Returns 0 or the errno.
int send_once(const Socket& socket, const IpEndpoint& to, std::span<iovec> payloads) {
  SocketAddress address = socket_address(to, socket.interface);
  const int descriptor = socket.descriptor.get();
  if (payloads.size() == 1) {
    const iovec& only = payloads.front();
    return ::sendto(descriptor, only.iov_base, only.iov_len, 0, &address.any, sizeof address) >= 0
               ? 0
               : errno;
  }
  msghdr message{.msg_name = &address,
                 .msg_namelen = sizeof address,
                 .msg_iov = payloads.data(),
                 .msg_iovlen = payloads.size()};
  const auto size = static_cast<std::uint16_t>(payloads.front().iov_len);
  alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof size)> control{};
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  cmsghdr* const option = CMSG_FIRSTHDR(&message);
  option->cmsg_len = CMSG_LEN(sizeof size);
  option->cmsg_level = SOL_UDP;
  option->cmsg_type = UDP_SEGMENT;
  std::memcpy(CMSG_DATA(option), &size, sizeof size);
  return ::sendmsg(descriptor, &message, 0) >= 0 ? 0 : errno;
}

// An ICMP error about an earlier datagram, to any peer, fails the next call once.
int send_datagrams(const Socket& socket, const IpEndpoint& to, std::span<iovec> payloads) {
  const int error = send_once(socket, to, payloads);
  return error == 0 || error == EAGAIN || error == ENOBUFS ? error
                                                           : send_once(socket, to, payloads);
}

}  // namespace

std::size_t Sender::send(std::span<const Socket> sockets, std::span<rte_mbuf* const> packets,
                         PortStatistics& statistics) {
  std::array<iovec, kSegmentsMax> room;
  std::size_t done = 0;
  while (done < packets.size()) {
    const auto first =
        datagram_in({rte_pktmbuf_mtod(packets[done], const std::byte*), packets[done]->data_len});
    const Socket* const socket = first ? socket_for(sockets, first->from) : nullptr;
    if (!first || socket == nullptr || first->payload.empty()) {
      ++unroutable_;
      ++done;
      continue;
    }
    const std::span payloads = std::span(room).first(can_segment_ ? room.size() : 1);
    const std::size_t count = collect_run(packets.subspan(done), *first, payloads);
    const std::size_t taken = send_run(*socket, first->to, payloads.first(count), statistics);
    if (taken == 0) break;
    done += taken;
  }
  statistics.send_ring_full += packets.size() - done;
  return done;
}

// Returns how many were sent or dropped.
std::size_t Sender::send_run(const Socket& socket, const IpEndpoint& to, std::span<iovec> payloads,
                             PortStatistics& statistics) {
  int error = send_datagrams(socket, to, payloads);
  // The driver cannot segment, or the segments exceed the interface's MTU. One alone tells which.
  if (payloads.size() > 1 && (error == EIO || error == EINVAL || error == EMSGSIZE)) {
    const bool may_be_driver = error != EMSGSIZE;
    payloads = payloads.first(1);
    error = send_datagrams(socket, to, payloads);
    if (error == 0 && may_be_driver) can_segment_ = false;
  }
  // ENOBUFS is a drop, which may last for one peer. Waiting would hold up all others.
  if (error == EAGAIN) return 0;
  if (error == 0) {
    statistics.packets_sent += payloads.size();
    statistics.bytes_sent += payloads.size() * Stack::headroom_bytes(0, to.address);
    for (const iovec& payload : payloads) statistics.bytes_sent += payload.iov_len;
  } else {
    (error == EMSGSIZE ? statistics.send_too_long : unroutable_) += payloads.size();
  }
  return payloads.size();
}

}  // namespace ringroad::udp_port
