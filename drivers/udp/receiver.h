// Reads UDP sockets. The kernel may hand over many datagrams of one sender as one (GRO). A sink
// takes them where they lie. Otherwise each becomes a packet, and those that do not fit into a
// burst wait here for the next one.
//
// Owned by one io lcore. It neither blocks nor allocates, except for mbufs from the pool.
#pragma once

#include <array>
#include <cstddef>
#include <span>

#include "dataplane/net/socket_packets.h"
#include "drivers/port.h"
#include "drivers/udp/backlog.h"
#include "drivers/udp/socket.h"

struct rte_mempool;

namespace ringroad::udp_port {

class Receiver {
 public:
  // Packets are addressed to `mac`. The pool outlives this.
  Receiver(rte_mempool* pool, MacAddress mac) : pool_(pool), mac_(mac) {}

  // Reads the socket once. False if it had nothing. Invariant: !has_datagrams().
  bool read(const Socket& socket, PortStatistics& statistics);
  bool has_datagrams() const { return !unread_.payload.empty(); }
  const IpEndpoint& sender() const { return unread_.from; }
  void discard() { unread_.payload = {}; }
  // Directly after read(). Returns how many datagrams the sink has taken: all or none.
  std::size_t offer(DatagramsSink& sink, PortStatistics& statistics);
  // Fills `out` from the front with what read() got. Returns how many; the caller owns them.
  std::size_t take(std::span<rte_mbuf*> out, PortStatistics& statistics);

  // Reads up to out.size() ICMP errors. Those about the path MTU become packets, as in take().
  // Links need no others: they notice an unreachable peer by its silence. The reports of marks
  // come the same way, and go to the socket's `backlog`, which may be null.
  std::size_t take_errors(const Socket& socket, Backlog* backlog, std::span<rte_mbuf*> out);

 private:
  rte_mempool* const pool_;
  const MacAddress mac_;
  UdpDatagram unread_;             // its payload lies in buffer_
  std::size_t segment_bytes_ = 0;  // of each datagram in it, but the last
  alignas(64) std::array<std::byte, 65'536> buffer_;
};

}  // namespace ringroad::udp_port
