// Runs Twins scenarios, and fails if one breaks an invariant or does not recover after its healing.
//
//   twins [--nodes N...] [--scenarios COUNT...] [--from SEED] [--enumerate SLOTS] [--jobs J]
//   [--trace]
//
// Each number of nodes has its count of scenarios. README.md of the folder above has examples.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <string>
#include <thread>
#include <vector>

#include "dataplane/system/command_line.h"
#include "tests/sim/byzantine/world.h"
#include "tests/sim/consensus/tap.h"

namespace {

using namespace ringroad::byzantine::twins;
using ringroad::raft::sim::Tap;

constexpr std::size_t kFailuresTold = 5;
// Fewer scenarios may lack a kind of event by chance.
constexpr std::uint64_t kScenariosForAllEvents = 300;

struct Options {
  std::vector<std::uint32_t> nodes = {4, 7};
  std::vector<std::uint64_t> scenarios = {1'000};
  std::uint64_t from = 1;
  std::uint32_t slots = 0;  // to enumerate; 0: draw
  unsigned jobs = 1;
  bool traces = false;
};

struct Sum {
  std::array<std::uint64_t, kEvents> counts{};
  std::uint64_t failed = 0;
  std::vector<std::string> failures;
};

// For the handler of SIGABRT: a broken invariant of the core ends the process.
thread_local std::string running;

void on_abort(int) {
  const ssize_t written = write(STDERR_FILENO, running.data(), running.size());
  _exit(written < 0 ? 1 : 134);
}

Sum run_share(const Options& options, std::uint32_t nodes, std::uint64_t count, unsigned job) {
  const std::string replay =
      "twins --nodes " + std::to_string(nodes) +
      (options.slots > 0 ? " --enumerate " + std::to_string(options.slots) : "") +
      " --trace --from ";
  Sum sum;
  for (std::uint64_t seed = options.from + job; seed < options.from + count; seed += options.jobs) {
    running = replay + std::to_string(seed);
    const Scenario scenario = options.slots > 0 ? enumerated_scenario(nodes, options.slots, seed)
                                                : draw_scenario(nodes, seed);
    if (options.traces) std::puts(describe(scenario).c_str());
    const Report report = run(scenario, options.traces);
    for (std::size_t i = 0; i < kEvents; ++i) sum.counts[i] += report.counts[i];
    if (!report.failure.empty() && ++sum.failed <= kFailuresTold) {
      sum.failures.push_back(report.failure + "  (" + running + ")");
    }
  }
  return sum;
}

void run_all(Tap& tap, const Options& options, std::uint32_t nodes, std::uint64_t count) {
  const auto began = std::chrono::steady_clock::now();
  std::vector<Sum> sums(options.jobs);
  std::vector<std::thread> threads;
  for (unsigned job = 1; job < options.jobs; ++job) {
    threads.emplace_back([&, job] { sums[job] = run_share(options, nodes, count, job); });
  }
  sums[0] = run_share(options, nodes, count, 0);
  for (std::thread& thread : threads) thread.join();
  Sum all;
  for (const Sum& sum : sums) {
    for (std::size_t i = 0; i < kEvents; ++i) all.counts[i] += sum.counts[i];
    all.failed += sum.failed;
    for (const std::string& failure : sum.failures) std::printf("# %s\n", failure.c_str());
  }
  const std::string name = std::to_string(nodes) + " nodes: ";
  tap.tell(all.failed == 0, name + std::to_string(count - all.failed) + " of " +
                                std::to_string(count) + " scenarios are safe and recover");
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  std::printf("# %.1f s\n", took.count());
  // Enumerated scenarios have only twins and partitions.
  const std::size_t kinds = options.slots > 0 ? kEvidence + 1 : kEvents;
  for (std::size_t i = 0; i < kinds; ++i) {
    std::printf("# %12" PRIu64 " %s\n", all.counts[i], kEventNames[i]);
  }
  if (count < kScenariosForAllEvents) return;
  tap.tell(std::ranges::count(std::span(all.counts).first(kinds), 0) == 0,
           name + "each kind of event has happened");
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  ringroad::args::App app{"Twins scenarios for the Byzantine mode"};
  app.add_option("--nodes", options.nodes, "voters")->check(ringroad::args::range(4U, kVotersMax));
  app.add_option("--scenarios", options.scenarios, "so many for each number of nodes");
  app.add_option("--from", options.from, "the first seed")->capture_default_str();
  app.add_option("--enumerate", options.slots, "all leaders and splits of so many slots")
      ->check(ringroad::args::range(1, 4));
  app.add_option("--jobs", options.jobs, "threads")->check(ringroad::args::range(1, 256));
  app.add_flag("--trace", options.traces, "run one scenario, and print all that happens");
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  std::signal(SIGABRT, on_abort);
  Tap tap;
  for (std::size_t i = 0; i < options.nodes.size(); ++i) {
    const std::uint32_t nodes = options.nodes[i];
    std::uint64_t count = options.scenarios[std::min(i, options.scenarios.size() - 1)];
    if (options.slots > 0 && app.count("--scenarios") == 0)
      count = count_enumerated(nodes, options.slots);
    run_all(tap, options, nodes, options.traces ? 1 : count);
  }
  return tap.finish();
}
