// A link's congestion controller: one window of bytes in flight, and the pace at which they leave.
// Only the sender takes part. Owned by a link.
//
// The window doubles in each round trip until a queue shows (RFC 9406, section 4.2). On a short
// path that may be the hosts' own, so it goes on by quarters there. It grows only while it is used.
// Three signals cut it:
//   - Loss behind a queue, or lasting loss of over 2 % (BBR's LossThresh, draft-ietf-ccwg-bbr).
//     Other loss is taken as random. The cut removes the queue's part of the round trip, as in
//     H-TCP, so that a shallow buffer costs no rate. It is at most CUBIC's (RFC 9438, section 4.6),
//     besides what has overshot the path.
//   - A queue of more than a round trip plus 20 ms. The link drains its part, and measures the
//     minimum again (BBR's ProbeRTT). So a longer route is not mistaken for a queue.
//   - A queue of microseconds, on a short path whose ends can measure one (QueueDelay). The cut is
//     proportional, and a window below one frame is a pace (Swift, sections 3.2 and 3.4).
// Behind a queue it then grows as CUBIC does (sections 4.2 and 4.3), and so shares a path with TCP.
// Without one, its step doubles in each round trip, as in BBR's ProbeBW_UP.
//
// The window also sets how often the peer acknowledges (draft-ietf-quic-ack-frequency). A queue of
// acknowledgements on a thin return path would look like the link's own, and cut the window.
//
// It is not BBR itself, which paces by the measured rate. On a short path, that rate and the
// minimum round trip describe the hosts' schedulers more than the network.
//
// Invariant: the window is at least an eighth of a frame.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/core/pacer.h"
#include "dataplane/core/queue_delay.h"
#include "dataplane/core/round_trip.h"

namespace ringroad {

class CongestionWindow {
 public:
  static constexpr std::uint64_t kFirstBytes = 14'720;            // RFC 9002, section 7.2
  static constexpr std::uint64_t kFirstBytesByDelay = 32 * 1024;  // once QueueDelay applies
  static constexpr std::uint64_t kStepBytes = 768;  // of growth in a round trip, after a cut
  // From this minimum round trip on, frames are paced. Below it, acknowledgements pace them.
  static constexpr Nanos kLongPath = microseconds(750);
  static constexpr Nanos kSmallestLifetime = seconds(10);  // of the minimum round trip
  // The longest that a finished frame may wait for the rest of its burst. Neither end can report
  // that time, so twice of it has to stay below QueueDelay::kQueueMin.
  static constexpr Nanos kBurstWaitMax = microseconds(8);

  enum class Signals : std::uint8_t {
    kNone,     // the port crosses no network, so there is no window
    kCoarse,   // round trips include waits for a kernel or another lcore
    kPrecise,  // both ends report how long frames wait for them
  };

  // A session begins, whose link never has more than `bytes_max` in flight.
  void begin(Signals signals, std::uint64_t bytes_max, Nanos now);
  // The size of the longest frames that are sent.
  void set_frame_bytes(std::uint32_t bytes);

  bool is_on() const { return signals_ != Signals::kNone; }
  bool is_long_path() const { return is_long_path_; }
  std::uint64_t bytes() const { return window_; }
  // How much of a stream may leave before a frame asks for an acknowledgement: a part of the
  // window, so that it never runs empty. On a long path, the start needs many round trip samples,
  // and a shallow buffer has no room for the frames that a rare acknowledgement releases.
  std::uint64_t ack_interval_bytes() const {
    if (!is_long_path_) return window_ / 4;
    // A long queue may be on the return path, where the peer's own messages leave little room.
    if (rounds_ < sparse_acks_until_) return limit_ / 3;
    const std::uint64_t share = is_starting() ? 0 : is_shallow() ? limit_ / 32 : limit_ / 8;
    return std::min(std::max(share, kAckFramesMin * frame_bytes_), limit_ / 4);
  }
  // What senders need to have unresolved. Messages behind a lost one take longer. 0 on a short path
  // without loss, where the window says little about the rate.
  std::uint64_t backlog_bytes() const {
    return window_ * (rounds_since_loss_ < 8 ? 4 : is_long_path_ ? 2 : 0);
  }

  // A frame may leave if the window has room beside `flight` bytes, from release_time() on.
  bool has_room(std::uint64_t flight) const { return flight < limit_; }
  Nanos release_time() const { return pacer_.release_time(); }
  void on_released(Nanos now) { pacer_.on_released(now); }
  // Whether the most urgent priority may send anyway. Its bulk transfers still have to be paced.
  bool has_urgent_room(std::uint64_t flight) const {
    return pacer_.is_on() ? urgent_bytes_ < least_bytes() + window_ / 32
                          : flight < window_ * 2 + least_bytes();
  }

  // `flight` includes the frame. `is_urgent`: it left only because of has_urgent_room().
  void on_sent(std::uint64_t bytes, std::uint64_t flight, bool is_urgent, Nanos now) {
    round_.flight_max = std::max(round_.flight_max, flight);
    if (!pacer_.is_on()) [[likely]]
      return;
    if (is_urgent) {
      urgent_bytes_ += bytes;
    } else {
      // Below one frame, each frame takes a whole turn.
      pacer_.on_sent(limit_ < frame_bytes_ ? frame_bytes_ : bytes, flight < bytes + frame_bytes_,
                     now);
    }
  }

  struct Acknowledgement {
    std::uint64_t largest = 0;  // the newest packet that it covers
    std::uint64_t next = 0;     // the next packet to leave
    std::uint64_t bytes = 0;    // newly acknowledged
    std::uint32_t frames = 0;
    std::uint32_t measured_bytes = 0;  // of the frame that gave the latest round trip; 0: none
    Nanos waited{};                    // by both ends, at most
  };
  // Also expires the minimum of `round_trip`, even where there is no window.
  void on_acked(const Acknowledgement& ack, RoundTrip& round_trip, Nanos now) {
    if (is_on()) {
      update(ack, round_trip, now);
    } else if (now >= smallest_expires_) [[unlikely]] {
      expire_smallest(round_trip, now);
    }
  }
  // The path has lost a frame that left at `sent`. `next` is the next packet to leave.
  void on_lost(Nanos sent, std::uint64_t next, const RoundTrip& round_trip, Nanos now);
  // Frames that counted as lost have arrived. A cut for them is undone (RFC 9438, section 4.9).
  void on_false_losses(std::uint32_t frames);
  // Nothing arrived for several probe timeouts (RFC 9002, section 7.6).
  void on_outage(Nanos now);

 private:
  // For each acknowledgement on a long path. They then take about 1 % of the bytes, as TCP's do.
  static constexpr std::uint64_t kAckFramesMin = 8;

  enum class Phase : std::uint8_t {
    kGrowing,
    kRecovering,  // for a round trip after a cut for loss
    kDraining,    // likewise for a queue of microseconds, so that all links see the empty path
    kMeasuring,   // the minimum round trip, with little in flight
  };
  struct Round {
    std::uint64_t end = 0;  // it ends when this packet is acknowledged
    Nanos began{};
    std::uint64_t flight_max = 0, delivered = 0;
    Nanos shortest = kNever;
    std::uint32_t samples = 0;
    std::uint32_t sampled_frames = 0;  // acknowledged together with those samples
  };
  // The state of growth since the latest cut.
  struct Growth {
    std::uint64_t peak = 0;  // the window before that cut; 0: there was none, so it starts quickly
    double seconds = 0;      // since CUBIC's curve passed the peak; negative before
    std::uint32_t calm_rounds = 0;
    std::uint64_t step = kStepBytes;
  };

  bool follows_delay() const { return signals_ == Signals::kPrecise && !is_long_path_; }
  bool is_starting() const { return growth_.peak == 0; }
  bool is_shallow() const { return rounds_ < pace_until_; }  // the path's buffer
  // Three later frames reveal a lost one.
  std::uint64_t least_bytes() const { return 4 * frame_bytes_; }
  std::uint64_t used_bytes() const { return std::max(round_.flight_max, previous_flight_max_); }

  void update(const Acknowledgement& ack, RoundTrip& round_trip, Nanos now);
  void maybe_end_start(std::uint32_t frames, const RoundTrip& round_trip);
  void end_round(RoundTrip& round_trip, Nanos now);
  void begin_round(std::uint64_t end, Nanos now);
  void expire_smallest(RoundTrip& round_trip, Nanos now);
  bool is_queue_foreign();
  bool maybe_measure(RoundTrip& round_trip, Nanos now);
  void end_measuring(RoundTrip& round_trip, Nanos now);
  void follow_delay(RoundTrip& round_trip, Nanos now);
  std::uint64_t bytes_without_queue() const;
  void plan_growth(Nanos span);
  void cut(std::uint64_t from, std::uint64_t to);
  void set_window(std::uint64_t bytes) { limit_ = window_ = std::min(bytes, bytes_max_); }
  void set_pace(const RoundTrip& round_trip);

  Signals signals_ = Signals::kNone;
  Phase phase_ = Phase::kGrowing;
  bool is_long_path_ = false;
  bool has_queue_ = false;   // in all of the previous round
  std::uint64_t limit_ = 0;  // the window, or less while a queue drains
  std::uint64_t window_ = 0, bytes_max_ = 0, frame_bytes_ = 1;
  Nanos smallest_expires_;
  Round round_;
  Pacer pacer_;
  std::uint64_t previous_flight_max_ = 0;
  std::uint64_t urgent_bytes_ = 0;  // sent beyond the window or the pace, in this round

  Growth growth_;
  double gain_ = 1;          // bytes of growth for each acknowledged byte
  double remainder_ = 0;     // of growth, below one byte
  Nanos recent_round_trip_;  // smoothed over frames, however few acknowledgements they have
  Nanos used_at_;            // when a round last used half of the window

  std::uint32_t loss_score_ = 0;  // rises while over 2 % of the frames are lost
  std::uint32_t rounds_since_loss_ = 8;
  struct {
    Nanos time;                             // frames that left until then cause no further cut
    std::uint32_t losses = 0, arrived = 0;  // such frames, and those that were only late
    std::uint64_t window = 0;               // before the cut, like `growth`
    Growth growth;
  } loss_cut_;

  struct {
    std::uint64_t window = 0;  // 0: no queue stands
    Nanos round_trip;
  } queue_sample_;
  std::uint64_t rounds_ = 0;
  std::uint64_t measure_from_ = 0, pace_until_ = 0, sparse_acks_until_ = 0;  // in rounds

  QueueDelay delay_;
  Nanos queued_round_trip_;  // that began the latest kDraining or kMeasuring
  std::uint32_t futile_cuts_ = 0, steady_rounds_ = 0, late_rounds_ = 0, measuring_rounds_ = 0;
};

}  // namespace ringroad
