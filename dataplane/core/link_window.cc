// Limits a link's frames in flight. CongestionWindow or LossWindow says how much; here its frames
// are counted, and priorities are held while there is no room. The most urgent one is Raft's, and
// has more room than the others. Frames that repeat lost messages have a budget besides.
#include "dataplane/core/link.h"

namespace ringroad {

// Round trips steer the window only if the ends can tell how long frames wait for them.
void Link::begin_window() {
  const std::uint64_t flight_bytes = std::uint64_t{config_.flight_frames_max} * agreed_frame_bytes_;
  congestion_.begin(flight_bytes, tells_waits_ && came_ > Nanos{});
  loss_window_.begin(agreed_frame_bytes_, statistics_.frames_lost, sent_.settled_bytes());
  repeats_left_ = config_.flight_frames_max;
  excused_bytes_ = 0;
  pace_time_ = {};
  open_time_ = kNever;
  open_mask_ = 0xff;
}

// Whenever the frames in flight, the window or the time may have changed what can leave.
[[gnu::hot]] void Link::open_window(Nanos now) {
  constexpr std::uint8_t kUrgent = 1;  // priority 0
  // Then no acknowledgement would ever allow one.
  if (sent_.count() == 0) repeats_left_ = std::max(repeats_left_, 1u);
  if (!tells_waits_ && !config_.backs_off_on_loss) return;  // there is no window
  const std::uint64_t all = sent_.window_bytes();
  const std::uint64_t flight = all - std::min(all, excused_bytes_);
  if (!tells_waits_) {
    const std::uint64_t window = loss_window_.bytes();
    open_mask_ = flight < window ? 0xff : flight < 2 * window ? kUrgent : 0;
    return;
  }
  const bool has_room = congestion_.has_room(flight);
  open_time_ = has_room && now < pace_time_ ? pace_time_ : kNever;
  if (has_room && open_time_ == kNever) [[likely]] {
    open_mask_ = 0xff;
  } else {
    open_mask_ = congestion_.has_urgent_room(flight) ? kUrgent : 0;
  }
}

// A frame with messages has left.
void Link::note_sent(Nanos now, bool repeats) {
  if (repeats && repeats_left_ > 0) --repeats_left_;
  if (tells_waits_) {
    congestion_.on_sent(sent_.window_bytes());
    const Nanos interval = congestion_.interval();
    pace_time_ = interval > Nanos{} ? now + interval : Nanos{};
  } else if (config_.backs_off_on_loss) {
    loss_window_.on_sent(sent_.window_bytes());
  } else {
    return;
  }
  open_window(now);
}

// `waited`: by both ends.
void Link::note_round_trip(Nanos waited, std::uint64_t largest, Nanos now) {
  if (tells_waits_) {
    const std::uint32_t bytes = sent_.measured_bytes();
    if (bytes != 0) congestion_.on_round_trip(round_trip_.latest(), waited, bytes);
    congestion_.on_acked(largest, sent_.next_number(), sent_.settled_bytes(), now);
  } else if (config_.backs_off_on_loss) {
    // Frames that a full receiver refuses say nothing about the path.
    loss_window_.on_acked({.largest = largest,
                           .next = sent_.next_number(),
                           .settled_bytes = sent_.settled_bytes(),
                           .frames_lost = statistics_.frames_lost,
                           .excuses_losses = excused_bytes_ != 0});
  }
  if (largest >= excused_end_) excused_bytes_ = 0;
  open_window(now);
}

}  // namespace ringroad
