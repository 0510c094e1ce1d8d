// Decides whether a broadcast waits for a peer that is at its limit of messages, or skips it.
// It waits while the peer's messages complete, and skips a peer that has stalled. Reads no clock.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad::client {

class BroadcastPacer {
 public:
  // A peer has stalled after this long without a completion: 50 ms and two round trips. Shared
  // memory does not show a link's round trip, so this allows for one of 300 ms.
  static constexpr Nanos kPause = milliseconds(650);

  void on_completed(std::uint32_t node, std::uint32_t messages) {
    if (node <= kNodesMax) peers_[node].completed += messages;
  }

  // A peer stays stalled until half of its backlog has completed. Otherwise one that completes a
  // message now and then would cause a pause each time.
  bool is_stalled(std::uint16_t node) const {
    return peers_[node].completed < peers_[node].recovers_at;
  }

  // Whether to wait for a peer that is at its limit, with `backlog` messages, and not stalled yet.
  bool waits_for(std::uint16_t node, std::uint32_t backlog, Nanos now) {
    Peer& peer = peers_[node];
    if (peer.deadline == Nanos{} || peer.completed != peer.completed_seen) {
      peer.completed_seen = peer.completed;
      peer.deadline = now + kPause;
    }
    if (now >= peer.deadline) {
      peer.recovers_at = peer.completed + (backlog + 1) / 2;
      return false;
    }
    if (retry_at_ <= now || peer.deadline < retry_at_) retry_at_ = peer.deadline;
    return true;
  }

  // When a waiting sender must try again, at the latest. Progress does not postpone it, so a timer
  // that follows it is seldom set. 0: no broadcast has waited yet.
  Nanos retry_at() const { return retry_at_; }

 private:
  struct Peer {
    std::uint64_t completed = 0;
    std::uint64_t completed_seen = 0;  // when the deadline was set
    std::uint64_t recovers_at = 0;     // of `completed`
    Nanos deadline{};
  };

  std::array<Peer, kNodesMax + 1> peers_{};
  Nanos retry_at_{};
};

}  // namespace ringroad::client
