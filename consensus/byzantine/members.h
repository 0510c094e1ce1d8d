// The members of an epoch, their keys, and how many of them make a quorum. Plain values.
#pragma once

#include <array>
#include <cstdint>

#include "consensus/byzantine/statement.h"
#include "consensus/core/node_set.h"

namespace ringroad::byzantine {

using raft::NodeSet;

// How many of so many voters may lie.
constexpr std::uint32_t liars_of(std::uint32_t voters) {
  return voters == 0 ? 0 : (voters - 1) / 3;
}
// Two quorums have an honest voter in common. That is 2f+1 of 3f+1, and more of other numbers.
constexpr std::uint32_t quorum_of(std::uint32_t voters) {
  return (voters + liars_of(voters)) / 2 + 1;
}

// What becomes of one node.
struct Change {
  enum class To : std::uint8_t { kNothing, kLearner, kVoter };

  NodeId node;
  To to = To::kNothing;
  PublicKey key{};  // zeros with kNothing
  bool operator==(const Change&) const = default;
};

struct Members {
  NodeSet voters;
  NodeSet learners;                             // they follow and write, and do not vote
  std::array<PublicKey, kNodesMax + 1> keys{};  // also the last ones of former members

  bool operator==(const Members&) const = default;
  NodeSet all() const { return voters | learners; }
  std::uint32_t liars() const { return liars_of(voters.count()); }
  std::uint32_t quorum() const { return quorum_of(voters.count()); }

  bool shows(const Change& change) const {
    return change.to == Change::To::kNothing ? !all().contains(change.node)
           : change.to == Change::To::kVoter ? voters.contains(change.node)
                                             : learners.contains(change.node);
  }
  // It changes something, and leaves a voter. A member keeps its key, and no two have the same.
  bool allows(const Change& change) const {
    if (shows(change) || voters == NodeSet{change.node}) return false;
    if (change.to == Change::To::kNothing) return true;
    for (const NodeId id : all()) {
      if ((keys[id.value] == change.key) != (id == change.node)) return false;
    }
    return true;
  }
  void apply(const Change& change) {
    voters.erase(change.node);
    learners.erase(change.node);
    if (change.to == Change::To::kVoter) voters.insert(change.node);
    if (change.to == Change::To::kLearner) learners.insert(change.node);
    if (change.to != Change::To::kNothing) keys[change.node.value] = change.key;
  }
};

}  // namespace ringroad::byzantine
