#include "control/core/service_balancer.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <ranges>
#include <utility>

#include "dataplane/base/prng.h"

namespace ringroad::control {
namespace {

// A settled service is looked at in one of so many ticks.
constexpr std::uint64_t kSettledTicks = 10;

// Never 0, which is the key of a node.
std::uint64_t instance_key(std::uint64_t service_hash, const ServiceInstance& instance) {
  return hash_name(instance.name, Prng{service_hash + instance.node.value}.next()) | 1;
}

void put_instance(PoolBalancer& pool, std::vector<ServiceInstance>& instances, std::size_t member,
                  const ServiceInstance& instance, std::uint64_t key) {
  pool.add(member, instance.node.value - 1u, key);
  if (member >= instances.size()) instances.resize(member + 1);
  instances[member] = instance;
}

}  // namespace

// --- Who is there --------------------------------------------------------------------------------

void ServiceBalancer::continue_from(const InstanceTable& table) {
  groups_.resize(table.groups_used());
  const auto old = std::make_unique<InstanceGroup>();
  for (std::size_t place = 0; place < groups_.size(); ++place) {
    const auto index = static_cast<std::uint16_t>(place);
    if (!table.read(index, *old) || old->head.tag == 0 || old->pool.known == 0) {
      free_.push_back(index);
      continue;
    }
    Service& service = service_named(old->head.name());
    service.groups.push_back(index);
    Group& group = *(groups_[index] = std::make_unique<Group>(cluster_, service));
    for_each_member(old->pool.known, [&](std::size_t member) {
      const NodeId node{static_cast<std::uint16_t>(old->head.node_of(member))};
      put_instance(group.pool, group.instances, member,
                   {.slot = old->head.slots[member], .node = node}, old->pool.rows[member].key);
    });
  }
}

ServiceBalancer::Service& ServiceBalancer::service_named(std::string_view name) {
  if (const auto found = services_.find(name); found != services_.end()) return found->second;
  Service& service = services_.emplace(name, Service{.name_hash = hash_name(name)}).first->second;
  service.is_counted = counted_.size() < kCountedMax;
  if (service.is_counted) counted_.push_back(&service);
  is_directory_old_ = true;
  return service;
}

// All removals come first: then there are never more groups than instances.
void ServiceBalancer::set_services(const ServiceList& list) {
  for (auto at = services_.begin(); at != services_.end();) {
    Service& service = at->second;
    const auto listed = list.find(at->first);
    if (listed != list.end()) {
      if (service.listed != listed->second) remove_unlisted(service, listed->second);
      ++at;
      continue;
    }
    remove_unlisted(service, {});
    std::erase(counted_, &service);
    at = services_.erase(at);
  }
  for (const auto& [name, listed] : list) {
    Service& service = service_named(name);
    if (service.listed != listed) add_listed(service, listed);
  }
}

void ServiceBalancer::remove_unlisted(Service& service,
                                      const std::vector<ServiceInstance>& listed) {
  std::map<std::uint32_t, const ServiceInstance*> by_slot;
  for (const ServiceInstance& instance : listed) by_slot[instance.slot] = &instance;
  std::erase_if(service.groups, [&](std::uint16_t index) {
    Group& group = *groups_[index];
    for_each_member(group.pool.members(), [&](std::size_t member) {
      const auto found = by_slot.find(group.instances[member].slot);
      if (found != by_slot.end() &&
          instance_key(service.name_hash, *found->second) == group.pool.key_of(member)) {
        group.instances[member] = *found->second;  // an earlier process's table has no names
      } else {
        group.pool.remove(member);
      }
    });
    if (group.pool.members() != 0) return false;
    groups_[index].reset();
    free_.push_back(index);
    to_clear_.push_back(index);
    is_directory_old_ = true;
    return true;
  });
}

void ServiceBalancer::add_listed(Service& service, const std::vector<ServiceInstance>& listed) {
  std::vector<std::uint32_t> placed;
  for (const std::uint16_t index : service.groups) {
    const Group& group = *groups_[index];
    for_each_member(group.pool.members(),
                    [&](std::size_t member) { placed.push_back(group.instances[member].slot); });
  }
  std::ranges::sort(placed);
  for (const ServiceInstance& instance : listed) {
    if (std::ranges::binary_search(placed, instance.slot)) continue;
    Group* const group = group_with_room(service);
    if (group == nullptr) break;  // the list has more than the registry can hold
    const auto member = static_cast<std::size_t>(std::countr_one(group->pool.members()));
    put_instance(group->pool, group->instances, member, instance,
                 instance_key(service.name_hash, instance));
  }
  service.listed = listed;
  service.has_news = true;
}

ServiceBalancer::Group* ServiceBalancer::group_with_room(Service& service) {
  for (const std::uint16_t index : service.groups) {
    if (groups_[index]->pool.members() != kAllMembers) return groups_[index].get();
  }
  // Programs may still be on their way to a group that was in use a moment ago.
  const bool has_unused = free_.size() > to_clear_.size();
  if (!has_unused && groups_.size() < kGroupsMax) {
    free_.push_front(static_cast<std::uint16_t>(groups_.size()));
    groups_.emplace_back();
  }
  if (free_.empty()) return nullptr;
  const std::uint16_t index = free_.front();
  free_.pop_front();
  service.groups.push_back(index);
  is_directory_old_ = true;
  return (groups_[index] = std::make_unique<Group>(cluster_, service)).get();
}

// --- Results -------------------------------------------------------------------------------------

void ServiceBalancer::add_results(const Reporter& reporter, std::uint32_t place, std::uint64_t key,
                                  const RequestResults& results) {
  const std::size_t index = place / kMembersMax, member = place % kMembersMax;
  Group* const group = index < groups_.size() ? groups_[index].get() : nullptr;
  if (group == nullptr || (group->pool.members() & balance_bit(member)) == 0 ||
      group->pool.key_of(member) != key) {
    return;
  }
  group->pending.add(reporter, member, results);
  group->service.has_news = true;
  count(group->service, results);
}

// A service takes the series of one that never had a result. So no counter ever falls.
void ServiceBalancer::count(Service& service, const RequestResults& results) {
  service.has_results = true;
  if (!service.is_counted) {
    const auto unused = std::ranges::find(counted_, false, &Service::has_results);
    if (counted_.size() == kCountedMax && unused != counted_.end()) {
      (*unused)->is_counted = false;
      counted_.erase(unused);
    }
    service.is_counted = counted_.size() < kCountedMax;
    if (service.is_counted) counted_.push_back(&service);
  }
  (service.is_counted ? service.successes : others_.successes) += results.successes;
  (service.is_counted ? service.failures : others_.failures) += results.failures;
}

void ServiceBalancer::tick(Nanos now, Nanos elapsed) {
  const NodeStates& states = cluster_;
  const bool have_nodes_changed = std::exchange(states_, states) != states;
  ++ticks_;
  for (Service& service : services_ | std::views::values) {
    const bool has_turn = (ticks_ + (service.name_hash >> 32)) % kSettledTicks == 0;
    if (!service.has_news && !has_turn && !have_nodes_changed) continue;
    const auto is_healthy = [this](std::uint16_t index) {
      return groups_[index]->pool.healthy() != 0;
    };
    service.has_news = false;
    service.is_unpublished = true;
    for (const std::uint16_t index : service.groups) {
      Group& group = *groups_[index];
      const bool has_spare = std::ranges::any_of(
          service.groups, [&](std::uint16_t other) { return other != index && is_healthy(other); });
      group.pool.tick(std::exchange(group.pending, {}).users(), now, elapsed, has_spare);
      service.has_news |= !group.pool.is_settled();
    }
  }
}

// --- What is told of it --------------------------------------------------------------------------

// Groups come before the directory that leads to them, and are cleared after it.
void ServiceBalancer::publish(InstanceTable& table, std::uint32_t groups_end) {
  const auto fits = [groups_end](const Service& service) {
    return !service.groups.empty() && std::ranges::max(service.groups) < groups_end;
  };
  bool is_complete = true;
  std::vector<InstanceTable::Listed> directory;
  for (auto& [name, service] : services_) {
    if (service.is_unpublished && fits(service)) {
      write_groups(name, service, table);
      service.is_unpublished = false;
    }
    is_complete &= !service.is_unpublished;
    if (is_directory_old_ && !service.groups.empty() && service.groups.front() < groups_end) {
      directory.push_back({service.name_hash, service.groups.front()});
    }
  }
  if (is_directory_old_) table.write_directory(directory);
  is_directory_old_ = !is_complete;
  for (const std::uint16_t index : std::exchange(to_clear_, {})) {
    InstanceGroup empty;
    if (groups_[index] == nullptr && index < groups_end) table.write(index, empty);
  }
}

// From the last one on, so that no group leads to a new one that is not written yet.
void ServiceBalancer::write_groups(std::string_view name, const Service& service,
                                   InstanceTable& table) const {
  const auto for_each_share = [this](std::uint16_t index, auto function) {
    const PoolBalancer& pool = groups_[index]->pool;
    for_each_member(pool.healthy(), [&](std::size_t member) { function(pool.share_of(member)); });
  };
  float largest = 0;
  for (const std::uint16_t index : service.groups) {
    for_each_share(index, [&](float share) { largest = std::max(largest, share); });
  }
  std::uint16_t next = service.groups.front();
  for (const std::uint16_t index : service.groups | std::views::reverse) {
    const Group& group = *groups_[index];
    InstanceGroup content;
    GroupHead& head = content.head;
    group.pool.fill(content.pool);
    head.tag = ServiceRef::tag_of(service.name_hash);
    head.next = std::exchange(next, index);
    head.groups = static_cast<std::uint8_t>(service.groups.size());
    name.copy(head.service, kServiceWordBytes - 1);
    for_each_member(group.pool.members(), [&](std::size_t member) {
      head.nodes[member] = static_cast<std::uint8_t>(group.pool.node_of(member));
      head.slots[member] = static_cast<std::uint16_t>(group.instances[member].slot);
    });
    float choices = 0;
    for_each_share(index, [&](float share) { choices += share > 0 ? share / largest : 0; });
    head.choices = static_cast<std::uint8_t>(std::ceil(choices));
    table.write(index, content);
  }
}

std::vector<std::string_view> ServiceBalancer::names() const {
  std::vector<std::string_view> names;
  for (const std::string& name : services_ | std::views::keys) names.push_back(name);
  return names;
}

std::vector<ServiceBalancer::Instance> ServiceBalancer::instances(std::string_view service) const {
  std::vector<Instance> all;
  const auto found = services_.find(service);
  if (found == services_.end()) return all;
  for (const std::uint16_t index : found->second.groups) {
    const Group& group = *groups_[index];
    for_each_member(group.pool.members(), [&](std::size_t member) {
      const ServiceInstance& instance = group.instances[member];
      all.push_back({instance.name, instance.node, group.pool.status(member)});
    });
  }
  return all;
}

const BalanceModel* ServiceBalancer::model(std::string_view service) const {
  const auto found = services_.find(service);
  if (found == services_.end() || found->second.groups.empty()) return nullptr;
  return &groups_[found->second.groups.front()]->pool.model();
}

std::vector<ServiceCounts> ServiceBalancer::counts() const {
  std::vector<ServiceCounts> all;
  ServiceCounts others = others_;
  for (const auto& [name, service] : services_) {
    if (service.is_counted) {
      all.push_back({.name = name, .successes = service.successes, .failures = service.failures});
    }
    ServiceCounts& counts = service.is_counted ? all.back() : others;
    for (const std::uint16_t index : service.groups) {
      const PoolBalancer& pool = groups_[index]->pool;
      for_each_member(pool.members(), [&](std::size_t member) {
        ++counts.instances[static_cast<std::size_t>(pool.status(member).health)];
      });
    }
  }
  if (all.size() < services_.size() || others.successes + others.failures != 0) {
    all.push_back(std::move(others));
  }
  return all;
}

}  // namespace ringroad::control
