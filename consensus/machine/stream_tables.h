// What level 4 knows about single entries. It can be much, so it is no part of a stream's record:
// each table is one map for all streams, and a snapshot writes it row by row.
//
// All tables have the same members for snapshots and for removed streams. Their further indexes
// follow from their maps.
//
// Pure.
#pragma once

#include <optional>
#include <tuple>

#include "consensus/machine/entry_index.h"
#include "consensus/machine/group_tables.h"
#include "consensus/machine/subscriptions.h"
#include "consensus/machine/tasks.h"

namespace ringroad::machine {

// Entries that are deleted though older ones are kept: the last position of each range, with the
// first. Invariant: no two ranges touch.
class DeletedRanges : public StreamTable<EntryKey, std::uint64_t> {
 public:
  // The range that has the position, or else the next one. Without any, both are kEndOfStream.
  PositionRange from(StreamId stream, std::uint64_t position) const;
  bool has(StreamId stream, std::uint64_t at) const { return from(stream, at).first <= at; }
  // Removes the ranges that touch or overlap this one, and returns them joined with it.
  PositionRange absorb(StreamId stream, PositionRange range);

  void add(const Key& key, Value first);
  void erase(Map::Iterator at);
};

// Only a job that was delayed or has come back has one, until it ends.
struct JobRecord {
  enum class Phase : std::uint8_t {
    kUndated,  // `due` is a delay from the next reading of the clock, so that it never ends early
    kDelayed,
    kReady,  // since `due`
    kHeld,
    kInGroup,  // a consumer group has delivered it
  };
  Phase phase = Phase::kReady;
  bool has_crashed = false;  // its last worker died during the attempt
  std::uint8_t passes = 0;   // since its last attempt
  // From level 7 on.
  bool is_spent = false;     // it is ready, has no attempt left, and the leader will bury it
  std::uint8_t excused = 0;  // attempts that it gets in addition, since failing workers had it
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
  // The first position from that one on that has a record.
  std::uint64_t next_recorded(const Key& from) const;
  // Or that has none. It passes `records_max` at most.
  std::uint64_t next_unrecorded(Key from, std::uint64_t records_max) const;
  // Of the jobs that have been ready longest, the first that fits. 0: none.
  std::uint64_t find_ready(StreamId queue, absl::FunctionRef<bool(const JobRecord&)> fits) const;
  // Calls `visit` with the position of each ready job, until it returns false.
  void for_each_ready(StreamId queue, absl::FunctionRef<bool(std::uint64_t)> visit) const;
  // `on_ready` gets the queue of each job whose delay ends.
  void on_clock(Nanos now, absl::FunctionRef<void(StreamId)> on_ready);
  bool needs_clock() const { return !timers_.empty(); }
  // The records of jobs that a worker has given back.
  std::uint64_t returned(StreamId queue) const;
  std::uint64_t delayed(StreamId queue) const;
  // Those that no worker can claim, since they are spent or a consumer group has them.
  std::uint64_t set_aside(StreamId queue) const;
  const absl::btree_set<Key>& spent() const { return spent_; }

  void add(const Key& key, Value record);
  void erase(Map::Iterator at);

 private:
  absl::btree_set<std::pair<Nanos, Key>> timers_;
  absl::btree_set<std::tuple<StreamId, Nanos, std::uint64_t>> ready_;
  std::uint64_t error_bytes_ = 0;
  std::map<StreamId, std::uint64_t> returned_, delayed_, set_aside_;
  absl::btree_set<Key> spent_;
};

// Finds a job by its id. Jobs whose ids and positions both count up share a row, under the first
// id.
class JobIds : public StreamTable<EntryKey, PositionRange> {
 public:
  static constexpr std::uint64_t kRunsMax = 2'000'000;

  // 0: unknown. The entry may be deleted.
  std::uint64_t position_of(StreamId stream, std::uint64_t id) const;
  // False: there is no room, or the id has a position already.
  [[nodiscard]] bool enter(StreamId stream, std::uint64_t id, std::uint64_t position,
                           bool is_admitted = false);
  // Invariant: it has a position.
  void forget(StreamId stream, std::uint64_t id);
  // Removes the rows that lie wholly in the range. False: it `may_stop`, and the work is used up.
  bool erase_within(StreamId stream, PositionRange range, bool may_stop = false);

  void add(const Key& key, Value positions);
  void erase(Map::Iterator at);

 private:
  absl::btree_map<EntryKey, std::uint64_t> by_position_;
};

struct IdempotencyRecord {
  Nanos expires_at;
  std::uint64_t position = 0, id = 0;  // of the entry
};

class IdempotencyKeys : public StreamTable<NameInStream, IdempotencyRecord, NameInStreamLess> {
 public:
  static constexpr std::uint64_t kBytesMax = 256 << 20, kRowBytes = 128;

  void on_clock(Nanos now);
  // For an older entry, which may have another key with the same expiry.
  void add_unless_taken(const Key& key, Value record);
  // Frees the key of that job, if it has one. With `keeps_resubmitted`, not the key that keeps a
  // dead letter from being resubmitted twice.
  void forget_job(const EntryKey& job, bool keeps_resubmitted);

  void add(const Key& key, Value record);
  void erase(Map::Iterator at);

 private:
  absl::btree_map<std::pair<Nanos, EntryKey>, Blob> by_expiry_;
  absl::btree_map<EntryKey, Nanos> expiry_of_job_;  // only entries with an id
};

struct StreamTables {
  StreamTables();

  Rules rules;  // of the state's level
  Shares shares;
  mutable Work work;  // queries count, too
  DeletedRanges deleted;
  JobRecords jobs;
  JobIds ids;
  IdempotencyKeys keys;
  EntryIndex entries;
  Expiries expiries;
  GroupRecords groups;
  PendingRecords pending;
  Tasks tasks;
  Subscriptions subscriptions;
  // From level 7 on (downtime.h): of all outages, and the clock after the latest one.
  Nanos downtime, resumed_at;

  // For the timeouts of workers and consumers, which can do nothing while the cluster is down.
  Nanos uptime(Nanos clock) const { return clock - downtime; }
  std::uint64_t rows() const;
  // These two leave out tasks, which end by themselves.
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
  with(std::uint8_t{5}, tables.entries);
  with(std::uint8_t{6}, tables.expiries);
  with(std::uint8_t{7}, tables.groups);
  with(std::uint8_t{8}, tables.pending);
  with(std::uint8_t{9}, tables.tasks);
  with(std::uint8_t{10}, tables.subscriptions);
}

}  // namespace ringroad::machine
