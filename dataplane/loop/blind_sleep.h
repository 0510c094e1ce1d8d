// How long a loop sleeps on a crowded CPU while a member cannot wake it, such as a card without
// receive interrupts.
//
// Each look takes the CPU from a busy program, so an idle loop looks seldom. But after work an
// answer is likely, and a card's ring fills within a millisecond. So the sleep grows with the time
// since the last work.
#pragma once

#include <algorithm>

#include "dataplane/base/ids.h"

namespace ringroad {

// `usual` is the sleep on a CPU that is not crowded.
constexpr Nanos crowded_blind_sleep(Nanos idle, Nanos usual) {
  return std::clamp(idle / 8, usual, usual * 20);
}

}  // namespace ringroad
