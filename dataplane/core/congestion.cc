// The constants are tuned in tests/sim/link: paths_test.cc, bottleneck_test.cc, busy_hosts_test.cc.
#include "dataplane/core/congestion.h"

#include <cmath>

#include "dataplane/core/reordering.h"

namespace ringroad {
namespace {

// A lost frame adds this to the score, and an acknowledged one takes off 1. So the score stays low
// below 2 % loss, however small the window is.
constexpr std::uint32_t kLossScore = 50;
constexpr std::uint32_t kLastingLossScore = 8 * kLossScore;
constexpr double kCubicBeta = 0.7, kCubicC = 0.4, kCubicAlpha = 0.53;  // RFC 9438, section 4
// Each cut takes off a tenth at least, so that the shares of several links converge.
constexpr double kKeptMax = 0.9;

constexpr Nanos kLongQueue = milliseconds(20);  // beyond a round trip; a busy CPU stays below it
constexpr std::uint32_t kLateRoundsMax = 3, kMeasuringRounds = 2, kRoundsBetweenMeasuring = 32;
constexpr std::uint32_t kSparseAckRounds = 32;  // after a long queue
constexpr std::uint32_t kPacedRounds = 1'024;   // in short bursts, after a cut for loss
constexpr std::uint32_t kStartFrames = 8;  // of a round, to end the start (RFC 9406, section 4.3)
constexpr Nanos kStartQueueMin = milliseconds(4);  // likewise
// A window that doubles is twice what the path has just delivered. Its start ends a little above
// that, and CUBIC's curve flattens at the second share.
constexpr double kStartKept = 0.6, kStartPeak = 0.72;
constexpr Nanos kIdleAfter = seconds(1);

constexpr std::uint32_t kCalmRounds = 4, kCalmRoundsByDelay = 16;   // before the step doubles
constexpr std::uint32_t kDelaySamplesMin = 4;                       // in a round
constexpr std::uint32_t kFutileCutsMax = 8, kSteadyRoundsMax = 24;  // in a row

std::uint64_t scaled(std::uint64_t bytes, double factor) {
  return static_cast<std::uint64_t>(static_cast<double>(bytes) * factor);
}
std::uint64_t distance(std::uint64_t one, std::uint64_t other) {
  return std::max(one, other) - std::min(one, other);
}
double ratio(Nanos part, Nanos whole) {
  return static_cast<double>(part.count) / static_cast<double>(std::max(whole, Nanos{1}).count);
}
bool is_about(Nanos one, Nanos other) { return std::abs(ratio(one, other) - 1) < 1. / 32; }
bool shows_queue(Nanos round_trip, Nanos smallest) {
  return round_trip - smallest > std::max(smallest / 16, QueueDelay::kQueueMin);
}
bool is_long_queue(Nanos round_trip, Nanos smallest) {
  return round_trip > smallest * 2 + kLongQueue;
}
// Pacing keeps the first frames of a round out of the queue that the later ones build. So the start
// would see it a round too late, with four times the path's bytes in flight.
bool shows_rising_queue(const RoundTrip& round_trip, Nanos recent) {
  const Nanos queue = std::min(recent, round_trip.latest()) - round_trip.smallest();
  return queue > std::max(round_trip.smallest() / 6, kStartQueueMin);
}
// Each of the frames counts an eighth, as in RoundTrip. One sample never replaces all others.
Nanos smooth(Nanos average, Nanos sample, std::uint32_t frames) {
  if (average == Nanos{}) return sample;
  return average + (sample - average) * std::min<std::int64_t>(frames, 6) / 8;
}

}  // namespace

void CongestionWindow::begin(Signals signals, std::uint64_t bytes_max, Nanos now) {
  const std::uint64_t frame_bytes = frame_bytes_;
  *this = {};
  signals_ = signals;
  frame_bytes_ = frame_bytes;
  delay_ = QueueDelay(frame_bytes);
  bytes_max_ = bytes_max;
  smallest_expires_ = now + kSmallestLifetime;
  round_.began = now;
  set_window(std::max(kFirstBytes, least_bytes()));
}

void CongestionWindow::set_frame_bytes(std::uint32_t bytes) {
  frame_bytes_ = bytes;
  delay_.set_frame_bytes(bytes);
  if (is_starting() && window_ < least_bytes()) set_window(least_bytes());
}

// ---- rounds ----

void CongestionWindow::update(const Acknowledgement& ack, RoundTrip& round_trip, Nanos now) {
  loss_score_ -= std::min(loss_score_, ack.frames);
  round_.delivered += ack.bytes;
  is_long_path_ = round_trip.smallest() >= kLongPath;
  if (ack.measured_bytes != 0) {
    if (round_.samples++ == 0 && rounds_ == 0 && follows_delay())
      set_window(std::max(window_, kFirstBytesByDelay));
    round_.shortest = std::min(round_.shortest, round_trip.latest());
    if (signals_ == Signals::kPrecise)
      delay_.on_round_trip(round_trip.latest(), ack.waited, ack.measured_bytes, window_);
    if (is_long_path_) maybe_end_start(ack.frames, round_trip);
  }
  const bool is_growing = phase_ == Phase::kGrowing;
  // A window that the sender does not use says nothing about the path (RFC 9002, section 7.8).
  if (is_growing && !follows_delay() && window_ < scaled(used_bytes(), is_starting() ? 2 : 1.25)) {
    remainder_ += static_cast<double>(ack.bytes) * gain_;
    const auto whole = static_cast<std::uint64_t>(remainder_);
    remainder_ -= static_cast<double>(whole);
    set_window(window_ + whole);
  }
  if (ack.largest >= round_.end) {
    urgent_bytes_ = 0;
    if (round_.samples >= (is_growing && follows_delay() ? kDelaySamplesMin : 1)) {
      end_round(round_trip, now);
      begin_round(ack.next, now);
    }
  }
  set_pace(round_trip);
}

// The latest round trip came with the acknowledgement of `frames`.
void CongestionWindow::maybe_end_start(std::uint32_t frames, const RoundTrip& round_trip) {
  recent_round_trip_ = smooth(recent_round_trip_, round_trip.latest(), frames);
  const bool had_enough = round_.sampled_frames >= kStartFrames;
  round_.sampled_frames += frames;
  if (!is_starting() || phase_ != Phase::kGrowing || used_bytes() < window_ / 2) return;
  if (!had_enough) {
    if (round_.sampled_frames >= kStartFrames &&
        shows_queue(round_.shortest, round_trip.smallest()))
      cut(window_, window_);
  } else if (shows_rising_queue(round_trip, recent_round_trip_)) {
    // As in BBR's Drain. The room in the buffer lets a flow that starts later get its share.
    cut(scaled(window_, kStartPeak), std::max(scaled(window_, kStartKept), least_bytes()));
  }
  if (!is_starting()) gain_ = 0;
}

void CongestionWindow::begin_round(std::uint64_t end, Nanos now) {
  previous_flight_max_ = round_.flight_max;
  round_ = {.end = end, .began = now};
  delay_.begin_round();
}

void CongestionWindow::end_round(RoundTrip& round_trip, Nanos now) {
  const Nanos span = now - round_.began;
  delay_.on_delivered(round_.delivered, span);
  has_queue_ = shows_queue(round_.shortest, round_trip.smallest());
  if (is_long_queue(round_trip.latest(), round_trip.smallest()))
    sparse_acks_until_ = rounds_ + kSparseAckRounds;
  ++rounds_since_loss_;
  ++rounds_;
  switch (phase_) {
    case Phase::kGrowing:
      // The path may have changed while the link was idle, so the window starts quickly again.
      if (now - used_at_ > kIdleAfter + round_trip.smoothed() * 4) growth_ = {};
      if (round_.flight_max >= window_ / 2) used_at_ = now;
      if (maybe_measure(round_trip, now)) return;
      if (follows_delay()) return follow_delay(round_trip, now);
      break;
    case Phase::kRecovering: {
      // Lost frames were in flight too, but did not fit into the path.
      const std::uint64_t held =
          std::max(round_.delivered,
                   growth_.peak - std::min(growth_.peak / 2, loss_cut_.losses * frame_bytes_));
      if (held >= window_) break;
      cut(held, std::max(scaled(held, kKeptMax), least_bytes()));
      loss_cut_.time = now;
      break;
    }
    case Phase::kDraining:
      set_window(bytes_without_queue());  // the base may have shown only now
      break;
    case Phase::kMeasuring:
      if (++measuring_rounds_ < kMeasuringRounds) return;
      end_measuring(round_trip, now);
      break;
  }
  phase_ = Phase::kGrowing;
  if (!follows_delay()) plan_growth(std::min(span, round_trip.smoothed() * 2));
}

void CongestionWindow::set_pace(const RoundTrip& round_trip) {
  if (is_long_path_ || (is_shallow() && limit_ >= least_bytes())) {
    // Faster than the window needs, so that the window is the limit.
    const double gain = is_starting() && !has_queue_ ? 2 : 1.25;
    pacer_.set_rate(scaled(window_, gain), round_trip.typical(), kFirstBytes, is_shallow());
  } else if (limit_ < frame_bytes_ && follows_delay()) {
    pacer_.set_even_rate(limit_, delay_.base() + QueueDelay::kQueueMax);
  } else if (pacer_.is_on()) {
    pacer_.turn_off();
  }
}

// ---- growth ----

void CongestionWindow::plan_growth(Nanos span) {
  if (window_ < least_bytes()) set_window(least_bytes());
  // If the queue that ended the start is gone, it was a host's pause (RFC 9406, section 4.2).
  if (is_long_path_ && growth_.calm_rounds >= kCalmRounds && loss_cut_.window == 0) growth_ = {};
  if (late_rounds_ > 0 || is_starting()) {
    gain_ = late_rounds_ > 0 ? 0 : has_queue_ ? 0.25 : 1;
    return;
  }
  if (used_bytes() >= window_ * 3 / 4) {
    growth_.seconds += ratio(span, seconds(1));
    growth_.calm_rounds = has_queue_ ? 0 : growth_.calm_rounds + 1;
    // A queue shows two rounds late, so steps are small near the window that last filled the path.
    growth_.step =
        growth_.calm_rounds > kCalmRounds
            ? std::min(growth_.step * 2,
                       std::max({distance(window_, growth_.peak) / 2, window_ / 128, kStepBytes}))
            : kStepBytes;
  }
  const auto frame = static_cast<double>(frame_bytes_), window = static_cast<double>(window_);
  const double t = growth_.seconds;
  const double cubic = static_cast<double>(growth_.peak) + kCubicC * t * t * t * frame - window;
  gain_ = std::min(
      0.25, std::max({cubic, kCubicAlpha * frame, static_cast<double>(growth_.step)}) / window);
}

void CongestionWindow::cut(std::uint64_t from, std::uint64_t to) {
  set_window(to);
  const double frames = (static_cast<double>(window_) - static_cast<double>(from)) /
                        static_cast<double>(frame_bytes_);
  growth_ = {.peak = from, .seconds = std::cbrt(frames / kCubicC)};
}

// ---- loss ----

void CongestionWindow::on_lost(Nanos sent, std::uint64_t next, const RoundTrip& round_trip,
                               Nanos now) {
  if (!is_on()) return;
  rounds_since_loss_ = 0;
  if (sent <= loss_cut_.time) {
    ++loss_cut_.losses;
    return;
  }
  // A link that sends less than the smallest window has not caused the loss.
  const std::uint64_t used = std::min(window_, used_bytes());
  if (used <= least_bytes() || phase_ == Phase::kMeasuring) return;
  loss_score_ += kLossScore;
  const bool is_behind_queue = has_queue_ && !follows_delay() && used >= window_ / 2;
  if (!is_behind_queue && loss_score_ < kLastingLossScore) return;
  loss_cut_ = {
      .time = now, .losses = loss_score_ / kLossScore, .window = window_, .growth = growth_};
  loss_score_ /= 2;
  // A window that doubles has grown on for a round trip since the path was full.
  const std::uint64_t peak = is_starting() && !has_queue_ ? scaled(used, kCubicBeta) : used;
  const double kept =
      std::clamp(ratio(round_trip.smallest(), round_trip.latest()), kCubicBeta, kKeptMax);
  // A window that has not regained its peak yields to a new flow (RFC 9438, section 4.7).
  const double regained = peak < growth_.peak ? (1 + kept) / 2 : 1;
  cut(scaled(peak, regained), std::max(scaled(peak, kept), least_bytes()));
  phase_ = Phase::kRecovering;
  // Loss behind so short a queue shows a buffer that is too shallow for bursts.
  if (round_trip.smoothed() < round_trip.smallest() * 2) pace_until_ = rounds_ + kPacedRounds;
  used_at_ = now;
  begin_round(next, now);
}

void CongestionWindow::on_false_losses(std::uint32_t frames) {
  loss_score_ -= std::min(loss_score_, frames * kLossScore);
  // Later arrivals are of frames that the cut was not for.
  if (phase_ != Phase::kRecovering) return;
  loss_cut_.arrived += frames;
  if (loss_cut_.arrived < std::min(loss_cut_.losses, Reordering::kWatchedMax)) return;
  set_window(loss_cut_.window);
  growth_ = loss_cut_.growth;
  phase_ = Phase::kGrowing;
}

void CongestionWindow::on_outage(Nanos now) {
  set_window(std::min(window_, least_bytes()));
  growth_ = {};
  gain_ = 1;
  loss_score_ = 0;
  loss_cut_ = {.time = now};
  phase_ = Phase::kGrowing;
}

// ---- the minimum round trip ----

void CongestionWindow::expire_smallest(RoundTrip& round_trip, Nanos now) {
  const Nanos before = round_trip.smallest();
  round_trip.expire_smallest();
  if (shows_queue(round_trip.smallest(), before)) delay_.rebase(round_trip.smallest());
  smallest_expires_ = now + kSmallestLifetime;
  is_long_path_ = is_on() && round_trip.smallest() >= kLongPath;
}

// Whether the window has changed without changing the round trip.
bool CongestionWindow::is_queue_foreign() {
  const auto before = queue_sample_;
  const bool is_queued = has_queue_ && !follows_delay() && used_bytes() >= window_ * 3 / 4;
  const std::uint64_t change = distance(window_, before.window);
  if (is_queued && change < std::clamp(8 * frame_bytes_, window_ / 32, window_ / 8)) return false;
  queue_sample_ = {is_queued ? window_ : 0, round_.shortest};
  return is_queued && before.window != 0 &&
         scaled(window_, std::abs(ratio(round_.shortest, before.round_trip) - 1)) < change / 4;
}

// Round trips that stay long come from this link's queue, from others' or from a new route. Only
// the first kind goes away when the link sends less.
bool CongestionWindow::maybe_measure(RoundTrip& round_trip, Nanos now) {
  const Nanos smallest = round_trip.smallest();
  late_rounds_ = is_long_queue(round_.shortest, smallest) ? late_rounds_ + 1 : 0;
  if (!(is_queue_foreign() && rounds_ >= measure_from_) && late_rounds_ < kLateRoundsMax) {
    if (now < smallest_expires_) return false;
    if (!shows_queue(round_trip.recent_smallest(), smallest) || used_bytes() < least_bytes()) {
      expire_smallest(round_trip, now);
      return false;
    }
  }
  queued_round_trip_ = round_.shortest;
  const std::uint64_t path = scaled(used_bytes(), ratio(smallest, queued_round_trip_));
  limit_ = std::min(window_, std::max(path / 2, frame_bytes_));
  phase_ = Phase::kMeasuring;
  measuring_rounds_ = 0;
  measure_from_ = rounds_ + kRoundsBetweenMeasuring;
  round_trip.forget_recent();
  return true;
}

void CongestionWindow::end_measuring(RoundTrip& round_trip, Nanos now) {
  const Nanos before = round_trip.smallest();
  expire_smallest(round_trip, now);
  limit_ = window_;
  used_at_ = now;
  const Nanos smallest = round_trip.smallest();
  has_queue_ = shows_queue(queued_round_trip_, smallest);
  const double kept = ratio(smallest + (smallest + kLongQueue) / 2, queued_round_trip_);
  if (std::exchange(late_rounds_, 0) > 0 && kept < 1) {
    const std::uint64_t bytes = std::max(scaled(window_, kept), least_bytes());
    cut(scaled(bytes, 1 / kKeptMax), bytes);
  } else if (shows_queue(smallest, before) && !has_queue_) {
    growth_ = {};
  }
}

// ---- queues of microseconds ----

void CongestionWindow::follow_delay(RoundTrip& round_trip, Nanos now) {
  // A link that sends little neither makes the queue nor waits for the window.
  if (round_.flight_max < window_ / 2) return;
  // A small window has a higher target, so cuts and growth may alternate on a longer path.
  if (delay_.shortest() != kNever)
    steady_rounds_ = is_about(delay_.shortest(), queued_round_trip_) ? steady_rounds_ + 1 : 0;
  if (delay_.has_standing_queue(window_)) {
    // If cuts change nothing, the path has become longer.
    futile_cuts_ = delay_.shortest() * 8 > queued_round_trip_ * 7 ? futile_cuts_ + 1 : 0;
    if (futile_cuts_ > kFutileCutsMax || steady_rounds_ > kSteadyRoundsMax) {
      delay_.rebase(delay_.shortest(), delay_.shortest());
      round_trip.forget_recent();
      smallest_expires_ = now;
      growth_ = {};
      futile_cuts_ = steady_rounds_ = 0;
      return;
    }
    queued_round_trip_ = delay_.shortest();
    growth_ = {.peak = window_};
    set_window(bytes_without_queue());
    const double kept = std::max(0.5, 1 - 2 * ratio(delay_.allowed_queue(), delay_.base()));
    limit_ = std::max(scaled(window_, kept), std::min(window_, frame_bytes_));
    phase_ = Phase::kDraining;
    return;
  }
  futile_cuts_ = 0;
  if (round_.flight_max < window_) return;
  if (is_starting()) return set_window(window_ + window_ / (delay_.is_clear(window_) ? 1 : 4));
  std::uint64_t& step = growth_.step;
  if (++growth_.calm_rounds > kCalmRoundsByDelay)
    step = std::min(step * 2, std::max(kStepBytes, window_ / 16));
  // A round of few frames takes several round trips.
  const auto round_trips =
      static_cast<std::uint64_t>(std::max(1.0, ratio(now - round_.began, round_trip.latest())));
  set_window(window_ + std::max(step, std::min(step * round_trips, frame_bytes_)));
}

// Cuts by half at most, since the other links cut theirs too.
std::uint64_t CongestionWindow::bytes_without_queue() const {
  const double kept = std::max(0.5, ratio(delay_.base(), queued_round_trip_));
  return std::max(scaled(growth_.peak, kept),
                  delay_.is_slow_wire() ? least_bytes() : (frame_bytes_ + 7) / 8);
}

}  // namespace ringroad
