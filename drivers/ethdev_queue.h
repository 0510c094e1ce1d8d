// One queue in and one queue out of a DPDK ethdev. Owned by one io lcore.
//
// Waiting: through an epoll descriptor of our own. It watches the tap, the socket of af_packet
// and af_xdp, or a card's receive interrupt. Once the tap's interface is deleted its queue reports
// an error for ever and carries nothing again, so that it leaves the epoll set.
//
// Jumbo frames on tap: the driver sends 1,522 bytes at most, whatever the kernel's MTU. Longer
// frames are written to the queue's descriptor instead. It receives them like all others.
//
// Packets in several buffers, which some drivers make, are copied into their first one. Drivers
// with vector code give packets by fours or eights, and none where fewer are wanted: so a short
// burst is served from one of kAheadMost packets that were taken before.
//
// Behind a virtio device is a core that copies our packets. How far away it is shows in those that
// it sends.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "dataplane/system/core_distance.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/interrupt_trust.h"
#include "drivers/port.h"
#include "drivers/silence_watch.h"

namespace ringroad {

class EthdevQueue final : public PortQueue {
 public:
  explicit EthdevQueue(std::uint16_t index) : index_(index) {}  // of its device
  ~EthdevQueue() {
    close();
    free_ahead();
  }
  EthdevQueue(const EthdevQueue&) = delete;
  EthdevQueue& operator=(const EthdevQueue&) = delete;

  // The driver's limits: its MTU, and the packets in a burst. And what it is told to do.
  struct Limits {
    std::uint32_t mtu = 0;
    std::uint16_t receive_burst = UINT16_MAX, transmit_burst = UINT16_MAX;
    bool fills_udp_checksum = false;
    bool is_read_by_core = false;  // see PortCapabilities
    // The host of a virtual function may strip tags unasked. Then they are put back.
    bool has_vlan = false;
    // Received packets are copied into this pool, because the driver has its own (xdp_port.h).
    rte_mempool* copy_pool = nullptr;
  };
  // Between the start of DPDK's device `device` and its stop.
  void open(std::uint16_t device, const Limits& limits);
  // Both take a descriptor of the driver's to wait on, unless it is -1. They return 0 or an errno.
  int watch(int descriptor);
  int watch_tap();
  // Before each open() of a card that was started with receive interrupts. Drivers keep the masks
  // of all queues in one register, so the port's queues share `is_masking`. Nobody waits for it.
  void watch_interrupt(std::uint16_t device, std::atomic_flag& is_masking);
  bool had_interrupt() const { return is_masking_ != nullptr; }
  void close();
  // Whether the queue's lcore has found it closed, and so is in no burst any more. Any thread.
  bool is_quiet() const { return is_quiet_.load(std::memory_order_acquire); }
  // Frees the packets that nobody received. Those taken ahead; those that the driver has. While no
  // lcore uses the queue.
  void free_ahead();
  void drain();
  // Looks whether the interface under the queue was deleted. True the first time it was.
  bool notice_loss();
  bool is_lost() const { return is_lost_; }
  // Whether the transmit ring has refused all packets for seconds, in spite of a link. For the
  // port's lcore, which asks regularly.
  bool stays_full(bool has_link, Nanos now);

  std::uint16_t receive_burst(std::span<rte_mbuf*> out) override;
  std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) override;
  bool is_reader_far() const override { return distance_.is_far(); }
  int wait_descriptor() const override { return waiting_.get(); }
  bool has_signal() const override;
  bool arm() override;
  void disarm() override;
  PortStatistics statistics() const override { return statistics_; }

 private:
  static constexpr std::size_t kAheadMost = 32;

  std::uint16_t take(std::span<rte_mbuf*> out);
  bool take_ahead();
  bool set_interrupt(bool is_wanted);
  std::size_t keep_good(std::span<rte_mbuf*> packets);
  bool mend(rte_mbuf* packet);
  std::size_t copy_out(std::span<rte_mbuf*> packets);
  void ask_for_checksums(std::span<rte_mbuf*> packets) const;
  std::size_t hand_over(std::span<rte_mbuf*> packets);
  bool write_jumbo(rte_mbuf* packet);

  // For the queue's lcore.
  bool may_pass() {
    if (is_open_.load(std::memory_order_acquire)) [[likely]]
      return true;
    is_quiet_.store(true, std::memory_order_release);
    return false;
  }

  std::uint16_t device_ = 0;
  const std::uint16_t index_;
  // The port's lcore closes queues that belong to others.
  std::atomic<bool> is_open_{false}, is_quiet_{false};
  bool is_lost_ = false;
  bool is_tap_ = false;
  Limits limits_;
  int descriptor_ = -1;                     // the driver's own
  FileDescriptor waiting_;                  // our epoll set, which the loop keeps over restarts
  std::atomic_flag* is_masking_ = nullptr;  // null: it has no interrupt
  InterruptTrust trust_;
  bool is_armed_ = false, was_empty_when_armed_ = false;
  PortStatistics statistics_;
  std::atomic<std::uint64_t> sent_{0}, refused_{0};  // copies of statistics_, for the port's lcore
  SilenceWatch full_ring_;                           // the port's lcore owns it
  CoreDistance distance_;
  std::array<rte_mbuf*, kAheadMost> ahead_{};
  std::size_t ahead_first_ = 0, ahead_end_ = 0;
};

}  // namespace ringroad
