#include "consensus/service/snapshots.h"

#include <algorithm>
#include <utility>

namespace ringroad::service {

namespace {

// A piece is an entry of a stream, whose first bytes are for a time.
constexpr std::size_t kPieceHeadBytes = kSizeBytes + machine::kEntryBytesMin;
constexpr std::size_t kUnsentBytesMax = 8 << 20;
constexpr std::uint64_t kPiecesBetweenPumps = 8;
// A save or load that gets nowhere for this time ends, and is tried again later.
constexpr Nanos kStallTime = seconds(15);
// Steps have tags above those of pieces.
constexpr std::uint64_t kStepTags = tag_of(Asker::kPiece) | std::uint64_t{1} << 55;

}  // namespace

// ---- writing ----

void SnapshotWriter::begin(const machine::ServiceSnapshot& snapshot, bool stores) {
  give_up();
  snapshot_ = snapshot;
  hash_ = {};
  piece_.assign(kPieceHeadBytes, std::byte{});
  pieces_ = 0;
  is_finished_ = false;
  if (!stores) return;
  phase_ = Phase::kBeginning;
  staged_ = std::string(machine::kStagedPrefix) + std::to_string(port_.draw());
  progress_at_ = step_at_ = port_.now();
}

void SnapshotWriter::write(Bytes bytes) {
  snapshot_.bytes += bytes.size();
  while (!bytes.empty()) {
    const std::size_t size =
        std::min(bytes.size(), kPieceHeadBytes + kDataBytesMax - piece_.size());
    piece_.append_range(bytes.first(size));
    bytes = bytes.subspan(size);
    if (piece_.size() == kPieceHeadBytes + kDataBytesMax) end_piece();
  }
}

void SnapshotWriter::end_piece() {
  store_le(piece_.data(), static_cast<std::uint32_t>(piece_.size() - kSizeBytes));
  hash_.add(piece_);
  ++pieces_;
  if (is_storing()) {
    BatchQueue::Batch& batch = batches_.add(pieces_);
    batch.bytes.swap(piece_);
    batch.is_closed = true;
  }
  piece_.assign(kPieceHeadBytes, std::byte{});
  if (pieces_ % kPiecesBetweenPumps == 0) pump_({});
  // Time that the user's save has spent is no stall.
  progress_at_ = port_.now();
  while (batches_.bytes() >= kUnsentBytesMax) {
    pump_(progress_at_ + kStallTime);
    if (port_.error() != DIST_NET_SUCCESS || port_.now() >= progress_at_ + kStallTime) give_up();
  }
}

const machine::ServiceSnapshot& SnapshotWriter::finish() {
  if (piece_.size() > kPieceHeadBytes) end_piece();
  snapshot_.state_digest = hash_.value();
  is_finished_ = true;
  return snapshot_;
}

void SnapshotWriter::give_up() {
  phase_ = Phase::kIdle;
  step_tag_ = 0;
  while (!batches_.empty()) batches_.pop();
}

void SnapshotWriter::take_ended(Nanos now) {
  while (const BatchQueue::Batch* const batch = batches_.ended()) {
    const machine::Answer& answer = batch->answer;
    if (answer.status == Status::kNotFound) return give_up();  // the replica has lost its place
    const bool is_repeated =
        answer.status == Status::kCompareFailed && answer.value >= batch->first;
    if (!batch->is_stored() && !is_repeated) return batches_.restart(now + kRetryPause);
    progress_at_ = now;
    batches_.pop();
  }
}

void SnapshotWriter::advance(Nanos now, std::uint64_t published) {
  take_ended(now);
  while (phase_ == Phase::kSending && batches_.due_at(true) <= now) {
    batches_.send_next({.kind = Kind::kPublish,
                        .key = bytes_in(staged_),
                        .value = batches_.next().bytes,
                        .revision = machine::Revision{batches_.next().first}},
                       now);
  }
  const bool is_whole = phase_ == Phase::kSending && is_finished_ && batches_.empty();
  if ((phase_ != Phase::kBeginning && !is_whole) || step_tag_ != 0 || now < step_at_) return;
  if (membership_.lease() == machine::kNoLease) return give_up();
  step_at_ = now + kRetryPause;
  if (is_whole && published < snapshot_.events) return;
  Buffer value;
  if (is_whole) machine::append_item(snapshot_, value);
  machine::Request request =
      membership_.request(is_whole ? Kind::kStoreSnapshot : Kind::kBeginSnapshot, value);
  request.end = bytes_in(staged_);
  port_.client().ask({.request = request}, step_tag_ = kStepTags + ++steps_, now + kRequestTime);
}

Nanos SnapshotWriter::next_deadline() const {
  if (phase_ == Phase::kIdle || step_tag_ != 0) return kNever;
  if (phase_ == Phase::kBeginning || (is_finished_ && batches_.empty())) return step_at_;
  return batches_.due_at(true);
}

void SnapshotWriter::on_end(const RegistryEnd& end) {
  if (end.tag != step_tag_) return batches_.on_end(end);
  step_tag_ = 0;
  if (end.error < 0 || end.error == DIST_REGISTRY_SESSION_UNKNOWN) return;
  if (end.error == DIST_REGISTRY_OK && phase_ == Phase::kBeginning) {
    phase_ = Phase::kSending;
    progress_at_ = step_at_ = port_.now();
  } else {
    give_up();  // also when it is stored
  }
}

// ---- reading ----

void SnapshotReader::begin(const machine::ServiceSnapshot& snapshot) {
  machine::Request read = membership_.request(Kind::kReadStream);
  read.lease = machine::kNoLease;
  read.revision = machine::Revision{snapshot.stored_at};
  pages_.set_source(read, DIST_REGISTRY_STALE);
  items_ = piece_ = {};
  stored_at_ = snapshot.stored_at;
  next_ = 1;
  bytes_left_ = snapshot.bytes;
  is_interrupted_ = false;
}

std::size_t SnapshotReader::read(std::span<std::byte> to) {
  std::size_t done = 0;
  while (done < to.size() && bytes_left_ > 0 && (!piece_.empty() || take_piece())) {
    const auto size = std::min<std::uint64_t>({to.size() - done, piece_.size(), bytes_left_});
    std::ranges::copy(piece_.first(size), to.subspan(done).begin());
    piece_ = piece_.subspan(size);
    done += size;
    bytes_left_ -= size;
  }
  return done;
}

bool SnapshotReader::take_piece() {
  is_interrupted_ = is_interrupted_ || (items_.empty() && !take_page());
  if (is_interrupted_) return false;
  const auto item = machine::take_item<machine::LogItem>(items_);
  is_interrupted_ = item.position.value != next_++ || item.payload.size() < machine::kEntryBytesMin;
  if (!is_interrupted_) piece_ = item.payload.subspan(machine::kEntryBytesMin);
  return !is_interrupted_;
}

bool SnapshotReader::take_page() {
  const Nanos deadline = port_.now() + kStallTime;
  for (Nanos wait_until;; wait_until = deadline) {
    pages_.want(next_, port_.now());
    pump_(wait_until);
    if (pages_.has_result(next_)) break;
    if (port_.error() != DIST_NET_SUCCESS || port_.now() >= deadline ||
        membership_.service().first > stored_at_) {
      return false;
    }
  }
  const bool is_ok = pages_.take(page_, port_.now()) == DIST_REGISTRY_OK;
  port_.send_requests();
  items_ = machine::AnswerReader(page_).rest();
  return is_ok;
}

}  // namespace ringroad::service
