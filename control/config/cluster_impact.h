// Finds the changes of one node's configuration that would cut its links or stop consensus, while
// the other nodes keep theirs. Only links that are up count, so a change that repairs a difference
// is never refused. Pure.
//
// tests/e2e/deploy/keys_test.py classifies each key of the schema by its effect on a cluster.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dataplane/config/config.h"

namespace ringroad::control {

// Sets of nodes have bit n - 1 for node n.
struct ClusterFacts {
  struct Link {
    NodeId peer;
    bool is_encrypted = false;
    Nanos round_trip;                 // the smallest one
    bool lacks_post_quantum = false;  // its latest key exchange is known to be a classic one
  };
  std::vector<Link> links;   // that are up
  bool is_voter = false;     // and consensus runs on this node
  std::uint64_t voters = 0;  // empty on a node without consensus
  std::uint64_t quorum = 0;  // a count of voters
};

// A configuration, and the peers that it gives the node, listed or discovered.
struct ConfigWithPeers {
  const NodeConfig& config;
  std::vector<PeerConfig> peers;
};

// One line for each fault: "POINTER: cause; fix: ...". Empty: the change is safe on this node
// alone, as far as this node can know.
std::vector<std::string> cluster_faults(const ConfigWithPeers& running,
                                        const ConfigWithPeers& wanted, const ClusterFacts& facts);

}  // namespace ringroad::control
