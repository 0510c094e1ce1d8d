#include "consensus/machine/streams.h"

#include <algorithm>
#include <iterator>

namespace ringroad::machine {

namespace {

constexpr std::uint64_t kSpansOfLimit = 16;
// A queue's spans tell the age of its oldest job.
constexpr Nanos kQueueSpanTime = seconds(1);

// A stream with jobs in work needs each reading, since any lease may have ended.
Nanos due_of(const Stream& stream) {
  if (!stream.held.empty()) return Nanos{};
  if (stream.keep.age_max == Nanos{}) return kNever;
  if (!stream.spans.empty()) return stream.spans.front().ended + stream.keep.age_max;
  return stream.keep.is_temporary ? stream.used_at + stream.keep.age_max : kNever;
}

void drop_span(Stream& stream) {
  stream.first = std::max(stream.first, stream.spans.front().last + 1);
  stream.bytes -= stream.spans.front().bytes;
  stream.spans.erase(stream.spans.begin());
}

void drop_done_jobs(Stream& queue) {
  queue.first = queue.next;
  if (!queue.held.empty()) queue.first = std::min(queue.first, queue.held.begin()->first);
  if (!queue.returned.empty()) queue.first = std::min(queue.first, queue.returned.begin()->first);
  while (!queue.spans.empty() && queue.spans.front().last < queue.first) drop_span(queue);
}

// An empty stream takes an entry of any size.
bool make_room(Stream& stream, std::uint64_t bytes) {
  while (!stream.spans.empty() && stream.bytes + bytes > stream.keep.bytes_max) {
    const bool may_drop =
        stream.keep.when_full == WhenFull::kDropOldest ||
        (!stream.followers.empty() && stream.slowest()->second > stream.spans.front().last);
    if (!may_drop) return false;
    drop_span(stream);
  }
  return true;
}

bool needs_span(const Stream& stream, Nanos now) {
  if (stream.spans.empty()) return true;
  const Stream::Span& span = stream.spans.back();
  const Nanos time = stream.keep.is_queue ? kQueueSpanTime : stream.keep.age_max / kSpansOfLimit;
  return span.bytes >= stream.keep.bytes_max / kSpansOfLimit ||
         (time > Nanos{} && now - span.begun >= time);
}

void join_smallest_spans(std::vector<Stream::Span>& spans) {
  auto least = spans.begin();
  for (auto at = least; at + 1 != spans.end(); ++at) {
    if (at[0].bytes + at[1].bytes < least[0].bytes + least[1].bytes) least = at;
  }
  least[1].bytes += least->bytes;
  least[1].begun = least->begun;
  spans.erase(least);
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

bool has_valid_spans(const Stream& stream, Nanos clock) {
  std::uint64_t last = stream.first - 1;
  for (const Stream::Span& span : stream.spans) {
    if (span.last <= last || span.bytes > kKeptBytesMax / kSpansMax * 4) return false;
    if (span.begun < Nanos{} || span.begun > span.ended || span.ended > clock) return false;
    last = span.last;
  }
  return last == stream.last;
}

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

const Stream* Streams::find(Bytes name) const {
  const auto at = map_.find(name);
  return at == map_.end() ? nullptr : &at->second;
}

std::uint64_t Streams::jobs_to_take(const Stream& stream) const {
  if (!stream.keep.is_queue) return 0;
  if (!stream.returned.empty()) return stream.returned.size();
  const std::uint64_t room = std::min(kQueueOpenJobsMax - stream.open_jobs(),
                                      kOpenJobsMax - std::min(open_jobs_, kOpenJobsMax));
  return std::min(stream.last + 1 - stream.next, room == 0 && stream.held.empty() ? 1 : room);
}

// ---- what follows from the map ----

void Streams::enter(const Blob& name, const Stream& stream) {
  if (const Nanos due = due_of(stream); due != kNever) due_.insert({due, name});
  open_jobs_ += stream.open_jobs();
  followers_ += stream.followers.size();
}

void Streams::leave(const Blob& name, const Stream& stream) {
  if (const Nanos due = due_of(stream); due != kNever) RR_CHECK(due_.erase({due, name}) == 1);
  open_jobs_ -= stream.open_jobs();
  followers_ -= stream.followers.size();
}

template <typename With>
Answer Streams::change(Map::Iterator at, With with) {
  leave(at->first, at->second);
  Stream& stream = map_.change(at);
  const Answer answer = with(stream);
  enter(at->first, stream);
  news_.changed.push_back({at->first, stream.id, stream.first});
  return answer;
}

void Streams::erase(Map::Iterator at) {
  leave(at->first, at->second);
  news_.changed.push_back({at->first, at->second.id, StreamNews::kAllGone});
  map_.erase(at);
}

bool Streams::load(Bytes name, Stream stream, Index applied, Nanos clock) {
  const bool is_next = map_.size() == 0 || compare_bytes(map_.last_key().bytes(), name) < 0;
  if (name.empty() || !is_next || stream.id.value == 0 || stream.id.value > applied.value ||
      stream.first == 0 || stream.last > kKeptBytesMax || stream.used_at < Nanos{} ||
      stream.used_at > clock || stream.open_jobs() > kQueueOpenJobsMax ||
      followers_ + stream.followers.size() > kFollowersMax || !has_valid_spans(stream, clock) ||
      !has_valid_jobs(stream)) {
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
      return change(at, [&](Stream& stream) { return publish(stream, request.value, now); });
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
    default:
      RR_CHECK(request.kind == Kind::kRemoveStream);
  }
  if (request.end.empty()) {
    erase(at);
    return {};
  }
  return change(at, [&](Stream& stream) {
    return Answer{.status =
                      stream.followers.erase(request.end) == 1 ? Status::kOk : Status::kNotFound};
  });
}

Answer Streams::declare(const Request& request, Index index, Nanos now) {
  Keep keep;
  Reader reader(request.value);
  code(reader, keep);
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
  return change(at, [&](Stream& stream) {
    if (!request.has(kIfAbsent)) stream.keep = keep;
    stream.used_at = now;
    (void)make_room(stream, 0);
    return Answer{.value = stream.last};
  });
}

// Takes the entries up to the first one without room.
Answer Streams::publish(Stream& stream, Bytes entries, Nanos now) {
  Answer answer{.value = stream.last + 1};
  for_each_item<EntryItem>(entries, [&](const EntryItem& entry) {
    answer.more = !append(stream, entry.payload, now);
    answer.count += answer.more ? 0 : 1;
    return !answer.more;
  });
  if (answer.count > 0) return answer;
  return {.status = Status::kNoRoom, .value = static_cast<std::uint64_t>(stream.keep.when_full)};
}

bool Streams::append(Stream& stream, Bytes payload, Nanos now) {
  if (!make_room(stream, payload.size())) return false;
  if (needs_span(stream, now)) {
    if (stream.spans.size() == kSpansMax) join_smallest_spans(stream.spans);
    stream.spans.push_back({.begun = now, .ended = now});
  }
  Stream::Span& span = stream.spans.back();
  span.last = ++stream.last;
  span.bytes += payload.size();
  span.ended = stream.used_at = now;
  stream.bytes += payload.size();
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
    taken.attempt = std::min(attempts, taken.attempts_max) + 1;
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
  Answer answer;
  std::vector<Settlement> with_results;
  change(at, [&](Stream& queue) {
    for_each_item<Settlement>(request.value, [&](const Settlement& job) {
      const auto held = queue.held.find(job.position);
      if (job.verdict == Verdict::kDone) {
        if (queue.held.erase(job.position) + queue.returned.erase(job.position) == 0) return true;
        if (!job.results.empty()) with_results.push_back(job);
        ++answer.count;
      } else if (held != queue.held.end() && held->second.lease == request.lease &&
                 held->second.attempt == job.attempt) {
        queue.returned[job.position] = job.attempt - (job.verdict == Verdict::kUntried ? 1 : 0);
        queue.held.erase(held);
        ++answer.count;
      }
      return true;
    });
    drop_done_jobs(queue);
    return answer;
  });
  for (const Settlement& job : with_results) {
    const auto results = map_.find(job.results);
    if (results == map_.end()) continue;
    change(results,
           [&](Stream& stream) { return Answer{.more = append(stream, job.result, now)}; });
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
    const Stream& old = at->second;
    if (old.keep.is_queue && std::ranges::none_of(old.held, is_lost)) continue;
    if (old.spans.empty()) {
      erase(at);
      continue;
    }
    change(at, [&](Stream& stream) {
      for (auto job = stream.held.begin(); job != stream.held.end();) {
        const bool goes_back = is_lost(*job);
        if (goes_back) stream.returned[job->first] = job->second.attempt;
        job = goes_back ? stream.held.erase(job) : std::next(job);
      }
      while (!stream.keep.is_queue && !stream.spans.empty() && due_of(stream) <= now) {
        drop_span(stream);
      }
      return Answer{};
    });
  }
}

}  // namespace ringroad::machine
