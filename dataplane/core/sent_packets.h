// Packets that were sent and are not acknowledged, and the rules for calling them lost: those of
// RFC 9002, whose place for congestion control has CongestionWindow. A packet is lost if a packet
// was acknowledged that was sent three or more later. It is also lost if any later one was
// acknowledged and 9/8 of a round trip have passed (section 6.1). If nothing is acknowledged for a
// probe timeout (section 6.2), the owner sends again. Whether that was needless shows when the
// first copy is acknowledged after all (RFC 3522 and RFC 5682 do the same for TCP).
// On a path that delivers packets late, Reordering relaxes both rules.
//
// Only frames that ask for an acknowledgement are kept; the others merely use up a number.
// Invariant: kept packets lie within one ring's length of each other, so that a number finds its
// slot. Cost: proportional to the packets newly acknowledged or lost, never to those in flight.
//
// Packets go round in about as few places of the ring as those in flight need. So a link touches
// little memory, and many links find theirs in the cache.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <utility>

#include "dataplane/base/ids.h"
#include "dataplane/core/bit_ring.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/reordering.h"
#include "dataplane/core/round_trip.h"

namespace ringroad {

inline constexpr std::size_t kPacketRunsMax = 6;
inline constexpr std::uint64_t kPacketThreshold = 3;

// Consecutive messages of one priority that a frame carried, or the outcomes of such.
struct SequenceRun {
  std::uint64_t first;
  std::uint32_t count;
  std::uint8_t priority;
};

struct alignas(kCacheLineBytes) SentPacket {
  Nanos sent{};
  std::uint64_t largest_acked = 0;  // in the ack it carried; valid if has_ack
  // A frame with fragments has one run of messages. It has the first from this offset on, and the
  // last up to this one. 0: that end of the run is whole.
  std::uint32_t first_offset = 0, last_end = 0;
  std::uint16_t frame_bytes = 0;
  std::uint8_t outcome_count = 0, message_count = 0;  // runs of each, kPacketRunsMax at most
  std::uint8_t windows = 0;                           // a bit a priority
  bool has_ack : 1 = false;
  bool has_credit : 1 = false;
  bool asks_ack_soon = false;  // the peer answers at once: good for measuring the round trip
  bool is_path_probe = false;  // holds nothing but pings: see PathSize
  // Outcomes, then messages; the others are not even cleared. The first two share the cache line of
  // what is above, and few frames have more.
  std::array<SequenceRun, 2 * kPacketRunsMax> runs;

  std::span<const SequenceRun> outcomes() const { return {runs.data(), outcome_count}; }
  std::span<const SequenceRun> messages() const {
    return {runs.data() + outcome_count, message_count};
  }
  // Before any messages.
  void add_outcomes(const SequenceRun& run) { runs[outcome_count++] = run; }
  void add_messages(const SequenceRun& run) { runs[outcome_count + message_count++] = run; }
  // Its bytes in the congestion window. Outcomes and acknowledgements do not wait for room.
  std::uint32_t window_bytes() const { return asks_ack_soon ? frame_bytes : 0; }

  void clear() {
    sent = {};
    largest_acked = 0;
    first_offset = last_end = 0;
    frame_bytes = 0;
    outcome_count = message_count = windows = 0;
    has_ack = has_credit = asks_ack_soon = is_path_probe = false;
  }
};

class SentPackets {
 public:
  explicit SentPackets(std::uint32_t flight_frames_max, TableMemory* memory = nullptr)
      : in_flight_(flight_frames_max),  // on the heap: it is short, and every link writes it
        mask_(flight_frames_max - 1),
        places_mask_(std::min(mask_, kPlacesLeast - 1)),
        packets_(flight_frames_max, memory) {}

  std::uint64_t next_number() const { return next_; }
  std::uint32_t count() const { return count_; }
  // All before it have been acknowledged or given up.
  std::uint64_t oldest_number() const { return count_ == 0 ? next_ : oldest_; }
  // In flight, of the congestion window.
  std::uint64_t window_bytes() const { return window_bytes_; }
  std::uint32_t window_frames() const { return window_frames_; }
  // The size of the frame whose round trip the latest acknowledgement measured. 0: none.
  std::uint32_t measured_bytes() const { return measured_bytes_; }
  bool has_room() const { return count_ == 0 || next_ - oldest_ <= mask_; }

  // The next frame's packet, cleared, to be filled in where it will stay.
  SentPacket& draft() {
    if (count_ == 0) {
      if (spreads_kept_ > 0) {
        --spreads_kept_;
      } else {
        places_mask_ = std::min(mask_, kPlacesLeast - 1);
      }
    } else if (next_ - oldest_ > places_mask_ && has_room()) [[unlikely]] {
      spread();
    }
    SentPacket& packet = has_room() ? place(next_) : roomless_;
    packet.clear();
    return packet;
  }
  // The next number is used by a frame that needs no acknowledgement.
  void skip() { ++next_; }
  // The next number is used by the draft. Needs has_room().
  void push(Nanos now) {
    RR_CHECK(has_room());
    if (count_ == 0) oldest_ = next_;
    if (count_ == 0 || is_probing_) waiting_since_ = now;
    is_probing_ = false;
    place(next_).sent = now;
    window_bytes_ += place(next_).window_bytes();
    window_frames_ += place(next_).asks_ack_soon;
    in_flight_.set(next_);
    end_ = ++next_;
    ++count_;
  }

  // Calls on_acked(packet) for each newly acknowledged one, largest range first. Returns how many.
  template <typename OnAcked>
  std::uint32_t acknowledge(std::span<const PacketRange> ranges, Nanos now, RoundTrip& round_trip,
                            OnAcked on_acked) {
    const std::uint64_t largest = ranges.front().last;
    measured_bytes_ = 0;
    if (largest >= next_) return 0;  // of what was never sent
    std::uint32_t newly = 0;
    for (const PacketRange range : ranges) {
      if (count_ == 0) break;
      const std::uint64_t last = std::min(range.last + 1, end_);
      for (std::uint64_t at = std::max(range.first, oldest_);
           (at = in_flight_.find_set(at, last)) < last; ++at) {
        const SentPacket& packet = place(at);
        if (at == largest && packet.asks_ack_soon) {
          round_trip.sample(now - packet.sent);
          measured_bytes_ = packet.frame_bytes;
        }
        take(at);
        ++newly;
        on_acked(packet);
      }
    }
    if (newly > 0) {
      waiting_since_ = now;
      if (!any_acked_ || largest > largest_acked_) largest_acked_ = largest;
      any_acked_ = true;
    }
    advance_oldest();
    return newly;
  }

  // Calls on_lost(packet) for each that is lost by now, oldest first. Returns how many.
  template <typename OnLost>
  std::uint32_t detect_lost(Nanos now, const RoundTrip& round_trip, OnLost on_lost) {
    loss_time_ = kNever;
    if (!any_acked_ || count_ == 0) return 0;
    std::uint32_t lost = 0;
    const std::uint64_t end = std::min(largest_acked_ + 1, end_);
    for (std::uint64_t at = oldest_; (at = in_flight_.find_set(at, end)) < end; ++at) {
      const SentPacket& packet = place(at);
      const Nanos lateness = reordering_.window(round_trip, now);
      const Nanos due = packet.sent + round_trip.loss_delay() + lateness;
      if ((lateness > Nanos{} || at + kPacketThreshold > largest_acked_) && due > now) {
        loss_time_ = due;  // Sent in order: those after it are due later.
        break;
      }
      take(at);
      ++lost;
      if (packet.asks_ack_soon) reordering_.on_lost(at, packet.sent);
      on_lost(packet);
    }
    advance_oldest();
    return lost;
  }

  // Gives up on the oldest packet, as a probe does to send its content again. The next packet is
  // the probe, and is waited for anew. `send_again(packet)` returns how many messages it repeats.
  template <typename SendAgain>
  void lose_oldest(SendAgain send_again) {
    is_probing_ = true;
    if (count_ == 0) return;
    const std::uint64_t number = oldest_;
    take(number);
    if (given_up_count_ == given_up_.size()) {
      std::shift_left(given_up_.begin(), given_up_.end(), 1);
      --given_up_count_;
    }
    given_up_[given_up_count_++] = {number, next_,
                                    place(number).asks_ack_soon ? place(number).sent : kNever,
                                    send_again(place(number))};
    advance_oldest();
  }

  // Whether packets that probes followed may still turn out to have arrived.
  bool has_given_up() const { return given_up_count_ > 0; }
  // Returns how many messages were sent again though their first copy is acknowledged here. A
  // packet that is missing while its probe is acknowledged was lost.
  std::uint32_t judge_given_up(std::span<const PacketRange> ranges, Nanos now,
                               RoundTrip& round_trip) {
    const std::uint64_t largest = ranges.front().last;
    if (largest >= next_) return 0;  // of what was never sent
    std::uint32_t needless = 0;
    const auto is_settled = [&](const GivenUp& packet) {
      const bool has_arrived = std::ranges::any_of(ranges, [&](const PacketRange& range) {
        return range.first <= packet.number && packet.number <= range.last;
      });
      if (has_arrived && packet.probe < next_) needless += packet.messages;
      // A round trip that has grown beyond the probes' interval shows in no other packet.
      if (packet.number == largest && packet.sent != kNever) round_trip.sample(now - packet.sent);
      return has_arrived || largest >= packet.probe;
    };
    const auto end = given_up_.begin() + given_up_count_;
    given_up_count_ = static_cast<std::size_t>(std::remove_if(given_up_.begin(), end, is_settled) -
                                               given_up_.begin());
    return needless;
  }

  // Returns how many packets are acknowledged here that detect_lost() has reported.
  std::uint32_t find_false_losses(std::span<const PacketRange> ranges, Nanos now,
                                  const RoundTrip& round_trip) {
    if (!reordering_.is_watching() || ranges.front().last >= next_) return 0;
    return reordering_.on_ack(ranges, round_trip, now);
  }

  Nanos loss_time() const { return loss_time_; }
  // Whether the next packet is a probe.
  bool is_probing() const { return is_probing_; }
  // Since when the peer has acknowledged none of the packets in flight, even if more have left
  // meanwhile.
  Nanos waiting_since() const { return waiting_since_; }

  void reset() {
    in_flight_.clear_all();
    next_ = oldest_ = end_ = largest_acked_ = 0;
    count_ = window_frames_ = 0;
    window_bytes_ = 0;
    reordering_ = {};
    any_acked_ = is_probing_ = false;
    loss_time_ = kNever;
    given_up_count_ = 0;
  }

 private:
  struct GivenUp {
    std::uint64_t number = 0;
    std::uint64_t probe = 0;  // the number of the packet that followed
    Nanos sent = kNever;      // kNever: its answer may be delayed
    std::uint32_t messages = 0;
  };

  static constexpr std::uint64_t kPlacesLeast = 8;
  // So often nothing is in flight before there are few places again. Making more copies packets.
  static constexpr std::uint32_t kSpreadsKept = 64;

  SentPacket& place(std::uint64_t number) { return packets_[number & places_mask_]; }
  // Makes places until the next packet has one. The packets in flight are no more than there were
  // places: so each stays, or moves to a new one.
  [[gnu::cold]] void spread() {
    spreads_kept_ = kSpreadsKept;
    while (next_ - oldest_ > places_mask_) {
      const std::uint64_t before = std::exchange(places_mask_, 2 * places_mask_ + 1);
      for (std::uint64_t at = oldest_; (at = in_flight_.find_set(at, end_)) < end_; ++at) {
        if ((at & before) != (at & places_mask_)) place(at) = packets_[at & before];
      }
    }
  }

  void take(std::uint64_t number) {
    in_flight_.clear(number);
    window_bytes_ -= place(number).window_bytes();
    window_frames_ -= place(number).asks_ack_soon;
    --count_;
  }
  void advance_oldest() {
    if (count_ == 0) {
      oldest_ = next_;
      loss_time_ = kNever;
    } else {
      oldest_ = in_flight_.find_set(oldest_, end_);
    }
  }

  BitRing in_flight_;
  const std::uint64_t mask_;
  std::uint64_t places_mask_;
  std::uint32_t spreads_kept_ = 0;
  Table<SentPacket> packets_;
  SentPacket roomless_;  // the draft of a frame that nothing will be kept of
  std::uint64_t next_ = 0;
  std::uint64_t oldest_ = 0;  // of those kept
  std::uint64_t end_ = 0;     // one past the newest kept
  std::uint64_t largest_acked_ = 0;
  std::uint32_t count_ = 0, window_frames_ = 0;
  std::uint32_t measured_bytes_ = 0;
  std::uint64_t window_bytes_ = 0;
  bool any_acked_ = false;
  bool is_probing_ = false;
  Nanos loss_time_ = kNever;
  Nanos waiting_since_{};
  // The latest ones: about as many probes as leave before a silent peer is taken for dead.
  std::array<GivenUp, 16> given_up_;
  std::size_t given_up_count_ = 0;
  Reordering reordering_;
};

}  // namespace ringroad
