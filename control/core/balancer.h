// Decides what the balancing table says. It keeps the nodes' states, from links, gossip, loads and
// people's orders. By these, a PoolBalancer decides for the cluster's nodes, and one for each
// service. Results of one pool never reach another. One for each control process. Pure: for one
// thread, time is an argument.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "control/core/pool_balancer.h"
#include "control/core/service_balancer.h"

namespace ringroad::control {

// A node as configured.
struct BalanceMember {
  NodeId id;
  std::string zone;
};

// For /metrics.
struct BalanceCounts {
  std::array<std::uint64_t, kBalanceAlgorithms> decisions{};
  std::uint64_t members = 0;
  std::array<NodeHealth, kNodesMax> health{};
  std::vector<ServiceCounts> services = {};
};

class Balancer {
 public:
  Balancer(NodeId self, BalanceOptions options);
  Balancer(const Balancer&) = delete;
  Balancer& operator=(const Balancer&) = delete;

  void set_options(const BalanceOptions& options) { cluster_.options = options; }
  // All nodes of the cluster, this one included.
  void set_members(std::span<const BalanceMember> members);
  // As the node itself says. If that is empty, its zone tells: "eu-1.a" is in the region "eu-1".
  void set_region(NodeId node, const std::string& region);
  void set_links(std::uint64_t up) { linked_ = up | balance_bit(self_.value - 1u); }
  // The state by gossip. A suspected node stays as long as no request to it fails.
  void set_gossip(std::uint64_t failed, std::uint64_t suspected) {
    cluster_.failed = failed & ~balance_bit(self_.value - 1u);
    cluster_.suspected = suspected;
  }
  // The nodes on a side of the network that can commit, as far as is known.
  void set_quorum(std::uint64_t nodes) { with_quorum_ = nodes; }
  void set_load(NodeId node, const MachineLoad& load);
  void set_weight(NodeId node, float weight);  // 0 to 1
  void set_draining(NodeId node, bool draining);

  // Of choices without a service, for the next tick. `node` is an index.
  void add_results(const Reporter& reporter, std::size_t node, const RequestResults& results) {
    pending_.add(reporter, node, results);
  }
  void tick(Nanos now);

  // Fills all but the versions.
  void fill(BalancePool& table) const { nodes_.fill(table); }
  // For the consistent hash, which ignores health: a node that returns has its keys again.
  NodeWeights hash_weights() const;

  NodeId self() const { return self_; }
  std::uint64_t members() const { return nodes_.members(); }
  bool is_member(NodeId node) const;
  PoolBalancer::Status status(NodeId node) const { return nodes_.status(node.value - 1u); }
  const BalanceModel& model() const { return nodes_.model(); }
  ServiceBalancer& services() { return services_; }
  const ServiceBalancer& services() const { return services_; }

 private:
  struct Place {
    std::string zone, region;
    std::string_view region_or_zones() const {
      return region.empty() ? std::string_view{zone}.substr(0, zone.rfind('.')) : region;
    }
  };

  NodeId self_;
  std::array<Place, kNodesMax> places_{};
  std::uint64_t linked_ = 0, with_quorum_ = 0;  // also of nodes that are no members
  ClusterView cluster_;
  PendingResults pending_;
  PoolBalancer nodes_{cluster_, PoolBalancer::Kind::kNodes};
  ServiceBalancer services_{cluster_};
  Nanos last_;
};

}  // namespace ringroad::control
