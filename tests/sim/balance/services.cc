#include "tests/sim/balance/services.h"

#include <algorithm>
#include <cstdio>
#include <format>
#include <memory>
#include <span>

#include "tests/sim/balance/world.h"

namespace ringroad::sim {
namespace {

using TroubleKind = Trouble::Kind;

constexpr std::size_t kSharedNodes = 6;
constexpr Nanos kLength = seconds(8);
// The node with this index is unreachable for this time. Control knows it at once.
constexpr std::size_t kLostNode = 3;
constexpr Nanos kLostFrom = seconds(5), kLostUntil = milliseconds(6'500);
// Of the mean response time, if no server fails. The oracle ignores zones, while a near instance
// may get four requests before others help.
constexpr double kOracleRatioMax = 4;

struct Served {
  Scenario scenario;
  Chooser chooser;
  std::uint64_t seed;
  bool has_failures = false;
};

void take_down(Served& served, std::size_t server, Nanos from, Nanos until) {
  served.scenario.troubles.push_back({.at = from, .server = server, .kind = TroubleKind::kDown});
  served.scenario.troubles.push_back({.at = until, .server = server, .kind = TroubleKind::kUp});
  served.has_failures = true;
}

// The first one is the nodes themselves. The second one needs two groups.
Served make_service(std::size_t number, Prng& random) {
  Served served{.scenario = {.name = number == 0 ? "" : std::format("service-{}", number),
                             .servers = number == 0   ? kSharedNodes
                                        : number == 1 ? 70
                                                      : 1 + random.below(8),
                             .load = number == 1 ? 0.05 : 0.4},
                .chooser = static_cast<Chooser>(number % kBalanceAlgorithms),
                .seed = random.next()};
  Scenario& scenario = served.scenario;
  scenario.service = scenario.name;
  scenario.first_slot = static_cast<std::uint32_t>(number) * 70;
  for (std::size_t server = 0; server < scenario.servers; ++server) {
    // Each service has an instance that stays in reach.
    const std::size_t node =
        number == 0 ? server : random.below(server == 0 ? kLostNode : kSharedNodes);
    scenario.nodes.push_back(node);
    if (node == kLostNode) take_down(served, server, kLostFrom, kLostUntil);
  }
  const std::size_t last = scenario.servers - 1;
  const Nanos at = milliseconds(1'000 + static_cast<std::int64_t>(random.below(2'000)));
  switch (number == 0 ? 0 : random.below(6)) {
    case 0:
      for (std::size_t server = 0; server <= last; ++server)
        take_down(served, server, at, at + seconds(1));
      break;
    case 1:
      take_down(served, last, at, at + seconds(2));
      break;
    case 2:
      scenario.troubles.push_back(
          {.at = at, .server = last, .kind = TroubleKind::kSpeed, .speed = 0.7});
      break;
    case 3:
      if (last < 2) break;  // the others could not do its work
      scenario.troubles.push_back({.at = at, .server = last, .kind = TroubleKind::kDeregister});
      scenario.troubles.push_back(
          {.at = at + seconds(1), .server = last, .kind = TroubleKind::kRegister});
      break;
    default:
      break;
  }
  return served;
}

// `has_passers_by`: services without requests come and go, and so groups change hands.
std::vector<Outcome> run_together(std::span<const Served> all, std::uint64_t seed,
                                  bool has_passers_by) {
  BalancedCluster cluster({"a", "a", "b", "b", "c", "c"}, Scenario{}.programs, seed);
  std::vector<std::unique_ptr<World>> worlds;
  for (const Served& one : all) {
    worlds.push_back(std::make_unique<World>(cluster, one.scenario, one.chooser, one.seed));
  }
  for (Nanos now; now < kLength; now = now + kControlTick) {
    const bool is_lost = now >= kLostFrom && now < kLostUntil;
    cluster.balancer().set_links(is_lost ? ~balance_bit(kLostNode) : kAllMembers);
    if (has_passers_by) {
      const auto tick = static_cast<std::uint32_t>(now.count / kControlTick.count);
      cluster.services()[std::format("passer-{}", tick)] = {
          {kServiceSlots - 1 - tick, NodeId{1}, "x"}};
      cluster.services().erase(std::format("passer-{}", tick - 3));
    }
    cluster.tick(now);
    for (const std::unique_ptr<World>& world : worlds) world->run_until(now + kControlTick);
  }
  std::vector<Outcome> outcomes;
  for (const std::unique_ptr<World>& world : worlds) outcomes.push_back(world->outcome());
  return outcomes;
}

}  // namespace

std::vector<std::string> judge_services(std::size_t count, std::uint64_t seed) {
  Prng random{seed};
  std::vector<Served> all;
  for (std::size_t number = 0; number <= count; ++number)
    all.push_back(make_service(number, random));
  const std::vector<Outcome> together = run_together(all, seed, true);
  std::vector<std::string> faults;
  std::printf("# %-12s %9s %16s %8s %8s %8s %8s\n", "mean in ms", "instances", "algorithm",
              "together", "alone", "oracle", "failures");
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::string name = i == 0 ? "nodes" : all[i].scenario.name;
    Served judged = all[i];
    const Outcome alone = run_together({&judged, 1}, seed, false).front();
    judged.chooser = Chooser::kOracle;
    const Outcome oracle = run_together({&judged, 1}, seed, false).front();
    const Outcome& own = together[i];
    std::printf("# %-12s %9zu %16s %8.2f %8.2f %8.2f %8s\n", name.c_str(), judged.scenario.servers,
                chooser_name(all[i].chooser), own.mean_ms(), alone.mean_ms(), oracle.mean_ms(),
                judged.has_failures ? "yes" : "no");
    if (own.choices_digest != alone.choices_digest) {
      faults.push_back(name + ": the others have changed its choices");
    }
    if (i != 0 && own.refused != 0) {
      faults.push_back(std::format("{}: {} choices were refused", name, own.refused));
    }
    const bool is_judged = !judged.has_failures && all[i].chooser != Chooser::kConsistentHash;
    if (is_judged && own.mean_ms() > kOracleRatioMax * oracle.mean_ms()) {
      faults.push_back(
          std::format("{}: {:.1f} times the oracle", name, own.mean_ms() / oracle.mean_ms()));
    }
  }
  return faults;
}

}  // namespace ringroad::sim
