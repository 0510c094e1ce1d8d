// Keeps a node's store equal to its index of streams. It hands applied payloads to the store, reads
// for programs and peers, and fetches what the store lacks.
//
// A snapshot has no payloads. So a node that installs one lacks entries, as does one with a damaged
// file. One walk (walk.h) finds both, after each start, snapshot and failed read. A reader does not
// wait for it (remote_reads.h).
// A scrub reads all files again now and then, so that damage is repaired before anybody needs them.
// After each of its rounds, the keepers compare all entries again (comparison.h).
//
// All calls are the replica's thread's. The store is the log writer's: work gathers here, and goes
// there as one errand at a time.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/core/node_set.h"
#include "consensus/log/log_channel.h"
#include "consensus/machine/state.h"
#include "consensus/stream/comparison.h"
#include "consensus/stream/fetch_server.h"
#include "consensus/stream/log_copies.h"
#include "consensus/stream/placement.h"
#include "consensus/stream/reader_cache.h"
#include "consensus/stream/remote_reads.h"
#include "consensus/stream/store.h"
#include "consensus/stream/walk.h"
#include "dataplane/core/stream_counts.h"

namespace ringroad::stream {

inline constexpr std::uint64_t kReserveBytes = StreamHealth::kReserveBytes;

class Keeper {
 public:
  using Host = stream::Host;

  // `items_bytes_max` limits the items of a read, `ahead_bytes_max` what a repair reads ahead.
  // Programs' reads get a quarter of that.
  Keeper(Host& host, std::size_t items_bytes_max, NodeId self,
         std::uint64_t ahead_bytes_max = ReadAhead::kBytesMax)
      : self_(self),
        host_(host),
        errand_(items_bytes_max),
        remote_(host, items_bytes_max, [this](Read read) { on_remote_read(std::move(read)); }),
        server_(host),
        placement_(self),
        walk_(host, placement_, self, items_bytes_max, ahead_bytes_max),
        comparison_(host, placement_, self),
        cache_(items_bytes_max, ahead_bytes_max / 4) {}

  // The index is new: after a start, or from a snapshot of the entries up to `applied`.
  void on_index(const machine::Streams& streams, raft::Index applied);
  // The payloads must stay valid until the next errand has run, or until copy_payloads().
  void on_news(const machine::StreamNews& news, raft::Index index);
  void copy_payloads() { appends_.copy_payloads(); }
  // Any but a greeting, a survey or a report.
  void on_message(NodeId from, const PeerMessage& message, const machine::Streams& streams,
                  Nanos now);
  // Host::on_read() gets it later. A program's read of entries in memory ends before this returns.
  void read(Read read);
  // A further read of a backup would not have to wait behind others.
  bool wants_backup_read() const;
  std::size_t items_bytes_max() const { return errand_.items_bytes_max; }

  // So many payloads wait for the store that no more entries should be applied.
  bool has_backlog() const;
  // For a start, while the log's writer does not run: stores the news so far, and forgets where
  // their payloads were.
  [[nodiscard]] absl::Status store_now(const machine::Streams& streams, FileSystem& files);
  // The log in memory begins at another index.
  void on_compaction() { in_log_.forget_before(host_.log_first()); }
  // Its memory for the entries of that log.
  std::uint64_t log_bytes() const { return in_log_.memory_bytes(); }

  // Of all payloads since the start.
  std::uint64_t applied_bytes() const { return applied_bytes_; }
  // What was applied until now becomes durable, unless has_unwritten().
  void begin_flush() { flush_ = Flush::kBegin; }
  bool is_flushed() const { return flush_ == Flush::kNone; }
  bool has_unwritten() const { return has_unwritten_; }

  // The next errand for the log's writer; null while one is out, or there is no work.
  raft::durable::Errand* poll_errand(const machine::State& state, Nanos now);
  // An error is the store's failure: the node must stop.
  [[nodiscard]] absl::Status on_errand_done(Nanos now);
  // When poll_errand() has work without any other event.
  Nanos next_deadline() const;

  struct FullDisk {
    NodeId peer = kNoNode;  // kNoNode: this node's
    std::uint64_t free_bytes = 0;
  };
  // The fullest of those that have less room than the reserve.
  std::optional<FullDisk> full_disk(Nanos now) const;
  // It has each entry durably that it has to keep, but for those that are known to be lost.
  bool is_whole() const { return walk_.is_done() && !awaits_flush_; }
  const Placement& placement() const { return placement_; }
  // The keepers whose contents of some stream differ from this member's.
  raft::NodeSet differing_peers() const { return comparison_.differing_peers(); }
  // The reply to a kSurvey.
  PeerMessage report(const PeerMessage& survey, Nanos now);
  // For a few seconds, no member removes a file unless its disk is full.
  void hold_files(Nanos now);
  StreamCounts counts(const machine::Streams& streams, Nanos now) const;

 private:
  enum class Flush : std::uint8_t { kNone, kBegin, kGoOn };

  struct Appends {
    struct One {
      StreamId stream;
      std::uint64_t position, count;
      const std::byte* data;  // null: the next bytes of `copies`
      std::size_t first_size, others_size;
    };
    std::vector<One> all;
    std::vector<std::byte> copies;
    std::size_t bytes = 0;   // of all payloads
    std::size_t copied = 0;  // the first so many have no `data`

    void add(StreamId stream, std::uint64_t position, const machine::EntryRun& entries,
             std::uint64_t count);
    void add_copy(StreamId stream, std::uint64_t position, Bytes payload);
    void copy_payloads();
    void clear();
  };
  struct PeerRoom {
    std::uint64_t free_bytes;
    Nanos counts_until;
  };
  struct Retained {
    std::vector<StreamId> streams;
    StreamId last;
  };

  struct Work final : raft::durable::Errand {
    explicit Work(std::size_t bytes_max) : items_bytes_max(bytes_max) {}
    void run(FileSystem& files) override;
    void serve(Read& read) const;
    void serve(ReaderCache::Fetch& fetch) const;
    void drop_some(std::size_t files_max);

    const std::size_t items_bytes_max;
    std::unique_ptr<Store> store;
    Appends appends;
    absl::btree_map<StreamId, std::uint64_t> drops;  // afterwards: those that are left
    machine::DeletedRanges deleted;
    struct Erasure {
      StreamId stream;
      machine::PositionRange range;
      std::uint64_t first = 0;  // of the stream
    };
    std::vector<Erasure> erasures;
    bool compacts = false;  // afterwards: it has more to compact
    Placement::Ends sheds;
    std::optional<Retained> retained;
    std::vector<Read> reads;
    std::vector<ReaderCache::Fetch> fetches;
    Flush flush = Flush::kNone;
    std::vector<StreamId> distrusted;
    std::optional<Walk::Check> check;
    bool scrubs = false;
    std::vector<Comparison::Task> digests;
    // What it came to.
    std::uint64_t bytes_checked = 0, bytes_scrubbed = 0;  // the second is 0 at the end of a round
    std::uint64_t damaged_files = 0;
    bool is_written = false, is_flushed = false, has_erasures = false;
    std::uint64_t free_bytes = 0;
  };

  bool lacks_room() const { return has_unwritten_ || free_bytes_ < kReserveBytes; }
  bool holds_files(Nanos now) const { return now < holds_until_ && !lacks_room(); }
  bool hand_over_deletions(const machine::Streams& streams);
  void hand_over_erasures(const machine::Streams& streams);
  void check_deletions(const machine::Streams& streams) const;
  void place_anew();
  void note_deleted(StreamId stream, machine::PositionRange range);
  void on_fetch(NodeId from, const PeerMessage& fetch, const machine::Streams& streams);
  bool answers_from_memory(Read& read);
  void finish_read(Read& read, Nanos now);
  void on_remote_read(Read read);
  void watch_peers(const machine::Streams& streams, Nanos now);
  void follow_members(const machine::State& state);
  void tend_copies(const machine::Streams& streams, Nanos now);
  void walk_on(const machine::Streams& streams, Nanos now);
  void fetch_for_walk(Nanos now);
  void on_checked(Nanos now);
  void refill_from_log(Walk::Check& check);

  const NodeId self_;
  Host& host_;
  Work errand_;
  bool is_out_ = false;
  RemoteReads remote_;
  FetchServer server_;
  Placement placement_;
  Walk walk_;
  Comparison comparison_;
  ReaderCache cache_;
  LogCopies in_log_;
  std::vector<std::byte> spare_items_;  // for the next read from memory
  bool awaits_flush_ = false;           // of what the walk has found
  Nanos whole_at_;                      // the last time
  Nanos copies_at_ = kNever;            // kNever: all members keep all streams
  std::optional<PeerMessage> to_tell_;  // after the flush

  // For the next errand.
  Appends appends_;
  Nanos store_at_ = kNever;  // when those go to the store, unless they are many
  absl::btree_map<StreamId, std::uint64_t> drops_;
  machine::DeletedRanges deleted_;
  std::vector<machine::StreamNews::Deleted> erased_;
  // The next of the index's deleted ranges that the store has to learn after on_index().
  std::optional<machine::EntryKey> deleted_from_;
  bool is_tidying_ = false;  // one errand did not take all deletions
  std::optional<Retained> retained_;
  std::vector<StreamId> distrusted_;
  std::deque<Read> reads_;
  Flush flush_ = Flush::kNone;

  std::uint64_t applied_bytes_ = 0;
  raft::Index applied_;
  StreamId last_indexed_;  // later streams have come whole, by the log
  Nanos tidy_at_ = kNever;
  Nanos scrub_at_ = kNever, compact_at_ = kNever;
  bool has_unwritten_ = false;
  std::uint64_t free_bytes_ = kReserveBytes;
  absl::btree_map<NodeId, PeerRoom> full_peers_;
  Nanos tell_room_at_;
  Nanos holds_until_, tell_hold_at_;
  raft::NodeSet leaving_;  // the nodes for whose removal the files were read again
  Nanos removal_until_;
  raft::NodeSet peers_, keepers_away_;
  std::uint64_t damaged_files_ = 0, bytes_scrubbed_ = 0;
};

}  // namespace ringroad::stream
