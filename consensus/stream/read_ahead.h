// Splits ranges of entries into reads that can be in flight together, and returns their results in
// order. The walk and a backup use it.
//
// Only the mean size of the entries is known, so a read can return fewer than it asked for. The
// rest is read before any later part. The estimate follows the results.
//
// Pure; owned by the replica's thread.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "consensus/stream/remote_reads.h"

namespace ringroad::stream {

class ReadAhead {
 public:
  // No read begins while the results, and those expected, have this size. The first part is exempt.
  static constexpr std::uint64_t kBytesMax = 4 * FetchWindow::kBytesMax;

  // The first part that was not popped. Valid until the next change.
  struct Front {
    const Read* range = nullptr;
    std::uint64_t first = 0;
    const Read* result = nullptr;  // null: not yet
  };

  // A small memory budget lowers that size to `bytes_max`.
  explicit ReadAhead(std::size_t items_bytes_max, std::uint64_t bytes_max = kBytesMax)
      : items_bytes_max_(items_bytes_max), bytes_max_(std::min(bytes_max, kBytesMax)) {}

  bool wants_range() const;
  // Its reads are copies of `range` with fewer positions. Their token counts the earlier ranges.
  void add(Read range);
  // The caller gives the result to on_read().
  std::optional<Read> next_read();
  // Ignores a read whose positions were popped.
  void on_read(Read read);

  bool empty() const { return parts_.empty(); }
  // Invariant: it is not empty.
  Front front() const;
  // The first position of the first range for which a result has entries; else the range's end.
  std::uint64_t first_found() const;
  // Drops the positions before `until` from the first range.
  void pop(std::uint64_t until);
  // Repeats all reads that have found nothing.
  void retry();
  void clear();

 private:
  using Key = std::pair<std::uint64_t, std::uint64_t>;  // the range's token, and a first position
  struct Range {
    Read read;
    double bytes = 0, entries = 0;  // sums over the results, in which older ones count less
  };
  struct Part {
    std::uint64_t last = 0;
    std::uint64_t bytes = 0;  // 0: its read has not begun
    std::optional<Read> result = {};
  };

  Range& range_of(const Key& key) { return ranges_[key.first - ranges_.front().read.token]; }
  void insert_unread(const Key& key, std::uint64_t last);
  void set_bytes(Part& part, std::uint64_t bytes);

  const std::size_t items_bytes_max_;
  const std::uint64_t bytes_max_;
  std::deque<Range> ranges_;
  std::map<Key, Part> parts_;
  absl::btree_set<Key> unread_;
  Key furthest_;  // of the reads that have begun
  std::uint64_t bytes_ = 0, next_token_ = 0;
};

}  // namespace ringroad::stream
