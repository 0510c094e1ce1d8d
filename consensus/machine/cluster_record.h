// What the replicated state records about the cluster itself, from level 5 on: which history this
// is, the latest change of its members, and facts that each member has written about itself.
// consensus/README.md, "Histories", explains how they are used.
#pragma once

#include <array>

#include "consensus/core/entry.h"
#include "consensus/core/node_set.h"
#include "consensus/machine/downtime.h"
#include "consensus/machine/ids.h"

namespace ringroad::machine {

// After a restore, numbers continue from the time in microseconds since 1970. If the backup's are
// higher than that, the clock is wrong, and they jump by this margin instead.
inline constexpr std::uint64_t kRestoreMargin = 1'000'000'000;
// Keeps the sums of such numbers and log indexes far from overflow.
inline constexpr std::uint64_t kNumberBaseMax = std::uint64_t{1} << 61;

struct MemberFacts {
  std::uint64_t zone = 0;             // zone_number() of its zone
  std::uint64_t state_bytes_max = 0;  // that it can hold, from level 6 on; 0: no limit

  bool operator==(const MemberFacts&) const = default;
};

struct ClusterRecord {
  std::uint64_t history = 0;  // its random id; 0 until a leader has named it
  raft::Index named_at;
  // Identifies the backup and the members that the history began with; 0: it began empty.
  std::uint64_t origin = 0;
  // The revision at which the latest restore continued; 0: there was none. It is also added to the
  // ids of leases and sessions. A later restore has a higher one.
  std::uint64_t number_base = 0;
  // The membership's version. Naming the history counts as its first change.
  std::uint32_t changes = 0;
  raft::EntryId latest_change;
  // The members that have written their facts in this history. Others' facts are empty.
  raft::NodeSet described;
  std::array<MemberFacts, kNodesMax + 1> members{};  // by node id
  WallClocks clocks;                                 // from level 7 on

  // Restored, and the members have yet to agree on an id.
  bool awaits_name() const { return origin != 0 && history == 0; }
  // Changes with each restore, except once in 65,535 times. It is 0 while the history has no id.
  std::uint16_t restore_tag() const {
    return history == 0 ? 0 : static_cast<std::uint16_t>(number_base % 0xffff + 1);
  }
};

// A hash of a zone's name, the same in every release; 0 for the empty name.
std::uint64_t zone_number(Bytes name);

}  // namespace ringroad::machine
