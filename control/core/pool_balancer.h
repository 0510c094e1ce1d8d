// Decides which members of one pool take work and how much, from their nodes' states and the
// results that programs report. The members are the cluster's nodes, or instances of one service.
// Pure: for one thread, time is an argument.
//
//   usable      healthy, and its node is linked, not drained and has a weight above 0
//   out         failed several times in a row, or differs much from the others: for a time; or
//               gossip says that its node failed: until that changes
//   returning   its share grows within `slow_start`
//
// If more than half of the members that could work are out, those are used again. With no node
// left, callers get an error. A service keeps its last instances instead.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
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

  bool operator==(const BalanceOptions&) const = default;
};

// A node's report on its machine: shares from 0 to 1.
struct MachineLoad {
  float cpu = 0, memory = 0, network = 0;
  std::uint32_t queue_depth = 0;
  std::uint64_t messages_per_second = 0;

  float combined() const { return combined_load(cpu, memory, network, queue_depth); }
};

// Requests of one user's programs to one member since the last tick.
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
  std::array<RequestResults, kMembersMax> members{};
};

struct Reporter {
  std::uint32_t user = 0;
  bool is_trusted = false;
};

// The results for a pool since its last tick.
class PendingResults {
 public:
  void add(const Reporter& reporter, std::size_t member, const RequestResults& results) {
    const auto at = static_cast<std::size_t>(std::ranges::find(ids_, reporter.user) - ids_.begin());
    if (at == ids_.size()) {
      ids_.push_back(reporter.user);
      users_.push_back({.is_trusted = reporter.is_trusted});
    }
    users_[at].members[member].add(results);
  }
  std::span<const UserResults> users() const { return users_; }

 private:
  std::vector<std::uint32_t> ids_;
  std::vector<UserResults> users_;
};

enum class NodeHealth : std::uint8_t { kUp, kReturning, kOut, kUnreachable };
constexpr const char* node_health_name(NodeHealth health) {
  constexpr const char* kNames[] = {"up", "returning", "out", "unreachable"};
  return kNames[static_cast<std::size_t>(health)];
}

inline constexpr std::size_t kNodeHealths = 4;

// What all pools go by. Sets are masks of nodes.
struct NodeStates {
  BalanceOptions options;
  std::uint64_t linked = 0, draining = 0;
  std::uint64_t failed = 0, suspected = 0;  // by gossip
  std::uint64_t with_quorum = 0;
  std::uint64_t in_zone = 0, in_region = 0;  // of this node
  NodeWeights weights{};

  bool operator==(const NodeStates&) const = default;
};
struct ClusterView : NodeStates {
  std::array<MachineLoad, kNodesMax> loads{};
};

class PoolBalancer {
 public:
  enum class Kind : std::uint8_t { kNodes, kInstances };
  // `cluster` outlives it.
  PoolBalancer(const ClusterView& cluster, Kind kind) : cluster_(cluster), kind_(kind) {}

  // The member begins without any history. `node` is its node's index.
  void add(std::size_t index, std::size_t node, std::uint64_t key = 0);
  void remove(std::size_t index);
  std::uint64_t members() const { return present_; }
  std::size_t node_of(std::size_t index) const { return members_[index].node; }
  std::uint64_t key_of(std::size_t index) const { return members_[index].key; }

  // `results` are those of the time `elapsed`. `has_spare`: the service has a healthy instance in
  // another pool.
  void tick(std::span<const UserResults> results, Nanos now, Nanos elapsed, bool has_spare = false);
  // Whether further ticks without results change nothing but the machines' loads.
  bool is_settled() const;
  // The members that can work and are not out.
  std::uint64_t healthy() const;
  float share_of(std::size_t index) const;

  // Fills all but the versions.
  void fill(BalancePool& table) const;

  struct Status {
    NodeHealth health = NodeHealth::kUnreachable;
    bool draining = false, is_near = false, is_used = false;
    float weight = 1, share = 0;
    MachineLoad load;
    float latency_ns = 0, service_ns = 0, error_share = 0, requests_per_second = 0;
  };
  Status status(std::size_t index) const;
  const BalanceModel& model() const { return model_; }

 private:
  struct Member {
    std::uint64_t key = 0;
    std::size_t node = 0;
    NodeHealth health = NodeHealth::kUnreachable;
    Nanos since;     // of `health`
    Nanos out_for;   // how long it stays out
    float ramp = 1;  // of its weight, while it returns
    std::uint32_t failures_in_row = 0, successes_in_row = 0;
    std::uint32_t ticks_apart = 0;  // in a row, in which it differed much from the others
    float requests_per_second = 0, latency_ns = 0, error_share = 0;
    float waiting = 0;     // requests there, on average
    float service_ns = 0;  // latency by requests in the queue, smoothed; 0: not known
    BalanceModel::Features features{};
    bool has_features = false;
  };

  void add_results(std::span<const UserResults> results, double elapsed_seconds);
  void learn(Member& member, double latency_ns, double service_ns, double waiting_before);
  void find_outliers();
  void update_health(std::size_t index, Nanos now, bool has_spare);
  void choose_usable();
  void put_out(Member& member, Nanos now);
  std::uint64_t members_on(std::uint64_t nodes) const;
  std::uint64_t able() const;
  std::uint64_t near_members();
  void fill_spill(const NodeWeights& shares, BalancePool& table) const;
  float median_service_ns() const;
  double expected_service_ns(const Member& member, double median_ns) const;

  const ClusterView& cluster_;
  const Kind kind_;
  std::uint64_t present_ = 0, usable_ = 0, near_ = 0;
  int reach_ = 0;  // 0: the zone, 1: the region, 2: everywhere
  std::vector<Member> members_;
  BalanceModel model_;
};

}  // namespace ringroad::control
