// Choosing an instance of a service. Each group of the instance table is balanced by itself, with a
// BalanceResults for the process and a BalanceCaller for each thread. Both are allocated when the
// group is first used. Pure: time, chance and the table are handed in.
//
//   ServiceResults  the process's results, and the choices whose results will name only a node
//   ServiceCaller   one thread's callers
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "dataplane/base/instance_table.h"
#include "dataplane/core/balance_choice.h"

namespace ringroad {

inline constexpr std::uint32_t kNoInstancePlace = ~0U;

struct ChosenInstance {
  std::uint32_t node = 0;   // 0: none
  std::uint32_t type = 0;   // of its messages
  std::uint32_t place = 0;  // 64 times its group, plus its index there
  std::uint64_t key = 0;    // shows when another instance has taken the place
};

// The open choices of instances on one node, of programs that asked for a node. Their results name
// only the node, and this finds the instance again. Any thread may use it.
class OpenChoices {
 public:
  struct Ended {
    bool is_found = false;
    bool is_sure = false;  // the result cannot be that of another service
    std::uint32_t place = kNoInstancePlace;
  };

  void add(std::uint32_t thread, std::uint32_t tag, std::uint32_t place);
  // Each removes a choice: of that thread, or of any. `is_doubtful`: the result may be that of a
  // choice without a service.
  Ended end_own(std::uint32_t thread, bool is_doubtful);
  Ended end_any(bool is_doubtful);

 private:
  Ended end(std::optional<std::uint32_t> thread, bool is_doubtful);

  std::atomic<std::uint32_t> used_{0};        // entries from here on are empty
  std::atomic<std::uint32_t> unrecorded_{0};  // choices that found no entry
  std::array<std::atomic<std::uint64_t>, 128> entries_{};
};

class ServiceResults {
 public:
  ServiceResults() = default;
  ~ServiceResults();
  ServiceResults(const ServiceResults&) = delete;
  ServiceResults& operator=(const ServiceResults&) = delete;

  BalanceResults& of(std::uint32_t group);
  // Null: the process has not used the group.
  BalanceResults* find(std::uint32_t group) const {
    return groups_[group].load(std::memory_order_acquire);
  }
  // No group from this one on has been used.
  std::uint32_t groups_end() const { return groups_end_.load(std::memory_order_relaxed); }

  // The process has chosen among the cluster's nodes, without a service.
  void note_node_choices() { has_node_choices_.store(true, std::memory_order_relaxed); }

 private:
  friend class ServiceCaller;

  static constexpr std::uint32_t kSeveral = ~0U;

  std::atomic<std::uint32_t> groups_end_{0}, threads_{0};
  std::atomic<bool> has_node_choices_{false};
  std::atomic<std::uint32_t> sent_to_{0};  // a ServiceRef, or kSeveral
  std::array<std::atomic<BalanceResults*>, kGroupsMax> groups_{};
  std::array<OpenChoices, kNodesMax> open_;
};

class ServiceCaller {
 public:
  struct Group {
    Group(BalanceResults& results, std::uint64_t seed) : caller(results, seed) {}

    const InstanceTable* table = nullptr;  // of the copy
    GroupHead head;
    GroupTurn turn;  // if the directory leads here
    BalanceCaller caller;

    // The filter for this group's members, from one whose masks and weights are of nodes.
    BalanceFilter translate(const BalanceFilter& filter,
                            std::array<float, kMembersMax>& weights) const;
  };

  ServiceCaller(ServiceResults& results, std::uint64_t seed);

  // Before the first call, and then now and then.
  void use(const InstanceTable& table, Nanos now) {
    table_ = &table;
    now_ = now;
  }

  // All zeros: the service has no instance.
  ServiceRef find(std::string_view name, std::uint64_t name_hash);
  ServiceRef find(std::string_view name) { return find(name, hash_name(name)); }

  // Counts a request under way at the instance. The filter's masks and weights are of nodes.
  ChosenInstance choose(ServiceRef service, BalanceAlgorithm algorithm, const BalanceFilter& filter,
                        std::uint64_t key);
  // Calls end(caller, member), unless the instance has gone.
  template <typename End>
  void at(const ChosenInstance& instance, End end) {
    BalanceCaller* const caller = caller_at(instance.place, instance.node - std::size_t{1});
    const std::size_t member = instance.place % kMembersMax;
    if (caller != nullptr && caller->nodes().rows[member].key == instance.key) end(*caller, member);
  }

  template <typename Visit>
  void for_each_group(ServiceRef service, Visit visit) {
    Group* group = fresh(service.group(), service);
    for (int left = group == nullptr ? 0 : group->head.groups; left > 0 && group != nullptr;) {
      visit(*group);
      if (--left > 0) group = fresh(group->head.next, service);
    }
  }

  // --- For programs that choose and report nodes ---

  // The program was told the node alone.
  void remember(ServiceRef service, const ChosenInstance& chosen);
  // The program has sent a message to the service, and learns its node from the outcome.
  void note_message(ServiceRef service);

  // A result at a node ends the open choice there, of an instance or in `nodes`. If choices for
  // several services are open, the result counts for none: one service's failure must not eject
  // another's instance.
  void report(BalanceCaller& nodes, std::size_t node, bool success, std::uint64_t latency_ns);
  void take_back(BalanceCaller& nodes, std::size_t node, Nanos now);
  // Also counts for the instance that this thread last chose or reported at the node.
  void hear(BalanceCaller& nodes, std::size_t node, std::uint32_t queue_depth, float load);

 private:
  // With the latest table. Null: there is no such group, or it is not the service's.
  Group* fresh(std::uint32_t index) {
    Group* const group = index < groups_.size() ? groups_[index].get() : nullptr;
    const bool is_fresh = group != nullptr && group->table == table_ && group->caller.is_fresh() &&
                          group->caller.has_version(table_->version(index));
    return is_fresh ? group : refresh(index);
  }
  Group* fresh(std::uint32_t index, ServiceRef service) {
    Group* const group = fresh(index);
    return group != nullptr && group->head.tag == service.tag() ? group : nullptr;
  }
  Group* refresh(std::uint32_t index);
  // Null: the instance at that place has gone from the node.
  BalanceCaller* caller_at(std::uint32_t place, std::size_t node);
  ChosenInstance choose_by_key(ServiceRef service, const BalanceFilter& filter, std::uint64_t key);
  // False: the result is for the pool of nodes.
  template <typename End>
  bool end_at(BalanceCaller& nodes, std::size_t node, End end);

  ServiceResults& results_;
  const std::uint64_t seed_;
  const std::uint32_t thread_;
  const InstanceTable* table_ = nullptr;
  Nanos now_;
  std::vector<std::unique_ptr<Group>> groups_;
  std::array<std::uint32_t, kNodesMax> last_places_;  // by node, or kNoInstancePlace
  std::uint64_t doubtful_nodes_ = 0;  // a result for an open choice of these may be a service's
};

}  // namespace ringroad
