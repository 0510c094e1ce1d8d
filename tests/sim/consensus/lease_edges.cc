// Three ways to the end of a lease, each for its own mistake: promises that are not kept, or not
// over a restart; a promise that ends before the others; a promise that is forgotten with its term.
#include "tests/sim/consensus/lease_edges.h"

#include "tests/sim/consensus/chance.h"

namespace ringroad::raft::sim {

Nanos LeaseEdges::drift() const {
  return timeout() * (2 * std::int64_t{world_.scenario().replica.raft.clock_drift_ppm_max}) /
         1'000'000;
}

void LeaseEdges::after(Nanos delay, std::function<void()> action) {
  world_.scheduler().after(delay, [this, then = std::move(action)] {
    if (!world_.is_healed()) then();
  });
}

void LeaseEdges::mend_after(Nanos least) {
  is_at_one_ = true;
  after(least + some_time(prng_, timeout() * 2), [this] {
    world_.network().mend_all();
    is_at_one_ = false;
  });
}

// Mostly leaves a candidacy under way some time to succeed.
void LeaseEdges::campaign_often(NodeId candidate, Nanos first, Nanos span) {
  constexpr std::int64_t kAttempts = 40;
  for (std::int64_t i = 0; i < kAttempts; ++i) {
    const bool is_patient = i % 8 != 0;
    after(first + span * i / kAttempts, [this, candidate, is_patient] {
      world_.node(candidate).act([is_patient](Raft& raft) {
        if (raft.role() != Role::kCandidate || !is_patient) raft.campaign();
      });
    });
  }
}

void LeaseEdges::come_to_one() {
  const NodeId leading = world_.leader();
  if (leading == kNoNode || is_at_one_) return;
  const NodeSet voters = world_.node(leading).raft().tracker().configuration().voters;
  std::vector<NodeId> others;
  for (const NodeId other : world_.nodes()) {
    if (other != leading && voters.contains(other)) others.push_back(other);
  }
  if (others.empty()) return;
  std::swap(others.front(), others[prng_.below(others.size())]);
  world_.network().mend_all();
  switch (prng_.below(5)) {
    case 0:
      cut_one_off_first(leading, others);
      break;
    case 1:
    case 2:
      // Two that do not hear the leader have to be a quorum.
      if (voters.count() == 3 && others.size() == 2) {
        deliver_late_term(leading, others[0], others[1]);
        break;
      }
      [[fallthrough]];
    default:
      cut_off(leading, others);
  }
}

// The leader reaches only clients, which may read from it until its lease ends. One of the others
// campaigns around the time when the promises behind the lease end. Sometimes the others are
// restarted meanwhile, and still have to keep their promises.
void LeaseEdges::cut_off(NodeId leading, const std::vector<NodeId>& others) {
  world_.note(leading, "is cut off, until its lease ends");
  world_.tally().add(Fault::kLeaderCutAtLeaseEnd);
  const bool are_restarted = prng_.below(2) == 0;
  for (const NodeId other : world_.nodes()) {
    if (other != leading) world_.network().cut_both_ways(other, leading);
  }
  if (are_restarted) {
    for (const NodeId other : others) {
      world_.crash(other, {.power = false, .down_max = milliseconds(10)});
    }
  }
  // The last heartbeat that it rests on may be some time ago.
  const Nanos first = are_restarted ? milliseconds(5) : timeout() * 2 / 5;
  campaign_often(others.front(), first, timeout() * 4 / 5);
  mend_after(timeout());
}

// One of the others loses the leader some heartbeats before the rest. So its promise ends first,
// while the lease rests on the others' promises. It has all committed entries.
void LeaseEdges::cut_one_off_first(NodeId leading, const std::vector<NodeId>& others) {
  const NodeId first = others.front();
  world_.note(leading, "is cut off from node " + std::to_string(first.value) + ", then from all");
  world_.tally().add(Fault::kFollowerCutBeforeLeaseEnd);
  world_.network().cut_both_ways(first, leading);
  const Nanos lead =
      some_time(prng_, drift() + world_.scenario().replica.raft.heartbeat_interval * 2);
  after(lead, [this, leading, others] {
    for (const NodeId other : others) world_.network().cut_both_ways(other, leading);
  });
  campaign_often(first, timeout() * 3 / 5, timeout() * 4 / 5);
  mend_after(timeout() * 2);
}

// Two followers lose their leader for so long that their promises are over. The first is in a new
// term, and refuses the second one's pre-vote there. That answer is late. Before it arrives, the
// second has heard of the old leader again and promised anew, so that the leader has a lease. The
// term in that answer must not make the second forget its promise.
void LeaseEdges::deliver_late_term(NodeId leading, NodeId first, NodeId second) {
  world_.note(leading, "is cut off, and heard again by node " + std::to_string(second.value) +
                           " before that is told of a new term");
  Network& network = world_.network();
  for (const NodeId other : world_.nodes()) {
    if (other != leading) world_.network().cut_both_ways(other, leading);
  }
  const Nanos over = timeout() + drift() / 2;
  mend_after(over * 3);
  campaign_often(first, over, drift() / 2 + milliseconds(5));
  const auto stands = [first](const World& world) {
    return world.node(first).raft().role() == Role::kCandidate;
  };
  const auto has_lease = [leading](const World& world) {
    return world.node(leading).holds_lease();
  };
  when(first, over * 2, stands, [=, this, &network] {
    network.hold(first, second);
    campaign_often(second, {}, milliseconds(1));
    after(milliseconds(2) + world_.scenario().wire.latency_max, [=, this, &network] {
      network.mend(leading, second);
      network.mend(second, leading);
      when(leading, timeout(), has_lease, [=, this, &network] {
        world_.tally().add(Fault::kTermToldUnderPromise);
        world_.network().cut_both_ways(leading, second);
        network.mend(first, second);
        campaign_often(first, milliseconds(1), timeout());
      });
    });
  });
}

// Looks often enough to be in time for the first message that follows. Gives up after `patience`.
void LeaseEdges::when(NodeId node, Nanos patience, Condition holds, std::function<void()> then) {
  constexpr Nanos kEvery = microseconds(20);
  if (patience <= Nanos{}) return;
  if (world_.node(node).is_running() && holds(world_)) {
    then();
    return;
  }
  after(kEvery, [this, node, left = patience - kEvery, holds = std::move(holds),
                 next = std::move(then)] { when(node, left, holds, next); });
}

}  // namespace ringroad::raft::sim
