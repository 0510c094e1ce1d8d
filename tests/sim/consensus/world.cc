// Connects the parts and runs the events. Invariants: a run depends on its scenario only; no
// trouble begins after healing; a disk is ruined only where the others can continue without it.
#include "tests/sim/consensus/world.h"

#include <algorithm>

#include "tests/sim/consensus/chance.h"
#include "tests/sim/consensus/liveness.h"
#include "tests/sim/consensus/membership.h"
#include "tests/sim/consensus/troubles.h"
#include "tests/sim/history/linearizability.h"

namespace ringroad::raft::sim {

namespace {
constexpr std::uint32_t kNodesOfARunMax = 24;
constexpr std::uint32_t kNewcomersMax = 8;
constexpr std::uint16_t kReplacementsMax = 8;  // of those
constexpr Nanos kDownMax = milliseconds(600);
constexpr Nanos kQuickRestart = milliseconds(20);

// A node that was removed, and does not know it, deposes each leader unless all have pre-vote and
// the quorum check (thesis 4.2.3). The product has both. Without them the operator has to end such
// nodes. Returns whether there was one.
bool end_disturbers(World& world) {
  const Config& raft = world.scenario().replica.raft;
  const NodeSet running = world.running();
  if ((raft.pre_vote && raft.check_quorum) || running.empty()) return false;
  NodeId furthest = *running.begin();
  for (const NodeId id : running) {
    if (world.node(id).applied() > world.node(furthest).applied()) furthest = id;
  }
  const NodeSet removed = running - world.node(furthest).raft().tracker().members();
  for (const NodeId id : removed) {
    world.note(id, "is no member, and is ended");
    world.node(id).kill();
  }
  return !removed.empty();
}
}  // namespace

World::World(const Scenario& scenario, std::size_t lines_max)
    : scenario_(scenario),
      prng_(scenario.seed),
      timeline_(scheduler_, lines_max),
      invariants_(scheduler_, scenario_.replica.raft, tally_),
      clients_(*this, prng_.fork()) {
  const auto make = scenario_.mode == Mode::kLinks ? make_link_network : make_direct_network;
  network_ = make(*this, prng_.fork());
  network_->set_faults(scenario_.wire_faults);
  for (std::uint32_t id = 1; id <= scenario_.voters; ++id) {
    first_members_.voters.insert(NodeId{static_cast<std::uint16_t>(id)});
  }
  for (const NodeId id : first_members_.voters) add(id).start();
}

World::~World() = default;

Node& World::add(NodeId id) {
  nodes_.insert(id);
  node_[id.value] = std::make_unique<Node>(id, *this, first_members_, prng_.fork());
  return node(id);
}

// After healing clients ask members only: a removed node would cost them their patience.
NodeId World::some_node() {
  NodeSet known = nodes_;
  if (is_healed_ && !running().empty()) {
    const NodeId leading = leader();
    const NodeSet members =
        leading == kNoNode ? NodeSet{} : running() & node(leading).raft().tracker().members();
    known = members.empty() ? running() : members;
  }
  return some_of(prng_, known);
}

NodeId World::add_node(bool is_replacement) {
  const auto id = static_cast<std::uint16_t>(nodes_.count() + 1);
  const auto most =
      std::min(std::uint32_t{kNodesMax},
               std::max(kNodesOfARunMax, scenario_.voters + kNewcomersMax + kReplacementsMax));
  if (id > most - (is_replacement ? 0 : kReplacementsMax)) return kNoNode;
  add(NodeId{id}).start();
  return NodeId{id};
}

NodeId World::leader() const {
  NodeId best = kNoNode;
  for (const NodeId id : running()) {
    const Raft& raft = node_[id.value]->raft();
    if (raft.role() != Role::kLeader) continue;
    if (best == kNoNode || raft.term() > node_[best.value]->raft().term()) best = id;
  }
  return best;
}

NodeSet World::following() const {
  NodeSet all;
  const NodeId leading = leader();
  if (leading == kNoNode) return all;
  const Term term = node(leading).raft().term();
  for (const NodeId id : running()) {
    const Raft& raft = node(id).raft();
    if (raft.term() == term && raft.leader() == leading) all.insert(id);
  }
  return all;
}

NodeSet World::running() const {
  NodeSet all;
  for (const NodeId id : nodes_) {
    if (node_[id.value]->is_running()) all.insert(id);
  }
  return all;
}

NodeSet World::damaged() const {
  NodeSet all;
  for (const NodeId id : nodes_) {
    if (node_[id.value]->state() == Node::State::kDamaged) all.insert(id);
  }
  return all;
}

void World::restart_later(NodeId id, Nanos down_min, Nanos down_max) {
  Nanos delay = milliseconds(1);
  if (!is_healed_) {
    // Every fourth restart is quicker than an election timeout.
    const bool is_quick = down_max <= kQuickRestart || (prng_.below(4) == 0 && down_min == Nanos{});
    const Nanos most = is_quick ? std::min(down_max, kQuickRestart) : down_max;
    delay = down_min + some_time(prng_, most - down_min);
    if (is_quick) tally_.add(Fault::kRestartedAtOnce);
  }
  scheduler_.after(delay, [this, id] {
    const Node::State state = node(id).state();
    if (state == Node::State::kOff || state == Node::State::kFailed) node(id).start();
  });
}

void World::on_stopped(NodeId id) {
  if (node(id).has_bad_snapshot()) on_ruined(id);  // as at a crash
  restart_later(id, {}, kDownMax);
}

void World::on_tripwire(NodeId id, Fault at) {
  tally_.add(at);
  note(id, std::string(name_of(at)));
  crash(id, {.misdirects = scenario_.troubles.has(Trouble::kMisdirect)});
}

void World::on_damaged(NodeId id) {
  tally_.add(Fault::kDamageFound);
  if (ruined_.contains(id)) return;
  invariants_.fail(id, "durability: a damaged disk that nobody damaged");
}

void World::on_ruined(NodeId id) {
  note(id, "has its disk damaged");
  ruined_.insert(id);
  ++times_ruined_;
}

// Whether `alive` has a quorum of `voters` and, where the zone rule waits, the necessary zones.
bool World::can_commit(NodeSet voters, NodeSet alive) const {
  if ((voters & alive).count() < majority_of(voters.count())) return false;
  return scenario_.replica.raft.zone_loss == ZoneLossPolicy::kDegrade ||
         zones_of(scenario_.replica.raft, voters & alive) >=
             std::min(2u, zones_of(scenario_.replica.raft, voters));
}

// Ruins one disk at a time, while all voters are up and no change of the membership is under way:
// then the others can elect a leader and replace the node.
bool World::may_damage(NodeId id) const {
  if (is_healed_ || times_ruined_ >= kReplacementsMax) return false;
  for (const NodeId other : nodes_) {
    if (node_[other.value]->has_bad_snapshot()) return false;
  }
  const NodeId leading = leader();
  if (leading == kNoNode) return false;
  const ConfState& conf = node_[leading.value]->conf();
  if (!conf.voters_outgoing.empty() || !(conf.voters & ruined_).empty()) return false;
  NodeSet left = conf.voters;
  left.erase(id);
  if (!can_commit(conf.voters, left) || !(left - running()).empty()) return false;
  for (const NodeId other : running()) {
    if (conf.voters.contains(other) && node_[other.value]->conf() != conf) return false;
    const Log& log = node_[other.value]->raft().log();
    if (log.applied() < log.compacted()) return false;
    const std::uint64_t unapplied = log.last_index().value - log.applied().value;
    if (unapplied == 0) continue;
    const auto entries = log.range(next(log.applied()), unapplied);
    if (std::ranges::any_of(entries, &Entry::is_conf_change)) return false;
  }
  return true;
}

void World::crash(NodeId id, const Crash& how) {
  Node& victim = node(id);
  if (victim.state() == Node::State::kOff || victim.state() == Node::State::kDamaged) return;
  tally_.add(how.power ? Fault::kPowerLost : Fault::kKilled);
  if (victim.has_bad_snapshot()) on_ruined(id);
  note(id, how.power ? "loses power" : "is killed");
  if (how.power) {
    const bool may = (how.misdirects || how.rots) && may_damage(id);
    const PowerLoss loss{.torn = scenario_.troubles.has(Trouble::kTornWrite),
                         .misdirects = may && how.misdirects,
                         .rots = may && how.rots};
    const bool is_ruined = victim.lose_power(loss, prng_);
    if (is_ruined) on_ruined(id);
  } else {
    victim.kill();
  }
  restart_later(id, how.down_min, how.down_max);
}

// By the configuration of the node that has applied most: the others' are older.
bool World::is_quorum_lost() const {
  const Node* furthest = nullptr;
  for (const NodeId id : running()) {
    const Node& node = *node_[id.value];
    if (furthest == nullptr || node.applied() > furthest->applied()) {
      furthest = &node;
    }
  }
  if (furthest == nullptr) return !ruined_.empty();
  const Configuration& c = furthest->raft().tracker().configuration();
  const NodeSet alive = c.all_voters() - damaged() - ruined_;
  return !can_commit(c.voters, alive) || (c.joint() && !can_commit(c.outgoing, alive));
}

// A lease has to be over when another node is elected, whether or not its holder looks.
void World::check_leases() {
  if (elections_seen_ == invariants_.elections()) return;
  elections_seen_ = invariants_.elections();
  for (const NodeId id : running()) {
    const Node& n = *node_[id.value];
    if (n.raft().role() == Role::kLeader && n.holds_lease()) {
      invariants_.on_lease(id, n.raft().term());
    }
  }
}

void World::heal() {
  is_healed_ = true;
  note(kNoNode, "everything is healed");
  network_->set_faults({});
  network_->mend_all();
  for (const NodeId id : nodes_) {
    Node& n = node(id);
    n.disk().faults = {};
    n.disk_pace() = scenario_.disk_pace;
    n.set_tripwire(0);
    n.pause(scheduler_.now());
    if (n.state() == Node::State::kOff || n.state() == Node::State::kFailed) n.start();
  }
}

std::string World::why_not_recovered() const {
  const NodeId leading = leader();
  if (leading == kNoNode) return "there is no leader";
  const Node& l = *node_[leading.value];
  const Configuration& configuration = l.raft().tracker().configuration();
  if (configuration.joint()) return "the configuration stays joint: " + configuration.describe();
  if (!clients_.are_resting()) return "requests are not answered";
  const Index commit = l.raft().log().committed();
  if (l.raft().log().last_index() != commit) return "not all entries are committed";
  for (const NodeId id : configuration.members()) {
    const Node& member = *node_[id.value];
    const std::string name = "node " + std::to_string(id.value);
    if (!member.is_running()) return name + " is " + std::string(name_of(member.state()));
    if (member.applied() != commit) {
      return name + " does not catch up, from " + std::to_string(member.applied().value) +
             "; its leader knows of " + std::to_string(leading.value) + ":\n" +
             l.raft().tracker().describe();
    }
    if (member.digest() != l.digest()) return name + " has another state";
  }
  return {};
}

void World::run_until(Nanos end, bool until_recovered) {
  std::uint64_t looked_at = 0;
  while (invariants_.failure().empty() && scheduler_.next_due() <= end) {
    scheduler_.run_next();
    check_leases();
    if (!until_recovered || scheduler_.events() < looked_at + 64) continue;
    looked_at = scheduler_.events();
    if (why_not_recovered().empty()) return;
  }
  scheduler_.pass_until(end);
}

void World::check_history() {
  const auto violation = ::ringroad::sim::check(clients_.history());
  if (!violation) return;
  invariants_.fail(kNoNode, "the history is not linearizable:\n" + violation->account);
}

void World::begin() {
  troubles_ = std::make_unique<Troubles>(*this, prng_.fork());
  membership_ = std::make_unique<Membership>(*this, prng_.fork());
  clients_.start();
  troubles_->start();
  membership_->start();
}

Report World::run() {
  begin();
  advance(scenario_.trouble_time);
  return finish();
}

Report World::finish() {
  if (invariants_.failure().empty()) {
    if (!is_healed_) heal();
    Liveness liveness(*this);
    const std::string broken = scenario_.is_quiet ? "" : liveness.watch();
    report_.has_slowed_writers = liveness.has_slowed_writers();
    if (!broken.empty() && !is_quorum_lost()) invariants_.fail(kNoNode, broken);
  }
  if (invariants_.failure().empty()) {
    clients_.close();
    const Nanos from = scheduler_.now();
    run_until(from + scenario_.recovery_time_max, true);
    if (!why_not_recovered().empty() && end_disturbers(*this)) {
      run_until(scheduler_.now() + scenario_.recovery_time_max, true);
    }
    report_.recovery = scheduler_.now() - from;
    const std::string why = why_not_recovered();
    report_.is_quorum_lost = !why.empty() && is_quorum_lost();
    if (!why.empty() && !report_.is_quorum_lost) {
      invariants_.fail(kNoNode, "no recovery: " + why);
    }
  }
  if (invariants_.failure().empty()) check_history();
  report_.failure = invariants_.failure();
  report_.hash = timeline_.hash();
  report_.events = scheduler_.events();
  report_.elections = invariants_.elections();
  report_.committed = invariants_.committed().value;
  report_.requests = clients_.completed();
  report_.tally = tally_;
  report_.pairs = operations_.pairs();
  return report_;
}

}  // namespace ringroad::raft::sim
