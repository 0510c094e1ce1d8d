// When a failed job or event is tried again.
#pragma once

#include <algorithm>

#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"

namespace ringroad::machine {

// Between half and all of 1, 2, 4 ... 64 seconds.
inline Nanos backoff_after(std::uint32_t attempt, std::uint64_t seed) {
  const Nanos half = milliseconds(250) * (std::int64_t{1} << std::min(attempt, 7U));
  return half + Nanos{static_cast<std::int64_t>(Prng(seed).below(half.count))};
}

}  // namespace ringroad::machine
