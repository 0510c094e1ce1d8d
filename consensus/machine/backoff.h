// When a failed job or event is tried again.
#pragma once

#include <algorithm>

#include "consensus/machine/job_items.h"
#include "dataplane/base/prng.h"

namespace ringroad::machine {

// Between half and all of a time that doubles with each attempt: by default 1, 2, 4 ... 64 seconds.
inline Nanos backoff_after(std::uint32_t attempt, std::uint64_t seed,
                           const QueueRules& rules = {}) {
  const Nanos longest = std::max(rules.backoff, rules.backoff_max);
  Nanos time = rules.backoff;
  for (; attempt > 1 && time < longest; --attempt) time = time * 2;
  const Nanos half = std::min(time, longest) / 2;
  return half + Nanos{static_cast<std::int64_t>(Prng(seed).below(half.count))};
}

}  // namespace ringroad::machine
