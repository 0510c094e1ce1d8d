// Decides when to restart a device that has stopped receiving. Pure.
//
// Silence may also mean that all peers are down. So each restart that does not help doubles the
// time until the next one. A device that has a link gets only a few of them.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

class SilenceWatch {
 public:
  static constexpr Nanos kTimeoutMin = seconds(5), kTimeoutMax = seconds(60);
  static constexpr int kRestartsMax = 4;

  // Takes the device's counts of packets. True if it still sends, and nothing has arrived since the
  // first unanswered packet, a timeout ago.
  bool wants_restart(std::uint64_t offered, std::uint64_t received, bool has_link, Nanos now) {
    const bool sends = offered != offered_, receives = received != received_;
    offered_ = offered;
    received_ = received;
    if (receives) {
      restarts_left_ = kRestartsMax;
      timeout_ = kTimeoutMin;
      deadline_ = kNever;
    }
    if (receives || !sends || (has_link && restarts_left_ == 0)) return false;
    if (deadline_ == kNever) deadline_ = now + timeout_;
    if (now < deadline_) return false;
    restarts_left_ = has_link ? restarts_left_ - 1 : kRestartsMax;
    timeout_ = std::min(timeout_ * 2, kTimeoutMax);
    deadline_ = kNever;
    return true;
  }

 private:
  std::uint64_t offered_ = 0, received_ = 0;
  // A device that has never received is probably the first of its cluster.
  int restarts_left_ = 0;
  Nanos timeout_ = kTimeoutMin;
  Nanos deadline_ = kNever;
};

}  // namespace ringroad
