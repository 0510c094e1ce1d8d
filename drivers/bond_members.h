// What a bond's port knows of each member, and what an operator can do about it. The port, the
// control process and the tools share this table. Plain data without DPDK.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace ringroad {

inline constexpr std::size_t kBondMembersMax = 8;  // the schema has the same limit

enum class MemberState : std::uint8_t {
  kMissing,
  kNoLink,
  kNoPartner,
  kNotAggregated,
  kOtherGroup,
  kActive,
};

// In the order of the port's `members`.
using MemberStates = std::array<MemberState, kBondMembersMax>;

struct MemberStateRow {
  const char* name;   // in answers
  const char* cause;  // follows the member's name
  const char* fix;
};

// In the order of MemberState.
inline constexpr std::array kMemberStates = std::to_array<MemberStateRow>({
    {"missing", "is missing, or DPDK cannot drive it",
     "see ringroad port list, and restart the node once the card is bound"},
    {"no_link", "has no link", "check its cable and its switch port"},
    {"no_partner", "has a link, but the switch sends no LACP packets there",
     "put its switch port into the aggregation group, with LACP on"},
    {"not_aggregated", "hears the switch's LACP packets, but the switch does not aggregate it",
     "give its switch port the group and the speed of the others"},
    {"other_group", "is in another aggregation group than the first active member",
     "put all of the bond's switch ports into one group"},
    {"active", "carries traffic", ""},
});

constexpr const MemberStateRow& row_of(MemberState state) {
  return kMemberStates[std::min(static_cast<std::size_t>(state), kMemberStates.size() - 1)];
}

}  // namespace ringroad
