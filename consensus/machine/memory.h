// The memory of the replicated state, and how its limit follows the smallest member. shares.h has
// the parts.
//
// Pure.
#pragma once

#include "consensus/machine/state.h"

namespace ringroad::machine {

// An estimate of the state's heap memory that is the same on all members. It includes size classes
// and the free slots of B-trees, but not the old values that a snapshot in progress keeps.
std::uint64_t memory_bytes(const State& state);
// The least `state_bytes_max` with which a member can hold the present data.
std::uint64_t state_bytes_needed(const State& state);

// kNoNode: no member has a limit.
NodeId smallest_member(const ClusterRecord& cluster);
// Call it after a change of the cluster's record.
void follow_smallest_member(State& state);

// Frees one step of a state that is no longer used, and has no reader. True: little is left.
[[nodiscard]] bool discard_some(State& state);

}  // namespace ringroad::machine
