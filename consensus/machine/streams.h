// The index of streams: which positions each keeps, which jobs are given out, and how far named
// followers have read. Payloads are no part of the state. A command hands them on (news()), and
// each node keeps them on its disk (consensus/stream).
//
// Files: streams.cc (commands), streams_followers.cc, streams_jobs.cc (jobs, and the rows of level
// 4), streams_results.cc (results and dead letters), streams_index.cc (subjects and groups),
// streams_clock.cc (timers), streams_tasks.cc, streams_services.cc, routes.cc.
#pragma once

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "consensus/machine/leases.h"
#include "consensus/machine/stream.h"

namespace ringroad::machine {

// With more streams than this, an indexed one takes no entry in pieces.
inline constexpr std::uint64_t kStreamsMaxForPieces = kStreamsMax / 10 * 9;

class Entries;

// Of the stream with that entry's pieces. The names of one owner sort by position.
Blob pieces_name(StreamId owner, std::uint64_t position);
// The id by which a stream is placed: its own, or for pieces that of their entry's stream.
StreamId home_of(Bytes name, StreamId own);

class Streams {
 public:
  using Map = SnapshotMap<Blob, Stream, KeyLess>;

  Streams() { map_.count_work_in(tables_.work); }

  // A command about streams, as Request describes it.
  Answer execute(const Request& request, Index index, Nanos now, const Leases& leases);
  // A reading of the clock. Takes jobs back from workers that are late or gone, and drops by age.
  void on_clock(Nanos now, const Leases& leases);
  bool needs_clock() const {
    return !due_.empty() || !removed_.empty() || tables_.jobs.needs_clock() ||
           tables_.keys.map().size() > 0 || tables_.expiries.map().size() > 0 ||
           tables_.groups.needs_clock() || tables_.pending.needs_clock() ||
           tables_.tasks.map().size() > 0;
  }
  // One step of a task that does not touch the registry. True: it is done.
  bool continue_task(const Tasks::Key& key, Task& task, Nanos now);
  // Where the next reading of the clock continues.
  struct Turns {
    StreamId workers, sweeps, tasks;
  };
  const Turns& turns() const { return turns_; }
  Turns& turns() { return turns_; }
  // See memory.h.
  void discard_some();
  // Of the state's level, which never falls.
  void set_rules(const Rules& rules);
  const Rules& rules() const { return tables_.rules; }

  const Stream* find(Bytes name) const;
  // The one that `read stream` means.
  const Stream* find_for(const Request& read) const;
  // The map's end if there is none, or it holds pieces.
  Map::ConstIterator find(StreamId id) const;
  // The stream that has the subject of a topic which does not exist; else the map's end.
  Map::ConstIterator find_capture(Bytes topic) const;
  // Whether some stream is not kept by all members.
  bool has_few_copies() const { return few_copies_ > 0; }
  // Whether a worker would get a job now. kNoLease: one that asks by `take`.
  bool has_jobs_for(const Stream& stream, LeaseId lease, Nanos now, const Leases& leases) const;
  PositionRange kept_from(const Stream& stream, std::uint64_t position) const {
    return machine::kept_from(stream, tables_, position);
  }
  // 0: the stream keeps no such job, unless it is unindexed.
  std::uint64_t position_of_job(const Stream& stream, std::uint64_t id) const;
  // Whether the queue has had that job, as far as it remembers.
  bool has_had_job(const Stream& queue, std::uint64_t id) const;
  // Whether the report would store a result, which needs space.
  bool stores_result(const Request& report) const;
  // Of a `read stream` whose topic was removed: the entries there from its position on.
  std::uint32_t missed_in_removed(const Request& read) const;
  // The follower's row for that topic or pattern (subscriptions.h). Null: there is none.
  const Subscription* find_gap(Bytes stream, Bytes follower) const;
  // Subscribes a follower that has seen the streams up to `newest`.
  void import_mark(std::string_view pattern, std::string_view name, StreamId newest);

  std::uint64_t followers() const { return tables_.shares.used(StateTable::kFollowers); }
  std::uint64_t lost_entries() const { return lost_entries_; }
  // Finished jobs whose results wait for space.
  std::uint64_t unstored_jobs() const { return unstored_jobs_; }
  const Map& map() const { return map_; }
  Map& map() { return map_; }
  const StreamTables& tables() const { return tables_; }
  StreamTables& tables() { return tables_; }

  const StreamNews& news() const { return news_; }
  void forget_news() {
    news_.appended.clear();
    news_.changed.clear();
    news_.made_or_renamed.clear();
    news_.deleted.clear();
    news_.erased.clear();
    news_.revoked.clear();
    news_.claim.reset();
    news_.has_other_copies = false;
  }

  // ---- for ordered_log.h ----
  // Makes the stream unless it exists. False: there is no room for it.
  [[nodiscard]] bool make(Bytes name, const Keep& keep, Index index, std::uint64_t first);
  // Invariant: the stream exists, and drops its oldest entries.
  void append_all(Bytes name, const EntryRun& entries, Nanos now);

  // ---- for key_mirror.h ----
  bool has_buckets() const { return buckets_ > 0; }
  void set_registry_full(bool is_full) { is_registry_full_ = is_full; }
  // The program that the next command is from, as its stamp (shares.h).
  void set_program(std::uint32_t stamp) { program_ = stamp; }
  std::vector<StreamNews::KeyWrite> take_key_writes() { return std::exchange(news_.keys, {}); }
  // The key's old entry may have gone earlier in this command.
  void cancel_key_writes(std::string_view key) {
    if (!rules().merges_key_writes) return;
    tables_.work.add(news_.keys.size() / 8);
    std::erase_if(news_.keys, [key](const auto& write) { return write.key == key; });
  }
  // Lets the next entry have at least that position. Invariant: an indexed topic without groups.
  void skip_to(Bytes name, std::uint64_t position);
  // Appends to an indexed stream, whatever its limits say.
  void append_mirrored(Bytes name, Blob payload, const PostTerms& terms, Nanos now);

  // A stream of a snapshot. False if it contradicts itself or those before it.
  [[nodiscard]] bool load(Bytes name, Stream stream, Index applied, Nanos clock);
  // Likewise for a row, behind all streams. The caller then adds it to its table.
  [[nodiscard]] bool accept_row(const EntryKey& last, std::uint64_t first);
  [[nodiscard]] bool accept_row(const EntryKey& job, const JobRecord& record);
  [[nodiscard]] bool accept_row(const EntryKey& id, PositionRange positions);
  [[nodiscard]] bool accept_row(const IdempotencyKeys::Key& key, const IdempotencyRecord& record);
  [[nodiscard]] bool accept_row(const EntryKey& number, const EntryIndex::Value& block);
  [[nodiscard]] bool accept_row(const EntryKey& entry, Nanos expires_at);
  [[nodiscard]] bool accept_row(const NameInStream& name, const GroupRecord& group);
  [[nodiscard]] bool accept_row(const PendingRecords::Key& key, const PendingRecord& row);
  [[nodiscard]] bool accept_row(const Tasks::Key& key, const Task& task);
  [[nodiscard]] bool accept_row(const NameInStream& key, const Subscription& row);

 private:
  struct DueLess {
    bool operator()(const std::pair<Nanos, Blob>& a, const std::pair<Nanos, Blob>& b) const {
      return a.first != b.first ? a.first < b.first : KeyLess{}(a.second, b.second);
    }
  };

  // The parts of a stream's record that vary in size.
  struct Sizes {
    std::uint64_t followers = 0, open_jobs = 0, memory_bytes = 0;
    static Sizes of(const Stream& stream);
    bool operator==(const Sizes&) const = default;
  };

  // Calls `with` for the stream, and keeps up all that follows from it.
  template <typename With>
  Answer change(Map::Iterator at, With with);
  void end_change(Map::Iterator at, std::uint64_t first_before, std::size_t deleted_before,
                  const Sizes& sizes_before);
  void count(std::int64_t sign, HolderId holder, const Sizes& sizes);
  void count(std::int64_t sign, const Blob& name, const Stream& stream);
  bool may_make(Bytes name) const;
  void enter(const Blob& name, const Stream& stream);
  void leave(const Blob& name, const Stream& stream);
  void erase(Map::Iterator at);

  // The map's end: there is no room for it.
  Map::Iterator find_or_make(Bytes name, const Keep& keep, Index index, std::uint64_t first = 1);
  void remove(Map::Iterator at);
  Answer declare(const Request& request, Index index, Nanos now);
  Answer configure(Map::Iterator at, const Keep& keep, Nanos now);
  Answer record_loss(Map::Iterator at, const Request& request);
  void count_lost_entry(Map::Iterator owner);
  Answer publish(Map::Iterator at, const Request& request, Nanos now);
  // `pieces_bytes` count towards the stream's limit, too.
  bool append(Stream& stream, Bytes payload, std::uint64_t pieces_bytes, Nanos now,
              std::uint64_t bytes_min = 0);
  // Of that staged stream; 0 for an empty name. Nothing: it is not there, or not whole.
  std::optional<std::uint64_t> bytes_staged(Bytes name) const;
  void take_over(Bytes staged, Bytes owner);
  // These two return false if the work is used up first.
  bool drop_pieces(StreamId owner, std::uint64_t end, std::uint64_t from = 0);
  bool drop_rows_before(StreamId owner, std::uint64_t end);
  // `resubmitted` gets the ids of dead letters among the entries.
  Answer post(Stream& stream, const Request& request, std::uint64_t pieces_bytes, Nanos now,
              std::vector<std::uint64_t>& resubmitted);
  // 0: it has no pieces.
  std::uint64_t counted_pieces_bytes(const Stream& owner, std::uint64_t position) const;
  bool has_pieces(StreamId owner) const;

  // streams_followers.cc
  bool may_add_follower(const Stream& stream) const;
  Answer seek(Stream& stream, const Request& request);
  Answer remove_follower(Map::Iterator at, Bytes name, Nanos now);
  std::uint64_t take_gap(Bytes stream, Bytes follower);
  std::vector<Blob> topics_matching(std::string_view pattern) const;
  Answer subscribe(const Request& request);
  Answer unsubscribe(const Request& request, Nanos now);
  [[nodiscard]] bool enter_followers(Bytes name, Stream& made);
  void remember_followers(Bytes name, const Stream& removed);

  // routes.cc
  void count_subjects(std::int64_t sign, const Stream& stream);
  void set_subjects(Stream& stream, Bytes subjects);

  // streams_jobs.cc
  bool index_last_job(const Stream& stream, std::uint64_t id);
  void remember_job_id(Stream& queue, std::uint64_t id);
  std::uint64_t room_for_jobs(const Stream& queue) const;
  Answer take(Map::Iterator at, const Request& request, Nanos now, const Leases& leases);
  Answer settle(Map::Iterator at, const Request& request, Index index, Nanos now);
  void check_workers(Map::Iterator at, Nanos now, const Leases& leases);
  void upgrade_queues();
  void wake(Map::ConstIterator at) {
    news_.changed.push_back({at->first, at->second.id, at->second.first});
  }
  Stream* owner_of_row(StreamId id);

  // streams_results.cc
  Answer set_queue(Map::Iterator at, const Request& request, Nanos now);
  Answer bury(Map::Iterator at, const Request& request, Index index, Nanos now);
  Answer delete_letter(Map::Iterator at, const Request& request, Nanos now);
  void delete_letters(Bytes queue, std::span<const std::uint64_t> ids, Nanos now);
  // kOk, or why the results of this report cannot be stored.
  Status admit_results(const Request& report, Index index, Nanos now);
  void deliver_results(Bytes queue, std::span<const Settlement> ends, Bytes staged, Index index,
                       Nanos now, bool are_admitted = false);
  void append_result(const Settlement& job, Bytes staged, Nanos now);
  void keep_result(Stream& results, Bytes result, std::uint64_t pieces_bytes, Nanos now,
                   bool is_admitted);
  // `index` 0: it makes none. The map's end: there is none.
  Map::Iterator results_of(Bytes queue, Index index, Nanos now);

  // streams_index.cc
  Answer declare_index(const Request& request, Index index, Nanos now);
  void remove_gateway_groups(Map::Iterator at, Nanos now);
  Answer execute_on_index(Map::Iterator at, const Request& request, Index index, Nanos now,
                          const Leases& leases);
  Answer backfill(Stream& stream, const Request& request, Nanos now);
  void complete_index(Stream& stream, Nanos now);
  Answer declare_group(Stream& stream, const Request& request, Index index, Nanos now);
  bool bind_subscriber(const Request& request, const Leases& leases);
  Answer use_group(Map::Iterator at, const Request& request, Index index, Nanos now);
  Answer append_indexed(Stream& stream, Entries& entries, const PostItem& item,
                        const PostTerms& terms, std::uint64_t pieces_bytes, Nanos now);
  bool may_declare(const Stream& stream, const GroupRecord* known,
                   const GroupDeclaration& declaration);

  // streams_clock.cc
  void expire_rows(Nanos now);
  void expire_index_rows(Nanos now, const Leases& leases);
  StreamId check_due(std::pair<Nanos, Blob> after, Nanos until, Nanos now, const Leases& leases);
  void check_stream(const Blob& name, Nanos now, const Leases& leases);

  // streams_services.cc
  Answer execute_of_service(const Request& request, Index index, Nanos now, const Leases& leases);
  Answer submit(Stream& stream, Bytes payload, Nanos now, const Leases& leases);
  void append_to_service(Stream& stream, ServiceEntry entry, std::uint64_t pieces_bytes, Nanos now);
  Answer report_replica(Stream& stream, const Request& request);
  void drop_staged_snapshot(Bytes name);
  Answer begin_snapshot(Map::Iterator at, const Request& request, Index index, Nanos now);
  Answer store_snapshot(Map::Iterator at, const Request& request, Nanos now);
  Answer publish_outputs(const Request& request, std::uint64_t published, Nanos now);
  void check_service(Map::Iterator at, Nanos now, const Leases& leases);

  // streams_tasks.cc
  Answer erase_entries(Stream& stream, const Request& request, Nanos now);
  Answer shorten_key_window(const Stream& stream, Nanos window, Nanos now);
  bool shorten_some_keys(StreamId stream, Task& task);

  Map map_;
  StreamTables tables_;
  Turns turns_{};
  // These follow from the map.
  absl::btree_set<std::pair<Nanos, Blob>, DueLess> due_;  // when a stream needs the clock
  std::uint64_t few_copies_ = 0;
  std::uint64_t lost_entries_ = 0, unstored_jobs_ = 0, buckets_ = 0;
  absl::btree_map<StreamId, Blob> names_;  // without pieces
  absl::btree_set<StreamId> removed_;      // streams that are gone, and still have rows
  absl::btree_set<std::pair<std::string, StreamId>> patterns_;  // each with a space behind it
  StreamNews news_;
  bool is_registry_full_ = false;  // during a post
  std::uint32_t program_ = 0;      // during a command
};

template <typename With>
Answer Streams::change(Map::Iterator at, With with) {
  leave(at->first, at->second);
  Stream& stream = map_.change(at);
  const std::uint64_t first = stream.first;
  const std::size_t deleted = news_.deleted.size();
  const Sizes sizes = Sizes::of(stream);
  const Answer answer = with(stream);
  end_change(at, first, deleted, sizes);
  return answer;
}

}  // namespace ringroad::machine
