// Decides from the replicas' reports which of them differ, which snapshot counts, and how far a
// service's log may be cut. Replicas, the CLI and the metrics only read the result.
//
// Pure.
#pragma once

#include "consensus/machine/service_items.h"

namespace ringroad::machine {

// Call it after each change of the replicas or the candidate. Returns the position of a confirmed
// snapshot up to which the log may go, or 0.
std::uint64_t count_votes(ServiceStatus& status);

}  // namespace ringroad::machine
