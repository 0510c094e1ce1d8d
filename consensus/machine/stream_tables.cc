#include "consensus/machine/stream_tables.h"

#include <algorithm>
#include <iterator>

#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

using Phase = JobRecord::Phase;

constexpr Nanos kNotDated{-1};
constexpr int kReadyJobsTried = 32;

// No more than an entry of the index, so that deleting one never takes memory.
constexpr std::uint64_t kRangeBytes = 32;
constexpr std::uint64_t kIdRunBytes = 112;

std::uint64_t memory_of(const JobRecord& job) { return 128 + blob_bytes(job.error.size()); }
std::uint64_t memory_of(const IdempotencyKeys::Key& key) {
  return 144 + blob_bytes(key.second.size());
}
std::uint64_t memory_of(const Task& task) {
  return Tasks::kRowBytes + blob_bytes(task.text.size()) + blob_bytes(task.name.size());
}

bool is_set_aside(const JobRecord& job) { return job.is_spent || job.phase == Phase::kInGroup; }

Nanos timer_of(const JobRecord& record) {
  return record.phase == Phase::kUndated ? kNotDated : record.due;
}

// The stream's last row whose first id is not above `id`; else the end.
template <typename Map>
auto run_before(Map& map, StreamId stream, std::uint64_t id) {
  auto at = map.lower_bound(EntryKey{stream, id});
  if (at != map.end() && at->first == EntryKey{stream, id}) return at;
  if (at == map.begin()) return map.end();
  --at;
  return at->first.first == stream ? at : map.end();
}

}  // namespace

// ---- deleted entries ----

PositionRange DeletedRanges::from(StreamId stream, std::uint64_t position) const {
  const auto at = map_.lower_bound(Key{stream, position});
  if (at == map_.end() || at->first.first != stream) return {kEndOfStream, kEndOfStream};
  return {at->second, at->first.second};
}

PositionRange DeletedRanges::absorb(StreamId stream, PositionRange range) {
  for (auto at = map_.lower_bound(Key{stream, range.first - 1});
       at != map_.end() && at->first.first == stream && at->second <= range.last + 1;
       at = map_.erase(at)) {
    range = {std::min(range.first, at->second), std::max(range.last, at->first.second)};
    count_row(-1, stream, kRangeBytes);
  }
  return range;
}

// ---- jobs ----

void JobRecords::add(const Key& key, Value record) {
  if (error_bytes_ + record.error.size() > kErrorBytesMax) record.error = {};
  error_bytes_ += record.error.size();
  record.is_spent = record.is_spent && record.phase == Phase::kReady;
  if (record.is_spent) spent_.insert(key);
  if (record.phase < Phase::kReady) ++delayed_[key.first];
  if (is_set_aside(record)) ++set_aside_[key.first];
  if (record.attempts + record.passes > 0) ++returned_[key.first];
  count_row(1, key.first, memory_of(record), StateTable::kDelayedJobs, 1);
  if (record.phase < Phase::kReady) timers_.insert({timer_of(record), key});
  if (record.phase == Phase::kReady) ready_.insert({key.first, record.due, key.second});
  map_.insert(map_.lower_bound(key), key, std::move(record));
}

void JobRecords::erase(Map::Iterator at) {
  const auto& [key, record] = *at;
  error_bytes_ -= record.error.size();
  if (record.is_spent) spent_.erase(key);
  if (record.phase < Phase::kReady && --delayed_[key.first] == 0) delayed_.erase(key.first);
  if (is_set_aside(record) && --set_aside_[key.first] == 0) set_aside_.erase(key.first);
  if (record.attempts + record.passes > 0 && --returned_[key.first] == 0)
    returned_.erase(key.first);
  count_row(-1, key.first, memory_of(record), StateTable::kDelayedJobs, 1);
  if (record.phase < Phase::kReady) timers_.erase({timer_of(record), key});
  if (record.phase == Phase::kReady) ready_.erase({key.first, record.due, key.second});
  map_.erase(at);
}

std::uint64_t JobRecords::returned(StreamId queue) const {
  const auto at = returned_.find(queue);
  return at == returned_.end() ? 0 : at->second;
}

std::uint64_t JobRecords::delayed(StreamId queue) const {
  const auto at = delayed_.find(queue);
  return at == delayed_.end() ? 0 : at->second;
}

std::uint64_t JobRecords::set_aside(StreamId queue) const {
  const auto at = set_aside_.find(queue);
  return at == set_aside_.end() ? 0 : at->second;
}

std::optional<JobRecord> JobRecords::take(const Key& key) {
  const auto at = map_.find(key);
  if (at == map_.end()) return std::nullopt;
  JobRecord record = at->second;
  erase(at);
  return record;
}

std::uint64_t JobRecords::next_recorded(const Key& from) const {
  const auto at = map_.lower_bound(from);
  return at == map_.end() || at->first.first != from.first ? kEndOfStream : at->first.second;
}

std::uint64_t JobRecords::next_unrecorded(Key from, std::uint64_t records_max) const {
  for (auto at = map_.lower_bound(from); records_max > 0 && at != map_.end() && at->first == from;
       ++at, --records_max) {
    ++from.second;
  }
  return from.second;
}

void JobRecords::for_each_ready(StreamId queue,
                                absl::FunctionRef<bool(std::uint64_t)> visit) const {
  for (auto at = ready_.lower_bound({queue, Nanos{}, 0}); at != ready_.end(); ++at) {
    const auto& [stream, since, position] = *at;
    if (stream != queue || !visit(position)) return;
    work_->add(kLookupWork);
  }
}

std::uint64_t JobRecords::find_ready(StreamId queue,
                                     absl::FunctionRef<bool(const JobRecord&)> fits) const {
  std::uint64_t found = 0;
  int tried = 0;
  for_each_ready(queue, [&](std::uint64_t position) {
    if (fits(*find({queue, position}))) found = position;
    return found == 0 && ++tried < kReadyJobsTried;
  });
  return found;
}

void JobRecords::on_clock(Nanos now, absl::FunctionRef<void(StreamId)> on_ready) {
  for (std::uint32_t i = 0; i < kRowsPerReading && needs_clock(); ++i) {
    const auto [time, key] = *timers_.begin();
    if (time > now || !work_->allows_more()) return;
    JobRecord record = take(key).value_or(JobRecord{});
    if (time == kNotDated) record.due = now + record.due;
    record.phase = record.due <= now ? Phase::kReady : Phase::kDelayed;
    if (record.phase == Phase::kReady) on_ready(key.first);
    add(key, std::move(record));
  }
}

// ---- ids ----

void JobIds::add(const Key& key, Value positions) {
  count_row(1, key.first, kIdRunBytes, StateTable::kJobIds, 1);
  by_position_[{key.first, positions.first}] = key.second;
  map_.insert(map_.lower_bound(key), key, positions);
}

void JobIds::erase(Map::Iterator at) {
  count_row(-1, at->first.first, kIdRunBytes, StateTable::kJobIds, 1);
  by_position_.erase({at->first.first, at->second.first});
  map_.erase(at);
}

std::uint64_t JobIds::position_of(StreamId stream, std::uint64_t id) const {
  const auto run = run_before(map_, stream, id);
  if (run == map_.end() || id - run->first.second >= run->second.count()) return 0;
  return run->second.first + (id - run->first.second);
}

bool JobIds::enter(StreamId stream, std::uint64_t id, std::uint64_t position, bool is_admitted) {
  if (const auto run = run_before(map_, stream, id); run != map_.end()) {
    const std::uint64_t offset = id - run->first.second;
    if (offset < run->second.count()) return false;
    if (offset == run->second.count() && position == run->second.last + 1) {
      ++map_.change(run).last;
      return true;
    }
  }
  if (!is_admitted && !shares_->admits_row(stream.value, StateTable::kJobIds)) return false;
  add({stream, id}, {position, position});
  return true;
}

void JobIds::forget(StreamId stream, std::uint64_t id) {
  const std::uint64_t position = position_of(stream, id);
  const auto run = run_before(map_, stream, id);
  const auto [key, positions] = *run;
  erase(run);
  if (positions.first < position) add(key, {positions.first, position - 1});
  if (position < positions.last && id < UINT64_MAX)
    add({stream, id + 1}, {position + 1, positions.last});
}

bool JobIds::erase_within(StreamId stream, PositionRange range, bool may_stop) {
  for (;;) {
    const auto next = by_position_.lower_bound({stream, range.first});
    if (next == by_position_.end() || next->first > Key{stream, range.last}) return true;
    const auto run = map_.find(Key{stream, next->second});
    if (run->second.last > range.last) return true;
    if (may_stop && !work_->allows_more()) return false;
    erase(run);
  }
}

// ---- idempotency keys ----

void IdempotencyKeys::add(const Key& key, Value record) {
  count_row(1, key.first, memory_of(key), StateTable::kMessageIdBytes,
            kRowBytes + key.second.size());
  by_expiry_[{record.expires_at, {key.first, record.position}}] = key.second;
  if (record.id != 0) expiry_of_job_[{key.first, record.position}] = record.expires_at;
  map_.insert(map_.lower_bound(key), key, record);
}

void IdempotencyKeys::erase(Map::Iterator at) {
  const auto& [key, record] = *at;
  count_row(-1, key.first, memory_of(key), StateTable::kMessageIdBytes,
            kRowBytes + key.second.size());
  by_expiry_.erase({record.expires_at, {key.first, record.position}});
  if (record.id != 0) expiry_of_job_.erase({key.first, record.position});
  map_.erase(at);
}

void IdempotencyKeys::forget_job(const EntryKey& job, bool keeps_resubmitted) {
  const auto expiry = expiry_of_job_.find(job);
  if (expiry == expiry_of_job_.end()) return;
  const auto name = by_expiry_.find({expiry->second, job});
  if (name == by_expiry_.end() ||
      (keeps_resubmitted && text_in(name->second.bytes()).starts_with(kResubmitKeys))) {
    return;
  }
  erase(map_.find(Key{job.first, name->second}));
}

void IdempotencyKeys::on_clock(Nanos now) {
  for (std::uint32_t i = 0; i < kRowsPerReading && !by_expiry_.empty(); ++i) {
    const auto& [when, name] = *by_expiry_.begin();
    if (when.first > now || !work_->allows_more()) return;
    work_->add(kRowWork);
    erase(map_.find(Key{when.second.first, name}));
  }
}

// ---- tasks ----

std::optional<Tasks::Key> Tasks::next_from(Key key) const {
  for (auto at = map_.lower_bound(key); at != map_.end(); at = map_.lower_bound(key)) {
    work_->add(kLookupWork);
    if (at->first.second.kind != TaskKind::kImportKey) return at->first;
    key = {at->first.first, {static_cast<TaskKind>(kTaskKinds)}};
  }
  return std::nullopt;
}

void Tasks::add(const Key& key, Value task) {
  remove(key);
  count_row(1, key.first, memory_of(task));
  map_.insert(map_.lower_bound(key), key, std::move(task));
}

void Tasks::remove(const Key& key) {
  if (const auto at = map_.find(key); at != map_.end()) erase(at);
}

void Tasks::erase(Map::Iterator at) {
  count_row(-1, at->first.first, memory_of(at->second));
  map_.erase(at);
}

// ---- all tables ----

StreamTables::StreamTables() {
  for_each_table(*this, [this](std::uint8_t, auto& table) { table.count_in(shares, work); });
}

std::uint64_t StreamTables::rows() const {
  std::uint64_t rows = 0;
  for_each_table(*this, [&](std::uint8_t, const auto& table) { rows += table.map().size(); });
  return rows;
}

bool StreamTables::has_rows(StreamId stream) const {
  bool has_any = false;
  for_each_table(*this, [&]<typename Table>(std::uint8_t, const Table& table) {
    if (std::same_as<Table, Tasks> || std::same_as<Table, Subscriptions>) return;
    const auto at = table.map().lower_bound(typename Table::Key{stream, {}});
    has_any |= at != table.map().end() && at->first.first == stream;
  });
  return has_any;
}

std::uint32_t StreamTables::erase_some(StreamId stream, std::uint32_t rows_max) {
  std::uint32_t erased = 0;
  for_each_table(*this, [&]<typename Table>(std::uint8_t, Table& table) {
    if (std::same_as<Table, Tasks> || std::same_as<Table, Subscriptions>) return;
    for (; erased < rows_max; erased += Table::kRowCost) {
      const auto at = table.map().lower_bound(typename Table::Key{stream, {}});
      if (at == table.map().end() || at->first.first != stream) return;
      if (!work.allows_more()) {
        erased = rows_max;
        return;
      }
      work.add(kLookupWork);
      table.erase(at);
    }
  });
  return std::min(erased, rows_max);
}

void DeletedRanges::add(const Key& key, Value first) {
  count_row(1, key.first, kRangeBytes);
  map_.insert(map_.lower_bound(key), key, first);
}

void DeletedRanges::erase(Map::Iterator at) {
  count_row(-1, at->first.first, kRangeBytes);
  map_.erase(at);
}

void IdempotencyKeys::add_unless_taken(const Key& key, Value record) {
  if (!by_expiry_.contains({record.expires_at, {key.first, record.position}})) add(key, record);
}

const GroupRecord* GroupRecords::named(StreamId stream, Bytes name) const {
  const auto at = map_.find(std::pair{stream, name});
  return at == map_.end() ? nullptr : &at->second;
}

GroupRecords::Map::Iterator GroupRecords::with_id(std::uint64_t id) {
  const auto key = keys_.find(id);
  return key == keys_.end() ? map_.end() : map_.find(key->second);
}

GroupRecords::Map::Iterator GroupRecords::first_idle(Nanos now) {
  const bool is_due = needs_clock() && by_expiry_.begin()->first <= now;
  return is_due ? with_id(by_expiry_.begin()->second) : map_.end();
}

void GroupRecords::renew(GroupRecord& group, Nanos now) {
  const Nanos idle_max = group.rules.idle_max;
  const Nanos time = idle_max == Nanos{} ? kNever : now + idle_max + kClockStep;
  if (time == group.expires_at) return;
  by_expiry_.erase({std::exchange(group.expires_at, time), group.id});
  by_expiry_.insert({time, group.id});
}

void GroupRecords::count(std::int64_t sign, const Key& key, const GroupRecord& group) {
  std::uint64_t bytes = 448;
  for (const Blob* blob : {&key.second, &group.filter, &group.timeouts, &group.record_key})
    bytes += blob_bytes(blob->size());
  count_row(sign, key.first, 0, StateTable::kConsumerBytes, bytes);
}

void GroupRecords::add(const Key& key, Value group) {
  count(1, key, group);
  keys_[group.id] = key;
  by_expiry_.insert({group.expires_at, group.id});
  map_.insert(map_.lower_bound(key), key, std::move(group));
}

void GroupRecords::erase(Map::Iterator at) {
  count(-1, at->first, at->second);
  keys_.erase(at->second.id);
  by_expiry_.erase({at->second.expires_at, at->second.id});
  map_.erase(at);
}

std::uint64_t PendingRecords::first_from(const Key& key) const {
  const auto at = map_.lower_bound(key);
  return at == map_.end() ? 0 : position_in(key, at->first);
}

std::uint64_t PendingRecords::first_ready_from(const Key& key) const {
  const auto at = by_time_.lower_bound({Nanos{}, key});
  return at == by_time_.end() || at->first != Nanos{} ? 0 : position_in(key, at->second);
}

std::uint64_t PendingRecords::first_waiting_from(const Key& key) const {
  std::uint64_t passed = 0;
  auto at = map_.lower_bound(key);
  for (; at != map_.end() && position_in(key, at->first) != 0 && at->second.due == Nanos{}; ++at)
    ++passed;
  work_->add(passed / 4);
  return at == map_.end() ? 0 : position_in(key, at->first);
}

std::optional<PendingRecords::Key> PendingRecords::first_due(Nanos now) const {
  const auto at = by_time_.lower_bound({Nanos{1}, {}});
  return at == by_time_.end() || at->first > now ? std::nullopt : std::optional(at->second);
}

void PendingRecords::add(const Key& key, Value row) {
  count_row(1, key.first, 0, StateTable::kUnacknowledged, 1);
  by_time_.insert({row.due, key});
  map_.insert(map_.lower_bound(key), key, row);
}

void PendingRecords::erase(Map::Iterator at) {
  count_row(-1, at->first.first, 0, StateTable::kUnacknowledged, 1);
  by_time_.erase({at->second.due, at->first});
  map_.erase(at);
}

}  // namespace ringroad::machine
