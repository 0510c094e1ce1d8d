#include "tests/sim/consensus/situations.h"

#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {

namespace {

Scenario with_writers() {
  Scenario scenario = calm_scenario(1, 3);
  scenario.is_quiet = false;
  scenario.load = {.writers = 6, .think_us_max = 4'000, .keys = 30, .value_bytes_max = 2'000};
  scenario.replica.snapshot_piece_bytes = 64'000;
  scenario.replica.limits.history_events_max = 4;
  return scenario;
}

}  // namespace

std::string catch_up_beside_writers() {
  Scenario scenario = with_writers();
  scenario.replica.raft.snapshot_chunks_inflight_max = 1;
  scenario.replica.log_bytes_max = 8'000'000;
  scenario.replica.raft.snapshot_chunk_bytes_max = 100;
  World world(scenario);
  world.begin();
  world.advance(seconds(1));
  if (world.leader() == kNoNode) return "there is no leader";
  const NodeId away = *(world.nodes() - NodeSet{world.leader()}).begin();
  world.crash(away, {.down_min = seconds(10), .down_max = seconds(11)});
  world.advance(seconds(5));
  const Report report = world.finish();
  if (!report.failure.empty()) return report.failure.substr(0, report.failure.find(';'));
  const std::uint64_t snapshots = report.tally[Fault::kSnapshotInstalled];
  return snapshots == 1 ? "" : "it has needed " + std::to_string(snapshots) + " snapshots";
}

std::string back_up_beside_writers() {
  World world(with_writers());
  world.begin();
  world.advance(seconds(1));
  if (world.leader() == kNoNode) return "there is no leader";
  world.node(world.leader()).back_up();
  world.advance(seconds(1));
  if (world.tally()[Fault::kBackedUp] != 1) return "the backup has not come to its end";
  return world.finish().failure;
}

std::string keep_time_beside_writers() {
  Scenario scenario = with_writers();
  scenario.voters = 1;
  scenario.replica.raft.uncommitted_bytes_max = 1;
  scenario.load.think_us_max = 1;
  scenario.disk_pace.flush_min = milliseconds(4);
  scenario.disk_pace.flush_max = milliseconds(5);
  scenario.replica.batch_requests_max = 1;
  World world(scenario);
  world.begin();
  world.advance(seconds(1));
  for (int look = 0; look < 20; ++look) {
    const Nanos before = world.node(NodeId{1}).cluster_time();
    world.advance(scenario.replica.clock_interval * 3 / 2);
    if (world.node(NodeId{1}).cluster_time() == before) return "the clock of leases stands still";
  }
  return world.finish().failure;
}

std::string remove_beside_a_dead_voter() {
  World world(calm_scenario(1, 3));
  world.begin();
  world.advance(seconds(1));
  const NodeId leader = world.leader();
  if (leader == kNoNode) return "there is no leader";
  const NodeId dead = *(world.nodes() - NodeSet{leader}).begin();
  const NodeId removed = *(world.nodes() - NodeSet{leader, dead}).begin();
  world.crash(dead, {.down_min = seconds(10), .down_max = seconds(11)});
  world.node(leader).change_members({.type = ConfChangeType::kRemoveNode, .node = removed});
  world.advance(seconds(2));
  const Index committed = world.invariants().committed();
  world.advance(seconds(1));
  if (world.invariants().committed() == committed) return "nothing is committed any more";
  return world.finish().failure;
}

std::string restart_under_a_far_leaders_lease() {
  Scenario scenario = calm_scenario(1, 3);
  scenario.mode = Mode::kLinks;
  scenario.has_routes = true;
  scenario.replica.raft.read_mode = ReadMode::kLease;
  scenario.replica.raft.follows_round_trips = true;
  World world(scenario);
  Routes routes;
  world.network().set_routes(routes);
  world.begin();
  world.advance(seconds(2));
  const NodeId leader = world.leader();
  if (leader == kNoNode) return "there is no leader";
  const NodeSet followers = world.nodes() - NodeSet{leader};
  // The leader moves away slowly, so that it stays the leader.
  for (int ms = 20; ms <= 200; ms += 20) {
    for (const NodeId id : followers) {
      routes.round_trips[id.value][leader.value] = milliseconds(ms);
      routes.round_trips[leader.value][id.value] = milliseconds(ms);
    }
    world.network().set_routes(routes);
    world.advance(milliseconds(500));
  }
  if (!world.node(leader).holds_lease()) return "the far leader has no lease";
  for (const NodeId id : followers) world.crash(id, {.power = false, .down_max = milliseconds(5)});
  world.advance(seconds(1));
  world.network().set_routes({});
  return world.finish().failure;
}

}  // namespace ringroad::raft::sim
