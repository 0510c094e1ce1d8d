#include "consensus/machine/streams.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "consensus/machine/planted.h"
#include "consensus/machine/retention.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

// Each entry with pieces takes one of the cluster's streams. So it counts as at least this part of
// its own stream's limit, or of a TiB.
constexpr std::uint64_t kLargeEntriesOfLimit = 16'384;
std::uint64_t counted_bytes(std::uint64_t pieces_bytes, const Keep& keep) {
  const std::uint64_t least =
      std::min(keep.bytes_max, std::uint64_t{1} << 40) / kLargeEntriesOfLimit;
  return pieces_bytes == 0 ? 0 : std::max(pieces_bytes, least);
}

bool is_of_pieces(Bytes name) {
  const std::string_view text = text_in(name);
  return text.starts_with(kPiecesPrefix) || text.starts_with(kStagedPrefix);
}

// The names of one owner sort by position.
Blob pieces_name(StreamId owner, std::uint64_t position) {
  std::string name(kPiecesPrefix);
  for (const std::uint64_t number : {owner.value, position}) {
    for (int shift = 60; shift >= 0; shift -= 4) name += "0123456789abcdef"[number >> shift & 15];
  }
  return Blob(std::as_bytes(std::span(name)));
}

// Lets the entries with pieces count as they would under the new limit.
void count_pieces_anew(const Streams::Map& map, Stream& stream, const Keep& keep) {
  auto pieces = map.lower_bound(pieces_name(stream.id, 0));
  for (Stream::Span& span : stream.spans) {
    std::uint64_t before = 0, after = 0;
    for (const Blob end = pieces_name(stream.id, span.last + 1);
         pieces != map.end() && KeyLess{}(pieces->first, end); ++pieces) {
      before += counted_bytes(pieces->second.bytes, stream.keep);
      after += counted_bytes(pieces->second.bytes, keep);
    }
    before = std::min(before, span.bytes);
    span.bytes += after - before;
    stream.bytes += after - before;
  }
}

// A row that begins takes the place of the one that has rested longest. Null: an earlier request of
// the row is missing, or the row is forgotten.
Stream::Row* find_row(Stream& stream, const Request& request) {
  auto row = std::ranges::find(stream.rows, request.after, &Stream::Row::name);
  if (row == stream.rows.end()) {
    if (request.position.value != 0) return nullptr;
    *--row = {.name = request.after};
  }
  if (row->entries != request.position.value && !planted(Bug::kRowPassed)) return nullptr;
  std::rotate(stream.rows.begin(), row, row + 1);
  return &stream.rows.front();
}

void drop_done_jobs(Stream& queue) {
  queue.first = queue.next;
  if (!queue.held.empty()) queue.first = std::min(queue.first, queue.held.begin()->first);
  if (!queue.returned.empty() && !planted(Bug::kReturnedJobDropped))
    queue.first = std::min(queue.first, queue.returned.begin()->first);
  while (!queue.spans.empty() && queue.spans.front().last < queue.first) drop_span(queue);
}

bool waits_with_age(const Keep& keep) {
  return keep.when_full == WhenFull::kWait && keep.age_max != Nanos{};
}

// Most jobs in a row have one worker, so its lease is looked up once.
class LostJobs {
 public:
  LostJobs(const Leases& leases, Nanos now) : leases_(leases), now_(now) {}
  bool operator()(const std::pair<const std::uint64_t, JobHold>& job) {
    if (job.second.due <= now_) return true;
    if (job.second.lease != living_ && leases_.find(job.second.lease) == nullptr) return true;
    living_ = job.second.lease;
    return false;
  }

 private:
  const Leases& leases_;
  Nanos now_;
  LeaseId living_;
};

bool has_valid_jobs(const Stream& stream) {
  if (!stream.keep.is_queue) return stream.open_jobs() == 0 && stream.next == 1;
  const auto is_open = [&](std::uint64_t at, std::uint32_t attempt) {
    return at >= stream.first && at < stream.next && attempt <= kAttemptsMax + 1;
  };
  for (const auto& [at, hold] : stream.held) {
    if (!is_open(at, hold.attempt) || hold.attempt == 0 || hold.lease == kNoLease) return false;
  }
  for (const auto& [at, attempt] : stream.returned) {
    if (!is_open(at, attempt) || stream.held.contains(at)) return false;
  }
  return stream.followers.empty() && stream.first <= stream.next && stream.next <= stream.last + 1;
}

}  // namespace

decltype(Stream::followers)::const_iterator Stream::slowest() const {
  return std::ranges::min_element(followers, {}, [](const auto& one) { return one.second; });
}

StreamId home_of(Bytes name, StreamId own) {
  const std::string_view text = text_in(name);
  if (!text.starts_with(kPiecesPrefix)) return own;
  const std::string_view digits = text.substr(kPiecesPrefix.size(), 16);
  std::from_chars(digits.data(), digits.data() + digits.size(), own.value, 16);
  return own;
}

Streams::Map::ConstIterator Streams::find(StreamId id) const {
  const auto has_id = [id](const auto& one) { return one.second.id == id; };
  const auto pieces = map_.lower_bound(pieces_name({}, 0));
  if (const auto at = std::find_if(map_.begin(), pieces, has_id); at != pieces) return at;
  return std::find_if(map_.lower_bound(pieces_name(StreamId{~0ULL}, 0)), map_.end(), has_id);
}

const Stream* Streams::find(Bytes name) const {
  const auto at = map_.find(name);
  return at == map_.end() ? nullptr : &at->second;
}

const Stream* Streams::find_for(const Request& read) const {
  const Stream* const stream = find(read.key);
  if (stream == nullptr || read.revision.value == 0) return stream;
  if (read.after != stream->id.value) return nullptr;
  return find(pieces_name(stream->id, read.revision.value).bytes());
}

std::uint64_t Streams::jobs_to_take(const Stream& stream) const {
  if (!stream.keep.is_queue) return 0;
  if (!stream.returned.empty()) return stream.returned.size();
  const std::uint64_t room = std::min(kQueueOpenJobsMax - stream.open_jobs(),
                                      kOpenJobsMax - std::min(open_jobs_, kOpenJobsMax));
  return std::min(stream.last + 1 - stream.next, room == 0 && stream.held.empty() ? 1 : room);
}

Level Streams::level_needed(const Request& command) const {
  if (command.kind != Kind::kDeclare || command.has(kIfAbsent)) return command.version;
  const Stream* const stream = find(command.key);
  const bool drops =
      stream != nullptr && has_spans_too_large_for(*stream, keep_in(command).bytes_max);
  return drops ? kLevelLosses : command.version;
}

// ---- what follows from the map ----

void Streams::set_level(Level level) {
  level_ = level;
  absl::erase_if(
      due_, [&](const auto& due) { return due_of(*find(due.second.bytes()), level) == kNever; });
}

void Streams::enter(const Blob& name, const Stream& stream) {
  if (const Nanos due = due_of(stream, level_); due != kNever) due_.insert({due, name});
  open_jobs_ += stream.open_jobs();
  followers_ += stream.followers.size();
  few_copies_ += stream.keep.copies == 0 ? 0 : 1;
  waiting_with_age_ += waits_with_age(stream.keep) ? 1 : 0;
  lost_entries_ += stream.lost_entries;
}

void Streams::leave(const Blob& name, const Stream& stream) {
  if (const Nanos due = due_of(stream, level_); due != kNever)
    RR_CHECK(due_.erase({due, name}) == 1);
  open_jobs_ -= stream.open_jobs();
  followers_ -= stream.followers.size();
  few_copies_ -= stream.keep.copies == 0 ? 0 : 1;
  waiting_with_age_ -= waits_with_age(stream.keep) ? 1 : 0;
  lost_entries_ -= stream.lost_entries;
}

template <typename With>
Answer Streams::change(Map::Iterator at, With with) {
  leave(at->first, at->second);
  Stream& stream = map_.change(at);
  const std::uint64_t first = stream.first;
  const Answer answer = with(stream);
  enter(at->first, stream);
  news_.changed.push_back({at->first, stream.id, stream.first});
  if (stream.first != first) drop_pieces(stream.id, stream.first);
  return answer;
}

void Streams::erase(Map::Iterator at) {
  leave(at->first, at->second);
  news_.changed.push_back({at->first, at->second.id, StreamNews::kAllGone});
  map_.erase(at);
}

// ---- pieces ----

std::optional<std::uint64_t> Streams::bytes_staged(const Request& request) const {
  if (request.end.empty()) return 0;
  const Stream* const staged = find(request.end);
  const bool is_whole = staged != nullptr && staged->first == 1 && !staged->keep.is_queue;
  return is_whole ? std::optional(staged->bytes) : std::nullopt;
}

// For the owner's last entry.
void Streams::take_over(Bytes staged, Bytes owner) {
  const Stream* const stream = find(owner);
  const auto from = map_.find(staged);
  if (stream == nullptr || from == map_.end()) return;
  Blob name = pieces_name(stream->id, stream->last);
  if (map_.find(name) != map_.end()) return;
  Stream pieces = from->second;
  pieces.keep = {.copies = stream->keep.copies, .age_max = {}};
  const bool is_lost = std::exchange(pieces.lost_entries, 0) > 0 || !pieces.lost.empty();
  leave(from->first, from->second);
  map_.erase(from);
  enter(name, pieces);
  news_.changed.push_back({name, pieces.id, pieces.first});
  const auto place = map_.lower_bound(name);
  map_.insert(place, std::move(name), std::move(pieces));
  if (is_lost) count_lost_entry(map_.find(owner));
}

// Those of the entries before `first`.
void Streams::drop_pieces(StreamId owner, std::uint64_t first) {
  const Blob from = pieces_name(owner, 0), end = pieces_name(owner, first);
  for (auto at = map_.lower_bound(from); at != map_.end() && KeyLess{}(at->first, end);
       at = map_.lower_bound(from)) {
    erase(at);
  }
}

bool Streams::load(Bytes name, Stream stream, Index applied, Nanos clock) {
  const bool is_next = map_.size() == 0 || compare_bytes(map_.last_key().bytes(), name) < 0;
  if (name.empty() || !is_next || stream.id.value == 0 || stream.id.value > applied.value ||
      stream.first == 0 || stream.last > kKeptBytesMax || stream.used_at < Nanos{} ||
      stream.used_at > clock || stream.open_jobs() > kQueueOpenJobsMax ||
      followers_ + stream.followers.size() > kFollowersMax || !has_valid_spans(stream, clock) ||
      !has_valid_jobs(stream) || !has_valid_losses(stream)) {
    return false;
  }
  for (const Stream::Span& span : stream.spans) stream.bytes += span.bytes;
  const auto at = map_.insert(map_.end(), Blob(name), std::move(stream));
  enter(at->first, at->second);
  return true;
}

// ---- commands ----

Answer Streams::execute(const Request& request, Index index, Nanos now, const Leases& leases) {
  if (request.kind == Kind::kDeclare) return declare(request, index, now);
  const auto at = map_.find(request.key);
  if (at == map_.end()) return {.status = Status::kNotFound};
  switch (request.kind) {
    case Kind::kPublish:
      return publish(at, request, now);
    case Kind::kTake: {
      if (leases.find(request.lease) == nullptr) return {.status = Status::kLeaseUnknown};
      const std::uint64_t most = std::min<std::uint64_t>(jobs_to_take(at->second), request.limit);
      if (most == 0) return {};
      return change(at, [&](Stream& stream) { return take(stream, request, now, most); });
    }
    case Kind::kSettle:
      return settle(at, request, now);
    case Kind::kSeek: {
      const bool has_room = followers_ < kFollowersMax;
      return change(at, [&](Stream& stream) { return seek(stream, request, has_room); });
    }
    case Kind::kConfigure: {
      const Keep keep = with_settings(at->second.keep, keep_in(request), request.limit);
      return is_valid(keep) ? configure(at, keep, now) : Answer{.status = Status::kCompareFailed};
    }
    case Kind::kRecordLoss:
      return record_loss(at, request);
    case Kind::kAcceptLosses:
      return change(at, [](Stream& stream) {
        return Answer{.value = std::exchange(stream.lost_entries, 0)};
      });
    default:
      RR_CHECK(request.kind == Kind::kRemoveStream);
  }
  if (request.end.empty()) {
    const StreamId id = at->second.id;
    erase(at);
    drop_pieces(id, StreamNews::kAllGone);
    return {};
  }
  return change(at, [&](Stream& stream) {
    return Answer{.status =
                      stream.followers.erase(request.end) == 1 ? Status::kOk : Status::kNotFound};
  });
}

Answer Streams::declare(const Request& request, Index index, Nanos now) {
  const Keep keep = keep_in(request);
  auto at = map_.lower_bound(request.key);
  if (at == map_.end() || !same_bytes(at->first.bytes(), request.key)) {
    if (map_.size() >= kStreamsMax) return {.status = Status::kNoRoom};
    Stream made;
    made.id = StreamId{index.value};
    made.keep = keep;
    at = map_.insert(at, Blob(request.key), std::move(made));
    enter(at->first, at->second);
  }
  if (at->second.keep.is_queue != keep.is_queue) return {.status = Status::kCompareFailed};
  return configure(at, Keep(request.has(kIfAbsent) ? at->second.keep : keep), now);
}

Answer Streams::configure(Map::Iterator at, const Keep& keep, Nanos now) {
  if (at->second.keep.copies != keep.copies) {
    news_.has_other_copies = true;
    const Blob end = pieces_name(at->second.id, StreamNews::kAllGone);
    for (auto pieces = map_.lower_bound(pieces_name(at->second.id, 0));
         pieces != map_.end() && KeyLess{}(pieces->first, end); ++pieces) {
      change(pieces, [&](Stream& stream) {
        stream.keep.copies = keep.copies;
        return Answer{};
      });
    }
  }
  return change(at, [&](Stream& stream) {
    if (level_ >= kLevelLosses && stream.keep.bytes_max != keep.bytes_max) {
      count_pieces_anew(map_, stream, keep);
    }
    stream.keep = keep;
    stream.used_at = now;
    (void)make_room(stream, 0, level_);
    return Answer{.value = stream.last};
  });
}

// Lost pieces count as one entry of their owner.
Answer Streams::record_loss(Map::Iterator at, const Request& request) {
  const StreamId id = at->second.id, home = home_of(request.key, id);
  if (id.value != request.after) return {.status = Status::kNotFound};
  const bool was_whole = at->second.lost.empty();
  const Answer answer = change(at, [&](Stream& stream) {
    const std::uint64_t added = add_lost(stream, request.position.value, request.revision.value);
    if (home == id) stream.lost_entries += added;
    return Answer{.value = added};
  });
  if (home == id || !was_whole || answer.value == 0) return answer;
  if (const auto owner = find(home); owner != map_.end()) count_lost_entry(map_.find(owner->first));
  return answer;
}

void Streams::count_lost_entry(Map::Iterator owner) {
  change(owner, [](Stream& stream) { return Answer{.value = ++stream.lost_entries}; });
}

// Takes the entries up to the first one without room.
Answer Streams::publish(Map::Iterator at, const Request& request, Nanos now) {
  const auto pieces_bytes = bytes_staged(request);
  if (!pieces_bytes) return {.status = Status::kCompacted};
  const Answer result = change(at, [&](Stream& stream) -> Answer {
    Stream::Row alone;
    Stream::Row* const row = request.after == 0 ? &alone : find_row(stream, request);
    if (row == nullptr) return {.status = Status::kStale};
    if (request.revision.value != 0 && request.revision.value != stream.last + 1) {
      return {.status = Status::kCompareFailed, .value = stream.last};
    }
    Answer answer{.value = stream.last + 1};
    for_each_item<EntryItem>(request.value, [&](const EntryItem& entry) {
      answer.more = !append(stream, entry.payload, *pieces_bytes, now);
      answer.count += answer.more ? 0 : 1;
      return !answer.more;
    });
    row->entries += answer.count;
    if (answer.count > 0) return answer;
    return {.status = Status::kNoRoom, .value = static_cast<std::uint64_t>(stream.keep.when_full)};
  });
  if (result.count > 0 && !request.end.empty()) take_over(request.end, request.key);
  return result;
}

bool Streams::append(Stream& stream, Bytes payload, std::uint64_t pieces_bytes, Nanos now) {
  const std::uint64_t bytes = payload.size() + counted_bytes(pieces_bytes, stream.keep);
  if (!make_room(stream, bytes, level_)) return false;
  add_to_spans(stream, bytes, now, level_);
  stream.used_at = now;
  news_.appended.push_back({stream.id, stream.last, payload});
  return true;
}

// Returned jobs come first.
Answer Streams::take(Stream& stream, const Request& request, Nanos now, std::uint64_t most) {
  Taken taken{.first = stream.next, .attempt = 1, .attempts_max = stream.keep.attempts_max};
  if (stream.returned.empty()) {
    taken.count = static_cast<std::uint32_t>(most);
    stream.next += most;
  } else {
    auto at = stream.returned.begin();
    const auto [first, attempts] = *at;
    taken.first = first;
    taken.attempt = planted(Bug::kRepeatUnmarked) ? 1 : std::min(attempts, taken.attempts_max) + 1;
    const std::uint64_t row = taken.is_suspect() ? 1 : most;
    while (taken.count < row && at != stream.returned.end() && at->first == first + taken.count &&
           at->second == attempts) {
      at = stream.returned.erase(at);
      ++taken.count;
    }
  }
  for (std::uint64_t at = taken.first; at < taken.first + taken.count; ++at) {
    stream.held.insert({at, {taken.attempt, request.lease, now + stream.keep.patience}});
  }
  return taken.answer();
}

// A job is done by whoever says so first, also by a worker that was late. Only its present holder
// can give it back.
Answer Streams::settle(Map::Iterator at, const Request& request, Nanos now) {
  if (at->second.id.value != request.after || !at->second.keep.is_queue) {
    return {.status = Status::kNotFound};
  }
  const auto pieces_bytes = bytes_staged(request);
  if (!pieces_bytes) return {.status = Status::kCompacted};
  Answer answer;
  std::vector<Settlement> with_results;
  change(at, [&](Stream& queue) {
    for_each_item<Settlement>(request.value, [&](const Settlement& job) {
      const auto held = queue.held.find(job.position);
      if (job.verdict == Verdict::kDone) {
        const std::size_t open =
            queue.held.erase(job.position) + queue.returned.erase(job.position);
        if (open == 0 && !planted(Bug::kResultRepeated)) return true;
        if (!job.results.empty()) with_results.push_back(job);
        ++answer.count;
        return true;
      }
      if (held == queue.held.end()) return true;
      const bool holds = held->second.lease == request.lease && held->second.attempt == job.attempt;
      if (!holds && !planted(Bug::kGivenBackByAnother)) return true;
      ++answer.count;
      if (job.verdict == Verdict::kWorking) {
        held->second.due = now + queue.keep.patience;
      } else {
        queue.returned[job.position] = job.attempt - (job.verdict == Verdict::kUntried ? 1 : 0);
        queue.held.erase(held);
      }
      return true;
    });
    drop_done_jobs(queue);
    return answer;
  });
  for (const Settlement& job : with_results) {
    const auto results = map_.find(job.results);
    if (results == map_.end() || is_of_pieces(job.results)) continue;
    const Answer kept = change(results, [&](Stream& stream) {
      return Answer{.more = append(stream, job.result, *pieces_bytes, now)};
    });
    if (kept.more && !request.end.empty()) take_over(request.end, job.results);
  }
  return answer;
}

// A position moves only forward, since two requests may pass each other.
Answer Streams::seek(Stream& stream, const Request& request, bool has_room) {
  if (stream.keep.is_queue) return {.status = Status::kBadRequest};
  const std::uint64_t position = std::min(request.position.value, stream.last + 1);
  auto at = stream.followers.find(request.end);
  if (request.has(kIfAbsent)) {
    if (at != stream.followers.end()) return {.value = at->second};
    if (!has_room || stream.followers.size() >= kStreamFollowersMax) {
      return {.status = Status::kNoRoom};
    }
    at = stream.followers.emplace(Blob(request.end), position).first;
  } else if (at == stream.followers.end() || stream.id.value != request.after) {
    return {.status = Status::kNotFound};
  }
  at->second = std::max(at->second, position);
  return {.value = at->second};
}

void Streams::on_clock(Nanos now, const Leases& leases) {
  std::vector<Blob> names;
  std::uint32_t aged = 0;
  for (const auto& [due, name] : due_) {
    if (due > now || (due != Nanos{} && ++aged > kExpirationsMax)) break;
    names.push_back(name);
  }
  LostJobs is_lost(leases, now);
  for (const Blob& name : names) {
    const auto at = map_.find(name);
    if (at == map_.end()) continue;  // it has gone with its owner's entry
    const Stream& old = at->second;
    if (old.keep.is_queue && std::ranges::none_of(old.held, is_lost)) continue;
    if (old.spans.empty()) {
      erase(at);
      continue;
    }
    change(at, [&](Stream& stream) {
      for (auto job = stream.held.begin(); job != stream.held.end();) {
        const bool goes_back = is_lost(*job);
        if (goes_back && !planted(Bug::kLostJobForgotten))
          stream.returned[job->first] = job->second.attempt;
        job = goes_back ? stream.held.erase(job) : std::next(job);
      }
      while (!stream.keep.is_queue && !stream.spans.empty() && due_of(stream, level_) <= now) {
        drop_span(stream);
      }
      return Answer{};
    });
  }
}

}  // namespace ringroad::machine
