// The figures of `consensus`. Pure.
#pragma once

#include <string>

#include "tools/ringroad-gen/consensus_role.h"
#include "tools/ringroad-gen/result.h"

namespace ringroad::gen {

struct ConsensusFacts {
  RunFacts run;  // `self`: the node that is asked, unless the cluster is embedded
  ConsensusLoad load;
  std::size_t embedded = 0;  // nodes in this process
  std::string folder = {};   // of their logs
};

std::string consensus_heading(const ConsensusFacts& facts);
// For the time between two snapshots.
Figures consensus_progress(std::uint64_t second, const ConsensusSnapshot& before,
                           const ConsensusSnapshot& now);
// Its JSON has the keys of traffic_result(), with requests as messages and answers as received
// ones, and the object `consensus`.
Result consensus_result(const ConsensusSnapshot& total, const ConsensusFacts& facts,
                        double cpu_share);

}  // namespace ringroad::gen
