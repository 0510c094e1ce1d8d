#include "control/core/node_table.h"

#include <algorithm>
#include <bit>

#include "dataplane/base/check.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {
namespace {

constexpr Nanos kForgottenAfter = seconds(3'600);

bool has_trouble(const Summary& summary) {
  return summary.problems != 0 || summary.links_waiting != 0 ||
         summary.consensus == ConsensusPart::kStopped ||
         std::popcount(summary.links_up) < summary.links_configured;
}

}  // namespace

const char* node_state_name(NodeState state) {
  constexpr const char* kNames[] = {"up", "degraded", "down", "unknown"};
  return kNames[static_cast<std::size_t>(state)];
}

const char* member_state_name(MemberState state) {
  constexpr const char* kNames[] = {"alive", "suspect", "failed", "left"};
  return kNames[static_cast<std::size_t>(state)];
}

bool NodeEntry::is_listed(Nanos now) const {
  return lives() || (member && now - member_since < kForgottenAfter);
}

bool NodeEntry::is_fresh(Nanos now) const {
  return record.summary && now - told < NodeTable::kFresh;
}

ConsensusTrouble NodeEntry::trouble_at(Nanos now) const {
  ConsensusTrouble known = is_fresh(now) && record.trouble ? *record.trouble : ConsensusTrouble{};
  known.problems = record.summary ? record.summary->problems & kConsensusProblems : 0;
  return known;
}

NodeTable::NodeTable(NodeId self, std::span<const NodeId> peers, Nanos now)
    : self_(self), entries_(kNodesMax) {
  RR_CHECK(self.value >= 1 && self.value <= kNodesMax);
  for_each_node(kEveryNode, [this](NodeId node) { at(node).node = node; });
  set_peers(peers, now);
}

void NodeTable::set_peers(std::span<const NodeId> peers, Nanos now) {
  for (NodeEntry& entry : entries_) {
    const bool is_configured = entry.node == self_ || std::ranges::count(peers, entry.node) > 0;
    if (is_configured == entry.is_configured) continue;
    entry.is_configured = is_configured;
    entry.state = NodeState::kUnknown;
    entry.link_up = false;
    entry.since = entry.link_since = entry.as_is_since = now;
  }
}

void NodeTable::on_links(std::optional<std::uint64_t> links_up, std::span<const LinkTime> times,
                         Nanos now) {
  has_dataplane_ = links_up.has_value();
  for (NodeEntry& entry : entries_) {
    if (!entry.is_configured) continue;
    const bool up =
        entry.node == self_ ? has_dataplane_ : has_node(links_up.value_or(0), entry.node);
    if (up != entry.link_up) entry.link_since = entry.as_is_since = now;
    entry.link_up = up;
    const auto time = std::ranges::find(times, entry.node, &LinkTime::node);
    if (time != times.end()) entry.as_is_since = std::min(time->since, now);
  }
}

NodeState NodeTable::state_of(const NodeEntry& entry, Nanos now) const {
  if (!has_dataplane_) return entry.node == self_ ? NodeState::kDown : NodeState::kUnknown;
  if (!entry.link_up) {
    return witness(entry.node, self_, now) != kNoNode ? NodeState::kDegraded : NodeState::kDown;
  }
  if (!entry.is_fresh(now)) return NodeState::kUnknown;
  const NodeRecord& record = entry.record;
  return has_trouble(*record.summary) || record.streams.states != 0 || record.agreement ||
                 record.lost_files != LostFiles::kNone
             ? NodeState::kDegraded
             : NodeState::kUp;
}

// A link that is down is so since it went down, whatever else we have learnt since. A node that we
// did not know, and find up, has been up as long as its link. For all other states, the time counts
// from when we saw them.
Nanos NodeTable::begin_of(NodeState state, const NodeEntry& entry, Nanos now) const {
  const bool is_cut = has_dataplane_ && !entry.link_up;
  const bool is_found_up = state == NodeState::kUp && entry.state == NodeState::kUnknown;
  return is_cut || is_found_up ? std::min(entry.as_is_since, now) : now;
}

void NodeTable::tick(Nanos now) {
  for (NodeEntry& entry : entries_) {
    if (!entry.is_configured) continue;
    const NodeState state = state_of(entry, now);
    if (state != entry.state) entry.since = begin_of(state, entry, now);
    entry.state = state;
  }
}

const NodeEntry* NodeTable::find(NodeId node) const {
  const bool is_id = node.value >= 1 && node.value <= kNodesMax;
  return is_id && at(node).is_configured ? &at(node) : nullptr;
}

std::uint64_t NodeTable::members_in(MemberState state) const {
  return mask_of([state](const NodeEntry& entry) { return entry.member == state; });
}

std::uint64_t NodeTable::gone_for(Nanos age, Nanos now) const {
  return mask_of([&](const NodeEntry& entry) {
    return entry.member && !entry.lives() && now - entry.member_since >= age;
  });
}

std::uint64_t NodeTable::voters() const {
  std::uint64_t voters = 0, unknown = 0;
  for (const NodeEntry& entry : nodes()) {
    if (!entry.record.summary) {
      unknown |= node_bit(entry.node);
      continue;
    }
    const ConsensusPart part = entry.record.summary->consensus;
    const bool votes = part != ConsensusPart::kNone && part != ConsensusPart::kLearner;
    if (votes) voters |= node_bit(entry.node);
  }
  return voters == 0 ? 0 : voters | unknown;
}

std::uint64_t NodeTable::stopped() const {
  return mask_of([](const NodeEntry& entry) {
    return entry.record.summary && entry.record.summary->consensus == ConsensusPart::kStopped;
  });
}

NodeId NodeTable::witness(NodeId node, NodeId besides, Nanos now) const {
  for (const NodeEntry& entry : nodes()) {
    if (entry.node == node || entry.node == besides || !entry.is_fresh(now)) continue;
    if (has_node(entry.record.summary->links_up, node)) return entry.node;
  }
  return kNoNode;
}

}  // namespace ringroad::control
