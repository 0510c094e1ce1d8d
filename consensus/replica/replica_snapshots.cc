// Snapshots of the machine. The replica writes its own one piece a pass, reads them from disk for
// peers that are far behind, and checks received ones before it installs them.
//
// The log writer handles one snapshot at a time, and the leader's comes first: it ends one of our
// own, and none is begun while it arrives. If no piece has come for a while, our own may begin.
#include <algorithm>
#include <utility>

#include "consensus/replica/replica.h"
#include "dataplane/base/check.h"

namespace ringroad::consensus {

namespace {
// A piece is written after the same number of bytes of log, so that the log does not wait for the
// disk. With few writes it is written after this time.
constexpr Nanos kPieceInterval = milliseconds(8);
constexpr Nanos kPieceIntervalMin = milliseconds(2);
// So many election timeouts after its latest piece a snapshot does not arrive any more. A leader
// sends a lost piece again after one.
constexpr std::int64_t kElectionsUntilSilent = 10;
// After a full disk the next try is this much later. The time doubles up to 32 times.
constexpr Nanos kSnapshotRetry = seconds(1);
}  // namespace

// ---- to a peer ----

// Without a free job the chunk is not sent; the peer asks again.
void Replica::read_chunk(const raft::Message& message) {
  if (jobs_ >= kJobs - 1) return;
  Stored* stored = nullptr;
  durable::LogJob& job = claim(stored);
  job.must_sync = false;
  take_buffer(*stored, message.chunk_bytes);
  stored->chunk = message;
  job.reading = durable::LogJob::Reading{
      .id = message.snapshot.last(), .offset = message.chunk_offset, .to = stored->bytes};
  channel_.submit();
}

void Replica::finish_chunk(Stored& stored, bool is_read) {
  raft::Message message = *stored.chunk;
  if (!is_read) {
    // An older one may be gone. The latest one is damaged, and another one has to take its place.
    if (message.snapshot.index == snapshot_.index && !std::exchange(is_damaged_, true)) {
      ++counts_.snapshots_damaged;
      raft_->snapshot_lost();
    }
    raft_->report_snapshot(message.to, false);
    return;
  }
  message.chunk = stored.bytes.data();
  ++counts_.snapshot_chunks_sent;
  outbox_.send(message);
}

// ---- from the leader ----

// Until it is installed, or its leader has gone silent.
bool Replica::is_arriving() const {
  const bool comes =
      arrival_.reader != nullptr &&
      now_ - arrival_.latest_at < config_.raft.election_timeout * kElectionsUntilSilent;
  return comes || raft_->log().has_pending_snapshot();
}

// Reads the pieces that the core will take. With the last one the core takes the snapshot as whole,
// so it is checked before. False: drop the message.
bool Replica::take_arrival(const raft::Message& message) {
  if (raft_->log().has_pending_snapshot()) return false;  // a checked one is being installed
  if (!raft_->takes_chunk(message)) return true;
  if (message.chunk_offset == 0) {
    arrival_ = {.id = message.snapshot.last(),
                .size_bytes = message.snapshot.size_bytes,
                .reader = std::make_unique<machine::SnapshotReader>()};
  } else if (arrival_.reader == nullptr || arrival_.id != message.snapshot.last() ||
             arrival_.bytes != message.chunk_offset) {
    raft_->forget_chunks();  // asks for the first piece again
    return true;
  }
  const bool is_good = arrival_.reader->feed({message.chunk, message.chunk_bytes});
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

void Replica::take_chunks(const raft::Ready& ready, durable::LogJob& job, Stored& stored) {
  for (const raft::SnapshotChunk& chunk : ready.chunks) {
    if (chunk.is_first) {
      writing_.reset();
      is_saving_ = false;
    }
    raft_->arena().reference(chunk.bytes.data());
    stored.payloads.push_back(chunk.bytes.data());
    job.pieces.push_back({.id = chunk.snapshot,
                          .is_first = chunk.is_first,
                          .is_last = chunk.is_last,
                          .bytes = chunk.bytes});
  }
  if (ready.snapshot == nullptr) return;
  RR_CHECK(arrival_.state != nullptr && arrival_.id == ready.snapshot->last());
  stored.state = std::move(arrival_.state);
  stored.installed = *ready.snapshot;
  arrival_ = {};
  is_installing_ = true;
  job.snapshot = *ready.snapshot;
  job.restores = true;
}

// ---- our own ----

// The last index that all connected followers have, or will have by the snapshot that is being sent
// to them.
Index Replica::needed_by_followers() const {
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

// A full log takes no entries before there is a snapshot, so the time does not grow then.
bool Replica::waits_for_room() const {
  if (given_up_ == 0) return false;
  const std::uint32_t doublings = is_log_full() ? 0 : std::min(given_up_ - 1, 5u);
  return now_ - gave_up_at_ < kSnapshotRetry * (std::int64_t{1} << doublings);
}

// A snapshot is not replaced while a follower receives it.
bool Replica::wants_snapshot() const {
  const Index applied = machine_->applied();
  if (waits_for_room() || applied != raft_->log().applied()) return false;
  if (is_damaged_ && !durable::planted(durable::Bug::kDamagedSnapshotKept)) return true;
  const std::uint64_t since = applied.value - std::min(applied, snapshot_.index).value;
  const std::uint64_t worth =
      std::min(snapshot_.size_bytes, config_.held_bytes_max / 4) * config_.compaction_percent / 100;
  const bool is_large = bytes_since_snapshot_ >= config_.held_bytes_max;
  if ((since < config_.compaction_entries && !is_large) || bytes_since_snapshot_ < worth) {
    return false;
  }
  const bool is_held = since < config_.held_entries_max && !is_large && given_up_ == 0 &&
                       !snapshot_.empty() && needed_by_followers() <= snapshot_.index;
  return !is_held;
}

// Begins a snapshot when one is due, and writes its next piece, slowly enough for the log.
std::uint32_t Replica::write_snapshot() {
  if (jobs_ >= kJobsOfABusyDisk || is_installing_) return 0;
  const bool comes_first = durable::planted(durable::Bug::kOwnSnapshotFirst) || !is_arriving();
  if (!is_saving_ && comes_first && wants_snapshot()) {
    const Index applied = machine_->applied();
    arrival_ = {};
    raft_->forget_chunks();
    writing_ = std::make_unique<machine::SnapshotWriter>(machine_->state());
    to_write_ = {.index = applied, .term = *raft_->log().term(applied), .conf = conf_};
    written_bytes_ = 0;
    is_saving_ = true;
    saving_since_ = next_piece_at_ = now_;
    bytes_in_snapshot_ = bytes_since_snapshot_;
  }
  const Nanos due_at = bytes_since_piece_ < config_.snapshot_piece_bytes
                           ? next_piece_at_
                           : next_piece_at_ - (kPieceInterval - kPieceIntervalMin);
  if (writing_ == nullptr || now_ < due_at) return 0;
  // A follower waits for one that replaces a damaged one, and a full log for any. So may writes.
  const bool is_awaited = is_damaged_ || is_log_full();
  next_piece_at_ = now_ + (is_awaited ? kPieceIntervalMin : kPieceInterval);
  bytes_since_piece_ = 0;
  Stored* stored = nullptr;
  durable::LogJob& job = claim(stored);
  take_buffer(*stored, config_.snapshot_piece_bytes);
  const std::size_t bytes = writing_->write(stored->bytes);
  const bool is_last = writing_->is_done();
  job.pieces.push_back({.id = to_write_.last(),
                        .is_first = written_bytes_ == 0,
                        .is_last = is_last,
                        .bytes = std::span(stored->bytes).first(bytes)});
  job.may_give_up = true;
  written_bytes_ += bytes;
  job.must_sync = is_last;
  if (is_last) {
    to_write_.size_bytes = written_bytes_;
    job.snapshot = to_write_;
    stored->made = to_write_;
    writing_.reset();
  }
  channel_.submit();
  return 1;
}

void Replica::give_up_snapshot() {
  if (!is_saving_) return;  // an earlier piece has failed too
  ++counts_.snapshots_given_up;
  writing_.reset();
  is_saving_ = false;
  gave_up_at_ = now_;
  ++given_up_;
}

void Replica::finish_snapshot(const raft::Snapshot& snapshot) {
  is_saving_ = false;
  given_up_ = 0;
  bytes_since_snapshot_ -= std::exchange(bytes_in_snapshot_, 0);
  ++counts_.snapshots_made;
  counts_.snapshot_time = counts_.snapshot_time + (now_ - saving_since_);
  const bool is_replaced = std::exchange(is_damaged_, false) && snapshot.index == snapshot_.index;
  if (snapshot.index <= snapshot_.index && !is_replaced) return;  // the leader has sent a newer one
  if (!is_replaced) previous_snapshot_ = snapshot_.index;
  snapshot_ = snapshot;
  raft_->snapshot_made(snapshot);
  const raft::Log& log = raft_->log();
  Index to = log.before_last(snapshot.index, config_.held_bytes_max, config_.kept_entries);
  if (const Index needed = needed_by_followers(); needed < to) {
    const std::uint64_t bytes_max = config_.catch_up_bytes_max;
    const Index least =
        log.bytes() <= bytes_max ? needed : log.before_last(log.last_index(), bytes_max, bytes_max);
    to = std::min(to, std::max(needed, least));
  }
  if (to > log.compacted()) raft_->compact(to);
}

}  // namespace ringroad::consensus
