// Decides what the balancing table says: which nodes take work and how much, from link states,
// gossip, nodes' loads and the results that programs report. One for each control process. Pure:
// for one thread, time is an argument.
//
//   usable      linked, healthy, not drained, weight above 0
//   out         failed several times in a row, or differs much from the others: for a time; or
//               gossip says that it failed: until that changes
//   returning   its share grows back within `slow_start`
//
// If more than half of the nodes that could work are out, those are used again. With none left, the
// table has none, and callers get an error.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "control/core/balance_model.h"
#include "control/core/balance_tables.h"
#include "dataplane/base/balance_table.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

struct BalanceOptions {
  std::uint32_t failures_until_out = 3;    // in a row
  std::uint32_t successes_until_back = 5;  // likewise
  Nanos slow_start = seconds(10);
  // Above it, nodes of other zones get work too. It is a machine's load, or follows from the
  // requests that this node's programs have under way: 0.8 are 4 at each near node.
  double near_load_max = 0.8;
};

// A node as configured.
struct BalanceMember {
  NodeId id;
  std::string zone;
};

// A node's report on its machine: shares from 0 to 1.
struct MachineLoad {
  float cpu = 0, memory = 0, network = 0;
  std::uint32_t queue_depth = 0;
  std::uint64_t messages_per_second = 0;

  float combined() const { return combined_load(cpu, memory, network, queue_depth); }
};

// Requests of one user's programs to one node since the last tick.
struct RequestResults {
  std::uint32_t successes = 0, failures = 0;
  std::uint32_t failures_in_row = 0;  // up to now
  double latency_ns = 0;              // of the successes together
  double line = 0;                    // likewise: requests at the node when each ended

  // Another program's, of the same user. If one of them succeeds, the node does not fail.
  void add(const RequestResults& other) {
    if (other.successes + other.failures == 0) return;
    failures_in_row = successes + failures == 0 ? other.failures_in_row
                                                : std::min(failures_in_row, other.failures_in_row);
    successes += other.successes;
    failures += other.failures;
    latency_ns += other.latency_ns;
    line += other.line;
  }
};

struct UserResults {
  // Whether this user may decide for others: root, and the user that control runs as. One other
  // user alone changes no table; of several, the median counts.
  bool is_trusted = false;
  std::array<RequestResults, kNodesMax> nodes{};
};

enum class NodeHealth : std::uint8_t { kUp, kReturning, kOut, kUnreachable };
constexpr const char* node_health_name(NodeHealth health) {
  constexpr const char* kNames[] = {"up", "returning", "out", "unreachable"};
  return kNames[static_cast<std::size_t>(health)];
}

// For /metrics.
struct BalanceCounts {
  std::array<std::uint64_t, kBalanceAlgorithms> decisions{};
  std::uint64_t members = 0;
  std::array<NodeHealth, kNodesMax> health{};
};

class Balancer {
 public:
  Balancer(NodeId self, BalanceOptions options) : self_(self), options_(options) {}

  void set_options(const BalanceOptions& options) { options_ = options; }
  // All nodes of the cluster, this one included.
  void set_members(std::span<const BalanceMember> members);
  // As the node itself says. If that is empty, its zone tells: "eu-1.a" is in the region "eu-1".
  void set_region(NodeId node, const std::string& region);
  void set_links(std::uint64_t up) { linked_ = up | balance_bit(self_.value - 1u); }
  // The state by gossip. A suspected node stays as long as no request to it fails.
  void set_gossip(std::uint64_t failed, std::uint64_t suspected) {
    failed_ = failed & ~balance_bit(self_.value - 1u);
    suspected_ = suspected;
  }
  // The nodes on a side of the network that can commit, as far as is known.
  void set_quorum(std::uint64_t nodes) { with_quorum_ = nodes; }
  void set_load(NodeId node, const MachineLoad& load);
  void set_weight(NodeId node, float weight);  // 0 to 1
  void set_draining(NodeId node, bool draining);

  void tick(std::span<const UserResults> results, Nanos now);

  // Fills all but the versions.
  void fill(BalanceNodes& table) const;
  // For the consistent hash, which ignores health: a node that returns has its keys again.
  NodeWeights hash_weights() const;

  struct Status {
    NodeHealth health = NodeHealth::kUnreachable;
    bool draining = false, is_near = false, is_used = false;
    float weight = 1, share = 0;
    MachineLoad load;
    float latency_ns = 0, service_ns = 0, error_share = 0, requests_per_second = 0;
  };
  NodeId self() const { return self_; }
  std::uint64_t members() const { return members_; }
  bool is_member(NodeId node) const;
  Status status(NodeId node) const;
  const BalanceModel& model() const { return model_; }

 private:
  struct Node {
    std::string zone, region;
    std::string_view region_or_zones() const {
      return region.empty() ? std::string_view{zone}.substr(0, zone.rfind('.')) : region;
    }
    float weight = 1;
    bool draining = false;
    NodeHealth health = NodeHealth::kUnreachable;
    Nanos since;     // of `health`
    Nanos out_for;   // how long it stays out
    float ramp = 1;  // of its weight, while it returns
    std::uint32_t failures_in_row = 0, successes_in_row = 0;
    std::uint32_t ticks_apart = 0;  // in a row, in which it differed much from the others
    MachineLoad load;
    float requests_per_second = 0, latency_ns = 0, error_share = 0;
    float waiting = 0;     // requests there, on average
    float service_ns = 0;  // latency by requests in the queue, smoothed; 0: not known
    BalanceModel::Features features{};
    bool has_features = false;
  };

  void add_results(std::span<const UserResults> results, double elapsed_seconds);
  void learn(Node& node, double latency_ns, double service_ns, double waiting_before);
  void find_outliers();
  void update_health(std::size_t index, Nanos now);
  void choose_usable();
  void put_out(Node& node, Nanos now);
  std::uint64_t near_nodes(std::uint64_t usable);
  float share_of(std::size_t index) const;
  float median_service_ns() const;
  double expected_service_ns(const Node& node, double median_ns) const;

  NodeId self_;
  BalanceOptions options_;
  std::uint64_t members_ = 0, linked_ = 0, with_quorum_ = 0, usable_ = 0, near_ = 0;
  std::uint64_t failed_ = 0, suspected_ = 0;  // by gossip
  int reach_ = 0;                             // 0: the zone, 1: the region, 2: everywhere
  std::array<Node, kNodesMax> nodes_{};
  BalanceModel model_;
  Nanos last_;
};

}  // namespace ringroad::control
