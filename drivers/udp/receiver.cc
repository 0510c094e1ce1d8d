#include "drivers/udp/receiver.h"

#include <netinet/udp.h>
#include <rte_mbuf.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <optional>

// After <ctime>, whose timespec it uses.
#include <linux/errqueue.h>

#include "dataplane/core/frame.h"
#include "dataplane/net/stack.h"
#include "dataplane/system/clock.h"

namespace ringroad::udp_port {
namespace {

template <typename Option>
struct Reading {
  IpEndpoint peer;
  std::span<const std::byte> bytes;
  Option option{};  // of the socket's one control message; zeros without it
};

template <typename Option>
std::optional<Reading<Option>> read_socket(const Socket& socket, std::span<std::byte> buffer,
                                           int flags) {
  SocketAddress peer{.six = {}};
  iovec room{buffer.data(), buffer.size()};
  alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof(Option) + sizeof peer)> control;
  msghdr message{&peer, sizeof peer, &room, 1, control.data(), control.size(), 0};
  // Not by libc, whose two locked instructions for cancellation would be a tenth of an empty poll.
  const ssize_t size = ::syscall(SYS_recvmsg, socket.descriptor.get(), &message, flags);
  if (size < 0) return std::nullopt;
  Reading<Option> reading{endpoint_of(peer), buffer.first(static_cast<std::size_t>(size))};
  const cmsghdr* const header = CMSG_FIRSTHDR(&message);
  if (header != nullptr && header->cmsg_len >= CMSG_LEN(sizeof(Option))) {
    std::memcpy(&reading.option, CMSG_DATA(header), sizeof(Option));
  }
  return reading;
}

void set_length(rte_mbuf* packet, std::size_t bytes) {
  packet->pkt_len = packet->data_len = static_cast<std::uint16_t>(bytes);
}

}  // namespace

bool Receiver::read(const Socket& socket, PortStatistics& statistics) {
  const auto reading = read_socket<int>(socket, buffer_, 0);
  if (!reading) return false;
  unread_ = {.from = reading->peer, .to = socket.local, .payload = reading->bytes};
  segment_bytes_ = reading->option > 0 ? reading->option : reading->bytes.size();
  const std::size_t room = rte_pktmbuf_data_room_size(pool_) - RTE_PKTMBUF_HEADROOM;
  if (!has_datagrams()) {
    ++statistics.received_malformed;
  } else if (Stack::headroom_bytes(0, socket.local.address) + segment_bytes_ > room) {
    statistics.received_too_long += (reading->bytes.size() + segment_bytes_ - 1) / segment_bytes_;
    discard();
  }
  return true;
}

std::size_t Receiver::offer(DatagramsSink& sink, PortStatistics& statistics) {
  const Datagrams all{unread_.from, unread_.to, std::span(buffer_).first(unread_.payload.size()),
                      segment_bytes_};
  if (!has_datagrams() || !sink.on_datagrams(all)) return 0;
  discard();
  const std::size_t count = all.count();
  statistics.packets_received += count;
  statistics.bytes_received += count * Stack::headroom_bytes(0, all.to.address) + all.bytes.size();
  return count;
}

std::size_t Receiver::take(std::span<rte_mbuf*> out, PortStatistics& statistics) {
  if (!has_datagrams() || out.empty()) return 0;
  const std::size_t count =
      std::min(out.size(), (unread_.payload.size() + segment_bytes_ - 1) / segment_bytes_);
  if (rte_pktmbuf_alloc_bulk(pool_, out.data(), static_cast<unsigned>(count)) != 0) {
    statistics.received_no_buffer += (unread_.payload.size() + segment_bytes_ - 1) / segment_bytes_;
    discard();
    return 0;
  }
  std::array<std::byte, Stack::kHeadroomBytesMax> headers{};
  std::size_t header_bytes = 0;
  for (rte_mbuf* const packet : out.first(count)) {
    const auto payload = unread_.payload.first(std::min(segment_bytes_, unread_.payload.size()));
    if (header_bytes == 0 || payload.size() != segment_bytes_) {
      header_bytes = write_datagram_headers(headers, {unread_.from, unread_.to, payload}, mac_);
    }
    auto* const bytes = rte_pktmbuf_mtod(packet, std::byte*);
    std::memcpy(bytes, headers.data(), headers.size());
    std::memcpy(bytes + header_bytes, payload.data(), payload.size());
    set_length(packet, header_bytes + payload.size());
    statistics.bytes_received += packet->data_len;
    unread_.payload = unread_.payload.subspan(payload.size());
  }
  statistics.packets_received += count;
  return count;
}

std::size_t Receiver::take_errors(const Socket& socket, Backlog* backlog,
                                  std::span<rte_mbuf*> out) {
  std::size_t count = 0;
  for (std::size_t i = 0; i < out.size(); ++i) {
    // The link believes a report only if it quotes the header of one of its frames.
    std::array<std::byte, kFrameHeaderBytes> quoted;
    const auto error = read_socket<sock_extended_err>(socket, quoted, MSG_ERRQUEUE);
    if (!error) break;
    if (error->option.ee_origin == SO_EE_ORIGIN_TIMESTAMPING && backlog != nullptr) {
      backlog->on_report(error->option.ee_data, monotonic_now());
    }
    if (error->option.ee_errno != EMSGSIZE || error->bytes.size() != quoted.size()) continue;
    rte_mbuf* const packet = rte_pktmbuf_alloc(pool_);
    if (packet == nullptr) break;
    const std::span room{rte_pktmbuf_mtod(packet, std::byte*), rte_pktmbuf_tailroom(packet)};
    const auto mtu = static_cast<std::uint16_t>(std::min(error->option.ee_info, 65'535U));
    set_length(packet, write_too_long_report(room, {socket.local, error->peer, quoted}, mtu, mac_));
    out[count++] = packet;
  }
  return count;
}

}  // namespace ringroad::udp_port
