// Packets that one io lcore of a node hands to another, by a ring for each two. They are received
// frames of another lcore's lane, and packets that lcore 0 sends for an lcore without a queue of
// the port. Lcore 0 has the only queue of a second port. Also, for a tap on lcore 0, copies of what
// passed the queues of others. Allocated at start.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <span>

#include "drivers/port.h"

struct rte_mbuf;
struct rte_ring;

namespace ringroad {

// One lcore fills it, one empties it.
class PacketRing {
 public:
  PacketRing();
  ~PacketRing();  // gives its packets back to their pool
  PacketRing(const PacketRing&) = delete;
  PacketRing& operator=(const PacketRing&) = delete;

  // Both return how many packets changed hands, from the first on.
  std::uint16_t push(std::span<rte_mbuf*> packets);
  std::uint16_t pop(std::span<rte_mbuf*> packets);
  bool empty() const;

 private:
  struct Freed {
    void operator()(void* memory) const;
  };
  std::unique_ptr<void, Freed> memory_;
  rte_ring* ring_ = nullptr;
};

class PacketMesh {
 public:
  explicit PacketMesh(std::uint32_t lcores) : lcores_(lcores) {
    for (std::uint32_t i = 0; i < lcores * lcores; ++i) received_.emplace_back();
    for (std::uint32_t i = 0; i < lcores; ++i) {
      outgoing_.emplace_back();
      outgoing_by_second_.emplace_back();
      tapped_.emplace_back();
    }
  }
  std::uint32_t lcores() const { return lcores_; }
  PacketRing& received(std::uint32_t from, std::uint32_t to) {
    return received_[from * lcores_ + to];
  }
  PacketRing& outgoing(std::uint32_t from) { return outgoing_[from]; }
  PacketRing& outgoing_by_second(std::uint32_t from) { return outgoing_by_second_[from]; }
  PacketRing& tapped(std::uint32_t from) { return tapped_[from]; }

 private:
  const std::uint32_t lcores_;
  std::deque<PacketRing> received_, outgoing_, outgoing_by_second_, tapped_;
};

// The port as an lcore sees it that has no queue there: lcore 0 sends for it, and hands it the
// frames that are its.
class RelayedQueue final : public PortQueue {
 public:
  explicit RelayedQueue(PacketRing& outgoing) : outgoing_(outgoing) {}

  std::uint16_t receive_burst(std::span<rte_mbuf*>) override { return 0; }
  std::uint16_t transmit_burst(std::span<rte_mbuf*> packets) override {
    return outgoing_.push(packets);
  }
  int wait_descriptor() const override { return -1; }
  bool arm() override { return true; }
  void disarm() override {}
  PortStatistics statistics() const override { return {}; }  // counted by lcore 0

 private:
  PacketRing& outgoing_;
};

}  // namespace ringroad
