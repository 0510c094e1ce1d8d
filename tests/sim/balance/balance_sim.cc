// How well the balancing algorithms choose: p99 and throughput of each, beside random choice, JBSQ
// and an oracle.
//
//   balance_sim [--servers N]... [--from S] [--seeds K] [--silent] [--plot FILE.svg]
//               [--services N]
//
// The adaptive algorithm was tuned on seeds below 1000, so it is judged on others. Output is TAP; a
// case fails if adaptive misses one of its three goals (see judge()). With --services, a further
// case for each seed runs so many services together (see services.h).
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "dataplane/system/command_line.h"
#include "tests/sim/balance/plot.h"
#include "tests/sim/balance/scenarios.h"
#include "tests/sim/balance/services.h"

namespace {

using namespace ringroad;
using namespace ringroad::sim;

constexpr std::size_t kAdaptive = static_cast<std::size_t>(Chooser::kAdaptive);
constexpr std::size_t kOracle = static_cast<std::size_t>(Chooser::kOracle);

struct Seeds {
  std::uint64_t from = 1'001, count = 3;
};

Outcome run_seeds(const Scenario& scenario, Chooser chooser, Seeds seeds) {
  Outcome sum;
  for (std::uint64_t seed = seeds.from; seed < seeds.from + seeds.count; ++seed) {
    const Outcome outcome = World::run_alone(scenario, chooser, seed, kRunLength);
    sum.latency.add(outcome.latency);
    sum.answered += outcome.answered;
    sum.lost += outcome.lost;
    sum.seconds += outcome.seconds;
  }
  return sum;
}

void print_table(const std::vector<Judged>& rows) {
  std::printf("# %-26s", "p99 in ms, and requests/s");
  for (std::size_t k = 0; k < kChoosers; ++k) {
    std::printf(" %15s", chooser_name(static_cast<Chooser>(k)));
  }
  std::printf("\n");
  for (const Judged& row : rows) {
    std::printf("# %-26s", row.scenario.name.c_str());
    for (const Outcome& outcome : row.outcomes) std::printf(" %15.2f", outcome.p99_ms());
    std::printf("\n# %-26s", "");
    for (const Outcome& outcome : row.outcomes) std::printf(" %15.0f", outcome.throughput());
    std::printf("\n");
  }
}

// Adaptive has a lower p99 than each other algorithm in at least 4 scenarios, never more than 1.1
// times the best one's, and in steady scenarios at most 1.3 times the oracle's. No algorithm leaves
// a busy zone's requests there, while servers of others are idle.
std::vector<std::string> judge(const std::vector<Judged>& rows) {
  std::vector<std::string> faults;
  std::size_t won = 0;
  for (const Judged& row : rows) {
    double best_other = 1e300;
    for (std::size_t k = 0; k < kBalanceAlgorithms; ++k) {
      if (k != kAdaptive) best_other = std::min(best_other, row.outcomes[k].p99_ms());
    }
    const double own = row.outcomes[kAdaptive].p99_ms();
    const double oracle = row.outcomes[kOracle].p99_ms();
    won += own < best_other ? 1 : 0;
    char text[160] = "";
    if (own > 1.1 * best_other) {
      std::snprintf(text, sizeof text, "%s: %.2f times the best algorithm",
                    row.scenario.name.c_str(), own / best_other);
      faults.emplace_back(text);
    }
    for (std::size_t k = 0; k < kBalanceAlgorithms && row.scenario.has_zones; ++k) {
      const double ratio = row.outcomes[k].p99_ms() / oracle;
      if (ratio < 5) continue;
      std::snprintf(text, sizeof text, "%s: %s takes %.0f times as long as the oracle",
                    row.scenario.name.c_str(), kBalanceAlgorithmNames[k], ratio);
      faults.emplace_back(text);
    }
    if (row.scenario.is_steady && own > 1.3 * oracle) {
      std::snprintf(text, sizeof text, "%s: %.2f times the oracle", row.scenario.name.c_str(),
                    own / oracle);
      faults.emplace_back(text);
    }
  }
  if (won < 4) faults.push_back("the best in " + std::to_string(won) + " scenarios only");
  return faults;
}

std::vector<Judged> run_all(const std::vector<Scenario>& scenarios, Seeds seeds) {
  std::vector<Judged> rows;
  for (const Scenario& scenario : scenarios) {
    Judged& row = rows.emplace_back(Judged{.scenario = scenario, .outcomes = {}});
    for (std::size_t k = 0; k < kChoosers; ++k) {
      row.outcomes[k] = run_seeds(scenario, static_cast<Chooser>(k), seeds);
    }
  }
  return rows;
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::size_t> fleets = {16};
  Seeds seeds;
  bool is_silent = false;
  std::size_t services = 0;
  std::string plot;
  args::App app{"Balancing algorithms in simulated fleets"};
  app.add_option("--servers", fleets, "how many; several fleets run one after the other")
      ->check(args::range(5u, 64u));
  app.add_option("--from", seeds.from, "the first seed")->capture_default_str();
  app.add_option("--seeds", seeds.count, "how many")
      ->check(args::range(1u, 1'000u))
      ->capture_default_str();
  app.add_flag("--silent", is_silent, "replies do not say how many requests their server has");
  app.add_option("--services", services, "also run so many services on shared nodes")
      ->check(args::range(2u, 100u));
  app.add_option("--plot", plot, "an SVG of the last fleet's p99");
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  int number = 0;
  bool is_fine = true;
  std::vector<Judged> rows;
  for (const std::size_t servers : fleets) {
    std::vector<Scenario> scenarios = balance_scenarios(servers);
    for (Scenario& scenario : scenarios) scenario.tells_queue = !is_silent;
    std::printf("# %zu servers, %zu programs\n", servers, scenarios.front().programs);
    rows = run_all(scenarios, seeds);
    print_table(rows);
    const std::vector<std::string> faults = judge(rows);
    for (const std::string& fault : faults) std::printf("# adaptive: %s\n", fault.c_str());
    std::printf("%s %d - adaptive reaches its goals with %zu servers\n",
                faults.empty() ? "ok" : "not ok", ++number, servers);
    std::fflush(stdout);
    is_fine &= faults.empty();
  }
  for (std::uint64_t seed = seeds.from; services != 0 && seed < seeds.from + seeds.count; ++seed) {
    const std::vector<std::string> faults = judge_services(services, seed);
    for (const std::string& fault : faults) std::printf("# %s\n", fault.c_str());
    std::printf("%s %d - each of %zu services is balanced by itself\n",
                faults.empty() ? "ok" : "not ok", ++number, services);
    is_fine &= faults.empty();
  }
  std::printf("1..%d\n", number);
  if (!plot.empty() && !draw_plot(plot, rows)) {
    std::fprintf(stderr, "%s: cannot be written\n", plot.c_str());
    return 1;
  }
  return is_fine ? 0 : 1;
}
