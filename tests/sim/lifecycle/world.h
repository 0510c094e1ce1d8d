// A cluster's life under virtual time, from one machine to at most six. A seed draws joins,
// removals, leaves, replacements, restarts, changed settings, tokens and revocations, several at a
// time, among kills, power cuts, partitions, stalled disks and a restore. Control may crash before,
// during and after each step of its reconciler, and each script may be abandoned.
//
// It checks all the time:
// - two nodes never have the turn, and none gets it while another member has been down for long;
// - the voters that no script has stopped are a majority, unless there were at most two before;
// - no node revokes a machine that is a member or keeps its access.
// And in the end, when all machines run:
// - the number of voters is right, and each has an issuing key;
// - no certificate is due, nobody is drained, and no turn or request is left;
// - the record and all members have every revocation, and one value of the setting: the latest.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace ringroad::lifecycle_sim {

using Tally = std::map<std::string, std::uint64_t>;

// Returns the first promise that was broken, with the events before it; else nothing.
std::string run_world(std::uint64_t seed, Tally& tally);

}  // namespace ringroad::lifecycle_sim
