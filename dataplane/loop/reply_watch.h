// Decides whether a loop that shares its CPU keeps it while a peer's reply is due.
//
// A program that has sent a request waits for the reply, as the loop does. If the two yielded to
// each other meanwhile, the reply would often find the program on the CPU, and wait for a context
// switch or two. So the loop looks without yielding for a moment. That is wrong where the peer
// needs this CPU, or no reply is coming: each wait in vain doubles how many chances it lets pass.
//
// Pure; owned by a Loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "dataplane/loop/pollable.h"

namespace ringroad {

class ReplyWatch {
 public:
  static constexpr Nanos kWaitMax = microseconds(60);
  static constexpr std::uint32_t kSkipsMax = 1'023;

  // After a pass with work. Only a send that directly follows a delivery begins a wait.
  void on_pass(Pollable::Traffic traffic, Nanos now) {
    if (traffic == Pollable::Traffic::kNone) return;
    const Pollable::Traffic previous = std::exchange(previous_, traffic);
    if (std::exchange(until_, Nanos{}) != Nanos{}) note(traffic == Pollable::Traffic::kOneIn);
    if (traffic != Pollable::Traffic::kOneOut || previous != Pollable::Traffic::kOneIn) return;
    if (skips_left_ == 0) {
      until_ = now + kWaitMax;
    } else {
      --skips_left_;
    }
  }
  bool keeps_cpu(Nanos now) {
    if (now < until_) return true;
    if (std::exchange(until_, Nanos{}) != Nanos{}) note(false);
    return false;
  }

 private:
  void note(bool has_paid) {
    skips_left_ = has_paid ? 0 : skips_;
    skips_ = has_paid ? skips_ / 2 : std::min(2 * skips_ + 1, kSkipsMax);
  }

  Pollable::Traffic previous_ = Pollable::Traffic::kNone;
  Nanos until_{};
  std::uint32_t skips_ = 0, skips_left_ = 0;
};

}  // namespace ringroad
