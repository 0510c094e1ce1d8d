// What all tables of stream_tables.h have in common.
#pragma once

#include <functional>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/index_items.h"
#include "consensus/machine/shares.h"
#include "consensus/machine/snapshot_map.h"

namespace ringroad::machine {

// Rows of one table that a reading of the clock wakes, expires or removes. From level 6 on, its
// work (work.h) is the tighter limit.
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
  static constexpr std::uint32_t kRowCost = 1;  // towards kRowsPerReading

  // For a table of the state. Both outlive it.
  void count_in(Shares& shares, Work& work) {
    shares_ = &shares;
    work_ = &work;
    map_.count_work_in(work);
  }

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
  // A row's memory includes its further indexes, and the free slots of their B-trees.
  void count_row(std::int64_t sign, StreamId stream, std::uint64_t memory_bytes,
                 StateTable table = StateTable::kMemory, std::uint64_t amount = 0) {
    if (shares_ != nullptr)
      shares_->add(stream.value, table, times(sign, amount), times(sign, memory_bytes));
  }

  Map map_;
  Shares* shares_ = nullptr;
  Work* work_ = nullptr;
};

// The cluster's clock may be this far behind. Timers add it, so that they do not end early.
inline constexpr Nanos kClockStep = milliseconds(100);

using NameInStream = std::pair<StreamId, Blob>;

struct NameInStreamLess {
  using is_transparent = void;
  template <typename A, typename B>
  bool operator()(const std::pair<StreamId, A>& a, const std::pair<StreamId, B>& b) const {
    return a.first != b.first ? a.first < b.first : KeyLess{}(a.second, b.second);
  }
};

}  // namespace ringroad::machine
