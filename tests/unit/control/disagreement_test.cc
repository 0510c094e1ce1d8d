// Disagreements between nodes: each is one problem that names the odd node, its cause and the fix,
// and every node reports it from the gossiped records alone.
#include "control/core/disagreement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "control/core/problems.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::StartsWith;

// Three members, of which node 1 leads, and a node outside consensus.
class Disagreements : public testing::Test {
 protected:
  using Agreement = ConsensusCounts::Agreement;
  static constexpr NodeId kOutside{4};
  static constexpr std::array kAll = {kOne, kTwo, kThree, kOutside};
  static constexpr std::uint64_t kAllBits = 0b1111;
  static constexpr std::array<std::string_view, 2> kSettings = {"/size", "/rights"};

  struct Node {
    NodeTable table;
    NodeRecord record;
    DisagreementWatch watch;
    LocalFacts facts;
    bool is_silent = false;
  };

  Disagreements() {
    for (const NodeId id : kAll) {
      Node& node = nodes_.emplace(id, Node{.table = NodeTable(id, kAll, now_)}).first->second;
      node.table.on_links(kAllBits, {}, now_);
      node.facts.attached = true;
      node.record.summary = told(id, kAllBits);
      node.record.settings.values = {65'536, SettingValues::kDigest};
      if (id == kOutside) continue;
      node.record.summary->consensus =
          id == kOne ? ConsensusPart::kLeader : ConsensusPart::kFollower;
      node.record.history.id = 0xa1;
    }
    pass(1);
  }

  Node& at(NodeId id) { return nodes_.at(id); }
  NodeRecord& record(NodeId id) { return at(id).record; }

  // Each second, all records travel in their wire format.
  void pass(int ticks) {
    for (int i = 0; i < ticks; ++i) {
      now_ = now_ + seconds(1);
      for (auto& [id, node] : nodes_) {
        for (const auto& [from, sender] : nodes_) {
          if (sender.is_silent) continue;
          node.table.at(from).record = decode_record(from, encode(sender.record)).value();
          node.table.at(from).told = now_;
        }
        node.table.tick(now_);
        node.watch.tick(node.table, options_, now_);
        node.facts.disagreements = node.watch.found();
      }
    }
  }

  // The problems that `doctor` shows on the node.
  std::vector<std::string> texts_at(NodeId id) {
    std::vector<std::string> texts;
    for (const Problem& problem : find_problems(at(id).table, at(id).facts, now_)) {
      if (concerns(problem, id)) texts.push_back(problem.text);
    }
    return texts;
  }
  // Those of the next second, which all nodes must have.
  std::vector<std::string> texts_everywhere() {
    pass(1);
    for (const NodeId id : kAll) EXPECT_EQ(texts_at(id), texts_at(kOutside)) << id.value;
    return texts_at(kOutside);
  }

  Nanos now_ = kStart;
  DisagreementWatch::Options options_{.election_timeout = seconds(1), .settings = kSettings};
  std::map<NodeId, Node> nodes_;
};

TEST_F(Disagreements, AreNoneInAHealthyClusterWithAReleasedNodeAndANewMember) {
  record(kTwo) = {.summary = record(kTwo).summary};
  record(kThree).history.id = 0;
  pass(30);
  EXPECT_THAT(texts_everywhere(), IsEmpty());
}

TEST_F(Disagreements, NameAReleasedNodeOfAnotherHistoryOnceAndDoNotAdviseToAddIt) {
  record(kThree) = {.summary = record(kThree).summary};
  record(kOne).agreement = record(kTwo).agreement = Agreement{.of_other_history = bits({kThree})};
  at(kOne).facts.member_gaps.not_members = bits({kThree});
  EXPECT_THAT(texts_everywhere(),
              ElementsAre(AllOf(StartsWith("node 3: it has another history than nodes 1 and 2, "),
                                HasSubstr("the other side 00000000000000a1; fix: keep the side"))));
  EXPECT_EQ(at(kOutside).table.at(kOne).state, NodeState::kDegraded);
  EXPECT_EQ(foreign_nodes(at(kOne).watch.found(), kOne), bits({kThree}));
  EXPECT_EQ(foreign_nodes(at(kThree).watch.found(), kThree), bits({kOne, kTwo}));

  record(kOne).agreement = record(kTwo).agreement = std::nullopt;
  pass(1);
  EXPECT_THAT(texts_at(kOne), ElementsAre(HasSubstr("without membership on node 3")));
}

// A survivor was restored alone, and the old majority has come back.
TEST_F(Disagreements, FindAnotherHistoryByItsIdAndDoNotSideWithTheMajority) {
  record(kOne).history.id = 0xb2;
  EXPECT_THAT(texts_everywhere(),
              ElementsAre(AllOf(StartsWith("node 1: it has another history than nodes 2 and 3"),
                                HasSubstr("it has 00000000000000b2, and the other side 0000"),
                                HasSubstr("even if it is the smaller one"))));
  record(kTwo).history.id = 0xc3;
  EXPECT_EQ(texts_everywhere().size(), 2U) << "three histories";
}

TEST_F(Disagreements, BlameTheMemberWhoseStateDiffersFromTheMajority) {
  // Only the leader has compared so far.
  record(kOne).agreement = {.state_differs_from = bits({kTwo}), .state_equals = bits({kThree})};
  const auto blames_two = ElementsAre(
      AllOf(StartsWith("node 2: its replicated state differs from that of nodes 1 and 3; fix: "),
            HasSubstr("ringroad cluster remove 2 --keep-access")));
  EXPECT_THAT(texts_everywhere(), blames_two);
  record(kTwo).agreement = {.state_differs_from = bits({kOne, kThree})};
  record(kThree).agreement = {.state_differs_from = bits({kTwo}), .state_equals = bits({kOne})};
  EXPECT_THAT(texts_everywhere(), blames_two);
}

TEST_F(Disagreements, BlameNobodyWithoutAMajority) {
  const auto is_open = AllOf(HasSubstr("no majority shows"), Not(HasSubstr("cluster remove")));
  record(kOne).agreement = {.streams_differ_from = bits({kTwo})};
  EXPECT_THAT(texts_everywhere(),
              ElementsAre(AllOf(HasSubstr("copy of a stream differs from that of node"), is_open)));
  record(kOne).agreement = {.state_differs_from = bits({kTwo, kThree})};
  record(kTwo).agreement = {.state_differs_from = bits({kOne, kThree})};
  EXPECT_THAT(texts_everywhere(), ElementsAre(is_open, is_open)) << "three different states";
}

TEST_F(Disagreements, FindTwoLeadersOfAnyReleaseOnceBothClaimsHaveLasted) {
  for (const NodeId id : kAll) record(id) = {.summary = record(id).summary};
  pass(60);
  record(kTwo).summary->consensus = ConsensusPart::kLeader;
  at(kOne).facts.member_gaps.not_members = bits({kTwo, kThree});
  pass(7);
  EXPECT_THAT(texts_at(kOutside), IsEmpty()) << "the limit, and two election timeouts";
  EXPECT_THAT(texts_everywhere(),
              ElementsAre(StartsWith("node 1: the cluster has two leaders: nodes 1 and 2 lead")));
  record(kOne).summary->consensus = ConsensusPart::kFollower;
  pass(1);
  EXPECT_THAT(texts_at(kOutside), IsEmpty());
}

TEST_F(Disagreements, DoNotCountTheLastRecordOfADeadLeader) {
  options_.election_timeout = milliseconds(150);
  record(kTwo).summary->consensus = ConsensusPart::kLeader;
  pass(4);
  at(kOne).is_silent = true;
  for (int i = 0; i < 10; ++i) {
    pass(1);
    EXPECT_EQ(lasting_leaders(at(kOutside).watch.found()), 0U) << i;
  }
}

TEST_F(Disagreements, DoNotCountTurnsOfTheByzantineMode) {
  record(kTwo).summary->consensus = ConsensusPart::kLeader;
  record(kThree).history.is_byzantine = true;
  pass(30);
  EXPECT_THAT(texts_everywhere(), IsEmpty());
}

TEST_F(Disagreements, PassOnWhatOneReplicaFindsAboutLeaders) {
  record(kThree).agreement = {.lasting_leaders = bits({kOne, kThree})};
  EXPECT_THAT(texts_everywhere(), ElementsAre(HasSubstr("two leaders: nodes 1 and 3")));
}

TEST_F(Disagreements, ReportStalledCommitsOnceUnlessNobodyLeads) {
  record(kOne).agreement = {.commit_waits_for = seconds(6)};
  record(kThree).agreement = {.commit_waits_for = seconds(38)};
  record(kThree).summary->problems = kProblemBehind;
  pass(1);
  EXPECT_THAT(texts_at(kThree), IsEmpty()) << "its lag is reported instead";
  record(kThree).summary->problems = 0;
  pass(1);
  EXPECT_THAT(texts_at(kThree),
              ElementsAre(StartsWith("node 1: its writes do not commit (the same holds for node "
                                     "3): a test write has waited for 38 s; fix: ")));
  EXPECT_THAT(texts_at(kTwo), IsEmpty());
  EXPECT_EQ(find_problems(at(kTwo).table, at(kTwo).facts, now_).size(), 1U) << "cluster status";
  at(kThree).facts.leaderless_looks = 10;
  EXPECT_THAT(texts_at(kThree), ElementsAre(HasSubstr("nobody leads")));
  at(kThree).facts.awaits_history = true;
  EXPECT_THAT(texts_at(kThree), ElementsAre(HasSubstr("majority of the restored members")));
}

TEST_F(Disagreements, NameEachSettingWithItsValuesAndNodes) {
  record(kTwo).settings.values = {262'144, SettingValues::kDigest, 7};  // of a later release
  record(kThree).settings.values = {65'536, SettingValues::kDigest + 1, 8};
  record(kOutside).settings.values = {0, SettingValues::kDigest};
  EXPECT_THAT(
      texts_everywhere(),
      ElementsAre(StartsWith("node 2: /size differs between the nodes: 262144 on node 2; "
                             "65536 on nodes 1 and 3; fix: ringroad config set /size VALUE"),
                  StartsWith("node 3: /rights differs between the nodes: one value on node "
                             "3; another on nodes 1, 2 and 4; fix: ")));
  const Problem problem = find_problems(at(kOne).table, at(kOne).facts, now_).at(0);
  EXPECT_EQ(problem.severity, ProblemSeverity::kWarning);
  EXPECT_STREQ(problem.name(), "settings_differ");
  EXPECT_THAT(problem.next,
              ElementsAre("ringroad config show --node 2", "ringroad config show --node 1"));
}

TEST_F(Disagreements, GiveTheCauseOfAStopOnEveryNodeAndDoNotAdviseToAddThatNode) {
  record(kThree).summary->consensus = ConsensusPart::kStopped;
  at(kOne).facts.member_gaps.not_members = bits({kThree});
  at(kThree).facts.consensus_stopped = true;
  for (const auto& [cause, words] : {std::pair{StopCause::kDisk, "could not be read"},
                                     {StopCause::kNeedsUpgrade, "upgrade it"},
                                     {StopCause::kLostLog, "it had acknowledged"},
                                     {StopCause::kRolledBack, "rolled back or copied"},
                                     {StopCause{200}, "raft status"}}) {
    record(kThree).agreement = {.stop_cause = cause};
    at(kThree).facts.stop_cause = cause;
    pass(1);
    for (const NodeId id : kAll) {
      const std::vector<Problem> found = find_problems(at(id).table, at(id).facts, now_);
      ASSERT_EQ(found.size(), 1U);
      EXPECT_THAT(found[0].text,
                  AllOf(StartsWith("node 3: its consensus has stopped: "), HasSubstr(words)));
    }
  }
}

}  // namespace
}  // namespace ringroad::control
