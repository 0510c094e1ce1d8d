// The lane of a flow: of what one program sends to one peer at one priority.
//
// A flow's messages arrive in order. Each lane keeps order by itself, and none waits for another.
// So a flow changes its lane only when all of its messages have their outcome. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

class FlowLane {
 public:
  // The lane of its unresolved messages, or of the last ones.
  std::uint8_t lane() const { return lane_; }

  // Whether its next messages may take lane() now; else they wait. It moves to `wanted`, which is
  // up, as soon as it can. `is_up`: the lane that it has now.
  [[nodiscard]] bool may_send(std::uint8_t wanted, bool is_up, Nanos now) {
    if (lane_ == wanted) return true;
    if (now < stays_until_) return is_up;
    if (unresolved_ == 0) lane_ = wanted;
    return lane_ == wanted;
  }

  void on_accepted(std::uint32_t messages) { unresolved_ += messages; }
  void on_ended(std::uint32_t messages) { unresolved_ -= messages; }
  // Some have ended, but may still be delivered by this lane until then. None may overtake them.
  void stay_until(Nanos time) { stays_until_ = std::max(stays_until_, time); }

 private:
  std::uint32_t unresolved_ = 0;
  std::uint8_t lane_ = 0;
  Nanos stays_until_{};
};

}  // namespace ringroad
