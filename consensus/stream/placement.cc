#include "consensus/stream/placement.h"

#include <algorithm>

#include "dataplane/base/prng.h"

namespace ringroad::stream {

bool Placement::set_members(raft::NodeSet members) {
  if (members == members_) return false;
  members_ = members;
  kept_ = {};
  forget();
  return true;
}

raft::NodeSet Placement::keepers(machine::StreamId stream, std::uint8_t copies) const {
  if (copies == 0 || copies >= members_.count()) return members_;
  std::array<std::pair<std::uint64_t, NodeId>, kNodesMax> ranks;
  auto end = ranks.begin();
  for (const NodeId id : members_) *end++ = {Prng(stream.value << 8 | id.value).next(), id};
  std::nth_element(ranks.begin(), ranks.begin() + copies, end);
  raft::NodeSet first;
  for (const auto& [rank, id] : std::span(ranks).first(copies)) first.insert(id);
  return first;
}

void Placement::on_kept(NodeId peer, raft::Index index, raft::NodeSet members) {
  if (members == members_) kept_.at(peer.value) = index;
}

Placement::Ends Placement::take_sheddable(const machine::Streams& streams, raft::Index applied) {
  Ends sheddable;
  absl::btree_map<machine::StreamId, Mark> marks;
  for (const auto& [name, stream] : streams.map()) {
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
    marks[stream.id] = mark.is_shed && mark.last != stream.last ? present : mark;
  }
  marks_.swap(marks);
  return sheddable;
}

}  // namespace ringroad::stream
