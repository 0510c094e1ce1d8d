// Checks whether nodes and voters meet the configuration's demands on zones.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "control/core/node_table.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

// The nodes in this zone, a mask of node_bit(). A node's own zone counts before the listed one.
std::uint64_t nodes_in_zone(const NodeConfig& config, const NodeTable& table,
                            const std::string& zone);

// Failures that the quorum's zones do not survive, a sentence each with its JSON pointer. Printed
// at start and by --check.
std::vector<std::string> zone_warnings(const NodeConfig& config);

// Why entries are in fewer zones than configured, or would be after the loss of one zone: voters
// are in too few zones, or too many of them are in one. Empty while neither is so, and until all
// nodes have told whether they vote. A voter without a known zone is reported first, and at once.
// `voters_without_zone` is the dataplane's (ConsensusCounts).
std::string zone_fault(const NodeConfig& config, const NodeTable& table,
                       std::uint64_t voters_without_zone = 0);

}  // namespace ringroad::control
