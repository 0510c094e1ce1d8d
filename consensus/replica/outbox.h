// Sends a replica's messages to its peers. It may lose, repeat and reorder them. Called in the
// replica's thread.
#pragma once

#include <cstddef>
#include <span>

#include "consensus/core/message.h"

namespace ringroad::consensus {

class Outbox {
 public:
  virtual ~Outbox() = default;
  // Raft's. Its data is valid during the call. To keep payloads of entries longer, reference them
  // (RaftReplica::payloads).
  virtual void send(const raft::Message& message) = 0;
  // The Byzantine mode's (consensus/byzantine/items.h); copied. False: no room now.
  virtual bool send_bytes(NodeId /*to*/, std::span<const std::byte> /*message*/) { return false; }
  // Likewise, for a short message that may pass the entries and snapshots that wait for the link.
  virtual bool send_urgent(NodeId to, std::span<const std::byte> message) {
    return send_bytes(to, message);
  }
  // The link to the peer is up.
  virtual bool is_connected(NodeId peer) const = 0;
  // The link's smoothed round trip, with the path's queue. It stays while the link is down. 0: none
  // was measured.
  virtual Nanos round_trip(NodeId /*peer*/) const { return {}; }
  // For how long the link has received nothing, not even an acknowledgement. kNever: not known.
  virtual Nanos silence(NodeId /*peer*/) const { return kNever; }
  // The peer takes more messages that can wait. Without room, messages may be lost.
  virtual bool has_room(NodeId /*peer*/) const { return true; }
};

}  // namespace ringroad::consensus
