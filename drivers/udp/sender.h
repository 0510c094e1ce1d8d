// Sends datagrams through UDP sockets. They are built in its buffer, each right behind the previous
// one. So neighbours of one size and destination go to the kernel as one large datagram, which the
// card or the kernel splits again (GSO).
//
// Owned by one io lcore. It neither blocks nor allocates, except to log a route that refuses GSO.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "dataplane/net/stack.h"
#include "drivers/port.h"
#include "drivers/udp/backlog.h"
#include "drivers/udp/socket.h"

namespace ringroad::udp_port {

class Sender {
 public:
  // Both outlive it. The sockets change only after forget_sockets().
  Sender(const std::vector<Socket>& sockets, PortStatistics& statistics)
      : sockets_(sockets), statistics_(statistics) {}

  // How many datagrams the next commit for `to` should have at most. 0: enough wait in the kernel.
  std::size_t datagrams_allowed(const IpEndpoint& from, const IpEndpoint& to,
                                std::size_t bytes_max);
  // Room for as many datagrams of `bytes_max`, below 64 KB, as the next system call can take, and
  // at least for one. Empty while a socket is full.
  std::span<std::byte> claim(std::size_t bytes_max);
  // Takes datagrams that lie side by side from the start of that room. None is empty.
  void commit(const IpEndpoint& from, const IpEndpoint& to,
              std::span<const std::span<std::byte>> datagrams);
  // Copies the datagram out of a packet that the stack has built. False while a socket is full.
  [[nodiscard]] bool add_packet(std::span<const std::byte> packet);
  // Sends what was committed, or counts it as dropped. A full socket keeps it for the next call.
  void flush();
  // Null: the latest flush() left nothing.
  const Socket* full_socket() const { return full_socket_; }
  void forget_sockets();

  // Null if the socket reports no marks.
  Backlog* backlog_of(const Socket& socket) {
    Watch* const watch = watch_of(socket);
    return watch == nullptr ? nullptr : &watch->backlog;
  }
  // A bit for each socket on which a mark was sent, or a peer was held, since the previous call.
  unsigned take_reports_due() { return std::exchange(reports_due_, 0); }

  // As PortQueue::unroutable().
  std::uint64_t unroutable() const { return unroutable_; }

 private:
  // The kernel's limits for one send.
  static constexpr std::size_t kSegmentsMax = 64, kSendBytesMax = 65'000;
  static constexpr std::size_t kRunsToFlush = 16;

  // Payloads that one send can carry. Only the last may be shorter than the others.
  struct Run {
    const Socket* socket = nullptr;
    IpEndpoint to;
    std::span<std::byte> bytes;  // not sent yet
    std::size_t segment_bytes = 0;
  };

  // Linux refuses GSO by route, as with IPsec. Routes change, so it is tried again now and then.
  struct GsoRefusal {
    IpAddress to;
    std::uint32_t single_sends_left = 0;
  };

  // The kernel's queue of one socket for frames.
  struct Watch {
    std::size_t unchecked_bytes = 0;  // sent since the clock was read
    Nanos next_check;                 // of the socket's queued bytes
    Backlog backlog;
  };

  Watch* watch_of(const Socket& socket) {
    const auto index = static_cast<std::size_t>(&socket - sockets_.data());
    return socket.reports_marks && index < watches_.size() ? &watches_[index] : nullptr;
  }
  unsigned bit_of(const Socket& socket) const { return 1U << (&socket - sockets_.data()); }
  void discard();
  bool send(Run& run);
  int send_datagrams(const Run& run, std::span<std::byte> bytes);
  int send_watched(const Run& run, std::span<std::byte> bytes);
  GsoRefusal* find_refusal(const IpAddress& to);
  bool should_try_gso(const IpAddress& to);
  void on_gso_refused(const IpAddress& to);

  const std::vector<Socket>& sockets_;
  PortStatistics& statistics_;
  std::array<GsoRefusal, 128> refusals_;  // a ring, with space for both addresses of every peer
  std::size_t refusals_added_ = 0;
  std::uint64_t unroutable_ = 0;
  const Socket* full_socket_ = nullptr;
  unsigned reports_due_ = 0;
  std::array<Watch, std::size_t{2} * kSourcePorts>
      watches_;  // by socket: those that send frames come first

  std::array<Run, kRunsToFlush + kSegmentsMax> runs_;  // each datagram of a commit may start one
  std::size_t run_count_ = 0;
  std::size_t segments_left_ = 0;  // that the latest run can take
  std::size_t used_ = 0;           // of the buffer
  alignas(64) std::array<std::byte, kSendBytesMax + 65'536> buffer_{};
};

}  // namespace ringroad::udp_port
