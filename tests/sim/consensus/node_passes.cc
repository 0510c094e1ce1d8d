// A node's inputs and passes, and what it reports to the invariants. Invariant: the replica knows
// the time before it gets an input, and a pass follows each input.
#include <algorithm>

#include "dataplane/kernels/crc32c.h"
#include "tests/sim/consensus/hash.h"
#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {

namespace {
constexpr std::size_t kInputsMax = 2'000;  // of a paused node
constexpr std::uint32_t kPassesMax = 16;   // in a row
constexpr Nanos kBreath = microseconds(2);
constexpr Nanos kToldFor = milliseconds(200);
constexpr std::uint64_t kDigestEvery = 8;         // entries
constexpr std::uint64_t kDigestOfLoadEvery = 64;  // its state is larger
}  // namespace

Nanos Node::local_now() const { return clock_.local(world_.scheduler().now()); }
bool Node::is_paused() const { return world_.scheduler().now() < paused_until_; }
bool Node::holds_lease() const { return raft().status().lease_until > local_now(); }

void Node::pause(Nanos until) {
  if (!is_running()) return;
  paused_until_ = until;
  world_.scheduler().at(until, [this, life = life_] {
    if (life == life_ && is_running()) drain_inputs();
  });
}

void Node::input(std::function<void()> action) {
  if (!is_running() || inputs_.size() >= kInputsMax) return;
  inputs_.push_back(std::move(action));
  drain_inputs();
}

void Node::drain_inputs() {
  if (is_draining_ || is_paused()) return;
  is_draining_ = true;
  const std::uint32_t life = life_;
  while (life == life_ && !inputs_.empty()) {
    const auto action = std::move(inputs_.front());
    inputs_.pop_front();
    replica_->tick(local_now());
    observe();
    action();
    observe();
  }
  if (life != life_) return;
  is_draining_ = false;
  pass();
}

void Node::receive(NodeId from, std::span<const std::byte> bytes) {
  input([this, from, copy = Bytes(bytes.begin(), bytes.end())] { handle(from, copy); });
}

void Node::handle(NodeId from, std::span<const std::byte> bytes) {
  const auto stamped = consensus::decode_stamped(bytes);
  const auto inner = stamped ? stamped->inner : bytes;
  if (inner.empty() || stream::decode(inner)) return replica_->on_message(from, bytes);
  Message message;
  const DecodeResult result = decode(inner, decoded_, message);
  if (result != DecodeResult::kOk || message.to != id_ ||
      (message.from != from && message.type != MessageType::kTransferLeader)) {
    world_.invariants().fail(id_, "a message does not decode: " + std::string(name_of(result)));
    return;
  }
  world_.timeline().mix(crc32c(bytes));
  if (world_.timeline().is_recording() && message.type != MessageType::kHeartbeat &&
      message.type != MessageType::kHeartbeatResponse) {
    world_.note(
        id_, "gets " + std::string(name_of(message.type)) + " from " + std::to_string(from.value) +
                 ", term " + std::to_string(message.term.value) + ", index " +
                 std::to_string(message.index.value) + ", log term " +
                 std::to_string(message.log_term.value) + ", entries " +
                 std::to_string(message.entries.size()) + ", commit " +
                 std::to_string(message.commit.value) + (message.reject ? ", rejected" : ""));
  }
  const bool is_piece = message.type == MessageType::kSnapshot;
  if (is_piece && message.snapshot.index > raft().log().committed()) {
    snapshot_came_at_ = world_.scheduler().now();
  }
  if (message.type == MessageType::kTimeoutNow) world_.tally().add(Fault::kTransferTaken);
  world_.invariants().on_receive(id_, message);
  replica_->on_message(from, bytes);
}

void Node::request(const Request& request) {
  input([this, request] { handle(request); });
}

void Node::peer_unreachable(NodeId peer) {
  input([this, peer] { replica_->on_unreachable(peer); });
}

void Node::act(const std::function<void(Raft&)>& action) {
  input([this, action] {
    if (!replica_->is_stopped()) action(replica_->raft_to_bother());
  });
}

void Node::drain(bool is_drained) {
  is_drained_ = is_drained;
  input([this] { replica_->drain(is_drained_); });
}

void Node::pass() {
  if (!is_running() || is_paused()) return;
  std::uint32_t passes = 0;
  while (true) {
    const std::uint32_t stored = replica_->take_stored(local_now());
    observe();
    const std::uint32_t work = stored + replica_->poll(local_now());
    observe();
    if (replica_->is_stopped()) {
      const std::string why = replica_->why_stopped();
      const StopCause cause = replica_->counts().agreement.stop_cause;
      if ((cause == StopCause::kLostLog || cause == StopCause::kRolledBack) && !was_ruined_) {
        world_.invariants().fail(id_, why);
      }
      return fail(why);
    }
    if (work == 0 || ++passes == kPassesMax) break;
  }
  observe_machine();
  observe_operations();
  if (channel_->has_jobs()) wake_writer(write_time());
  schedule_wake();
}

void Node::schedule_wake() {
  const Nanos deadline = clock_.when(replica_->next_deadline());
  if (deadline == kNever || wake_at_ <= deadline) return;
  wake_at_ = std::max(deadline, world_.scheduler().now() + kBreath);
  world_.scheduler().at(wake_at_, [this, life = life_, at = wake_at_] {
    if (life != life_ || at != wake_at_) return;
    wake_at_ = kNever;
    pass();
  });
}

void Node::observe() {
  const Raft& core = raft();
  world_.invariants().observe(id_, core);
  world_.invariants().on_configuration(id_, core, applied());
  if (core.role() == Role::kLeader && world_.invariants().last_led() != core.term() &&
      holds_lease()) {
    world_.invariants().on_lease(id_, core.term());
  }
  const SoftState soft{core.leader(), core.role()};
  if (soft.leader != soft_.leader || soft.role != soft_.role) {
    world_.timeline().mix(mixed(id_.value, static_cast<std::uint64_t>(soft.role)));
    world_.note(id_, "is " + std::string(name_of(soft.role)) + " in term " +
                         std::to_string(core.term().value) + ", follows " +
                         std::to_string(soft.leader.value));
  }
  soft_ = soft;
  if (is_non_voting_ && core.status().awaited == Index{}) {
    is_non_voting_ = false;
    lost_up_to_ = {};
    world_.note(id_, "has all it had lost again");
    world_.on_running(id_);
  }
  const Configuration& now = core.tracker().configuration();
  if (now == configuration_) return;
  world_.note(id_, "is in " + now.describe());
  if (core.role() == Role::kLeader) {
    for (const NodeId voter : now.voters - configuration_.voters) {
      world_.node(voter).be_promoted(core.log().committed());
    }
  }
  configuration_ = now;
  conf_ = conf_state(now);
}

// A digest costs a walk over the whole state, so only some indexes get one.
void Node::observe_machine() {
  const ConsensusCounts counted = replica_->counts();
  world_.tally().add(Fault::kSnapshotMade, counted.snapshots_made - snapshots_made_);
  world_.tally().add(Fault::kSnapshotInstalled, counted.snapshots_installed - snapshots_installed_);
  const bool is_restored = counted.snapshots_installed != snapshots_installed_;
  if (is_restored) snapshot_came_at_ = {};
  snapshots_made_ = counted.snapshots_made;
  snapshots_installed_ = counted.snapshots_installed;
  const Index at = applied();
  if (at > world_.invariants().committed()) {
    world_.invariants().fail(id_, "state machine safety: applied what is not committed");
  }
  if (at == digested_ || at == Index{}) return;
  const bool has_load = world_.scenario().load.writers > 0;
  const std::uint64_t every = has_load ? kDigestOfLoadEvery : kDigestEvery;
  if (!is_restored && digested_ != Index{} && at.value % every != 0) return;
  digested_ = at;
  const std::uint64_t found = digest();
  world_.timeline().mix(found);
  world_.invariants().on_digest(id_, at, found);
}

void Node::be_promoted(Index at) {
  promoted_at_ = at;
  world_.operations().begin(Operation::kPromotion, NodeSet{id_});
}

void Node::observe_operations() {
  Operations& all = world_.operations();
  const NodeSet here{id_};
  const Nanos now = world_.scheduler().now();
  const Raft& core = raft();
  const bool leads = core.role() == Role::kLeader;
  bool sends = false;
  if (leads) {
    for (const NodeId id : core.tracker().members()) {
      sends |= core.tracker().progress(id).state == ProgressState::kSnapshot;
    }
    all.set(Operation::kChange, kAllNodes, core.has_pending_change());
  }
  const bool receives =
      snapshot_came_at_ != Nanos{} &&
      now - snapshot_came_at_ < world_.scenario().replica.raft.election_timeout * 2;
  const DiskPace& usual = world_.scenario().disk_pace;
  if (applied() >= promoted_at_) promoted_at_ = {};
  all.set(Operation::kSnapshotOut, here, sends);
  all.set(Operation::kSnapshotIn, here, receives);
  all.set(Operation::kOwnSnapshot, here, replica_->is_saving());
  all.set(Operation::kTransfer, here, leads && core.is_handing_over());
  all.set(Operation::kDrain, here, is_drained_);
  all.set(Operation::kPromotion, here, promoted_at_ != Index{});
  all.set(Operation::kFullDisk, here, disk_.faults.full);
  all.set(Operation::kSlowDisk, here, pace_.flush_min > usual.flush_min || pace_.stuck_until > now);
  all.set(Operation::kBadSnapshot, here, !bad_snapshot_.empty() && has_bad_snapshot());
}

void Node::observe_disk() {
  Invariants::DurableLog& log = world_.invariants().durable_log(id_);
  if (was_ruined_) {
    trust(log);
  } else {
    follower_.read_on(disk_, log);
  }
}

std::uint64_t Node::digest() const { return machine::hash_of(replica_->machine().state()); }

void Node::send(const Message& message) {
  world_.invariants().on_send(id_, message);
  Bytes bytes(encoded_bytes(message));
  encode(message, bytes);
  world_.network().send(id_, message.to, std::move(bytes));
}

bool Node::send_bytes(NodeId to, std::span<const std::byte> message) {
  world_.network().send(id_, to, {message.begin(), message.end()});
  return true;
}

bool Node::is_connected(NodeId peer) const { return world_.network().is_up(id_, peer); }

Nanos Node::silence(NodeId peer) const { return world_.network().silence(id_, peer); }

// Told round trips are 0 for half of the time, and differ between the nodes.
Nanos Node::round_trip(NodeId peer) const {
  const Scenario& scenario = world_.scenario();
  if (scenario.told_round_trip_max == Nanos{} || world_.is_healed()) {
    return world_.network().round_trip(id_, peer);
  }
  const auto period = static_cast<std::uint64_t>(world_.scheduler().now().count / kToldFor.count);
  const std::uint64_t drawn = mixed(mixed(scenario.seed, id_.value), period) % 200;
  return scenario.told_round_trip_max * static_cast<std::int64_t>(drawn < 100 ? drawn : 0) / 100;
}

}  // namespace ringroad::raft::sim
