#include "consensus/stream/keeper.h"

#include <algorithm>
#include <utility>

#include "consensus/stream/deletion_checks.h"

namespace ringroad::stream {

namespace {

// Files are removed this rarely, so that a queue that is often empty keeps its file. The disk's
// room and the peers' links are looked at as often.
constexpr Nanos kTidyInterval = seconds(1);
constexpr Nanos kCopiesInterval = seconds(2);
// The log waits while a file is read whole. So walk and scrub rest this long after a full file, and
// in proportion after a smaller one.
constexpr Nanos kScanPause = milliseconds(10);
constexpr Nanos kScrubPause = seconds(1);
constexpr Nanos kScrubPauseMin = milliseconds(20);
constexpr Nanos kScrubInterval = seconds(600);  // from the end of a round to the next
constexpr Nanos kHoldTime = seconds(10);
// A removal counts as going on for so long after its last survey.
constexpr Nanos kRemovalTime = seconds(30);
constexpr Nanos kCheckTimeUntold = seconds(2);
constexpr std::size_t kReadsAtOnce = 64;
constexpr std::size_t kBackupReadsAtOnce = 16;
constexpr std::size_t kKeptBytesMax = 1 << 20;  // of a buffer, for the next errand
constexpr std::size_t kBacklogBytes = 2 << 20;
// The log has the payloads meanwhile, and its next flush would have to wait for their write.
constexpr Nanos kGatherTime = milliseconds(5);
constexpr std::size_t kGatheredBytes = 256 << 10;
constexpr std::size_t kDeletionsAtOnce = 1024;

Nanos pause_after(std::uint64_t bytes, Nanos after_full_file) {
  return after_full_file * static_cast<std::int64_t>(bytes) / kFileBytes;
}

}  // namespace

void Keeper::Appends::add(StreamId stream, std::uint64_t position, const machine::EntryRun& entries,
                          std::uint64_t count) {
  all.push_back(
      {stream, position, count, entries.first.data(), entries.first.size(), entries.others.size()});
  bytes += entries.bytes().size();
}

void Keeper::Appends::add_copy(StreamId stream, std::uint64_t position, Bytes payload) {
  add(stream, position, {payload, {}}, 1);
  copy_payloads();
}

void Keeper::Appends::copy_payloads() {
  for (; copied < all.size(); ++copied) {
    One& one = all[copied];
    copies.append_range(Bytes(std::exchange(one.data, nullptr), one.first_size + one.others_size));
  }
}

void Keeper::Appends::clear() {
  all.clear();
  copies.clear();
  bytes = copied = 0;
  if (copies.capacity() + all.capacity() * sizeof(One) > kKeptBytesMax) *this = {};
}

// ---- in the log writer's thread ----

void Keeper::Work::run(FileSystem& files) {
  if (store == nullptr) store = std::make_unique<Store>(files);
  const std::uint64_t damages = store->damages_found(), scanned = store->bytes_scanned();
  // Before the appends, so that a file continues over skipped positions. And again for new files.
  const auto forget_deleted = [this] {
    for (const auto& [last, first] : std::as_const(deleted).map())
      store->forget(last.first, {first, last.second});
  };
  forget_deleted();
  const std::size_t files_before = store->files();
  const std::byte* next_copy = appends.copies.data();
  for (const Appends::One& one : appends.all) {
    const std::size_t size = one.first_size + one.others_size;
    const Bytes run(one.data != nullptr ? one.data : std::exchange(next_copy, next_copy + size),
                    size);
    store->append(one.stream, one.position, {run.first(one.first_size), run.last(one.others_size)},
                  one.count);
  }
  forget_deleted();
  // Files go faster than they come.
  drop_some(Store::kRemovalsAtOnce + 2 * (store->files() - files_before));
  for (const auto& [stream, last] : sheds) store->drop(stream, last + 1);
  if (retained) store->drop_others(retained->streams, retained->last);
  is_written = store->write();
  for (const StreamId stream : distrusted) store->distrust(stream);
  for (Read& read : reads) serve(read);
  for (ReaderCache::Fetch& fetch : fetches) serve(fetch);
  if (check) check->held_until = store->held_until(check->stream, check->position);
  if (check && check->held_until == check->position) {
    check->gap_until = store->gap_until(check->stream, check->position);
    check->may_hold = store->may_hold(check->stream, check->position);
  }
  bytes_checked = store->bytes_scanned() - scanned;
  if (scrubs) {
    if (bytes_scrubbed == 0) store->begin_scrub();
    store->scrub_next();
    bytes_scrubbed = store->bytes_scanned() - scanned - bytes_checked;
  }
  for (Comparison::Task& task : digests)
    task.result = store->digest(task.stream, task.first, task.last);
  for (const Erasure& one : std::exchange(erasures, {}))
    store->erase(one.stream, one.range, one.first);
  compacts = compacts && store->compact_next();
  has_erasures = store->has_erasures();
  damaged_files = store->damages_found() - damages;
  if (flush == Flush::kBegin) store->begin_flush();
  is_flushed = flush != Flush::kNone && is_written && store->flush_some();
  free_bytes = files.free_bytes().value_or(kReserveBytes);
}

void Keeper::Work::drop_some(std::size_t files_max) {
  for (auto at = drops.begin(); at != drops.end(); at = drops.erase(at)) {
    files_max -= store->drop(at->first, at->second, files_max);
    if (files_max == 0) return;
  }
}

void Keeper::Work::serve(Read& read) const {
  if (read.since_ns != 0) {
    read.first = store->first_since(read.stream, read.first, read.last, read.since_ns);
    read.is_lacking = read.first <= read.last &&
                      store->read(read.stream, read.first, read.first, 0, read.items) == 0;
    read.items.clear();
    return;
  }
  read.count = store->read(read.stream, read.first, read.last, items_bytes_max, read.items);
  read.is_lacking = read.count == 0;
  if (!read.is_lacking) return;
  read.gap_until = store->gap_until(read.stream, read.first);
  if (store->may_hold(read.stream, read.first)) read.certain_until = 0;
}

void Keeper::Work::serve(ReaderCache::Fetch& fetch) const {
  for (std::uint64_t next = fetch.first; fetch.pages.size() < fetch.pages_max;) {
    Read page{.first = next};
    page.count = store->read(fetch.stream, next, fetch.last, items_bytes_max, page.items);
    // An entry above the size of a page would break the cache's bound.
    if (page.count == 0 || page.items.size() > items_bytes_max) return;
    next += page.count;
    fetch.pages.push_back(std::move(page));
  }
}

// ---- inputs ----

void Keeper::on_index(const machine::Streams& streams, raft::Index applied) {
  last_indexed_ = StreamId{applied.value};
  retained_ = {.streams = {}, .last = last_indexed_};
  for (const auto& [name, stream] : streams.map()) {
    retained_->streams.push_back(stream.id);
    if (stream.first > 1) drops_[stream.id] = stream.first;
    // This member may have been away, or have stopped before it rewrote the file.
    if (stream.index.erased_first != 0)
      erased_.push_back({stream.id, {stream.index.erased_first, stream.index.erased_last}});
    if (stream.keep.copies != 0) distrusted_.push_back(stream.id);  // the number may be new
  }
  deleted_from_ = machine::EntryKey{};
  std::ranges::sort(retained_->streams);
  tidy_at_ = {};
  comparison_.repeat_all();
  place_anew();
}

void Keeper::note_deleted(StreamId stream, machine::PositionRange range) {
  range = deleted_.absorb(stream, range);
  deleted_.add({stream, range.last}, range.first);
}

void Keeper::on_news(const machine::StreamNews& news, raft::Index index) {
  in_log_.add(index, news);
  comparison_.on_change();
  for (const auto& one : news.appended) {
    appends_.add(one.stream, one.position, one.entries, one.count);
    if (one.owned.size() > 0) appends_.copy_payloads();
    applied_bytes_ += one.entries.bytes().size() - (one.count - 1) * machine::EntryRun::kSizeBytes;
  }
  for (const auto& one : news.deleted) note_deleted(one.stream, one.range);
  erased_.append_range(news.erased);
  if (!news.erased.empty()) tidy_at_ = {};
  // A bucket that is made from keys skips positions, which the store should know at once.
  if (news.appended.size() > 1 && news.appended.front().owned.size() > 0) tidy_at_ = {};
  for (const auto& one : news.changed) {
    if (one.first > 1) drops_[one.stream] = one.first;
    // Pieces that are taken over get a name which the walk may have passed.
    const bool is_renamed =
        one.first == 1 && machine::home_of(one.name.bytes(), one.stream) != one.stream;
    if (walk_.is_on() && is_renamed && one.stream <= last_indexed_) walk_.repeat();
    // The other members are about to rely on the keepers' files.
    if (news.has_other_copies) distrusted_.push_back(one.stream);
  }
  if (news.has_other_copies) place_anew();
}

void Keeper::on_message(NodeId from, const PeerMessage& message, const machine::Streams& streams,
                        Nanos now) {
  if (message.type == PeerMessage::Type::kNoRoom) {
    full_peers_[from] = {.free_bytes = message.first,
                         .counts_until = now + (kTidyInterval + host_.round_trip(from)) * 2};
  } else if (message.type == PeerMessage::Type::kFetch) {
    on_fetch(from, message, streams);
  } else if (message.type == PeerMessage::Type::kKept) {
    placement_.on_kept(from, raft::Index{message.first}, raft::NodeSet{message.last},
                       message.since_ns);
  } else if (message.type == PeerMessage::Type::kHold) {
    holds_until_ = now + kHoldTime;
  } else if (message.type == PeerMessage::Type::kCompare ||
             message.type == PeerMessage::Type::kDigest) {
    comparison_.on_message(from, message, streams, now);
  } else {
    remote_.on_entries(from, message, now);
    fetch_for_walk(now);
  }
}

void Keeper::read(Read read) {
  if (!answers_from_memory(read)) reads_.push_back(std::move(read));
}

bool Keeper::answers_from_memory(Read& read) {
  if (read.purpose != Read::Purpose::kProgram) return false;
  in_log_.forget_before(host_.log_first());
  read.items.swap(spare_items_);
  in_log_.serve(read, errand_.items_bytes_max);
  if (read.count == 0) cache_.serve(read);
  if (read.count > 0) host_.on_read(read);
  read.items.clear();
  read.items.swap(spare_items_);
  return read.count > 0;
}

bool Keeper::wants_backup_read() const {
  return reads_.size() < kBackupReadsAtOnce && !remote_.has_waiting(Read::Purpose::kBackup);
}

void Keeper::on_fetch(NodeId from, const PeerMessage& fetch, const machine::Streams& streams) {
  const machine::Stream* const stream = streams.find(fetch.items);
  const bool is_indexed = stream != nullptr && stream->id == fetch.stream &&
                          stream->first <= fetch.first && fetch.first <= stream->last;
  server_.on_fetch({.token = fetch.token,
                    .peer = from,
                    .stream = fetch.stream,
                    .first = fetch.first,
                    .last = fetch.last,
                    .since_ns = fetch.since_ns,
                    .certain_until = is_indexed ? stream->last + 1 : 0});
}

// Damage that nobody has found yet may make the copy of the leaving member the last one.
PeerMessage Keeper::report(const PeerMessage& survey, Nanos now) {
  if (const NodeId node{static_cast<std::uint16_t>(survey.first)}; raft::is_node(node)) {
    if (now >= removal_until_) leaving_ = {};
    if (!leaving_.contains(node)) {
      leaving_.insert(node);
      distrusted_ = {StreamId{}};
      walk_.restart();
    }
    removal_until_ = now + kRemovalTime;
  }
  const std::uint64_t behind = survey.token - std::min(survey.token, applied_.value);
  const bool is_ready = is_whole() && behind == 0 && survey.last == host_.members().bits() &&
                        survey.since_ns == placement_.zones_digest();
  const std::uint64_t left =
      is_ready ? 0 : std::max<std::uint64_t>(walk_.entries_left() + behind, 1);
  const Walk::Missing missing = walk_.missing(now);
  return {.type = PeerMessage::Type::kReport,
          .stream = missing.stream,
          .first = std::min(left, machine::kKeptBytesMax),
          .last = std::min(has_unwritten_ ? std::max(left, missing.entries) : missing.entries,
                           machine::kKeptBytesMax),
          .token = survey.token};
}

void Keeper::hold_files(Nanos now) {
  holds_until_ = now + kHoldTime;
  if (now < tell_hold_at_) return;
  tell_hold_at_ = now + kTidyInterval;
  for (const NodeId peer : host_.peers()) host_.send(peer, {.type = PeerMessage::Type::kHold});
}

StreamCounts Keeper::counts(const machine::Streams& streams, Nanos now) const {
  StreamHealth health{.entries_left = walk_.entries_left(),
                      .entries_missing = walk_.missing(now).entries,
                      .entries_lost = streams.lost_entries(),
                      .keepers_away = keepers_away_.bits(),
                      .free_bytes = tidy_at_ == kNever ? 0 : free_bytes_};
  const bool works = !is_whole() && health.entries_missing == 0;
  health.set(StreamState::kChecking,
             works && !walk_.has_met_gap() && now - whole_at_ >= kCheckTimeUntold);
  health.set(StreamState::kRepairing, works && walk_.has_met_gap());
  health.set(StreamState::kUnderReplicated, health.entries_missing > 0 || !keepers_away_.empty());
  health.set(StreamState::kLost, health.entries_lost > 0);
  health.set(StreamState::kDiskFull, lacks_room());
  health.set(StreamState::kJobsWait, streams.unstored_jobs() > 0);
  health.set(StreamState::kLimitReached, streams.map().size() >= machine::kStreamsMax ||
                                             streams.followers() >= machine::kFollowersMax);
  return {.health = health,
          .streams = streams.map().size(),
          .streams_max = machine::kStreamsMax,
          .entries_fetched = walk_.entries_fetched(),
          .damaged_files = damaged_files_,
          .bytes_scrubbed = bytes_scrubbed_};
}

std::optional<Keeper::FullDisk> Keeper::full_disk(Nanos now) const {
  auto fullest = lacks_room() ? std::optional(FullDisk{kNoNode, free_bytes_}) : std::nullopt;
  for (const auto& [peer, room] : full_peers_) {
    if (now < room.counts_until && (!fullest || room.free_bytes < fullest->free_bytes)) {
      fullest = {peer, room.free_bytes};
    }
  }
  return fullest;
}

// ---- errands ----

bool Keeper::has_backlog() const {
  return appends_.bytes + appends_.all.size() * sizeof(Appends::One) >= kBacklogBytes;
}

absl::Status Keeper::store_now(const machine::Streams& streams, FileSystem& files) {
  in_log_ = {};
  for (bool has_more = true; has_more || !errand_.drops.empty();) {
    has_more = hand_over_deletions(streams);
    if (!has_more) std::swap(errand_.appends, appends_);
    errand_.run(files);
    errand_.appends = {};
    errand_.deleted = {};
  }
  return errand_.store->failure();
}

// Gives the next errand a bounded number of them, each checked. True: more are left.
bool Keeper::hand_over_deletions(const machine::Streams& streams) {
  if (deleted_from_) {
    const auto& ranges = streams.tables().deleted.map();
    auto at = ranges.lower_bound(*deleted_from_);
    for (std::size_t i = 0; i < kDeletionsAtOnce && at != ranges.end(); ++i, ++at) {
      note_deleted(at->first.first, {at->second, at->first.second});
    }
    deleted_from_ = at == ranges.end() ? std::nullopt : std::optional(at->first);
  }
  for (std::size_t i = 0; i < kDeletionsAtOnce && deleted_.map().size() > 0; ++i) {
    const auto at = deleted_.map().lower_bound(machine::EntryKey{});
    const auto [id, last] = at->first;
    // After the drop that covers a range, the store would never forget it.
    const auto stream = streams.find(id);
    if (stream != streams.map().end() && last >= stream->second.first) {
      check_deleted(streams, id, {at->second, last});
      errand_.deleted.add(at->first, at->second);
    }
    deleted_.erase(at);
  }
  if (errand_.drops.empty()) {
    for (auto at = drops_.begin(); at != drops_.end() && errand_.drops.size() < kDeletionsAtOnce;
         at = drops_.erase(at)) {
      check_drop(streams, at->first, at->second);
      errand_.drops.insert(*at);
    }
  }
  return deleted_from_ || deleted_.map().size() > 0 || !drops_.empty();
}

// Follows the deletions, which the store has to know first.
void Keeper::hand_over_erasures(const machine::Streams& streams) {
  for (const auto& [id, range] : std::exchange(erased_, {})) {
    if (const auto stream = streams.find(id); stream != streams.map().end())
      errand_.erasures.push_back({id, range, stream->second.first});
  }
  errand_.compacts |= errand_.has_erasures || !errand_.erasures.empty();
}

raft::durable::Errand* Keeper::poll_errand(const machine::State& state, Nanos now) {
  remote_.on_time(now);
  server_.send_replies(now);
  if (is_out_) return nullptr;
  const machine::Streams& streams = state.streams;
  applied_ = state.applied;
  if (is_whole() || scrub_at_ == kNever) whole_at_ = now;
  const bool tidies = now >= tidy_at_;
  if (tidies) {
    watch_peers(streams, now);
    cache_.forget_idle();
  }
  follow_members(state);
  tend_copies(streams, now);
  is_tidying_ = (is_tidying_ || tidies) && !holds_files(now);
  walk_on(streams, now);
  if (state.rules().has_cluster_record) comparison_.poll(streams, now, errand_.digests);
  const bool flushes = flush_ == Flush::kBegin || (flush_ == Flush::kGoOn && !has_unwritten_);
  if (scrub_at_ == kNever) scrub_at_ = now + kScrubInterval;
  errand_.scrubs = now >= scrub_at_;
  errand_.compacts = now >= compact_at_;
  for (; !reads_.empty() && errand_.reads.size() < kReadsAtOnce; reads_.pop_front()) {
    errand_.reads.push_back(std::move(reads_.front()));
  }
  server_.take_reads(errand_.reads);
  cache_.take_fetches(errand_.fetches);
  if (!appends_.all.empty()) store_at_ = std::min(store_at_, now + kGatherTime);
  const bool stores = now >= store_at_ || appends_.bytes >= kGatheredBytes;
  if (!stores && !errand_.compacts && errand_.reads.empty() && errand_.fetches.empty() &&
      !errand_.check && errand_.sheds.empty() && errand_.digests.empty() && !tidies && !flushes &&
      !errand_.scrubs && !is_tidying_ && errand_.drops.empty()) {
    return nullptr;
  }
  std::swap(errand_.appends, appends_);
  store_at_ = kNever;
  errand_.distrusted = std::exchange(distrusted_, {});
  errand_.retained.reset();
  if (tidies) tidy_at_ = now + kTidyInterval;
  if (is_tidying_) {
    errand_.retained.swap(retained_);
    is_tidying_ = hand_over_deletions(streams);
    if (!is_tidying_) hand_over_erasures(streams);
    // A file that is rewritten too early would be rewritten again.
    if (errand_.deleted.map().size() > 0) {
      errand_.compacts |= !is_tidying_;
      compact_at_ = std::min(compact_at_, now + kScanPause);
    }
  }
  if (errand_.compacts) compact_at_ = kNever;
  errand_.flush = flush_;
  if (flush_ == Flush::kBegin) flush_ = Flush::kGoOn;
  check_deletions(streams);
  is_out_ = true;
  return &errand_;
}

void Keeper::check_deletions(const machine::Streams& streams) const {
  if (errand_.retained) check_retained(streams, errand_.retained->streams, errand_.retained->last);
  for (const auto& [stream, last] : errand_.sheds) check_shed(streams, stream, placement_);
}

absl::Status Keeper::on_errand_done(Nanos now) {
  if (!errand_.store->failure().ok()) return errand_.store->failure();
  is_out_ = false;
  in_log_.forget_before(host_.log_first());
  has_unwritten_ = !errand_.is_written;
  free_bytes_ = errand_.free_bytes;
  if (lacks_room() && now >= tell_room_at_) {
    tell_room_at_ = now + kTidyInterval / 2;
    for (const NodeId peer : host_.peers()) {
      host_.send(peer, {.type = PeerMessage::Type::kNoRoom, .first = free_bytes_});
    }
  }
  on_checked(now);
  if (errand_.is_flushed && flush_ == Flush::kGoOn) flush_ = Flush::kNone;
  if (is_flushed()) awaits_flush_ = false;
  if (!is_whole()) to_tell_.reset();
  if (to_tell_ && is_flushed()) {
    for (const NodeId peer : host_.peers()) host_.send(peer, *to_tell_);
    to_tell_.reset();
  }
  for (Read& read : errand_.reads) finish_read(read, now);
  for (ReaderCache::Fetch& fetch : errand_.fetches) cache_.on_fetched(fetch);
  errand_.fetches.clear();
  for (Read& read : std::exchange(reads_, {})) this->read(std::move(read));
  server_.send_replies(now);
  for (const Comparison::Task& task : errand_.digests) comparison_.on_done(task, now);
  errand_.digests.clear();
  errand_.sheds.clear();
  errand_.reads.clear();
  if (errand_.deleted.map().size() > 0) errand_.deleted = {};
  if (errand_.compacts) compact_at_ = now + kScanPause;
  errand_.appends.clear();
  return absl::OkStatus();
}

void Keeper::finish_read(Read& read, Nanos now) {
  if (read.is_lacking) {
    const bool is_news = read.peer == kNoNode && !read.is_known_lost;
    if (is_news && placement_.keeps(read.home, read.copies)) walk_.repeat();
    in_log_.serve(read, errand_.items_bytes_max);
  }
  if (read.peer != kNoNode) {
    server_.on_read(std::move(read));
  } else if (read.is_lacking) {
    const raft::NodeSet keepers = placement_.keepers(read.home, read.copies);
    remote_.begin(std::move(read), keepers, now);
  } else {
    cache_.on_stored_read(read);
    host_.on_read(read);
  }
}

void Keeper::on_remote_read(Read read) {
  if (read.purpose != Read::Purpose::kWalk) return host_.on_read(read);
  walk_.on_read(std::move(read));
}

Nanos Keeper::next_deadline() const {
  const Nanos of_peers = std::min(remote_.next_deadline(), server_.next_deadline());
  if (is_out_) return of_peers;
  return std::min({of_peers, store_at_, copies_at_, scrub_at_, compact_at_, tidy_at_,
                   walk_.next_deadline(), comparison_.next_deadline()});
}

// ---- who keeps what ----

void Keeper::watch_peers(const machine::Streams& streams, Nanos now) {
  const raft::NodeSet before = std::exchange(peers_, host_.peers());
  if (!(peers_ - before).empty()) walk_.look_for_lost();
  if (now < removal_until_ && walk_.is_on() && !walk_.has_met_gap())
    removal_until_ = now + kRemovalTime;
  const raft::NodeSet away = host_.members() - peers_ - raft::NodeSet{self_};
  keepers_away_ = {};
  for (const auto& [name, stream] : streams.map()) {
    if (keepers_away_ == away) break;
    if (stream.first > stream.last) continue;
    keepers_away_ = keepers_away_ | (placement_.keepers(name, stream) & away);
  }
}

void Keeper::follow_members(const machine::State& state) {
  const raft::NodeSet members_before = placement_.members();
  const std::uint64_t zones_before = placement_.zones_digest();
  if (!placement_.set_members(host_.members(), state.cluster)) return;
  comparison_.on_members(placement_.members());
  if (placement_.members() != members_before) removal_until_ = {};
  if (!state.streams.has_few_copies()) return;
  place_anew();
  if (placement_.zones_digest() == zones_before) return;
  // A new keeper may have old files of a stream, and the others are about to rely on them.
  for (const auto& [name, stream] : state.streams.map()) {
    if (stream.keep.copies != 0) distrusted_.push_back(stream.id);
  }
}

// Nothing is shed during a removal, since the word of the leaving keeper is worth nothing.
void Keeper::tend_copies(const machine::Streams& streams, Nanos now) {
  placement_.on_applied(applied_);
  if (!streams.has_few_copies()) {
    copies_at_ = kNever;
    return;
  }
  if (copies_at_ != kNever && now < copies_at_) return;
  copies_at_ = now + kCopiesInterval;
  if (now >= removal_until_ && !holds_files(now)) {
    errand_.sheds = placement_.take_sheddable(streams, applied_);
    if (placement_.is_in_round()) {
      copies_at_ = now + kScanPause;
      return;
    }
  }
  if (!is_whole() || to_tell_) return;
  to_tell_ = {.type = PeerMessage::Type::kKept,
              .first = applied_.value,
              .last = host_.members().bits(),
              .since_ns = placement_.zones_digest()};
  begin_flush();
}

void Keeper::place_anew() {
  to_tell_.reset();
  placement_.forget();
  walk_.restart();
}

// ---- walk and scrub ----

// Fetched entries must not take the log's room.
void Keeper::walk_on(const machine::Streams& streams, Nanos now) {
  errand_.check.reset();
  // Without the deleted ranges, the store would begin a file after each of them.
  if (walk_.is_done() || (is_tidying_ && deleted_from_)) return;
  errand_.check = walk_.poll(streams, !has_unwritten_ && free_bytes_ >= kReserveBytes / 2, now,
                             [this](StreamId stream, const machine::LogItem& item) {
                               appends_.add_copy(stream, item.position.value, item.payload);
                               store_at_ = {};
                             });
  fetch_for_walk(now);
  if (!walk_.is_done()) return;
  awaits_flush_ = true;
  begin_flush();
}

void Keeper::fetch_for_walk(Nanos now) {
  while (!remote_.has_waiting(Read::Purpose::kWalk)) {
    std::optional<Read> read = walk_.next_read();
    if (!read) return;
    const raft::NodeSet keepers = placement_.keepers(read->home, read->copies);
    remote_.begin(*std::move(read), keepers, now);
  }
}

void Keeper::refill_from_log(Walk::Check& check) {
  Read read{.stream = check.stream,
            .first = check.position,
            .last = check.gap_until - 1,
            .gap_until = check.gap_until};
  in_log_.serve(read, errand_.items_bytes_max);
  machine::for_each_item<machine::LogItem>(read.items, [&](const machine::LogItem& item) {
    appends_.add_copy(check.stream, item.position.value, item.payload);
    store_at_ = {};
    return true;
  });
  check.held_until += read.count;
  check.log_follows = read.gap_until < check.gap_until;
  check.gap_until = read.gap_until;
}

void Keeper::on_checked(Nanos now) {
  damaged_files_ += errand_.damaged_files;
  if (errand_.damaged_files > 0) walk_.on_damage();
  if (errand_.scrubs) {
    bytes_scrubbed_ += errand_.bytes_scrubbed;
    const Nanos pause = std::max(pause_after(errand_.bytes_scrubbed, kScrubPause), kScrubPauseMin);
    scrub_at_ = now + (errand_.bytes_scrubbed == 0 ? kScrubInterval : pause);
    if (errand_.bytes_scrubbed == 0) {
      walk_.look_for_lost();
      comparison_.repeat_all();
    }
  }
  if (errand_.check) {
    if (errand_.check->held_until == errand_.check->position) refill_from_log(*errand_.check);
    walk_.on_checked(*errand_.check, now + pause_after(errand_.bytes_checked, kScanPause));
  }
}

}  // namespace ringroad::stream
