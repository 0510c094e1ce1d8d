// Two topics, a queue and a topic of large entries, on two to five real replicas under virtual
// time. A seed draws writes and reads among replaced members, changed settings, flipped bits, cut
// files, destroyed and full disks, power cuts, partitions and repairs that get no answer.
//
// It checks:
// - each acknowledged entry can be read, unless retention may have dropped it, or damage has left
//   none of its keepers a copy;
// - a node that tells a reader of a loss is not healthy, and no other loss is counted;
// - in the end each keeper has each entry on its disk again, or all members report its loss. With
//   some seeds, the scrub alone has to bring that about.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace ringroad::stream_sim {

using Tally = std::map<std::string, std::uint64_t>;

// Returns the first promise that was broken, with the steps before it; else nothing.
std::string run_world(std::uint64_t seed, Tally& tally);

}  // namespace ringroad::stream_sim
