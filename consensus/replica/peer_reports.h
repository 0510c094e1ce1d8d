// Compares what peers report about themselves with this node: their history, their digest of the
// state, and whether they lead. It knows no cause of a difference, so it also finds faults that
// nobody has thought of.
//
// Pure; the replica's thread's.
#pragma once

#include <array>

#include "consensus/core/node_set.h"
#include "consensus/replica/history_stamp.h"
#include "dataplane/core/consensus_counts.h"

namespace ringroad::consensus {

class PeerReports {
 public:
  static constexpr Nanos kInterval = seconds(1);
  // A peer's history and leadership are forgotten after this time without a message about them.
  static constexpr Nanos kValidFor = seconds(5);
  // A deposed leader learns of it long before, if it hears its successor.
  static constexpr Nanos kTwoLeadersMax = seconds(3);

  explicit PeerReports(NodeId self) : self_(self) {}

  // This node's own report goes here too.
  void on_report(NodeId node, const Report& report, Nanos now);
  void on_other_history(NodeId peer, Nanos now);
  // The peer has sent a stamp that fits this node's.
  void on_same_history(NodeId peer);
  // Forgets the digests of all other nodes.
  void keep_members(raft::NodeSet members);

  // Sets the fields about peers.
  void fill_in(ConsensusCounts::Agreement& agreement, Nanos now) const;

 private:
  struct Peer {
    Report report;
    Nanos leads_since, reported_at;
    Nanos other_history_until;
  };

  void compare_digests(NodeId peer);
  raft::NodeSet lasting_leaders(Nanos now) const;

  const NodeId self_;
  std::array<Peer, kNodesMax + 1> peers_{};
  std::array<raft::Index, kNodesMax + 1> compared_at_{};
  // By the latest comparison with each. A difference stays while its node is away.
  raft::NodeSet same_, different_;
  std::uint64_t digests_compared_ = 0;
};

}  // namespace ringroad::consensus
