#include "consensus/stream/keeper.h"

#include <algorithm>
#include <utility>

namespace ringroad::stream {

namespace {

// Files are removed this rarely, so that a queue that is often empty keeps its file. A disk without
// room is tried as often.
constexpr Nanos kTidyInterval = seconds(1);
constexpr Nanos kCopiesInterval = seconds(2);
// The log waits while a file is read whole. So walk and scrub rest this long after a full file, and
// in proportion after a smaller one.
constexpr Nanos kScanPause = milliseconds(10);
constexpr Nanos kScrubPause = seconds(1);
constexpr Nanos kScrubPauseMin = milliseconds(20);
constexpr Nanos kScrubInterval = seconds(600);  // from the end of a round to the next
constexpr Nanos kWalkPause = seconds(1);
constexpr std::size_t kReadsAtOnce = 64;
// Of peers. Each has one under way, and repeats it.
constexpr std::size_t kFetchesWaitingMax = 16'384;
constexpr std::size_t kKeptBytesMax = 1 << 20;  // of a buffer, for the next errand

Nanos pause_after(std::uint64_t bytes, Nanos after_full_file) {
  return after_full_file * static_cast<std::int64_t>(bytes) / kFileBytes;
}

}  // namespace

void Keeper::Appends::add(StreamId stream, std::uint64_t position, Bytes payload) {
  all.push_back({stream, position, payload.size()});
  payloads.insert(payloads.end(), payload.begin(), payload.end());
}

// ---- in the log writer's thread ----

void Keeper::Work::run(FileSystem& files) {
  if (store == nullptr) store = std::make_unique<Store>(files);
  const std::uint64_t damages = store->damages_found(), scanned = store->bytes_scanned();
  Bytes payloads = appends.payloads;
  for (const Appends::One& one : appends.all) {
    store->append(one.stream, one.position, payloads.first(one.size));
    payloads = payloads.subspan(one.size);
  }
  for (const auto& [stream, first] : drops) store->drop(stream, first);
  for (const auto& [stream, last] : sheds) store->drop(stream, last + 1);
  if (retained) store->drop_others(retained->streams, retained->last);
  is_written = store->write();
  for (Read& read : reads) {
    if (read.since_ns == 0) {
      read.count = store->read(read.stream, read.first, read.last, items_bytes_max, read.items);
      read.is_lacking = read.count == 0;
      if (read.is_lacking) read.gap_until = store->gap_until(read.stream, read.first);
    } else {
      const auto found = store->first_since(read.stream, read.first, read.last, read.since_ns);
      read.is_lacking = found <= read.last && store->held_until(read.stream, found) == found;
      if (!read.is_lacking) read.first = found;
    }
  }
  if (check) held_until = store->held_until(check->first, check->second);
  if (check && held_until == check->second) gap_until = store->gap_until(check->first, held_until);
  bytes_checked = store->bytes_scanned() - scanned;
  if (scrubs) {
    if (bytes_scrubbed == 0) store->begin_scrub();
    store->scrub_next();
    bytes_scrubbed = store->bytes_scanned() - scanned - bytes_checked;
  }
  has_found_damage = store->damages_found() > damages;
  if (flush == Flush::kBegin) store->begin_flush();
  is_flushed = flush != Flush::kNone && is_written && store->flush_some();
  free_bytes = files.free_bytes().value_or(kReserveBytes);
}

// ---- inputs ----

void Keeper::on_index(const machine::Streams& streams, raft::Index applied) {
  last_indexed_ = StreamId{applied.value};
  retained_ = {.streams = {}, .last = last_indexed_};
  for (const auto& [name, stream] : streams.map()) {
    retained_->streams.push_back(stream.id);
    if (stream.first > 1) drops_[stream.id] = stream.first;
  }
  std::ranges::sort(retained_->streams);
  begin_walk();
}

void Keeper::on_news(const machine::StreamNews& news) {
  for (const auto& one : news.appended) {
    appends_.add(one.stream, one.position, one.payload);
    applied_bytes_ += one.payload.size();
  }
  for (const auto& one : news.changed) {
    if (one.first > 1) drops_[one.stream] = one.first;
    // Pieces that are taken over get a name which the walk may have passed.
    const bool is_renamed = one.first == 1 && home_of(one.name.bytes(), one.stream) != one.stream;
    walk_.must_repeat |= walk_.is_on && is_renamed && one.stream <= last_indexed_;
  }
  if (news.has_other_copies) begin_walk();
}

void Keeper::on_message(NodeId from, const PeerMessage& message, const machine::Streams& streams,
                        Nanos now) {
  if (message.type == PeerMessage::Type::kNoRoom) {
    full_peers_[from] = {.free_bytes = message.first, .counts_until = now + kTidyInterval * 2};
  } else if (message.type == PeerMessage::Type::kFetch) {
    if (reads_.size() >= kFetchesWaitingMax) return;
    read({.token = message.token,
          .peer = from,
          .stream = message.stream,
          .first = message.first,
          .last = message.last,
          .since_ns = message.since_ns});
  } else if (message.type == PeerMessage::Type::kKept) {
    placement_.on_kept(from, raft::Index{message.first}, raft::NodeSet{message.last});
  } else if (message.token != 0) {
    remote_.on_entries(from, message, now);
  } else if (from == walk_.asked && message.stream == walk_.stream &&
             message.first == walk_.position) {
    take_entries(message, streams);
  }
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

raft::durable::Errand* Keeper::poll_errand(const machine::Streams& streams, raft::Index applied,
                                           Nanos now) {
  remote_.on_time(now);
  if (is_out_) return nullptr;
  errand_.check.reset();
  tend_copies(streams, applied, now);
  walk_on(streams, now);
  const bool tidies = (now >= tidy_at_ && (!drops_.empty() || lacks_room())) || retained_;
  const bool flushes = flush_ == Flush::kBegin || (flush_ == Flush::kGoOn && !has_unwritten_);
  if (scrub_at_ == kNever) scrub_at_ = now + kScrubInterval;
  errand_.scrubs = now >= scrub_at_;
  if (appends_.all.empty() && reads_.empty() && !errand_.check && errand_.sheds.empty() &&
      !tidies && !flushes && !errand_.scrubs) {
    return nullptr;
  }
  std::swap(errand_.appends, appends_);
  errand_.retained = std::exchange(retained_, std::nullopt);
  if (tidies) {
    errand_.drops.swap(drops_);
    tidy_at_ = now + kTidyInterval;
  }
  for (; !reads_.empty() && errand_.reads.size() < kReadsAtOnce; reads_.pop_front()) {
    errand_.reads.push_back(std::move(reads_.front()));
  }
  errand_.flush = flush_;
  if (flush_ == Flush::kBegin) flush_ = Flush::kGoOn;
  is_out_ = true;
  return &errand_;
}

absl::Status Keeper::on_errand_done(Nanos now) {
  if (!errand_.store->failure().ok()) return errand_.store->failure();
  is_out_ = false;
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
  if (to_tell_ && is_flushed()) {
    for (const NodeId peer : host_.peers()) host_.send(peer, *to_tell_);
    to_tell_.reset();
  }
  for (Read& read : errand_.reads) {
    if (read.is_lacking && read.peer == kNoNode) {
      walk_.must_repeat |= placement_.keeps(read.home, read.copies);
      const raft::NodeSet keepers = placement_.keepers(read.home, read.copies);
      remote_.begin(std::move(read), keepers, now);
    } else if (read.peer == kNoNode) {
      host_.on_read(read);
    } else {
      host_.send(read.peer, {.type = PeerMessage::Type::kEntries,
                             .stream = read.stream,
                             .first = read.first,
                             .last = read.is_lacking ? 0U : 1U,
                             .token = read.token,
                             .since_ns = read.gap_until,
                             .items = read.items});
    }
  }
  errand_.sheds.clear();
  errand_.reads.clear();
  errand_.drops.clear();
  errand_.appends.all.clear();
  errand_.appends.payloads.clear();
  if (errand_.appends.payloads.capacity() > kKeptBytesMax) errand_.appends = {};
  return absl::OkStatus();
}

Nanos Keeper::next_deadline() const {
  if (is_out_) return remote_.next_deadline();
  return std::min({remote_.next_deadline(), copies_at_, scrub_at_,
                   !drops_.empty() || lacks_room() ? tidy_at_ : kNever,
                   is_whole() ? kNever : walk_.goes_on_at});
}

// ---- streams that not all members keep ----

void Keeper::tend_copies(const machine::Streams& streams, raft::Index applied, Nanos now) {
  if (placement_.set_members(host_.members()) && streams.has_few_copies()) begin_walk();
  placement_.on_applied(applied);
  if (!streams.has_few_copies()) {
    copies_at_ = kNever;
    return;
  }
  if (copies_at_ != kNever && now < copies_at_) return;
  copies_at_ = now + kCopiesInterval;
  errand_.sheds = placement_.take_sheddable(streams, applied);
  if (!is_whole() || to_tell_) return;
  to_tell_ = {
      .type = PeerMessage::Type::kKept, .first = applied.value, .last = host_.members().bits()};
  begin_flush();
}

// ---- the walk ----

void Keeper::begin_walk() {
  to_tell_.reset();
  placement_.forget();
  walk_ = {};
  walk_.is_on = true;
}

void Keeper::walk_on(const machine::Streams& streams, Nanos now) {
  if (is_whole() || now < walk_.goes_on_at) return;
  if (!walk_.is_on) {
    walk_ = {};
    walk_.is_on = true;
  }
  if (find_place(streams)) {
    if (walk_.is_at_gap) return fetch(now);
    errand_.check = {walk_.stream, walk_.position};
  } else {
    walk_.is_on = walk_.is_at_gap = false;
    walk_.goes_on_at = now + kWalkPause;
  }
}

// Moves on to the next position that this member has to keep. False: there is none.
bool Keeper::find_place(const machine::Streams& streams) {
  for (auto at = streams.map().lower_bound(walk_.name); at != streams.map().end(); ++at) {
    const machine::Stream& stream = at->second;
    const bool is_same = stream.id == walk_.stream;
    if (!placement_.keeps(home_of(at->first.bytes(), stream.id), stream.keep.copies)) continue;
    const std::uint64_t position = std::max(is_same ? walk_.position : 0, stream.first);
    const std::uint64_t last = is_same ? walk_.last : stream.last;
    if (position > last) continue;
    if (!is_same || position != walk_.position) {
      walk_.is_at_gap = false;
      walk_.asked = kNoNode;
      walk_.tried = {};
    }
    walk_.name = at->first;
    walk_.stream = stream.id;
    walk_.position = position;
    walk_.last = last;
    return true;
  }
  return false;
}

void Keeper::on_checked(Nanos now) {
  walk_.must_repeat |= errand_.has_found_damage;
  if (errand_.scrubs) {
    const Nanos pause = std::max(pause_after(errand_.bytes_scrubbed, kScrubPause), kScrubPauseMin);
    scrub_at_ = now + (errand_.bytes_scrubbed == 0 ? kScrubInterval : pause);
  }
  if (errand_.check != std::pair(walk_.stream, walk_.position)) return;
  walk_.is_at_gap = errand_.held_until == walk_.position;
  walk_.gap_until = walk_.nobody_until = errand_.gap_until;
  walk_.position = errand_.held_until;
  walk_.goes_on_at = now + pause_after(errand_.bytes_checked, kScanPause);
}

// Entries that no peer has wait for the next walk. So do all while they would take the log's room.
void Keeper::fetch(Nanos now) {
  if (has_unwritten_ || free_bytes_ < kReserveBytes / 2) walk_.tried = host_.peers();
  for (const NodeId peer : host_.peers()) {
    if (walk_.tried.contains(peer)) continue;
    walk_.tried.insert(peer);
    walk_.asked = peer;
    walk_.goes_on_at = now + kFetchPatience;
    return host_.send(peer, {.type = PeerMessage::Type::kFetch,
                             .stream = walk_.stream,
                             .first = walk_.position,
                             .last = std::min(walk_.last, walk_.gap_until - 1)});
  }
  walk_.must_repeat = true;
  walk_.is_at_gap = false;
  walk_.asked = kNoNode;
  walk_.tried = {};
  walk_.position = std::max(walk_.nobody_until, walk_.position + 1);
}

void Keeper::take_entries(const PeerMessage& message, const machine::Streams& streams) {
  walk_.asked = kNoNode;
  walk_.goes_on_at = {};
  const machine::Stream* const stream = streams.find(walk_.name.bytes());
  if (stream == nullptr || stream->id != walk_.stream) return;
  // A peer of an earlier release does not tell where its gap ends.
  if (message.since_ns != 0) walk_.nobody_until = std::min(walk_.nobody_until, message.since_ns);
  machine::for_each_item<machine::LogItem>(message.items, [&](const machine::LogItem& item) {
    if (item.position.value != walk_.position || walk_.position > stream->last ||
        item.payload.size() < machine::kEntryBytesMin) {
      return false;
    }
    if (walk_.position >= stream->first) appends_.add(stream->id, walk_.position, item.payload);
    ++walk_.position;
    walk_.is_at_gap = false;
    walk_.tried = {};
    return true;
  });
}

}  // namespace ringroad::stream
