// Balancing among the instances of services, without processes.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <thread>

#include "dataplane/base/prng.h"
#include "tests/sim/balance/cluster.h"

namespace ringroad::control {
namespace {

class Instances : public testing::Test {
 protected:
  using BySlot = std::map<int, int>;
  static constexpr int kRefused = -1;

  explicit Instances(const std::vector<std::string>& zones = {"", "", ""})
      : cluster_(zones, 2, 1, {.slow_start = seconds(4)}) {}

  void add(const std::string& service, std::uint32_t slot, std::uint16_t node) {
    cluster_.services()[service].push_back({slot, NodeId{node}, std::to_string(slot)});
  }
  void pass(Nanos time) {
    for (const Nanos end = now_ + time; now_ < end;) cluster_.tick(now_ = now_ + sim::kControlTick);
  }
  ServiceCaller& caller(std::size_t program = 0) { return cluster_.program(program).services; }
  BalanceCaller& nodes() { return cluster_.program(0).nodes; }
  ChosenInstance choose(const std::string& service, const BalanceFilter& filter = {},
                        BalanceAlgorithm algorithm = BalanceAlgorithm::kRoundRobin,
                        std::uint64_t key = 0, std::size_t program = 0) {
    return caller(program).choose(caller(program).find(service), algorithm, filter,
                                  Prng{key}.next());
  }
  static int slot_of(const ChosenInstance& chosen) {
    return chosen.node == 0 ? kRefused : static_cast<int>(chosen.type - kServiceMessageTypes);
  }
  // Each request ends before the next one, without a result.
  BySlot spread(const std::string& service, int times,
                BalanceAlgorithm algorithm = BalanceAlgorithm::kRoundRobin,
                std::size_t program = 0) {
    BySlot counts;
    for (int i = 0; i < times; ++i) {
      const ChosenInstance chosen =
          choose(service, {}, algorithm, static_cast<std::uint64_t>(i), program);
      ++counts[slot_of(chosen)];
      caller(program).at(chosen,
                         [](BalanceCaller& one, std::size_t member) { one.release(member); });
    }
    return counts;
  }
  // Three times in a row, for program 0.
  void fail(const std::string& service, int slot) {
    for (int failures = 0, tries = 0; failures < 3; ++tries) {
      ASSERT_LT(tries, 1'000);
      const ChosenInstance chosen = choose(service);
      const bool is_it = slot_of(chosen) == slot;
      failures += is_it ? 1 : 0;
      caller().at(chosen, [is_it](BalanceCaller& one, std::size_t member) {
        is_it ? one.report(member, false, 0) : one.release(member);
      });
    }
  }
  // As load_balancer_select() does it.
  void choose_node(const std::string& service, std::uint16_t node) {
    const ChosenInstance chosen = choose(service, {.among = balance_bit(node - 1u)});
    ASSERT_EQ(chosen.node, node);
    caller().remember(caller().find(service), chosen);
  }
  std::uint64_t failures_of(const std::string& service) {
    pass(sim::kControlTick);
    const std::vector<ServiceCounts> counts = cluster_.balancer().services().counts();
    return std::ranges::find(counts, service, &ServiceCounts::name)->failures;
  }

  sim::BalancedCluster cluster_;
  Nanos now_ = seconds(1'000);
};

class WebAndDb : public Instances {
 protected:
  WebAndDb() {
    add("web", 1, 2);
    add("web", 2, 3);
    add("db", 3, 2);
    pass(seconds(5));
  }
};

TEST_F(WebAndDb, AFailingInstanceIsEjectedForAllProgramsAndFromNoOtherService) {
  fail("web", 1);
  pass(sim::kControlTick);
  for (const std::size_t program : {0u, 1u}) {
    EXPECT_EQ(spread("web", 10, BalanceAlgorithm::kRoundRobin, program), (BySlot{{2, 10}}));
    EXPECT_EQ(spread("db", 10, BalanceAlgorithm::kRoundRobin, program), (BySlot{{3, 10}}));
  }
  EXPECT_EQ(nodes().nodes().usable, 0b111u);
}

TEST_F(WebAndDb, FailuresOfChoicesWithoutAServiceEjectNoInstance) {
  for (int i = 0; i < 3; ++i) caller().report(nodes(), 1, false, 0);
  pass(sim::kControlTick);
  EXPECT_EQ(nodes().nodes().usable, 0b101u);
  EXPECT_EQ(spread("web", 10), (BySlot{{1, 5}, {2, 5}}));
}

TEST_F(WebAndDb, ANodesOwnFailureRemovesAllItsInstances) {
  Balancer& balancer = cluster_.balancer();
  const auto expect_gone_and_back = [&](auto set) {
    set(true);
    pass(sim::kControlTick);
    EXPECT_EQ(spread("web", 10), (BySlot{{2, 10}}));
    EXPECT_EQ(spread("db", 1), (BySlot{{kRefused, 1}}));
    set(false);
    pass(seconds(10));
    EXPECT_EQ(spread("web", 10), (BySlot{{1, 5}, {2, 5}}));
  };
  expect_gone_and_back([&](bool is) { balancer.set_links(is ? 0b101 : 0b111); });
  expect_gone_and_back([&](bool is) { balancer.set_gossip(is ? 0b010 : 0, 0); });
  expect_gone_and_back([&](bool is) { balancer.set_draining(NodeId{2}, is); });
  expect_gone_and_back([&](bool is) { balancer.set_weight(NodeId{2}, is ? 0 : 1); });
}

TEST_F(WebAndDb, TheLastHealthyInstanceIsNeverEjected) {
  fail("db", 3);
  fail("web", 1);
  pass(sim::kControlTick);
  fail("web", 2);
  for (int tick = 0; tick < 3; ++tick) {
    for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
      EXPECT_EQ(spread("db", 4, static_cast<BalanceAlgorithm>(i)), (BySlot{{3, 4}}));
      EXPECT_EQ(spread("web", 4, static_cast<BalanceAlgorithm>(i)), (BySlot{{2, 4}}));
    }
    pass(sim::kControlTick);
  }
  cluster_.balancer().set_links(0b011);
  pass(sim::kControlTick);
  EXPECT_EQ(spread("web", 4), (BySlot{{1, 4}})) << "the ejected one is the last one now";
}

TEST_F(WebAndDb, AResultThatNamesOnlyANodeFindsItsService) {
  choose_node("web", 2);
  caller().report(nodes(), 1, false, 0);
  EXPECT_EQ(failures_of("web"), 1u);
  choose_node("db", 2);
  ServiceCaller other_thread(cluster_.program(0).service_results, 2);
  other_thread.use(cluster_.file().services, now_);
  other_thread.report(nodes(), 1, false, 0);
  EXPECT_EQ(failures_of("db"), 1u);
  EXPECT_EQ(choose("db", {.outstanding_max = 1}).node, 2u) << "its request has ended";
  EXPECT_EQ(failures_of("web"), 1u);
}

TEST_F(WebAndDb, AResultThatMayBeOfEitherServiceCountsForNeither) {
  choose_node("db", 2);
  choose_node("web", 2);
  caller().report(nodes(), 1, false, 0);
  caller().report(nodes(), 1, false, 0);
  EXPECT_EQ(failures_of("web") + failures_of("db"), 0u);
  for (const char* service : {"web", "db"}) {
    EXPECT_EQ(choose(service, {.among = 0b010, .outstanding_max = 1}).node, 2u)
        << "both have ended";
  }
  choose_node("db", 2);
  ASSERT_EQ(nodes().choose(BalanceAlgorithm::kRoundRobin, {.among = 0b010}), 2u);
  caller().report(nodes(), 1, false, 0);
  caller().report(nodes(), 1, false, 0);
  EXPECT_EQ(nodes().results().take_news(1).failures + failures_of("db"), 0u);
  choose_node("db", 2);
  caller().report(nodes(), 1, false, 0);
  EXPECT_EQ(failures_of("db"), 1u) << "no other choice is open any more";
}

TEST_F(WebAndDb, AProgramThatOnlySendsToOneServiceReportsOnIt) {
  caller().note_message(caller().find("web"));
  caller().report(nodes(), 1, false, 0);
  EXPECT_EQ(failures_of("web"), 1u);
  caller().note_message(caller().find("db"));
  caller().report(nodes(), 1, false, 0);
  EXPECT_EQ(failures_of("web") + failures_of("db"), 1u);
}

TEST_F(WebAndDb, ANewInstanceStartsSlowlyAndInheritsNothing) {
  fail("web", 1);
  cluster_.services()["web"].front() = {9, NodeId{2}, "another"};
  pass(sim::kControlTick);
  EXPECT_EQ(spread("web", 17), (BySlot{{2, 16}, {9, 1}}));
  pass(seconds(4));
  EXPECT_EQ(spread("web", 16), (BySlot{{2, 8}, {9, 8}}));
}

TEST_F(Instances, OnOneNodeShareTheLoadAndFailByThemselves) {
  add("work", 1, 2);
  add("work", 2, 2);
  add("work", 3, 3);
  pass(seconds(5));
  for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
    BySlot counts;
    for (std::uint64_t key = 0; key < 3'000; ++key) {
      ++counts[slot_of(choose("work", {}, static_cast<BalanceAlgorithm>(i), key))];
    }
    for (const int slot : {1, 2, 3}) EXPECT_NEAR(counts[slot], 1'000, 100) << "algorithm " << i;
  }
  fail("work", 1);
  EXPECT_EQ(spread("work", 10), (BySlot{{2, 5}, {3, 5}}));
}

TEST_F(Instances, BeyondOneGroupAllGetTheirShare) {
  for (std::uint32_t slot = 0; slot < 129; ++slot) add("many", slot, slot == 128 ? 3 : 2);
  pass(seconds(5));
  const BySlot all = spread("many", 2 * 129);
  EXPECT_EQ(all.size(), 129u);
  for (const auto& [slot, count] : all) EXPECT_EQ(count, 2) << slot;
  EXPECT_EQ(spread("many", 5'000, BalanceAlgorithm::kConsistentHash).size(), 129u);
  EXPECT_EQ(slot_of(choose("many", {.among = 0b100})), 128);
  fail("many", 128);
  pass(sim::kControlTick);
  EXPECT_FALSE(spread("many", 2 * 129).contains(128))
      << "it is alone in its group, but not the last";
  std::vector<ServiceInstance>& listed = cluster_.services()["many"];
  listed.erase(listed.begin(), listed.begin() + 126);
  pass(sim::kControlTick);
  EXPECT_EQ(spread("many", 10), (BySlot{{126, 5}, {127, 5}})) << "the first group has gone";
}

TEST_F(Instances, KeepTheirKeysWhenOthersComeGoOrDrain) {
  for (std::uint16_t slot = 1; slot <= 3; ++slot) add("cache", slot, slot);
  pass(sim::kControlTick);
  const auto owner = [&](std::uint64_t key) {
    return slot_of(choose("cache", {}, BalanceAlgorithm::kConsistentHash, key));
  };
  std::vector<int> before;
  for (std::uint64_t key = 0; key < 100; ++key) before.push_back(owner(key));
  cluster_.services()["cache"].erase(cluster_.services()["cache"].begin());
  cluster_.balancer().set_draining(NodeId{2}, true);
  pass(sim::kControlTick);
  for (std::uint64_t key = 0; key < 100; ++key) {
    if (before[key] == 1) continue;
    EXPECT_EQ(owner(key), before[key]) << key;
  }
  for (std::uint64_t key = 100; key < 300; ++key)
    EXPECT_EQ(owner(key / 2 + 100), 3) << "a new session";
}

class ZonedInstances : public Instances {
 protected:
  ZonedInstances() : Instances({"a", "b", "c"}) {}
};

TEST_F(ZonedInstances, ArePreferredAsFarAsTheyCanTakeTheLoad) {
  add("busy", 1, 1);
  add("busy", 2, 2);
  add("calm", 3, 2);
  pass(seconds(5));
  add("calm", 4, 1);
  pass(milliseconds(1'100));
  EXPECT_EQ(spread("calm", 16), (BySlot{{3, 12}, {4, 4}})) << "a quarter into its slow start";
  pass(seconds(3));
  BySlot open;
  for (int i = 0; i < 24; ++i) ++open[slot_of(choose("busy"))];
  EXPECT_EQ(open, (BySlot{{1, 14}, {2, 10}})) << "after 4 requests, the other zone helps";
  EXPECT_EQ(spread("calm", 16), (BySlot{{4, 16}}));
}

TEST(OpenChoicesOfThreads, EachEndsOnce) {
  OpenChoices open;
  constexpr std::uint32_t kChoices = 300;  // more than it has entries
  std::jthread([&] {
    for (std::uint32_t place = 0; place < kChoices; ++place) open.add(1, 7, place);
  }).join();
  EXPECT_FALSE(open.end_own(2, false).is_found);
  std::atomic<std::uint32_t> ended{0};
  const auto end_all = [&] {
    while (open.end_any(false).is_found) ++ended;
  };
  {
    const std::jthread first(end_all), second(end_all);
  }
  EXPECT_EQ(ended, kChoices);
}

}  // namespace
}  // namespace ringroad::control
