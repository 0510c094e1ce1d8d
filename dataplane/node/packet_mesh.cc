#include "dataplane/node/packet_mesh.h"

#include <rte_mbuf.h>
#include <rte_ring.h>

#include <cstdlib>

#include "dataplane/base/check.h"
#include "dataplane/base/limits.h"

namespace ringroad {

void PacketRing::Freed::operator()(void* memory) const { std::free(memory); }

PacketRing::PacketRing() {
  const auto bytes = static_cast<std::size_t>(rte_ring_get_memsize(kLcoreRingPackets));
  memory_.reset(std::aligned_alloc(
      kCacheLineBytes, (bytes + kCacheLineBytes - 1) / kCacheLineBytes * kCacheLineBytes));
  RR_CHECK(memory_ != nullptr);
  ring_ = static_cast<rte_ring*>(memory_.get());
  RR_CHECK(rte_ring_init(ring_, "packets", kLcoreRingPackets, RING_F_SP_ENQ | RING_F_SC_DEQ) == 0);
}

PacketRing::~PacketRing() {
  rte_mbuf* packet = nullptr;
  while (pop({&packet, 1}) == 1) rte_pktmbuf_free(packet);
}

std::uint16_t PacketRing::push(std::span<rte_mbuf*> packets) {
  return static_cast<std::uint16_t>(
      rte_ring_sp_enqueue_burst(ring_, reinterpret_cast<void**>(packets.data()),
                                static_cast<unsigned>(packets.size()), nullptr));
}

std::uint16_t PacketRing::pop(std::span<rte_mbuf*> packets) {
  return static_cast<std::uint16_t>(
      rte_ring_sc_dequeue_burst(ring_, reinterpret_cast<void**>(packets.data()),
                                static_cast<unsigned>(packets.size()), nullptr));
}

bool PacketRing::empty() const { return rte_ring_empty(ring_) == 1; }

}  // namespace ringroad
