// Reads that this member's store cannot serve, for programs, a backup or the walk. One peer after
// the other is asked, the stream's keepers first. All reads share one window for each peer
// (fetch_window.h), and wait for it in order.
//
// Pure; the replica's thread's.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "consensus/core/node_set.h"
#include "consensus/machine/stream.h"
#include "consensus/stream/fetch_window.h"
#include "consensus/stream/peer_message.h"

namespace ringroad::stream {

// The mean size of the stream's entries in a reply.
std::uint64_t mean_item_bytes(const machine::Stream& stream);

struct Read {
  enum class Purpose : std::uint8_t { kProgram, kBackup, kWalk, kBurial };

  std::uint64_t token = 0;                   // the asker's
  NodeId peer = kNoNode;                     // that asks; else a program does
  machine::StreamId stream = {}, home = {};  // see machine::home_of()
  std::uint8_t copies = 0;
  std::uint64_t first = 0, last = 0;
  std::uint64_t since_ns = 0;  // not 0: only moves `first` to the first entry since then
  bool is_known_lost = false;  // so a gap here is no news
  // For a peer's walk: this member has applied the entries up to here, and still indexes them.
  std::uint64_t certain_until = 0;
  Purpose purpose = Purpose::kProgram;
  machine::Blob name = {};        // for the walk: with it, a peer can confirm a gap
  std::uint64_t item_bytes = 0;   // an estimate of the mean
  NodeId source = kNoNode;        // the peer to ask first; afterwards the one that had the entries
  std::uint64_t stream_last = 0;  // of a program's read: how far the store may read ahead
  // What it came to.
  bool is_lacking = false;
  std::uint64_t gap_until = 0;  // if lacking: no member that has answered has those before
  std::uint32_t count = 0;
  std::vector<std::byte> items = {};
  raft::NodeSet tried = {};
  raft::NodeSet lacking = {};  // the members that have confirmed the gap

  std::uint64_t expected_bytes(std::size_t items_bytes_max) const;
  // False: it is not the next one, or does not fit. The first one always fits.
  bool add(const machine::LogItem& item, std::size_t items_bytes_max);
};

// The replica, as streams see it.
class Host {
 public:
  virtual raft::NodeSet members() const = 0;
  // Those of them that have a link to this node.
  virtual raft::NodeSet peers() const = 0;
  // The first entry that the log has in memory.
  virtual raft::Index log_first() const = 0;
  // Of the link to the peer, as last measured; 0: not known.
  virtual Nanos round_trip(NodeId /*peer*/) const { return {}; }
  // The link takes more messages that can wait. Without room they may be lost, and they delay Raft.
  virtual bool has_room(NodeId /*peer*/) const { return true; }
  virtual void send(NodeId peer, const PeerMessage& message) = 0;
  virtual void on_read(const Read& read) = 0;
  // False: the program's request has ended, so the read can be dropped.
  virtual bool is_awaited(const Read& /*read*/) const { return true; }
  // No member has these entries. It is told again until the index knows.
  virtual void on_loss(machine::Bytes name, machine::StreamId stream, std::uint64_t first,
                       std::uint64_t last) = 0;

 protected:
  ~Host() = default;
};

class RemoteReads {
 public:
  // `on_done` gets each read, still lacking if no peer has the entries. It must not begin a read.
  RemoteReads(Host& host, std::size_t items_bytes_max, std::function<void(Read)> on_done)
      : host_(host), items_bytes_max_(items_bytes_max), on_done_(std::move(on_done)) {}

  void begin(Read read, raft::NodeSet keepers, Nanos now);
  void on_entries(NodeId from, const PeerMessage& message, Nanos now);
  void on_time(Nanos now);
  Nanos next_deadline() const;
  // Such a read waits for a window. Those who read ahead then begin no further one.
  bool has_waiting(Read::Purpose purpose) const {
    return waiting_.at(static_cast<std::size_t>(purpose)) > 0;
  }

 private:
  struct Fetch {
    Read read;
    raft::NodeSet keepers;
    std::uint32_t losses = 0;  // at the present peer
    std::uint64_t token = 0;
    FetchWindow::Sent sent = {};

    bool is_answered_by(const PeerMessage& reply) const;
  };
  struct Peer {
    explicit Peer(std::size_t items_bytes_max) : window(items_bytes_max) {}

    FetchWindow window;
    std::deque<Fetch> waiting, in_flight;
    Nanos due;  // of the next reply, while a fetch is in flight
  };

  std::size_t& waiting(const Fetch& fetch) {
    return waiting_.at(static_cast<std::size_t>(fetch.read.purpose));
  }
  NodeId choose_peer(const Fetch& fetch, raft::NodeSet among) const;
  void ask_next(Fetch fetch);
  bool may_send(NodeId id, const Peer& peer, std::uint64_t bytes) const;
  void send_waiting(Nanos now);
  void repeat_lost(NodeId id, Peer& peer, std::size_t count, Nanos now);
  void take_reply(NodeId from, const PeerMessage& reply, Read& read) const;
  void give_up(NodeId id, Peer& peer, bool may_ask_again);

  Host& host_;
  const std::size_t items_bytes_max_;
  const std::function<void(Read)> on_done_;
  std::map<NodeId, Peer> peers_;
  std::array<std::size_t, 3> waiting_{};  // by purpose
  NodeId source_ = kNoNode;               // of the latest entries
  std::uint64_t last_token_ = 0;
};

}  // namespace ringroad::stream
