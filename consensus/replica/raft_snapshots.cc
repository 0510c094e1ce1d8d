// Snapshots under Raft. The replica decides when its own are due, reads them from disk for peers
// that are far behind, and checks received ones before it installs them.
//
// The log writer handles one snapshot at a time, and the leader's comes first: it ends one of our
// own, and none is begun while it arrives. If no piece has come for a while, our own may begin.
#include <algorithm>
#include <utility>

#include "consensus/machine/memory.h"
#include "consensus/replica/raft_replica.h"
#include "dataplane/base/check.h"

namespace ringroad::consensus {

namespace {
// So many election timeouts after its latest piece a snapshot does not arrive any more. A leader
// sends a lost piece again after one.
constexpr std::int64_t kElectionsUntilSilent = 10;
// A snapshot waits for a backup until the log on disk has this size, and that of four snapshots.
constexpr std::uint64_t kLogBytesForBackup = 1 << 30;
}  // namespace

// ---- to a peer ----

// Without a free job the chunk is not sent; the peer asks again.
void RaftReplica::read_chunk(const raft::Message& message) {
  if (jobs_ >= kJobs - 1) return;
  catch_ups_.at(message.to.value).snapshot_bytes = message.snapshot.size_bytes;
  durable::LogJob& job = claim();
  job.must_sync = false;
  sequels_[last_place()].chunk = message;
  job.reading = durable::LogJob::Reading{.id = message.snapshot.last(),
                                         .offset = message.chunk_offset,
                                         .to = take_buffer(message.chunk_bytes)};
  channel_.submit();
}

void RaftReplica::finish_chunk(raft::Message message, const std::byte* bytes, bool is_read) {
  if (!is_read) {
    // An older one may be gone. The latest one is damaged, and another one has to take its place.
    if (message.snapshot.index == snapshot_.index && !std::exchange(is_damaged_, true)) {
      ++counts_.snapshots_damaged;
      raft_->snapshot_lost();
    }
    raft_->report_snapshot(message.to, false);
    return;
  }
  if (is_outdated_for(message)) {
    if (message.snapshot.index == snapshot_.index) {
      is_outdated_ = true;
      raft_->snapshot_lost();
    }
    return raft_->report_snapshot(message.to, false);
  }
  message.chunk = bytes;
  ++counts_.snapshot_chunks_sent;
  send_stamped(message);
}

// ---- from the leader ----

// Until it is installed, or its leader has gone silent.
bool RaftReplica::is_arriving() const {
  const bool comes =
      arrival_.reader != nullptr && now_ - arrival_.latest_at < timeout() * kElectionsUntilSilent;
  return comes || raft_->log().has_pending_snapshot();
}

// Reads the pieces that the core will take. With the last one the core takes the snapshot as whole,
// so it is checked before. False: drop the message.
bool RaftReplica::take_arrival(const raft::Message& message) {
  if (raft_->log().has_pending_snapshot()) return false;  // a checked one is being installed
  if (!raft_->takes_chunk(message)) return true;
  if (message.chunk_offset == 0) {
    drop_arrival();
    arrival_ = {.id = message.snapshot.last(),
                .size_bytes = message.snapshot.size_bytes,
                .reader = std::make_unique<machine::SnapshotReader>()};
  } else if (arrival_.reader == nullptr || arrival_.id != message.snapshot.last() ||
             arrival_.bytes != message.chunk_offset) {
    raft_->forget_chunks();  // asks for the first piece again
    return true;
  }
  discard_machines();  // faster than the new state grows
  const bool is_good = arrival_.reader->feed({message.chunk, message.chunk_bytes});
  if (is_too_large_to_join(message.snapshot)) return false;
  arrival_.bytes += message.chunk_bytes;
  arrival_.latest_at = now_;
  if (arrival_.bytes < arrival_.size_bytes) return true;  // the last piece shows an error
  arrival_.state = is_good ? arrival_.reader->finish() : nullptr;
  arrival_.reader.reset();
  if (arrival_.state != nullptr && arrival_.state->applied == message.snapshot.index) return true;
  ++counts_.snapshots_refused;
  arrival_ = {};
  raft_->forget_chunks();
  return false;
}

void RaftReplica::drop_arrival() {
  if (auto state = arrival_.reader == nullptr ? nullptr : arrival_.reader->abandon()) {
    discarded_.push_back(std::make_unique<machine::Machine>(std::move(state)));
  }
  arrival_ = {};
}

void RaftReplica::take_chunks(const raft::Ready& ready, durable::LogJob& job, Sequel& sequel) {
  for (const raft::SnapshotChunk& chunk : ready.chunks) {
    if (chunk.is_first) {
      backup_ = {};  // its old rows would be a third state
      writing_.reset();
      is_saving_ = false;
    }
    raft_->arena().reference(chunk.bytes.data());
    sequel.payloads.push_back(chunk.bytes.data());
    job.pieces.push_back({.id = chunk.snapshot,
                          .is_first = chunk.is_first,
                          .is_last = chunk.is_last,
                          .bytes = chunk.bytes});
  }
  if (ready.snapshot == nullptr) return;
  RR_CHECK(arrival_.state != nullptr && arrival_.id == ready.snapshot->last());
  sequel.state = std::move(arrival_.state);
  sequel.installed = *ready.snapshot;
  arrival_ = {};
  is_installing_ = true;
  job.snapshot = *ready.snapshot;
  job.restores = true;
}

// ---- our own ----

// The last index that all connected followers have, or will have by the snapshot that is being sent
// to them.
Index RaftReplica::needed_by_followers() const {
  Index least = raft_->log().last_index();
  if (raft_->role() != raft::Role::kLeader) return least;
  for (const NodeId id : raft_->tracker().members()) {
    if (id == config_.raft.id || !outbox_.is_connected(id)) continue;
    const raft::Progress& progress = raft_->tracker().progress(id);
    const bool gets_snapshot = progress.state == raft::ProgressState::kSnapshot;
    if (gets_snapshot && durable::planted(durable::Bug::kLogCutUnderSnapshot)) continue;
    least = std::min(least, gets_snapshot ? progress.pending_snapshot : progress.match);
  }
  return least;
}

// The index of subjects can make a snapshot larger than the log that it replaces.
bool RaftReplica::is_long_by_streams() const {
  return keeper_.applied_bytes() - stream_bytes_at_snapshot_ >=
         std::max<std::uint64_t>(config_.compaction_stream_bytes, snapshot_.size_bytes);
}

// A snapshot is not replaced while a follower receives it.
bool RaftReplica::wants_snapshot() const {
  const Index applied = machine_->applied();
  if (waits_for_room() || applied != raft_->log().applied()) return false;
  if (is_damaged_ && !durable::planted(durable::Bug::kDamagedSnapshotKept)) return true;
  if (applied > snapshot_.index && (is_log_full() || is_snapshot_awaited())) return true;
  const std::uint64_t since = applied.value - std::min(applied, snapshot_.index).value;
  const std::uint64_t worth =
      std::max(
          std::min(snapshot_.size_bytes, config_.held_bytes_max / 4) * config_.compaction_percent,
          snapshot_.size_bytes * std::min(config_.compaction_percent, 100U)) /
      100;
  const bool is_large = bytes_since_snapshot_ >= config_.held_bytes_max;
  const bool is_due =
      since + further_puts_ >= config_.compaction_entries || is_large || is_long_by_streams();
  if (!is_due || bytes_since_snapshot_ < worth) return false;
  const bool is_held = since < config_.held_entries_max && !is_large && given_up_ == 0 &&
                       !snapshot_.empty() && needed_by_followers() <= snapshot_.index;
  return !is_held;
}

// Only one writer can walk the state. False: there is nothing to do until the client reads on.
bool RaftReplica::wait_for_backup() {
  if (backup_.source->copy_state()) return true;
  const bool is_awaited = is_damaged_ || is_snapshot_awaited();
  backup_yields_at_ = is_awaited ? std::min(backup_yields_at_, now_ + timeout() * 20) : kNever;
  if (now_ < backup_yields_at_ && !is_log_full() &&
      bytes_since_snapshot_ < kLogBytesForBackup + 4 * snapshot_.size_bytes)
    return false;
  backup_ = {};
  return true;
}

// Begins a snapshot when one is due, and writes its next piece, slowly enough for the log.
std::uint32_t RaftReplica::write_snapshot() {
  if (jobs_ >= kJobsOfABusyDisk || is_installing_) return 0;
  const bool comes_first = durable::planted(durable::Bug::kOwnSnapshotFirst) || !is_arriving();
  if (!is_saving_ && comes_first && wants_snapshot()) {
    if (backup_.source != nullptr && backup_.source->uses_state()) {
      return wait_for_backup() ? 1 : 0;
    }
    const bool is_urgent =
        is_damaged_ || is_snapshot_awaited() || bytes_since_snapshot_ >= config_.held_bytes_max;
    if (hashing_ != nullptr && !is_urgent) return 0;
    hashing_.reset();
    const Index applied = machine_->applied();
    drop_arrival();
    raft_->forget_chunks();
    backup_yields_at_ = kNever;
    saving_state_bytes_ = machine::memory_bytes(machine_->state());
    begin_snapshot({.index = applied, .term = *raft_->log().term(applied), .conf = conf_});
    bytes_in_snapshot_ = bytes_since_snapshot_;
  }
  if (writing_ == nullptr) return 0;
  // A follower waits for one that replaces a damaged one, and a full log for any. So may writes.
  return write_piece(is_damaged_ || is_log_full() || is_snapshot_awaited()) ? 1 : 0;
}

void RaftReplica::finish_snapshot(const raft::Snapshot& snapshot) {
  count_snapshot();
  // A member that restarts shall get its payloads by the log, since a snapshot has none.
  const bool are_all_there = linked_members().count() + 1 >= all_members().count();
  const std::uint64_t kept_bytes = is_long_by_streams() && are_all_there
                                       ? config_.compaction_stream_bytes
                                       : config_.held_bytes_max;
  stream_bytes_at_snapshot_ = keeper_.applied_bytes();
  bytes_since_snapshot_ -= std::exchange(bytes_in_snapshot_, 0);
  const bool is_replaced = std::exchange(is_damaged_, false) && snapshot.index == snapshot_.index;
  if (snapshot.index <= snapshot_.index && !is_replaced) return;  // the leader has sent a newer one
  // Each put of a batch counts as an entry, or batches would fill all memory that the log may have.
  const std::uint64_t entries = snapshot.index.value - snapshot_.index.value + 1;
  const std::uint64_t kept_entries =
      config_.kept_entries * entries / (entries + std::exchange(further_puts_, 0));
  if (!is_replaced) previous_snapshot_ = snapshot_.index;
  snapshot_ = snapshot;
  raft_->snapshot_made(snapshot);
  snapshot_state_bytes_ = saving_state_bytes_;
  is_outdated_ = false;
  compact_to_ = std::min(raft_->log().before_last(snapshot.index, kept_bytes, kept_entries),
                         needed_by_followers());
}

}  // namespace ringroad::consensus
