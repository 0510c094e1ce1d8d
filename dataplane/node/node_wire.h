// A queue of a port as one io lcore uses it: packets in, classified by the stack; frames of links
// and the stack's own packets out.
//
// Owned by that lcore. Nothing is allocated after construction. Packets come from the pool, or are
// built in the port's memory. Those that the port refuses are kept, and go first in the next pass.
//
// A pass: begin_pass(), retry_refused(), receive(); then begin_send(), send_own(), send_from() for
// each link that has work, end_send().
#pragma once

#include <rte_mbuf.h>
#include <rte_prefetch.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "absl/functional/function_ref.h"
#include "dataplane/core/link.h"
#include "dataplane/net/stack.h"
#include "dataplane/node/node.h"
#include "dataplane/system/loop_clock.h"
#include "drivers/port.h"

struct rte_mempool;

namespace ringroad {

// `index`: of the port in the configuration.
StackConfig stack_config(const NodeConfig& config, const Port& port, std::size_t index = 0);

struct WireStatistics {
  std::uint64_t packets_received = 0, packets_sent = 0, packets_requeued = 0;
  std::uint64_t next_hop_unresolved = 0, no_buffer = 0;

  void add_to(NodeStatistics& sum) const {
    sum.packets_received += packets_received;
    sum.packets_sent += packets_sent;
    sum.packets_requeued += packets_requeued;
    sum.next_hop_unresolved += next_hop_unresolved;
    sum.no_buffer += no_buffer;
  }
};

inline std::span<const std::byte> packet_bytes(const rte_mbuf* packet) {
  return {rte_pktmbuf_mtod(packet, const std::byte*), rte_pktmbuf_data_len(packet)};
}

class Wire {
 public:
  // `port`, `queue` and `pool` outlive it.
  Wire(const Port& port, PortQueue& queue, rte_mempool* pool, const StackConfig& stack);
  ~Wire();
  Wire(const Wire&) = delete;
  Wire& operator=(const Wire&) = delete;

  void begin_pass() {
    if (times_frames_) pass_began_ = clock_.now();
  }
  std::uint32_t retry_refused();
  // Hands each packet of a burst to take(packet, inbound), which owns it then. A socket offers its
  // frames to `sink` first, unless packets are captured. Returns the count of both.
  template <typename Take>
  std::uint32_t receive(Nanos now, DatagramsSink& sink, Take&& take);
  // For the sink: it has taken so many frames.
  void count_frames(std::size_t count) {
    statistics_.packets_received += count;
    stack_.count_frames(count);
  }
  // Of the frames of this pass.
  const FrameArrival& arrival() const { return arrival_; }

  // False when the port still holds up earlier packets: nothing more is sent in this pass.
  bool begin_send() {
    claim_full_ = is_short_ = is_link_held_ = false;
    sent_before_ = statistics_.packets_sent;
    return is_sending_ = !port_full_;
  }
  void send_own(Nanos now);
  // Sends frames of one link until it has no more, or has sent as many as a pass receives.
  void send_from(Link& link, Stack::Destination& to, Nanos now) {
    if (stack_.route(to, now) == Route::kReady) {
      send_frames(link, to, now);
    } else {
      ++statistics_.next_hop_unresolved;
    }
  }
  // Sends the frame that write(room) makes, and returns its size as that does. 0: there is none,
  // the next hop is unknown, or there is no buffer. Needs !is_full().
  std::size_t send_one(Stack::Destination to, Nanos now,
                       absl::FunctionRef<std::size_t(std::span<std::byte>)> write);
  bool is_full() const { return port_full_ || claim_full_; }
  // Returns how many packets have left since begin_send().
  std::uint32_t end_send();
  // Packets or links wait for room in the port or for buffers, of which nobody gives a signal.
  bool waits_for_room() const { return burst_count_ != 0 || claim_full_ || is_short_; }
  // A link waits for its frames to leave the kernel. No signal comes if they are dropped there.
  bool holds_link() const { return is_link_held_; }

  void set_tap(PacketTap* tap) { tap_ = tap; }
  PacketTap* tap() const { return tap_; }
  Stack& stack() { return stack_; }
  const Stack& stack() const { return stack_; }
  PortQueue& queue() const { return queue_; }
  const WireStatistics& statistics() const { return statistics_; }

 private:
  static constexpr std::uint16_t kBurst = kSocketBurst;
  // A pass receives about this much, and sends as much for each link. More would make the two ends
  // of a link work in turns, and would push buffers out of the cache. Less would not spread the
  // fixed cost of a pass.
  static constexpr std::uint32_t kBurstBytes = 48 * 1024, kSocketBurstBytes = 260 * 1024;

  static std::uint16_t burst_limit(const PortCapabilities& port);
  void send_frames(Link& link, const Stack::Destination& to, Nanos now);
  bool fill_socket(Link& link, const Stack::Destination& to, Nanos now);
  bool fill_in_place(Link& link, const Stack::Destination& to, Nanos now);
  void add_to_burst(rte_mbuf* packet, std::size_t bytes, Nanos now);
  std::size_t ready_buffers(std::size_t wanted);
  void flush();

  PortQueue& queue_;
  rte_mempool* const pool_;
  Stack stack_;
  const std::uint16_t burst_limit_;  // packets, at most kBurst
  const bool is_socket_;
  const bool is_read_by_core_;  // another one, where packets lie
  // On a card, round trips steer the congestion window. So each frame gets its own time, which
  // leaves the decryption and encryption of this pass out of them.
  const bool times_frames_;
  LoopClock clock_;
  Nanos pass_began_;                            // by clock_
  Nanos burst_began_;                           // the time of the first frame in burst_
  FrameReader reader_ = FrameReader::kFarCore;  // of frames at the other end of shared memory
  PacketTap* tap_ = nullptr;
  WireStatistics statistics_;
  std::uint64_t sent_before_ = 0;

  Nanos quiet_since_ = kNever;  // the first of the latest passes that received nothing
  Nanos emptied_;               // when a pass last took all there was
  FrameArrival arrival_;

  // Buffers taken from the pool for frames to come: a stack, so that the warmest goes out first.
  std::array<rte_mbuf*, kBurst> spare_{};
  std::uint16_t spares_ = 0;
  // Packets built in this pass, or refused by the port in an earlier one.
  std::array<rte_mbuf*, kBurst> burst_{};
  std::uint16_t burst_count_ = 0;
  bool is_sending_ = false;  // since begin_send()
  bool port_full_ = false;
  bool claim_full_ = false;    // the port had no room to build in, this pass
  bool is_short_ = false;      // the pool had no buffer, this pass
  bool is_link_held_ = false;  // in this pass
};

template <typename Take>
std::uint32_t Wire::receive(Nanos now, DatagramsSink& sink, Take&& take) {
  arrival_.silence = quiet_since_ == kNever ? Nanos{} : now - quiet_since_;
  arrival_.waited_max = now - emptied_;
  std::array<rte_mbuf*, kBurst> packets;
  const std::span room = std::span{packets}.first(burst_limit_);
  const std::uint64_t before = statistics_.packets_received;
  const std::uint16_t count =
      is_socket_ && tap_ == nullptr ? queue_.receive_into(sink, room) : queue_.receive_burst(room);
  statistics_.packets_received += count;
  const auto received = static_cast<std::uint32_t>(statistics_.packets_received - before);
  if (received < burst_limit_) emptied_ = now;
  quiet_since_ = received == 0 ? std::min(quiet_since_, now) : kNever;
  for (std::uint16_t i = 0; i < count; ++i) {
    // The next packet's headers arrive while this one is worked on.
    if (i + 1 < count) rte_prefetch0(rte_pktmbuf_mtod(packets[i + 1], void*));
    const std::span<const std::byte> packet = packet_bytes(packets[i]);
    if (tap_ != nullptr) [[unlikely]]
      tap_->on_packet(false, packet, now);
    take(packets[i], stack_.on_packet(packet, now));
  }
  return received;
}

}  // namespace ringroad
