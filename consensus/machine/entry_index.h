// The subject, size and age of each entry of the indexed streams. Commands decide by these, so they
// are replicated state, and snapshots have them. An entry takes 16 bytes in a block of 64
// positions.
//
// Pure.
#pragma once

#include <vector>

#include "consensus/machine/stream_table.h"

namespace ringroad::machine {

// What one request may spend on looking at entries. An entry costs 1 under a short filter. From
// level 6 on, a scan's budget ends with the request's work (work.h).
inline constexpr std::int64_t kScanBudget = 131'072;

bool passes(Bytes filter, Bytes subject);
inline std::uint64_t match_work(Bytes filter, Bytes subject) {
  return filter.empty() ? 0 : 1 + filter.size() / 32 + subject.size() / 256;
}

struct IndexedEntry {
  static constexpr std::uint64_t kBlock = 64, kBytesMax = (1 << 25) - 1;

  Blob subject;              // all entries of a subject share its bytes
  std::uint64_t packed = 0;  // from the lowest bit: offset 6, size 25, time 33 (in kClockStep)

  static IndexedEntry of(std::uint64_t position, std::uint64_t size_bytes, Nanos time);
  std::uint64_t offset() const { return packed % kBlock; }
  std::uint64_t size_bytes() const { return packed >> 6 & kBytesMax; }
  Nanos stored_at() const { return kClockStep * static_cast<std::int64_t>(packed >> 31); }
};

// A pass over entries that can be continued.
struct Scan {
  std::uint64_t position = 1;        // the next one to look at
  std::uint64_t end = kEndOfStream;  // the first one not to look at; backwards it is lower
  bool is_backwards = false;
  std::int64_t budget = kScanBudget;

  bool is_done() const { return is_backwards ? position <= end : position >= end; }
};

// Invariant: no block is empty, and its offsets ascend.
class EntryIndex : public StreamTable<EntryKey, std::vector<IndexedEntry>> {
 public:
  static constexpr std::uint32_t kRowCost = IndexedEntry::kBlock;
  // The limit of all indexes, as counted with these sizes and the subjects' own.
  static constexpr std::uint64_t kBytesMax = std::uint64_t{2} << 30;
  static constexpr std::uint64_t kEntryBytes = 16, kBlockBytes = 80, kSubjectBytes = 64,
                                 kSubjectInBlockBytes = 24;
  struct Totals {
    std::uint64_t bytes = 0, subjects = 0;
  };
  using Subjects = absl::btree_map<NameInStream, std::uint64_t, NameInStreamLess>;
  // False ends the scan, with its position at that entry. It must not change the index.
  using Visitor = absl::FunctionRef<bool(std::uint64_t position, const IndexedEntry&)>;
  using SubjectVisitor = absl::FunctionRef<void(const Blob& subject, std::uint64_t entries)>;

  std::uint64_t counted_bytes() const { return shares_->used(StateTable::kIndexBytes); }
  Totals totals(StreamId stream) const;
  // With the number of entries of each.
  const Subjects& subjects() const { return subjects_; }
  std::uint64_t count(StreamId stream, Bytes subject) const;
  const IndexedEntry* entry(StreamId stream, std::uint64_t position) const;
  // The subject's nearest entry after or before that position. 0: none.
  std::uint64_t next_of(StreamId stream, Bytes subject, std::uint64_t position = 0) const;
  std::uint64_t previous_of(StreamId stream, Bytes subject,
                            std::uint64_t position = kEndOfStream) const;
  void scan(StreamId stream, Bytes filter, Scan& scan, Visitor visit) const;
  // Visits the subjects that pass the filter in order, from `from` on. If the work or `work_max` is
  // used up first, it returns the subject to continue at.
  std::optional<Blob> for_each_subject(StreamId stream, Bytes filter, Bytes from,
                                       std::uint64_t work_max, SubjectVisitor visit) const;

  // A snapshot walks the entries in order, and marks each. mark() returns the position at which
  // this walk has last met the subject, or 0. One walk runs at a time; loading is walk 0.
  std::uint64_t begin_walk() { return ++walks_; }
  static std::uint64_t mark(const IndexedEntry& entry, std::uint64_t walk, std::uint64_t position);

  // Invariant: the position is absent.
  void insert(const EntryKey& at, Bytes subject, std::uint64_t size_bytes, Nanos time);
  // Invariant: it is there.
  void remove(const EntryKey& at);
  void add(const Key& key, Value block);
  void erase(Map::Iterator at);

 private:
  void scan_subject(StreamId stream, Bytes subject, Scan& scan, std::int64_t cost,
                    Visitor visit) const;
  // subject_walk.cc
  void scan_bounded(StreamId stream, Bytes filter, Scan& scan, Visitor visit) const;
  bool scan_by_subjects(StreamId stream, Bytes filter, std::uint64_t work_max, Scan& scan,
                        Visitor visit) const;

  void count_block(std::int64_t sign, StreamId stream) {
    count_row(sign, stream, kBlockBytes, StateTable::kIndexBytes, kBlockBytes);
  }
  void count_subject(std::int64_t sign, StreamId stream, std::size_t size);
  void count_entry(std::int64_t sign, StreamId stream, bool is_only_of_subject);
  void enter(const Key& block, Bytes subject, IndexedEntry& entry);
  void leave(StreamId stream, const IndexedEntry& entry);

  Subjects subjects_;
  // The blocks of each subject, by the address of its name. No result depends on that order.
  absl::btree_set<std::pair<std::uintptr_t, std::uint64_t>> blocks_;
  absl::btree_map<StreamId, Totals> totals_;
  std::uint64_t walks_ = 0;
};

// When entries with a time to live of their own go.
class Expiries : public StreamTable<EntryKey, Nanos> {
 public:
  static constexpr std::uint64_t kRowsMax = 4'000'000, kRowBytes = 96;

  std::optional<Key> first_due(Nanos now) const;
  void remove(const Key& key);
  void add(const Key& key, Value time);
  void erase(Map::Iterator at);

 private:
  absl::btree_set<std::pair<Nanos, Key>> by_time_;
};

}  // namespace ringroad::machine
