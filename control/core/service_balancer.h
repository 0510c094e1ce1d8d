// Keeps a PoolBalancer for each group of each service, and writes the instance table
// (dataplane/base/instance_table.h). An instance keeps its place in a group until it goes. Pure.
//
// A service without requests or changes is looked at once a second, so that 10,000 cost little.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "control/core/pool_balancer.h"
#include "dataplane/base/instance_table.h"

namespace ringroad::control {

struct ServiceInstance {
  std::uint32_t slot = 0;  // in the registry
  NodeId node;
  std::string name;

  bool operator==(const ServiceInstance&) const = default;
};
// By type.
using ServiceList = std::map<std::string, std::vector<ServiceInstance>, std::less<>>;

// For /metrics.
struct ServiceCounts {
  std::string name;
  std::array<std::uint64_t, kNodeHealths> instances{};
  std::uint64_t successes = 0, failures = 0;
};

class ServiceBalancer {
 public:
  // So many services have counts of their own. The others share this name, which no type can have.
  static constexpr std::size_t kCountedMax = 50;
  static constexpr const char* kOthers = "other services";

  // `cluster` outlives it.
  explicit ServiceBalancer(const ClusterView& cluster) : cluster_(cluster) {}

  // Before all else: instances keep the places that an earlier control process gave them.
  void continue_from(const InstanceTable& table);
  void set_services(const ServiceList& list);
  // For the next tick. They are dropped if the instance with that key is not at the place.
  void add_results(const Reporter& reporter, std::uint32_t place, std::uint64_t key,
                   const RequestResults& results);
  void tick(Nanos now, Nanos elapsed);

  std::uint32_t groups_used() const { return static_cast<std::uint32_t>(groups_.size()); }
  // Writes what has changed. A service with a group from `groups_end` on waits for a later call.
  void publish(InstanceTable& table, std::uint32_t groups_end = kGroupsMax);

  struct Instance {
    std::string_view name;
    NodeId node;
    PoolBalancer::Status status;
  };
  std::vector<std::string_view> names() const;
  std::vector<Instance> instances(std::string_view service) const;
  // Of its first group. Null: there is no such service.
  const BalanceModel* model(std::string_view service) const;
  std::vector<ServiceCounts> counts() const;

 private:
  struct Service {
    std::uint64_t name_hash = 0;
    std::vector<ServiceInstance> listed = {};
    std::vector<std::uint16_t> groups = {};
    bool has_news = true;  // for the next tick
    bool is_unpublished = true;
    bool is_counted = false, has_results = false;
    std::uint64_t successes = 0, failures = 0;  // while it is counted
  };
  struct Group {
    Group(const ClusterView& cluster, Service& owner)
        : service(owner), pool(cluster, PoolBalancer::Kind::kInstances) {}

    Service& service;
    PoolBalancer pool;
    std::vector<ServiceInstance> instances;  // by member
    PendingResults pending;
  };

  Service& service_named(std::string_view name);
  void remove_unlisted(Service& service, const std::vector<ServiceInstance>& listed);
  void add_listed(Service& service, const std::vector<ServiceInstance>& listed);
  Group* group_with_room(Service& service);
  void count(Service& service, const RequestResults& results);
  void write_groups(std::string_view name, const Service& service, InstanceTable& table) const;

  const ClusterView& cluster_;
  NodeStates states_;  // at the last tick
  std::uint64_t ticks_ = 0;
  std::map<std::string, Service, std::less<>> services_;
  std::vector<std::unique_ptr<Group>> groups_;  // null: free
  std::deque<std::uint16_t> free_;              // the longest unused first
  std::vector<std::uint16_t> to_clear_;         // free, but still in the table
  bool is_directory_old_ = true;
  std::vector<Service*> counted_;
  ServiceCounts others_{.name = kOthers};
};

}  // namespace ringroad::control
