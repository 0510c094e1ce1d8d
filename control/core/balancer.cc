#include "control/core/balancer.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace ringroad::control {

Balancer::Balancer(NodeId self, BalanceOptions options) : self_(self) {
  cluster_.options = options;
  cluster_.weights.fill(1);
}

void Balancer::set_members(std::span<const BalanceMember> members) {
  std::uint64_t present = 0;
  for (const BalanceMember& member : members) {
    const std::size_t index = member.id.value - 1u;
    present |= balance_bit(index);
    places_[index].zone = member.zone;
    if (!is_member(member.id)) nodes_.add(index, index);
  }
  // A node that is configured again later begins anew.
  for_each_member(nodes_.members() & ~present, [this](std::size_t index) {
    nodes_.remove(index);
    places_[index] = {};
    cluster_.loads[index] = {};
  });
}

void Balancer::set_region(NodeId node, const std::string& region) {
  places_[node.value - 1u].region = region;
}

void Balancer::set_load(NodeId node, const MachineLoad& load) {
  const auto share = [](float value) {
    return std::isfinite(value) ? std::clamp(value, 0.0f, 1.0f) : 0.0f;
  };
  cluster_.loads[node.value - 1u] = {.cpu = share(load.cpu),
                                     .memory = share(load.memory),
                                     .network = share(load.network),
                                     .queue_depth = load.queue_depth,
                                     .messages_per_second = load.messages_per_second};
}

void Balancer::set_weight(NodeId node, float weight) {
  cluster_.weights[node.value - 1u] = std::clamp(weight, 0.0f, 1.0f);
}

void Balancer::set_draining(NodeId node, bool draining) {
  const std::uint64_t bit = balance_bit(node.value - 1u);
  cluster_.draining = draining ? cluster_.draining | bit : cluster_.draining & ~bit;
}

void Balancer::tick(Nanos now) {
  cluster_.linked = linked_ & members();
  cluster_.with_quorum = with_quorum_ & members();
  cluster_.in_zone = cluster_.in_region = 0;
  const Place& own = places_[self_.value - 1u];
  for_each_member(members(), [&](std::size_t index) {
    const Place& place = places_[index];
    if (place.zone == own.zone) cluster_.in_zone |= balance_bit(index);
    if (place.region_or_zones() == own.region_or_zones()) cluster_.in_region |= balance_bit(index);
  });
  const Nanos elapsed = now - std::exchange(last_, now);
  nodes_.tick(std::exchange(pending_, {}).users(), now, elapsed);
  services_.tick(now, elapsed);
}

NodeWeights Balancer::hash_weights() const {
  NodeWeights weights{};
  for_each_member(members(), [&](std::size_t index) { weights[index] = cluster_.weights[index]; });
  return weights;
}

bool Balancer::is_member(NodeId node) const {
  return node.value >= 1 && node.value <= kNodesMax &&
         (members() & balance_bit(node.value - 1u)) != 0;
}

}  // namespace ringroad::control
