// The queries of Machine::query(): functions of the applied state. Only readings of all keys go on
// from one query to the next (readings.h). Whether the state is fresh enough to answer from is for
// the caller to know (ReadIndex, a lease, or a reader who said that stale is good enough). Each
// looks at kScanMax things at most, writes as much as the buffer holds, and says where to go on.
#include <algorithm>

#include "consensus/machine/index_queries.h"
#include "consensus/machine/machine.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/routes.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

struct Result {
  Answer answer;
  Next next;
};

std::uint32_t bounded(std::uint32_t limit) {
  return limit == 0 ? kScanMax : std::min(limit, kScanMax);
}

// An item that did not fit: nothing can be told when it is the first.
Answer cut(const AnswerWriter& out) {
  if (out.items() > 0) return {.more = true};
  return {.status = Status::kTooLarge, .value = out.bytes_wanted()};
}

Answer get(const Registry& registry, const Request& request, AnswerWriter& out) {
  const KeyRecord* record = registry.keys().find(request.key);
  if (record == nullptr) return {.status = Status::kNotFound};
  return out.add(item_of(request.key, *record)) ? Answer{} : cut(out);
}

// A key is as the revision left it if it is no newer, or else as the first later change found it.
Answer range(const Registry& registry, Revision revision, const Request& request,
             AnswerWriter& out) {
  const auto& keys = registry.keys().map();
  const KeyVersions::Map& versions = registry.versions().map();
  auto key = keys.lower_bound(request.key);
  auto old = revision == registry.revision()
                 ? versions.end()
                 : versions.lower_bound(std::pair{request.key, Revision{}});
  while (key != keys.end() || old != versions.end()) {
    const bool is_old =
        key == keys.end() || (old != versions.end() && KeyLess{}(old->first.first, key->first));
    const Bytes name = is_old ? old->first.first.bytes() : key->first.bytes();
    const KeyRecord& record = is_old ? old->second : key->second;
    const bool is_visible =
        record.modified <= revision && (!is_old || revision < old->first.second);
    if (!request.end.empty() && compare_bytes(name, request.end) >= 0) break;
    if (is_old) {
      ++old;
    } else {
      ++key;
    }
    if (!is_visible) continue;
    if (out.items() == bounded(request.limit)) return {.more = true};
    KeyItem item = item_of(name, record);
    if (request.has(kKeysOnly)) item.value = {};
    if (!out.add(item)) return cut(out);
  }
  return {};
}

// Listings together may keep as many old versions as there are keys, and some more.
Answer list_keys(State& state, const Request& request, AnswerWriter& out) {
  constexpr std::uint64_t kExtraBytes = 8 << 20;
  Registry& registry = state.registry;
  const Revision revision = request.has(kAtRevision) ? request.revision : registry.revision();
  if (revision != registry.revision() && !registry.versions().is_open(revision))
    return {.status = Status::kCompacted, .revision = registry.revision()};
  Answer answer = range(registry, revision, request, out);
  if (answer.more)
    registry.versions().keep_open(revision, 3 * registry.keys().bytes() + kExtraBytes);
  answer.revision = revision;
  return answer;
}

bool is_watched(const Request& request, Bytes key) {
  if (!request.has(kOfRange)) return same_bytes(key, request.key);
  return compare_bytes(key, request.key) >= 0 &&
         (request.end.empty() || compare_bytes(key, request.end) < 0);
}

// From revision 0 on means: from the present on. One that lies further ahead than the next is of
// another history, such as that of a registry which was restored since. `more` in a refusal says
// that the revision is from before this cluster's restore.
Result watch(const State& state, const Request& request, AnswerWriter& out) {
  const Registry& registry = state.registry;
  const History& history = registry.history();
  const Revision future = next(registry.revision());
  if (request.revision.value == 0) return {.answer = {}, .next = {future.value}};
  if (request.revision <= history.compacted()) {
    return {.answer = {.status = Status::kCompacted,
                       .more = request.revision.value <= state.cluster.number_base,
                       .value = history.compacted().value}};
  }
  if (request.revision > future) {
    return {.answer = {.status = Status::kCompacted, .value = registry.revision().value}};
  }
  const auto& events = history.events();
  const std::uint64_t end = events.last() + 1;
  std::uint64_t at = history.first_from(request.revision);
  at += std::min<std::uint64_t>(request.skip, end - at);
  const std::uint64_t stop = at + std::min<std::uint64_t>(end - at, kScanMax);
  state.work().add(stop - at);
  Answer answer;
  for (; at < stop; ++at) {
    const Event& event = events.at(at);
    if (!is_watched(request, event.key.bytes())) continue;
    if (out.items() == bounded(request.limit)) break;
    // Without what a deleted key was, if no answer has room for that.
    if (!out.add(history.told(at)) && (out.items() > 0 || !out.add(event.item()))) {
      answer = cut(out);
      break;
    }
  }
  if (answer.status != Status::kOk) return {.answer = answer};
  if (at == end) return {.answer = answer, .next = {future.value}};
  answer.more = true;
  const Revision revision = events.at(at).revision;
  return {.answer = answer,
          .next = {revision.value, static_cast<std::uint32_t>(at - history.first_from(revision))}};
}

// From position 0 on means: from the next one that is appended. Of entries in the stream, it only
// says which ones to read, as read_stream() does.
Result read_log(const State& state, const Request& request, AnswerWriter& out) {
  const ApplicationLog& log = state.log;
  const LogPosition last = last_in_log(state), future = std::max(next(last), request.position);
  if (request.position.value == 0 || request.position > last)
    return {.answer = {}, .next = {future.value}};
  if (const LogPosition gone = compacted_in_log(state); request.position <= gone)
    return {.answer = {.status = Status::kCompacted, .value = gone.value}};
  if (request.position > log.last()) {
    const std::uint64_t first = request.position.value;
    if (const std::uint64_t end = ordered_stream(state)->lost_until(first); end > first)
      return {.answer = {.status = Status::kCompacted, .value = end - 1}};
    const auto count = std::min<std::uint64_t>(last.value + 1 - first, bounded(request.limit));
    return {.answer = {.count = static_cast<std::uint32_t>(count)}, .next = {first}};
  }
  for (LogPosition at = request.position; at <= log.last(); at = next(at)) {
    Answer answer{.more = true};
    if (out.items() < bounded(request.limit)) {
      if (out.add(log.item(at))) continue;
      answer = cut(out);
    }
    return {.answer = answer, .next = {at.value}};
  }
  return {.answer = {.more = last > log.last()}, .next = {next(log.last()).value}};
}

// Of a lease or session.
template <typename Record>
Nanos time_left(const State& state, const Record& record) {
  return record.expires_at == kNever ? record.time_to_live
                                     : std::max(record.expires_at - state.uptime(), Nanos{0});
}

Answer lease_left(const State& state, const Request& request) {
  const Lease* lease = state.registry.leases().find(request.lease);
  if (lease == nullptr) return {.status = Status::kLeaseUnknown};
  return {.count = static_cast<std::uint32_t>(lease->keys),
          .value = static_cast<std::uint64_t>(time_left(state, *lease).count)};
}

// `map` is that of the leases or of the sessions; `describe` adds what only one of them has.
template <typename Id, typename Map, typename Describe>
Answer list(const State& state, const Map& map, const Request& request, AnswerWriter& out,
            Describe describe) {
  for (auto at = map.lower_bound(Id{request.after}); at != map.end(); ++at) {
    const auto& [id, record] = *at;
    if (id.value == request.after) continue;
    if (out.items() == bounded(request.limit)) return {.more = true};
    HoldItem item{.id = id.value,
                  .time_to_live = record.time_to_live,
                  .left = time_left(state, record),
                  .keys = 0,
                  .first_key = {}};
    describe(item, record);
    if (!out.add(item)) return cut(out);
  }
  return {};
}

Answer list_leases(const State& state, const Request& request, AnswerWriter& out) {
  const Leases& leases = state.registry.leases();
  return list<LeaseId>(state, leases.map(), request, out, [&](HoldItem& item, const Lease& lease) {
    item.keys = static_cast<std::uint32_t>(lease.keys);
    const Blob* const key = leases.first_key(LeaseId{item.id});
    if (key != nullptr) item.first_key = key->bytes();
  });
}

Capture capture_of(const Streams& streams, Bytes topic) {
  const auto found = streams.find_capture(topic);
  if (found == streams.map().end()) return Capture::kNone;
  return found->second.keep.is_queue ? Capture::kQueue : Capture::kTopic;
}

// Without items: they are on the disk. It says where they begin, and how many to read.
// No further entry may come behind a submitter's last results. So `more` without entries ends its
// wait, and says that they were dropped.
Result read_stream(const Streams& streams, const Request& request) {
  const Stream* const stream = streams.find_for(request);
  const std::uint32_t missed = streams.missed_in_removed(request);
  const bool is_of_results = text_in(request.key).starts_with("r/");
  if (stream == nullptr) {
    const auto skip =
        request.after != 0 ? missed : static_cast<std::uint32_t>(capture_of(streams, request.key));
    return {.answer = {.more = is_of_results}, .next = {request.position.value, skip}};
  }
  const bool is_other =
      request.revision.value == 0 && request.after != 0 && request.after != stream->id.value;
  const auto [from, last] = streams.kept_from(*stream, is_other ? 0 : request.position.value);
  const std::uint64_t kept = last + 1 - std::min(from, last + 1);
  const auto count = std::min<std::uint64_t>(kept, bounded(request.limit));
  return {.answer = {.more = is_of_results && count == 0 && from > request.position.value,
                     .count = static_cast<std::uint32_t>(count),
                     .value = stream->id.value},
          .next = {from, missed}};
}

Answer await_jobs(const State& state, const Request& request) {
  const Stream* const queue = state.streams.find(request.key);
  if (queue == nullptr ||
      !state.streams.has_jobs_for(*queue, request.lease, state.clock, state.registry.leases())) {
    return {};
  }
  return {.count = 1, .value = queue->id.value};
}

// The replica knows when there is news for the worker (consensus/replica/revocations.h).
Result await_revocation(const State& state, const Request& request) {
  const Stream* const queue = state.streams.find(request.key);
  if (queue == nullptr || queue->id.value != request.after)
    return {.answer = {.status = Status::kNotFound}};
  return {.answer = {.count = 1, .value = static_cast<std::uint64_t>(queue->keep.patience.count)},
          .next = {state.applied.value}};
}

// As read_stream().
Result read_job(const State& state, const Request& request) {
  const Stream* const stream = state.streams.find(request.key);
  const std::uint64_t id = request.revision.value;
  if (const auto position = stream == nullptr ? 0 : state.streams.position_of_job(*stream, id))
    return {.answer = {.count = 1, .value = stream->id.value}, .next = {position}};
  const Stream* const queue =
      state.streams.find(bytes_in(std::string("q").append(text_in(request.key).substr(1))));
  const bool is_known = queue != nullptr && state.streams.has_had_job(*queue, id);
  if (stream == nullptr) return {.answer = {.status = Status::kNotFound, .more = is_known}};
  return {.answer = {.status = Status::kNotFound, .more = is_known, .value = stream->id.value},
          .next = {stream->unindexed_until < stream->first ? 0 : stream->unindexed_until}};
}

Answer list_jobs(const State& state, const Request& request, AnswerWriter& out) {
  const Stream* const queue = state.streams.find(request.key);
  if (queue == nullptr || queue->id.value != request.after) return {.status = Status::kNotFound};
  if (!queue->is_scheduled) return {.status = Status::kUnsupported};
  bool has_room = true;
  const auto add = [&](const PositionItem& job) {
    return has_room =
               out.add(describe_job(*queue, state.streams.tables(), job.position, state.clock));
  };
  if (request.value.empty()) add({state.streams.position_of_job(*queue, request.revision.value)});
  for_each_item<PositionItem>(request.value, add);
  return has_room ? Answer{} : cut(out);
}

StreamItem item_of(Bytes name, const Stream& stream, const StreamTables& tables, Nanos now) {
  const GroupRecords& groups = tables.groups;
  tables.work.add(stream.followers.size() / 8);
  StreamItem item{.keep = stream.keep,
                  .first = stream.first,
                  .last = stream.last,
                  .bytes = stream.bytes,
                  .in_work = stream.held.size(),
                  .oldest_age = stream.spans.empty() ? Nanos{} : now - stream.spans.front().begun,
                  .followers = static_cast<std::uint32_t>(stream.followers.size()),
                  .name = name,
                  .slowest = {}};
  if (stream.is_dead_letters && tables.rules.keeps_dead_letters)
    item.keep.when_full = WhenFull::kRefuse;
  if (stream.keep.is_queue) item.waiting = stream.last + 1 - stream.next + stream.returned.size();
  if (stream.is_scheduled) {
    for (auto at = groups.map().lower_bound(std::pair{stream.id, Bytes()});
         at != groups.map().end() && at->first.first == stream.id; ++at) {
      item.in_work += at->second.pending;
      tables.work.add(1);
    }
    item.waiting = stream.entries() - item.in_work;
  }
  if (const auto slowest = stream.slowest(); slowest != stream.followers.end()) {
    item.slowest = slowest->first.bytes();
    item.waiting = stream.last + 1 - std::clamp(slowest->second, stream.first, stream.last + 1);
  }
  return item;
}

Answer list_streams(const State& state, const Request& request, AnswerWriter& out) {
  const Streams::Map& map = state.streams.map();
  for (auto at = map.lower_bound(request.key); at != map.end(); ++at) {
    const Bytes name = at->first.bytes();
    if (!request.end.empty() && compare_bytes(name, request.end) >= 0) break;
    if (request.has(kOfAgents) && !at->second.is_of_agents() &&
        at->second.index.subjects.size() > 0)
      continue;
    if (out.items() == bounded(request.limit) || state.work().is_spent()) return {.more = true};
    if (!out.add(item_of(name, at->second, state.streams.tables(), state.clock))) return cut(out);
  }
  return {};
}

// A position that lies ahead is from a member that has applied more, or from another history.
Result await_streams(const State& state, const StreamChanges& changes, const Request& request,
                     AnswerWriter& out) {
  const Index from{request.position.value}, future = next(state.applied);
  const auto add = [&](Bytes name) {
    const Stream* const stream = state.streams.find(name);
    return out.add(stream == nullptr ? StreamItem{.name = name}
                                     : item_of(name, *stream, state.streams.tables(), state.clock));
  };
  const bool is_whole =
      changes.reaches(from) && from <= future && changes.for_each(request, state.work(), add);
  return {.answer = {.status = is_whole ? Status::kOk : Status::kCompacted},
          .next = {future.value}};
}

Result list_queues(const State& state, const Request& request, AnswerWriter& out) {
  const Streams::Map& map = state.streams.map();
  for (auto at = map.lower_bound(request.key); at != map.end(); ++at) {
    const auto& [name, queue] = *at;
    if (!request.end.empty() && compare_bytes(name.bytes(), request.end) >= 0) break;
    if (out.items() == bounded(request.limit)) return {.answer = {.more = true}};
    const std::uint64_t delayed = state.streams.tables().jobs.delayed(queue.id);
    if (!out.add(QueueItem{queue.rules, delayed, queue.deleted_entries, name.bytes()}))
      return {.answer = cut(out)};
  }
  return {};
}

Answer list_services(const State& state, const Request& request, AnswerWriter& out) {
  const Streams::Map& map = state.streams.map();
  for (auto at = map.lower_bound(request.key); at != map.end(); ++at) {
    const auto& [name, stream] = *at;
    if (!text_in(name.bytes()).starts_with(kServicePrefix) ||
        (!request.end.empty() && compare_bytes(name.bytes(), request.end) >= 0)) {
      break;
    }
    if (!stream.service) continue;
    const ServiceItem item{.name = std::string(text_in(name.bytes())),
                           .id = stream.id,
                           .first = stream.first,
                           .last = stream.last,
                           .bytes = stream.bytes,
                           .clients = static_cast<std::uint32_t>(stream.service->clients.size()),
                           .status = stream.service->status};
    if (!out.add(item)) return cut(out);
  }
  return {};
}

// A queue with unindexed jobs may still have one whose id it does not find.
Answer await_ends(const State& state, const Request& request, AnswerWriter& out) {
  const Streams& streams = state.streams;
  const Stream* const queue = streams.find(request.key);
  const Stream* const results =
      streams.find(bytes_in(std::string(kEndedPrefix).append(text_in(request.key.subspan(2)))));
  bool has_room = true;
  for_each_item<PositionItem>(request.value, [&](const PositionItem& id) {
    state.work().add(kLookupWork);
    const bool has_ended =
        queue == nullptr ||
        (streams.position_of_job(*queue, id.position) == 0 &&
         (queue->unindexed_until < queue->first ||
          (results != nullptr && streams.position_of_job(*results, id.position) != 0)));
    return has_room = !has_ended || out.add(id);
  });
  return has_room ? Answer{} : cut(out);
}

Answer list_losses(const Streams& streams, const Request& request, AnswerWriter& out) {
  if (streams.lost_entries() == 0) return {};
  streams.tables().work.add(streams.map().size());
  for (auto at = streams.map().lower_bound(request.key); at != streams.map().end(); ++at) {
    const LogItem item{LogPosition{at->second.lost_entries}, at->first.bytes()};
    if (at->second.lost_entries > 0 && !out.add(item)) return cut(out);
  }
  return {};
}

Result answer_to(const State& state, const Request& request, AnswerWriter& out) {
  if (is_query(request.kind) && is_of_index(request.kind)) {
    Result result;
    result.answer = query_index(state, request, out, result.next);
    return result;
  }
  switch (request.kind) {
    case Kind::kGet:
      return {.answer = get(state.registry, request, out)};
    case Kind::kWatch:
      return watch(state, request, out);
    case Kind::kReadLog:
      return read_log(state, request, out);
    case Kind::kLeaseLeft:
      return {.answer = lease_left(state, request)};
    case Kind::kListLeases:
      return {.answer = list_leases(state, request, out)};
    case Kind::kListSessions:
      return {.answer = list<ClientId>(state, state.sessions.map(), request, out,
                                       [](HoldItem&, const Session&) {})};
    case Kind::kReadStream:
      return read_stream(state.streams, request);
    case Kind::kAwaitJobs:
    case Kind::kAwaitWork:
      return {.answer = await_jobs(state, request), .next = {.skip = state.level.value}};
    case Kind::kAwaitRevocation:
      return await_revocation(state, request);
    case Kind::kReadJob:
      return read_job(state, request);
    case Kind::kListJobs:
      return {.answer = list_jobs(state, request, out)};
    case Kind::kListStreams:
      return {.answer = list_streams(state, request, out),
              .next = {state.cluster.described.count(), state.level.value}};
    case Kind::kListQueues:
      return list_queues(state, request, out);
    case Kind::kListServices:
      return {.answer = list_services(state, request, out)};
    case Kind::kAwaitEnds:
      return {.answer = await_ends(state, request, out)};
    case Kind::kListLosses:
      return {.answer = list_losses(state.streams, request, out)};
    default:
      return {.answer = {.status = Status::kBadRequest}};
  }
}

}  // namespace

std::size_t Machine::query(Bytes request, std::span<std::byte> to) {
  state_->work().begin(kStepWork);
  const std::size_t bytes = answer_query(request, to);
  state_->work().add(2 * kRowWork + bytes / 32);
  return bytes;
}

std::size_t Machine::answer_query(Bytes bytes, std::span<std::byte> to) {
  AnswerWriter out(to);
  Request request;
  Result result;
  result.answer.status = decode(bytes, known_, request);  // a query changes nothing
  if (result.answer.status == Status::kOk) {
    if (request.kind == Kind::kReadAll) return readings_.answer(*state_, request, to);
    if (request.kind == Kind::kRange)
      return out.finish(request.kind, list_keys(*state_, request, out));
    result = request.kind == Kind::kAwaitStreams
                 ? await_streams(*state_, stream_changes_, request, out)
                 : answer_to(*state_, request, out);
  }
  result.answer.revision = revision();
  return out.finish(request.kind, result.answer, result.next);
}

}  // namespace ringroad::machine
