// A port moves packets in and out of a node. It has one or more queues, and a node polls a queue.
// Behind this interface are DPDK ethdevs, our own memif, UDP sockets, and segments.
//
// One io lcore owns the port and calls service(). Each queue belongs to one io lcore, the port's or
// another. start() and stop() may come from any thread while nobody uses the port or its queues. No
// call blocks.
// Packets are single-segment mbufs, each with a whole Ethernet frame without FCS.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/base/add_counters.h"
#include "dataplane/base/ids.h"
#include "dataplane/net/address.h"
#include "drivers/bond_members.h"

struct rte_mbuf;
struct rte_mempool;

namespace ringroad {

struct CardReading;  // drivers/card_reading.h

struct PortCapabilities {
  std::string kind;          // "memif", "tap", "null", ...
  std::string driver;        // DPDK's name, or "ringroad-memif"
  std::uint32_t mtu = 1500;  // largest IP packet, bytes
  bool checksum_offload = false;
  bool fills_udp_checksum = false;  // where the configuration wants one: the node need not
  bool has_descriptor = false;      // its queues have a wait_descriptor()
  bool shared_memory = false;       // never leaves the machine
  bool is_read_by_core = false;     // another core reads packets where they lie, and no card
  bool is_relayed = false;          // its packets pass another io lcore, which wakes this one
  bool is_socket = false;           // the kernel routes its packets, which are UDP only
  std::uint32_t receive_buffer_bytes = 0;  // of each socket
  std::uint32_t card_ring_packets = 0;     // of each receive queue, if it drops further ones
  Nanos card_hold{};                       // the card may hide a received packet for so long
  std::uint64_t link_bits_per_s = 0;       // 0: not known or not meaningful
  // Settings of the configuration that the device lacks, in words. Empty: it has all.
  std::string shortfall;
  // Why the port started without its card, for which it waits. Empty: the card was there.
  std::string absence;
};

// Counters of a port, or of one of its queues, which has no link changes.
struct PortStatistics {
  std::uint64_t packets_received = 0, packets_sent = 0;
  std::uint64_t bytes_received = 0, bytes_sent = 0;
  std::uint64_t received_too_long = 0;   // dropped: no room in one buffer
  std::uint64_t received_malformed = 0;  // dropped: by memif's checks, or by a card's
  std::uint64_t received_no_buffer = 0;  // left in the ring for want of mbufs, or lost by a card
  std::uint64_t send_ring_full = 0;      // packets refused by transmit_burst, and claims by claim
  std::uint64_t send_too_long = 0;       // dropped: the medium can never carry it
  std::uint64_t link_changes = 0;
  std::uint64_t packets_joined = 0;  // of those received: came in several buffers

  void add(const PortStatistics& other) { add_counters(*this, other); }
};

// The pools of a port's queues, with buffers of one size. They outlive the port.
class QueuePools {
 public:
  QueuePools() = default;
  QueuePools(rte_mempool* for_all) : pools_{for_all} {}  // NOLINT(google-explicit-constructor)
  void add(rte_mempool* pool) { pools_.push_back(pool); }
  rte_mempool* of(std::size_t queue) const {
    return pools_.empty() ? nullptr : pools_[queue % pools_.size()];
  }

 private:
  std::vector<rte_mempool*> pools_;
};

// What one read of a socket has got: datagrams of one sender, side by side. Each has
// `segment_bytes`, but the last may be shorter. They are valid, and writable, during one call.
struct Datagrams {
  IpEndpoint from, to;
  std::span<std::byte> bytes;
  std::size_t segment_bytes = 0;

  std::size_t count() const { return (bytes.size() + segment_bytes - 1) / segment_bytes; }
  std::span<std::byte> at(std::size_t index) const {
    const std::span<std::byte> rest = bytes.subspan(index * segment_bytes);
    return rest.first(std::min(rest.size(), segment_bytes));
  }
};

// Takes frames from a socket's buffer, so that they need no headers and no mbufs.
class DatagramsSink {
 public:
  // False: it takes none of them, and they become packets.
  [[nodiscard]] virtual bool on_datagrams(const Datagrams& datagrams) = 0;

 protected:
  ~DatagramsSink() = default;
};

// One queue in and one queue out.
class PortQueue {
 public:
  // Fills `out` from the front with up to out.size() packets, which the caller then owns.
  virtual std::uint16_t receive_burst(std::span<rte_mbuf*> out) = 0;

  // As receive_burst(). A socket first offers its datagrams to the sink, as long as that keeps them
  // in order. Together with the packets, it reads about out.size() of them.
  virtual std::uint16_t receive_into(DatagramsSink& /*sink*/, std::span<rte_mbuf*> out) {
    return receive_burst(out);
  }

  // Takes ownership of the first N packets and returns N; the caller keeps the rest.
  virtual std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) = 0;

  // False while the other end of a memif lacks this queue. receive_burst() updates it.
  virtual bool has_peer() const { return true; }

  // Building in place, for ports that would copy a packet into memory of their own. claim() offers
  // room for one packet of the full MTU and its Ethernet header. commit() makes a packet of the
  // bytes written there; without it the room is offered again. publish() shows the committed
  // packets to the other end, and comes before receive_burst, service and arm. transmit_burst may
  // come between: it keeps the order, and publishes too. Bytes may be written past the cache, from
  // kAwayBytesMin on; publishing has the fence for them. The other end can write in that memory, so
  // that nothing read back from it is trusted.
  enum class Claim : std::uint8_t {
    kReady,
    kFull,     // no room now
    kHeld,     // no room for this destination now; wait_descriptor() usually signals the end
    kNotHere,  // not by this port, or not with this peer's buffers: use transmit_burst
  };
  virtual Claim claim(std::span<std::byte>& /*room*/) { return Claim::kNotHere; }
  virtual void commit(std::uint32_t /*bytes*/) {}
  // Building in place for a socket, without headers. claim_datagrams() offers room for a number of
  // datagrams of `bytes_max`, at least one. commit_datagrams() takes those that were written there,
  // side by side. They leave by publish() at the latest.
  virtual Claim claim_datagrams(const IpEndpoint& /*from*/, const IpEndpoint& /*to*/,
                                std::size_t /*bytes_max*/, std::span<std::byte>& /*room*/) {
    return Claim::kNotHere;
  }
  virtual void commit_datagrams(const IpEndpoint& /*from*/, const IpEndpoint& /*to*/,
                                std::span<const std::span<std::byte>> /*datagrams*/) {}
  // For a socket: one of the kSourcePorts UDP ports that this queue sends from at that address.
  // Port 0 is the one that the node listens at.
  virtual std::optional<std::uint16_t> source_port(const IpAddress& /*from*/,
                                                   std::uint8_t /*choice*/) const {
    return std::nullopt;
  }
  // Whether the other end's core is so far that many bytes get there sooner past the caches.
  virtual bool is_reader_far() const { return true; }
  virtual void publish() {}

  // A descriptor that becomes readable when there may be packets, or -1. That of queue 0 also wakes
  // for service().
  virtual int wait_descriptor() const = 0;
  // False while packets may arrive without making it readable.
  virtual bool has_signal() const { return wait_descriptor() >= 0; }
  // Asks for wake-ups through that descriptor. False when packets are there already.
  virtual bool arm() = 0;
  virtual void disarm() = 0;

  // A copy of the queue's counters.
  virtual PortStatistics statistics() const = 0;
  // Packets that the kernel refused to send: for want of a route, by a filter, or in a full queue.
  virtual std::uint64_t unroutable() const { return 0; }

 protected:
  ~PortQueue() = default;  // the port's to destroy
};

class Port {
 public:
  virtual ~Port() = default;

  virtual absl::Status start() = 0;
  virtual void stop() = 0;
  // The multicast groups that the node listens to, told once it has started. For cards that let in
  // only those that they know.
  virtual void join(std::span<const MacAddress> /*groups*/) {}

  // Queues live as long as the port, also while it is stopped.
  virtual std::uint16_t queue_count() const = 0;
  virtual PortQueue& queue(std::uint16_t index) = 0;

  // Applies changes of the port's control side (memif peers that came or went, link changes)
  // between bursts. Returns how many.
  virtual std::uint32_t service(Nanos now) = 0;

  virtual bool is_link_up() const = 0;
  virtual MemberStates member_states() const { return {}; }  // of a bond; any thread
  virtual MacAddress mac() const = 0;
  virtual const PortCapabilities& capabilities() const = 0;
  // Those of queue 0, and what only the port can count. Other lcores write those of their queues.
  virtual PortStatistics statistics() const = 0;
  // Appends what its cards have reported about themselves lately. It allocates, and is for threads
  // other than the io lcores.
  virtual void add_cards(std::vector<CardReading>& /*cards*/) const {}
};

// A port that is its own only queue. One statistics() serves both.
class SingleQueuePort : public PortQueue, public Port {
 public:
  std::uint16_t queue_count() const final { return 1; }
  PortQueue& queue(std::uint16_t /*index*/) final { return *this; }
  PortStatistics statistics() const override = 0;
};

}  // namespace ringroad
