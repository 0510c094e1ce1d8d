// The one adapter for a cluster that has not reached this release's level. Libraries send only the
// new form of a request. Until the level rises, the member that takes it rewrites it here.
//
// A member that is behind may do so after the rise, so the machine must accept the result on both
// levels.
#pragma once

#include <cstddef>
#include <vector>

#include "consensus/machine/request.h"
#include "consensus/machine/state.h"

namespace ringroad::consensus {

// The encoded request to propose instead. Empty: this one is fine.
std::vector<std::byte> for_previous_level(const machine::State& state,
                                          const machine::Request& request);

}  // namespace ringroad::consensus
