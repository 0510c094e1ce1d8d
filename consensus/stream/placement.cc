#include "consensus/stream/placement.h"

#include <algorithm>
#include <utility>

#include "dataplane/base/prng.h"

namespace ringroad::stream {

namespace {

constexpr std::uint32_t kStreamsAtOnce = 1024;

std::uint64_t digest_of_zones(raft::NodeSet members, const machine::ClusterRecord& cluster) {
  std::uint64_t digest = 0, previous = 0;
  bool has_several = false;
  for (const NodeId id : members) {
    const std::uint64_t zone = cluster.members[id.value].zone;
    if (zone == 0) continue;
    has_several |= previous != 0 && zone != previous;
    previous = zone;
    digest = Prng(digest ^ zone).next() + id.value;
  }
  return has_several ? digest | 1 : 0;
}

}  // namespace

bool Placement::set_members(raft::NodeSet members, const machine::ClusterRecord& cluster) {
  const std::uint64_t zones_digest = digest_of_zones(members, cluster);
  if (members == members_ && zones_digest == zones_digest_) return false;
  members_ = members;
  zones_digest_ = zones_digest;
  zone_of_ = {};
  for (const NodeId id : members) {
    const std::uint64_t zone = cluster.members[id.value].zone;
    for (const NodeId other : members) {
      if (zone != 0 && zone == cluster.members[other.value].zone) zone_of_[id.value].insert(other);
    }
  }
  kept_ = {};
  forget();
  return true;
}

raft::NodeSet Placement::keepers(machine::StreamId stream, std::uint8_t copies) const {
  if (copies == 0 || copies >= members_.count()) return members_;
  std::array<std::pair<std::uint64_t, NodeId>, kNodesMax> ranks;
  auto end = ranks.begin();
  for (const NodeId id : members_) *end++ = {Prng(stream.value << 8 | id.value).next(), id};
  const bool spreads = zones_digest_ != 0 && copies > 1;
  std::partial_sort(ranks.begin(), spreads ? end : ranks.begin() + copies, end);
  raft::NodeSet chosen;
  for (auto at = ranks.begin(); spreads && at != end && chosen.count() < copies; ++at) {
    const raft::NodeSet zone = zone_of_[at->second.value];
    if (!zone.empty() && (zone & chosen).empty()) chosen.insert(at->second);
  }
  for (auto at = ranks.begin(); chosen.count() < copies; ++at) chosen.insert(at->second);
  return chosen;
}

void Placement::on_kept(NodeId peer, raft::Index index, raft::NodeSet members,
                        std::uint64_t zones_digest) {
  if (members == members_ && zones_digest == zones_digest_) kept_.at(peer.value) = index;
}

Placement::Ends Placement::take_sheddable(const machine::Streams& streams, raft::Index applied) {
  Ends sheddable;
  std::uint32_t count = 0;
  for (auto at = streams.map().lower_bound(round_at_); at != streams.map().end(); ++at) {
    const auto& [name, stream] = *at;
    if (++count > kStreamsAtOnce) {
      round_at_ = name;
      return sheddable;
    }
    const raft::NodeSet others = keepers(name, stream);
    if (others.contains(self_) || others.empty() || !members_.contains(self_)) continue;
    const Mark present{.last = stream.last, .index = applied};
    Mark mark = marks_.try_emplace(stream.id, present).first->second;
    bool is_kept = !mark.is_shed;
    // A peer that is ahead of this member may speak of other keepers.
    for (const NodeId id : others) {
      is_kept = is_kept && kept_[id.value] >= mark.index && kept_[id.value] <= applied;
    }
    if (is_kept) sheddable.emplace_back(stream.id, mark.last);
    mark.is_shed |= is_kept;
    next_marks_[stream.id] = mark.is_shed && mark.last != stream.last ? present : mark;
  }
  marks_ = std::exchange(next_marks_, {});
  round_at_ = {};
  return sheddable;
}

}  // namespace ringroad::stream
