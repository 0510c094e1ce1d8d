// The sockets of one io lcore, as a queue of the udp port. Owned by that lcore.
//
// Each burst reads the sockets for frames, one for each address of the node. The sockets of the
// other source ports only send. Discovery and ICMP
// errors are rare, so epoll is asked about them only after wake-ups without frames, and now and
// then under load. Epoll costs each packet a callback in the kernel, so the sockets for frames
// leave it while the loop does not sleep. The reports for the sender's Backlog come as errors too,
// and are read at once while a peer waits for them.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "drivers/port.h"
#include "drivers/udp/receiver.h"
#include "drivers/udp/sender.h"

namespace ringroad::udp_port {

class Queue final : public PortQueue {
 public:
  Queue(rte_mempool* pool, MacAddress mac) : receiver_(pool, mac) {}

  enum class Use : std::uint8_t { kFrames, kSource, kDiscovery };
  // While no lcore uses the queue, and in the order of Use.
  absl::Status add(Socket socket, Use use);
  void close();

  std::uint16_t receive_burst(std::span<rte_mbuf*> out) override { return receive(nullptr, out); }
  std::uint16_t receive_into(DatagramsSink& sink, std::span<rte_mbuf*> out) override {
    return receive(&sink, out);
  }
  std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) override;
  Claim claim_datagrams(const IpEndpoint& from, const IpEndpoint& to, std::size_t bytes_max,
                        std::span<std::byte>& room) override;
  void commit_datagrams(const IpEndpoint& from, const IpEndpoint& to,
                        std::span<const std::span<std::byte>> datagrams) override {
    sender_.commit(from, to, datagrams);
  }
  std::optional<std::uint16_t> source_port(const IpAddress& from,
                                           std::uint8_t choice) const override;
  void publish() override { sender_.flush(); }
  int wait_descriptor() const override { return events_.get(); }
  bool arm() override;
  void disarm() override;
  PortStatistics statistics() const override;
  std::uint64_t unroutable() const override { return sender_.unroutable(); }

 private:
  bool watch(int operation, const Socket* socket, std::uint32_t events);
  std::uint16_t receive(DatagramsSink* sink, std::span<rte_mbuf*> out);
  std::size_t receive_frames(DatagramsSink* sink, std::span<rte_mbuf*> out);
  std::size_t take_errors(const Socket& socket, std::span<rte_mbuf*> out) {
    return receiver_.take_errors(socket, sender_.backlog_of(socket), out);
  }
  std::size_t receive_rare(std::span<rte_mbuf*> out);

  std::vector<Socket> sockets_;
  std::size_t frame_sockets_ = 0;    // at the front of sockets_
  std::size_t sending_sockets_ = 0;  // those, and the ones of other source ports
  FileDescriptor events_;            // epoll, with all of them
  std::size_t unwatched_ = 0;        // except so many at the front
  std::uint32_t bursts_ = 0, armed_at_ = 0;
  std::uint32_t wakeups_ = 0;  // since frames arrived, or epoll was asked
  bool skips_read_ = false;
  bool was_idle_ = true;  // the latest burst had no frames
  PortStatistics statistics_;
  Sender sender_{sockets_, statistics_};
  Receiver receiver_;
};

}  // namespace ringroad::udp_port
