// The CPU plan as tables: a machine, a mask, a configuration, and where each role must land.
#include "hugepages/cpu_plan.h"

#include <gtest/gtest.h>

#include <numeric>

#include "dataplane/system/affinity.h"
#include "tests/source_file.h"
#include "tests/unit/hugepages/synthetic.h"

namespace ringroad {
namespace {

// Two sockets of eight cores with two threads each, numbered as Linux does: CPUs 0-7 and 8-15 are
// the first threads of node 0 and 1, CPU n+16 is the sibling of CPU n.
Topology dual_socket() {
  std::string numbers;
  for (int core = 0; core < 16; ++core) {
    numbers += (core == 0 ? "" : ",") + std::to_string(core) + "," + std::to_string(core + 16);
  }
  return synthetic("package:2 numa:1 core:8 pu:2(indexes=" + numbers + ")");
}

// Two P-cores with two threads each (CPUs 0-3), four E-cores (4, 6, 8, 10).
Topology hybrid() {
  auto t = read_xml_topology(source_file("tests/unit/hugepages/hybrid.xml"));
  EXPECT_TRUE(t.ok()) << t.status();
  return t.ok() ? *t : Topology{};
}

Topology flat(std::uint32_t cpus) {
  return synthetic("package:1 numa:1 core:" + std::to_string(cpus) + " pu:1");
}

Topology isolating(Topology topology, std::vector<std::uint32_t> cpus) {
  topology.isolated = std::move(cpus);
  return topology;
}

// What "auto" stands for.
std::uint32_t auto_io_lcores(const Topology& topology, std::uint64_t gigabits,
                             NodeConfig config = {}, CipherInstructions cpu = {.has_vaes = true},
                             std::span<const CardLocation> cards = {}) {
  config.dataplane.io_lcores = LcoreCount{};
  return with_io_lcores(config, topology, topology.ids(), gigabits * 1'000'000'000, cpu, cards)
      .io_lcores;
}

// "io 0@1 consensus@2 ...", in the plan's order.
std::string where(const CpuPlan& plan) {
  std::string text;
  for (const Placement& p : plan.placements) {
    text += (text.empty() ? "" : ", ") + placement_name(p) + "@" + std::to_string(p.cpu);
  }
  return text;
}

struct Case {
  const char* name;
  Topology topology;
  std::vector<std::uint32_t> allowed;  // empty: all
  CpuConfig config;
  CpuRoles roles;
  std::string expected;
  std::vector<std::string> shared;
};

std::vector<Case> placement_cases() {
  const CpuRoles all{}, io_control{false, true, false}, io_only{false, false, false};
  return {
      {"one CPU carries everything",
       flat(1),
       {},
       {},
       all,
       "io 0@0, consensus@0, control@0, log writer@0",
       {"CPU 0: io 0, consensus, control and log writer all share it"}},
      {"of two CPUs, io has one to itself",
       flat(2),
       {},
       {},
       all,
       "io 0@1, consensus@0, control@0, log writer@0",
       {"CPU 0: consensus, control and log writer all share it"}},
      {"two CPUs, two roles: nothing is shared",
       flat(2),
       {},
       {},
       io_control,
       "io 0@1, control@0",
       {}},
      {"one CPU, two roles",
       flat(1),
       {},
       {},
       io_control,
       "io 0@0, control@0",
       {"CPU 0: io 0 and control share it"}},
      {"four CPUs, one each, and CPU 0 is not for loops",
       flat(4),
       {},
       {},
       all,
       "io 0@1, consensus@2, control@0, log writer@3",
       {}},
      {"more io loops than CPUs take turns",
       flat(2),
       {},
       {.io_lcores = 3},
       io_only,
       "io 0@1, io 1@0, io 2@1",
       {"CPU 1: io 0 and io 2 share it"}},
      {"a mask is obeyed", flat(8), {5, 6}, {}, io_control, "io 0@5, control@6", {}},
      {"dual socket: one node, physical cores first",
       dual_socket(),
       {},
       {.io_lcores = 4},
       all,
       "io 0@1, io 1@2, io 2@3, io 3@4, consensus@5, control@0, log writer@6",
       {}},
      {"the node with more allowed cores is home",
       dual_socket(),
       {0, 1, 8, 9, 10, 11},
       {},
       io_control,
       "io 0@8, control@9",
       {}},
      {"a cgroup with CPUs of the second node only",
       dual_socket(),
       {9, 10, 11, 12},
       {},
       all,
       "io 0@9, consensus@10, control@11, log writer@12",
       {}},
      {"a core of the other node comes before a sibling",
       dual_socket(),
       {1, 17, 9},
       {},
       {true, false, false},
       "io 0@1, consensus@9",
       {}},
      {"hybrid: loops on P-cores, the rest on E-cores",
       hybrid(),
       {},
       {},
       all,
       "io 0@2, consensus@1, control@4, log writer@6",
       {}},
      {"explicit CPUs are obeyed, and set the home node",
       dual_socket(),
       {},
       {.io = {12, 13}, .control = 3},
       all,
       "io 0@12, io 1@13, consensus@8, control@3, log writer@9",
       {}},
      {"nothing automatic lands on an explicit CPU",
       flat(4),
       {},
       {.consensus = 1, .control = 2},
       all,
       "io 0@3, consensus@1, control@2, log writer@0",
       {}},
      {"explicit sharing is obeyed and named",
       flat(4),
       {},
       {.io = {2}, .consensus = 2},
       {true, false, false},
       "io 0@2, consensus@2",
       {"CPU 2: io 0 and consensus share it"}},
  };
}

TEST(CpuPlan, PlacesRoles) {
  for (const Case& c : placement_cases()) {
    SCOPED_TRACE(c.name);
    const auto allowed = c.allowed.empty() ? c.topology.ids() : c.allowed;
    const auto plan = plan_cpus(c.topology, allowed, c.config, c.roles);
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(where(*plan), c.expected);
    EXPECT_EQ(plan->shared, c.shared);
    EXPECT_TRUE(plan->warnings.empty()) << plan->warnings.front();
  }
}

TEST(CpuPlan, AutoFollowsTheCpuAndTheCipher) {
  const auto for_25_gigabits = [](const SecurityConfig& security, CipherInstructions cpu) {
    NodeConfig config;
    config.security = security;
    return auto_io_lcores(flat(32), 25, config, cpu);
  };
  EXPECT_EQ(for_25_gigabits({}, {}), 4u);
  EXPECT_EQ(for_25_gigabits({}, {.has_vaes = true}), 3u);
  EXPECT_EQ(for_25_gigabits({}, {.has_aes = false}), 16u);
  EXPECT_EQ(for_25_gigabits({.tls_enabled = false}, {}), 2u);
  EXPECT_EQ(for_25_gigabits({.fips = true}, {.has_vaes = true}), 7u);
}

TEST(CpuPlan, AutoTakesEnoughIoLcoresForTheLineRateAndLeavesACore) {
  EXPECT_EQ(auto_io_lcores(flat(8), 0), 1u) << "the speed is not known";
  EXPECT_EQ(auto_io_lcores(flat(8), 10), 1u);
  EXPECT_EQ(auto_io_lcores(flat(8), 40), 4u);
  EXPECT_EQ(auto_io_lcores(flat(2), 100), 1u);
  EXPECT_EQ(auto_io_lcores(flat(1), 100), 1u);
  EXPECT_EQ(auto_io_lcores(flat(64), 800), 16u);
  EXPECT_EQ(auto_io_lcores(hybrid(), 400), 1u) << "of two P-cores one is left";
}

TEST(CpuPlan, RefusesWhatItCannotDo) {
  struct Refusal {
    CpuConfig config;
    std::vector<std::uint32_t> allowed;
    const char* expected;
  };
  const Refusal refusals[] = {
      {{.io = {9}},
       {0, 1},
       "/cpu/io/0: 9 is not a CPU of this machine, which has 0-3; choose one "
       "of 0-1"},
      {{.io = {0, 2}},
       {0, 1, 3},
       "/cpu/io/1: CPU 2 is not allowed to this process, whose affinity "
       "mask has 0-1,3; choose one of these, or widen the mask "
       "(taskset, cgroup cpuset)"},
      {{.consensus = 3}, {0}, "/cpu/consensus: CPU 3 is not allowed"},
      {{.control = 7}, {0}, "/cpu/control: 7 is not a CPU"},
      {{.io_lcores = 0}, {0}, "/cpu/io_lcores: 0 is out of range; choose 1 to 16"},
      {{.io_lcores = 17}, {0}, "/cpu/io_lcores: 17 is out of range; choose 1 to 16"},
      {{.io_lcores = 3, .io = {0, 1}}, {0, 1}, "/cpu/io_lcores: 3 contradicts /cpu/io"},
      {{.io = std::vector<std::uint32_t>(17, 0)}, {0}, "/cpu/io: names 17 CPUs; name at most 16"},
      {{}, {}, "/cpu: this process is allowed no CPU"},
  };
  for (const Refusal& r : refusals) {
    const auto plan = plan_cpus(flat(4), r.allowed, r.config);
    ASSERT_FALSE(plan.ok()) << r.expected;
    EXPECT_NE(std::string(plan.status().message()).find(r.expected), std::string::npos)
        << plan.status();
  }
}

TEST(CpuPlan, WarnsOfPollOnASharedCpu) {
  const Topology t = flat(1);
  const auto plan = plan_cpus(t, t.ids(), {.idle = IdlePolicy::kPoll}, {false, true, false});
  ASSERT_TRUE(plan.ok());
  ASSERT_EQ(plan->warnings.size(), 1u);
  EXPECT_EQ(plan->warnings[0],
            "CPU 0: /cpu/idle is \"poll\" and io 0 and control share it: a loop that never sleeps "
            "starves the others; set /cpu/idle to \"adaptive\", or give each its CPU");
}

TEST(CpuPlan, WarnsOfTheOnePolicyThatKeepsASharedCpuBusy) {
  const Topology t = flat(1);
  const auto warning = [&](const CpuConfig& config) {
    const auto plan = plan_cpus(t, t.ids(), config, {true, false, false});
    return plan->warnings.empty() ? "" : plan->warnings[0];
  };
  EXPECT_EQ(warning({.idle = IdlePolicy::kPoll, .io_idle = IdlePolicy::kAdaptive}), "");
  EXPECT_EQ(warning({.consensus_idle = IdlePolicy::kPoll}),
            "CPU 0: /cpu/consensus_idle is \"poll\" and io 0 and consensus share it: a loop that "
            "never sleeps starves the others; set /cpu/consensus_idle to \"adaptive\", or give "
            "each its CPU");
}

TEST(CpuPlan, WarnsOfLoopsOnOnePhysicalCore) {
  const Topology t = dual_socket();
  const auto plan = plan_cpus(t, std::vector<std::uint32_t>{3, 19}, {}, {true, false, false});
  ASSERT_TRUE(plan.ok());
  EXPECT_TRUE(plan->shared.empty());
  ASSERT_EQ(plan->warnings.size(), 1u);
  EXPECT_EQ(plan->warnings[0],
            "io 0 (CPU 3) and consensus (CPU 19) are SMT siblings: each gets about half a core; "
            "allow more cores to this process");
}

// Whatever the machine, the mask and the number of loops: every role is placed once, on an allowed
// CPU, and a CPU is shared only when there are fewer CPUs than roles.
TEST(CpuPlan, SharesOnlyWhenItMust) {
  const Topology machines[] = {dual_socket(), hybrid(), flat(1), flat(2), flat(5)};
  for (const Topology& t : machines) {
    const auto everything = t.ids();
    for (std::size_t count = 1; count <= everything.size(); ++count) {
      const std::vector<std::uint32_t> allowed(everything.end() - static_cast<long>(count),
                                               everything.end());
      for (std::uint32_t io = 1; io <= kIoLcoresMax; ++io) {
        const auto plan = plan_cpus(t, allowed, {.io_lcores = io});
        ASSERT_TRUE(plan.ok()) << plan.status();
        ASSERT_EQ(plan->placements.size(), io + 3u);
        for (const Placement& p : plan->placements) {
          ASSERT_NE(std::find(allowed.begin(), allowed.end(), p.cpu), allowed.end());
          ASSERT_EQ(p.numa_node, t.find(p.cpu)->numa_node);
        }
        EXPECT_EQ(plan->shared.empty(), io + 3 <= count);
      }
    }
  }
}

TEST(CpuPlan, LoopsFloatOverPCoresOfTheirNodeWhileTheseSuffice) {
  const struct {
    const char* name;
    Topology topology;
    std::vector<std::uint32_t> allowed, floats_over;
  } cases[] = {
      {"the first socket",
       dual_socket(),
       {},
       {0, 1, 2, 3, 4, 5, 6, 7, 16, 17, 18, 19, 20, 21, 22, 23}},
      {"the second, of which more is allowed", dual_socket(), {7, 8, 9, 10}, {8, 9, 10}},
      {"P-cores", hybrid(), {}, {0, 1, 2, 3}},
      {"one P-core is too few for two loops", hybrid(), {0, 4, 6}, {0, 4, 6}},
      {"two CPUs", flat(2), {}, {0, 1}},
      {"one CPU", flat(1), {}, {0}},
      {"a CPU on each socket", dual_socket(), {0, 8}, {0, 8}},
  };
  for (const auto& c : cases) {
    const auto allowed = c.allowed.empty() ? c.topology.ids() : c.allowed;
    const auto plan = plan_cpus(c.topology, allowed, {});
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(plan->floating_cpus, c.floats_over) << c.name;
  }
}

TEST(CpuPlan, DescribesEveryPlacement) {
  const Topology t = hybrid();
  const auto plan = plan_cpus(t, t.ids(), {});
  ASSERT_TRUE(plan.ok());
  EXPECT_EQ(describe(*plan, t),
            "io 0        CPU 2  (core 1, package 0, NUMA node 0)\n"
            "consensus   CPU 1  (core 0, SMT sibling, package 0, NUMA node 0)\n"
            "control     CPU 4  (core 2, package 0, NUMA node 0, E-core)\n"
            "log writer  CPU 6  (core 3, package 0, NUMA node 0, E-core)\n");
}

TEST(CpuPlan, AllRolesGoToTheNumaNodeOfTheCard) {
  const Topology t = dual_socket();
  const CardLocation cards[] = {{"0000:af:00.0", 1}};
  const auto plan = plan_cpus(t, t.ids(), {.io_lcores = 4}, {}, cards);
  ASSERT_TRUE(plan.ok());
  for (const Placement& one : plan->placements) EXPECT_EQ(one.numa_node, 1u) << where(*plan);
  for (const std::uint32_t cpu : plan->floating_cpus) EXPECT_EQ(t.find(cpu)->numa_node, 1u);
  EXPECT_TRUE(plan->warnings.empty());
  EXPECT_EQ(auto_io_lcores(t, 400, {}, {}, cards), 7u);
  EXPECT_EQ(plan_cpus(t, t.ids(), {.io_lcores = 9}, {}, cards)->placements[8].numa_node, 1u)
      << "an SMT sibling there comes before a free core elsewhere";
}

TEST(CpuPlan, WarnsOfIoLoopsThatCannotBeAtTheirCard) {
  const Topology t = dual_socket();
  const CardLocation cards[] = {{"0000:af:00.0", 1}};
  const std::vector<std::string> warnings = {
      "0000:af:00.0 is on NUMA node 1, but not io 0 (CPU 1): packets cross between nodes; run the "
      "io lcores on CPUs 8-15,24-31"};
  EXPECT_EQ(plan_cpus(t, t.ids(), {.io = {1, 9}}, {}, cards)->warnings, warnings);
  EXPECT_EQ(plan_cpus(t, std::vector<std::uint32_t>{1, 2, 3, 4}, {}, {}, cards)->warnings,
            warnings);
}

using Cpus = std::vector<std::uint32_t>;

TEST(CpuPlan, IsolatedCpusAreAddedToTheKernelsMaskButNotToTheUsers) {
  const Topology t = isolating(flat(6), {3, 4});
  const struct {
    const char* name;
    Cpus mask, cpuset, allowed;
  } cases[] = {
      {"as inherited", {0, 1, 2, 5}, t.ids(), t.ids()},
      {"as inherited, in a cpuset", {1, 2}, {1, 2, 3}, {1, 2, 3}},
      {"a cpuset without isolated CPUs", {1, 2}, {1, 2}, {1, 2}},
      {"a container starts with its whole cpuset", {2, 3}, {2, 3}, {2, 3}},
      {"taskset to some ordinary CPUs", {0, 1}, t.ids(), {0, 1}},
      {"taskset to isolated CPUs", {4}, t.ids(), {4}},
      {"taskset leaves one isolated CPU out", {0, 1, 2, 4, 5}, t.ids(), {0, 1, 2, 4, 5}},
  };
  for (const auto& c : cases) EXPECT_EQ(cpus_for_node(t, c.mask, c.cpuset), c.allowed) << c.name;
}

TEST(CpuPlan, OnlyPollingLoopsAndNamedRolesGetIsolatedCpus) {
  constexpr IdlePolicy kPoll = IdlePolicy::kPoll;
  const struct {
    Topology topology;
    CpuConfig config;
    const char* expected;
    Cpus other_cpus;
  } cases[] = {
      {isolating(flat(6), {4, 5}),
       {.idle = kPoll},
       "io 0@4, consensus@1, control@0, log writer@2",
       {0, 1, 2, 3}},
      {isolating(flat(4), {1, 2, 3}),
       {.idle = kPoll},
       "io 0@1, consensus@0, control@0, log writer@0",
       {0}},
      {isolating(flat(4), {2, 3}),
       {.idle = kPoll, .consensus_idle = kPoll},
       "io 0@2, consensus@3, control@0, log writer@1",
       {0, 1}},
      {isolating(flat(4), {3}),
       {.idle = kPoll, .io_lcores = 2},
       "io 0@3, io 1@1, consensus@2, control@0, log writer@0",
       {0, 2}},
      {isolating(flat(4), {1, 2}), {}, "io 0@3, consensus@0, control@0, log writer@0", {0, 3}},
      {isolating(flat(4), {2, 3}),
       {.io = {2}, .control = 3},
       "io 0@2, consensus@1, control@3, log writer@0",
       {0, 1}},
      {isolating(dual_socket(), {12}),
       {.idle = kPoll},
       "io 0@12, consensus@8, control@9, log writer@10",
       avoiding(dual_socket().ids(), Cpus{12})},
  };
  for (const auto& c : cases) {
    const auto plan = plan_cpus(c.topology, c.topology.ids(), c.config);
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(where(*plan), c.expected);
    EXPECT_EQ(plan->other_cpus, c.other_cpus) << c.expected;
    EXPECT_EQ(plan->warnings, std::vector<std::string>{}) << c.expected;
  }
}

TEST(CpuPlan, TheCardsNumaNodeAndAWholeCoreComeBeforeIsolation) {
  const Topology t = isolating(dual_socket(), {2, 18});
  const CpuConfig config{.idle = IdlePolicy::kPoll, .io_lcores = 2};
  const CardLocation cards[] = {{"0000:af:00.0", 1}};
  EXPECT_EQ(where(*plan_cpus(t, t.ids(), config, {false, false, false})), "io 0@2, io 1@1");
  EXPECT_EQ(where(*plan_cpus(t, t.ids(), config, {false, false, false}, cards)), "io 0@8, io 1@9");
}

TEST(CpuPlan, ThreadsThatAreNotPinnedStayOffIsolatedCpus) {
  const Topology t = isolating(flat(4), {2, 3});
  const auto plan = plan_cpus(t, t.ids(), {.consensus_idle = IdlePolicy::kPoll});
  EXPECT_TRUE(plan->floats());
  EXPECT_EQ(plan->cpus_of(CpuRole::kIo), (Cpus{0, 1}));
  EXPECT_EQ(plan->cpus_of(CpuRole::kBackground), (Cpus{0, 1}));
  EXPECT_EQ(plan->cpus_of(CpuRole::kConsensus), Cpus{2});
  EXPECT_EQ(plan_cpus(t, Cpus{2, 3}, {})->cpus_of(CpuRole::kIo), (Cpus{2, 3})) << "it has no other";
}

TEST(CpuPlan, AutoCountsIsolatedCpusOnlyForLoopsThatPoll) {
  const Topology t = isolating(flat(8), {3, 4, 5, 6, 7});
  NodeConfig config;
  EXPECT_EQ(auto_io_lcores(t, 100, config), 2u);
  config.cpu.idle = IdlePolicy::kPoll;
  EXPECT_EQ(auto_io_lcores(t, 100, config), 7u);
}

TEST(CpuPlan, AfterIsolatingWhatItAdvisesItAdvisesTheSame) {
  for (const Topology& before : {dual_socket(), hybrid(), flat(1), flat(2), flat(5)}) {
    for (std::uint32_t io = 1; io <= kIoLcoresMax; ++io) {
      SCOPED_TRACE(describe(before) + ", io lcores: " + std::to_string(io));
      const CpuConfig config{.idle = IdlePolicy::kPoll, .io_lcores = io};
      const Cpus advised = cpus_to_isolate(*plan_cpus(before, before.ids(), config));
      EXPECT_EQ(advised.empty(), io >= before.cpus.size());
      EXPECT_FALSE(std::ranges::contains(advised, 0u));
      const Topology after = isolating(before, advised);
      const Cpus inherited = avoiding(after.ids(), advised);
      const auto plan = plan_cpus(after, cpus_for_node(after, inherited, after.ids()), config);
      ASSERT_TRUE(plan.ok()) << plan.status();
      EXPECT_EQ(cpus_to_isolate(*plan), advised);
    }
  }
}

}  // namespace
}  // namespace ringroad
