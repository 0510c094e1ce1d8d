// Snapshots: the whole state as a stream of bytes, written and read a piece at a time, so that
// neither holds up an lcore.
//
// A SnapshotWriter writes the state as it was when the writer was made. Values that change before
// they are written are kept aside until then (snapshot_map.h, snapshot_queue.h). A SnapshotReader
// takes the stream in pieces of any size and trusts none of it. It checks every bound, order and
// relation, a record at a time. Its memory is at most a small multiple of its input. It makes the
// whole state or none, with the same hash as the written one.
//
// The stream, little-endian, without gaps:
//
//   header         magic 8, level 4, has agreed on batches 1, zero 3, limits 10 x 8 (in the order
//                  of Limits), applied 8,
//                  clock 8, revision 8, compacted revision 8, first position of the log 8, then how
//                  many records follow: leases 8, sessions 8, keys 8, events 8, log entries 8,
//                  and from level 2 on: streams 8, from level 4 on: rows 8. From level 5 on, the
//                  cluster's record follows: history 8, named at 8, origin 8, number base 8,
//                  changes 4, zero 4, the latest one's term 8 and index 8, the described members 8,
//                  and for each of them: zone 8. From level 6 on: each one's limit of the state 8,
//                  and the turns of streams 3 x 8. From level 7 on: downtime 8, resumed at 8, and
//                  the members' wall clocks and the absences (snapshot_time.h)
//   leases         id 8, time to live 8, expires at 8
//   sessions       id 8, time to live 8, expires at 8, answered 8, highest 8, count 4, zero 4, and
//                  for each answer: number 8, status 1, more 1, zero 2, count 4, revision 8, value
//                  8
//   keys, events,  as in answers (answer.h)
//   log entries
//   streams        name size 2, name, id 8, keep (stream_items.h), first 8, last 8, next 8, used at
//                  8, then four rows, each behind its count 4. Spans: last 8, bytes 8, begun 8,
//                  ended 8. Held: position 8, attempt 4, lease 8, due 8. Returned: position 8,
//                  attempts 4. Followers: name size 2, name, position 8. From level 3 on, the
//                  third byte of the spans' count can be 1. Then follow: lost entries 8, and a
//                  row of lost ranges: last 8, first 8. From level 4 on, bit 0 of the fourth byte
//                  announces: is scheduled 1, unindexed until 8, and if scheduled: each span's
//                  entries 8, each hold's ticket 4 and has started 1, and a row of workers: lease
//                  8, failures 4, seen at 8. With bit 1, the IndexState follows, and with bit 2 the
//                  creator 4. Before that come, with bit 4: IndexState::creator 1; with bit 5:
//                  subjects size 2, subjects; with bit 6: erased first 8, erased last 8
//   rows           table 1 (stream_tables.h), stream 8, and then by table. 1: last 8, first 8.
//                  2: position 8, phase 1, has crashed 1, passes 1, attempts 4, due 8, returned by
//                  8, error size 2, error. 3: id 8, first 8, last 8. 4: key size 2, key, expires at
//                  8, position 8, id 8. 5 to 8 have subjects and groups, 9 has tasks, and 10 has
//                  subscriptions (snapshot_records.h)
//   trailer        the state's hash 8
//
// Leases, sessions, keys, streams and rows stand in ascending order, all once. A time of 2^63 - 1
// is none: the next reading of the clock decides.
#pragma once

#include <array>
#include <memory>
#include <vector>

#include "consensus/machine/state.h"
#include "consensus/machine/state_hash.h"

namespace ringroad::machine {

// The hash of the present state. Equal states have equal hashes. Takes time in proportion to the
// state.
std::uint64_t hash_of(const State& state);

enum class Section : std::uint8_t {
  kHeader,
  kLeases,
  kSessions,
  kKeys,
  kEvents,
  kLog,
  kStreams,
  kRows,
  kTrailer,
  kEnd,
};
constexpr Section next(Section s) { return static_cast<Section>(static_cast<int>(s) + 1); }

struct SnapshotHeader {
  static constexpr std::size_t kCounts = 7;

  std::uint64_t magic = 0;
  Level level;
  bool has_agreed_on_batches = false;
  Limits limits;
  Index applied;
  Nanos clock;
  Revision revision;
  Revision compacted;
  LogPosition log_first;
  std::array<std::uint64_t, kCounts> counts{};  // from kLeases on
  ClusterRecord cluster;
  Streams::Turns turns{};
  Nanos downtime, resumed_at;
  Absences absences;

  std::uint64_t count(Section s) const {
    return counts[static_cast<std::size_t>(s) - static_cast<std::size_t>(Section::kLeases)];
  }
};

struct LeaseItem;
struct SessionItem;
struct BlockRow;

class SnapshotWriter {
 public:
  // Invariant: no other one is at work on this state. The state outlives this.
  explicit SnapshotWriter(State& state);
  ~SnapshotWriter();
  SnapshotWriter(const SnapshotWriter&) = delete;
  SnapshotWriter& operator=(const SnapshotWriter&) = delete;

  // The entry up to which the snapshot reaches.
  Index index() const { return index_; }
  // Writes the next bytes and returns how many; fewer than there is room for only at the end.
  std::size_t write(std::span<std::byte> to);
  // Likewise, but with a bounded number of rows. Those added since the start take time and give no
  // bytes, so it may write fewer before the end, or none.
  std::size_t write_some(std::span<std::byte> to);
  bool is_done() const { return section_ == Section::kEnd && taken_ == record_.size(); }
  // Once it is done: hash_of() the state that it has written.
  std::uint64_t hash() const { return hash_.value(); }

 private:
  void next_record();
  bool read_out();
  template <typename Map, typename Take>
  bool read_one(Map& map, Take take);
  template <typename Item>
  void set_record(const Item& item);

  State* state_;
  Index index_;
  std::uint64_t walk_;
  SnapshotHeader header_;
  Section section_ = Section::kHeader;
  StateHash hash_;
  std::vector<std::byte> record_;  // being written
  std::size_t taken_ = 0;
  std::uint8_t tables_done_ = 0;
};

class SnapshotReader {
 public:
  // False when this is no snapshot, and from then on.
  [[nodiscard]] bool feed(Bytes bytes);
  // The state, once all of it was fed and is right; nullptr otherwise.
  std::unique_ptr<State> finish();
  // What has been read so far, to weigh or discard it; nullptr before the header.
  const State* partial() const { return state_.get(); }
  std::unique_ptr<State> abandon() { return std::move(state_); }

 private:
  enum class Taken : std::uint8_t { kRecord, kNeedsMore, kBad };

  Taken take_record(Bytes& rest);
  Taken take_header(Bytes& rest);
  Taken take_row(Bytes& rest);
  template <typename Table>
  bool load_row(Table& table, const typename Table::Key& key, typename Table::Value value);
  bool load_block(const BlockRow& row);
  Taken take_trailer(Bytes& rest);
  template <typename Item, typename Load>
  Taken take(Bytes& rest, Load load);
  // Enters a record into the state; false when it contradicts what came before.
  bool load_lease(const LeaseItem& item);
  bool load_session(SessionItem& item);
  bool load_key(const KeyItem& item);
  bool load_event(const EventItem& item);
  bool load_log(const LogItem& item);
  void skip_empty_sections();
  std::uint64_t highest_id() const { return header_.cluster.number_base + header_.applied.value; }
  // Checks all records together.
  bool is_consistent() const;

  std::unique_ptr<State> state_;
  SnapshotHeader header_;
  Section section_ = Section::kHeader;
  std::uint64_t records_ = 0;  // of the section
  std::uint8_t table_ = 0;     // of the latest row
  bool is_bad_ = false;
  StateHash hash_;
  std::vector<std::byte> pending_;  // a record that has not come to its end
};

}  // namespace ringroad::machine
