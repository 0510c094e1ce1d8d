// The changes that the leader's control process makes by itself, and the failures that the zones of
// a configuration do not survive.
#include "control/cluster/membership_manager.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "control/state/zones.h"
#include "dataplane/system/clock.h"
#include "spdlog/sinks/null_sink.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr NodeId kFour{4};

// Takes note of all changes.
class FakeMethods final : public RpcHandler {
 public:
  asio::awaitable<RpcResult> call(std::string method, Json params,
                                  std::shared_ptr<RpcClient> client) override {
    EXPECT_EQ(client->who(), "ringroad-control");
    changes.push_back(method + " " + params["node_id"].dump());
    co_return Json::object();
  }

  std::vector<std::string> changes;
};

Json member(int node, bool votes, std::uint64_t match, bool active) {
  return {{"node_id", node}, {"votes", votes}, {"match_index", match}, {"active", active}};
}

class MembershipManagerTest : public testing::Test {
 protected:
  MembershipManagerTest() {
    config_.local_node.node_id = kOne;
    config_.local_node.zone = "az-1";
    for (const NodeId node : {kTwo, kThree, kFour}) {
      PeerConfig peer;
      peer.node_id = node;
      peer.zone = "az-" + std::to_string(node.value);
      config_.cluster_nodes.push_back(peer);
    }
    status_ = {{"role", "leader"},
               {"voters", {1, 2, 3}},
               {"learners", Json::array()},
               {"joint", false},
               {"last_index", 5'000},
               {"members",
                {member(1, true, 5'000, true), member(2, true, 5'000, true),
                 member(3, true, 5'000, true)}}};
  }

  // A minute later, with all nodes up and this one leading.
  void start() {
    state_ = std::make_unique<NodeModel>(config_, begun_);
    membership_manager_ =
        std::make_unique<MembershipManager>(loop_, methods_, *state_, log_, begun_);
    state_->on_attached(begun_);
    pass(seconds(0));
    pass(seconds(60));
  }
  void pass(Nanos time) {
    now_ = now_ + time;
    NodeReport& report = *report_;
    report.time = now_;
    report.port_count = 1;
    report.ports[0].is_up = true;
    report.consensus.is_here = report.consensus.is_leader = report.consensus.is_voter = true;
    report.consensus.leader = kOne;
    report.link_count = 3;
    for (std::size_t i = 0; i < 3; ++i) {
      report.links[i].peer = config_.cluster_nodes[i].node_id;
      report.links[i].state = LinkState::kUp;
    }
    state_->on_reports(report, *applications_, now_);
    for (const PeerConfig& peer : config_.cluster_nodes) {
      Summary summary = told(peer.node_id, bits({kOne}));
      summary.consensus =
          peer.node_id == kFour ? ConsensusPart::kLearner : ConsensusPart::kFollower;
      tell(state_->table(), summary, now_);
    }
    state_->tick(now_);
    membership_manager_->tick(membership_facts(status_, *state_, now_), now_);
    loop_.restart();
    loop_.run();
  }

  const Nanos begun_ = monotonic_now() - seconds(60);
  Nanos now_ = begun_;
  NodeConfig config_;
  asio::io_context loop_{1};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  FakeMethods methods_;
  Json status_;  // of raft.status
  std::unique_ptr<NodeReport> report_ = std::make_unique<NodeReport>();
  std::unique_ptr<host::ApplicationsReport> applications_ =
      std::make_unique<host::ApplicationsReport>();
  std::unique_ptr<NodeModel> state_;
  std::unique_ptr<MembershipManager> membership_manager_;
};

using Changes = std::vector<std::string>;

TEST_F(MembershipManagerTest, ChangesNothingUnlessConfiguredToAndNamesWhoIsNoMember) {
  start();
  EXPECT_EQ(methods_.changes, Changes{});
  EXPECT_EQ(state_->known().member_gaps.not_members, bits({kFour}));
  EXPECT_EQ(state_->known().member_gaps.not_known, 0u);
  const std::vector<Problem> problems = find_problems(state_->table(), state_->local_facts(), now_);
  EXPECT_TRUE(std::ranges::any_of(problems, [](const Problem& problem) {
    return problem.text == "node 1: consensus runs without membership on node 4" &&
           problem.next[0] == "ringroad cluster add 4";
  }));
}

TEST_F(MembershipManagerTest, NamesMembersThatGossipHasMissedForLong) {
  start();
  for (const NodeId node : {kTwo, kThree, kFour}) {
    state_->table().at(node).member = MemberState::kFailed;
    state_->table().at(node).member_since = node == kTwo ? now_ : begun_ - seconds(600);
  }
  pass(seconds(5));
  EXPECT_EQ(state_->known().member_gaps.gone, bits({kThree})) << "node 4 is no member";
  const std::vector<Problem> problems = find_problems(state_->table(), state_->local_facts(), now_);
  EXPECT_TRUE(std::ranges::any_of(problems, [](const Problem& problem) {
    return problem.text == "node 1: consensus still counts node 3, which left or failed long ago" &&
           problem.next[1] == "ringroad cluster remove 3";
  }));
}

TEST_F(MembershipManagerTest, NamesNoNodeThatIsAboutToBeAddedAutomatically) {
  config_.consensus.membership = MembershipMode::kAutomatic;
  start();
  EXPECT_TRUE(state_->known().member_gaps.empty());
  status_["learners"] = Json::array({4});
  status_["members"].push_back(member(4, false, 100, true));
  EXPECT_EQ(membership_facts(status_, *state_, now_).caught_up, 0U);
  status_["members"][3] = member(4, false, 4'990, true);
  EXPECT_EQ(membership_facts(status_, *state_, now_).caught_up, bits({kFour}));
}

TEST_F(MembershipManagerTest, HandsLeadershipToThePreferredZoneNowAndThen) {
  config_.consensus.leader_zone = "az-3";
  start();
  EXPECT_EQ(methods_.changes, Changes{"cluster.transfer_leader 3"});
  pass(seconds(1));
  EXPECT_EQ(methods_.changes.size(), 1u) << "it has its time";
  pass(seconds(30));
  EXPECT_EQ(methods_.changes.size(), 2u);
}

TEST_F(MembershipManagerTest, SaysWhichZoneHasNoVoter) {
  config_.consensus.quorum_zones = 4;
  start();
  const std::string fault =
      "an entry shall be in 4 zones (/consensus/quorum_zones), and only 3 have a voter: there "
      "is none in az-4";
  EXPECT_EQ(zone_fault(config_, state_->table()), fault);
  pass(seconds(1));
  const auto told = std::ranges::count_if(log_.recent(), [&](const Json& line) {
    return line.dump().find(fault) != std::string::npos;
  });
  EXPECT_EQ(told, 1) << "once, when it is known";
}

TEST_F(MembershipManagerTest, SaysWhichLossOfAZoneTheVotersDoNotSurvive) {
  start();
  config_.consensus.quorum_zones = 3;
  EXPECT_EQ(zone_fault(config_, state_->table()),
            "an entry shall be in 3 zones (/consensus/quorum_zones), and no more have a voter: "
            "there is none in az-4, and nothing commits while another one is lost");
  config_.consensus.quorum_zones = 2;
  EXPECT_EQ(zone_fault(config_, state_->table()), "") << "two voters are left, in two zones";

  Summary fourth = told(kFour, bits({kOne}));
  fourth.consensus = ConsensusPart::kFollower;
  tell(state_->table(), fourth, now_);
  config_.cluster_nodes.back().zone = "az-2";
  EXPECT_EQ(zone_fault(config_, state_->table()),
            "an entry shall be in 2 zones (/consensus/quorum_zones), and nothing commits while "
            "az-2 is lost: half of the voters or more are there");
  config_.cluster_nodes.back().zone = "az-4";
  EXPECT_EQ(zone_fault(config_, state_->table()), "");
}

TEST_F(MembershipManagerTest, GoesByEachNodesOwnZoneBeforeTheListedOne) {
  config_.consensus.quorum_zones = 2;
  start();
  NodeTable& table = state_->table();
  table.at(kThree).record.identity.zone = "az-2";
  EXPECT_EQ(nodes_in_zone(config_, table, "az-2"), bits({kTwo, kThree}));
  EXPECT_EQ(nodes_in_zone(config_, table, "az-3"), 0U);
  EXPECT_NE(zone_fault(config_, table).find("there is none in az-4"), std::string::npos);
}

TEST_F(MembershipManagerTest, ReportsAVoterWithoutAKnownZone) {
  config_.consensus.quorum_zones = 2;
  start();
  const auto reports = [&](const std::string& nodes) {
    const std::string fault =
        zone_fault(config_, state_->table(), state_->report().consensus.voters_without_zone);
    return fault.find("no zone is known for " + nodes + ":") != std::string::npos;
  };
  report_->consensus.voters_without_zone = bits({kTwo});
  pass(seconds(1));
  EXPECT_TRUE(reports("node 2"));
  for (const NodeId node : {kThree, kFour}) state_->table().at(node).record.identity.version = "1";
  EXPECT_TRUE(reports("nodes 2 and 3")) << "node 3 says that it has none; node 4 is a learner";
  config_.consensus.quorum_zones = 1;
  EXPECT_EQ(zone_fault(config_, state_->table(), bits({kTwo})), "");
}

TEST_F(MembershipManagerTest, WarnsOfZonesWhoseLossStopsTheQuorum) {
  EXPECT_TRUE(zone_warnings(config_).empty());
  config_.consensus.quorum_zones = 3;
  EXPECT_TRUE(zone_warnings(config_).empty()) << "one of four may be lost";
  config_.cluster_nodes[2].zone = "";
  const std::vector<std::string> warnings = zone_warnings(config_);
  ASSERT_EQ(warnings.size(), 2u);
  EXPECT_NE(warnings[0].find("3 of 3 zones: nothing commits while one"), std::string::npos);
  EXPECT_NE(warnings[1].find("node 4 without a zone"), std::string::npos);
}

}  // namespace
}  // namespace ringroad::control
