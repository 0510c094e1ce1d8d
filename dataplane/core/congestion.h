// How many bytes of messages a link may have in flight, so that links which share a bottleneck get
// equal parts of it and keep its queue short. It goes by round-trip times, as Swift does (Kumar et
// al., SIGCOMM 2020). Lost frames say nothing here: a path may lose some and have room. Owned by a
// link.
//
// A session begins with a small window, which doubles each round trip. So a link without a
// bottleneck soon has no window at all; on a long path it has none until a queue shows. Then, once
// a round trip:
//   - If even the shortest round trip was longer than the target, a queue stands in the path. The
//     window is cut in proportion to the excess over the base, and is smaller still for the next
//     round trip. That empties the queue, and all links see the true base: also one that came late
//     and has never seen the path without a queue.
//   - Else, if the window was the limit, it grows by a step, which doubles after some calm.
// A window below one frame is a pace: one frame now and then.
//
// The nodes' own work is no queue in the path. A frame counts as sent when it is built, and both
// ends report how long it and its acknowledgement may have waited for their CPUs. A round trip does
// not count if that wait explains its excess over the target. If most round trips do not count,
// nothing is cut.
//
// Invariant: the window is at least an eighth of a frame.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

class CongestionWindow {
 public:
  static constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 62;

  // Values to tune: tests/sim/link/{bottleneck,busy_hosts}_test.cc show their effect.
  //
  // How long a queue may be: half the base, within these bounds, or on a long path a part of it.
  static constexpr Nanos kQueueLeast = microseconds(24);
  static constexpr Nanos kQueueMost = microseconds(32);
  static constexpr std::int64_t kQueueParts = 8;
  static constexpr Nanos kLongPath = milliseconds(1);  // no window until a queue shows
  static constexpr std::uint64_t kFirstBytes = 32 * 1024;
  static constexpr std::uint64_t kStepBytes = 768;   // that it grows by in a round trip
  static constexpr std::uint32_t kCalmRounds = 16;   // before the step doubles
  static constexpr std::uint64_t kStepParts = 16;    // a step is no more than one of the window
  static constexpr std::uint32_t kSamplesLeast = 4;  // in a round
  static constexpr std::uint32_t kVainCutsMost = 8;  // in a row
  static constexpr std::uint64_t kFrameParts = 8;    // the least window is one of them
  // With fewer frames in flight, the time between two of them can't be told from a wait.
  static constexpr std::uint64_t kFramesTold = 4;
  // A long frame takes so much longer than a short one, at least.
  static constexpr Nanos kFrameTime = microseconds(10);

  // The longest that a finished frame may wait for the rest of its burst. Neither end can report
  // that time, so twice of it has to stay below kQueueLeast.
  static constexpr Nanos kBurstWaitMax = microseconds(8);
  static constexpr Nanos kWaitDiscountMax = microseconds(16);  // see is_explained()
  // A round trip that is mostly a longer wait says nothing, such as after a sleep on a slow wire.
  static constexpr Nanos kWaitLong = microseconds(100);

  // The size of the longest frames that are sent.
  void set_frame_bytes(std::uint32_t bytes) {
    // Times of frames of another size do not apply.
    if (bytes != frame_bytes_) smallest_long_ = frame_time_ = kNever;
    frame_bytes_ = bytes;
    if (was_cut_ || window_ >= kFramesTold * frame_bytes_) return;
    set_window(kFramesTold * frame_bytes_);
    limit_ = window_;
  }
  // A session begins, whose link never has more than `bytes_most` in flight. There is no window if
  // the ends can't tell how long frames wait for them.
  void begin(std::uint64_t bytes_most, bool can_judge) {
    const std::uint64_t frame_bytes = frame_bytes_;
    *this = {};
    frame_bytes_ = frame_bytes;
    bytes_most_ = bytes_most;
    if (can_judge) set_window(std::max(kFirstBytes, kFramesTold * frame_bytes));
    limit_ = window_;
  }

  // kUnlimited: there is no window.
  std::uint64_t bytes() const { return window_; }
  // Whether a frame may leave while `flight` bytes are on their way.
  bool has_room(std::uint64_t flight) const { return flight < limit_; }
  // Whether a frame of the most urgent priority may leave. It does not wait behind the others.
  bool has_urgent_room(std::uint64_t flight) const {
    return flight < limit_ * 2 + frame_bytes_ * 4;
  }
  // Between two frames, where the window is less than one.
  Nanos interval() const {
    if (limit_ >= frame_bytes_ || smallest_ == kNever) [[likely]]
      return {};
    return (base() + kQueueMost) * static_cast<std::int64_t>(frame_bytes_) /
           static_cast<std::int64_t>(limit_);
  }

  // A frame has left. `flight` counts it.
  void on_sent(std::uint64_t flight) { flight_most_ = std::max(flight_most_, flight); }

  // The round trip of a frame of `bytes`, of which the two ends may have taken `waited`.
  void on_round_trip(Nanos round_trip, Nanos waited, std::uint64_t bytes) {
    ++samples_;
    latest_ = round_trip;
    smallest_ = std::min(smallest_, round_trip);
    // A short frame takes less time on a slow wire, and is no measure for a long one.
    if (bytes * 2 < frame_bytes_) return;
    smallest_long_ = std::min(smallest_long_, round_trip);
    if (is_explained(round_trip, waited)) return;
    ++samples_told_;
    shortest_ = std::min(shortest_, round_trip);
    longest_ = std::max(longest_, round_trip);
  }

  // After that. `largest` is the newest packet acknowledged, and `next` the next one to leave.
  // `settled` bytes of this session are no longer in flight.
  void on_acked(std::uint64_t largest, std::uint64_t next, std::uint64_t settled, Nanos now) {
    if (largest < round_end_ || samples_ < samples_least()) return;
    end_round(settled - settled_, now);
    round_end_ = next;
    round_start_ = now;
    settled_ = settled;
    samples_ = samples_told_ = 0;
    shortest_ = kNever;
    longest_ = {};
    flight_most_ = 0;
  }

 private:
  enum class Phase : std::uint8_t {
    kFirst,  // the first frames are on their way
    kOpen,
    kDraining,  // for a round trip after a cut
  };

  std::uint32_t samples_least() const {
    return phase_ == Phase::kOpen ? kSamplesLeast : phase_ == Phase::kFirst ? 1 : 0;
  }

  bool is_explained(Nanos round_trip, Nanos waited) const {
    if (waited >= round_trip && window_ < kFramesTold * frame_bytes_) return false;
    if (waited > kWaitLong && waited * 2 > round_trip) return true;
    // `waited` is an upper bound, and the busiest host overstates it most. Taken in full, it would
    // let that host keep its share of a bottleneck while the others yield.
    const Nanos likely = waited - std::min(waited * 3 / 10, kWaitDiscountMax);
    const Nanos excess = round_trip - target();
    return excess > Nanos{} && excess <= likely;
  }

  void end_round(std::uint64_t settled, Nanos now) {
    if (settled >= kFramesTold * frame_bytes_ / 2 && round_start_ > Nanos{}) {
      const double share = static_cast<double>(frame_bytes_) / static_cast<double>(settled);
      frame_time_ = std::min(frame_time_, times(now - round_start_, share));
    }
    // A link that sends little neither makes the queue nor waits for the window.
    if (phase_ == Phase::kOpen && flight_most_ < little()) return;
    if (phase_ == Phase::kFirst) {
      phase_ = Phase::kOpen;
      if (smallest_ >= kLongPath) set_window(kUnlimited);
    } else if (phase_ == Phase::kDraining) {
      // The base may have shown only now.
      window_ = cut(cut_bytes_, cut_round_trip_);
      phase_ = Phase::kOpen;
    } else if (samples_told_ > 0 && samples_told_ * 2 >= samples_ && shortest_ > target()) {
      begin_cut();
    } else {
      vain_cuts_ = 0;
      if (flight_most_ >= limit_) grow(now);
    }
    limit_ = phase_ == Phase::kDraining ? draining_bytes() : window_;
  }

  std::uint64_t little() const {
    return window_ == kUnlimited ? kFramesTold * frame_bytes_ : limit_ / 2;
  }

  static Nanos times(Nanos time, double factor) {
    return Nanos{static_cast<std::int64_t>(static_cast<double>(time.count) * factor)};
  }

  // The round trip of a long frame on an empty path. A link that has met a queue with each of them
  // knows it from short ones.
  Nanos base() const {
    const Nanos longer = frame_time_ == kNever ? kFrameTime : std::max(frame_time_, kFrameTime);
    return std::min(smallest_long_, smallest_ + longer);
  }
  Nanos queue_target() const {
    return std::max(std::clamp(base() / 2, kQueueLeast, kQueueMost), base() / kQueueParts);
  }

  // With less than two frames in flight, the target is higher: so small windows grow while large
  // ones are cut. And on a slow path one more frame takes long, and there must be room for it.
  Nanos target() const {
    const std::uint64_t bytes = window_ == kUnlimited ? flight_most_ : window_;
    const double frames = std::min(
        static_cast<double>(frame_bytes_) / static_cast<double>(std::max<std::uint64_t>(bytes, 1)),
        64.0);
    const Nanos one_more = std::min(times(latest_, frames), base());
    return base() +
           std::max({queue_target(), times(kQueueMost, std::min(frames * 2, 2.0)), one_more});
  }

  void begin_cut() {
    // Cuts change nothing: the path is another one by now, and its base is longer.
    vain_cuts_ = shortest_ * 8 > cut_round_trip_ * 7 ? vain_cuts_ + 1 : 0;
    if (vain_cuts_ > kVainCutsMost) {
      smallest_ = smallest_long_ = shortest_;
      was_cut_ = false;
      vain_cuts_ = 0;
      return;
    }
    cut_bytes_ = window_ == kUnlimited ? flight_most_ : window_;
    cut_round_trip_ = shortest_;
    window_ = cut(cut_bytes_, cut_round_trip_);
    phase_ = Phase::kDraining;
    was_cut_ = true;
    calm_rounds_ = 0;
    step_ = kStepBytes;
  }

  // By half at most: the others cut theirs, too.
  std::uint64_t cut(std::uint64_t bytes, Nanos round_trip) const {
    const double rest =
        std::max(0.5, static_cast<double>(base().count) / static_cast<double>(round_trip.count));
    // Where one frame takes that long, a few of them make no queue that anybody could avoid.
    const bool is_slow = frame_time_ != kNever && frame_time_ >= kLongPath;
    const std::uint64_t least = is_slow ? frame_bytes_ * kFramesTold : frame_bytes_ / kFrameParts;
    return std::max(static_cast<std::uint64_t>(static_cast<double>(bytes) * rest),
                    std::max<std::uint64_t>(least, 1));
  }

  std::uint64_t draining_bytes() const {
    const double rest = std::max(
        0.5, 1 - 2 * static_cast<double>(queue_target().count) / static_cast<double>(base().count));
    return std::max(static_cast<std::uint64_t>(static_cast<double>(window_) * rest),
                    std::min(window_, frame_bytes_));
  }

  void grow(Nanos now) {
    if (!was_cut_) {
      const bool is_free = samples_told_ == 0 || longest_ <= target();
      set_window(is_free ? window_ * 2 : window_ + window_ / 4);
      return;
    }
    if (++calm_rounds_ > kCalmRounds) {
      step_ = std::min(step_ * 2, std::max(kStepBytes, window_ / kStepParts));
    }
    // A round of few frames takes several round trips.
    const auto round_trips = static_cast<std::uint64_t>(
        std::max<std::int64_t>((now - round_start_).count / std::max(latest_, Nanos{1}).count, 1));
    set_window(window_ + std::max(step_, std::min(step_ * round_trips, frame_bytes_)));
  }

  void set_window(std::uint64_t bytes) {
    window_ = bytes < bytes_most_ ? bytes : kUnlimited;
    if (window_ == kUnlimited) was_cut_ = false;
  }

  std::uint64_t limit_ = kUnlimited;  // the window, or less of it while the queue drains
  std::uint64_t frame_bytes_ = 1;
  std::uint64_t flight_most_ = 0;  // in this round, like the samples
  std::uint64_t round_end_ = 0;    // ends when this packet is acknowledged
  Nanos latest_;
  // Round trips: of the session, of its long frames, and those that tell something of this round.
  Nanos smallest_ = kNever, smallest_long_ = kNever;
  Nanos shortest_ = kNever, longest_;
  std::uint32_t samples_ = 0;
  std::uint32_t samples_told_ = 0;  // those that no wait explains
  Phase phase_ = Phase::kFirst;
  bool was_cut_ = false;  // since it was unlimited
  std::uint32_t calm_rounds_ = 0;
  std::uint32_t vain_cuts_ = 0;
  Nanos round_start_;
  Nanos frame_time_ = kNever;  // between two long frames, at the best rate of a round
  std::uint64_t settled_ = 0;  // before this round
  std::uint64_t window_ = kUnlimited;
  std::uint64_t step_ = kStepBytes;
  std::uint64_t bytes_most_ = kUnlimited;
  std::uint64_t cut_bytes_ = 0;  // the window before the latest cut, and the round trip then
  Nanos cut_round_trip_;
};

}  // namespace ringroad
