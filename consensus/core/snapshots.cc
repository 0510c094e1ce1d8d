// Snapshots: for a follower whose next entry the log no longer holds (thesis 5.1, figure 5.3). The
// core names them and counts their bytes; the driver has the bytes.
//
// A snapshot is sent in chunks, some ahead of the answers. The follower answers each when its log
// writer has it, and the last one like an append, when all is on its disk. After a gap, or with
// another snapshot or leader, the follower answers with the offset that it needs next.
#include <algorithm>
#include <utility>

#include "consensus/core/planted.h"
#include "consensus/core/raft.h"
#include "dataplane/base/check.h"

namespace ringroad::raft {

namespace {
constexpr std::uint32_t kRepeatDoublingsMax = 3;
}  // namespace

void Raft::snapshot_made(const Snapshot& snapshot) {
  if (snapshot.index < snapshot_.index) return;
  RR_CHECK(snapshot.index <= log_.applied());
  snapshot_ = snapshot;
}

bool Raft::send_snapshot(NodeId to) {
  Progress& progress = tracker_.progress(to);
  // To a node that is silent it would be sent in vain; and before one is made there is none. A
  // snapshot that ends before the log begins would need another one after it.
  if (!progress.recent_active || snapshot_.empty() || snapshot_.index < log_.compacted()) {
    return false;
  }
  progress.become_snapshot(snapshot_.index);
  transfers_[to.value] = {.snapshot = snapshot_};
  send_chunks(to);
  return true;
}

// As many as may be under way. One without bytes is sent once, too.
void Raft::send_chunks(NodeId to) {
  Transfer& transfer = transfers_[to.value];
  const std::uint64_t size = transfer.snapshot.size_bytes;
  const std::uint64_t ahead_max =
      std::uint64_t{std::min(config_.snapshot_chunks_inflight_max, tracker_.inflight_limit())} *
      config_.snapshot_chunk_bytes_max;
  // A chunk that was cut on its way is answered several times.
  if (transfer.sent - transfer.offset >= ahead_max) return;
  do {
    const auto bytes = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(size - transfer.sent, config_.snapshot_chunk_bytes_max));
    transfer.moved_at = now_;
    send({.type = MessageType::kSnapshot,
          .to = to,
          .snapshot = transfer.snapshot,
          .chunk_offset = transfer.sent,
          .chunk_bytes = bytes});
    transfer.sent += bytes;
  } while (transfer.sent < size && transfer.sent - transfer.offset < ahead_max);
}

// The follower has answered a heartbeat of `asked_at`. That travelled behind the chunks, so a slow
// path delays it as much as them. If it left long after them, a chunk or its answer was lost.
void Raft::maybe_send_chunk_again(NodeId to, const Progress& progress, Nanos asked_at) {
  Transfer& transfer = transfers_[to.value];
  if (progress.state != ProgressState::kSnapshot) return;
  const Nanos timeout =
      timeout_for(to) * (std::int64_t{1} << std::min(transfer.repeats, kRepeatDoublingsMax));
  if (!std::exchange(transfer.is_interrupted, false)) {
    if (asked_at - transfer.moved_at < timeout) return;
    ++transfer.repeats;
  }
  transfer.sent = transfer.offset;
  transfer.missed.reset();
  send_chunks(to);
}

void Raft::on_snapshot_response(const Message& m, Progress& progress) {
  progress.recent_active = true;
  Transfer& transfer = transfers_[m.from.value];
  if (progress.state != ProgressState::kSnapshot || transfer.snapshot.index != m.index ||
      m.chunk_offset >= transfer.snapshot.size_bytes) {
    return;
  }
  if (m.reject) {
    // Each chunk behind the gap brings the same refusal.
    if (transfer.missed == m.chunk_offset) return;
    transfer.missed = transfer.offset = transfer.sent = m.chunk_offset;
  } else {
    // Only a refusal goes back; an answer that was overtaken says nothing new.
    if (m.chunk_offset <= transfer.offset) return;
    transfer.offset = m.chunk_offset;
    transfer.missed.reset();
    transfer.moved_at = now_;
    transfer.repeats = 0;
    // All that is left is under way already.
    if (transfer.sent == transfer.snapshot.size_bytes) return;
    transfer.sent = std::max(transfer.sent, transfer.offset);
  }
  send_chunks(m.from);
}

void Raft::on_snapshot_status(const Message& m, Progress& progress) {
  if (progress.state != ProgressState::kSnapshot) return;
  // Failed: probe from before it.
  if (m.reject) progress.pending_snapshot = Index{};
  progress.become_probe();
  // Sent: its answer comes; failed: the next heartbeat's response tries again.
  progress.append_flow_paused = true;
  transfers_[m.from.value] = {};
}

void Raft::on_snapshot(const Message& m) {
  const bool is_last = m.chunk_offset + m.chunk_bytes == m.snapshot.size_bytes;
  // Thesis 5.1: all entries in a snapshot are committed, and this log has them.
  if (holds_last_of(m.snapshot)) log_.commit_to(m.snapshot.index);
  const bool is_needed = needs(m.snapshot);
  if (is_needed && !take_chunk(m, is_last)) return;
  if (is_needed && !is_last) {
    send({.type = MessageType::kSnapshotResponse,
          .to = m.from,
          .index = m.snapshot.index,
          .chunk_offset = arrival_.offset});
    return;
  }
  if (is_needed) restore(m.snapshot);
  acknowledge(m.from, log_.committed());
}

// And hence all before it (thesis 3.5); entries that follow it are kept.
bool Raft::holds_last_of(const Snapshot& snapshot) const {
  const bool is_taken_for_match =
      planted(Bug::kSnapshotTakenForMatch) && snapshot.index <= log_.last_index();
  return log_.matches(snapshot.last()) || is_taken_for_match;
}

// Not if it would replace committed entries. It is needed even if this node is no member in it. It
// may have been made before the node was added, and the leader can make no newer one if the change
// that adds the node needs its vote.
bool Raft::needs(const Snapshot& snapshot) const {
  return snapshot.index > log_.committed() || planted(Bug::kSnapshotOverNewer);
}

bool Raft::is_of_arrival(const Message& m) const {
  return arrival_.snapshot == m.snapshot.last() && arrival_.from == m.from &&
         arrival_.term == m.term && arrival_.size_bytes == m.snapshot.size_bytes;
}

bool Raft::starts_arrival(const Message& m) const {
  const bool is_same = is_of_arrival(m);
  return (m.chunk_offset == 0 && (!is_same || arrival_.offset == 0)) ||
         (planted(Bug::kChunkGapTaken) && !is_same);
}

bool Raft::takes_chunk(const Message& m) const {
  return is_well_formed(m) && m.term >= term_ && needs(m.snapshot) && !holds_last_of(m.snapshot) &&
         (starts_arrival(m) || (is_of_arrival(m) && m.chunk_offset == arrival_.offset));
}

// Takes the chunk if it is the next one; otherwise says which is.
bool Raft::take_chunk(const Message& m, bool is_last) {
  const bool is_same = is_of_arrival(m);
  const bool starts = starts_arrival(m);
  if (!starts && (!is_same || m.chunk_offset != arrival_.offset)) {
    const bool is_repeated = is_same && m.chunk_offset < arrival_.offset;
    send({.type = MessageType::kSnapshotResponse,
          .to = m.from,
          .index = m.snapshot.index,
          .reject = !is_repeated,
          .chunk_offset = is_same ? arrival_.offset : 0});
    return false;
  }
  if (starts) {
    arrival_ = {.snapshot = m.snapshot.last(),
                .from = m.from,
                .term = m.term,
                .size_bytes = m.snapshot.size_bytes};
  }
  const std::span bytes{m.chunk, m.chunk_bytes};
  if (!bytes.empty()) {
    chunks_.push_back({.snapshot = m.snapshot.last(),
                       .offset = m.chunk_offset,
                       .bytes = {log_.arena().copy(bytes), bytes.size()},
                       .is_first = starts,
                       .is_last = is_last});
  }
  arrival_.offset += m.chunk_bytes;
  if (is_last) arrival_ = {};
  return true;
}

void Raft::forget_chunks() { arrival_ = {}; }

void Raft::restore(const Snapshot& snapshot) {
  RR_CHECK(role_ == Role::kFollower);
  drop_stale_appends();
  log_.restore(snapshot);
  const NodeSet before = tracker_.members();
  const auto configuration = raft::restore(snapshot.conf);
  // Every member's progress starts anew.
  ConfigurationChange change = *configuration;
  change.removed = before;
  tracker_.apply(change, log_.last_index());
  configuration_index_ = snapshot.index;
  if (snapshot.index > snapshot_.index) snapshot_ = snapshot;
}

void Raft::on_snapshot_stable(Index index) {
  log_.snapshot_stable(index);
  if (index > log_.applied()) on_applied(index, 0, 0);
}

// If the log then begins after the entries that a follower needs, the follower gets the snapshot.
// Appends waiting to be handed out with entries of the part that goes are dropped, like lost ones.
void Raft::compact(Index index) {
  std::erase_if(outgoing_, [index](const Outgoing& out) {
    return out.message.type == MessageType::kAppend && out.count > 0 && out.first <= index;
  });
  log_.compact(index);
}

}  // namespace ringroad::raft
