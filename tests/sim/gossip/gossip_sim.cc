// How soon the death of a node is known, in seeded worlds.
//
//   gossip_sim [--nodes N...] [--from S] [--seeds N] [--minutes M] [--loss PERCENT] ...
//
// In each world a node dies. Prints percentiles of the time until the first node knows it and until
// all do, and the bytes that a node sends a second. Output is TAP: a case fails if a death is known
// too late, or if any live node is declared dead.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "dataplane/system/command_line.h"
#include "tests/sim/gossip/world.h"

namespace {

using namespace ringroad;
using namespace ringroad::control;
using namespace ringroad::control::sim;

struct Deaths {
  std::vector<Nanos> first, everywhere;  // until one node knew it, and until all did
  std::size_t false_alarms = 0;          // live nodes that were declared dead
  std::size_t unknown = 0;               // worlds in which not all knew the truth in the end
  double bytes_per_second = 0;           // of a node, summed over the worlds
};

// Runs one world for `alive`, and then kills a node.
void add_death(const WorldOptions& options, Nanos alive, Nanos limit, Deaths& deaths) {
  World world(options);
  world.start_all();
  if (!world.run_until_agreed(seconds(60))) ++deaths.unknown;
  world.run(seconds(20));
  world.clear();
  const std::uint64_t sent = world.bytes_sent();
  const Nanos begun = world.now();
  Prng prng(options.seed);
  world.run(alive + Nanos{static_cast<std::int64_t>(prng.below(1'000'000'000))});
  deaths.bytes_per_second += static_cast<double>(world.bytes_sent() - sent) * 1e9 /
                             static_cast<double>((world.now() - begun).count) /
                             static_cast<double>(options.nodes);

  const NodeId dead = node_id(1 + prng.below(options.nodes));
  const Nanos died = world.now();
  world.kill(dead);
  world.run(limit * 3);
  const std::vector<Nanos> times = world.times(GossipEventKind::kFailed, dead);
  deaths.false_alarms += world.count(GossipEventKind::kFailed) - times.size();
  if (times.size() != options.nodes - 1) {
    ++deaths.unknown;
    return;
  }
  deaths.first.push_back(times.front() - died);
  deaths.everywhere.push_back(times.back() - died);
}

void print_percentiles(const char* what, std::vector<Nanos> times) {
  std::ranges::sort(times);
  const auto at = [&times](double share) {
    if (times.empty()) return 0.0;
    const auto index =
        static_cast<std::size_t>(std::lround(share * static_cast<double>(times.size() - 1)));
    return static_cast<double>(times[index].count) / 1e9;
  };
  std::printf("#   %-10s p50 %5.2f s  p90 %5.2f s  p99 %5.2f s  p99.9 %5.2f s  max %5.2f s\n", what,
              at(0.5), at(0.9), at(0.99), at(0.999), at(1));
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::size_t> sizes{4, 8, 16, 32, 64};
  std::uint64_t from = 1, seeds = 100;
  std::string profile = "lan";
  double loss = 0, minutes = 1.0 / 6;
  args::App app{"How soon gossip knows that a node died"};
  app.add_option("--nodes", sizes, "one or more sizes of cluster")
      ->check(args::range(2, 64))
      ->capture_default_str();
  app.add_option("--from", from, "the first seed")->capture_default_str();
  app.add_option("--seeds", seeds, "worlds of each size")->capture_default_str();
  app.add_option("--minutes", minutes, "simulated, in which all live before one dies")
      ->check(args::range(0.1, 10'000.0))
      ->capture_default_str();
  app.add_option("--profile", profile, "the timers")
      ->check(args::one_of({"lan", "wide"}))
      ->capture_default_str();
  app.add_option("--loss", loss, "percent of all messages that are lost")
      ->check(args::range(0, 50))
      ->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  const bool is_wide = profile == "wide";
  const Nanos limit = is_wide ? seconds(15) : seconds(3);
  const Nanos alive{static_cast<std::int64_t>(minutes * 60e9)};
  std::printf("1..%zu\n", sizes.size());
  bool is_good = true;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    Deaths deaths;
    for (std::uint64_t seed = from; seed < from + seeds; ++seed) {
      WorldOptions options{.nodes = sizes[i],
                           .seed = seed,
                           .timers = is_wide ? kWideTimers : kLanTimers,
                           .loss_ppm = static_cast<std::uint32_t>(loss * 10'000)};
      if (is_wide) options.delay_min = milliseconds(20), options.delay_max = milliseconds(80);
      add_death(options, alive, limit, deaths);
    }
    std::printf("# %zu nodes: %.0f bytes a node and second, %zu false alarms\n", sizes[i],
                deaths.bytes_per_second / static_cast<double>(seeds), deaths.false_alarms);
    print_percentiles("first", deaths.first);
    print_percentiles("everywhere", deaths.everywhere);
    const bool is_right =
        deaths.unknown == 0 && deaths.false_alarms == 0 &&
        std::ranges::all_of(deaths.everywhere, [&](Nanos time) { return time <= limit; });
    is_good &= is_right;
    std::printf("%s %zu - %zu nodes know a death within %lld s, and declare no live one dead\n",
                is_right ? "ok" : "not ok", i + 1, sizes[i],
                static_cast<long long>(limit.count / 1'000'000'000));
    std::fflush(stdout);
  }
  return is_good ? 0 : 1;
}
