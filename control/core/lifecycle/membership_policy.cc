// Promotions come first, so that a new voter is there before an old one is removed, and additions
// last: they are never urgent.
#include "control/core/lifecycle/membership_policy.h"

#include <algorithm>
#include <bit>

namespace ringroad::control {

bool has_living_quorum(std::uint64_t voters, std::uint64_t living) {
  return std::popcount(voters & living) * 2 > std::popcount(voters);
}

// An even number of voters survives no more failures than one less.
int voters_missing(const MembershipFacts& facts) {
  const int staying = std::popcount(facts.voters & ~facts.leaving);
  const int available = staying + std::popcount(facts.learners & facts.may_vote & facts.living);
  return available == 0 ? 0 : std::max(0, ((std::min(available, kVotersMax) - 1) | 1) - staying);
}

void MembershipPolicy::reset() {
  missing_ = 0;
  is_waiting_ = false;
}

// A node that only the leader does not reach is not missing.
void MembershipPolicy::note_missing(const MembershipFacts& facts, Nanos now) {
  const std::uint64_t missing = (facts.voters | facts.learners) & ~facts.living & ~facts.seen;
  for (std::uint64_t fresh = missing & ~missing_; fresh != 0; fresh &= fresh - 1) {
    missing_since_[lowest_node(fresh).value] = now;
  }
  missing_ = missing;
}

MembershipStep MembershipPolicy::look(const MembershipFacts& facts, Nanos now) {
  note_missing(facts, now);
  const bool is_as_before = facts.voters == voters_before_ && facts.learners == learners_before_;
  if (is_waiting_ && is_as_before && now - asked_ < kPatience) return {};
  is_waiting_ = false;
  // The streams may forbid a change for long. It must not keep the others waiting.
  if (!is_as_before || choose(facts, ~tried_, now).kind == MembershipStep::Kind::kNone) tried_ = 0;
  const MembershipStep step = choose(facts, ~tried_, now);
  if (step.kind == MembershipStep::Kind::kNone) return step;
  if (step == last_step_) tried_ |= node_bit(step.node);
  last_step_ = step;
  is_waiting_ = true;
  voters_before_ = facts.voters;
  learners_before_ = facts.learners;
  asked_ = now;
  return step;
}

MembershipStep MembershipPolicy::choose(const MembershipFacts& facts, std::uint64_t nodes,
                                        Nanos now) const {
  using enum MembershipStep::Kind;
  if (facts.is_joint || !has_living_quorum(facts.voters, facts.living)) return {};
  // Each of them keeps the quorum: one more voter that lives, or one less that does not.
  MembershipFacts of_ready = facts;
  of_ready.may_vote &= facts.caught_up;
  const std::uint64_t ready = nodes & facts.learners & of_ready.may_vote & facts.living;
  if (ready != 0 && voters_missing(of_ready) > 0) return {kPromote, lowest_node(ready)};
  if (!facts.is_automatic) return {};
  for (std::uint64_t left = nodes & missing_ & ~node_bit(facts.leader); left != 0;
       left &= left - 1) {
    const NodeId node = lowest_node(left);
    if (now - missing_since_[node.value] >= facts.missing_max) return {kRemove, node};
  }
  const std::uint64_t outside = nodes & facts.candidates & ~facts.voters & ~facts.learners;
  return outside == 0 ? MembershipStep{} : MembershipStep{kAddLearner, lowest_node(outside)};
}

}  // namespace ringroad::control
