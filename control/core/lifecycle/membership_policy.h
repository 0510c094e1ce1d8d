// Chooses the next change of Raft's members. Learners that have caught up become voters, so that
// their number is odd, up to kVotersMax. Where membership is automatic, a new node becomes a
// learner, and a member that is missing for too long is removed.
//
// Invariants: one change at a time, and none before the last one is seen in the configuration. A
// change is decided only if a majority of the voters lives, and still does after it.
//
// Pure. Masks have bit n-1 for node n (node_bit).
#pragma once

#include <array>
#include <cstdint>

#include "control/core/summary.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {

// As the leader knows it. Other nodes estimate `living`, and know nobody to be caught up.
struct MembershipFacts {
  NodeId leader;                           // this node
  std::uint64_t voters = 0, learners = 0;  // Raft's configuration
  bool is_joint = false;                   // a change is under way
  std::uint64_t living = 0;                // members that answer the leader, itself among them
  std::uint64_t seen = 0;                  // nodes that gossip knows to live
  std::uint64_t caught_up = 0;             // learners that lack few entries or none
  std::uint64_t candidates = 0;            // living nodes that run consensus, members or not
  std::uint64_t may_vote = 0;  // members that leave the choice of their role to the policy
  std::uint64_t leaving = 0;   // members that are about to be removed
  bool is_automatic = false;
  Nanos missing_max = seconds(1'800);  // then a member is removed, if membership is automatic
};

// More would make consensus slower.
inline constexpr int kVotersMax = 7;

// How many of the living learners should become voters.
int voters_missing(const MembershipFacts& facts);

struct MembershipStep {
  enum class Kind : std::uint8_t { kNone, kAddLearner, kPromote, kRemove };
  Kind kind = Kind::kNone;
  NodeId node;

  bool operator==(const MembershipStep&) const = default;
};

class MembershipPolicy {
 public:
  // For a change to be seen, until it is decided anew.
  static constexpr Nanos kPatience = seconds(5);

  // Often, while this node leads. A step that is returned is expected to be carried out.
  MembershipStep look(const MembershipFacts& facts, Nanos now);
  // It no longer leads: what it knows of missing members is forgotten.
  void reset();

 private:
  MembershipStep choose(const MembershipFacts& facts, std::uint64_t nodes, Nanos now) const;
  void note_missing(const MembershipFacts& facts, Nanos now);

  std::array<Nanos, kNodesMax + 1> missing_since_{};  // kNever: it is not missing
  std::uint64_t missing_ = 0;                         // who has a time there
  // The configuration in which the last step was taken, while that is still in force.
  bool is_waiting_ = false;
  std::uint64_t voters_before_ = 0, learners_before_ = 0;
  Nanos asked_;
  std::uint64_t tried_ = 0;  // nodes whose change was asked for twice in that configuration
  MembershipStep last_step_;
};

// A majority of `voters` is among `living`. False without voters.
bool has_living_quorum(std::uint64_t voters, std::uint64_t living);

}  // namespace ringroad::control
