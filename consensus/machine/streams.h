// The index of streams: which positions each keeps, which jobs are given out, and how far named
// followers have read. Payloads are no part of the state. A command hands them on (news()), and
// each node keeps them on its disk (consensus/stream).
//
// A stream's record does not grow with its entries. It knows their sizes and ages only in spans
// (retention.h).
//
// Invariants of a queue: each position from `first` to before `next` is held, returned or done.
// `first` is the lowest that is not done.
#pragma once

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "consensus/machine/leases.h"
#include "consensus/machine/stream_items.h"

namespace ringroad::machine {

inline constexpr std::size_t kSpansMax = 1024;
// Beyond so many ranges of lost entries in one stream, the two closest are joined.
inline constexpr std::size_t kLostRangesMax = 4096;

// A job that a worker has.
struct JobHold {
  std::uint32_t attempt = 0;
  LeaseId lease;
  Nanos due;
};

// Entries that no member had: the last position of each range, with the first.
using LostRanges = absl::btree_map<std::uint64_t, std::uint64_t>;
// The position behind the range that has `position`; without one, `position` itself.
std::uint64_t lost_until(const LostRanges& lost, std::uint64_t position);

struct Stream {
  struct Span {
    std::uint64_t last = 0, bytes = 0;
    Nanos begun, ended;
  };
  // Requests of one publisher that keep their order, though several are under way.
  struct Row {
    std::uint64_t name = 0, entries = 0;
  };

  StreamId id;
  Keep keep;
  std::uint64_t first = 1, last = 0;
  std::uint64_t next = 1;  // of a queue: the first that was never given out
  Nanos used_at;
  std::vector<Span> spans;
  std::array<Row, kRowsMax> rows{};  // the one used last is the first
  absl::btree_map<std::uint64_t, JobHold> held;
  absl::btree_map<std::uint64_t, std::uint32_t> returned;   // with the attempts so far
  absl::btree_map<Blob, std::uint64_t, KeyLess> followers;  // with the position they read next
  std::uint64_t bytes = 0;                                  // follows from the spans
  LostRanges lost;
  std::uint64_t lost_entries = 0;  // since an operator last accepted them

  std::uint64_t lost_until(std::uint64_t position) const {
    return machine::lost_until(lost, position);
  }
  std::uint64_t open_jobs() const { return held.size() + returned.size(); }
  // The end of `followers` if there is none.
  decltype(followers)::const_iterator slowest() const;
};

// The id by which a stream is placed: its own, or for pieces that of their entry's stream.
StreamId home_of(Bytes name, StreamId own);

// What the latest entry did. Payloads point into it.
struct StreamNews {
  struct Appended {
    StreamId stream;
    std::uint64_t position = 0;
    Bytes payload;
  };
  struct Changed {
    Blob name;
    StreamId stream;
    std::uint64_t first = 0;  // kAllGone: the stream was removed
  };
  static constexpr std::uint64_t kAllGone = ~std::uint64_t{0};

  std::vector<Appended> appended;
  std::vector<Changed> changed;
  bool has_other_copies = false;  // a stream is kept by another number of members now
};

class Streams {
 public:
  using Map = SnapshotMap<Blob, Stream, KeyLess>;

  // A command about streams, as Request describes it.
  Answer execute(const Request& request, Index index, Nanos now, const Leases& leases);
  // A reading of the clock. Takes jobs back from workers that are late or gone, and drops by age.
  void on_clock(Nanos now, const Leases& leases);
  bool needs_clock() const { return !due_.empty(); }
  // Of the state. It never falls.
  void set_level(Level level);
  // The lowest level at which the command drops nothing that it should keep.
  Level level_needed(const Request& command) const;
  // Below level 3, an age drops what the followers of such a topic have not read.
  bool has_waiting_with_age() const { return waiting_with_age_ > 0; }

  const Stream* find(Bytes name) const;
  // The one that `read stream` means.
  const Stream* find_for(const Request& read) const;
  // The map's end if there is none, or it holds pieces. Looks at all other streams.
  Map::ConstIterator find(StreamId id) const;
  // Whether some stream is not kept by all members.
  bool has_few_copies() const { return few_copies_ > 0; }
  // How many jobs a worker would get now.
  std::uint64_t jobs_to_take(const Stream& stream) const;
  std::uint64_t followers() const { return followers_; }
  std::uint64_t lost_entries() const { return lost_entries_; }
  const Map& map() const { return map_; }
  Map& map() { return map_; }

  const StreamNews& news() const { return news_; }
  void forget_news() {
    news_.appended.clear();
    news_.changed.clear();
    news_.has_other_copies = false;
  }

  // A stream of a snapshot. False if it contradicts itself or those before it.
  [[nodiscard]] bool load(Bytes name, Stream stream, Index applied, Nanos clock);

 private:
  struct DueLess {
    bool operator()(const std::pair<Nanos, Blob>& a, const std::pair<Nanos, Blob>& b) const {
      return a.first != b.first ? a.first < b.first : KeyLess{}(a.second, b.second);
    }
  };

  // Calls `with` for the stream, and keeps up all that follows from it.
  template <typename With>
  Answer change(Map::Iterator at, With with);
  void enter(const Blob& name, const Stream& stream);
  void leave(const Blob& name, const Stream& stream);
  void erase(Map::Iterator at);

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
  void drop_pieces(StreamId owner, std::uint64_t first);
  Answer take(Stream& stream, const Request& request, Nanos now, std::uint64_t most);
  Answer settle(Map::Iterator at, const Request& request, Nanos now);
  Answer seek(Stream& stream, const Request& request, bool has_room);

  Map map_;
  Level level_ = kLevelFirst;
  // These follow from the map.
  absl::btree_set<std::pair<Nanos, Blob>, DueLess> due_;  // when a stream needs the clock
  std::uint64_t open_jobs_ = 0, followers_ = 0, few_copies_ = 0;
  std::uint64_t lost_entries_ = 0, waiting_with_age_ = 0;
  StreamNews news_;
};

}  // namespace ringroad::machine
