// Counters of a node by the reason's name, as answers list them: packets and messages that were
// dropped or waited, and how messages ended. Zeros are left out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "dataplane/node/node_report.h"

namespace ringroad::control {

using CountsByReason = std::map<std::string, std::uint64_t>;

// Drops of the port at that index. The stack below the frame belongs to port 0.
CountsByReason port_drops(const NodeReport& report, std::size_t port);
CountsByReason port_waits(const PortStatistics& port);
// Mistakes of the peer, or no room here.
CountsByReason link_drops(const LinkStatistics& link);
CountsByReason node_drops(const NodeReport& report);  // all: ports, stack, frames, messages
// Drops that are faults. Packets for somebody else are not.
CountsByReason alarming_drops(const NodeReport& report);

// By Outcome, from kDelivered on.
CountsByReason outcomes(std::span<const std::uint64_t, 4> counts);

}  // namespace ringroad::control
