// Who may take the last room of the replicated state, and what a program is told when there is
// none.
//
// All nodes refuse the same requests beyond the limits (machine/bounds.h). Below them, each node
// leaves a share to the cluster's own services and one to agents, so that no program can keep them
// out. Writes of several nodes at once may take a little of that share. From level 6 on, each of
// these limits also has a reserve for small holders (machine/shares.h).
#pragma once

#include <cstdint>
#include <string>

#include "consensus/machine/holder.h"
#include "consensus/machine/state.h"
#include "consensus/replica/largest_holders.h"
#include "consensus/replica/programs.h"
#include "dataplane/core/consensus_counts.h"

namespace ringroad::consensus {

enum class Limit : std::uint8_t { kNone, kSessions, kLeases, kLeaseKeys, kKeys, kBytes, kMemory };

struct Requester {
  Share share = Share::kPrograms;
  machine::Holder holder = {};
  std::uint64_t key_memory_bytes = 0;  // what its writes through this member have added
};

// By how many bytes the request makes the registry grow; 0 for most.
std::uint64_t growth_of(const machine::State& state, const machine::Request& request);

// The limit that the request would exceed, while others that are under way add `growth` bytes.
Limit limit_met(const machine::State& state, const machine::Request& request, const Requester& who,
                std::uint64_t growth);

// Fills in the use of each limit.
void count_room(const machine::State& state, ConsensusCounts& counts);
void count_tables(const machine::State& state, const LargestHolders& holders,
                  const Programs& programs, ConsensusCounts& counts);

// How much of it there is, who has most of it, and what helps. `lease` is the request's.
std::string describe(Limit limit, const machine::State& state, machine::LeaseId lease,
                     const LargestHolders& holders, const Programs& programs);
std::string describe_table(StateTable table, const machine::State& state,
                           const LargestHolders& holders, const Programs& programs);
// Of a command that met a limit of its own stream.
std::string describe_full(const machine::Streams& streams, const machine::Request& request);
std::string describe_group_limits();

}  // namespace ringroad::consensus
