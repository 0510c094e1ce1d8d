// What level 4 knows about single entries. It can be much, so it is no part of a stream's record:
// each table is one map for all streams, and a snapshot writes it row by row.
//
// All tables have the same members for snapshots and for removed streams. Their further indexes
// follow from their maps.
//
// Pure.
#pragma once

#include <functional>
#include <optional>
#include <tuple>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/job_items.h"
#include "consensus/machine/snapshot_map.h"

namespace ringroad::machine {

// Rows of one table that a reading of the clock wakes, expires or removes.
inline constexpr std::uint32_t kRowsPerReading = 16'384;
inline constexpr std::uint64_t kEndOfStream = ~std::uint64_t{0};

using EntryKey = std::pair<StreamId, std::uint64_t>;

struct PositionRange {
  std::uint64_t first = 0, last = 0;
  std::uint64_t count() const { return last + 1 - first; }
};

template <typename K, typename V, typename Less = std::less<>>
class StreamTable {
 public:
  using Key = K;  // begins with the stream's id
  using Value = V;
  using Map = SnapshotMap<Key, Value, Less>;

  const Map& map() const { return map_; }
  Map& map() { return map_; }
  const Value* find(const Key& key) const {
    const auto at = map_.find(key);
    return at == map_.end() ? nullptr : &at->second;
  }
  bool would_be_last(const Key& key) const {
    return map_.size() == 0 || Less{}(map_.last_key(), key);
  }

 protected:
  Map map_;
};

// Entries that are deleted though older ones are kept: the last position of each range, with the
// first. Invariant: no two ranges touch.
class DeletedRanges : public StreamTable<EntryKey, std::uint64_t> {
 public:
  // The range that has the position, or else the next one. Without any, both are kEndOfStream.
  PositionRange from(StreamId stream, std::uint64_t position) const;
  bool has(StreamId stream, std::uint64_t at) const { return from(stream, at).first <= at; }
  // Removes the ranges that touch or overlap this one, and returns them joined with it.
  PositionRange absorb(StreamId stream, PositionRange range);

  void add(const Key& key, Value first) { map_.insert(map_.lower_bound(key), key, first); }
  void erase(Map::Iterator at) { map_.erase(at); }
};

// Only a job that was delayed or has come back has one, until it ends.
struct JobRecord {
  enum class Phase : std::uint8_t {
    kUndated,  // `due` is a delay from the next reading of the clock, so that it never ends early
    kDelayed,
    kReady,  // since `due`
    kHeld,
  };
  Phase phase = Phase::kReady;
  bool has_crashed = false;  // its last worker died during the attempt
  std::uint8_t passes = 0;   // since its last attempt
  std::uint32_t attempts = 0;
  Nanos due = {};
  LeaseId returned_by = {};  // other workers come first
  Blob error = {};
};

class JobRecords : public StreamTable<EntryKey, JobRecord> {
 public:
  // With so many records the cluster takes no delayed job. With twice as many it starts no new job.
  static constexpr std::uint64_t kDelayedMax = 1'000'000;
  // Beyond it, new errors are left out.
  static constexpr std::uint64_t kErrorBytesMax = 64 << 20;

  // Removes the record, if there is one.
  std::optional<JobRecord> take(const Key& key);
  // The first position from that one on that has a record, or that has none.
  std::uint64_t next_recorded(const Key& from) const;
  std::uint64_t next_unrecorded(Key from) const;
  // Of the jobs that have been ready longest, the first that fits. 0: none.
  std::uint64_t find_ready(StreamId queue, absl::FunctionRef<bool(const JobRecord&)> fits) const;
  // `on_ready` gets the queue of each job whose delay ends.
  void on_clock(Nanos now, absl::FunctionRef<void(StreamId)> on_ready);
  bool needs_clock() const { return !timers_.empty(); }
  bool is_full() const { return map_.size() >= kDelayedMax; }

  void add(const Key& key, Value record);
  void erase(Map::Iterator at);

 private:
  absl::btree_set<std::pair<Nanos, Key>> timers_;
  absl::btree_set<std::tuple<StreamId, Nanos, std::uint64_t>> ready_;
  std::uint64_t error_bytes_ = 0;
};

// Finds a job by its id. Jobs whose ids and positions both count up share a row, under the first
// id.
class JobIds : public StreamTable<EntryKey, PositionRange> {
 public:
  static constexpr std::uint64_t kRunsMax = 2'000'000;

  // 0: unknown. The entry may be deleted.
  std::uint64_t position_of(StreamId stream, std::uint64_t id) const;
  // False: there is no room, or the id has a position already.
  [[nodiscard]] bool enter(StreamId stream, std::uint64_t id, std::uint64_t position);
  // Invariant: it has a position.
  void forget(StreamId stream, std::uint64_t id);
  // Removes the rows that lie wholly in the range.
  void erase_within(StreamId stream, PositionRange range);

  void add(const Key& key, Value positions);
  void erase(Map::Iterator at);

 private:
  absl::btree_map<EntryKey, std::uint64_t> by_position_;
};

struct IdempotencyRecord {
  Nanos expires_at;
  std::uint64_t position = 0, id = 0;  // of the entry
};

struct NameInStreamLess {
  bool operator()(const std::pair<StreamId, Blob>& a, const std::pair<StreamId, Blob>& b) const {
    return a.first != b.first ? a.first < b.first : KeyLess{}(a.second, b.second);
  }
};

class IdempotencyKeys
    : public StreamTable<std::pair<StreamId, Blob>, IdempotencyRecord, NameInStreamLess> {
 public:
  static constexpr std::uint64_t kBytesMax = 256 << 20, kRowBytes = 128;

  bool is_full() const { return bytes_ >= kBytesMax; }
  void on_clock(Nanos now);

  void add(const Key& key, Value record);
  void erase(Map::Iterator at);

 private:
  absl::btree_map<std::pair<Nanos, EntryKey>, Blob> by_expiry_;
  std::uint64_t bytes_ = 0;
};

struct StreamTables {
  DeletedRanges deleted;
  JobRecords jobs;
  JobIds ids;
  IdempotencyKeys keys;

  std::uint64_t rows() const;
  bool has_rows(StreamId stream) const;
  // Removes some rows of the stream. Returns how many: fewer than `rows_max` if none is left.
  std::uint32_t erase_some(StreamId stream, std::uint32_t rows_max);
};

// Calls `with` for each table, with its number in snapshots.
template <Coded<StreamTables> Tables, typename With>
void for_each_table(Tables& tables, With with) {
  with(std::uint8_t{1}, tables.deleted);
  with(std::uint8_t{2}, tables.jobs);
  with(std::uint8_t{3}, tables.ids);
  with(std::uint8_t{4}, tables.keys);
}

}  // namespace ringroad::machine
