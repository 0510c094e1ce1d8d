// Finds where the nodes of a cluster disagree: on their history, their leader, their state or their
// settings, and whether their writes commit. It reads only the table of node records, so every node
// reaches the same findings, also one that takes no part in consensus.
//
// Pure. Masks have bit n-1 for node n.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "control/core/lifecycle/verdict.h"
#include "control/core/node_table.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {

struct Disagreement {
  ProblemKind kind = ProblemKind::kOtherHistory;
  std::uint64_t nodes = 0;   // that it is about; never empty
  std::uint64_t others = 0;  // that these disagree with
  bool is_minority = false;  // more of `others` agree with each other than there are `nodes`
  std::string text;          // the cause and the fix, as a sentence about subject()

  NodeId subject() const { return lowest_node(nodes); }
  // The nodes on which it counts as a problem of their own: all, unless it is a stalled commit.
  std::uint64_t concerned() const {
    return kind == ProblemKind::kCommitStalled ? nodes : kEveryNode;
  }
};

class DisagreementWatch {
 public:
  // Two nodes may both claim to lead for this long, plus two election timeouts: a deposed leader
  // needs that time to notice.
  static constexpr Nanos kTwoLeadersMax = seconds(5);

  struct Options {
    Nanos election_timeout;
    bool is_byzantine = false;                   // by this node's configuration
    std::span<const std::string_view> settings;  // the names of NodeRecord::settings
  };

  // Once a second, after the own record is updated.
  void tick(const NodeTable& table, const Options& options, Nanos now);
  void reset() { *this = DisagreementWatch{}; }

  const std::vector<Disagreement>& found() const { return found_; }

 private:
  std::uint64_t lasting_leaders(const NodeTable& table, const Options& options, Nanos now);

  std::vector<Disagreement> found_;
  // By node id: when the first of its uninterrupted claims to lead was sent.
  std::array<std::optional<Nanos>, kNodesMax + 1> leads_since_{};
};

// The two or more nodes that have been leading at once, or 0.
std::uint64_t lasting_leaders(std::span<const Disagreement> found);
// The nodes that `self` must not add to its consensus: they have another history or another leader.
std::uint64_t foreign_nodes(std::span<const Disagreement> found, NodeId self);

// "00c0ffee12345678"
std::string describe_history(std::uint64_t history);
// How to replace a member's data with that of the others.
std::string describe_replacement(NodeId node);

}  // namespace ringroad::control
