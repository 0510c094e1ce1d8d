// The index of streams: which positions each keeps, which jobs are given out, and how far named
// followers have read. Payloads are no part of the state. A command hands them on (news()), and
// each node keeps them on its disk (consensus/stream).
//
// Files: streams.cc (commands), streams_jobs.cc (jobs, and the rows of level 4),
// streams_index.cc (subjects and groups).
#pragma once

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "consensus/machine/leases.h"
#include "consensus/machine/stream.h"

namespace ringroad::machine {

class Entries;

// The id by which a stream is placed: its own, or for pieces that of their entry's stream.
StreamId home_of(Bytes name, StreamId own);

class Streams {
 public:
  using Map = SnapshotMap<Blob, Stream, KeyLess>;

  // A command about streams, as Request describes it.
  Answer execute(const Request& request, Index index, Nanos now, const Leases& leases);
  // A reading of the clock. Takes jobs back from workers that are late or gone, and drops by age.
  void on_clock(Nanos now, const Leases& leases);
  bool needs_clock() const {
    return !due_.empty() || !removed_.empty() || tables_.jobs.needs_clock() ||
           tables_.keys.map().size() > 0 || tables_.expiries.map().size() > 0 ||
           tables_.groups.needs_clock() || tables_.pending.needs_clock();
  }
  // Of the state. It never falls.
  void set_level(Level level);
  // The lowest level at which the command drops nothing that it should keep.
  Level level_needed(const Request& command) const;
  // Below level 3, an age drops what the followers of such a topic have not read.
  bool has_waiting_with_age() const { return waiting_with_age_ > 0; }

  const Stream* find(Bytes name) const;
  // The one that `read stream` means.
  const Stream* find_for(const Request& read) const;
  // The map's end if there is none, or it holds pieces.
  Map::ConstIterator find(StreamId id) const;
  // Whether some stream is not kept by all members.
  bool has_few_copies() const { return few_copies_ > 0; }
  // Below level 4, their retries have no backoff.
  bool has_queues() const { return queues_ > 0; }
  // Whether a worker would get a job now. kNoLease: one that asks by `take`.
  bool has_jobs_for(const Stream& stream, LeaseId lease, Nanos now, const Leases& leases) const;
  PositionRange kept_from(const Stream& stream, std::uint64_t position) const {
    return machine::kept_from(stream, tables_, position);
  }
  // 0: the stream keeps no such job, unless it is unindexed.
  std::uint64_t position_of_job(const Stream& stream, std::uint64_t id) const;
  std::uint64_t followers() const { return followers_; }
  std::uint64_t lost_entries() const { return lost_entries_; }
  const Map& map() const { return map_; }
  Map& map() { return map_; }
  const StreamTables& tables() const { return tables_; }
  StreamTables& tables() { return tables_; }

  const StreamNews& news() const { return news_; }
  void forget_news() {
    news_.appended.clear();
    news_.changed.clear();
    news_.deleted.clear();
    news_.has_other_copies = false;
  }

  // ---- for key_mirror.h ----
  bool has_buckets() const { return buckets_ > 0; }
  void set_registry_full(bool is_full) { is_registry_full_ = is_full; }
  std::vector<StreamNews::KeyWrite> take_key_writes() { return std::exchange(news_.keys, {}); }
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

 private:
  struct DueLess {
    bool operator()(const std::pair<Nanos, Blob>& a, const std::pair<Nanos, Blob>& b) const {
      return a.first != b.first ? a.first < b.first : KeyLess{}(a.second, b.second);
    }
  };

  // Calls `with` for the stream, and keeps up all that follows from it.
  template <typename With>
  Answer change(Map::Iterator at, With with);
  void end_change(Map::Iterator at, std::uint64_t first_before, std::size_t deleted_before);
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
  bool append(Stream& stream, Bytes payload, std::uint64_t pieces_bytes, Nanos now);
  // Of the staged stream that the request names, if any. Nothing: it is not there, or not whole.
  std::optional<std::uint64_t> bytes_staged(const Request& request) const;
  void take_over(Bytes staged, Bytes owner);
  void drop_pieces(StreamId owner, std::uint64_t end, std::uint64_t from = 0);
  Answer seek(Stream& stream, const Request& request, bool has_room);
  Answer post(Stream& stream, const Request& request, std::uint64_t pieces_bytes, Nanos now);
  // 0: it has no pieces.
  std::uint64_t counted_pieces_bytes(const Stream& owner, std::uint64_t position) const;
  bool has_pieces(StreamId owner) const;

  // streams_jobs.cc
  bool index_last_job(const Stream& stream, std::uint64_t id);
  std::uint64_t room_for_jobs(const Stream& queue) const;
  Answer take(Map::Iterator at, const Request& request, Nanos now, const Leases& leases);
  Answer settle(Map::Iterator at, const Request& request, Index index, Nanos now);
  void append_result(const Settlement& job, const Request& request, Nanos now);
  void check_workers(Map::Iterator at, Nanos now, const Leases& leases);
  void upgrade_queues();
  void expire_rows(Nanos now);
  void wake(Map::ConstIterator at) {
    news_.changed.push_back({at->first, at->second.id, at->second.first});
  }
  Stream* owner_of_row(StreamId id);

  // streams_index.cc
  Answer declare_index(const Request& request, Index index, Nanos now);
  Answer execute_on_index(Map::Iterator at, const Request& request, Index index, Nanos now);
  Answer backfill(Stream& stream, const Request& request, Nanos now);
  void complete_index(Stream& stream, Nanos now);
  Answer declare_group(Stream& stream, const Request& request, Index index, Nanos now);
  Answer use_group(Map::Iterator at, const Request& request, Nanos now);
  Answer append_indexed(Stream& stream, Entries& entries, const PostItem& item,
                        const PostTerms& terms, std::uint64_t pieces_bytes, Nanos now);
  void expire_index_rows(Nanos now);

  Map map_;
  StreamTables tables_;
  Level level_ = kLevelFirst;
  // These follow from the map.
  absl::btree_set<std::pair<Nanos, Blob>, DueLess> due_;  // when a stream needs the clock
  std::uint64_t open_jobs_ = 0, followers_ = 0, few_copies_ = 0;
  std::uint64_t lost_entries_ = 0, waiting_with_age_ = 0, queues_ = 0, buckets_ = 0;
  absl::btree_map<StreamId, Blob> names_;  // without pieces
  absl::btree_set<StreamId> removed_;      // streams that are gone, and still have rows
  StreamNews news_;
  bool is_registry_full_ = false;  // during a post
};

template <typename With>
Answer Streams::change(Map::Iterator at, With with) {
  leave(at->first, at->second);
  Stream& stream = map_.change(at);
  const std::uint64_t first = stream.first;
  const std::size_t deleted = news_.deleted.size();
  const Answer answer = with(stream);
  end_change(at, first, deleted);
  return answer;
}

}  // namespace ringroad::machine
