// How the cluster's clock counts outages, and how leases outlast a planned restart.
#include <gtest/gtest.h>

#include "consensus/replica/planned_restart.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

constexpr Nanos kHour = seconds(3600), kDay = kHour * 24;

// A lease keeps the clock running.
class TimedCluster : public ReplicaCluster {
 public:
  explicit TimedCluster(std::uint16_t nodes = 3, std::uint64_t seed = 1,
                        const ReplicaConfig& config = short_log())
      : ReplicaCluster(nodes, config, seed) {
    set_step(milliseconds(1));
    for (std::uint16_t node = 1; node <= nodes; ++node) ids.push_back(node);
    leader();
    lease = grant(1, kDay);
    EXPECT_TRUE(is_ok(told(1, machine::declare("t"))));
    run_for(seconds(2));
  }

  const machine::State& state() { return any(leader()).machine().state(); }
  machine::LeaseId grant(std::uint16_t node, Nanos time_to_live) {
    ask_as({.place = 1});
    any(node).programs().set_name({.place = 1}, "worker");
    return machine::LeaseId{told(node, machine::grant(time_to_live)).answer.value};
  }
  machine::LeaseId grant_to_agent(std::uint16_t node) {
    const machine::LeaseId id = grant(node, seconds(3));
    EXPECT_TRUE(is_ok(told(node, machine::put("ringroad/agents/name/worker", "", id))));
    return id;
  }
  bool has(machine::LeaseId id) { return state().registry.leases().find(id) != nullptr; }

  void go_down_for(Nanos time) {
    for (const std::uint16_t node : ids) {
      if (runs(node)) kill(node);
    }
    skip(time);
  }
  // Returns how much of the time since this cluster's start its clock has not counted.
  Nanos come_up(const std::vector<std::uint16_t>& nodes) {
    for (const std::uint16_t node : nodes) start(node);
    EXPECT_TRUE(is_ok(told(nodes.front(), machine::put("key", "value"))));
    run_for(seconds(2));
    return now() - state().clock;
  }
  // As SIGUSR2.
  void stop_for_restart(std::uint16_t node) {
    replica(node).leave();
    replica(node).announce_restart();
    run_until([&] { return !replica(node).is_announcing_restart(); }, "the announcement",
              seconds(1));
    kill(node);
  }

  std::vector<std::uint16_t> ids;
  machine::LeaseId lease;
};

// The start of the cluster, and the margin.
constexpr Nanos kUncountedMax = seconds(3);

TEST(Downtime, TheClockCountsItAndLeasesDoNot) {
  for (const std::uint16_t nodes : std::vector<std::uint16_t>{1, 2, 3, 5}) {
    for (const Nanos downtime : {seconds(4), seconds(25), kHour, kDay * 3, kDay * 200}) {
      SCOPED_TRACE(testing::Message() << nodes << " nodes, " << downtime.count << " ns");
      TimedCluster cluster(nodes);
      const machine::LeaseId brief = cluster.grant(1, seconds(3));
      cluster.go_down_for(downtime);
      const Nanos uncounted = cluster.come_up(cluster.ids);
      EXPECT_GE(uncounted, seconds(1));
      EXPECT_LE(uncounted, kUncountedMax);
      EXPECT_TRUE(cluster.has(brief));
      cluster.run_for(seconds(2));
      EXPECT_FALSE(cluster.has(brief));
    }
  }
}

TEST(Downtime, CountsWhenAllNodesWereStoppedInTurn) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    TimedCluster cluster(3, seed);
    for (const std::uint16_t node : cluster.ids) {
      cluster.stop_for_restart(node);
      cluster.run_for(milliseconds(static_cast<std::int64_t>(seed * seed)));
    }
    cluster.skip(kHour);
    EXPECT_LE(cluster.come_up(cluster.ids), kUncountedMax) << seed;
  }
}

// A leader with a slow disk applies its first entry together with the reports that settle its term.
TEST(Downtime, TheElectionAfterAnOutageIsNotCountedTwice) {
  for (const Nanos election_timeout : {milliseconds(150), seconds(1), seconds(3)}) {
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
      ReplicaConfig config = short_log();
      config.raft.election_timeout = election_timeout;
      TimedCluster cluster(3, seed, config);
      const Nanos uncounted_before = cluster.now() - cluster.state().clock;
      cluster.set_all_paths({.round_trip = milliseconds(10)});
      // Now all logs show the last reading as committed, so a start applies it at once.
      for (const char* key : {"a", "b"}) cluster.told(1, machine::put(key, ""));
      cluster.go_down_for(kHour);
      for (const std::uint16_t node : cluster.ids) cluster.start(node);
      std::uint16_t candidate = 0;
      const auto campaigns = [&](std::uint16_t node) {
        candidate = node;
        return cluster.replica(node).raft().role() == raft::Role::kCandidate;
      };
      cluster.run_until([&] { return std::ranges::any_of(cluster.ids, campaigns); }, "a candidate");
      cluster.run_for(milliseconds(4));  // its own vote is stored, and the others' are in flight
      cluster.stall_disk(candidate, true);
      cluster.run_for(milliseconds(static_cast<std::int64_t>(seed * 30)));
      cluster.stall_disk(candidate, false);
      cluster.run_for(seconds(3));
      const Nanos uncounted = cluster.now() - cluster.state().clock - uncounted_before;
      EXPECT_GE(uncounted, machine::kDowntimeMargin - config.clock_interval * 2)
          << election_timeout.count << " ns, seed " << seed;
      EXPECT_LE(uncounted, kUncountedMax);
    }
  }
}

// The dead leader's report could decide between the two others, and never comes.
TEST(Downtime, AFailoverDoesNotWaitForClocksToAgree) {
  TimedCluster cluster;
  const std::uint16_t leader = cluster.leader(), other = leader % 3 + 1;
  cluster.kill(leader);
  cluster.set_clock_error(other, kHour);
  cluster.run_for(seconds(1));
  const Nanos began = cluster.now();
  EXPECT_TRUE(is_ok(cluster.told(other, machine::put("key", "value"))));
  EXPECT_LT((cluster.now() - began).count, milliseconds(100).count);
}

TEST(Downtime, CountsWhileOnlyAMinorityRuns) {
  TimedCluster cluster;
  cluster.kill(2);
  cluster.kill(3);
  cluster.run_for(seconds(20));
  EXPECT_LE(cluster.come_up({2}), kUncountedMax);
}

TEST(Downtime, TwoGoodClocksOutvoteAWrongOne) {
  for (const std::uint16_t wrong : kNodes) {
    for (const Nanos error : {kDay, kDay * -1, kDay * 365 * 30, kDay * 365 * -56}) {
      TimedCluster cluster;
      cluster.go_down_for(kHour);
      cluster.set_clock_error(wrong, error);
      const Nanos uncounted = cluster.come_up(cluster.ids);
      EXPECT_GE(uncounted, seconds(1)) << wrong << " " << error.count;
      EXPECT_LE(uncounted, kUncountedMax) << wrong << " " << error.count;
    }
  }
}

TEST(Downtime, ClocksThatWereSteppedWhileTheClusterRanDoNotAddUp) {
  TimedCluster cluster;
  for (const std::uint16_t node : cluster.ids) {
    cluster.set_clock_error(node, kDay * node);
    cluster.run_for(seconds(1));
  }
  cluster.go_down_for(kHour);
  const Nanos uncounted = cluster.come_up(cluster.ids);
  EXPECT_GE(uncounted, seconds(1));
  EXPECT_LE(uncounted, kUncountedMax);
}

TEST(Downtime, AnOutageThatWasNotConfirmedIsNotCountedLater) {
  TimedCluster cluster;
  cluster.go_down_for(kHour);
  cluster.set_clock_error(2, kDay * -1);
  EXPECT_GE(cluster.come_up({1, 2}), kHour);
  cluster.go_down_for(kHour * 5);
  const Nanos uncounted = cluster.come_up({1, 3});
  EXPECT_GE(uncounted, kHour);
  EXPECT_LE(uncounted, kHour + kUncountedMax * 3);
}

TEST(Downtime, ANewMemberTakesPartAndARemovedOneDoesNot) {
  TimedCluster cluster;
  cluster.format(4);
  cluster.start(4);
  for (const MemberChange& change : {MemberChange{raft::ConfChangeType::kAddNode, NodeId{4}},
                                     MemberChange{raft::ConfChangeType::kRemoveNode, NodeId{3}}}) {
    EXPECT_EQ(cluster.await(cluster.ask(1, change)).outcome, RegistryOutcome::kDone);
    cluster.run_for(seconds(2));
  }
  EXPECT_FALSE(cluster.state().cluster.clocks.calibrated.contains(NodeId{3}));
  cluster.ids.push_back(4);
  cluster.go_down_for(kHour);
  EXPECT_LE(cluster.come_up({1, 4}), kUncountedMax);
}

TEST(Downtime, ARestoreForgetsTheClocks) {
  TimedCluster cluster;
  cluster.stop_for_restart(3);
  machine::State& state = const_cast<machine::State&>(cluster.state());
  machine::begin_new_history(state, bytes_in("backup"), {NodeId{1}});
  EXPECT_TRUE(state.cluster.clocks.calibrated.empty());
  EXPECT_TRUE(state.registry.absences().nodes.empty());
}

TEST(Downtime, SteadyClocksAreReportedOnce) {
  TimedCluster cluster;
  const auto offsets = cluster.state().cluster.clocks.offsets;
  cluster.run_for(seconds(30));
  EXPECT_EQ(cluster.state().cluster.clocks.offsets, offsets);
}

// Nodes crash and return at random, and write as early as they can. One clock jumps all the time.
TEST(Downtime, NoEntryEverAgesFasterThanRealTime) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    Prng prng(seed);
    TimedCluster cluster(static_cast<std::uint16_t>(2 + seed % 4), seed);
    const auto any_node = [&] { return cluster.ids[prng.below(cluster.ids.size())]; };
    const auto up_to = [&](Nanos most) {
      return Nanos{static_cast<std::int64_t>(prng.below(static_cast<std::uint64_t>(most.count)))};
    };
    const std::uint16_t wrong = any_node();
    // How far the clock was behind when it dated an entry. It must never catch that up.
    Nanos lag_max;
    const auto check = [&] {
      for (const std::uint16_t node : cluster.ids) {
        if (!cluster.runs(node)) continue;
        const machine::State& state = cluster.any(node).machine().state();
        EXPECT_GE(cluster.now() - state.clock, lag_max - machine::kClockStep * 2)
            << "seed " << seed;
      }
      return testing::Test::HasFailure();
    };
    for (int round = 0; round < 30; ++round) {
      if (prng.below(2) == 0) cluster.set_clock_error(wrong, up_to(kDay * 2) - kDay);
      if (prng.below(3) == 0) cluster.go_down_for(up_to(prng.below(2) == 0 ? seconds(3) : kDay));
      if (const std::uint16_t node = any_node(); cluster.runs(node)) cluster.kill(node);
      for (const std::uint16_t node : cluster.ids) {
        if (!cluster.runs(node) && prng.below(4) != 0) cluster.start(node);
      }
      const std::uint16_t writer = any_node();
      const Nanos asked_at = cluster.now();
      std::optional<std::uint64_t> write;
      if (cluster.runs(writer))
        write = cluster.ask(writer, machine::publish("t", {machine::entry_of("x")}));
      for (const Nanos end = asked_at + up_to(seconds(4)); cluster.now() < end;) {
        cluster.run_for(milliseconds(1));
        if (const auto told = write ? cluster.take_answer(*write) : std::nullopt;
            told && is_ok(*told)) {
          const auto& streams = cluster.any(writer).machine().state().streams;
          lag_max = std::max(lag_max, asked_at - streams.find(bytes_in("t"))->spans.back().ended);
        }
        if (check()) return;
      }
    }
  }
}

TEST(PlannedRestart, AgentsLeasesLastUntilTheNodeIsBackAndOneTimeToLiveMore) {
  for (const std::uint16_t nodes : std::vector<std::uint16_t>{1, 3}) {
    for (const Nanos away : {seconds(1), seconds(10), kRestartTimeMax - seconds(1)}) {
      TimedCluster cluster(nodes);
      const std::uint16_t node = cluster.leader();
      const machine::LeaseId lease = cluster.grant_to_agent(node);
      const machine::ClientId session{
          cluster.told(node, machine::open_session(seconds(3))).answer.value};
      cluster.run_for(seconds(2));
      cluster.stop_for_restart(node);
      cluster.run_for(away);
      cluster.start(node);
      cluster.run_for(milliseconds(2900));
      EXPECT_TRUE(cluster.has(lease));
      EXPECT_NE(cluster.state().sessions.find(session), nullptr);
      cluster.run_for(seconds(2));
      EXPECT_FALSE(cluster.has(lease));
      EXPECT_EQ(cluster.state().sessions.find(session), nullptr);
    }
  }
}

TEST(PlannedRestart, ANodeThatStaysAwayOrIsRemovedLosesItsLeases) {
  for (const bool is_removed : {false, true}) {
    TimedCluster cluster;
    const machine::LeaseId lease = cluster.grant_to_agent(3);
    cluster.stop_for_restart(3);
    cluster.run_for(is_removed ? seconds(10) : kRestartTimeMax);
    EXPECT_TRUE(cluster.has(lease));
    if (is_removed) cluster.await(cluster.ask(1, {raft::ConfChangeType::kRemoveNode, NodeId{3}}));
    cluster.run_for(seconds(4));
    EXPECT_FALSE(cluster.has(lease));
  }
}

TEST(PlannedRestart, ACrashADrainAndAPlainStopHoldNothing) {
  for (const std::string_view end : {"crash", "drain", "stop"}) {
    TimedCluster cluster;
    const machine::LeaseId lease = cluster.grant_to_agent(3);
    if (end != "crash") cluster.replica(3).drain(true);
    if (end == "stop") cluster.replica(3).leave();
    cluster.run_for(seconds(1));
    if (end != "drain") cluster.kill(3);
    cluster.run_for(seconds(3));
    EXPECT_FALSE(cluster.has(lease)) << end;
  }
}

TEST(PlannedRestart, LocksAndServicesEndWithTheirOwnLeases) {
  for (const std::string_view key : {"lock", "ringroad/service/00001"}) {
    TimedCluster cluster;
    const std::uint16_t node = cluster.follower();
    const machine::LeaseId lease = cluster.grant(node, seconds(3));
    EXPECT_TRUE(is_ok(cluster.told(node, machine::put(key, "", lease))));
    cluster.stop_for_restart(node);
    cluster.run_for(milliseconds(2500));
    EXPECT_TRUE(cluster.has(lease)) << key;
    cluster.run_for(seconds(1));
    EXPECT_FALSE(cluster.has(lease)) << key;
  }
}

TEST(PlannedRestart, OnlyAForwardingNodeItselfMayAnnounceOne) {
  TimedCluster cluster;
  const auto status = [&](NodeId from, Share share) {
    cluster.ask_as(Program::on(from, 0, 0), share);
    return cluster.told(1, restart_announcement(NodeId{9}, 1)).answer.status;
  };
  EXPECT_EQ(status(kNoNode, Share::kServices), Status::kBadRequest);
  EXPECT_EQ(status(NodeId{8}, Share::kServices), Status::kBadRequest);
  EXPECT_EQ(status(NodeId{9}, Share::kPrograms), Status::kBadRequest);
  EXPECT_EQ(status(NodeId{9}, Share::kServices), Status::kOk);
}

}  // namespace
}  // namespace ringroad::consensus
