// Each look fills a matrix of who hears whom, and finds this node's side in it: all nodes that
// links lead to, over other nodes as well. Nodes beyond it are heard or silent. Each finding must
// hold for a while before it becomes part of the shape.
#include "control/core/partition.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"

namespace ringroad::control {
namespace {

std::uint64_t node_count(std::uint64_t nodes) {
  return static_cast<std::uint64_t>(std::popcount(nodes));
}

}  // namespace

const char* reach_name(Reach reach) {
  constexpr const char* kNames[] = {"reached", "heard", "silent"};
  return kNames[static_cast<std::size_t>(reach)];
}

const char* quorum_name(Quorum quorum) {
  constexpr const char* kNames[] = {"unknown", "no", "yes"};
  return kNames[static_cast<std::size_t>(quorum)];
}

const char* partition_event_name(PartitionEvent::Kind kind) {
  constexpr const char* kNames[] = {"partition_began", "partition_changed", "partition_ended",
                                    "cuts_began", "cuts_ended"};
  return kNames[static_cast<std::size_t>(kind)];
}

Nanos NetworkShape::partition_since() const {
  if (!has_partition()) return {};
  const auto others = std::span(sides).subspan(1);
  return std::ranges::min_element(others, {}, &NetworkSide::since)->since;
}

std::uint64_t NetworkShape::lost() const {
  std::uint64_t nodes = 0;
  for (const NetworkSide& side : sides) {
    if (side.reach != Reach::kReached) nodes |= side.nodes;
  }
  return nodes;
}

std::uint64_t NetworkShape::with_quorum() const {
  std::uint64_t nodes = 0;
  for (const NetworkSide& side : sides) {
    if (side.quorum == Quorum::kYes) nodes |= side.nodes;
  }
  return nodes;
}

bool NetworkShape::is_certain() const {
  return std::ranges::count(sides, Reach::kHeard, &NetworkSide::reach) > 0;
}

std::uint64_t NetworkShape::stranded_without(NodeId node, std::uint64_t voters) const {
  const std::uint64_t others = voters & ~node_bit(node), reached = others & ~lost();
  const int majority = std::popcount(others) / 2 + 1;
  bool can_elect = false;
  for_each_node(reached, [&](NodeId candidate) {
    std::uint64_t linked = reached;
    for (const CutLink& cut : cuts) {
      if (cut.from == candidate) linked &= ~node_bit(cut.to);
      if (cut.to == candidate) linked &= ~node_bit(cut.from);
    }
    can_elect = can_elect || std::popcount(linked) >= majority;
  });
  return can_elect || std::popcount(reached) < majority ? 0 : others;
}

bool NetworkShape::is_likely() const {
  return has_partition() &&
         (is_certain() || std::popcount(lost()) > 1 || sides.front().quorum == Quorum::kNo);
}

template <typename Value>
void PartitionDetector::Settled<Value>::look(Value now_seen, Nanos now, Nanos settles) {
  if (now_seen != seen) {
    seen = now_seen;
    seen_since = now;
  }
  if (value == seen || now - seen_since < settles) return;
  value = seen;
  since = seen_since;
}

std::vector<PartitionEvent> PartitionDetector::look(const NodeTable& table, DetectorKind kind,
                                                    Nanos now,
                                                    const ConsensusCounts::Byzantine& byzantine) {
  using enum PartitionEvent::Kind;
  const std::uint64_t members = table.mask_of(&NodeEntry::is_configured);
  read_rows(table, kind, members, now);
  find_links();
  const std::uint64_t side = find_side(table.self());
  look_at_nodes(members, side, now);
  look_at_cuts(side, now);

  const std::uint64_t voters = byzantine.is_on ? byzantine.voters : table.voters();
  const std::uint64_t quorum = byzantine.is_on ? byzantine.quorum : node_count(voters) / 2 + 1;
  const NetworkShape before = std::exchange(shape_, make_shape(members, voters, quorum));
  std::vector<PartitionEvent> events;
  if (shape_.has_partition() != before.has_partition()) {
    events.push_back(shape_.has_partition()
                         ? PartitionEvent{kPartitionBegan, shape_.partition_since()}
                         : PartitionEvent{kPartitionEnded, before.partition_since()});
  } else if (shape_.lost() != before.lost()) {
    events.push_back({kPartitionChanged, shape_.partition_since()});
  }
  if (shape_.cuts.empty() != before.cuts.empty()) {
    events.push_back(shape_.cuts.empty() ? PartitionEvent{kCutsEnded, before.cuts.front().since}
                                         : PartitionEvent{kCutsBegan, shape_.cuts.front().since});
  }
  return events;
}

void PartitionDetector::read_rows(const NodeTable& table, DetectorKind kind, std::uint64_t members,
                                  Nanos now) {
  const std::uint64_t audible =
      kind == DetectorKind::kGossip ? members & ~table.gone_for(Nanos{}, now) : members;
  std::ranges::fill(rows_, Row{});
  for (const NodeEntry& entry : table.nodes()) {
    if (!entry.is_fresh(now) || (kind == DetectorKind::kHeartbeat && !entry.is_direct())) continue;
    const std::uint64_t hears = entry.record.hears & audible;
    rows_[entry.node.value] = {
        .is_known = true, .links = entry.record.summary->links_up & hears, .hears = hears};
  }
}

void PartitionDetector::find_links() {
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    rows_[id].linked = 0;
    for_each_node(rows_[id].links, [&](NodeId to) {
      const Row& other = rows_[to.value];
      const bool is_denied = other.is_known && !has_node(other.hears, NodeId{id});
      if (!is_denied) rows_[id].linked |= node_bit(to);
    });
  }
}

// All nodes that links lead to, this one first.
std::uint64_t PartitionDetector::find_side(NodeId self) const {
  std::uint64_t side = node_bit(self);
  for (std::uint64_t fresh = side; fresh != 0;) {
    std::uint64_t found = 0;
    for_each_node(fresh, [&](NodeId from) { found |= rows_[from.value].linked; });
    fresh = found & ~side;
    side |= found;
  }
  return side;
}

void PartitionDetector::look_at_nodes(std::uint64_t members, std::uint64_t side, Nanos now) {
  std::uint64_t heard = 0;
  for_each_node(side, [&](NodeId node) { heard |= rows_[node.value].hears; });
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    const NodeId node{id};
    if (!has_node(members, node)) {
      reach_[id] = {};
      continue;
    }
    const Reach reach = has_node(side, node)    ? Reach::kReached
                        : has_node(heard, node) ? Reach::kHeard
                                                : Reach::kSilent;
    reach_[id].look(reach, now, settles_);
  }
}

// Where only one of the two tells, the other hears it if they have a link.
PartitionDetector::Hearing PartitionDetector::hearing_of(NodeId a, NodeId b) const {
  const Row& of_a = rows_[a.value];
  const Row& of_b = rows_[b.value];
  if (!of_a.is_known && !of_b.is_known) return {};
  return {.is_a_deaf = of_a.is_known ? !has_node(of_a.hears, b) : !has_node(of_b.links, a),
          .is_b_deaf = of_b.is_known ? !has_node(of_b.hears, a) : !has_node(of_a.links, b)};
}

void PartitionDetector::look_at_cuts(std::uint64_t side, Nanos now) {
  for_each_node(side, [&](NodeId a) {
    for_each_node(side & ~(node_bit(a) * 2 - 1), [&](NodeId b) {
      const Hearing hearing = hearing_of(a, b);
      const auto known = cuts_.find({a, b});
      if (known == cuts_.end() && hearing == Hearing{}) return;
      cuts_[{a, b}].look(hearing, now, settles_);
    });
  });
  std::erase_if(cuts_, [&](const auto& cut) {
    const auto& [pair, hearing] = cut;
    const bool is_whole = hearing.value == Hearing{} && hearing.seen == Hearing{};
    return is_whole || !has_node(side, pair.first) || !has_node(side, pair.second);
  });
}

std::uint64_t PartitionDetector::bridges_of(NodeId a, NodeId b, std::uint64_t side) const {
  const std::uint64_t both = node_bit(a) | node_bit(b);
  std::uint64_t bridges = 0;
  for_each_node(side & ~both, [&](NodeId node) {
    if ((rows_[node.value].linked & both) == both) bridges |= node_bit(node);
  });
  return bridges;
}

NetworkShape PartitionDetector::make_shape(std::uint64_t members, std::uint64_t voters,
                                           std::uint64_t quorum) const {
  NetworkSide sides[] = {
      {.reach = Reach::kReached}, {.reach = Reach::kHeard}, {.reach = Reach::kSilent}};
  for_each_node(members, [&](NodeId node) {
    const Settled<Reach>& reach = reach_[node.value];
    NetworkSide& side = sides[static_cast<std::size_t>(reach.value)];
    const bool is_first = side.nodes == 0;
    const bool is_ours = reach.value == Reach::kReached;
    side.since = is_first  ? reach.since
                 : is_ours ? std::max(side.since, reach.since)
                           : std::min(side.since, reach.since);
    side.nodes |= node_bit(node);
  });

  NetworkShape shape;
  const std::uint64_t ours = sides[0].nodes;
  const bool has_quorum = node_count(ours & voters) >= quorum;
  for (NetworkSide& side : sides) {
    if (side.nodes == 0) continue;
    // Lost nodes may have lost each other too, so enough of them are no quorum for certain.
    const bool may_have_quorum = !has_quorum && node_count(side.nodes & voters) >= quorum;
    if (voters != 0) {
      side.quorum = side.reach == Reach::kReached ? (has_quorum ? Quorum::kYes : Quorum::kNo)
                    : may_have_quorum             ? Quorum::kUnknown
                                                  : Quorum::kNo;
    }
    shape.sides.push_back(side);
  }
  for (const auto& [pair, hearing] : cuts_) {
    const auto& [a, b] = pair;
    const auto& [is_a_deaf, is_b_deaf] = hearing.value;
    if (!has_node(ours, a) || !has_node(ours, b) || hearing.value == Hearing{}) continue;
    const bool is_one_way = is_a_deaf != is_b_deaf;
    const bool is_from_b = is_one_way && is_a_deaf;
    shape.cuts.push_back({.from = is_from_b ? b : a,
                          .to = is_from_b ? a : b,
                          .is_one_way = is_one_way,
                          .bridges = bridges_of(a, b, ours),
                          .since = hearing.since});
  }
  return shape;
}

std::string describe_nodes(std::uint64_t nodes) {
  std::string text = std::popcount(nodes) == 1 ? "node " : "nodes ";
  int left = std::popcount(nodes);
  for_each_node(nodes, [&](NodeId node) {
    --left;
    absl::StrAppend(&text, node.value, left > 1 ? ", " : left == 1 ? " and " : "");
  });
  return text;
}

}  // namespace ringroad::control
