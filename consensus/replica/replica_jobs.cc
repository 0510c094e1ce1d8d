// The jobs that a replica gives its log, and its own snapshots, which it writes a piece a pass.
#include <algorithm>
#include <utility>

#include "consensus/machine/memory.h"
#include "consensus/replica/replica.h"
#include "dataplane/base/check.h"

namespace ringroad::consensus {

namespace {
// A piece is written after the same number of bytes of log, so that the log does not wait for the
// disk. With few writes it is written after this time.
constexpr Nanos kPieceInterval = milliseconds(8);
constexpr Nanos kPieceIntervalMin = milliseconds(2);
// After a full disk the next try is this much later. The time doubles up to 32 times.
constexpr Nanos kSnapshotRetry = seconds(1);
}  // namespace

// Its place is last_place() until the next one is claimed.
durable::LogJob& Replica::claim() {
  RR_CHECK(jobs_ < kJobs);
  durable::LogJob* const job = channel_.claim();
  RR_CHECK(job != nullptr);
  job->ticket = first_job_ + jobs_;
  ++jobs_;
  stored_[last_place()].since = now_;
  return *job;
}

std::uint32_t Replica::finish_jobs() {
  std::uint32_t finished = 0;
  while (const durable::LogJob* const job = channel_.poll()) {
    RR_CHECK(jobs_ > 0 && job->ticket == first_job_);
    const std::size_t place = first_job_ % kJobs;
    Stored& stored = stored_[place];
    if (stored.is_batch) {
      latest_flush_ = now_ - stored.since;
      counts_.log_write.record(static_cast<std::uint64_t>(latest_flush_.count));
      vitals_.on_flush(latest_flush_, now_);
    }
    if (job->outcome != durable::Outcome::kOk) {
      stop(channel_.why() + "; fix: a disk that takes writes, then a restart of this node");
    }
    if (!is_stopped() && job->errand != nullptr) finish_errand();
    if (!is_stopped()) on_stored(place, *job);
    release(place);
    if (!stored.bytes.empty()) buffers_.push_back(std::exchange(stored.bytes, {}));
    stored.is_batch = false;
    stored.made = {};
    ++first_job_;
    --jobs_;
    ++finished;
  }
  return finished;
}

// For the last job. Keeps as many buffers as were ever in use at once: a few, not one a job.
std::span<std::byte> Replica::take_buffer(std::size_t bytes) {
  std::vector<std::byte>& buffer = stored_[last_place()].bytes;
  if (!buffers_.empty()) {
    buffer = std::move(buffers_.back());
    buffers_.pop_back();
  }
  buffer.resize(bytes);
  return buffer;
}

// ---- its own snapshots ----

// Of the machine as it is now.
void Replica::begin_snapshot(const raft::Snapshot& snapshot, std::vector<std::byte> front) {
  writing_ = std::make_unique<machine::SnapshotWriter>(machine_->state());
  front_ = std::move(front);
  to_write_ = snapshot;
  written_bytes_ = 0;
  is_saving_ = true;
  saving_since_ = next_piece_at_ = now_;
  if (machine_->rules().has_streams) keeper_.begin_flush();
}

// Writes the next piece if it is due, slowly enough for the log, and returns it.
std::optional<std::span<const std::byte>> Replica::write_piece(bool is_awaited) {
  const Nanos due_at = bytes_since_piece_ < config_.snapshot_piece_bytes
                           ? next_piece_at_
                           : next_piece_at_ - (kPieceInterval - kPieceIntervalMin);
  if (writing_ == nullptr || now_ < due_at) return std::nullopt;
  // The snapshot takes the place of entries, so their payloads must be durable before.
  if (!keeper_.is_flushed()) {
    next_piece_at_ = now_ + kPieceInterval;
    if (keeper_.has_unwritten()) give_up_snapshot();
    return std::nullopt;
  }
  next_piece_at_ = now_ + (is_awaited ? kPieceIntervalMin : kPieceInterval);
  bytes_since_piece_ = 0;
  durable::LogJob& job = claim();
  const std::vector<std::byte> front = std::exchange(front_, {});
  const std::span<std::byte> buffer = take_buffer(front.size() + config_.snapshot_piece_bytes);
  std::ranges::copy(front, buffer.begin());
  const auto piece =
      buffer.first(front.size() + writing_->write_some(buffer.subspan(front.size())));
  const bool is_last = writing_->is_done();
  job.pieces.push_back({.id = to_write_.last(),
                        .is_first = written_bytes_ == 0,
                        .is_last = is_last,
                        .bytes = piece});
  job.may_give_up = true;
  written_bytes_ += piece.size();
  job.must_sync = is_last;
  if (is_last) {
    to_write_.size_bytes = written_bytes_;
    job.snapshot = to_write_;
    stored_[last_place()].made = to_write_;
    writing_.reset();
  }
  channel_.submit();
  return piece;
}

void Replica::give_up_snapshot() {
  if (!is_saving_) return;  // an earlier piece has failed too
  ++counts_.snapshots_given_up;
  writing_.reset();
  is_saving_ = false;
  gave_up_at_ = now_;
  ++given_up_;
}

void Replica::count_snapshot() {
  is_saving_ = false;
  given_up_ = 0;
  ++counts_.snapshots_made;
  counts_.snapshot_time = counts_.snapshot_time + (now_ - saving_since_);
}

// A full log takes no entries before there is a snapshot, so the time does not grow then.
bool Replica::waits_for_room() const {
  if (given_up_ == 0) return false;
  const std::uint32_t doublings = is_log_full() ? 0 : std::min(given_up_ - 1, 5u);
  return now_ - gave_up_at_ < kSnapshotRetry * (std::int64_t{1} << doublings);
}

// ---- received snapshots ----

void Replica::replace_machine(std::unique_ptr<machine::State> state) {
  discarded_.push_back(
      std::exchange(machine_, std::make_unique<machine::Machine>(std::move(state))));
}

std::uint32_t Replica::discard_machines() {
  if (discarded_.empty()) return 0;
  if (machine::discard_some(discarded_.back()->state())) discarded_.pop_back();
  return 1;
}

}  // namespace ringroad::consensus
