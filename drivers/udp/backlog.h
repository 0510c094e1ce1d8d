// Limits what waits in the kernel for each peer of a socket to about a millisecond, as TCP small
// queues do. The rest waits in the link, where urgent messages go first.
//
// The kernel counts queued bytes by socket only, so that count just turns the limits on. Some sends
// then carry a mark, which the kernel reports when the datagram reaches the driver. A peer is held
// only by its own marks, and only after one was reported. So a neighbour that does not answer ARP
// holds nobody, and a driver without such reports has no limit.
//
// Pure; owned by one io lcore.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/net/address.h"

namespace ringroad::udp_port {

// A lower bound for the limits. Behind other sockets' packets, a short queue gets almost none of
// the interface. So the bound doubles while that raises the rate by the square root of 2, and
// halves otherwise. It settles where the socket has about as much queued as the others.
class BacklogFloor {
 public:
  std::uint64_t bytes() const { return bytes_; }
  // `bytes` have left for a peer that had to wait at `limit`.
  void on_left(std::uint64_t bytes, std::uint64_t limit, Nanos now);
  void on_held(Nanos now) { needed_at_ = now; }
  // A bound that holds nobody gets no measurements, so it shrinks with time.
  void maybe_shrink(Nanos now);

 private:
  struct Round {
    Nanos began;
    std::uint64_t reports = 0, bytes = 0, limits = 0;  // sums
  };

  std::uint64_t bytes_ = 0;
  Round round_;
  std::uint64_t stale_bytes_ = 0;  // sent under the previous bound; the next round leaves them out
  double previous_limit_ = 0, previous_rate_ = 0;
  Nanos reported_, needed_at_, next_trial_;
};

class Backlog {
 public:
  static constexpr Nanos kWait = milliseconds(1);
  // A dropped mark is never reported. After this time without a report, a peer may send again.
  static constexpr Nanos kReportTimeout = milliseconds(50);

  // The kernel's count of the socket's queued bytes, before a send.
  void on_socket_bytes(std::uint64_t bytes, Nanos now);
  // The functions that take a peer are called only while it is on.
  bool is_on() const { return is_on_; }

  // How many datagrams of `frame_bytes` the next send to the peer may have. 0: it has to wait.
  std::size_t room(const IpEndpoint& to, std::size_t frame_bytes, Nanos now);
  bool wants_mark(const IpEndpoint& to, std::size_t bytes, Nanos now);
  // The kernel has queued a send. It numbers the marked ones from 0.
  void on_sent(const IpEndpoint& to, std::size_t bytes, bool is_marked, Nanos now);
  // The kernel has numbered a mark, and dropped its send.
  void skip_mark() { ++next_id_; }
  // The kernel numbers marks from 0 again. All that was sent counts as gone.
  void restart();
  // A mark has reached the driver, and so has everything before it for the same peer.
  void on_report(std::uint32_t id, Nanos now);

 private:
  static constexpr std::uint64_t kFirstLimit = std::uint64_t{32} * 1'024;
  // After so many, a peer has no limit. Its new route may have a driver without reports.
  static constexpr std::uint32_t kTimeoutsMax = 10;

  struct Peer {
    IpEndpoint to;
    // Positions in its bytes: sent, up to the latest mark, reported, and timed out.
    std::uint64_t sent = 0, marked = 0, left = 0, excused = 0;
    std::uint64_t limit = kFirstLimit, frame_bytes = 0;
    Nanos marked_at, heard_at, grown_at;
    std::uint32_t timeouts = kTimeoutsMax;  // since its latest report
    bool was_held = false;                  // since nothing was queued
    struct {                                // of a measurement of the rate
      Nanos began;
      std::uint64_t left = 0;
      bool was_late = false;  // a mark took longer than kWait
    } period;
  };
  struct Mark {
    Peer* peer = nullptr;
    std::uint32_t id = 0;
    std::uint64_t end = 0;  // in the peer's bytes
    Nanos sent_at;
  };

  Peer& peer_of(const IpEndpoint& to);
  std::uint64_t limit_of(const Peer& peer) const;
  void adjust_limit(Peer& peer, Nanos now);

  bool is_on_ = false;
  Nanos on_until_;
  BacklogFloor floor_;
  std::array<Peer, std::size_t{2} * kNodesMax> peers_;  // a ring, for both endpoints of every peer
  std::size_t peers_added_ = 0;
  std::array<Mark, 1'024> marks_;  // by id
  std::uint32_t next_id_ = 0;
};

}  // namespace ringroad::udp_port
