#include "consensus/stream/placement.h"

#include <algorithm>
#include <charconv>

#include "dataplane/base/prng.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::stream {

machine::StreamId home_of(machine::Bytes name, machine::StreamId own) {
  const std::string_view text = text_in(name);
  if (!text.starts_with(machine::kPiecesPrefix)) return own;
  const std::string_view digits = text.substr(machine::kPiecesPrefix.size(), 16);
  std::from_chars(digits.data(), digits.data() + digits.size(), own.value, 16);
  return own;
}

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

Loss Placement::loss_without(NodeId member, const machine::Streams& streams, bool is_whole) const {
  raft::NodeSet whole;
  for (const NodeId id : members_) {
    const bool has_told = placed_at_ && kept_[id.value] >= *placed_at_;
    if (id == self_ ? is_whole : has_told) whole.insert(id);
  }
  Loss loss = Loss::kNone;
  for (const auto& [name, stream] : streams.map()) {
    if (stream.keep.copies == 0 || stream.first > stream.last) continue;
    raft::NodeSet others = keepers(home_of(name.bytes(), stream.id), stream.keep.copies);
    others.erase(member);
    if (others.empty()) return Loss::kCertain;
    if ((others & whole).empty()) loss = Loss::kPossible;
  }
  return loss;
}

Placement::Ends Placement::take_sheddable(const machine::Streams& streams, raft::Index applied) {
  Ends sheddable;
  absl::btree_map<machine::StreamId, Mark> marks;
  for (const auto& [name, stream] : streams.map()) {
    const raft::NodeSet others = keepers(home_of(name.bytes(), stream.id), stream.keep.copies);
    if (others.contains(self_) || others.empty() || !members_.contains(self_)) continue;
    const Mark present{.last = stream.last, .index = applied};
    Mark mark = marks_.try_emplace(stream.id, present).first->second;
    bool is_kept = !mark.is_shed;
    for (const NodeId id : others) is_kept = is_kept && kept_[id.value] >= mark.index;
    if (is_kept) sheddable.emplace_back(stream.id, mark.last);
    mark.is_shed |= is_kept;
    marks[stream.id] = mark.is_shed && mark.last != stream.last ? present : mark;
  }
  marks_.swap(marks);
  return sheddable;
}

}  // namespace ringroad::stream
