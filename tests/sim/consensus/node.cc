// The life of a node: its start from what is on the disk, and its ends.
#include "tests/sim/consensus/world.h"

#include <algorithm>

#include "consensus/log/identity.h"
#include "consensus/log/recovery.h"
#include "dataplane/base/check.h"

namespace ringroad::raft::sim {

namespace {
constexpr char kCluster[] = "simulated";
constexpr std::uint32_t kStartReadFaultPpm = 20'000;
}  // namespace

std::string_view name_of(Node::State state) {
  static constexpr std::array<std::string_view, 5> kStateNames = {"off", "starting", "running",
                                                                  "failed", "damaged"};
  return kStateNames[static_cast<std::size_t>(state)];
}

Node::Node(NodeId id, World& world, const ConfState& first_members, Prng prng)
    : id_(id),
      world_(world),
      prng_(prng),
      disk_(prng_.fork(), world_.tally()),
      files_(disk_, prng_.fork(), world_.tally()),
      pace_(world_.scenario().disk_pace) {
  set_clock();
  RR_CHECK(durable::format(files_, world_.scenario().log, {kCluster, id, 1}, first_members).ok());
  if (!world_.is_healed()) disk_.faults = world_.scenario().disk_faults;
}

Node::~Node() = default;

void Node::set_clock() {
  const std::int64_t bound = world_.scenario().drift_ppm_max;
  std::int64_t drift =
      static_cast<std::int64_t>(prng_.below(2 * static_cast<std::uint64_t>(bound) + 1)) - bound;
  if (world_.scenario().drifts_at_bound) {
    drift = prng_.below(2) == 0 ? bound : -bound;
    world_.tally().add(drift > 0 ? Fault::kClockFast : Fault::kClockSlow);
  }
  clock_ = Clock{Nanos{static_cast<std::int64_t>(prng_.below(1'000'000'000'000))}, drift};
}

void Node::start() {
  state_ = State::kStarting;
  const DiskFaults usual = disk_.faults;
  set_read_faults();
  try {
    run();
    disk_.faults = usual;
  } catch (const Tripped& tripped) {
    disk_.faults = usual;
    world_.on_tripwire(id_, tripped.at);
  }
}

// Entries that cannot be read at a start are lost for good: the log's next record says so. Such a
// fault counts as damage, so it happens only while the cluster can do without this node. After the
// start only snapshots are read, to be sent.
void Node::set_read_faults() {
  if (disk_.faults.read_error_ppm == 0) return;
  files_.may_flip = [proven = proven_bytes(disk_, false)](const std::string& name,
                                                          std::uint64_t offset) {
    if (durable::epoch_of(name) == 0) return true;
    const auto found = proven.find(name);
    return found != proven.end() && offset < found->second;
  };
  read_faults_seen_ = files_.read_faults();
  const bool may = world_.may_damage(id_);
  disk_.faults.read_error_ppm = may ? kStartReadFaultPpm : 0;
  disk_.faults.read_flip_ppm = may ? kStartReadFaultPpm : 0;
}

void Node::run() {
  ++life_;
  Invariants::DurableLog& on_disk = world_.invariants().durable_log(id_);
  follower_.begin(on_disk);
  observe_disk();
  const auto recovered = durable::recover(files_);
  note_read_faults();
  if (!recovered.ok()) return fail(std::string{recovered.status().message()});
  if (!recovered->damages.empty() && !was_ruined_) {
    const durable::Damage& damage = recovered->damages.front();
    world_.invariants().fail(
        id_, "durability: damage that nobody made: " + damage.file + ": " + damage.what);
  }
  auto log = durable::LogWriter::open(files_, world_.scenario().log, *recovered);
  if (!log.ok() && recovered->standing == durable::Standing::kKnown) {
    return fail(std::string{log.status().message()});
  }
  if (!take_part(*recovered)) return;
  log_ = *std::move(log);
  service_ = std::make_unique<durable::LogService>(*log_, files_, *channel_);
  state_ = State::kRunning;
  world_.operations().end(Operation::kRestart, NodeSet{id_});
  is_non_voting_ = raft().status().awaited != Index{};
  if (is_non_voting_) {
    lost_up_to_ = std::max(lost_up_to_, raft().status().awaited);
  } else if (raft().log().last_index() < lost_up_to_) {
    world_.invariants().fail(id_, "durability: it votes again without the entries it had lost");
  }
  world_.note(id_, "starts, term " + std::to_string(raft().term().value) + ", snapshot at " +
                       std::to_string(recovered->snapshot.index.value) + ", log to " +
                       std::to_string(raft().log().last_index().value) +
                       (is_non_voting_ ? ", without a vote" : ""));
  if (!is_non_voting_) world_.on_running(id_);
  // It may have had all again, and crashed before that was on its disk.
  if (is_non_voting_ && was_ruined_ && !world_.ruined().contains(id_)) world_.on_ruined(id_);
  world_.network().start(id_);
  configuration_ = raft().tracker().configuration();
  conf_ = conf_state(configuration_);
  // A ruined disk need not hold all that was durable.
  if (was_ruined_) on_disk = {};
  world_.invariants().on_start(id_, raft());
  observe_disk();
  digested_ = {};
  observe_machine();
  pass();
}

// Makes the replica. False when the disk does not hold enough for one: then the node is damaged.
bool Node::take_part(const durable::Recovered& recovered) {
  consensus::ReplicaConfig config = world_.scenario().replica;
  config.raft.id = id_;
  config.wall_clock = [this] { return seconds(1'800'000'000) + local_now(); };
  channel_ = std::make_unique<durable::LogChannel>(consensus::Replica::kJobs);
  auto replica = consensus::RaftReplica::start(config, files_, recovered, *channel_, *this, *this,
                                               prng_.fork(), local_now());
  note_read_faults();
  if (replica.ok()) {
    replica_ = *std::move(replica);
    replica_->drain(is_drained_);
    return true;
  }
  world_.note(id_, "cannot take part: " + std::string{replica.status().message()});
  end();
  state_ = State::kDamaged;
  world_.operations().end(Operation::kRestart, NodeSet{id_});
  // The damage may be older than the last start, which did not need the damaged part.
  if (was_ruined_) world_.on_ruined(id_);
  world_.on_damaged(id_);
  return false;
}

void Node::note_read_faults() {
  if (files_.read_faults() == read_faults_seen_) return;
  read_faults_seen_ = files_.read_faults();
  was_ruined_ = true;
  observe_disk();
  world_.on_ruined(id_);
}

void Node::end() {
  ++life_;
  const NodeSet here{id_};
  if (is_running()) world_.operations().begin(Operation::kRestart, here);
  for (const Operation ended :
       {Operation::kSnapshotOut, Operation::kSnapshotIn, Operation::kOwnSnapshot,
        Operation::kTransfer, Operation::kBackup}) {
    world_.operations().end(ended, here);
  }
  world_.network().stop(id_);
  replica_.reset();
  service_.reset();
  channel_.reset();
  log_.reset();
  inputs_.clear();
  waiting_.clear();
  backup_.reset();
  soft_ = {};
  snapshots_made_ = snapshots_installed_ = 0;
  snapshot_came_at_ = {};
  paused_until_ = {};
  wake_at_ = write_at_ = kNever;
  is_draining_ = false;
  if (state_ != State::kDamaged) state_ = State::kOff;
}

bool Node::lose_power(const PowerLoss& how, Prng& chance) {
  CrashFaults faults{.torn = how.torn};
  if (how.misdirects) {
    const auto proven = proven_bytes(disk_, true);
    if (!proven.empty()) {
      faults.misdirect_in = proven.rbegin()->first;
      faults.misdirect_below = proven.rbegin()->second;
    }
  }
  end();
  files_.set_tripwire(0, std::nullopt);
  bool is_ruined = disk_.lose_power(faults);
  if (how.rots) is_ruined |= rot(chance);
  was_ruined_ |= is_ruined;
  return is_ruined;
}

// Flips a bit that is proven to be durable: of a segment, of a snapshot or of the identity.
bool Node::rot(Prng& chance) {
  const auto proven = proven_bytes(disk_, true);
  std::vector<std::pair<std::string, std::uint64_t>> places(proven.begin(), proven.end());
  for (const std::string& name : disk_.durable_names()) {
    if (durable::epoch_of(name) == 0) {
      places.emplace_back(name, disk_.durable(name).size());
    }
  }
  std::erase_if(places, [](const auto& place) { return place.second == 0; });
  if (places.empty()) return false;
  const auto& [name, bytes] = places[chance.below(places.size())];
  const bool is_in_log = durable::epoch_of(name) != 0;
  world_.tally().add(is_in_log ? Fault::kBitRotInLog : Fault::kBitRotInSnapshot);
  world_.note(id_, "has a bit rotten in " + name);
  return disk_.rot(name, chance.below(bytes));
}

bool Node::rot_snapshot(Prng& chance) {
  std::string latest;
  for (const std::string& name : disk_.durable_names()) {
    if (name.starts_with("snapshot-") && name.ends_with(".data")) latest = std::max(latest, name);
  }
  const std::size_t bytes = disk_.durable(latest).size();
  if (bytes == 0 || !disk_.rot(latest, chance.below(bytes))) return false;
  world_.note(id_, "has a bit rotten in " + latest + " while it runs");
  bad_snapshot_ = latest;
  was_ruined_ = true;
  observe_disk();
  return true;
}

// Its disk refused: it has to be started again.
void Node::fail(const std::string& why) {
  world_.note(id_, "stops: " + why);
  end();
  state_ = State::kFailed;
  world_.on_stopped(id_);
}

}  // namespace ringroad::raft::sim
