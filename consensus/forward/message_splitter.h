// Carries messages of consensus over links whose limit is below their size. Nodes can differ in
// /limits/message_bytes_max, and a log can hold entries from the time of a higher limit.
//
// The sender queues such a message and sends it in pieces. The receiver reassembles one message for
// each peer. If a piece is lost, so is the message, and consensus sends it again.
//
// The previous release says hello first, and sends pieces only after the reply.
//
// Pure: the caller reports the links and the time. All numbers are little-endian.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "consensus/forward/channel.h"
#include "dataplane/base/limits.h"

namespace ringroad::forward {

struct PieceHeader {
  enum class Type : std::uint8_t { kHello, kWelcome, kPiece };
  static constexpr std::uint16_t kFront = 0x0500;  // no other message of consensus begins so

  std::uint16_t front = kFront;
  Type type = Type::kHello;
  std::uint8_t zero = 0;
  std::uint32_t number = 0;  // of the message, so that pieces of two never join
  std::uint32_t message_bytes = 0;
  std::uint32_t offset = 0;  // of the bytes that follow the header
};
static_assert(sizeof(PieceHeader) == 16);

class MessageSplitter {
 public:
  // `first_number` is random. `send` gets no message above `own_bytes_max`.
  MessageSplitter(std::uint32_t own_bytes_max, std::uint32_t first_number, Send send);

  // The link is up, and takes messages of `bytes_max`. Another `session` drops what was
  // queued or received.
  void on_link_up(NodeId peer, std::uint32_t session, std::uint32_t bytes_max);
  void on_link_down(NodeId peer);
  // Of the link's latest session. Before the first one, this node's own limit.
  std::uint32_t link_bytes_max(NodeId peer) const { return at(peer).link_bytes_max; }

  // A message that must keep its order may bypass the queue only if this is false.
  bool has_queue(NodeId peer) const { return queued_.contains(peer); }
  bool has_room(NodeId peer) const { return at(peer).queue_bytes < queue_bytes_max_; }
  // A peer's queue takes no further message from this size on.
  void limit_queues(std::size_t bytes) { queue_bytes_max_ = bytes; }
  // Queues a message of any size. False: it is dropped, since the queue is full or the link is
  // down.
  bool queue(NodeId peer, std::vector<std::byte> message);
  // Sends as much as the links take. Call it again after kSendRetry while has_unsent().
  void flush();
  bool has_unsent() const { return !(queued_ | welcomes_).empty(); }

  static bool is_piece(Bytes message) {
    return message.size() >= 2 && message[0] == std::byte{0} &&
           message[1] == std::byte{PieceHeader::kFront >> 8};
  }
  // Takes a message for which is_piece() holds. Returns the message that it completes, if any.
  std::optional<std::vector<std::byte>> receive(NodeId from, Bytes piece);
  std::uint64_t malformed() const { return malformed_; }

 private:
  struct Peer {
    bool is_up = false;
    std::uint32_t session = 0, link_bytes_max = 0;
    std::deque<std::vector<std::byte>> queue;
    std::size_t queue_bytes = 0;
    PieceHeader sending;    // of the next piece of the queue's first message
    PieceHeader receiving;  // of the first piece of `received`
    std::vector<std::byte> received;
  };

  Peer& at(NodeId peer) { return peers_.at(peer.value - 1U); }
  const Peer& at(NodeId peer) const { return peers_.at(peer.value - 1U); }
  bool send_first(NodeId to);
  std::optional<std::vector<std::byte>> add_piece(Peer& peer, const PieceHeader& header,
                                                  Bytes bytes);

  const std::uint32_t own_bytes_max_;
  std::size_t queue_bytes_max_ = 32 << 20;
  std::uint32_t number_;
  const Send send_;
  std::array<Peer, kNodesMax> peers_;
  raft::NodeSet queued_, welcomes_;  // peers with something of that kind to send
  std::uint64_t malformed_ = 0;
};

}  // namespace ringroad::forward
