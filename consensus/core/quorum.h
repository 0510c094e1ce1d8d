// Quorums: which of the values acknowledged so far enough voters share, and whether an election is
// decided. Arithmetic over sets and numbers: nothing is stored or allocated here, nobody owns it,
// and every function may run once per acknowledgement with 64 voters.
//
// - A majority of n voters is n / 2 + 1: any two majorities of the same voters meet (thesis 3.4,
//   3.6.3).
// - While the configuration is joint, a decision takes a majority of the old voters and, apart from
//   it, one of the new (thesis 4.3). An empty half asks for nothing: its committed value is the
//   highest there is and its election is won, so that JointVoters{voters, {}} is plain majority.
// - Zones are ours, not Raft's: an entry may be asked to be in several availability zones before it
//   counts as committed. The rule can only lower the index that the majority gives. So the safety
//   argument of thesis 3.6.3 still holds.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstdint>
#include <limits>
#include <span>
#include <type_traits>

#include "consensus/core/ids.h"
#include "consensus/core/node_set.h"

namespace ringroad::raft {

enum class VoteResult : std::uint8_t { kPending, kLost, kWon };

// The voters on both sides of a change of membership; `outgoing` is empty unless it is under way.
struct JointVoters {
  NodeSet incoming;
  NodeSet outgoing;

  constexpr NodeSet all() const { return incoming | outgoing; }
  constexpr bool operator==(const JointVoters&) const = default;
};

// An availability zone. A node without one counts in majorities and stands in no zone.
using Zone = StrongId<struct ZoneTag, std::uint8_t>;
inline constexpr Zone kNoZone{0};
// A voter whose zone is not known may be in a zone that the other voters lack.
inline constexpr Zone kUnknownZone{255};

// Values for which a quorum has a lower bound: an Index, or an unsigned 64-bit number such as the
// end of a lease.
template <typename T>
concept QuorumValue = std::same_as<T, Index> || std::same_as<T, std::uint64_t>;

// `acked(node)` is the value that the node has acknowledged, 0 if none.
template <typename T>
concept AckedLookup =
    std::invocable<T, NodeId> && QuorumValue<std::remove_cvref_t<std::invoke_result_t<T, NodeId>>>;
template <AckedLookup T>
using AckedValue = std::remove_cvref_t<std::invoke_result_t<T, NodeId>>;

constexpr std::uint32_t majority_of(std::uint32_t voters) { return voters / 2 + 1; }

// An election among `voters` (thesis 3.4): won with a majority's votes, lost once the votes not yet
// cast could no longer make one. Votes of other nodes count for nothing.
[[nodiscard]] VoteResult vote_result(NodeSet voters, NodeSet granted, NodeSet rejected);
// Thesis 4.3: both halves have to be won, and losing either loses.
[[nodiscard]] VoteResult vote_result(JointVoters voters, NodeSet granted, NodeSet rejected);

// The highest value that so many of `values` have reached. Reorders them. Invariant: there are that
// many, and at least one.
[[nodiscard]] std::uint64_t value_reached_by(std::uint32_t count, std::span<std::uint64_t> values);

namespace detail {
constexpr std::uint64_t raw(std::uint64_t value) { return value; }
constexpr std::uint64_t raw(Index index) { return index.value; }
}  // namespace detail

template <QuorumValue Value>
inline constexpr Value kNothingAsked{std::numeric_limits<std::uint64_t>::max()};

// Thesis 3.5: an entry may be committed once a majority stores it. (Thesis 3.6.2: that it is of the
// leader's own term is for the caller to see to.)
template <AckedLookup Acked>
[[nodiscard]] AckedValue<Acked> committed_index(NodeSet voters, const Acked& acked) {
  using Value = AckedValue<Acked>;
  if (voters.empty()) return kNothingAsked<Value>;
  std::array<std::uint64_t, kNodesMax> values;
  std::size_t count = 0;
  for (const NodeId voter : voters) values[count++] = detail::raw(acked(voter));
  return Value{value_reached_by(majority_of(voters.count()), std::span{values}.first(count))};
}

// Thesis 4.3: an entry is committed when both halves have committed it.
template <AckedLookup Acked>
[[nodiscard]] AckedValue<Acked> committed_index(JointVoters voters, const Acked& acked) {
  return std::min(committed_index(voters.incoming, acked), committed_index(voters.outgoing, acked));
}

// committed_index(), lowered to the highest value that voters in `wanted` different zones have
// reached. `zone_of(node)` is its Zone. Voters in `lost` stand in no zone: the caller names those
// of zones it holds for lost, and thereby decides when availability goes before further zones. When
// the other voters stand in fewer zones, all of these are asked for; when in one only, or in none,
// the rule asks for nothing. A voter in kUnknownZone never replaces a known zone. But if fewer than
// `wanted` zones are known, each such voter counts as one of the missing zones.
template <AckedLookup Acked, std::invocable<NodeId> ZoneOf>
[[nodiscard]] AckedValue<Acked> zone_committed_index(NodeSet voters, const Acked& acked,
                                                     const ZoneOf& zone_of, NodeSet lost = {},
                                                     std::uint32_t wanted = 2) {
  const AckedValue<Acked> committed = committed_index(voters, acked);
  std::array<Zone, kNodesMax> zones;
  std::array<std::uint64_t, kNodesMax> highest;  // of each zone
  std::array<std::uint64_t, kNodesMax> unknown;  // of each voter in kUnknownZone
  std::uint32_t count = 0, unknown_count = 0;
  for (const NodeId voter : voters - lost) {
    const Zone zone = zone_of(voter);
    if (zone == kUnknownZone) unknown[unknown_count++] = detail::raw(acked(voter));
    if (zone == kNoZone || zone == kUnknownZone) continue;
    std::uint32_t at = 0;
    while (at < count && zones[at] != zone) ++at;
    if (at == count) {
      zones[count++] = zone;
      highest[at] = 0;
    }
    highest[at] = std::max(highest[at], detail::raw(acked(voter)));
  }
  const std::uint32_t asked = std::min(wanted, count);
  const std::uint32_t missing = std::min(wanted - asked, unknown_count);
  if (asked + missing < 2) return committed;
  std::uint64_t reached = kNothingAsked<std::uint64_t>;
  if (asked > 0) reached = value_reached_by(asked, std::span{highest}.first(count));
  if (missing > 0) {
    reached = std::min(reached, value_reached_by(missing, std::span{unknown}.first(unknown_count)));
  }
  return std::min(committed, AckedValue<Acked>{reached});
}

template <AckedLookup Acked, std::invocable<NodeId> ZoneOf>
[[nodiscard]] AckedValue<Acked> zone_committed_index(JointVoters voters, const Acked& acked,
                                                     const ZoneOf& zone_of, NodeSet lost = {},
                                                     std::uint32_t wanted = 2) {
  return std::min(zone_committed_index(voters.incoming, acked, zone_of, lost, wanted),
                  zone_committed_index(voters.outgoing, acked, zone_of, lost, wanted));
}

}  // namespace ringroad::raft
