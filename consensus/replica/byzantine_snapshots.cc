// Snapshots in the Byzantine mode. All members make theirs behind the same blocks, so they have the
// same bytes, and one digest names them (consensus/byzantine/checkpoints.cc).
//
// A member that is far behind fetches one from a member that vouches for it, within a limit of
// time. If that one is silent, slow or lies, the next one is asked. Nothing is unpacked, or
// durable, before its digest is right. No block is committed meanwhile.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/log/snapshot_store.h"
#include "consensus/replica/byzantine_replica.h"

namespace ringroad::consensus {

namespace {

// Between two checkpoints lie so many times the state's bytes, so that their cost stays in
// proportion, but no more than the second. All members must agree on both.
constexpr std::uint64_t kStatesBetween = 3;
constexpr std::uint64_t kBytesBetweenMax = 128 << 20;
constexpr std::size_t kSnapshotsOffered = 4;  // the log may still have older ones open
// One more piece is in flight for each millisecond of the round trip. The window opens at that
// pace, too, since the source drops requests that its disk has no room for.
constexpr std::int64_t kPiecesUnderWayMin = 16, kPiecesUnderWayMax = 128;
constexpr Nanos kPiecePace = milliseconds(1);
constexpr std::uint64_t kPieceBytesMin = 4'096;  // half of the least message
constexpr std::uint32_t kPieceBytesMax = 256 * 1024;
// A source has so many timeouts to begin, and then has to keep this rate. The rate falls as the
// timeout grows with the path. Both give way fourfold each time that all sources have failed.
constexpr std::int64_t kTimeoutsToBegin = 8;
constexpr std::uint64_t kBytesPerSecondMin = 4 << 20;
constexpr std::uint32_t kFailedRoundsMax = 3;

}  // namespace

absl::StatusOr<byzantine::Ledger> ByzantineReplica::load_snapshot(
    durable::FileSystem& files, byzantine::Statement& checkpoint) {
  auto source = durable::SnapshotReader::open(files, snapshot_.last());
  if (!source.ok()) return source.status();
  SnapshotIntake intake(signer_);
  for (std::size_t i = 0; i < (*source)->chunks(); ++i) {
    const auto chunk = (*source)->chunk(i);
    if (!chunk.ok()) return chunk.status();
    if (config_.on_progress)
      config_.on_progress("loading the snapshot, MiB", i, (*source)->chunks());
    intake.add(*chunk);
    if (!intake.unpack()) break;
  }
  intake.seal();
  std::optional<SnapshotIntake::Content> content = intake.finish();
  if (!content) {
    return absl::DataLossError(absl::StrCat("the snapshot at ", snapshot_.index.value,
                                            " holds no state that this program understands"));
  }
  machine_ = std::make_unique<machine::Machine>(std::move(content->state));
  checkpoint = content->checkpoint;
  return content->ledger;
}

// Names a snapshot that outdates all records so far. What is still needed is written again.
raft::Snapshot ByzantineReplica::cut_log() {
  unwritten_.push_back(encode(core_->voted()));  // so that there is a last one
  store(false);
  raft::Snapshot snapshot{.index = last_.index, .term = last_.term, .conf = {}};
  snapshot.conf.voters = core_->members().voters;
  snapshot.conf.learners = core_->members().learners;
  unwritten_ = core_->rewrite();
  store(true);
  return snapshot;
}

// ---- its own ----

// A node that joins begins with a snapshot, so each epoch begins with one.
void ByzantineReplica::on_block_applied(const byzantine::Block& block) {
  committed_at_ = now_;
  bytes_since_piece_ += block.bytes();
  bytes_since_checkpoint_ += block.bytes();
  const machine::State& state = machine_->state();
  const std::uint64_t state_bytes =
      state.registry.keys().bytes() + state.registry.history().bytes() + state.log.bytes();
  const std::uint64_t due_bytes = std::max(
      founding_.checkpoint_bytes, std::min(kStatesBetween * state_bytes, kBytesBetweenMax));
  if (bytes_since_checkpoint_ < due_bytes && !block.header.ends_epoch()) return;
  bytes_since_checkpoint_ = 0;
  knows_batches_ = {};
  is_checkpoint_due_ = true;
  core_->hold_commits(true);  // until it has begun
}

std::uint32_t ByzantineReplica::write_snapshot() {
  if (jobs_ >= kJobsOfABusyDisk) return 0;
  if (is_checkpoint_due_ && !is_saving_) {
    is_checkpoint_due_ = false;
    saving_ = {.kind = byzantine::Kind::kCheckpoint, .slot = core_->ledger().tip.slot};
    saving_hash_ = signer_.hasher();
    begin_snapshot(cut_log(), core_->ledger().bytes());
    core_->hold_commits(false);
  }
  const auto piece = write_piece(is_checkpoint_due_);
  if (piece) saving_hash_->add(*piece);
  return piece ? 1 : 0;
}

void ByzantineReplica::keep_snapshot(const raft::Snapshot& snapshot,
                                     const byzantine::Statement& checkpoint) {
  previous_snapshot_ = std::exchange(snapshot_, snapshot).index;
  if (checkpoints_.size() == kSnapshotsOffered) checkpoints_.pop_front();
  checkpoints_.push_back({checkpoint.slot, snapshot});
  core_->on_checkpoint(checkpoint);
}

// ---- to a peer ----

// Without a free job the piece is not sent; the peer asks again.
void ByzantineReplica::on_want_piece(NodeId from, const byzantine::WantPiece& want) {
  const auto checkpoint = std::ranges::find(checkpoints_, want.checkpoint, &Checkpoint::slot);
  if (checkpoint == checkpoints_.end() || want.offset >= checkpoint->snapshot.size_bytes ||
      want.size_bytes == 0 || arrival_ || jobs_ >= kJobsOfABusyDisk) {
    return;
  }
  // The peer has asked for the following pieces by this size, whatever this node's limit is.
  const auto size = std::min<std::uint64_t>(
      {want.size_bytes, kPieceBytesMax, checkpoint->snapshot.size_bytes - want.offset});
  // The disk reads a whole chunk for a piece that does not follow the one before.
  std::uint64_t& next_offset = queues_[from].piece_offset;
  const bool follows = std::exchange(next_offset, want.offset + size) == want.offset;
  if (!core_->may_repair(from,
                         follows ? std::max(size, kPieceBytesMin) : durable::kSnapshotChunkBytes)) {
    return;
  }
  durable::LogJob& job = claim();
  job.must_sync = false;
  job.reading = durable::LogJob::Reading{
      .id = checkpoint->snapshot.last(), .offset = want.offset, .to = take_buffer(size)};
  sequels_[last_place()].piece_for = from;
  sequels_[last_place()].piece = {
      .checkpoint = want.checkpoint, .offset = want.offset, .bytes = {}};
  channel_.submit();
}

// ---- from a peer ----

void ByzantineReplica::fetch_snapshot() {
  const Nanos timeout = core_->base_timeout();
  // While blocks are committed, somebody has them.
  if (!arrival_ && discarded_.empty() && now_ >= next_offer_at_ &&
      now_ - committed_at_ >= timeout && !is_saving_ && !is_checkpoint_due_ &&
      jobs_ < kJobsOfABusyDisk) {
    next_offer_at_ = now_ + timeout / 8;
    if (const std::optional<byzantine::Offer> offer = core_->offer()) begin_arrival(*offer);
  }
  core_->hold_commits(arrival_ || is_checkpoint_due_);
  if (!arrival_ || arrival_->is_verified()) return;
  Arrival& arrival = *arrival_;
  const std::uint64_t has = arrival.intake.bytes();
  const Nanos passed = now_ - std::exchange(arrival.looked_at, now_);
  if (jobs_ >= kJobsOfABusyDisk) {  // it is this node's disk that is slow
    arrival.since = arrival.since + passed;
    arrival.latest_at = std::min(now_, arrival.latest_at + passed);
    return;
  }
  const std::int64_t slack = std::int64_t{1} << (2 * failed_rounds_);
  const Nanos patience = timeout * kTimeoutsToBegin * slack;
  const auto earned_ms = static_cast<std::int64_t>(has * 1'000 / kBytesPerSecondMin) *
                         timeout.count / config_.raft.election_timeout.count;
  if (now_ - arrival.since >= patience + milliseconds(earned_ms) * slack ||
      now_ - arrival.latest_at >= patience) {
    return shun_source();
  }
  if (now_ - std::max(arrival.latest_at, arrival.asked_again_at) >= timeout) {
    arrival.asked_bytes = has;
    arrival.asked_again_at = now_;
  }
  const std::uint32_t size = std::min(config_.message_bytes_max / 2, kPieceBytesMax);
  const Nanos opened = std::min(now_ - arrival.asked_again_at, outbox_.round_trip(arrival.source));
  const auto window = static_cast<std::uint64_t>(
      std::min(kPiecesUnderWayMin + opened.count / kPiecePace.count, kPiecesUnderWayMax));
  const std::uint64_t end = std::min(arrival.checkpoint.extent, has + window * size);
  for (; arrival.asked_bytes < end; arrival.asked_bytes += size) {
    const byzantine::WantPiece want{arrival.checkpoint.slot, arrival.asked_bytes, size};
    send({{arrival.source}, encode(want)});
  }
}

void ByzantineReplica::begin_arrival(const byzantine::Offer& offer) {
  if ((offer.vouchers - shunned_).empty()) {
    shunned_ = {};
    failed_rounds_ = std::min(failed_rounds_ + 1, kFailedRoundsMax);
  }
  const raft::NodeSet sources = offer.vouchers - shunned_, near = sources - core_->distant();
  arrival_.emplace(Arrival{.checkpoint = offer.checkpoint,
                           .source = *(near.empty() ? sources : near).begin(),
                           .snapshot = cut_log(),
                           .intake = SnapshotIntake(signer_),
                           .since = now_,
                           .looked_at = now_,
                           .latest_at = now_,
                           .asked_again_at = now_});
}

void ByzantineReplica::on_piece(NodeId from, const byzantine::Piece& piece) {
  if (!arrival_ || arrival_->is_verified() || !may_take_ready()) return;
  Arrival& arrival = *arrival_;
  if (from != arrival.source || piece.checkpoint != arrival.checkpoint.slot ||
      piece.offset != arrival.intake.bytes() || piece.bytes.empty()) {
    return;
  }
  const std::uint64_t left = arrival.checkpoint.extent - piece.offset;
  const bool is_last = piece.bytes.size() == left;
  if (piece.bytes.size() > left || (!is_last && piece.bytes.size() < kPieceBytesMin)) {
    return refuse_snapshot();
  }
  arrival.latest_at = now_;
  arrival.intake.add(piece.bytes);
  if (!is_last) return store_piece(arrival, piece.bytes);
  if (arrival.intake.seal() != arrival.checkpoint.digest) return refuse_snapshot();
  arrival.last_piece.assign(piece.bytes.begin(), piece.bytes.end());
}

bool ByzantineReplica::may_unpack() const {
  return arrival_ && arrival_->is_verified() && !arrival_->content && may_take_ready();
}

// A part in each pass. The last piece makes the snapshot durable, so it waits until all is read.
std::uint32_t ByzantineReplica::unpack_snapshot() {
  if (!arrival_ || !may_unpack()) return 0;
  Arrival& arrival = *arrival_;
  if (arrival.intake.unpack()) {
    if (!arrival.intake.is_unpacked()) return 1;
    arrival.content = arrival.intake.finish();
  }
  if (arrival.content && arrival.content->checkpoint == arrival.checkpoint) {
    store_piece(arrival, arrival.last_piece);
  } else {
    refuse_snapshot();
  }
  return 1;
}

// Invariant: it is the latest piece that the intake got.
void ByzantineReplica::store_piece(Arrival& arrival, byzantine::Bytes piece) {
  const bool is_last = arrival.is_verified();
  durable::LogJob& job = claim();
  const std::span<std::byte> bytes = take_buffer(piece.size());
  std::ranges::copy(piece, bytes.begin());
  job.pieces.push_back({.id = arrival.snapshot.last(),
                        .is_first = arrival.intake.bytes() == piece.size(),
                        .is_last = is_last,
                        .bytes = bytes});
  job.may_give_up = true;
  job.must_sync = is_last;
  arrival.snapshot.size_bytes = arrival.checkpoint.extent;
  if (is_last) job.snapshot = arrival.snapshot;
  sequels_[last_place()].is_of_arrival = true;
  channel_.submit();
}

void ByzantineReplica::refuse_snapshot() {
  ++counts_.snapshots_refused;
  shun_source();
}

void ByzantineReplica::shun_source() {
  if (const auto arrival = std::exchange(arrival_, std::nullopt)) shunned_.insert(arrival->source);
}

// Commands of this node that the snapshot has get no answer. Those of sessions are proposed again.
void ByzantineReplica::install() {
  std::optional<Arrival> arrival = std::exchange(arrival_, std::nullopt);
  if (!arrival || !arrival->content) return;
  replace_machine(std::move(arrival->content->state));
  vitals_.on_clock(machine_->cluster_time(), now_);
  core_->restore(arrival->content->ledger);
  keep_snapshot(arrival->snapshot, arrival->checkpoint);
  ++counts_.snapshots_installed;
  bytes_since_checkpoint_ = given_up_ = failed_rounds_ = 0;
  knows_batches_ = {};
  committed_at_ = now_;
  propose_again();
}

}  // namespace ringroad::consensus
