// Whether node 1 may stop, in a cluster whose nodes 1 to 3 are members and whose node 4 is none.
#include "control/core/lifecycle/verdict.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <set>

#include "control/core/problems.h"
#include "summaries.h"
#include "tests/source_file.h"

namespace ringroad::control {
namespace {

class Verdicts : public testing::Test {
 protected:
  static constexpr NodeId kOutsider{4};

  Verdicts() {
    facts_.attached = facts_.runs_consensus = true;
    facts_.members = 0b111;
    for_each_node(0b1111, [this](NodeId node) {
      if (node != kOne) facts_.links.push_back({.peer = node, .up = true, .since = kStart});
      Summary summary = told(node, 0b1111 & ~node_bit(node));
      if (node != kOutsider) summary.consensus = ConsensusPart::kFollower;
      tell(table_, summary, now_);
      record(node).unsynced = "";
    });
    table_.on_links(0b1110, {}, kStart);
  }

  NodeRecord& record(NodeId node) { return table_.at(node).record; }
  void take_down(NodeId node) {
    facts_.links.at(node.value - 2u).up = false;
    table_.on_links(table_.mask_of(&NodeEntry::link_up) & ~node_bit(node), {}, now_);
    for_each_node(0b1111, [&](NodeId each) { record(each).summary->links_up &= ~node_bit(node); });
  }
  HealthVerdict verdict() {
    table_.tick(now_);
    return judge_health(find_all_problems(table_, facts_, now_), kOne, facts_.members);
  }
  bool obstacle_has(std::string_view words) { return verdict().stop_obstacle.contains(words); }

  Nanos now_ = kStart + seconds(38);
  NodeTable table_{kOne, std::array{kTwo, kThree, kOutsider}, kStart};
  LocalFacts facts_;
};

TEST_F(Verdicts, AreEmptyInAHealthyCluster) {
  const HealthVerdict found = verdict();
  EXPECT_EQ(found.unready + found.unsynced + found.stop_obstacle + found.drain_obstacle, "");
  EXPECT_TRUE(found.warnings.empty() && found.kinds.none());
}

TEST_F(Verdicts, BlockAStopForAMemberThatIsDownButNotForAnotherNode) {
  take_down(kOutsider);
  EXPECT_EQ(verdict().stop_obstacle, "");
  take_down(kThree);
  EXPECT_TRUE(obstacle_has("node 3: down for"));
  EXPECT_EQ(verdict().unready + verdict().unsynced + verdict().drain_obstacle, "");
  facts_.required_peers = bits({kThree});
  EXPECT_EQ(verdict().unready, "node 1: the link to node 3 is down");
  facts_.members = bits({kTwo, kThree});
  EXPECT_EQ(verdict().stop_obstacle, "") << "node 1 was removed";
}

TEST_F(Verdicts, BlockAStopForAMemberThatThisNodeDoesNotKnow) {
  facts_.members |= node_bit(NodeId{9});
  EXPECT_TRUE(obstacle_has("member 9 is unreachable"));
}

TEST_F(Verdicts, BlockAStopWhileAMemberGossipsThatItIsNotInSync) {
  record(kOutsider).unsynced = "lagging";
  EXPECT_EQ(verdict().stop_obstacle, "");
  record(kTwo).unsynced = "of_a_later_release";
  record(kTwo) = decode_record(kTwo, encode(record(kTwo))).value();
  EXPECT_EQ(verdict().stop_obstacle, "node 1: member 2 is not in sync: of_a_later_release");
  EXPECT_TRUE(find_problems(table_, facts_, now_).empty()) << "status does not flicker";
  record(kTwo).unsynced = "";
  EXPECT_EQ(decode_record(kTwo, encode(record(kTwo))).value().unsynced, "");
}

TEST_F(Verdicts, BelieveNoRecordFromBeforeAMembersRestart) {
  now_ = now_ + seconds(1);
  table_.on_links(0b1110, std::array{LinkTime{kTwo, now_}}, now_);
  EXPECT_TRUE(obstacle_has("member 2 has not reported yet"));
  table_.at(kTwo).told = now_;
  EXPECT_EQ(verdict().stop_obstacle, "");
  record(kTwo).summary->consensus = ConsensusPart::kNone;
  EXPECT_TRUE(obstacle_has("member 2 runs no consensus"));
}

TEST_F(Verdicts, JudgeAMemberOfThePreviousReleaseByWhatItReports) {
  record(kTwo).unsynced.reset();
  EXPECT_EQ(verdict().stop_obstacle, "");
  record(kTwo).trouble = ConsensusTrouble{.arriving_bytes_total = 9};
  EXPECT_TRUE(obstacle_has("snapshot"));
  record(kTwo).trouble.reset();
  record(kTwo).summary->problems = kProblemBehind;
  EXPECT_TRUE(obstacle_has("node 2: it has lacked entries"));
}

TEST_F(Verdicts, LetANodeStopDespiteItsOwnLagAndProblemsThatAStopDoesNotWorsen) {
  facts_.lags = facts_.checks_streams = facts_.consensus_wants_room = facts_.unread = true;
  facts_.gaps.restarts["ringroad-control"] = {"/metrics/listen"};
  facts_.tables[0] = {9, 9};
  record(kTwo).summary->problems = kProblemCertificate | kProblemSlowReader | kProblemPortDown;
  record(kThree).silent_paths = bits({kTwo});
  EXPECT_EQ(verdict().unsynced_kind, ProblemKind::kNoRoom);
  EXPECT_TRUE(verdict().is_halted);
  EXPECT_EQ(verdict().stop_obstacle, "");
}

TEST_F(Verdicts, KeepANodeThatMayHaveTheLastCopyFromStoppingAndDraining) {
  facts_.lost_files = LostFiles::kSegment;
  EXPECT_TRUE(obstacle_has("cluster backup"));
  EXPECT_EQ(verdict().drain_obstacle, verdict().stop_obstacle);
  facts_.lost_files = LostFiles::kNone;
  record(kTwo).streams.set(StreamState::kChecking);
  EXPECT_TRUE(verdict().is_drain_delayed);
  facts_.streams.keepers_away = bits({kTwo, kThree});
  EXPECT_TRUE(verdict().drain_obstacle.contains("last copy"));
  EXPECT_FALSE(verdict().is_drain_delayed);
}

TEST_F(Verdicts, BlockAStopWhileCommitsStall) {
  facts_.disagreements = {{.kind = ProblemKind::kCommitStalled, .nodes = 0b111, .text = "stalled"}};
  EXPECT_TRUE(obstacle_has("stalled"));
}

TEST_F(Verdicts, KeepPrivateTextsOutOfTheWarningsThatHttpServes) {
  facts_.record_fault = "cannot write /secret/record";
  facts_.certificate.warnings = {"a list is too long"};
  EXPECT_EQ(verdict().warnings,
            (std::vector<std::string>{"node 1: record_fault; next: ringroad cluster status",
                                      "node 1: trust; next: ringroad cluster status"}));
  EXPECT_EQ(find_problems(table_, facts_, now_).at(0).text, "node 1: cannot write /secret/record");
  EXPECT_EQ(verdict().unready + verdict().unsynced + verdict().stop_obstacle, "");
}

TEST_F(Verdicts, CountATableThatOnlyPausesDeliveryAsNearlyFull) {
  facts_.tables[static_cast<std::size_t>(StateTable::kRunningJobs)] = {9, 9};
  EXPECT_TRUE(verdict().has(ProblemKind::kTableNearlyFull));
  EXPECT_FALSE(verdict().has(ProblemKind::kTableFull));
}

TEST(ProblemRules, HaveUniqueNamesThatGossipCanCarry) {
  std::set<std::string> names;
  for (const ProblemRule& rule : problem_rules()) {
    EXPECT_TRUE(is_label(rule.name) && names.insert(rule.name).second) << rule.name;
  }
}

std::string text_of_file(const char* path) {
  std::ifstream file(source_file(path));
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST(ProblemRules, AreInTheManualWithTheirFlags) {
  const std::string page = text_of_file("tools/manual/troubleshooting.md");
  const std::size_t table = page.find("| name | flags |");
  for (const ProblemRule& rule : problem_rules()) {
    SCOPED_TRACE(rule.name);
    const std::string name = std::string("`") + rule.name + "`";
    const std::size_t at = page.find(name, table);
    ASSERT_NE(at, std::string::npos);
    const std::size_t cell = page.find('|', at) + 1;
    const std::string flags = page.substr(cell, page.find('|', cell) - cell);
    EXPECT_EQ(flags.contains("unready"), rule.has(ProblemRule::kUnready));
    EXPECT_EQ(flags.contains("unsynced"), rule.has(ProblemRule::kUnsynced));
    EXPECT_EQ(flags.contains("blocks_stop"), blocks_stop(rule.name));
    EXPECT_EQ(page.substr(at).starts_with(name + "†"), rule.has(ProblemRule::kUnlisted));
  }
}

TEST(ProblemRules, SayWhichProblemsHaveAnAlert) {
  const std::string alerts = text_of_file("tools/monitoring/alerts.py");
  for (const ProblemRule& rule : problem_rules()) {
    EXPECT_EQ(alerts.contains(std::string("\"") + rule.name + "\""), rule.has(ProblemRule::kAlerts))
        << rule.name;
  }
}

TEST(ProblemRules, LetAnUnknownProblemBlockAStop) {
  for (const char* name : {"unheard_of", "files_lost", "state_differs", "member_absent"}) {
    EXPECT_TRUE(blocks_stop(name)) << name;
  }
  for (const char* name : {"settings_differ", "restart_needed", "no_issuer", "clock_differs",
                           "path_silent", "table_full", "table_nearly_full"}) {
    EXPECT_FALSE(blocks_stop(name)) << name;
  }
}

}  // namespace
}  // namespace ringroad::control
