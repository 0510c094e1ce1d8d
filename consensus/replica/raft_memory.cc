// Keeps Raft's replica within its memory budget: the log in memory, and the state of a new member.
//
// Applied entries are on disk, so the log in memory can drop them without a snapshot. A follower
// that lacks them then gets a new snapshot. In sixteenths of ReplicaConfig::log_bytes_max:
//
//    8  applied entries are dropped, unless a follower that makes progress needs them
//    9  to 12, as that follower's snapshot arrives: requests that add data wait, on all members
//   14  the entries are dropped all the same
//   16  entries from peers are refused until some are applied
//
// Dropping needs no commit, no disk and no peer, so nothing here can deadlock.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "consensus/machine/memory.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

using stream::PeerMessage;

// What one pass drops. Above half of the bound, it may drop 16 times these bytes.
constexpr std::uint64_t kDroppedEntriesMax = 4096, kDroppedBytesMax = 1 << 20;
// In election timeouts: without progress for so long, a follower counts as stuck. Installing a
// snapshot takes longer than storing entries.
constexpr std::int64_t kStuckAfter = 2, kStuckInSnapshotAfter = 12, kWaitAgainAfter = 400;
// Likewise: for how long a kSlowDown holds, and a new node may take to state its memory.
constexpr std::int64_t kSlowedFor = 2, kMemoryReplyWithin = 4;
// Writers wait so long in all for one follower. It is then left behind for several times as long.
constexpr Nanos kSlowedMax = seconds(10);
constexpr std::int64_t kIgnoredFactor = 6;

std::string memory_fix(NodeId node) {
  return absl::StrCat("; fix: raise /memory/budget_mb on node ", node.value,
                      " until the line \"state\" of ringroad-dataplane --plan is large enough, and "
                      "restart it; or delete data");
}

}  // namespace

// ---- the log ----

std::uint64_t RaftReplica::log_memory_bytes() const {
  const raft::Log& log = raft_->log();
  const std::uint64_t entries = log.last_index().value - log.compacted().value;
  return log.bytes() + entries * (ReplicaConfig::kLogEntryBytes - raft::kEntryOverheadBytes) +
         log.arena().wasted_bytes() + keeper_.log_bytes();
}

bool RaftReplica::is_log_nearly_full() const { return now_ < slowed_until_; }

// If no entry is committed, only a further one can change that. The leader bounds those.
bool RaftReplica::is_log_at_bound() const {
  return log_memory_bytes() >= config_.log_bytes_max &&
         raft_->log().committed() > raft_->log().compacted();
}

// Before the core gets the message.
void RaftReplica::note_progress(const raft::Message& response) {
  if (response.reject || !raft_->tracker().contains(response.from)) return;
  CatchUp& catch_up = catch_ups_.at(response.from.value);
  const std::pair stored{response.index, response.chunk_offset};
  std::int64_t timeouts = kStuckAfter;
  if (response.type == raft::MessageType::kSnapshotResponse && stored > catch_up.stored) {
    catch_up.stored = stored;
    timeouts = kStuckInSnapshotAfter;
  } else if (response.type != raft::MessageType::kAppendResponse ||
             response.index <= raft_->tracker().progress(response.from).match) {
    return;
  }
  const Nanos stuck_at = now_ + (timeout() + outbox_.round_trip(response.from)) * timeouts;
  catch_up.waits_until = std::max(catch_up.waits_until, stuck_at);
  catch_up.waits_again_at = {};
}

bool RaftReplica::lacks_snapshot(NodeId follower) const {
  const raft::Progress& progress = raft_->tracker().progress(follower);
  return progress.next <= raft_->log().compacted() &&
         progress.state != raft::ProgressState::kSnapshot && answers(follower);
}

// A follower needs one, and the latest will not do.
bool RaftReplica::is_snapshot_awaited() const {
  if (raft_->role() != raft::Role::kLeader ||
      (snapshot_.index >= raft_->log().compacted() && !is_outdated_))
    return false;
  for (const NodeId id : linked_members()) {
    if (lacks_snapshot(id)) return true;
  }
  return false;
}

// The index after which the log keeps its entries for this follower, if it does.
std::optional<Index> RaftReplica::waited_for(NodeId follower) {
  CatchUp& catch_up = catch_ups_.at(follower.value);
  const raft::Progress& progress = raft_->tracker().progress(follower);
  const Index compacted = raft_->log().compacted();
  if (now_ < catch_up.ignored_until) return std::nullopt;
  Index has = progress.match >= compacted ? progress.match : previous(progress.next);
  if (progress.state == raft::ProgressState::kSnapshot) has = progress.pending_snapshot;
  if (lacks_snapshot(follower)) {
    has = is_saving_ && snapshot_.index < compacted ? to_write_.index : snapshot_.index;
    // It cannot make progress before it is sent something.
    if (now_ < catch_up.waits_until || now_ >= catch_up.waits_again_at) {
      catch_up.waits_until = now_ + (timeout() + outbox_.round_trip(follower)) * kStuckAfter;
      catch_up.waits_again_at = now_ + timeout() * kWaitAgainAfter;
    }
  }
  return now_ < catch_up.waits_until && has >= compacted ? std::optional(has) : std::nullopt;
}

// One slow disk or path must not set the cluster's rate for good. But a large snapshot may need
// longer, so each interrupted one doubles the time.
void RaftReplica::limit_slowing(NodeId follower) {
  constexpr std::uint32_t kSlowedDoublingsMax = 6;
  CatchUp& catch_up = catch_ups_.at(follower.value);
  const Nanos allowed = kSlowedMax * (std::int64_t{1} << catch_up.doublings);
  const Nanos pause = now_ - std::exchange(catch_up.slowed_at, now_);
  catch_up.slowed_for = pause <= timeout()
                            ? catch_up.slowed_for + pause
                            : std::max(Nanos{}, catch_up.slowed_for - pause / kIgnoredFactor);
  if (catch_up.slowed_for < allowed) return;
  catch_up.ignored_until = now_ + allowed * kIgnoredFactor;
  if (raft_->tracker().progress(follower).match < raft_->log().compacted())
    catch_up.doublings = std::min(catch_up.doublings + 1, kSlowedDoublingsMax);
}

std::uint32_t RaftReplica::trim_log() {
  const raft::Log& log = raft_->log();
  const bool leads = raft_->role() == raft::Role::kLeader;
  const std::uint64_t bytes = log_memory_bytes(), sixteenth = config_.log_bytes_max / 16;
  std::uint64_t slowed_from = 12 * sixteenth, excess = kDroppedBytesMax;
  Index to = compact_to_;
  if (bytes > 8 * sixteenth) {
    // On a full disk, the store keeps entries in memory, and is_log_full() has to bound those.
    Index unneeded = given_up_ > 0 ? snapshot_.index : machine_->applied();
    for (const NodeId id : leads&& bytes < 14 * sixteenth ? linked_members() : raft::NodeSet{}) {
      const std::optional<Index> has = waited_for(id);
      if (!has) continue;
      unneeded = std::min(unneeded, *has);
      if (*has == log.compacted() && is_log_nearly_full()) limit_slowing(id);
      const CatchUp& catch_up = catch_ups_.at(id.value);
      if (*has != log.compacted() || *has <= raft_->tracker().progress(id).match) continue;
      const std::uint64_t stored = catch_up.stored.first == *has ? catch_up.stored.second : 0;
      slowed_from = std::min(
          slowed_from,
          9 * sixteenth + 3 * sixteenth * (stored * 1024 / (catch_up.snapshot_bytes + 1)) / 1024);
    }
    // Under a heavy load, the excess is what the last pass has added.
    if (to <= log.compacted()) excess = 0;
    excess = std::max(excess, std::min(bytes - 8 * sixteenth, 16 * kDroppedBytesMax));
    to = std::max(to, unneeded);
  }
  if (leads) slow_writers(bytes >= slowed_from && given_up_ == 0);
  if (log.arena().spare_bytes() > 0 && bytes + log.arena().spare_bytes() > config_.log_bytes_max) {
    raft_->arena().free_spare_chunk();
  }
  to = std::min(to, log.applied());
  if (to <= log.compacted()) return 0;
  const std::uint64_t count = std::min({to.value - log.compacted().value, kDroppedEntriesMax,
                                        excess / ReplicaConfig::kLogEntryBytes + 1});
  raft_->compact(log.entries(log.first_index(), excess, count).back().index);
  keeper_.on_compaction();
  return 1;
}

// A message may be lost, so it is repeated, and holds only for a while.
void RaftReplica::slow_writers(bool is_slowed) {
  if (is_slowed == is_log_nearly_full() && (!is_slowed || now_ < tell_slowed_at_)) return;
  slowed_until_ = is_slowed ? now_ + timeout() * kSlowedFor : Nanos{};
  tell_slowed_at_ = now_ + config_.raft.heartbeat_interval;
  for (const NodeId id : linked_members()) {
    send_to_keeper(id, {.type = PeerMessage::Type::kSlowDown, .first = is_slowed ? 1U : 0U});
  }
}

// True: nothing else needs the message.
bool RaftReplica::on_memory_message(NodeId from, const PeerMessage& message) {
  if (message.type == PeerMessage::Type::kSlowDown) {
    if (from == leader_)
      slowed_until_ = message.first != 0 ? now_ + timeout() * kSlowedFor : Nanos{};
    return true;
  }
  if (!message.is_greeting() || message.token != PeerMessage::kAsksForMemory ||
      !raft::is_node(from))
    return false;
  if (message.type == PeerMessage::Type::kHello) {
    send_to_keeper(from, {.type = PeerMessage::Type::kWelcome,
                          .first = config_.state_bytes_max,
                          .token = message.token});
  } else if (!changes_.empty() && changes_.front().change.node == from) {
    changes_.front().state_bytes_max = message.first;
  }
  return true;
}

// ---- new members ----

// False: not as far as is known yet, or the change has ended. A node that does not reply can be
// added, and checks for itself when it gets the snapshot.
bool RaftReplica::has_enough_memory(WaitingChange& first) {
  const NodeId node = first.change.node;
  const std::uint64_t needed = machine::state_bytes_needed(machine_->state());
  if (first.change.type == raft::ConfChangeType::kRemoveNode || all_members().contains(node) ||
      first.was_proposed || needed <= machine::kStateBytesMin || !outbox_.is_connected(node)) {
    return true;
  }
  if (!first.state_bytes_max) {
    if (!first.memory_asked_at) first.memory_asked_at = now_;
    if (now_ - *first.memory_asked_at > (timeout() + outbox_.round_trip(node)) * kMemoryReplyWithin)
      return true;
    send_to_keeper(node, {.token = PeerMessage::kAsksForMemory});
    first.next_look_at = now_ + config_.raft.heartbeat_interval;
    return false;
  }
  if (*first.state_bytes_max == 0 || *first.state_bytes_max >= needed) return true;
  first.of_streams = {
      .is = stream::Finding::Is::kRefused,
      .why = absl::StrCat("node ", node.value, " has memory for ", *first.state_bytes_max >> 20,
                          " MiB of state, and the cluster's data needs ", (needed >> 20) + 1,
                          " MiB", memory_fix(node))};
  end_change(0, RegistryOutcome::kLosesStream);
  return false;
}

// A new member is judged by today's data, so it must not get a snapshot that has more. Nor must it
// vote by an old membership, in which its id may have been the only voter.
bool RaftReplica::is_outdated_for(const raft::Message& chunk) const {
  const auto& tracker = raft_->tracker();  // a removal may have come during the read
  if (chunk.chunk_offset != 0 || chunk.snapshot.index >= machine_->applied() ||
      (tracker.contains(chunk.to) && tracker.progress(chunk.to).match != Index{})) {
    return false;
  }
  const bool has_old_vote =
      (chunk.snapshot.conf.voters | chunk.snapshot.conf.voters_outgoing).contains(chunk.to) &&
      cluster().changes > 1 && chunk.snapshot.index < cluster().latest_change.index;
  return has_old_vote ||
         snapshot_state_bytes_ >
             std::max(machine::state_bytes_needed(machine_->state()), machine::kStateBytesMin);
}

// Stops the replica if so. An existing member takes any snapshot, since stored data may be more
// than its budget holds. The cluster then refuses further data.
bool RaftReplica::is_too_large_to_join(const raft::Snapshot& snapshot) {
  const machine::State* const state = arrival_.reader->partial();
  const bool is_new = raft_->log().last_index() == Index{};
  if (!is_new || config_.state_bytes_max == 0 || state == nullptr ||
      machine::memory_bytes(*state) <= config_.state_bytes_max)
    return false;
  const std::uint64_t percent =
      arrival_.bytes * 100 / std::max<std::uint64_t>(snapshot.size_bytes, 1);
  arrival_ = {};
  stop(absl::StrCat("it has memory for ", config_.state_bytes_max >> 20,
                    " MiB of state, which holds only ", percent, " % of the cluster's data",
                    memory_fix(self())),
       StopCause::kTooLittleMemory);
  return true;
}

}  // namespace ringroad::consensus
