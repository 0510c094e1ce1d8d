#include "control/core/leader_choice.h"

#include <algorithm>
#include <bit>

namespace ringroad::control {
namespace {

constexpr std::uint16_t kUnfitToLead = kProblemPortDown | kProblemBuffersLow | kProblemNoRoom |
                                       kProblemLoss | kProblemBehind | kProblemDiskSlow;

}  // namespace

NodeId better_leader(const NodeTable& table, std::uint64_t preferred, Nanos now) {
  const NodeEntry* self = table.find(table.self());
  const bool leads =
      self->is_fresh(now) && self->record.summary->consensus == ConsensusPart::kLeader;
  if (!leads || (preferred & node_bit(table.self())) != 0) return kNoNode;
  NodeId best = kNoNode;
  int most = 0;
  for (const NodeEntry& node : table.nodes()) {
    const bool is_there = (preferred & node_bit(node.node)) != 0 && node.link_up &&
                          now - node.link_since >= kLeaderLinkUp && node.is_fresh(now);
    if (!is_there || node.record.summary->consensus != ConsensusPart::kFollower) continue;
    if ((node.record.summary->problems & kUnfitToLead) != 0 || node.record.agreement) continue;
    if (node.record.lost_files != LostFiles::kNone) continue;
    const int links = std::popcount(node.record.summary->links_up);
    if (links <= most) continue;
    most = links;
    best = node.node;
  }
  return best;
}

// It has settled if it stayed away for much longer than the last pause.
void HandOverPace::on_hand_over(Nanos now) {
  const bool has_settled = now - last_ > pause_ * 4;
  pause_ = has_settled ? kPauseFirst : std::min(pause_ * 2, kPauseMax);
  last_ = now;
}

}  // namespace ringroad::control
