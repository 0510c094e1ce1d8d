// Keeps a node's store equal to its index of streams. It hands applied payloads to the store, reads
// for programs and peers, and fetches what the store lacks.
//
// A snapshot has no payloads. So a node that installs one lacks entries, as does one with a damaged
// file. One walk finds both: after each start, snapshot and failed read it checks all streams, and
// asks one peer after the other for each gap. A reader does not wait for it (remote_reads.h).
// A scrub reads all files again now and then, so that damage is repaired before anybody needs them.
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
#include "consensus/machine/streams.h"
#include "consensus/stream/placement.h"
#include "consensus/stream/remote_reads.h"
#include "consensus/stream/store.h"

namespace ringroad::stream {

// Publishers are refused while a member's disk has less room, so that the log can go on.
inline constexpr std::uint64_t kReserveBytes = 128 << 20;

class Keeper {
 public:
  using Host = stream::Host;

  // `items_bytes_max` limits the items of a read.
  Keeper(Host& host, std::size_t items_bytes_max, NodeId self)
      : host_(host), errand_(items_bytes_max), remote_(host, items_bytes_max), placement_(self) {}

  // The index is new: after a start, or from a snapshot of the entries up to `applied`.
  void on_index(const machine::Streams& streams, raft::Index applied);
  void on_news(const machine::StreamNews& news);
  // Any but a greeting.
  void on_message(NodeId from, const PeerMessage& message, const machine::Streams& streams,
                  Nanos now);
  // Host::on_read() gets it later.
  void read(Read read) { reads_.push_back(std::move(read)); }

  // Of all payloads since the start.
  std::uint64_t applied_bytes() const { return applied_bytes_; }
  // What was applied until now becomes durable, unless has_unwritten().
  void begin_flush() { flush_ = Flush::kBegin; }
  bool is_flushed() const { return flush_ == Flush::kNone; }
  bool has_unwritten() const { return has_unwritten_; }

  // The next errand for the log's writer; null while one is out, or there is no work.
  raft::durable::Errand* poll_errand(const machine::Streams& streams, raft::Index applied,
                                     Nanos now);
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
  // The last walk has found every entry, or fetched it.
  bool is_whole() const { return !walk_.is_on && !walk_.must_repeat; }
  Loss loss_without(NodeId member, const machine::Streams& streams) const {
    return placement_.loss_without(member, streams, is_whole());
  }

 private:
  enum class Flush : std::uint8_t { kNone, kBegin, kGoOn };

  struct Appends {
    struct One {
      StreamId stream;
      std::uint64_t position;
      std::size_t size;
    };
    std::vector<One> all;
    std::vector<std::byte> payloads;

    void add(StreamId stream, std::uint64_t position, Bytes payload);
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

    const std::size_t items_bytes_max;
    std::unique_ptr<Store> store;
    Appends appends;
    absl::btree_map<StreamId, std::uint64_t> drops;
    Placement::Ends sheds;
    std::optional<Retained> retained;
    std::vector<Read> reads;
    Flush flush = Flush::kNone;
    std::optional<std::pair<StreamId, std::uint64_t>> check;
    bool scrubs = false;
    // What it came to.
    std::uint64_t held_until = 0, gap_until = 0;
    std::uint64_t bytes_checked = 0, bytes_scrubbed = 0;  // the second is 0 at the end of a round
    bool has_found_damage = false, is_written = false, is_flushed = false;
    std::uint64_t free_bytes = 0;
  };

  struct Walk {
    bool is_on = false;
    bool must_repeat = false;  // it has left something out
    machine::Blob name;        // where it is
    StreamId stream;
    std::uint64_t position = 0;
    std::uint64_t last = 0;  // when it came to the stream; later entries came by the log
    bool is_at_gap = false;
    std::uint64_t gap_until = 0;     // in this member's store
    std::uint64_t nobody_until = 0;  // neither this member nor a peer that has answered has those
    NodeId asked = kNoNode;          // for the gap, and has not answered
    raft::NodeSet tried;
    Nanos goes_on_at;
  };

  bool lacks_room() const { return has_unwritten_ || free_bytes_ < kReserveBytes; }
  void begin_walk();
  void tend_copies(const machine::Streams& streams, raft::Index applied, Nanos now);
  void walk_on(const machine::Streams& streams, Nanos now);
  bool find_place(const machine::Streams& streams);
  void on_checked(Nanos now);
  void fetch(Nanos now);
  void take_entries(const PeerMessage& message, const machine::Streams& streams);

  Host& host_;
  Work errand_;
  bool is_out_ = false;
  RemoteReads remote_;
  Placement placement_;
  Nanos copies_at_ = kNever;            // kNever: all members keep all streams
  std::optional<PeerMessage> to_tell_;  // after the flush

  // For the next errand.
  Appends appends_;
  absl::btree_map<StreamId, std::uint64_t> drops_;
  std::optional<Retained> retained_;
  std::deque<Read> reads_;
  Flush flush_ = Flush::kNone;

  std::uint64_t applied_bytes_ = 0;
  Walk walk_;
  StreamId last_indexed_;  // later streams have come whole, by the log
  Nanos tidy_at_;
  Nanos scrub_at_ = kNever;
  bool has_unwritten_ = false;
  std::uint64_t free_bytes_ = kReserveBytes;
  absl::btree_map<NodeId, PeerRoom> full_peers_;
  Nanos tell_room_at_;
};

}  // namespace ringroad::stream
