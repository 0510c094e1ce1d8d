// Balancing without processes: the tables that are built, the choices by them, and which nodes the
// balancer lets work. One long file, since the tests of choices and of the balancer share Fleet.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <memory>
#include <numeric>
#include <string>

#include "control/core/balance_news.h"
#include "control/core/balancer.h"
#include "dataplane/base/name.h"
#include "dataplane/base/prng.h"
#include "dataplane/core/balance_choice.h"

namespace ringroad::control {
namespace {

using Counts = std::array<int, kNodesMax + 1>;

NodeWeights equal_weights(std::size_t nodes) {
  NodeWeights weights{};
  std::fill_n(weights.begin(), nodes, 1.0f);
  return weights;
}

NodeId node(std::size_t index) { return NodeId{static_cast<std::uint16_t>(index + 1)}; }

Counts count(const std::vector<std::uint8_t>& nodes) {
  Counts counts{};
  for (const std::uint8_t id : nodes) ++counts[id];
  return counts;
}

// A balancer, its table, and a program that chooses by it.
struct Fleet {
  explicit Fleet(std::size_t size, BalanceOptions options = {.slow_start = Nanos{0}})
      : balancer(NodeId{1}, options) {
    std::vector<BalanceMember> members;
    for (std::size_t i = 0; i < size; ++i) members.push_back({node(i), ""});
    balancer.set_members(members);
    balancer.set_links(~std::uint64_t{0});
    const auto hash = build_hash(balancer.hash_weights());
    hash_version = table->write_hash(std::span<const std::uint8_t, kHashEntries>{hash});
    tick();
  }

  void tick(const UserResults& told = {}) { tick(std::span{&told, 1}); }
  void tick(std::span<const UserResults> told) {
    now = now + milliseconds(100);
    for (std::uint32_t user = 0; user < told.size(); ++user) {
      for (std::size_t i = 0; i < kNodesMax; ++i) {
        balancer.add_results({user, told[user].is_trusted}, i, told[user].members[i]);
      }
    }
    balancer.tick(now);
    publish();
  }
  void publish() {
    const auto nodes = std::make_unique<BalancePool>();
    balancer.fill(*nodes);
    nodes->hash_version = hash_version;
    table->write(*nodes);
    caller->adopt(*nodes, now);
  }
  std::uint32_t choose(BalanceAlgorithm algorithm, const BalanceFilter& filter = {},
                       std::uint64_t key = 0) {
    if (!caller->is_fresh()) caller->look();
    return algorithm == BalanceAlgorithm::kConsistentHash
               ? caller->consistent_hash(*table, BalanceCaller::hash_key(&key, sizeof key), filter)
               : caller->choose(algorithm, filter);
  }
  // Each request ends before the next one, unless `is_busy`.
  Counts choose_often(BalanceAlgorithm algorithm, int times, bool is_busy = false,
                      const BalanceFilter& filter = {}) {
    Counts counts{};
    for (int i = 0; i < times; ++i) {
      const std::uint32_t id = choose(algorithm, filter, static_cast<std::uint64_t>(i));
      ++counts[id];
      if (id != 0 && !is_busy) caller->end(id - 1);
    }
    return counts;
  }
  std::uint64_t usable() const { return caller->nodes().usable; }

  Nanos now = seconds(1'000);
  Balancer balancer;
  std::unique_ptr<BalanceTable> table = std::make_unique<BalanceTable>();
  std::uint64_t hash_version = 0;
  BalanceResults results;
  std::unique_ptr<BalanceCaller> caller = std::make_unique<BalanceCaller>(results, 7);
};

UserResults failing(std::initializer_list<std::size_t> nodes, bool is_trusted = true) {
  UserResults results{.is_trusted = is_trusted};
  for (const std::size_t index : nodes) {
    results.members[index] = {.failures = 3, .failures_in_row = 3};
  }
  return results;
}

constexpr std::array kAll = {BalanceAlgorithm::kRoundRobin, BalanceAlgorithm::kLeastLoaded,
                             BalanceAlgorithm::kLatency, BalanceAlgorithm::kAdaptive,
                             BalanceAlgorithm::kConsistentHash};

// --- Distribution --------------------------------------------------------------------------------

TEST(BalanceRounds, AreExactAndEvenlySpread) {
  NodeWeights weights{};
  weights[0] = 1;
  weights[1] = 0.5f;
  weights[2] = 0.25f;
  const BalanceRoutes routes{.rounds = build_rounds(weights)};
  BalanceTurns turns;
  std::array<std::uint32_t, 7> ids;
  for (int cycle = 0; cycle < 5; ++cycle) {
    for (std::uint32_t& id : ids) id = turns.next(routes, kAllMembers);
    EXPECT_EQ(ids, (std::array<std::uint32_t, 7>{1, 2, 1, 3, 1, 2, 1}));
  }
  EXPECT_EQ(build_rounds(equal_weights(kNodesMax)).back(), kAllMembers);
  EXPECT_EQ(build_rounds({}), BalanceRounds{});
}

TEST(BalanceChoice, RoundRobinIsExact) {
  Fleet fleet(5);
  fleet.balancer.set_weight(NodeId{2}, 0.5f);
  fleet.tick();
  const Counts counts = fleet.choose_often(BalanceAlgorithm::kRoundRobin, 900);
  EXPECT_EQ(counts[1], 200);
  EXPECT_EQ(counts[2], 100);
  EXPECT_EQ(counts[5], 200);
}

TEST(BalanceHash, FollowsTheWeightsWithinOnePercent) {
  for (const std::size_t nodes : {2u, 5u, 16u, 64u}) {
    NodeWeights weights = equal_weights(nodes);
    weights[0] = 0.5f;
    const Counts counts = count(build_hash(weights));
    const double sum = std::accumulate(weights.begin(), weights.end(), 0.0);
    for (std::size_t i = 0; i < nodes; ++i) {
      const double wanted = kHashEntries * double{weights[i]} / sum;
      EXPECT_NEAR(counts[i + 1] / wanted, 1, 0.01) << "node " << i + 1 << " of " << nodes;
    }
  }
}

TEST(BalanceHash, ANodeThatComesOrGoesMovesHardlyMoreThanItMust) {
  for (const std::size_t nodes : {3u, 5u, 16u, 64u}) {
    const std::vector<std::uint8_t> all = build_hash(equal_weights(nodes));
    for (const std::size_t gone : {std::size_t{0}, nodes / 2, nodes - 1}) {
      NodeWeights weights = equal_weights(nodes);
      weights[gone] = 0;
      const std::vector<std::uint8_t> rest = build_hash(weights);
      int moved = 0;
      for (std::size_t i = 0; i < kHashEntries; ++i) moved += all[i] != rest[i] ? 1 : 0;
      EXPECT_LE(moved, 1.2 * count(all)[gone + 1]) << "node " << gone + 1 << " of " << nodes;
    }
  }
}

TEST(BalanceChoice, ConsistentHashSpreadsKeysOfAnyKind) {
  Fleet fleet(5);
  const Counts counts = fleet.choose_often(BalanceAlgorithm::kConsistentHash, 100'000);
  for (std::size_t id = 1; id <= 5; ++id) EXPECT_NEAR(counts[id], 20'000, 800) << id;
  std::array<int, kNodesMax + 1> by_text{};
  for (int i = 0; i < 50'000; ++i) {
    const std::string key = "user-" + std::to_string(i);
    ++by_text[fleet.caller->consistent_hash(*fleet.table,
                                            BalanceCaller::hash_key(key.data(), key.size()))];
  }
  for (std::size_t id = 1; id <= 5; ++id) EXPECT_NEAR(by_text[id], 10'000, 600) << id;
}

TEST(BalanceChoice, LeastLoadedGivesEachNodeAsManyRequests) {
  Fleet fleet(64);
  const Counts counts = fleet.choose_often(BalanceAlgorithm::kLeastLoaded, 640, true);
  for (std::size_t id = 1; id <= 64; ++id) EXPECT_EQ(counts[id], 10) << id;
}

TEST(BalanceChoice, LatencyAvoidsTheSlowestNode) {
  Fleet fleet(5);
  for (std::size_t i = 0; i < 5; ++i) fleet.results.report(i, true, i == 3 ? 9e6f : 1e6f, 1);
  const Counts counts = fleet.choose_often(BalanceAlgorithm::kLatency, 1'000);
  EXPECT_EQ(counts[4], 0);
  EXPECT_GT(*std::min_element(&counts[1], &counts[4]), 100);
}

TEST(BalanceChoice, LeastLoadedBalancesForProgramsThatReportNoResults) {
  Fleet fleet(3);
  const Counts counts = fleet.choose_often(BalanceAlgorithm::kLeastLoaded, 3'000'000, true);
  for (std::size_t id = 1; id <= 3; ++id) EXPECT_NEAR(counts[id], 1'000'000, 100) << id;
}

TEST(BalanceResults, ALatencyRisesAtOnceAndFallsSlowly) {
  BalanceResults results;
  results.report(0, true, 1e6f, 1);
  results.report(0, true, 9e6f, 1);
  EXPECT_EQ(results.latency_ns(0), 9e6f);
  results.report(0, true, 1e6f, 1);
  EXPECT_GT(results.latency_ns(0), 8e6f);
  EXPECT_LT(results.latency_ns(0), 9e6f);
}

TEST(BalanceChoice, AdaptiveWorksAsLeastLoadedUntilTheModelIsGood) {
  Fleet fleet(3);
  ASSERT_EQ(fleet.caller->nodes().uses_model, 0u);
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kAdaptive, 30, true), (Counts{0, 10, 10, 10}));
}

// --- Filters -------------------------------------------------------------------------------------

TEST(BalanceChoice, KeepsToTheNodesThatTheFilterAllows) {
  Fleet fleet(8);
  for (const BalanceAlgorithm algorithm : kAll) {
    const Counts counts = fleet.choose_often(algorithm, 600, false, {.among = 0b1010'0100});
    EXPECT_EQ(counts[3] + counts[6] + counts[8], 600) << static_cast<int>(algorithm);
    EXPECT_EQ(fleet.choose(algorithm, {.among = std::uint64_t{1} << 40}), 0u);
  }
}

TEST(BalanceChoice, HoldsARequestBackWhenAllNodesHaveEnough) {
  Fleet fleet(3);
  for (const BalanceAlgorithm algorithm : kAll) {
    const Counts counts = fleet.choose_often(algorithm, 10, true, {.outstanding_max = 2});
    EXPECT_EQ(counts, (Counts{4, 2, 2, 2})) << static_cast<int>(algorithm);
    for (const std::size_t index : {0u, 1u, 2u, 0u, 1u, 2u}) EXPECT_TRUE(fleet.caller->end(index));
  }
}

TEST(BalanceChoice, TakesTheCallersOwnWeights) {
  Fleet fleet(3);
  std::array<float, kNodesMax> weights;
  weights.fill(1);
  weights[0] = 2;
  const Counts turns =
      fleet.choose_often(BalanceAlgorithm::kRoundRobin, 400, false, {.weights = weights.data()});
  EXPECT_EQ(turns, (Counts{0, 200, 100, 100}));
  const Counts keys = fleet.choose_often(BalanceAlgorithm::kConsistentHash, 40'000, false,
                                         {.weights = weights.data()});
  EXPECT_NEAR(keys[1], 20'000, 600);
}

TEST(BalanceChoice, AnotherThreadMayReportTheResult) {
  Fleet fleet(2);
  const std::uint32_t id = fleet.choose(BalanceAlgorithm::kRoundRobin);
  ASSERT_EQ(fleet.caller->outstanding(id - 1), 1u);
  fleet.results.give_back(id - 1);
  EXPECT_FALSE(fleet.caller->is_fresh());
  fleet.caller->look();
  EXPECT_EQ(fleet.caller->outstanding(id - 1), 0u);
}

// --- Health --------------------------------------------------------------------------------------

TEST(BalanceChoice, AProgramAvoidsANodeThatFailsForIt) {
  Fleet fleet(5);
  for (int i = 0; i < 3; ++i) {
    EXPECT_GT(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 5)[2], 0) << "after " << i;
    fleet.results.report(1, false, 0, 1);
  }
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 100)[2], 0);
  fleet.results.tick(fleet.now);
  fleet.results.tick(fleet.now + milliseconds(900));
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 100)[2], 0);
  fleet.results.tick(fleet.now + seconds(1));
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 100)[2], 20);
  fleet.results.report(1, false, 0, 1);
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 100)[2], 0) << "one more is enough";
}

TEST(Balancer, ToleratesAsManyFailuresAsConfigured) {
  Fleet fleet(5, {.failures_until_out = 4, .slow_start = Nanos{0}});
  fleet.tick(failing({1}));
  EXPECT_EQ(fleet.usable(), 0b11111u) << "three in a row";
  fleet.balancer.set_options({.failures_until_out = 3, .slow_start = Nanos{0}});
  fleet.tick(failing({1}));
  EXPECT_EQ(fleet.usable(), 0b11101u);
}

TEST(Balancer, ANodeThatFailsIsOutForATimeAndLongerIfItFlaps) {
  Fleet fleet(5);
  Nanos before;
  for (int round = 0; round < 3; ++round) {
    fleet.tick(failing({1}));
    ASSERT_EQ(fleet.usable(), 0b11101u) << round;
    const Nanos out = fleet.now;
    while (fleet.usable() != 0b11111u && fleet.now - out < seconds(60)) fleet.tick();
    EXPECT_GE((fleet.now - out).count, before.count * 3 / 2) << round;
    before = fleet.now - out;
  }
}

TEST(Balancer, ANodeIsUpAgainAfterSeveralSuccesses) {
  Fleet fleet(3, {.successes_until_back = 5, .slow_start = Nanos{0}});
  const auto health = [&] { return fleet.balancer.status(NodeId{2}).health; };
  UserResults told{.is_trusted = true};
  told.members[1] = {.successes = 2, .latency_ns = 2e6, .line = 2};
  fleet.tick(failing({1}));
  ASSERT_EQ(health(), NodeHealth::kOut);
  for (int i = 0; i < 100 && health() == NodeHealth::kOut; ++i) fleet.tick(told);
  for (int i = 0; i < 2; ++i) fleet.tick(told);
  EXPECT_EQ(health(), NodeHealth::kReturning) << "after four";
  fleet.tick(told);
  EXPECT_EQ(health(), NodeHealth::kUp) << "after six";
}

TEST(Balancer, ANodeThatDiffersMuchFromTheOthersIsOutForATime) {
  Fleet fleet(5);
  UserResults well{.is_trusted = true};
  for (std::size_t i = 0; i < 5; ++i) {
    well.members[i] = {.successes = 10, .latency_ns = 1e7, .line = 10};
  }
  UserResults told = well;
  told.members[1] = {.successes = 5, .failures = 5, .latency_ns = 5e6, .line = 5};
  for (int i = 0; i < 12; ++i) fleet.tick(told);
  EXPECT_EQ(fleet.usable(), 0b11101u) << "half of its requests fail, though never three in a row";
  told = well;
  told.members[2] = {.successes = 1, .latency_ns = 2e7, .line = 1};
  for (int i = 0; i < 40; ++i) fleet.tick(well);
  ASSERT_EQ(fleet.usable(), 0b11111u);
  for (int i = 0; i < 60 && fleet.usable() == 0b11111u; ++i) fleet.tick(told);
  EXPECT_EQ(fleet.usable(), 0b11011u) << "it is 20 times slower";
}

TEST(Balancer, ManyThatReturnAtOnceStartSlowly) {
  Fleet fleet(6, {.slow_start = seconds(10)});
  for (int i = 0; i < 101; ++i) fleet.tick();
  fleet.balancer.set_links(0b000111);
  fleet.tick();
  EXPECT_EQ(fleet.usable(), 0b000111u);
  fleet.balancer.set_links(0b111111);
  fleet.tick();
  Counts counts = fleet.choose_often(BalanceAlgorithm::kRoundRobin, 51);
  EXPECT_EQ(counts, (Counts{0, 16, 16, 16, 1, 1, 1}));
  for (int i = 0; i < 101; ++i) fleet.tick();
  counts = fleet.choose_often(BalanceAlgorithm::kRoundRobin, 60);
  EXPECT_EQ(counts, (Counts{0, 10, 10, 10, 10, 10, 10}));
}

TEST(Balancer, ANodeThatGossipCallsFailedIsNotChosen) {
  Fleet fleet(5);
  fleet.balancer.set_gossip(0b00011, 0);
  fleet.tick();
  EXPECT_EQ(fleet.usable(), 0b11101u) << "this node knows better of itself";
  for (const BalanceAlgorithm algorithm : kAll) {
    EXPECT_EQ(fleet.choose_often(algorithm, 200)[2], 0) << static_cast<int>(algorithm);
  }
  for (int i = 0; i < 600; ++i) fleet.tick();
  EXPECT_EQ(fleet.usable(), 0b11101u) << "time alone does not bring it back";
  fleet.balancer.set_gossip(0, 0);
  fleet.tick();
  EXPECT_EQ(fleet.usable(), 0b11111u);
}

TEST(Balancer, ASuspectedNodeStaysUntilARequestToItFails) {
  Fleet fleet(5);
  UserResults told{.is_trusted = true};
  told.members[1] = told.members[2] = {.failures = 1, .failures_in_row = 1};
  fleet.balancer.set_gossip(0, 0b01010);
  fleet.tick();
  EXPECT_EQ(fleet.usable(), 0b11111u);
  fleet.tick(told);
  EXPECT_EQ(fleet.usable(), 0b11101u) << "one failure is enough, of a suspected node only";
}

TEST(Balancer, UsesAllNodesAgainWhenMostAreOut) {
  Fleet fleet(6);
  fleet.tick(failing({0, 1, 2}));
  EXPECT_EQ(fleet.usable(), 0b111000u) << "half of them can do the work";
  fleet.tick(failing({3}));
  EXPECT_EQ(fleet.usable(), 0b111111u);
  fleet.balancer.set_links(0b110001);
  fleet.tick();
  EXPECT_EQ(fleet.usable() & 0b001110, 0u) << "but not what no link reaches";
}

TEST(Balancer, WithNoNodeLeftThereIsNoChoice) {
  Fleet fleet(3);
  fleet.tick(failing({0, 1, 2}));
  EXPECT_EQ(fleet.usable(), 0u);
  for (const BalanceAlgorithm algorithm : kAll) EXPECT_EQ(fleet.choose(algorithm), 0u);
}

TEST(Balancer, AnotherUserAloneDecidesForNobodyElse) {
  Fleet fleet(5);
  fleet.tick(failing({1}, false));
  EXPECT_EQ(fleet.usable(), 0b11111u);
  std::array<UserResults, 2> users = {failing({1}, false), UserResults{}};
  users[1].members[1] = {.successes = 10, .latency_ns = 1e7, .line = 10};
  fleet.tick(users);
  EXPECT_EQ(fleet.usable(), 0b11111u) << "the node works for another user";
  users[1] = users[0];
  fleet.tick(users);
  EXPECT_EQ(fleet.usable(), 0b11101u) << "two users agree";
}

// A key whose session is at node 2, which drains from now on.
std::uint64_t key_of_drained_node(Fleet& fleet) {
  std::uint64_t key = 0;
  while (fleet.choose(BalanceAlgorithm::kConsistentHash, {}, key) != 2) ++key;
  fleet.balancer.set_draining(NodeId{2}, true);
  fleet.tick();
  return key;
}

TEST(Balancer, ADrainedNodeKeepsItsSessions) {
  Fleet fleet(3);
  const std::uint64_t key = key_of_drained_node(fleet);
  EXPECT_EQ(fleet.choose(BalanceAlgorithm::kConsistentHash, {}, key), 2u);
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 10)[2], 0);
  EXPECT_LE(fleet.choose_often(BalanceAlgorithm::kConsistentHash, 1'000)[2], 3)
      << "new sessions go elsewhere";
  fleet.results.tick(fleet.now + seconds(61));
  fleet.results.tick(fleet.now + seconds(122));
  EXPECT_NE(fleet.choose(BalanceAlgorithm::kConsistentHash, {}, key), 2u) << "it has ended";
}

TEST(Balancer, ADrainedNodeThatIsExcludedOrFailsKeepsNoSession) {
  Fleet fleet(3);
  const std::uint64_t key = key_of_drained_node(fleet);
  EXPECT_NE(fleet.choose(BalanceAlgorithm::kConsistentHash, {.among = 0b101}, key), 2u);
  ASSERT_EQ(fleet.choose(BalanceAlgorithm::kConsistentHash, {}, key), 2u);
  for (int i = 0; i < 3; ++i) fleet.results.report(1, false, 0, 1);
  EXPECT_NE(fleet.choose(BalanceAlgorithm::kConsistentHash, {}, key), 2u);
}

// --- Zones ---------------------------------------------------------------------------------------

// Three nodes, each in a zone of its own. The program is at the first.
struct ZonedFleet : Fleet {
  explicit ZonedFleet(BalanceOptions options = {.slow_start = Nanos{0}}) : Fleet(3, options) {
    const std::array<BalanceMember, 3> members = {{{node(0), "a"}, {node(1), "b"}, {node(2), "c"}}};
    balancer.set_members(members);
    tick();
  }
};

TEST(BalanceChoice, ManyRequestsAtOnceGoBeyondTheZone) {
  for (const BalanceAlgorithm algorithm : kAll) {
    if (algorithm == BalanceAlgorithm::kConsistentHash) continue;  // the key decides
    for (const std::uint64_t among : {~std::uint64_t{0}, std::uint64_t{0b111}}) {
      ZonedFleet fleet;
      EXPECT_EQ(fleet.choose_often(algorithm, 1'000, false, {.among = among})[1], 1'000);
      EXPECT_EQ(fleet.choose_often(algorithm, 4, true, {.among = among})[1], 4);
      const Counts counts = fleet.choose_often(algorithm, 60, true, {.among = among});
      for (const std::size_t id : {1u, 2u, 3u}) EXPECT_GE(counts[id], 10) << "node " << id;
      while (fleet.caller->end(0)) continue;
      EXPECT_EQ(fleet.choose_often(algorithm, 4, true, {.among = among})[1], 4)
          << "the near node is idle again";
    }
  }
}

TEST(BalanceChoice, ANodeWithoutRoomIsPassedOverForAMoment) {
  for (const BalanceAlgorithm algorithm : kAll) {
    if (algorithm == BalanceAlgorithm::kConsistentHash) continue;
    ZonedFleet fleet;
    const auto choose = [&](std::uint64_t among = ~std::uint64_t{0}) {
      return fleet.choose_often(algorithm, 30, false, {.among = among});
    };
    const Counts by_key = fleet.choose_often(BalanceAlgorithm::kConsistentHash, 30);
    fleet.results.pass_over(0, fleet.now);
    fleet.results.tick(fleet.now + milliseconds(100));
    EXPECT_EQ(choose()[1], 0);
    EXPECT_EQ(choose(0b011)[2], 30);
    EXPECT_EQ(choose(0b001)[1], 30) << "there is no other";
    EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kConsistentHash, 30), by_key);
    fleet.results.pass_over(1, fleet.now);
    EXPECT_EQ(choose()[3], 30);
    fleet.results.pass_over(2, fleet.now);
    const Counts all_full = choose();
    EXPECT_EQ(all_full[1] + all_full[2], 30) << "any but the last one";
    fleet.results.tick(fleet.now + seconds(1));
    EXPECT_EQ(choose()[1], 30);
  }
}

TEST(BalanceChoice, AQueueThatANearNodeReportsOpensOtherZones) {
  ZonedFleet fleet;
  const auto near_choices_with = [&](std::uint32_t queue_depth) {
    fleet.caller->hear(0, queue_depth, 0);
    return fleet.choose_often(BalanceAlgorithm::kRoundRobin, 60)[1];
  };
  EXPECT_EQ(near_choices_with(3), 60);
  EXPECT_EQ(near_choices_with(4), 20);
  EXPECT_EQ(near_choices_with(0), 60);
  EXPECT_EQ(near_choices_with(100), 20);
  fleet.tick();
  fleet.tick();
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 60)[1], 60) << "the report is old";
}

TEST(BalanceChoice, RequestsOfOtherThreadsCountForTheZoneToo) {
  ZonedFleet fleet;
  BalanceCaller other(fleet.results, 1);
  other.adopt(fleet.caller->nodes(), fleet.now);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(other.choose(BalanceAlgorithm::kRoundRobin), 1u);
  fleet.tick();
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 60)[1], 60);
  ASSERT_EQ(other.choose(BalanceAlgorithm::kRoundRobin), 1u);
  fleet.tick();
  EXPECT_EQ(fleet.choose_often(BalanceAlgorithm::kRoundRobin, 60)[1], 20);
}

TEST(BalanceChoice, TheOnlyNodeOfAZoneGetsNoMoreThanItsShare) {
  for (const BalanceAlgorithm algorithm : kAll) {
    if (algorithm == BalanceAlgorithm::kConsistentHash) continue;
    ZonedFleet fleet({.slow_start = seconds(32), .near_load_max = 1});
    for (int i = 0; i < 321; ++i) fleet.tick();
    ASSERT_EQ(fleet.choose_often(algorithm, 160)[1], 160);
    fleet.tick(failing({0}));
    while (fleet.balancer.status(NodeId{1}).health == NodeHealth::kOut) fleet.tick();
    for (const int sixteenths : {4, 8, 12, 16}) {
      for (int i = 0; i < 80; ++i) fleet.tick();
      const Counts counts = fleet.choose_often(algorithm, 160);
      EXPECT_EQ(counts[1], 10 * sixteenths) << "in its slow start";
      if (algorithm != BalanceAlgorithm::kRoundRobin) continue;
      EXPECT_EQ(counts[2], counts[3]);
    }
    fleet.balancer.set_weight(NodeId{1}, 0.25f);
    fleet.tick();
    EXPECT_EQ(fleet.choose_often(algorithm, 160)[1], 40) << "by its weight";
    EXPECT_EQ(fleet.choose_often(algorithm, 160, false, {.among = 0b001})[1], 160);
  }
}

std::uint64_t near_of(Balancer& balancer) {
  balancer.tick(seconds(1));
  BalancePool nodes;
  balancer.fill(nodes);
  return nodes.near;
}

TEST(Balancer, PrefersItsZoneUntilThatIsBusy) {
  Balancer balancer(NodeId{1}, {.slow_start = Nanos{0}, .near_load_max = 0.6});
  const std::array<BalanceMember, 4> members = {
      {{node(0), "eu.a"}, {node(1), "eu.a"}, {node(2), "eu.b"}, {node(3), "us.a"}}};
  balancer.set_members(members);
  balancer.set_links(~std::uint64_t{0});
  EXPECT_EQ(near_of(balancer), 0b0011u);
  for (const std::size_t index : {0u, 1u}) {
    balancer.set_load(node(index), {.cpu = 1, .queue_depth = 1'000});
  }
  EXPECT_EQ(near_of(balancer), 0b0111u) << "its region";
  balancer.set_load(node(2), {.cpu = 1, .queue_depth = 1'000});
  EXPECT_EQ(near_of(balancer), 0b1111u);
}

// So that programs with few requests each learn of all the others.
TEST(Balancer, RequestsUnderWayOpenOtherZones) {
  for (const double near_load_max : {0.8, 1.0}) {
    ZonedFleet fleet({.slow_start = Nanos{0}, .near_load_max = near_load_max});
    const auto tick_with = [&](std::array<double, 3> requests) {
      UserResults told{.is_trusted = true};
      for (std::size_t i = 0; i < 3; ++i) {
        if (requests[i] == 0) continue;  // in the tenth of a second that a tick is
        told.members[i] = {.successes = 10, .latency_ns = requests[i] * 1e8, .line = 10};
      }
      for (int i = 0; i < 50; ++i) fleet.tick(told);
      return fleet.caller->nodes().near;
    };
    const std::uint64_t all = near_load_max < 1 ? 0b111 : 0b001;
    EXPECT_EQ(tick_with({3, 0, 0}), 0b001u);
    EXPECT_EQ(tick_with({60, 0, 0}), all);
    EXPECT_EQ(tick_with({20, 20, 20}), all) << "the near node would have all of them again";
    EXPECT_EQ(tick_with({1, 0, 0}), 0b001u);
  }
}

TEST(Balancer, ANodesWordOnItsRegionComesBeforeItsZonesName) {
  Balancer balancer(NodeId{1}, {.slow_start = Nanos{0}, .near_load_max = 0.6});
  const std::array<BalanceMember, 4> members = {
      {{node(0), "a"}, {node(1), "us.b"}, {node(2), "c"}, {node(3), "eu.d"}}};
  balancer.set_members(members);
  balancer.set_links(~std::uint64_t{0});
  balancer.set_region(NodeId{1}, "eu");
  balancer.set_region(NodeId{2}, "eu");
  balancer.set_load(NodeId{1}, {.cpu = 1, .queue_depth = 1'000});
  EXPECT_EQ(near_of(balancer), 0b1011u);
  balancer.set_members(members);
  EXPECT_EQ(near_of(balancer), 0b1011u) << "a new configuration does not change it";
}

// So that adaptive tries it again.
TEST(Balancer, ForgetsThatANodeWasSlowWhileItGetsNoRequests) {
  Fleet fleet(5);
  UserResults told{.is_trusted = true};
  for (std::size_t i = 0; i < 5; ++i) {
    told.members[i] = {.successes = 10, .latency_ns = i == 1 ? 5e7 : 1e7, .line = 10};
  }
  for (int i = 0; i < 50; ++i) fleet.tick(told);
  const float slow = fleet.balancer.status(NodeId{2}).service_ns;
  EXPECT_GT(slow, 3 * fleet.balancer.status(NodeId{1}).service_ns);
  told.members[1] = {};
  for (int i = 0; i < 300; ++i) fleet.tick(told);
  EXPECT_LT(fleet.balancer.status(NodeId{2}).service_ns,
            1.2f * fleet.balancer.status(NodeId{1}).service_ns);
}

// A limited share of the requests explores.
TEST(Balancer, AdaptiveTriesASlowNodeNowAndThen) {
  constexpr int kTicks = 1'000, kRequests = 20;  // at each tick
  Fleet fleet(5);
  int tries = 0;
  for (int tick = 0; tick < kTicks; ++tick) {
    UserResults told{.is_trusted = true};
    for (int i = 0; i < kRequests; ++i) {
      const std::uint32_t id = fleet.choose(BalanceAlgorithm::kAdaptive);
      ASSERT_NE(id, 0u);
      fleet.caller->end(id - 1);
      told.members[id - 1].add({.successes = 1, .latency_ns = id == 2 ? 6e6 : 1e6, .line = 1});
      if (id == 2 && tick >= kTicks / 2) ++tries;
    }
    fleet.tick(told);
  }
  ASSERT_EQ(fleet.caller->nodes().uses_model, 1u);
  EXPECT_GT(tries, 0);
  EXPECT_LT(tries, kTicks / 2 * kRequests / 20) << "5 %";
}

// --- The model -----------------------------------------------------------------------------------

TEST(BalanceModel, LearnsWhatDependsOnTheLoad) {
  BalanceModel model;
  Prng random{1};
  for (int i = 0; i < 500; ++i) {
    const double cpu = static_cast<double>(random.below(1'000)) / 1'000;
    model.learn({1, 0, 0, cpu, 0, 0}, 0.8 * cpu - 0.1);
  }
  EXPECT_TRUE(model.is_good());
  EXPECT_NEAR(model.predict({1, 0, 0, 0.5, 0, 0}), 0.3, 0.02);
  EXPECT_LT(model.error(), model.error_without() / 4);
}

TEST(BalanceModel, IsNotUsedWhileItErrs) {
  BalanceModel model;
  EXPECT_FALSE(model.is_good()) << "it has learned nothing yet";
  for (int i = 0; i < 500; ++i) model.learn({1, 0, 0, 0, 0, 0}, 0.1);
  EXPECT_TRUE(model.is_good());
  Prng random{1};
  for (int i = 0; i < 500; ++i) {
    model.learn({1, 0, 0, 0, 0, 0}, random.below(2) == 0 ? 2 : -2);
  }
  EXPECT_FALSE(model.is_good()) << "its error has grown";
}

// --- News of other nodes -------------------------------------------------------------------------

TEST(BalanceNews, ArrivesAsItWasSent) {
  BalanceNews news{.region = "eu-1",
                   .load = {.cpu = 0.5f, .memory = 0.25f, .network = 1, .queue_depth = 7}};
  news.orders[63] = {.when_ms = 1'700'000'000'000, .weight = 0.5f, .draining = true};
  const std::vector<std::byte> bytes = encode(news);
  const auto heard = decode_balance_news(bytes);
  ASSERT_TRUE(heard);
  EXPECT_EQ(heard->region, "eu-1");
  EXPECT_EQ(heard->load.cpu, 0.5f);
  EXPECT_EQ(heard->load.queue_depth, 7u);
  EXPECT_EQ(heard->orders[63].when_ms, 1'700'000'000'000);
  EXPECT_EQ(heard->orders[63].weight, 0.5f);
  EXPECT_TRUE(heard->orders[63].draining);
  EXPECT_EQ(heard->orders[0].when_ms, 0);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_balance_news({bytes.data(), size})) << size;
  }
}

TEST(BalanceNews, WithARegionThatIsNoNameIsRefused) {
  EXPECT_TRUE(decode_balance_news(encode(BalanceNews{.region = std::string(kNameBytesMax, 'a')})));
  EXPECT_FALSE(
      decode_balance_news(encode(BalanceNews{.region = std::string(kNameBytesMax + 1, 'a')})));
  EXPECT_FALSE(decode_balance_news(encode(BalanceNews{.region = "a\nb"})));
}

TEST(BalanceNews, OfNoNodeOrWeightIsRefused) {
  BalanceNews news;
  news.orders[0] = {.when_ms = 1};
  for (const auto& [at, value] : {std::pair{32, 0}, {32, 65}, {35, 0x7f}, {12, 0xff}, {4, 2}}) {
    std::vector<std::byte> bytes = encode(news);
    bytes[static_cast<std::size_t>(at)] = static_cast<std::byte>(value);
    if (at == 12) bytes[13] = static_cast<std::byte>(value);
    EXPECT_FALSE(decode_balance_news(bytes)) << at;
  }
}

TEST(BalanceNews, TheLatestOrderCountsUnlessItsClockIsWrong) {
  BalanceOrders known{}, heard{};
  known[0] = {.when_ms = 100, .weight = 0.5f};
  heard[0] = {.when_ms = 99, .weight = 1};
  EXPECT_FALSE(merge(known, heard, 1'000));
  heard[0].when_ms = 101;
  EXPECT_TRUE(merge(known, heard, 1'000));
  EXPECT_EQ(known[0].weight, 1.0f);
  heard[0].when_ms = 1'000'000;
  EXPECT_FALSE(merge(known, heard, 1'000));
}

TEST(BalanceNews, OrdersGoOnWhenAllClocksAreSetBackByAnHour) {
  constexpr std::int64_t kHour = 3'600'000;
  BalanceOrders known{}, heard{};
  known[0] = heard[0] = {.when_ms = 2 * kHour, .weight = 0.5f};
  heard[0].when_ms += 1;  // as order() makes it
  heard[0].weight = 1;
  EXPECT_TRUE(merge(known, heard, kHour));
  EXPECT_EQ(known[0].weight, 1.0f);
}

}  // namespace
}  // namespace ringroad::control
