#include "consensus/log/log_service.h"

#include <algorithm>
#include <utility>

#include "dataplane/base/check.h"

namespace ringroad::raft::durable {

namespace {
// Two are kept, and followers may still receive older ones. A reader takes a MiB.
constexpr std::size_t kSendingMax = 4;

// A flush found no room, or the folder was deleted. The log still has the snapshot's entries.
bool ends_only_snapshot(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsNotFound(status);
}
}  // namespace

bool LogService::serve() {
  LogChannel& channel = *channel_;
  const std::uint64_t from = channel.completed_.load(std::memory_order_relaxed);
  const std::uint64_t submitted = channel.submitted_.load(std::memory_order_acquire);
  std::uint64_t to = from;
  bool must_sync = false;
  bool wants_room = false;
  for (; to != submitted; ++to) {
    LogJob& job = channel.slots_[to % channel.slots_.size()];
    job.outcome = take(job);
    // Before a leader steps down for it.
    if (job.outcome == Outcome::kNoRoom && make_room(job)) job.outcome = take(job);
    if (job.outcome == Outcome::kNoRoom && job.may_give_up) job.outcome = give_up(job);
    wants_room = job.outcome == Outcome::kNoRoom;
    if (wants_room) break;
    must_sync |= job.must_sync && job.outcome == Outcome::kOk;
  }
  channel.wants_room_.store(wants_room, std::memory_order_relaxed);
  if (to == from) return false;
  flushes_ += must_sync ? 1 : 0;
  if (must_sync && log_->flush() != Outcome::kOk) {
    stop(std::string{log_->failure().message()});
    for (std::uint64_t i = from; i != to; ++i) {
      channel.slots_[i % channel.slots_.size()].outcome = Outcome::kFailed;
    }
  }
  if (must_sync && files_->has_changed()) check_files();  // before anything is acknowledged
  channel.completed_.store(to, std::memory_order_seq_cst);
  if (channel.owner_ != nullptr) channel.owner_->wake();
  return true;
}

Outcome LogService::take(LogJob& job) {
  if (job.reading) read(*job.reading);
  if (has_failed_) return Outcome::kFailed;
  if (job.errand != nullptr) {
    job.errand->run(*files_);
    return Outcome::kOk;
  }
  Outcome outcome = write_pieces(job);
  if (outcome == Outcome::kOk) {
    if (job.release.value > 0) log_->release(job.release);
    if (job.readmits) log_->readmit();
    Work work;
    work.hard_state = job.hard_state;
    work.entries = job.entries;
    work.configuration = job.configuration;
    if (job.snapshot && !job.is_given_up)
      (job.restores ? work.restored : work.saved) = &*job.snapshot;
    outcome = log_->append(work);
  }
  if (outcome == Outcome::kFailed) stop(std::string{log_->failure().message()});
  if (outcome == Outcome::kTooLarge) stop(name_of(outcome));
  if (outcome != Outcome::kNoRoom) pieces_done_ = 0;
  return outcome;
}

void LogService::stop(std::string why) {
  if (has_failed_) return;
  has_failed_ = true;
  channel_->why_ = std::move(why);
}

// The log comes first. If a snapshot is given up, all entries that it would have replaced are still
// there.
bool LogService::make_room(const LogJob& job) {
  if (may_give_up_ && !job.may_give_up) abandon_snapshot();
  return drop_spare(*files_);
}

Outcome LogService::give_up(LogJob& job) {
  abandon_snapshot();
  (void)drop_spare(*files_);
  pieces_done_ = 0;
  job.is_given_up = true;
  return Outcome::kOk;
}

void LogService::abandon_snapshot() {
  if (snapshot_ != nullptr) snapshot_->abandon();
  snapshot_.reset();
}

// Goes on where want of room has stopped it.
Outcome LogService::write_pieces(LogJob& job) {
  while (pieces_done_ < job.pieces.size()) {
    const LogJob::Piece& piece = job.pieces[pieces_done_];
    if (job.may_give_up && !piece.is_first && snapshot_ == nullptr) return give_up(job);
    absl::Status status;
    if (piece.is_first) {
      abandon_snapshot();  // one that is begun again has the same name
      may_give_up_ = job.may_give_up;
      auto snapshot = SnapshotWriter::begin(*files_, piece.id);
      status = snapshot.status();
      if (snapshot.ok()) snapshot_ = std::move(*snapshot);
    }
    if (status.ok()) {
      RR_CHECK(snapshot_ != nullptr);
      status = snapshot_->append(piece.bytes);
    }
    if (absl::IsResourceExhausted(status)) return Outcome::kNoRoom;
    if (ends_only_snapshot(status) && job.may_give_up) return give_up(job);
    if (!status.ok()) {
      stop(std::string{status.message()});
      return Outcome::kFailed;
    }
    ++pieces_done_;
  }
  if (job.pieces.empty() || !job.pieces.back().is_last || snapshot_ == nullptr) {
    return Outcome::kOk;
  }
  RR_CHECK(job.snapshot.has_value());
  std::vector<EntryId> being_sent;
  for (const Sending& sending : sending_) being_sent.push_back(sending.reader->snapshot().last());
  const absl::Status status = snapshot_->finish(*job.snapshot, being_sent);
  if (absl::IsResourceExhausted(status)) return Outcome::kNoRoom;
  if (ends_only_snapshot(status) && job.may_give_up) return give_up(job);
  snapshot_.reset();
  close_unused();
  if (status.ok()) return Outcome::kOk;
  stop(std::string{status.message()});
  return Outcome::kFailed;
}

// An open file keeps its room on the disk after its removal.
void LogService::close_unused() {
  std::erase_if(sending_, [](Sending& s) { return !std::exchange(s.was_read, false); });
}

LogService::Sending* LogService::open(EntryId id) {
  const auto found = std::ranges::find_if(
      sending_, [id](const Sending& s) { return s.reader->snapshot().last() == id; });
  if (found != sending_.end()) {
    std::rotate(sending_.begin(), found, found + 1);
    return &sending_.front();
  }
  auto reader = SnapshotReader::open(*files_, id);
  if (!reader.ok()) return nullptr;
  if (sending_.size() == kSendingMax) sending_.pop_back();
  sending_.insert(sending_.begin(), Sending{.reader = std::move(*reader)});
  return &sending_.front();
}

// Checks each chunk, and sends no damaged one.
void LogService::read(LogJob::Reading& reading) {
  reading.is_done = false;
  Sending* const sending = open(reading.id);
  if (sending == nullptr) return;
  sending->was_read = true;
  std::uint64_t at = reading.offset;
  std::span<std::byte> to = reading.to;
  while (!to.empty()) {
    const std::uint64_t skip = at % kSnapshotChunkBytes;
    if (!sending->hold(at / kSnapshotChunkBytes) || sending->chunk.size() <= skip) {
      // It is damaged, and another one may take its name.
      sending_.erase(sending_.begin());
      return;
    }
    const std::size_t bytes = std::min<std::size_t>(sending->chunk.size() - skip, to.size());
    std::copy_n(sending->chunk.data() + skip, bytes, to.data());
    at += bytes;
    to = to.subspan(bytes);
  }
  reading.is_done = true;
}

bool LogService::Sending::hold(std::uint64_t number) {
  if (!chunk.empty() && chunk_number == number) return true;
  chunk = {};
  if (number >= reader->chunks()) return false;
  const auto found = reader->chunk(number);
  if (!found.ok()) return false;
  chunk = *found;
  chunk_number = number;
  return true;
}

// A failure here is reported with the next job, since why() must not change while the lcore reads
// it.
bool LogService::prepare() { return !has_failed_ && log_->prepare() == PoolStep::kMore; }

bool LogService::tidy_up() { return !has_failed_ && log_->mark() != Outcome::kFailed && prepare(); }

void LogService::check_files() {
  channel_->lost_files_.store(files_->find_lost(), std::memory_order_relaxed);
}

}  // namespace ringroad::raft::durable
