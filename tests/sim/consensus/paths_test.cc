// Replicas and links with a node's default settings on real networks. Besides the world's checks of
// safety, these check the rate of writes, needless elections, and the time to replace a leader.
// RINGROAD_SEEDS says how many random networks.
#include <gtest/gtest.h>

#include "consensus/lcore/replica_settings.h"
#include "tests/sim/consensus/world.h"
#include "tests/sim/draw_between.h"
#include "tests/sim/seed_range.h"

namespace ringroad::raft::sim {
namespace {

constexpr std::uint32_t kWriters = 12, kValueBytesMax = 32'000;
constexpr std::size_t kTunnelFrame = 1'392;

struct Path {
  Nanos round_trip;  // the longest between two nodes
  std::uint64_t megabits = 100;
  Nanos buffer = round_trip;
  WireFaults faults = {};
  bool is_tunnel = false;
  std::uint64_t near_pairs = 0;  // a bit for each pair of nodes that is a hundred times closer

  Nanos time_of(std::uint64_t bytes) const {
    return Nanos{static_cast<std::int64_t>(bytes * 8'000 / megabits)};
  }
};

std::ostream& operator<<(std::ostream& out, const Path& path) {
  return out << path.megabits << " Mb/s, " << path.round_trip.count / 1'000 << " us, buffer "
             << path.buffer.count / 1'000 << " us, lost " << path.faults.loss_ppm << " ppm, late "
             << path.faults.reorder_ppm << " ppm" << (path.is_tunnel ? ", tunnel" : "")
             << (path.near_pairs != 0 ? ", some nodes near" : "");
}

Scenario with_defaults(std::uint64_t seed, std::uint32_t voters, std::uint32_t value_bytes_max) {
  Scenario scenario = calm_scenario(seed, voters);
  scenario.mode = Mode::kLinks;
  scenario.has_routes = true;
  scenario.replica = consensus::replica_config_of({});
  // These two only cost the simulation time.
  scenario.replica.raft.log_entries_reserved = 0;
  scenario.replica.limits.history_events_max = 4;
  scenario.log.segment_bytes = 1 << 20;
  scenario.patience = seconds(2);
  scenario.load = {
      .writers = kWriters, .keys = 1, .value_bytes_max = value_bytes_max, .are_all_large = true};
  scenario.recovery_time_max = seconds(30);
  return scenario;
}

class Cluster {
 public:
  Cluster(std::uint64_t seed, std::uint32_t voters, const Path& path,
          std::uint32_t value_bytes_max = kValueBytesMax)
      : world(with_defaults(seed, voters, value_bytes_max)) {
    reroute(path);
    world.begin();
  }

  void reroute(const Path& path) {
    path_ = path;
    Routes routes{.bits_per_second = path.megabits * 1'000'000, .buffer = path.buffer};
    if (path.is_tunnel) routes.frame_bytes_max = kTunnelFrame;
    std::uint64_t near = path.near_pairs;
    for (std::size_t one = 1; one <= world.scenario().voters; ++one) {
      for (std::size_t other = 1; other < one; ++other, near >>= 1) {
        routes.round_trips[one][other] = routes.round_trips[other][one] =
            path.round_trip / ((near & 1) != 0 ? 100 : 1);
      }
    }
    world.network().set_routes(routes);
    world.network().set_faults(path.faults);
  }

  // How long it took. kNever: over a minute.
  Nanos time_until(const std::function<bool()>& holds) {
    const Nanos begun = now();
    while (!holds()) {
      if (now() - begun > seconds(60)) return kNever;
      world.advance(std::max(path_.round_trip / 8, milliseconds(1)));
    }
    return now() - begun;
  }
  Nanos time_of_writes(std::uint64_t count) {
    const std::uint64_t goal = world.clients().written() + count;
    return time_until([&] { return world.clients().written() >= goal; });
  }
  // Until a new leader has committed a write, and its client knows.
  Nanos time_to_replace_leader() {
    const Nanos begun = now();
    world.crash(world.leader(),
                {.power = false, .down_min = seconds(99), .down_max = seconds(100)});
    const Nanos to_commit = time_until([this] {
      if (world.leader() == kNoNode) return false;
      const Raft& leader = world.node(world.leader()).raft();
      return leader.log().term(leader.log().committed()) == leader.term();
    });
    return to_commit == kNever || time_of_writes(kWriters) == kNever ? kNever : now() - begun;
  }

  // The best time for one write of each writer: to the leader, to the others, and back.
  Nanos time_of_round() const {
    const Scenario& scenario = world.scenario();
    const std::uint64_t bytes = std::uint64_t{kWriters} * scenario.load.value_bytes_max / 2;
    return path_.round_trip * 2 + milliseconds(3) + path_.time_of(bytes * (scenario.voters - 1));
  }
  // Near voters commit without a far one, which a new leader may have to bring up to date first.
  std::int64_t rounds_of_lag() {
    const std::uint64_t last = world.node(world.leader()).raft().log().last_index().value;
    std::uint64_t least = last;
    for (const NodeId id : world.nodes())
      least = std::min(least, world.node(id).raft().log().last_index().value);
    return static_cast<std::int64_t>((last - least) / kWriters);
  }
  void expect_steady_writes() {
    constexpr std::int64_t kRounds = 12;
    ASSERT_LT(time_of_writes(std::uint64_t{8} * kWriters), seconds(5) + time_of_round() * 40);
    const std::uint64_t elections = world.elections();
    const Nanos took = time_of_writes(kRounds * kWriters);
    // A lost frame holds up the messages behind it for a round trip or two.
    EXPECT_LE(took.count, (time_of_round() * kRounds * (path_.faults.loss_ppm > 0 ? 3 : 2)).count);
    EXPECT_EQ(world.elections(), elections) << "load alone has changed the leader";
  }
  // The world compares the members when nothing is in flight, which a long path never allows.
  void expect_safe() {
    reroute({milliseconds(1)});
    EXPECT_EQ(world.finish().failure, "");
  }

  World world;

 private:
  Nanos now() { return world.scheduler().now(); }

  Path path_;
};

TEST(ConsensusPaths, ThreeNodes300MsApartReplaceTheirLeaderWithinFiveSeconds) {
  const SeedRange seeds = seed_range(20);
  for (std::uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    Cluster cluster(seed, 3, {.round_trip = milliseconds(300), .near_pairs = seed % 2}, 100);
    ASSERT_LT(cluster.time_of_writes(40), seconds(15)) << "seed " << seed;
    EXPECT_LE(cluster.time_to_replace_leader().count, seconds(5).count) << "seed " << seed;
    cluster.expect_safe();
  }
}

TEST(ConsensusPaths, ALeaderKeepsItsLeaseOver300Ms) {
  Cluster cluster(1, 3, {milliseconds(300)}, 100);
  ASSERT_LT(cluster.time_of_writes(40), seconds(15));
  const Node& leader = cluster.world.node(cluster.world.leader());
  for (int look = 0; look < 300; ++look) {
    ASSERT_TRUE(leader.holds_lease());
    cluster.world.advance(milliseconds(10));
  }
}

// A link's first window takes several round trips for one large append, with heartbeats behind it.
TEST(ConsensusPaths, LargeWritesOnANewLinkCauseNoElection) {
  for (const int ms : {40, 150, 300}) {
    Cluster cluster(1, 3, {milliseconds(ms)}, 60'000);
    ASSERT_LT(cluster.time_of_writes(40), seconds(30));
    const std::uint64_t elections = cluster.world.elections();
    ASSERT_LT(cluster.time_to_replace_leader(), seconds(30));
    EXPECT_EQ(cluster.world.elections(), elections + 1) << ms;
  }
}

TEST(ConsensusPaths, WritesResumeAfterAnOutage) {
  for (const int outage_ms : {400, 1'500, 5'000}) {
    Cluster cluster(1, 3, {milliseconds(170)}, 100);
    ASSERT_LT(cluster.time_of_writes(40), seconds(15));
    cluster.world.network().set_faults({.loss_ppm = 1'000'000});
    cluster.world.advance(milliseconds(outage_ms));
    cluster.world.network().set_faults({});
    EXPECT_LE(cluster.time_of_writes(std::uint64_t{2} * kWriters).count, seconds(5).count)
        << outage_ms;
    cluster.expect_safe();
  }
}

TEST(ConsensusPaths, ASlowPathWithADeepBufferCausesNoElection) {
  for (const std::uint32_t voters : {3U, 5U}) {
    Cluster cluster(1, voters, {milliseconds(2), 10, milliseconds(200)});
    cluster.expect_steady_writes();
    EXPECT_EQ(cluster.world.elections(), 1U) << voters;
  }
}

Path draw_path(Prng& prng) {
  // Half of the paths are long, since timers differ only there.
  Path path{microseconds(draw_between(prng, prng.below(2) == 0 ? 5 : 20'000, 300'000))};
  path.megabits = static_cast<std::uint64_t>(draw_between(prng, 10, 100'000));
  path.buffer = std::max(path.round_trip * draw_between(prng, 5, 200) / 100, path.time_of(48'000));
  path.faults.loss_ppm = std::array{0U, 0U, 1'000U, 10'000U}[prng.below(4)];
  path.faults.reorder_ppm = prng.below(3) == 0 ? 10'000 : 0;
  path.faults.reorder_delay_max = path.round_trip / 4;
  path.is_tunnel = prng.below(4) == 0;
  path.near_pairs = prng.below(3) == 0 ? prng.next() : 0;
  return path;
}

TEST(ConsensusPaths, RandomOnesTakeWritesBeforeAndAfterAChangeAndTheLeadersDeath) {
  const SeedRange seeds = seed_range(6);
  for (std::uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    Prng prng{seed};
    const std::uint32_t voters = prng.below(4) == 0 ? 5 : 3;
    const Path first = draw_path(prng), second = draw_path(prng);
    SCOPED_TRACE(testing::Message() << "seed " << seed << ", " << voters << " voters: " << first
                                    << "; then " << second);
    Cluster cluster(seed, voters, first);
    cluster.expect_steady_writes();
    cluster.reroute(second);
    cluster.expect_steady_writes();
    // A link that has been idle finds a new tunnel only when it loses long frames.
    const std::int64_t rounds =
        (second.is_tunnel && !first.is_tunnel ? 25 : 10) + cluster.rounds_of_lag();
    EXPECT_LE(cluster.time_to_replace_leader().count,
              (seconds(2) + cluster.time_of_round() * rounds).count);
    cluster.expect_safe();
  }
}

}  // namespace
}  // namespace ringroad::raft::sim
