// Gives a node's revocation lists and issuers to its peers, and takes theirs. The messages have the
// type of renewal.h. After byte 0, a RenewalMessage, in little-endian:
//
//   kRevoke     node id 2                         asks the authority to revoke that node
//   kListPart   digest 8, size 4, offset 4, bytes
//   kListAck    digest 8, size 4, received 4
//
// One part is in flight to a peer. A transfer without an answer starts again from its first part. A
// peer that has the same bytes acknowledges all of them at once.
//
// Pure, and bounded: at most kListBytesMax from each peer.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {

inline constexpr std::size_t kListBytesMax = std::size_t{4} << 20;  // about 100,000 entries

bool is_revocation_message(std::span<const std::byte> message);
std::vector<std::byte> make_revoke_request(NodeId node);
// kNoNode: it is no such request.
NodeId read_revoke_request(std::span<const std::byte> message);

class ListExchange {
 public:
  using Bytes = std::vector<std::byte>;
  // Returns whether the peer's lists were dealt with. If not, the peer sends them again later.
  using Install = absl::FunctionRef<bool(std::span<const std::byte> lists)>;

  // Nothing is sent while `lists` is empty, or longer than kListBytesMax.
  void set_lists(Bytes lists);
  // The peer may have restarted with other files.
  void on_handshake(NodeId peer) { peer_of(peer).sending = {.has_shaken_hands = true}; }
  // The next message for that peer; empty: none is due.
  Bytes poll_message(NodeId peer, Nanos now);
  // Returns the reply; empty: there is none.
  Bytes on_message(NodeId from, std::span<const std::byte> message, Install install);
  // Whether the peer was there for a handshake, and has not acknowledged the lists for long.
  bool is_overdue(NodeId peer) const;

 private:
  struct Peer {
    struct Sending {
      bool has_shaken_hands = false;
      bool is_done = false;
      std::uint32_t tries = 0;
      Nanos next_try{};
    } sending;
    std::uint64_t digest = 0;  // of what it is sending
    Bytes received;
  };
  Peer& peer_of(NodeId node) { return peers_.at(node.value - 1U); }
  Bytes part_at(std::size_t offset) const;

  Bytes lists_;
  std::uint64_t digest_ = 0;
  std::array<Peer, kNodesMax> peers_;
};

}  // namespace ringroad::control
