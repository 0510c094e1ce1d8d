// Which change of the members is decided next, and that no run of changes costs the quorum.
#include "control/core/lifecycle/membership_policy.h"

#include <gtest/gtest.h>

#include <bit>

#include "control/core/leader_choice.h"
#include "dataplane/base/prng.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

using enum MembershipStep::Kind;
constexpr NodeId kFour{4}, kFive{5};
constexpr Nanos kMissingMax = seconds(600);

struct Case {
  const char* what;
  MembershipFacts facts;
  MembershipStep at_once, later;  // and when all has been so for kMissingMax
};

MembershipFacts automatic(MembershipFacts facts, Nanos missing_max = kMissingMax) {
  facts.leader = kOne;
  facts.may_vote = kEveryNode;
  facts.is_automatic = true;
  facts.missing_max = missing_max;
  return facts;
}

TEST(MembershipPolicy, OnlyPromotesThoseWhoLeaveItTheChoiceUnlessMembershipIsAutomatic) {
  const std::uint64_t living = bits({kOne, kTwo, kThree, kFive});
  MembershipFacts facts{.leader = kOne,
                        .voters = bits({kOne}),
                        .learners = bits({kTwo, kThree, kFour}),
                        .living = living,
                        .caught_up = living,
                        .candidates = living};
  MembershipPolicy policy;
  EXPECT_EQ(policy.look(facts, kStart), MembershipStep{});
  EXPECT_EQ(policy.look(facts, kStart + seconds(9'000)), MembershipStep{});
  facts.may_vote = facts.learners;
  EXPECT_EQ(policy.look(facts, kStart + seconds(9'001)), (MembershipStep{kPromote, kTwo}));
}

TEST(MembershipPolicy, DecidesOneStep) {
  const std::uint64_t three = bits({kOne, kTwo, kThree});
  const std::uint64_t two = bits({kOne, kTwo});
  const Case cases[] = {
      {"all is well", {.voters = three, .living = three, .candidates = three}, {}, {}},
      {"a new node",
       {.voters = three, .living = three, .candidates = three | bits({kFour, kFive})},
       {kAddLearner, kFour},
       {kAddLearner, kFour}},
      {"a fourth voter would survive no further failure",
       {.voters = three,
        .learners = bits({kFour, kFive}),
        .living = three | bits({kFour, kFive}),
        .caught_up = bits({kFour})},
       {},
       {}},
      {"a learner that takes the place of a voter",
       {.voters = three,
        .learners = bits({kFour}),
        .living = three | bits({kFour}),
        .caught_up = bits({kFour}),
        .leaving = bits({kThree})},
       {kPromote, kFour},
       {kPromote, kFour}},
      {"seven voters are enough",
       {.voters = 0x7f, .learners = 0x180, .living = 0x1ff, .caught_up = 0x180},
       {},
       {}},
      {"a learner that has caught up, and a new node",
       {.voters = two,
        .learners = bits({kFour}),
        .living = two | bits({kFour}),
        .caught_up = bits({kFour}),
        .candidates = bits({kFive})},
       {kPromote, kFour},
       {kPromote, kFour}},
      {"a learner that lacks entries",
       {.voters = three, .learners = bits({kFour}), .living = three | bits({kFour})},
       {},
       {}},
      {"a learner that had caught up, and is gone",
       {.voters = three, .learners = bits({kFour}), .living = three, .caught_up = bits({kFour})},
       {},
       {kRemove, kFour}},
      {"a voter that is missing", {.voters = three, .living = two}, {}, {kRemove, kThree}},
      {"a voter that others reach", {.voters = three, .living = two, .seen = three}, {}, {}},
      {"no quorum", {.voters = three, .living = bits({kOne}), .candidates = bits({kFour})}, {}, {}},
      {"a change under way",
       {.voters = three, .is_joint = true, .living = three, .candidates = bits({kFour})},
       {},
       {}},
      {"a leader that does not hear itself",
       {.voters = three, .living = bits({kTwo, kThree})},
       {},
       {}},
      {"nobody votes", {.candidates = three}, {}, {}},
  };
  for (Case one : cases) {
    one.facts = automatic(one.facts);
    MembershipPolicy policy;
    EXPECT_EQ(policy.look(one.facts, kStart), one.at_once) << one.what;
    EXPECT_EQ(policy.look(one.facts, kStart + kMissingMax), one.later) << one.what;
  }
}

TEST(MembershipPolicy, AChangeThatIsRefusedAgainLetsOthersPass) {
  MembershipPolicy policy;
  const MembershipFacts facts = automatic({.voters = bits({kOne, kTwo}),
                                           .learners = bits({kFour}),
                                           .living = bits({kOne, kTwo, kFour}),
                                           .caught_up = bits({kFour}),
                                           .candidates = bits({kFive})});
  Nanos now = kStart;
  for (const NodeId node : {kFour, kFour, kFive, kFive, kFour}) {
    now = now + seconds(30);
    EXPECT_EQ(policy.look(facts, now).node, node);
  }
}

TEST(MembershipPolicy, WaitsUntilTheLastChangeIsSeenOrGivenUp) {
  MembershipPolicy policy;
  const std::uint64_t all = bits({kOne, kTwo, kThree});
  MembershipFacts facts = automatic({.voters = bits({kOne}), .living = all, .candidates = all});
  EXPECT_EQ(policy.look(facts, kStart), (MembershipStep{kAddLearner, kTwo}));
  EXPECT_EQ(policy.look(facts, kStart + seconds(4)), MembershipStep{});
  EXPECT_EQ(policy.look(facts, kStart + seconds(5)), (MembershipStep{kAddLearner, kTwo}));
  facts.learners = bits({kTwo});
  EXPECT_EQ(policy.look(facts, kStart + seconds(6)), (MembershipStep{kAddLearner, kThree}));
}

TEST(MembershipPolicy, CountsAnewWhenAMemberWasBackOrAnotherNodeLed) {
  MembershipPolicy policy;
  const std::uint64_t all = bits({kOne, kTwo, kThree});
  const MembershipFacts whole = automatic({.voters = all, .living = all});
  MembershipFacts broken = whole;
  broken.living = bits({kOne, kTwo});
  policy.look(broken, kStart);
  policy.look(whole, kStart + seconds(300));
  policy.look(broken, kStart + seconds(301));
  EXPECT_EQ(policy.look(broken, kStart + seconds(900)), MembershipStep{});
  policy.reset();
  EXPECT_EQ(policy.look(broken, kStart + seconds(901)), MembershipStep{});
  EXPECT_EQ(policy.look(broken, kStart + seconds(1'501)), (MembershipStep{kRemove, kThree}));
}

// Nodes come and go, and changes take effect late or never.
TEST(MembershipPolicy, KeepsAQuorumAndChangesOneMemberAtATime) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Prng prng(seed);
    MembershipPolicy policy;
    MembershipFacts facts = automatic({.voters = bits({kOne, kTwo, kThree})}, seconds(60));
    std::uint64_t present = 0xff;
    Nanos now = kStart;
    int steps = 0;
    for (int i = 0; i < 2'000; ++i, now = now + seconds(1)) {
      if (prng.below(30) == 0) present ^= std::uint64_t{1} << (1 + prng.below(7));
      const std::uint64_t members = facts.voters | facts.learners;
      facts.living = present & members;
      facts.candidates = present;
      facts.caught_up = prng.below(3) == 0 ? facts.learners : 0;
      const MembershipStep step = policy.look(facts, now);
      if (step.kind == kNone) continue;
      ++steps;
      const std::uint64_t bit = node_bit(step.node);
      MembershipFacts after = facts;
      if (step.kind == kAddLearner) after.learners |= bit;
      if (step.kind == kPromote) after.voters |= bit;
      if (step.kind != kAddLearner) after.learners &= ~bit;
      if (step.kind == kRemove) after.voters &= ~bit;
      ASSERT_TRUE(has_living_quorum(facts.voters, present)) << "seed " << seed;
      ASSERT_TRUE(has_living_quorum(after.voters, present)) << "seed " << seed;
      ASSERT_NE(after.voters & node_bit(kOne), 0u) << "seed " << seed;
      ASSERT_LE(std::popcount(after.voters ^ facts.voters), 1) << "seed " << seed;
      ASSERT_NE(std::pair(after.voters, after.learners), std::pair(facts.voters, facts.learners));
      if (prng.below(4) != 0) facts = after;
    }
    EXPECT_GT(steps, 10) << "seed " << seed;
  }
}

// ---- who should lead ----

class LeaderChoice : public testing::Test {
 protected:
  LeaderChoice() : table_(kOne, std::array{kTwo, kThree}, kStart) {
    table_.on_links(bits({kTwo, kThree}), {}, kStart);
    tell(kOne, ConsensusPart::kLeader, 0);
    tell(kTwo, ConsensusPart::kFollower, 0);
    tell(kThree, ConsensusPart::kFollower, 0);
  }
  void tell(NodeId node, ConsensusPart part, std::uint16_t problems) {
    Summary summary = told(node, bits({kOne, kTwo, kThree}) & ~node_bit(node));
    summary.consensus = part;
    summary.problems = problems;
    control::tell(table_, summary, now_);
  }

  Nanos now_ = kStart + kLeaderLinkUp;
  NodeTable table_;
};

TEST_F(LeaderChoice, IsAHealthyVoterOfThePreferredZone) {
  EXPECT_EQ(better_leader(table_, bits({kTwo, kThree}), now_), kTwo);
  tell(kTwo, ConsensusPart::kFollower, kProblemNoRoom);
  EXPECT_EQ(better_leader(table_, bits({kTwo, kThree}), now_), kThree);
  tell(kThree, ConsensusPart::kLearner, 0);
  EXPECT_EQ(better_leader(table_, bits({kTwo, kThree}), now_), kNoNode);
}

TEST_F(LeaderChoice, IsNobodyWhoWouldHandOverAgain) {
  tell(kTwo, ConsensusPart::kDrained, 0);
  EXPECT_EQ(better_leader(table_, bits({kTwo}), now_), kNoNode);
  tell(kTwo, ConsensusPart::kFollower, kProblemDiskSlow);
  EXPECT_EQ(better_leader(table_, bits({kTwo}), now_), kNoNode);
  tell(kTwo, ConsensusPart::kFollower, kProblemBehind);
  EXPECT_EQ(better_leader(table_, bits({kTwo}), now_), kNoNode);
}

TEST(HandOverPace, GrowsWhileLeadershipDoesNotStay) {
  HandOverPace pace;
  Nanos now = kStart;
  std::vector<std::int64_t> pauses;
  for (int i = 0; i < 10; ++i) {
    EXPECT_TRUE(pace.is_due(now));
    pace.on_hand_over(now);
    const Nanos begun = now;
    while (!pace.is_due(now)) now = now + seconds(1);
    pauses.push_back((now - begun).count / seconds(1).count);
  }
  EXPECT_EQ(pauses,
            (std::vector<std::int64_t>{30, 60, 120, 240, 480, 960, 1'920, 3'600, 3'600, 3'600}));
  now = now + seconds(5 * 3'600);  // it stayed
  pace.on_hand_over(now);
  EXPECT_TRUE(pace.is_due(now + HandOverPace::kPauseFirst));
}

TEST_F(LeaderChoice, ChangesNothingWhereTheLeaderIsThereOrAnotherNodeLeads) {
  EXPECT_EQ(better_leader(table_, bits({kOne, kTwo}), now_), kNoNode);
  tell(kOne, ConsensusPart::kFollower, 0);
  EXPECT_EQ(better_leader(table_, bits({kTwo}), now_), kNoNode);
}

TEST_F(LeaderChoice, AsksNobodyWhoseLinkIsNewOrWhoTellsNothing) {
  EXPECT_EQ(better_leader(table_, bits({kTwo}), now_ - seconds(1)), kNoNode);
  EXPECT_EQ(better_leader(table_, bits({kTwo}), now_ + NodeTable::kFresh), kNoNode);
}

}  // namespace
}  // namespace ringroad::control
