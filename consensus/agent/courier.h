// Carries notes between agents. A note that no message holds travels in pieces. Notes that find no
// room wait here, in a queue for each receiver, so that a halted one delays nobody else.
//
// It knows no attachment and no clock.
#pragma once

#include <deque>
#include <functional>
#include <map>

#include "consensus/agent/formats.h"

namespace ringroad::agent {

// Where an agent gets its notes.
struct Address {
  raft_node_id_t node = 0;
  std::uint32_t type = 0;
  auto operator<=>(const Address&) const = default;
};

enum class Room : std::uint8_t {
  kFree,
  kSoon,  // the receiver reads, and the sender is faster
  kNone,  // the receiver does not read, and much waits for it
};

class Courier {
 public:
  using Transmit = std::function<dist_net_error_t(const Address&, Bytes, std::uint64_t token)>;

  Courier(Transmit transmit, std::uint32_t own_type, std::size_t message_bytes_max)
      : transmit_(std::move(transmit)), own_type_(own_type), bytes_max_(message_bytes_max) {}

  // A link gives room back only once a round trip. So receivers on other nodes than `own_node` get
  // twice this time more before they count as stalled.
  void set_path_time(raft_node_id_t own_node, Nanos time) {
    own_node_ = own_node;
    path_time_ = time;
  }
  Room room(const Address& to, Nanos now) const;
  // Never DIST_NET_WOULD_BLOCK: ask room() before. Tokens are below 2^47.
  dist_net_error_t send(const Address& to, Bytes note, std::uint64_t token, Nanos now);
  // Turns the outcomes of messages into those of notes. None: it is of a piece before the last.
  std::optional<dist_net_outcome_t> on_outcome(std::uint64_t token, dist_net_outcome_t outcome);
  // Sends what waits, and returns when to do so again. `unsent` gets the tokens of lost notes.
  Nanos poll(Nanos now, std::vector<std::uint64_t>& unsent);
  // Whether something waits for a receiver that reads. The first form checks all receivers.
  bool is_busy(Nanos now) const;
  bool is_busy(const Address& to, Nanos now) const;
  // The agent there has gone. Others may share its address.
  void on_gone(const Address& address, Nanos now);

  // A sender, and the type that it sends to.
  using Way = std::pair<Address, std::uint32_t>;
  // The whole note, if this was its last piece.
  std::optional<Buffer> on_piece(const Way& from, const Note& piece);

 private:
  struct Waiting {
    Buffer note;
    std::uint64_t token = 0;
    std::size_t sent = 0;
    Nanos serial = {};  // tells its pieces from those of others
  };
  struct Arriving {
    Nanos serial;
    std::uint64_t whole_bytes;
    Buffer note;
  };
  struct Queue {
    std::deque<Waiting> notes;
    std::size_t bytes = 0;
    Nanos moved_at;
  };

  bool is_moving(const Address& to, const Queue& queue, Nanos now) const;
  dist_net_error_t send_some(const Address& to, Waiting& waiting);

  Transmit transmit_;
  const std::uint32_t own_type_;
  const std::size_t bytes_max_;
  raft_node_id_t own_node_ = 0;
  Nanos path_time_;
  std::map<Address, Queue> queues_;  // none is empty
  std::size_t queued_bytes_ = 0, arrived_bytes_ = 0;
  std::map<Way, Arriving> arriving_;
  std::int64_t last_serial_ = 0;
  // By token, the notes in pieces that have no outcome yet. True: a piece may be lost.
  std::map<std::uint64_t, bool> in_pieces_;
  std::vector<std::uint64_t> dropped_;  // by on_gone()
};

}  // namespace ringroad::agent
