// When a batch of writes leaves that could take further ones. Puts, proposals, publishes and jobs
// all go by this rule.
#pragma once

#include <cstddef>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

// It leaves 50 us after the one before, for each batch in flight. So a lone write leaves at once,
// and a long path gets several batches in a round trip. With few in flight, it does not wait for a
// writer that `may_pause`.
constexpr Nanos gathers_until(Nanos sent_at, std::size_t in_flight, bool may_pause) {
  constexpr std::size_t kFew = 4;
  if (in_flight < (may_pause ? kFew : 1)) return {};
  return sent_at + microseconds(50) * static_cast<std::int64_t>(in_flight);
}

}  // namespace ringroad
