// Each kind of trouble. Every other time it hits the leader, where most can go wrong. Invariant: no
// trouble begins after healing, and each one ends by itself or in World::heal. The rates of wire
// and disk faults are in the scenario.
#include "tests/sim/consensus/troubles.h"

#include "tests/sim/consensus/chance.h"

namespace ringroad::raft::sim {

namespace {
constexpr Trouble kCaused[] = {Trouble::kPartition,   Trouble::kPause,     Trouble::kCrash,
                               Trouble::kKill,        Trouble::kTripwire,  Trouble::kMisdirect,
                               Trouble::kRot,         Trouble::kSlowDisk,  Trouble::kStuckDisk,
                               Trouble::kFullDisk,    Trouble::kTransfer,  Trouble::kForget,
                               Trouble::kCampaign,    Trouble::kLeaseEdge, Trouble::kDrain,
                               Trouble::kBadSnapshot, Trouble::kMeeting};
constexpr std::uint32_t kTriesToRuin = 40;
}  // namespace

Troubles::Troubles(World& world, Prng prng)
    : world_(world), prng_(prng), lease_edges_(world_, prng_), meetings_(world_, *this, prng_) {
  for (const Trouble trouble : kCaused) {
    if (world_.scenario().troubles.has(trouble)) kinds_.push_back(trouble);
  }
}

void Troubles::start() {
  if (kinds_.empty()) return;
  world_.scheduler().after(
      some_time(prng_, microseconds(2 * world_.scenario().trouble_interval_us)), [this] {
        if (world_.is_healed()) return;
        const Trouble trouble = kinds_[prng_.below(kinds_.size())];
        cause(trouble, world_.node(some_node()));
        start();
      });
}

NodeId Troubles::some_node() {
  const NodeId leading = world_.leader();
  if (leading != kNoNode && prng_.below(2) == 0) return leading;
  return some_of(prng_, world_.nodes());
}

void Troubles::cause(Trouble trouble, Node& node) {
  switch (trouble) {
    case Trouble::kPartition:
      partition();
      break;
    case Trouble::kPause:
      world_.note(node.id(), "is paused");
      world_.tally().add(Fault::kPaused);
      node.pause(world_.scheduler().now() + some_time(prng_, milliseconds(400)));
      break;
    case Trouble::kCrash:
      world_.crash(node.id(),
                   {.misdirects = world_.scenario().troubles.has(Trouble::kMisdirect),
                    .rots = world_.scenario().troubles.has(Trouble::kRot) && prng_.below(4) == 0});
      break;
    case Trouble::kKill:
      world_.crash(node.id(), {.power = false});
      break;
    case Trouble::kTripwire:
      trip(node);
      break;
    case Trouble::kMisdirect:
    case Trouble::kRot:
      ruin(trouble, kTriesToRuin);
      break;
    case Trouble::kLeaseEdge:
      lease_edges_.come_to_one();
      break;
    case Trouble::kDrain:
      if (!node.is_drained()) world_.tally().add(Fault::kDrained);
      world_.note(node.id(), node.is_drained() ? "is drained no more" : "is drained");
      node.drain(!node.is_drained());
      break;
    case Trouble::kBadSnapshot:
      if (!ruin_snapshot(node)) ruin(trouble, kTriesToRuin);
      break;
    case Trouble::kMeeting:
      meetings_.bring_two_together(node.id());
      break;
    case Trouble::kTransfer:
      transfer(node);
      break;
    case Trouble::kForget:
      forget(node);
      break;
    case Trouble::kCampaign:
      world_.tally().add(Fault::kCampaigned);
      node.act([](Raft& raft) { raft.campaign(); });
      break;
    default:
      disk_trouble(trouble, node);
  }
}

// At the n-th operation of its disk from now on, or the n-th of one kind.
void Troubles::trip(Node& node) {
  static constexpr Fault kPlaces[] = {Fault::kCrashAtWrite, Fault::kCrashAtFlush,
                                      Fault::kCrashAtRename, Fault::kCrashAtDirectoryFlush};
  if (prng_.below(2) == 0) {
    node.set_tripwire(static_cast<std::uint32_t>(1 + prng_.below(12)));
  } else {
    // Drawn one after the other: in what order a call's arguments are is the compiler's choice.
    const auto nth = static_cast<std::uint32_t>(1 + prng_.below(3));
    node.set_tripwire(nth, kPlaces[prng_.below(std::size(kPlaces))]);
  }
}

// Waits until the cluster can do without some node's disk. A write lands in the wrong place if the
// power goes before its flush.
void Troubles::ruin(Trouble trouble, std::uint32_t tries) {
  if (world_.is_healed()) return;
  const NodeId id = some_node();
  if (!world_.may_damage(id)) {
    if (tries == 0) return;
    world_.scheduler().after(milliseconds(10),
                             [this, trouble, tries] { ruin(trouble, tries - 1); });
  } else if (trouble == Trouble::kRot) {
    world_.crash(id, {.rots = true});
  } else if (trouble == Trouble::kBadSnapshot) {
    (void)ruin_snapshot(world_.node(id));
  } else {
    world_.node(id).set_tripwire(static_cast<std::uint32_t>(1 + prng_.below(3)),
                                 Fault::kCrashAtFlush);
  }
}

bool Troubles::ruin_snapshot(Node& node) {
  if (!node.is_running() || !world_.may_damage(node.id()) || !node.rot_snapshot(prng_)) {
    return false;
  }
  world_.tally().add(Fault::kBitRotWhileRunning);
  return true;
}

// Sometimes the old leader then hears nobody.
void Troubles::transfer(Node& node) {
  world_.tally().add(Fault::kTransferAsked);
  node.act([to = some_node()](Raft& raft) { raft.transfer_leader(to); });
  if (!world_.scenario().troubles.has(Trouble::kPartition) || prng_.below(2) == 0) return;
  world_.scheduler().after(some_time(prng_, milliseconds(2)), [this, id = node.id()] {
    if (world_.is_healed()) return;
    world_.note(id, "hears nobody");
    for (const NodeId other : world_.nodes()) {
      if (other != id) world_.network().cut(other, id);
    }
  });
}

// Cuts stay until the next trouble of this kind.
void Troubles::partition() {
  Network& network = world_.network();
  network.mend_all();
  const auto cut = [&](NodeId a, NodeId b) {
    if (a != b) network.cut(a, b);
  };
  const auto cut_halves = [&](NodeSet a, NodeSet b) {
    for (const NodeId one : a) {
      for (const NodeId other : b) network.cut_both_ways(one, other);
    }
  };
  const NodeSet all = world_.nodes();
  const NodeId special = some_node();
  NodeSet half;
  for (const NodeId id : all) {
    if (prng_.below(2) == 0) half.insert(id);
  }
  switch (prng_.below(7)) {
    case 0:
      world_.note(kNoNode, "all cuts are mended");
      return;
    case 1:
      world_.tally().add(Fault::kCutInTwo);
      cut_halves(half, all - half);
      break;
    case 2:  // one node sees both halves
      world_.tally().add(Fault::kCutBridge);
      half.erase(special);
      cut_halves(half, all - half - NodeSet{special});
      break;
    case 3:
      world_.tally().add(Fault::kCutAlone);
      cut_halves(NodeSet{special}, all - NodeSet{special});
      break;
    case 4:
      world_.tally().add(Fault::kCutDeaf);
      for (const NodeId a : all) cut(a, special);
      break;
    case 5:
      world_.tally().add(Fault::kCutMute);
      for (const NodeId a : all) cut(special, a);
      break;
    default:
      world_.tally().add(Fault::kCutPairs);
      for (const NodeId a : all) {
        for (const NodeId b : all) {
          if (prng_.below(3) == 0) cut(a, b);
        }
      }
  }
  std::string text = "cuts:";
  for (const NodeId a : all) {
    for (const NodeId b : all) {
      if (network.is_cut(a, b)) {
        text += " " + std::to_string(a.value) + ">" + std::to_string(b.value);
      }
    }
  }
  world_.note(kNoNode, text);
}

void Troubles::disk_trouble(Trouble trouble, Node& node) {
  const Nanos until = world_.scheduler().now() + some_time(prng_, milliseconds(500));
  world_.note(node.id(), "has a " + std::string(name_of(trouble)));
  if (trouble == Trouble::kStuckDisk) {
    world_.tally().add(Fault::kDiskStuck);
    node.disk_pace().stuck_until = until;
    return;
  }
  if (trouble == Trouble::kFullDisk) {
    node.disk().faults.full = true;
    world_.scheduler().at(until, [&node] { node.disk().faults.full = false; });
    return;
  }
  world_.tally().add(Fault::kDiskSlow);
  node.disk_pace().flush_min = milliseconds(5);
  node.disk_pace().flush_max = milliseconds(80);
  world_.scheduler().at(until, [&node, normal = world_.scenario().disk_pace] {
    const Nanos stuck_until = node.disk_pace().stuck_until;
    node.disk_pace() = normal;
    node.disk_pace().stuck_until = stuck_until;
  });
}

void Troubles::forget(Node& node) {
  const NodeId peer = some_node();
  world_.tally().add(Fault::kForgot);
  switch (prng_.below(4)) {
    case 0:
      node.act([](Raft& raft) { raft.forget_chunks(); });
      break;
    case 1:
      node.act([](Raft& raft) { raft.forget_leader(); });
      break;
    case 2:
      node.act([peer](Raft& raft) { raft.report_unreachable(peer); });
      break;
    default:
      node.act(
          [peer, sent = prng_.below(2) == 0](Raft& raft) { raft.report_snapshot(peer, sent); });
  }
}

}  // namespace ringroad::raft::sim
