#include "consensus/machine/registry.h"

#include "consensus/machine/record_keys.h"
#include "consensus/machine/stream_names.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

KeyTable::KeyTable(Shares& shares) : shares_(shares) {
  map_.weigh_with([](const Blob& key, const KeyRecord& record) {
    return memory_bytes(key.size(), record.value.size());
  });
}

void KeyTable::count(const Blob& key, std::size_t value_bytes, std::int64_t sign) {
  const HolderId holder = key_holder(key.bytes());
  shares_.add(holder, StateTable::kKeys, sign);
  shares_.add(holder, StateTable::kKeyBytes, times(sign, stored_bytes(key.size(), value_bytes)));
  shares_.add(holder, memory_table_of(key.bytes()),
              times(sign, memory_bytes(key.size(), value_bytes)));
  if (sign > 0) shares_.set_key(holder, key);
}

KeyTable::Place KeyTable::put(Place place, bool exists, Bytes key, KeyRecord record) {
  if (!exists) {
    place = map_.insert(place, Blob(key), std::move(record));
    count(place->first, place->second.value.size(), 1);
    return place;
  }
  KeyRecord& old = map_.change(place);
  if (old.value.size() != record.value.size()) {
    count(place->first, record.value.size(), 1);
    count(place->first, old.value.size(), -1);
  }
  old = std::move(record);
  return place;
}

KeyTable::Place KeyTable::erase(Place place) {
  count(place->first, place->second.value.size(), -1);
  return map_.erase(place);
}

Registry::Registry(const Limits& limits, Shares& shares, Work& work)
    : limits_(&limits), shares_(shares), work_(work), keys_(shares), leases_(shares) {
  keys_.map().count_work_in(work);
  leases_.map().count_work_in(work);
}

bool Registry::has_memory_for(Bytes key, std::size_t value_bytes) const {
  const StateTable table = memory_table_of(key);
  const std::uint64_t limit = shares_.limit(table);
  if (shares_.used(table) < limit) return true;
  // Each write of a bucket's key also adds an entry to the index.
  const bool may_replace =
      !text_in(key).starts_with(kBucketKeys) || shares_.used(table) < limit + limit / 16;
  const KeyRecord* const old = keys_.find(key);
  if (may_replace && old != nullptr && blob_bytes(value_bytes) <= blob_bytes(old->value.size()))
    return true;
  const HolderId holder = key_holder(key);
  return (text_in(key).starts_with(kSystemKeys) &&
          shares_.used_by(holder, table) < shares_.bytes_of_part(kSystemKeysPart)) ||
         shares_.admits(holder, table);
}

void Registry::limit_history(std::uint64_t memory_bytes_before) {
  constexpr std::uint64_t kShrinkBytes = 4096;
  history_.shrink_to(std::max(shares_.bytes_of_part(kEventsPart),
                              memory_bytes_before - std::min(memory_bytes_before, kShrinkBytes)));
}

void Registry::discard_some() {
  while (keys_.map().size() > 0 && work_.allows_more()) {
    const KeyTable::Place first = keys_.place_of({});
    if (first->second.lease != kNoLease) leases_.detach(first->second.lease, first->first);
    keys_.erase(first);
  }
  for (; !history_.events().empty() && work_.allows_more(); work_.add(kLookupWork))
    history_.events().pop_front();
}

Answer Registry::put(const Request& request) {
  KeyTable::Place place = keys_.place_of(request.key);
  return store(place, request.key, request.value, request.lease);
}

Answer Registry::put_next(const Request& request, KeyTable::Place& previous) {
  previous = keys_.place_of(request.key, previous);
  return store(previous, request.key, request.value, request.lease);
}

Answer Registry::compare_and_swap(const Request& request) {
  KeyTable::Place place = keys_.place_of(request.key);
  const bool exists = keys_.is_at(place, request.key);
  bool holds = false;
  if (request.has(kIfAbsent)) {
    holds = !exists;
  } else if (exists) {
    const KeyRecord& record = place->second;
    holds = request.has(kIfRevision) ? record.modified == request.revision
                                     : same_bytes(record.value.bytes(), request.expected);
  }
  if (!holds) {
    return {.status = Status::kCompareFailed, .value = exists ? place->second.modified.value : 0};
  }
  if (!request.has(kThenDelete)) return store(place, request.key, request.value, request.lease);
  revision_ = next(revision_);
  erase_at(place, EventType::kDelete);
  history_.trim(*limits_);
  return {.count = 1};
}

Answer Registry::store(KeyTable::Place& place, Bytes key, Bytes value, LeaseId lease) {
  struct {
    Revision created;
    std::uint64_t version = 0;
    LeaseId lease;
  } old;
  const bool exists = keys_.is_at(place, key);
  if (exists) {
    old = {place->second.created, place->second.version, place->second.lease};
    // Its size is needed below, and seldom in the cache. The new value is copied meanwhile.
    place->second.value.prefetch();
  }
  const Blob stored_value(value);
  if (lease != kNoLease && lease != old.lease) {
    const Lease* found = leases_.find(lease);
    if (found == nullptr) return {.status = Status::kLeaseUnknown};
    if (found->keys >= limits_->lease_keys_max) return {.status = Status::kNoRoom};
  }
  if (!keys_.has_room(place, exists, key, value.size(), *limits_))
    return {.status = Status::kNoRoom};
  revision_ = next(revision_);
  if (exists) versions_.on_change(place->first, place->second, revision_);
  const Revision created = exists ? old.created : revision_;
  const std::uint64_t version = old.version + 1;
  place = keys_.put(place, exists, key, {stored_value, created, revision_, version, lease});
  const Blob& stored_key = place->first;
  if (old.lease != lease) {
    if (old.lease != kNoLease) leases_.detach(old.lease, stored_key);
    if (lease != kNoLease) leases_.attach(lease, stored_key);
  }
  history_.append({.key = stored_key,
                   .value = stored_value,
                   .created = created,
                   .revision = revision_,
                   .version = version,
                   .lease = lease});
  history_.trim(*limits_);
  return {.value = version};
}

Answer Registry::erase(const Request& request, bool spares_record_keys) {
  KeyTable::Place place = keys_.place_of(request.key);
  const KeyTable::Place end = keys_.map().end();
  if (!request.has(kOfRange)) {
    if (!keys_.is_at(place, request.key)) return {.status = Status::kNotFound};
    revision_ = next(revision_);
    erase_at(place, EventType::kDelete);
    history_.trim(*limits_);
    return {.count = 1};
  }
  const auto is_inside = [&request](const Blob& key) {
    return request.end.empty() || compare_bytes(key.bytes(), request.end) < 0;
  };
  const bool spares = spares_record_keys && spans_record(request);
  const auto skip_record = [&](KeyTable::Place at) {
    const bool skips = spares && at != keys_.map().end() && is_record_key(at->first.bytes());
    return skips ? keys_.place_of(bytes_in(kRecordKeysEnd)) : at;
  };
  place = skip_record(place);
  if (place == end || !is_inside(place->first)) return {};
  const std::uint32_t limit =
      request.limit == 0 ? kDeletesMax : std::min(request.limit, kDeletesMax);
  Answer answer;
  revision_ = next(revision_);
  while (place != keys_.map().end() && is_inside(place->first)) {
    if (answer.count == limit) {
      answer.more = true;
      break;
    }
    place = skip_record(erase_at(place, EventType::kDelete));
    ++answer.count;
  }
  history_.trim(*limits_);
  return answer;
}

KeyTable::Place Registry::erase_at(KeyTable::Place place, EventType why) {
  const Blob key = place->first;
  const KeyRecord& record = place->second;
  const LeaseId lease = record.lease;
  if (lease != kNoLease) leases_.detach(lease, key);
  versions_.on_change(key, record, revision_);
  history_.append_deletion(
      {.type = why, .key = key, .revision = revision_, .lease = lease},
      {.value = record.value, .created = record.created, .version = record.version},
      std::min(kDeletedBytesMax, shares_.bytes_of_part(kDeletedValuesPart)));
  return keys_.erase(place);
}

Answer Registry::grant(LeaseId id, Nanos time_to_live) {
  if (leases_.is_full(limits_->leases_max)) return {.status = Status::kNoRoom};
  leases_.add(id, {.time_to_live = time_to_live});
  return {.value = id.value};
}

Answer Registry::keep(LeaseId id) {
  const Lease* lease = leases_.renew(id);
  if (lease == nullptr) return {.status = Status::kLeaseUnknown};
  return {.value = static_cast<std::uint64_t>(lease->time_to_live.count)};
}

Answer Registry::revoke(LeaseId id) {
  const Lease* lease = leases_.find(id);
  if (lease == nullptr) return {.status = Status::kLeaseUnknown};
  const auto count = static_cast<std::uint32_t>(lease->keys);
  end_lease(id, EventType::kDelete);
  return {.count = count};
}

void Registry::end_lease(LeaseId id, EventType why) {
  if (leases_.first_key(id) != nullptr) revision_ = next(revision_);
  while (const Blob* key = leases_.first_key(id)) erase_at(keys_.place_of(key->bytes()), why);
  leases_.remove_empty(id);
  history_.trim(*limits_);
}

// Whether the lease outlasts a restart of its node. Before level 8, all but those of services do.
bool Registry::may_be_held(LeaseId id, const Rules& rules) const {
  if (rules.holds_only_agents) return leases_.key_under(id, kAgentNames) != nullptr;
  const Blob* const key = leases_.first_key(id);
  return key == nullptr || !text_in(key->bytes()).starts_with(kServiceKeys);
}

std::uint64_t Registry::end_roles(LeaseId id) {
  std::uint64_t deleted = 0;
  while (const Blob* key = leases_.key_under(id, kAgentLeaders)) {
    if (deleted++ == 0) revision_ = next(revision_);
    erase_at(keys_.place_of(key->bytes()), EventType::kExpire);
  }
  history_.trim(*limits_);
  return deleted;
}

void Registry::on_clock(Nanos now, const Rules& rules) {
  leases_.on_clock(now);
  std::uint64_t deleted = 0;
  for (std::uint32_t i = 0; i < kExpirationsMax && leases_.any_due(now); ++i) {
    const LeaseId id = leases_.first_due();
    if (!may_be_held(id, rules) || !leases_.extend_first_due(now, absences())) {
      deleted += leases_.find(id)->keys;
      end_lease(id, EventType::kExpire);
    } else if (rules.holds_only_agents) {
      deleted += end_roles(id);
    }
    if (deleted >= kDeletesMax) return;
  }
}

void Registry::jump_to(Revision revision) {
  RR_CHECK(revision > revision_);
  revision_ = revision;
  history_.forget_up_to(revision);
}

void Leases::remove_empty(LeaseId id) {
  RR_CHECK(change(id).keys == 0);
  Deadlines::remove(id);
}

void Leases::attach(LeaseId id, const Blob& key) {
  RR_CHECK(attached_.insert({id, key}).second);
  ++change(id).keys;
}

void Leases::detach(LeaseId id, const Blob& key) {
  RR_CHECK(attached_.erase(Attached{id, key}) == 1);
  --change(id).keys;
}

const Blob* Leases::first_key(LeaseId id, const Blob& from) const {
  const auto at = attached_.lower_bound(Attached{id, from});
  return at == attached_.end() || at->first != id ? nullptr : &at->second;
}

const Blob* Leases::key_under(LeaseId id, std::string_view prefix) const {
  const Blob* const key = first_key(id, Blob(bytes_in(prefix)));
  return key != nullptr && text_in(key->bytes()).starts_with(prefix) ? key : nullptr;
}

bool Leases::is_restarting(LeaseId id, Nanos uptime) const {
  constexpr Nanos kGraceMax = seconds(5);
  const Lease* const lease = absences.nodes.empty() ? nullptr : find(id);
  return lease != nullptr && uptime < absences.protects_until(lease->time_to_live, kGraceMax);
}

Lease& Leases::change(LeaseId id) {
  const auto at = map().find(id);
  RR_CHECK(at != map().end());
  return map().change(at);
}

std::size_t Registry::tidy(std::size_t entries_max) {
  return keys_.map().tidy(entries_max) + leases_.map().tidy(entries_max) +
         versions_.tidy(entries_max);
}

}  // namespace ringroad::machine
