// The commands of replicated services. Replicas run in programs (consensus/service). The machine
// keeps their log and snapshots, counts their events, and ends clients with their leases.
//
// A snapshot is the pieces of an entry of the log, so it goes when the log is cut behind it.
#include "consensus/machine/retention.h"
#include "consensus/machine/service_votes.h"
#include "consensus/machine/streams.h"

namespace ringroad::machine {

namespace {

using EntryKind = ServiceEntry::Kind;

constexpr Keep kServiceKeep{
    .when_full = WhenFull::kRefuse, .bytes_max = kKeptBytesMax, .age_max = {}};
// It normally goes with its replica.
constexpr Keep kStagedSnapshotKeep{.is_temporary = true,
                                   .when_full = WhenFull::kRefuse,
                                   .bytes_max = kKeptBytesMax,
                                   .age_max = seconds(86'400)};

void cut_by_votes(Stream& stream, Work& work) {
  ServiceStatus& status = stream.service->status;
  work.add(status.replicas.size() * status.replicas.size() * kReplicaChecksMax);
  const std::uint64_t position = count_votes(status);
  if (position < stream.first || position > stream.last) return;
  drop_before(stream, position + 1);
  stream.lost.erase(stream.lost.begin(), stream.lost.lower_bound(stream.first));
}

}  // namespace

Answer Streams::execute_of_service(const Request& request, Index index, Nanos now,
                                   const Leases& leases) {
  const bool joins = request.kind == Kind::kReportReplica && request.after == 0;
  if (request.lease != kNoLease && leases.find(request.lease) == nullptr)
    return {.status = Status::kLeaseUnknown};
  const bool is_new = joins && find(request.key) == nullptr;
  const auto at = is_new ? find_or_make(request.key, kServiceKeep, index) : map_.find(request.key);
  if (at == map_.end()) return {.status = is_new ? Status::kNoRoom : Status::kNotFound};
  if (!is_new &&
      (!at->second.service || (request.after != 0 && request.after != at->second.id.value)))
    return {.status = Status::kNotFound};
  switch (request.kind) {
    case Kind::kSubmit:
      return change(at, [&](Stream& stream) { return submit(stream, request.value, now, leases); });
    case Kind::kReportReplica:
      return change(at, [&](Stream& stream) { return report_replica(stream, request); });
    case Kind::kBeginSnapshot:
      return begin_snapshot(at, request, index, now);
    case Kind::kStoreSnapshot:
      return store_snapshot(at, request, now);
    default:
      return publish_outputs(request, at->second.service->status.events, now);
  }
}

Answer Streams::submit(Stream& stream, Bytes payload, Nanos now, const Leases& leases) {
  ServiceRecord& service = *stream.service;
  const auto entry = item_in<ServiceEntry>(payload);
  if (entry.is_of_client()) {
    if (leases.find(entry.lease) == nullptr) return {.status = Status::kLeaseUnknown};
    const auto at = std::ranges::lower_bound(service.clients, entry.lease);
    if (at == service.clients.end() || *at != entry.lease) {
      if (service.clients.size() == kServiceClientsMax) return {.status = Status::kNoRoom};
      service.clients.insert(at, entry.lease);
    }
  }
  if (Nanos& smoothed = service.status.commit_time; entry.commit_time != Nanos{}) {
    smoothed.count += (entry.commit_time - smoothed).count / (smoothed == Nanos{} ? 1 : 8);
  }
  service.entry_time = entry.time;
  service.entry_clock = now;
  if (!append(stream, payload, 0, now)) return {.status = Status::kNoRoom};
  return {.value = stream.last};
}

// The clock may have been a step behind at the latest entry, so the time is never too late.
void Streams::append_to_service(Stream& stream, ServiceEntry entry, std::uint64_t pieces_bytes,
                                Nanos now) {
  const ServiceRecord& service = *stream.service;
  const Nanos passed = std::max(now - service.entry_clock - kClockStep, Nanos{});
  entry.time = service.entry_time + std::min(passed, kClockMax - Nanos{1} - service.entry_time);
  std::vector<std::byte> bytes;
  append_item(entry, bytes);
  const Blob payload(bytes);
  if (append(stream, payload.bytes(), pieces_bytes, now)) news_.appended.back().owned = payload;
}

Answer Streams::report_replica(Stream& stream, const Request& request) {
  if (!stream.service) stream.service.emplace();
  ServiceStatus& status = stream.service->status;
  ServiceReplica* replica = status.find(request.lease);
  if (replica == nullptr) {
    if (status.replicas.size() == kServiceReplicasMax) return {.status = Status::kNoRoom};
    replica = &status.replicas.emplace_back(ServiceReplica{.lease = request.lease});
  }
  replica->report = item_in<ReplicaReport>(request.value);
  cut_by_votes(stream, tables_.work);
  return {.value = stream.id.value};
}

// Invalidates all iterators.
void Streams::drop_staged_snapshot(Bytes name) {
  std::string staged;
  change(map_.find(name), [&](Stream& stream) {
    stream.service->storer = kNoLease;
    staged.swap(stream.service->staged);
    return Answer{};
  });
  if (const auto at = map_.find(bytes_in(staged)); at != map_.end()) erase(at);
}

Answer Streams::begin_snapshot(Map::Iterator at, const Request& request, Index index, Nanos now) {
  const ServiceRecord& service = *at->second.service;
  if (service.status.find(request.lease) == nullptr) return {.status = Status::kLeaseUnknown};
  if (service.staged == text_in(request.end)) return {};
  if (find(request.end) != nullptr) return {.status = Status::kCompareFailed};
  drop_staged_snapshot(request.key);
  const auto staged = find_or_make(request.end, kStagedSnapshotKeep, index);
  if (staged == map_.end()) return {.status = Status::kNoRoom};
  change(staged, [now](Stream& stream) {
    stream.used_at = now;
    return Answer{};
  });
  return change(map_.find(request.key), [&](Stream& stream) {
    stream.service->storer = request.lease;
    stream.service->staged = text_in(request.end);
    return Answer{};
  });
}

// A replica that loads the snapshot does not publish the events before it.
Answer Streams::store_snapshot(Map::Iterator at, const Request& request, Nanos now) {
  const ServiceRecord& service = *at->second.service;
  auto snapshot = item_in<ServiceSnapshot>(request.value);
  const auto bytes = bytes_staged(request.end);
  if (service.storer != request.lease || service.staged != text_in(request.end) || !bytes ||
      snapshot.position() > at->second.last ||
      snapshot.position() <= service.status.snapshot.position()) {
    return {.status = Status::kCompareFailed};
  }
  if (snapshot.events > service.status.events) return {.status = Status::kStale};
  change(at, [&](Stream& stream) {
    append_to_service(stream, {.kind = EntryKind::kStored}, *bytes, now);
    snapshot.stored_at = stream.last;
    stream.service->status.candidate = snapshot;
    stream.service->storer = kNoLease;
    stream.service->staged.clear();
    return Answer{};
  });
  take_over(request.end, request.key);
  return change(map_.find(request.key), [&](Stream& stream) {
    cut_by_votes(stream, tables_.work);
    return Answer{};
  });
}

// Skips the events that are published already. The answer's value counts all published ones, also
// after a refusal, and `count` those of this request.
Answer Streams::publish_outputs(const Request& request, std::uint64_t published, Nanos now) {
  if (request.position.value > published) return {.status = Status::kStale, .value = published};
  Answer result{.value = published};
  std::uint64_t number = request.position.value;
  for_each_event(request.value, [&](const OutputItem& rest) {
    if (number++ < result.value) return true;
    const auto topic = map_.find(rest.topic);
    const Answer answer =
        topic == map_.end() ? Answer{.status = Status::kNotFound, .more = true}
        : !topic->second.is_of_agents() || topic->second.keep.is_queue
            ? Answer{.status = Status::kCompareFailed}
            : publish(topic, {.kind = Kind::kPublish, .key = rest.topic, .value = rest.entries},
                      now);
    result.status = answer.status;
    result.more = answer.more;
    if (answer.status != Status::kOk) return false;
    result.count += answer.count;
    result.value += answer.count;
    return !answer.more;
  });
  change(map_.find(request.key), [&](Stream& stream) {
    stream.service->status.events = result.value;
    return Answer{};
  });
  return result;
}

void Streams::check_service(Map::Iterator at, Nanos now, const Leases& leases) {
  const ServiceRecord& service = *at->second.service;
  const auto has_ended = [&](LeaseId lease) { return leases.find(lease) == nullptr; };
  tables_.work.add((service.clients.size() + service.status.replicas.size()) * kLookupWork);
  if (std::ranges::none_of(service.clients, has_ended) &&
      std::ranges::none_of(service.status.replicas, has_ended, &ServiceReplica::lease)) {
    return;
  }
  const Blob name = at->first;
  const bool has_lost_storer = service.storer != kNoLease && has_ended(service.storer);
  change(at, [&](Stream& stream) {
    std::erase_if(stream.service->clients, [&](LeaseId lease) {
      if (!has_ended(lease)) return false;
      tables_.work.add(kLookupWork);
      append_to_service(stream, {.kind = EntryKind::kClientEnd, .lease = lease}, 0, now);
      return true;
    });
    std::erase_if(stream.service->status.replicas,
                  [&](const ServiceReplica& one) { return has_ended(one.lease); });
    cut_by_votes(stream, tables_.work);
    return Answer{};
  });
  if (has_lost_storer) drop_staged_snapshot(name.bytes());
}

}  // namespace ringroad::machine
