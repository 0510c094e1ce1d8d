// Shared by a loop and the reports of a node.
#pragma once

#include <cstdint>

#include "dataplane/base/add_counters.h"

namespace ringroad {

// How a loop spent its time, from its start. run_ns less busy_ns and sleep_ns is spinning without
// work.
struct LoopReport {
  std::uint64_t passes = 0, busy_passes = 0, sleeps = 0;
  std::uint64_t busy_ns = 0, sleep_ns = 0, run_ns = 0;
  // Of an io lcore: what it has passed to other io lcores.
  std::uint64_t messages_crossed = 0, packets_crossed = 0;

  void add(const LoopReport& other) { add_counters(*this, other); }
};

}  // namespace ringroad
