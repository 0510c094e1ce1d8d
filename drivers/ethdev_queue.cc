#include "drivers/ethdev_queue.h"

#include <linux/if_tun.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "dataplane/net/headers.h"
#include "drivers/frame_bytes.h"

namespace ringroad {
namespace {

// One buffer, and no word of the device's against its checksum.
bool is_good(const rte_mbuf* packet) {
  return packet->nb_segs == 1 &&
         (packet->ol_flags & RTE_MBUF_F_RX_IP_CKSUM_MASK) != RTE_MBUF_F_RX_IP_CKSUM_BAD;
}

// Tells the device where the headers of one of our packets are, if it is a UDP packet. Those have
// no options.
void describe_udp(rte_mbuf* packet) {
  std::byte* const bytes = rte_pktmbuf_mtod(packet, std::byte*);
  const std::size_t at = find_udp(bytes);
  if (at == 0) return;
  const bool is_ipv4 = bytes[at + ipv4::kVersionAndWords] == std::byte{0x45};
  const std::size_t ip_bytes = is_ipv4 ? ipv4::kBytes : ipv6::kBytes;
  packet->tx_offload = rte_mbuf_tx_offload(at, ip_bytes, 0, 0, 0, 0, 0);
  packet->ol_flags |= RTE_MBUF_F_TX_UDP_CKSUM | (is_ipv4 ? RTE_MBUF_F_TX_IPV4 : RTE_MBUF_F_TX_IPV6);
  store_be<std::uint16_t>(&bytes[at + ip_bytes + udp::kChecksum], 0);
}

}  // namespace

void EthdevQueue::open(std::uint16_t device, const Limits& limits) {
  device_ = device;
  limits_ = limits;
  is_open_.store(true, std::memory_order_release);
}

int EthdevQueue::watch_tap() {
  is_tap_ = true;
  return watch(rte_eth_dev_rx_intr_ctl_q_get_fd(device_, index_));
}

int EthdevQueue::watch(int descriptor) {
  if (descriptor < 0) return 0;  // its loop sleeps by the clock instead
  if (!waiting_.valid()) waiting_.reset(::epoll_create1(EPOLL_CLOEXEC));
  epoll_event event{};
  event.events = EPOLLIN;
  if (!waiting_.valid() || ::epoll_ctl(waiting_.get(), EPOLL_CTL_ADD, descriptor, &event) != 0)
    return errno;
  descriptor_ = descriptor;
  return 0;
}

// The loop keeps the epoll set over restarts of the card. The driver's descriptor leaves the set
// when the driver closes it.
void EthdevQueue::watch_interrupt(std::uint16_t device, std::atomic_flag& is_masking) {
  if (!waiting_.valid()) waiting_.reset(::epoll_create1(EPOLL_CLOEXEC));
  is_masking_ = &is_masking;
  trust_ = {};
  epoll_event event{.events = EPOLLIN | EPOLLET};  // some drivers read the descriptor themselves
  const int interrupt = rte_eth_dev_rx_intr_ctl_q_get_fd(device, index_);
  if (::epoll_ctl(waiting_.get(), EPOLL_CTL_ADD, interrupt, &event) != 0 && errno != EEXIST) {
    trust_.give_up();
  }
}

bool EthdevQueue::has_signal() const {
  return is_open_.load(std::memory_order_acquire) &&
         (is_masking_ == nullptr ? descriptor_ >= 0 : trust_.is_reliable());
}

// False: another lcore is changing a mask.
bool EthdevQueue::set_interrupt(bool is_wanted) {
  if (is_masking_->test_and_set(std::memory_order_acquire)) return false;
  if (!is_wanted) {
    (void)rte_eth_dev_rx_intr_disable(device_, index_);
  } else if (rte_eth_dev_rx_intr_enable(device_, index_) != 0) {
    trust_.give_up();
  }
  is_masking_->clear(std::memory_order_release);
  return true;
}

// A socket stays readable while packets wait. An interrupt announces only those that come later.
bool EthdevQueue::arm() {
  if (!may_pass()) return true;
  if (is_masking_ == nullptr || trust_.is_useless()) return ahead_first_ == ahead_end_;
  is_armed_ = set_interrupt(true);
  was_empty_when_armed_ = is_armed_ && !take_ahead();
  return was_empty_when_armed_;
}

void EthdevQueue::disarm() {
  const bool is_open = may_pass(), was_armed = std::exchange(is_armed_, false) && is_open;
  if (is_open && is_masking_ == nullptr) return;
  const bool has_packets = was_armed && was_empty_when_armed_ && take_ahead();
  epoll_event event{};
  const bool has_fired = ::epoll_wait(waiting_.get(), &event, 1, 0) == 1;  // clears the edge
  if (has_packets) trust_.on_packets(has_fired);
  if (was_armed) (void)set_interrupt(false);
}

void EthdevQueue::close() {
  if (descriptor_ >= 0) (void)::epoll_ctl(waiting_.get(), EPOLL_CTL_DEL, descriptor_, nullptr);
  descriptor_ = -1;
  is_lost_ = false;
  // In this order: a thread that is seen to be quiet from now on has found it closed.
  is_open_.store(false);
  is_quiet_.store(false);
}

void EthdevQueue::drain() {
  std::array<rte_mbuf*, 32> left;
  while (const std::uint16_t count = rte_eth_rx_burst(device_, index_, left.data(), left.size())) {
    rte_pktmbuf_free_bulk(left.data(), count);
  }
}

void EthdevQueue::free_ahead() {
  for (; ahead_first_ != ahead_end_; ++ahead_first_) rte_pktmbuf_free(ahead_[ahead_first_]);
}

std::uint16_t EthdevQueue::receive_burst(std::span<rte_mbuf*> out) {
  if (!may_pass()) return 0;
  if (out.size() >= kAheadMost && ahead_first_ == ahead_end_) [[likely]]
    return take(out);
  std::size_t given = 0;
  while (given < out.size() && take_ahead()) out[given++] = ahead_[ahead_first_++];
  return static_cast<std::uint16_t>(given);
}

// Whether ahead_ has packets now.
bool EthdevQueue::take_ahead() {
  if (ahead_first_ == ahead_end_) {
    ahead_first_ = 0;
    ahead_end_ = take(ahead_);
  }
  return ahead_end_ != 0;
}

std::uint16_t EthdevQueue::take(std::span<rte_mbuf*> out) {
  const std::size_t room = std::min<std::size_t>(out.size(), UINT16_MAX);
  std::size_t taken = 0, kept = 0;  // a flood of bad packets holds nobody here
  while (taken < room) {
    const auto wanted =
        static_cast<std::uint16_t>(std::min<std::size_t>(room - taken, limits_.receive_burst));
    const std::uint16_t count = rte_eth_rx_burst(device_, index_, out.data() + kept, wanted);
    taken += count;
    // Before its data a packet has virtio's header, which the other core has just used.
    if (limits_.is_read_by_core && count != 0)
      distance_.take_over(rte_pktmbuf_mtod(out[kept], std::uint32_t*)[-1]);
    kept += keep_good(out.subspan(kept, count));
    if (count < wanted) break;
  }
  if (limits_.copy_pool != nullptr) [[unlikely]]
    kept = copy_out(out.first(kept));
  statistics_.packets_received += kept;
  return static_cast<std::uint16_t>(kept);
}

// Replaces the packets by copies, from the front; returns how many. Their lengths are limited only
// by the driver's buffers, which may be longer than the node's.
std::size_t EthdevQueue::copy_out(std::span<rte_mbuf*> packets) {
  std::size_t kept = 0;
  for (rte_mbuf* const packet : packets) {
    rte_mbuf* const copy = rte_pktmbuf_alloc(limits_.copy_pool);
    if (char* const room = copy != nullptr ? rte_pktmbuf_append(copy, packet->data_len) : nullptr) {
      std::memcpy(room, rte_pktmbuf_mtod(packet, const char*), packet->data_len);
      packets[kept++] = copy;
    } else {
      ++(copy == nullptr ? statistics_.received_no_buffer : statistics_.received_too_long);
      statistics_.bytes_received -= packet->data_len;
      rte_pktmbuf_free(copy);
    }
    rte_pktmbuf_free(packet);
  }
  return kept;
}

// Moves them to the front; returns how many. The others are counted and freed.
std::size_t EthdevQueue::keep_good(std::span<rte_mbuf*> packets) {
  std::size_t kept = 0;
  for (rte_mbuf* packet : packets) {
    if (!is_good(packet) && !mend(packet)) [[unlikely]] {
      rte_pktmbuf_free(packet);
      continue;
    }
    // If this fails, the node drops the packet for its missing tag.
    if (limits_.has_vlan && (packet->ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) != 0)
      (void)rte_vlan_insert(&packet);
    statistics_.bytes_received += packet->data_len;
    packets[kept++] = packet;
  }
  return kept;
}

bool EthdevQueue::mend(rte_mbuf* packet) {
  if ((packet->ol_flags & RTE_MBUF_F_RX_IP_CKSUM_MASK) == RTE_MBUF_F_RX_IP_CKSUM_BAD) {
    ++statistics_.received_malformed;
    return false;
  }
  // The first buffer is one of the pool's, which hold a whole frame.
  if (rte_pktmbuf_linearize(packet) != 0) {
    ++statistics_.received_too_long;
    return false;
  }
  ++statistics_.packets_joined;
  return true;
}

std::uint16_t EthdevQueue::transmit_burst(std::span<rte_mbuf*> packets) {
  if (!may_pass()) return 0;
  const auto offered = packets.first(std::min<std::size_t>(packets.size(), UINT16_MAX));
  std::uint64_t bytes = 0;
  for (const rte_mbuf* const packet : offered) bytes += packet->data_len;
  if (limits_.fills_udp_checksum) [[unlikely]]
    ask_for_checksums(offered);
  std::size_t sent = hand_over(offered);
  // The driver stops at the first frame it finds too long.
  while (sent < offered.size() && is_tap_ && offered[sent]->data_len > frame_bytes(limits_.mtu) &&
         write_jumbo(offered[sent])) {
    ++sent;
    sent += hand_over(offered.subspan(sent));
  }
  for (const rte_mbuf* const packet : offered.subspan(sent)) bytes -= packet->data_len;
  statistics_.packets_sent += sent;
  statistics_.bytes_sent += bytes;
  statistics_.send_ring_full += offered.size() - sent;
  sent_.store(statistics_.packets_sent, std::memory_order_relaxed);
  refused_.store(statistics_.send_ring_full, std::memory_order_relaxed);
  return static_cast<std::uint16_t>(sent);
}

bool EthdevQueue::stays_full(bool has_link, Nanos now) {
  if (!has_link) full_ring_ = {};
  return has_link && full_ring_.wants_restart(refused_.load(std::memory_order_relaxed),
                                              sent_.load(std::memory_order_relaxed), true, now);
}

// The driver prepares what its device needs for it. One that it finds wrong goes as it is, and the
// other end drops it.
void EthdevQueue::ask_for_checksums(std::span<rte_mbuf*> packets) const {
  for (rte_mbuf* const packet : packets) describe_udp(packet);
  for (std::size_t done = 0; done < packets.size(); ++done) {
    done += rte_eth_tx_prepare(device_, index_, packets.data() + done,
                               static_cast<std::uint16_t>(packets.size() - done));
  }
}

// As many as the driver takes now, from the first on.
std::size_t EthdevQueue::hand_over(std::span<rte_mbuf*> packets) {
  std::size_t sent = 0;
  while (sent < packets.size()) {
    const auto wanted = static_cast<std::uint16_t>(
        std::min<std::size_t>(packets.size() - sent, limits_.transmit_burst));
    const std::uint16_t count = rte_eth_tx_burst(device_, index_, packets.data() + sent, wanted);
    sent += count;
    if (count < wanted) break;
  }
  return sent;
}

bool EthdevQueue::write_jumbo(rte_mbuf* packet) {
  tun_pi header{};
  const iovec parts[2] = {{&header, sizeof header},
                          {rte_pktmbuf_mtod(packet, void*), packet->data_len}};
  if (::writev(descriptor_, parts, 2) < 0) return false;
  rte_pktmbuf_free(packet);
  return true;
}

bool EthdevQueue::notice_loss() {
  if (descriptor_ < 0 || is_lost_) return false;
  epoll_event event{};
  if (::epoll_wait(waiting_.get(), &event, 1, 0) != 1 ||
      (event.events & (EPOLLERR | EPOLLHUP)) == 0) {
    return false;
  }
  // A socket reports each time that its interface goes down. Reading the error clears it.
  int error = 0;
  socklen_t size = sizeof error;
  if (::getsockopt(descriptor_, SOL_SOCKET, SO_ERROR, &error, &size) == 0) return false;
  // Level-triggered and never cleared, it would wake the waiting loop for ever.
  (void)::epoll_ctl(waiting_.get(), EPOLL_CTL_DEL, descriptor_, nullptr);
  is_lost_ = true;
  return true;
}

}  // namespace ringroad
