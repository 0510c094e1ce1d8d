// Decides when a link pings a silent peer, and when that peer counts as dead. Owned by a link.
//
// The peer owes a sign of life from when we first ask for one, or from when a keepalive is due that
// the port perhaps never takes.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

class Liveness {
 public:
  static constexpr std::int64_t kProbesUntilDead = 8;  // so that random loss ends no session

  Liveness(Nanos dead_after, Nanos keepalive_interval)
      : dead_after_(dead_after), keepalive_interval_(keepalive_interval) {}

  Nanos dead_after() const { return dead_after_; }
  Nanos keepalive_interval() const { return keepalive_interval_; }
  void set_dead_after(Nanos dead_after) { dead_after_ = dead_after; }
  void set_keepalive_interval(Nanos interval) { keepalive_interval_ = interval; }

  // A frame has come. `is_owed`: the peer still has to acknowledge some of ours.
  void on_word(bool is_owed, Nanos now) {
    last_received_ = owed_since_ = now;
    is_owed_ = is_owed;
  }
  void set_owed(bool is_owed) { is_owed_ = is_owed; }
  void expect_word(Nanos now) {
    if (!is_owed_) owed_since_ = now;
    is_owed_ = true;
  }
  // This end did not run for so long, and so heard nobody: that is no silence of the peer. Short
  // pauses count, or a slow loop would find no peer dead. The pause may have begun long before its
  // deadline, so a peer that `is_unprobed` gets the full time.
  void forgive(Nanos pause, bool is_unprobed, Nanos now) {
    if (!is_owed_ || pause < dead_after_ / kPauseParts) return;
    owed_since_ = is_unprobed ? now : std::min(now, owed_since_ + pause);
  }

  bool is_owed() const { return is_owed_; }
  Nanos owed_since() const { return is_owed_ ? owed_since_ : kNever; }
  Nanos last_received() const { return last_received_; }
  Nanos keepalive_time() const { return last_received_ + keepalive_interval_; }
  // A peer that is far or behind a queue gets the time for several probes (RFC 9000, section 10.1).
  Nanos dead_time(Nanos round_trip) const {
    if (!is_owed_) return kNever;
    return owed_since_ + std::max(dead_after_, std::min(round_trip, seconds(1)) * kProbesUntilDead);
  }

 private:
  static constexpr std::int64_t kPauseParts = 4;  // of dead_after: such a pause is forgiven

  Nanos dead_after_, keepalive_interval_;
  Nanos owed_since_, last_received_;
  bool is_owed_ = false;
};

}  // namespace ringroad
