// Finds the largest holder of each table (machine/shares.h), for status and for refusals. There can
// be 100,000 holders, so it looks at some of them at a time.
//
// Pure; the replica's thread's.
#pragma once

#include <string>

#include "consensus/machine/state.h"
#include "consensus/replica/programs.h"

namespace ringroad::consensus {

class LargestHolders {
 public:
  struct Holder {
    std::uint64_t used = 0;
    std::string name;  // none that /rights hides; empty if nobody holds anything
  };

  // Continues the search, unless it has just done so.
  void update(const machine::State& state, Nanos now);
  Holder of(StateTable table, const machine::State& state, const Programs& programs) const;

 private:
  std::array<machine::HolderId, kStateTableNames.size()> largest_{};
  static constexpr machine::HolderId kHighest = ~machine::HolderId{0};
  machine::HolderId next_ = kHighest;
  Nanos next_at_;
};

}  // namespace ringroad::consensus
