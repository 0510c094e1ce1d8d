// Sends a burst of packets through UDP sockets. Neighbouring packets of one size and destination go
// to the kernel as one large datagram, which the card or the kernel splits again (GSO).
//
// Owned by one io lcore. It neither blocks nor allocates.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <span>

#include "drivers/port.h"
#include "drivers/udp/socket.h"

namespace ringroad::udp_port {

// The kernel's limits for one send.
inline constexpr std::size_t kSegmentsMax = 64;
inline constexpr std::size_t kDatagramsBytesMax = 65'000;

class Sender {
 public:
  // Returns how many packets, from the first on, were sent or counted as dropped. The others found
  // the kernel's buffers full. The caller still owns all of them.
  std::size_t send(std::span<const Socket> sockets, std::span<rte_mbuf* const> packets,
                   PortStatistics& statistics);

  // As PortQueue::unroutable().
  std::uint64_t unroutable() const { return unroutable_; }

 private:
  std::size_t send_run(const Socket& socket, const IpEndpoint& to, std::span<iovec> payloads,
                       PortStatistics& statistics);

  bool can_segment_ = true;
  std::uint64_t unroutable_ = 0;
};

}  // namespace ringroad::udp_port
