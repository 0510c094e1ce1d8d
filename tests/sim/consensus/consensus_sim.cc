// Runs clusters of nodes through seeded worlds (world.h) and reports their failures.
//
//   consensus_sim [--from S] [--seeds N] [--minutes M] [--mode links|direct] [--processes P]
//                 [--troubles A,B,...] [--trouble-ms T] [--timeline LINES] [--every-fault]
//                 [--every-pair] [--verbose]
//
// Runs seeds S to S+N-1, or as many as fit into M minutes. Prints TAP. A failure's report has the
// command that replays it (explain.h). At the end stand the counts of all kinds of fault (tally.h);
// with --every-fault a count of 0 is a failure. So is, with --every-pair, a pair of long operations
// that never met (operations.h).
#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <map>
#include <optional>
#include <string>

#include "dataplane/system/command_line.h"
#include "tests/sim/consensus/explain.h"
#include "tests/sim/consensus/runner.h"
#include "tests/sim/consensus/tap.h"

namespace {

using namespace ringroad;
using namespace ringroad::raft;
using namespace ringroad::raft::sim;

struct Options {
  std::uint64_t from = 1;
  std::uint64_t seeds = 200;
  std::uint64_t minutes = 0;
  std::uint64_t trouble_ms = 0;
  std::size_t timeline = 0;
  unsigned processes = 2;
  Mode mode = Mode::kLinks;
  TroubleSet troubles = kAllTroubles;
  bool verbose = false;
  bool every_fault = false;
  bool every_pair = false;
};

std::optional<TroubleSet> parse_troubles(const std::string& text) {
  if (text == "none") return TroubleSet{};
  std::uint32_t bits = 0;
  for (std::size_t begin = 0; begin < text.size();) {
    const std::size_t end = std::min(text.find(',', begin), text.size());
    const std::string name = text.substr(begin, end - begin);
    std::size_t i = 0;
    while (i < kTroubles && name_of(static_cast<Trouble>(i)) != name) ++i;
    if (i == kTroubles) return std::nullopt;
    bits |= 1u << i;
    begin = end + 1;
  }
  return TroubleSet{bits};
}

void add_options(args::App& app, Options& options) {
  app.add_option("--from", options.from, "the first seed")->capture_default_str();
  app.add_option("--seeds", options.seeds, "how many")->capture_default_str();
  app.add_option("--minutes", options.minutes, "as many as fit into these instead");
  const auto set_mode = [&options](const std::string& name) {
    options.mode = name == "links" ? Mode::kLinks : Mode::kDirect;
  };
  app.add_option_function("--mode", set_mode, "links or direct: what carries messages")
      ->check(args::one_of({"links", "direct"}));
  app.add_option("--processes", options.processes, "at a time")
      ->check(args::range(1, 64))
      ->capture_default_str();
  app.add_option_function(
      "--troubles",
      [&options](const std::string& text) {
        const auto troubles = parse_troubles(text);
        if (!troubles) args::reject("--troubles", "no such kind in " + text);
        options.troubles = *troubles;
      },
      "of those that a seed has, only these: A,B,...");
  app.add_option("--trouble-ms", options.trouble_ms, "how long they last");
  app.add_option("--timeline", options.timeline, "so many last events of each seed");
  app.add_flag("--every-fault", options.every_fault, "fail when a kind of trouble never happened");
  app.add_flag("--every-pair", options.every_pair,
               "fail when two long operations never met that can meet");
  app.add_flag("--verbose", options.verbose, "a line for each seed");
}

Scenario scenario_of(const Options& options, std::uint64_t seed) {
  Scenario scenario = draw_scenario(seed, options.mode, options.troubles);
  if (options.trouble_ms > 0) {
    scenario.trouble_time = milliseconds(static_cast<std::int64_t>(options.trouble_ms));
  }
  return scenario;
}

void print_seed(const Scenario& s, const Report& r) {
  std::printf(
      "# seed %" PRIu64 ": hash %016" PRIx64 ", %" PRIu64 " events, %" PRIu64 " elections, %" PRIu64
      " committed, %" PRIu64 " requests, recovery %" PRId64 " ms%s; %s\n",
      s.seed, r.hash, r.events, r.elections, r.committed, r.requests, r.recovery.count / 1'000'000,
      r.is_quorum_lost ? ", quorum lost to damage" : "", describe(s).c_str());
}

// The reports of all seeds.
class Sum {
 public:
  void add(const Scenario& scenario, const Report& report) {
    const std::uint64_t seed = scenario.seed;
    ++seeds_;
    events_ += report.events;
    elections_ += report.elections;
    requests_ += report.requests;
    quorums_lost_ += report.is_quorum_lost;
    slowed_ += report.has_slowed_writers;
    tally_.add(report.tally);
    if (scenario.load.writers > 0) pairs_.add(report.pairs);
    digest_ += mixed(mixed(0, seed), report.hash);  // of all seeds, in any order
    if (!report.failure.empty()) failed_.emplace(seed, report);
  }
  std::uint64_t seeds() const { return seeds_; }
  const std::map<std::uint64_t, Report>& failed() const { return failed_; }

  void print(double elapsed_seconds) const {
    std::printf("# %" PRIu64 " seeds in %.0f s: %" PRIu64 " events, %" PRIu64 " elections, %" PRIu64
                " requests answered, %" PRIu64 " quorums lost to damage, %" PRIu64
                " times writers were slowed, %zu failures; digest %016" PRIx64 "\n# how often:\n",
                seeds_, elapsed_seconds, events_, elections_, requests_, quorums_lost_, slowed_,
                failed_.size(), digest_);
    for (std::size_t i = 0; i < kFaults; ++i) {
      const auto fault = static_cast<Fault>(i);
      std::printf("#   %12" PRIu64 "  %s\n", tally_[fault], std::string(name_of(fault)).c_str());
    }
  }
  // A row for each operation, with a column for each one up to it.
  void print_pairs() {
    std::printf("# pairs of operations that met beside writers, at one node or at two (!):\n");
    for (std::size_t row = 0; row < kOperations; ++row) {
      std::string line =
          std::to_string(row + 1) + "  " + std::string(name_of(static_cast<Operation>(row)));
      line.resize(18, ' ');
      for (std::size_t column = 0; column <= row; ++column) line += cell(row, column);
      std::printf("# %s\n", line.c_str());
    }
  }
  // The pairs that never met: those of links over links, all others of single messages.
  std::vector<std::string> apart(Mode mode) {
    std::vector<std::string> all;
    for (std::size_t row = 0; row < kOperations; ++row) {
      const bool is_of_links = static_cast<Operation>(row) == Operation::kRenewal;
      if (is_of_links != (mode == Mode::kLinks)) continue;
      for (std::size_t column = 0; column <= row; ++column) {
        const auto a = static_cast<Operation>(row), b = static_cast<Operation>(column);
        if (where_they_meet(a, b).place == Place::kNowhere || pairs_.at(a, b) > 0) continue;
        all.push_back(std::string(name_of(a)) + " and " + std::string(name_of(b)));
      }
    }
    return all;
  }
  // The kinds with the count 0.
  std::vector<std::string> missing() const {
    std::vector<std::string> all;
    for (std::size_t i = 0; i < kFaults; ++i) {
      const auto fault = static_cast<Fault>(i);
      if (tally_[fault] == 0) all.emplace_back(name_of(fault));
    }
    return all;
  }
  bool slows_few_writers() const { return slowed_ * 500 <= seeds_; }
  bool loses_few_quorums() const { return quorums_lost_ * 100 <= seeds_; }

 private:
  std::string cell(std::size_t row, std::size_t column) {
    const auto a = static_cast<Operation>(row), b = static_cast<Operation>(column);
    const Place place = where_they_meet(a, b).place;
    std::string text = place == Place::kNowhere ? "-" : std::to_string(pairs_.at(a, b));
    if (place == Place::kTwoNodes) text += "!";
    return std::string(text.size() < 7 ? 7 - text.size() : 1, ' ') + text;
  }

  std::uint64_t seeds_ = 0, events_ = 0, elections_ = 0, requests_ = 0, quorums_lost_ = 0;
  std::uint64_t slowed_ = 0;
  std::uint64_t digest_ = 0;
  Tally tally_;
  Pairs pairs_;
  std::map<std::uint64_t, Report> failed_;
};

void run_with_timelines(const Options& options, const TakeReport& take) {
  for (std::uint64_t seed = options.from; seed < options.from + options.seeds; ++seed) {
    const Outcome outcome = run_apart(scenario_of(options, seed), options.timeline);
    for (const std::string& line : outcome.lines) std::printf("# %s\n", line.c_str());
    if (!outcome.report.failure.empty()) print_indented(outcome.report.failure);
    if (!take(seed, outcome.report)) break;
  }
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  args::App app{"Clusters of nodes in seeded worlds"};
  add_options(app, options);
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  constexpr std::size_t kFailuresMax = 5;
  constexpr std::uint64_t kProgressEvery = 250;
  const auto begun = std::chrono::steady_clock::now();
  const auto elapsed = [begun] {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
  };
  if (options.minutes > 0) options.seeds = ~std::uint64_t{0} >> 1;
  Sum sum;
  const auto take = [&](std::uint64_t seed, const Report& report) {
    const Scenario scenario = scenario_of(options, seed);
    sum.add(scenario, report);
    if (options.verbose) print_seed(scenario, report);
    if (!report.failure.empty()) {
      std::printf("# seed %" PRIu64 ": %s\n", seed, kind_of(report.failure).c_str());
    }
    if (sum.seeds() % kProgressEvery == 0) {
      std::printf("# %" PRIu64 " seeds, %.0f s\n", sum.seeds(), elapsed());
    }
    std::fflush(stdout);
    const bool has_time =
        options.minutes == 0 || elapsed() < 60.0 * static_cast<double>(options.minutes);
    return has_time && sum.failed().size() < kFailuresMax;
  };
  if (options.timeline > 0) {
    run_with_timelines(options, take);
  } else {
    run_seeds(
        options.from, options.seeds, options.processes,
        [&](std::uint64_t seed) { return scenario_of(options, seed); }, take);
    for (const auto& [seed, report] : sum.failed()) {
      explain(argv[0], scenario_of(options, seed), report);
    }
  }
  sum.print(elapsed());
  sum.print_pairs();
  Tap tap;
  tap.tell(sum.failed().empty(), "clusters keep Raft's promises in every world");
  if (options.every_fault) {
    const auto missing = sum.missing();
    for (const std::string& what : missing) std::printf("# never: %s\n", what.c_str());
    tap.tell(missing.empty(), "every kind of trouble happened");
    tap.tell(sum.loses_few_quorums(), "damage took the quorum of no more than one world of 100");
    tap.tell(sum.slows_few_writers(), "writers outran snapshots in no more than one world of 500");
  }
  if (options.every_pair) {
    const auto apart = sum.apart(options.mode);
    for (const std::string& what : apart) std::printf("# never met: %s\n", what.c_str());
    tap.tell(apart.empty(), "every pair of long operations met");
  }
  return tap.finish();
}
