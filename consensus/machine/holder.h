// Who holds a lease or a session: a program, and the node that it asked.
//
// The state has no field for it. So the node that takes the request
// writes the holder into the time to live, as its part below a millisecond.
// Nobody asks for so short a time, and all nodes keep it.
#pragma once

#include <string_view>

#include "consensus/machine/bounds.h"
#include "consensus/machine/shares.h"
#include "consensus/machine/state_hash.h"
#include "dataplane/base/limits.h"

namespace ringroad::machine {

// A program's number follows from its name. So every node that knows the name finds the program,
// and a restart changes nothing. Two names seldom have the same number.
inline constexpr std::uint32_t kProgramNumbers = 15'625;
inline std::uint32_t number_of_program(std::string_view name) {
  StateHash hash;
  hash.add(std::as_bytes(std::span(name)));
  return static_cast<std::uint32_t>(hash.value() % (kProgramNumbers - 1)) + 1;
}

struct Holder {
  NodeId node;                // kNoNode: not known, as in some stored leases
  std::uint32_t program = 0;  // its number; 0: not known

  constexpr bool operator==(const Holder&) const = default;
};

static_assert(kNodesMax * kProgramNumbers <= static_cast<std::size_t>(milliseconds(1).count));

// Invariant: the holder is known, and `time_to_live` is valid. The result is valid, too.
constexpr Nanos with_holder(Nanos time_to_live, const Holder& holder) {
  const std::int64_t digits =
      std::int64_t{holder.node.value - 1} * kProgramNumbers + std::int64_t{holder.program};
  const Nanos whole{time_to_live.count - time_to_live.count % milliseconds(1).count};
  const Nanos written = whole + Nanos{digits};
  return written <= kTimeToLiveMax ? written : written - milliseconds(1);
}

constexpr Holder holder_of(Nanos time_to_live) {
  const std::uint32_t digits = stamp_of(time_to_live);
  if (digits % kProgramNumbers == 0) return {};
  return {.node = NodeId{static_cast<std::uint16_t>(digits / kProgramNumbers + 1)},
          .program = digits % kProgramNumbers};
}

}  // namespace ringroad::machine
