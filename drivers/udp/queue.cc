#include "drivers/udp/queue.h"

#include <rte_mbuf.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <utility>

namespace ringroad::udp_port {
namespace {

constexpr std::uint32_t kBurstsPerRareCheck = 64;
constexpr std::uint32_t kBurstsToUnwatch = 4'096;

}  // namespace

absl::Status Queue::add(Socket socket, Use use) {
  if (!events_.valid()) events_.reset(::epoll_create1(EPOLL_CLOEXEC));
  sockets_.push_back(std::move(socket));  // at start
  if (!events_.valid() || !watch(EPOLL_CTL_ADD, &sockets_.back(), EPOLLIN)) {
    return absl::ErrnoToStatus(errno, "port udp: epoll");
  }
  if (use == Use::kFrames) ++frame_sockets_;
  if (use != Use::kDiscovery) ++sending_sockets_;
  return absl::OkStatus();
}

void Queue::close() {
  statistics_ = statistics();
  sender_.forget_sockets();
  sockets_.clear();
  frame_sockets_ = sending_sockets_ = unwatched_ = 0;
  receiver_.discard();
}

std::uint16_t Queue::receive(DatagramsSink* sink, std::span<rte_mbuf*> out) {
  if (sender_.full_socket() != nullptr) sender_.flush();
  std::size_t count = receiver_.take(out, statistics_);
  if (count == out.size()) return static_cast<std::uint16_t>(count);
  if (++bursts_ % kBurstsPerRareCheck == 0) count += receive_rare(out.subspan(count));
  for (unsigned due = sender_.take_reports_due(); due != 0; due &= due - 1) {
    count += take_errors(sockets_[std::countr_zero(due)], out.subspan(count));
  }
  const std::uint64_t received_before = statistics_.packets_received;
  count += receive_frames(count == 0 ? sink : nullptr, out.subspan(count));
  const bool has_received = count != 0 || statistics_.packets_received != received_before;
  // One wake-up without frames is usually a program's, which wants to send.
  if (has_received || wakeups_ > 1) {
    wakeups_ = 0;
    if (!has_received) count = receive_rare(out);
  }
  return static_cast<std::uint16_t>(count);
}

// The first datagram after a pause is likely to be alone, and to wait for an answer. So the system
// call that would find the socket empty is left out, also in the next burst, which may send that
// answer.
std::size_t Queue::receive_frames(DatagramsSink* sink, std::span<rte_mbuf*> out) {
  if (std::exchange(skips_read_, false)) return 0;
  std::size_t packets = 0, count = 0;  // the latter includes those that the sink has taken
  for (std::size_t i = 0; i < frame_sockets_; ++i) {
    const Socket& socket = sockets_[(bursts_ + i) % frame_sockets_];
    for (std::size_t reads = was_idle_ ? 1 : out.size();
         reads != 0 && count < out.size() && receiver_.read(socket, statistics_); --reads) {
      if (sink != nullptr && packets == 0) count += receiver_.offer(*sink, statistics_);
      const std::size_t taken = receiver_.take(out.subspan(packets), statistics_);
      packets += taken;
      count += taken;
    }
  }
  skips_read_ = was_idle_ && count == 1;
  was_idle_ = count == 0;
  return packets;
}

std::size_t Queue::receive_rare(std::span<rte_mbuf*> out) {
  std::array<epoll_event, 8> events;
  const int ready = ::epoll_wait(events_.get(), events.data(), events.size(), 0);
  if (bursts_ - armed_at_ >= kBurstsToUnwatch && unwatched_ < frame_sockets_) {
    watch(EPOLL_CTL_DEL, &sockets_[unwatched_++], 0);
  }
  std::size_t count = 0;
  for (const Socket& socket : std::span(sockets_).first(unwatched_)) {
    count += take_errors(socket, out.subspan(count));
  }
  for (const epoll_event& event : std::span(events).first(std::max(ready, 0))) {
    const Socket& socket = sockets_[event.data.u64];
    if ((event.events & EPOLLERR) != 0) count += take_errors(socket, out.subspan(count));
    if (count == out.size() || event.data.u64 < sending_sockets_) continue;
    if (!receiver_.read(socket, statistics_)) continue;
    // The kernel loops our own multicast back, for the other nodes of this host.
    const auto is_sender = [&](const Socket& own) {
      return own.local.address == receiver_.sender().address;
    };
    if (std::ranges::any_of(sockets_, is_sender)) receiver_.discard();
    count += receiver_.take(out.subspan(count), statistics_);
  }
  return count;
}

PortQueue::Claim Queue::claim_datagrams(const IpEndpoint& from, const IpEndpoint& to,
                                        std::size_t bytes_max, std::span<std::byte>& room) {
  const std::size_t count = sender_.datagrams_allowed(from, to, bytes_max);
  if (count == 0) return Claim::kHeld;
  room = sender_.claim(bytes_max);
  room = room.first(std::min(room.size(), count * bytes_max));
  if (!room.empty() && !sockets_.empty()) return Claim::kReady;
  ++statistics_.send_ring_full;
  return Claim::kFull;
}

std::optional<std::uint16_t> Queue::source_port(const IpAddress& from, std::uint8_t choice) const {
  for (const Socket& socket : std::span(sockets_).first(sending_sockets_)) {
    if (socket.local.address == from && choice-- == 0) return socket.local.port;
  }
  return std::nullopt;
}

std::uint16_t Queue::transmit_burst(std::span<rte_mbuf*> packets) {
  std::uint16_t count = 0;
  while (count < packets.size() && !sockets_.empty() &&
         sender_.add_packet(
             {rte_pktmbuf_mtod(packets[count], std::byte*), packets[count]->data_len})) {
    ++count;
  }
  if (count < packets.size()) ++statistics_.send_ring_full;
  publish();
  rte_pktmbuf_free_bulk(packets.data(), count);
  return count;
}

bool Queue::arm() {
  armed_at_ = bursts_;
  while (unwatched_ != 0 && watch(EPOLL_CTL_ADD, &sockets_[unwatched_ - 1], EPOLLIN)) --unwatched_;
  watch(EPOLL_CTL_MOD, sender_.full_socket(), EPOLLIN | EPOLLOUT);
  return unwatched_ == 0 && !receiver_.has_datagrams();
}

void Queue::disarm() {
  watch(EPOLL_CTL_MOD, sender_.full_socket(), EPOLLIN);
  ++wakeups_;
}

// As epoll_ctl(), for one of sockets_. Null changes nothing.
bool Queue::watch(int operation, const Socket* socket, std::uint32_t events) {
  if (socket == nullptr) return true;
  epoll_event event{events, {.u64 = static_cast<std::uint64_t>(socket - sockets_.data())}};
  return ::epoll_ctl(events_.get(), operation, socket->descriptor.get(), &event) == 0;
}

PortStatistics Queue::statistics() const {
  PortStatistics all = statistics_;
  for (const Socket& socket : std::span(sockets_).first(frame_sockets_)) {
    all.received_no_buffer += socket.drops();
  }
  return all;
}

}  // namespace ringroad::udp_port
