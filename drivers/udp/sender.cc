#include "drivers/udp/sender.h"

#include <linux/net_tstamp.h>
#include <netinet/udp.h>
#include <rte_log.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "dataplane/net/socket_packets.h"
#include "dataplane/system/clock.h"

namespace ringroad::udp_port {
namespace {

// After GSO was refused, so many datagrams go one by one before the next attempt.
constexpr std::uint32_t kSingleSends = 4'096;
// A socket's queued bytes are read after so many were sent, and at most once in Backlog::kWait.
constexpr std::size_t kCheckBytes = 16'384;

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

// Appends a control message. The buffer has room for it.
template <typename Value>
void add_option(msghdr& message, int level, int type, Value value) {
  auto* const option = reinterpret_cast<cmsghdr*>(static_cast<std::byte*>(message.msg_control) +
                                                  message.msg_controllen);
  option->cmsg_len = CMSG_LEN(sizeof value);
  option->cmsg_level = level;
  option->cmsg_type = type;
  std::memcpy(CMSG_DATA(option), &value, sizeof value);
  message.msg_controllen += CMSG_SPACE(sizeof value);
}

// Returns 0 or the errno.
int send_once(const Socket& socket, const IpEndpoint& to, std::span<std::byte> bytes,
              std::size_t segment_bytes, bool is_marked) {
  SocketAddress address = socket_address(to, socket.interface);
  const int descriptor = socket.descriptor.get();
  const bool is_segmented = bytes.size() > segment_bytes;
  if (!is_segmented && !is_marked) {
    const auto sent =
        ::syscall(SYS_sendto, descriptor, bytes.data(), bytes.size(), 0, &address, sizeof address);
    return sent >= 0 ? 0 : errno;
  }
  iovec all{bytes.data(), bytes.size()};
  alignas(cmsghdr) std::array<std::byte, 2 * CMSG_SPACE(sizeof(std::uint32_t))> control{};
  msghdr message{&address, sizeof address, &all, 1, control.data(), 0, 0};
  if (is_segmented) {
    add_option(message, SOL_UDP, UDP_SEGMENT, static_cast<std::uint16_t>(segment_bytes));
  }
  if (is_marked) {
    add_option(message, SOL_SOCKET, SO_TIMESTAMPING, std::uint32_t{SOF_TIMESTAMPING_TX_SOFTWARE});
  }
  return ::sendmsg(descriptor, &message, 0) >= 0 ? 0 : errno;
}

}  // namespace

std::size_t Sender::datagrams_allowed(const IpEndpoint& from, const IpEndpoint& to,
                                      std::size_t bytes_max) {
  const Socket* const socket = socket_for(sockets_, from);
  Watch* const watch = socket == nullptr ? nullptr : watch_of(*socket);
  if (watch == nullptr || !watch->backlog.is_on()) return kSegmentsMax;
  flush();  // the backlog counts only what was sent
  const std::size_t count = watch->backlog.room(to, bytes_max, monotonic_now());
  if (count == 0) reports_due_ |= bit_of(*socket);
  return count;
}

std::span<std::byte> Sender::claim(std::size_t bytes_max) {
  if (full_socket_ != nullptr) return {};
  const std::size_t count =
      std::clamp<std::size_t>((kSendBytesMax - used_) / bytes_max, 1, kSegmentsMax);
  return std::span(buffer_).subspan(used_, count * bytes_max);
}

void Sender::commit(const IpEndpoint& from, const IpEndpoint& to,
                    std::span<const std::span<std::byte>> datagrams) {
  const Socket* const socket = socket_for(sockets_, from);
  if (socket == nullptr) {
    unroutable_ += datagrams.size();
    return;
  }
  if (datagrams.empty()) return;
  Run* run = &runs_[run_count_ == 0 ? 0 : run_count_ - 1];
  if (run->socket != socket || run->to.address != to.address || run->to.port != to.port)
    segments_left_ = 0;
  for (const std::span<std::byte> datagram : datagrams) {
    const std::size_t bytes = datagram.size();
    if (segments_left_ == 0 || bytes > run->segment_bytes) {
      run = &runs_[run_count_++];
      *run = {socket, to, datagram.first(0), bytes};
      segments_left_ = std::clamp<std::size_t>(kSendBytesMax / bytes, 1, kSegmentsMax);
    }
    run->bytes = {run->bytes.data(), run->bytes.size() + bytes};
    segments_left_ = bytes < run->segment_bytes ? 0 : segments_left_ - 1;
    used_ += bytes;
  }
  if (used_ + run->segment_bytes > kSendBytesMax || run_count_ >= kRunsToFlush) flush();
}

bool Sender::add_packet(std::span<const std::byte> packet) {
  const auto datagram = datagram_in(packet);
  if (!datagram || datagram->payload.empty()) {
    ++unroutable_;
    return true;
  }
  std::span<std::byte> room = claim(datagram->payload.size());
  if (room.empty()) return false;
  room = room.first(datagram->payload.size());
  std::memcpy(room.data(), datagram->payload.data(), room.size());
  commit(datagram->from, datagram->to, {&room, 1});
  return true;
}

void Sender::flush() {
  for (Run& run : std::span(runs_).first(run_count_)) {
    while (!run.bytes.empty()) {
      if (send(run)) continue;
      full_socket_ = run.socket;
      return;
    }
  }
  discard();
}

void Sender::forget_sockets() {
  discard();
  reports_due_ = 0;
  for (Watch& watch : watches_) watch.backlog.restart();
}

void Sender::discard() {
  run_count_ = segments_left_ = used_ = 0;
  full_socket_ = nullptr;
}

// Sends or drops the run, or at least its first datagram. False: the socket is full.
bool Sender::send(Run& run) {
  const std::span first = run.bytes.first(std::min(run.bytes.size(), run.segment_bytes));
  std::span bytes =
      run.bytes.size() > first.size() && should_try_gso(run.to.address) ? run.bytes : first;
  int error = send_datagrams(run, bytes);
  // The route cannot segment, or the segments exceed the interface's MTU. One alone tells which.
  if (bytes.size() > first.size() && (error == EIO || error == EINVAL || error == EMSGSIZE)) {
    const bool may_be_route = error != EMSGSIZE;
    bytes = first;
    error = send_datagrams(run, bytes);
    if (error == 0 && may_be_route) on_gso_refused(run.to.address);
  }
  // ENOBUFS is a drop, which may last for one peer. Waiting would hold up all others.
  if (error == EAGAIN) return false;
  const std::size_t count = (bytes.size() + run.segment_bytes - 1) / run.segment_bytes;
  if (error == 0) {
    statistics_.packets_sent += count;
    statistics_.bytes_sent += count * Stack::headroom_bytes(0, run.to.address) + bytes.size();
  } else {
    (error == EMSGSIZE ? statistics_.send_too_long : unroutable_) += count;
  }
  run.bytes = run.bytes.subspan(bytes.size());
  return true;
}

// An ICMP error about an earlier datagram, to any peer, fails the next call once.
int Sender::send_datagrams(const Run& run, std::span<std::byte> bytes) {
  const int error = send_watched(run, bytes);
  if (error == 0 || error == EAGAIN || error == ENOBUFS) return error;
  return send_watched(run, bytes);
}

// One send, of which the socket's backlog is told.
int Sender::send_watched(const Run& run, std::span<std::byte> bytes) {
  const Socket& socket = *run.socket;
  Watch* const watch = watch_of(socket);
  if (watch != nullptr) watch->unchecked_bytes += bytes.size();
  if (watch != nullptr && watch->unchecked_bytes >= kCheckBytes) {
    watch->unchecked_bytes = 0;
    if (const Nanos now = monotonic_now(); now >= watch->next_check) {
      watch->next_check = now + Backlog::kWait;
      watch->backlog.on_socket_bytes(socket.queued_bytes(), now);
    }
  }
  if (watch == nullptr || !watch->backlog.is_on()) {
    return send_once(socket, run.to, bytes, run.segment_bytes, /*is_marked=*/false);
  }
  Backlog& backlog = watch->backlog;
  const Nanos now = monotonic_now();
  const bool is_marked = backlog.wants_mark(run.to, bytes.size(), now);
  const int error = send_once(socket, run.to, bytes, run.segment_bytes, is_marked);
  if (error == 0) {
    backlog.on_sent(run.to, bytes.size(), is_marked, now);
    if (is_marked) reports_due_ |= bit_of(socket);
  } else if (is_marked && error == ENOBUFS) {
    backlog.skip_mark();
  } else if (is_marked) {
    // Whether this send has taken a number depends on the error and on the kernel's version.
    (void)socket.number_marks();
    backlog.restart();
  }
  return error;
}

Sender::GsoRefusal* Sender::find_refusal(const IpAddress& to) {
  const std::span known = std::span(refusals_).first(std::min(refusals_added_, refusals_.size()));
  const auto found = std::ranges::find(known, to, &GsoRefusal::to);
  return found == known.end() ? nullptr : &*found;
}

bool Sender::should_try_gso(const IpAddress& to) {
  GsoRefusal* const refusal = find_refusal(to);
  if (refusal == nullptr || refusal->single_sends_left == 0) return true;
  --refusal->single_sends_left;
  return false;
}

void Sender::on_gso_refused(const IpAddress& to) {
  if (GsoRefusal* const known = find_refusal(to)) {
    known->single_sends_left = kSingleSends;
    return;
  }
  refusals_[refusals_added_++ % refusals_.size()] = {to, kSingleSends};
  if (refusals_added_ > refusals_.size()) return;  // bounds the log
  rte_log(RTE_LOG_WARNING, RTE_LOGTYPE_USER1,
          "port udp: the route to %s refuses GSO, so each frame needs a system call; "
          "the usual causes are IPsec and an interface without checksum offload\n",
          to_string(to).c_str());
}

}  // namespace ringroad::udp_port
