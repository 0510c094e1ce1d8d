// Two topics, a queue and a topic of large entries, on two to five real replicas under virtual
// time. A seed draws writes and reads among replaced members, changed settings, flipped bits, cut
// files, destroyed and full disks, power cuts, partitions and repairs that get no answer.
//
// It checks:
// - each acknowledged entry can be read, unless retention may have dropped it, or damage has left
//   none of its keepers a copy;
// - a node that tells a reader of a loss is not healthy, and no other loss is counted;
// - in the end each keeper has each entry on its disk again, or all members report its loss. With
//   some seeds, the scrub alone has to bring that about;
// - with indexed streams: check_index() holds on each running member after each step.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace ringroad::stream_sim {

using Tally = std::map<std::string, std::uint64_t>;

// Returns the first promise that was broken, with the steps before it; else nothing.
// `has_indexed_streams` adds three streams with subjects and groups, which get random commands.
std::string run_world(std::uint64_t seed, Tally& tally, bool has_indexed_streams = false);

}  // namespace ringroad::stream_sim
