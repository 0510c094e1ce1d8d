// The record by which a receiver grants credit for one flow. A link only carries it. Its meaning is
// in dataplane/flow/credit.h.
#pragma once

#include <cstdint>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/core/frame.h"

namespace ringroad {

struct CreditRecord {
  std::uint8_t kind = static_cast<std::uint8_t>(RecordKind::kCredit);
  std::uint8_t priority = 0;
  std::uint8_t flags = 0;
  std::uint8_t block_order = 0;  // no message may cost more than 2^block_order bytes
  std::uint32_t type = 0;
  std::uint32_t messages = 0, bytes = 0;  // limits, counted from the flow's start; they wrap
  std::uint32_t note = 0;                 // the number of the latest note that it answers
  std::uint32_t epoch = 0;                // of `receivers`
  EndpointSet receivers;
};
static_assert(sizeof(CreditRecord) == 4 * kRecordSlotBytes);

}  // namespace ringroad
