// The two packet rings of a connected memif and the copies in and out of them: the fast path.
//
// Owned by its queue's thread. Invariants: our own indices are private; they are written to
// shared memory, and never read back. A slave finds every buffer by its own layout. A master reads
// each descriptor once, and then checks its region, offset and length. A peer's index that claims
// more than a ring of packets breaks the pair: nothing moves any more and the interface disconnects
// in its next service().
//
// Does not know sockets or handshakes, and maps nothing.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/kernels/kernels.h"
#include "dataplane/system/core_distance.h"
#include "drivers/memif/protocol.h"
#include "drivers/memif/region.h"

namespace ringroad::memif {

enum class Role : std::uint8_t { kMaster, kSlave };

struct Statistics {
  std::uint64_t packets_received = 0, packets_sent = 0;
  std::uint64_t bytes_received = 0, bytes_sent = 0;
  std::uint64_t received_too_long = 0, received_malformed = 0, send_ring_full = 0;
  std::uint64_t send_too_long = 0;  // dropped: would not fit the peer's whole empty ring
  std::uint64_t connects = 0, disconnects = 0, protocol_errors = 0;
};

// Copy in and copy out: `data` is the caller's memory, `length` what is or was copied.
struct ReceiveBuffer {
  std::byte* data = nullptr;
  std::uint32_t capacity = 0;
  std::uint32_t length = 0;
};
struct TransmitBuffer {
  const std::byte* data = nullptr;
  std::uint32_t length = 0;
};

// Whether a packet can be built in the next buffer of the outbound ring.
enum class Claim : std::uint8_t {
  kReady,
  kFull,      // the peer has not given one back yet
  kTooSmall,  // the peer's buffers are: transmit() spreads packets over several
};

// How a slave divides its region: both rings, then the buffers of S2M, then those of M2S. Buffers
// are an odd number of cache lines apart, so that short packets spread over all cache sets.
struct SlaveLayout {
  std::uint8_t ring_size_log2;
  std::uint32_t buffer_bytes;
  std::uint32_t base = 0;  // each queue begins where the one before it ends

  std::uint32_t slots() const { return std::uint32_t{1} << ring_size_log2; }
  std::uint32_t stride() const { return (buffer_bytes + 63) / 64 * 64 + 64; }
  std::uint32_t s2m_offset() const { return base; }
  std::uint32_t m2s_offset() const { return base + (ring_bytes_32() + 63) / 64 * 64; }
  std::uint32_t s2m_buffers() const { return (m2s_offset() + ring_bytes_32() + 63) / 64 * 64; }
  std::uint32_t m2s_buffers() const { return s2m_buffers() + slots() * stride(); }
  std::uint64_t region_bytes() const {
    return std::uint64_t{m2s_buffers()} + std::uint64_t{slots()} * stride();
  }

 private:
  std::uint32_t ring_bytes_32() const {
    return static_cast<std::uint32_t>(ring_bytes(ring_size_log2));
  }
};

class Rings {
 public:
  // `kernels` copy what is received; null: plain copies.
  explicit Rings(const Kernels* kernels) : kernels_(kernels) {}

  // Writes cookies and descriptors; packets flow once offer_buffers() was called.
  void attach_as_slave(const Region& region, const SlaveLayout& layout);
  void offer_buffers();

  // False when a ring lies outside its region or isn't one.
  bool attach_as_master(std::span<const Region> regions, const AddRing& s2m, const AddRing& m2s);

  std::size_t receive(std::span<ReceiveBuffer> packets, Statistics* statistics);
  // Reading in place; see Interface.
  std::span<const std::byte> peek();
  void skip(std::size_t length, Statistics* statistics);
  // Copies packets into the ring. publish() is to follow.
  std::size_t transmit(std::span<const TransmitBuffer> packets, Statistics* statistics);
  // A packet built in place; see Interface.
  Claim claim(std::uint32_t bytes, std::span<std::byte>* room, Statistics* statistics);
  void commit(std::uint32_t length, Statistics* statistics);
  // Shows the peer the packets since the last call. True when it asked to be woken.
  [[nodiscard]] bool publish();

  // Stops masking the bell; false, and masked again, when packets are there.
  bool arm();
  void disarm();

  bool is_broken() const { return broken_; }
  bool is_peer_far() const { return distance_.is_far(); }

 private:
  // One ring as one end sees it.
  struct View {
    RingHeader* header = nullptr;
    std::byte* slots = nullptr;    // the descriptors
    std::byte* buffers = nullptr;  // slave only
    std::uint32_t buffers_offset = 0;
    std::uint16_t size = 0, mask = 0;
    std::uint16_t next = 0;   // ours: the next slot to take or fill
    std::uint16_t limit = 0;  // one past the last slot the peer let us have, when last read
  };
  struct Extent {
    std::byte* base = nullptr;
    std::uint64_t size = 0;
  };
  struct Place {
    std::byte* data;
    std::uint32_t capacity;
  };
  struct Words {  // a descriptor in two registers, read or written once
    std::uint64_t low, high;
  };
  enum class Chain : std::uint8_t { kTaken, kDropped, kNoRoom };

  static std::uint64_t* descriptor(const View& ring, std::uint16_t slot);
  static Words load(const View& ring, std::uint16_t slot);
  static void store(const View& ring, std::uint16_t slot, Words words);

  void ask_for_expected() const;
  void copy_in(ReceiveBuffer& packet, const std::byte* data, std::uint32_t length) const;
  template <Role kRole>
  std::size_t receive_as(std::span<ReceiveBuffer> packets, Statistics* statistics);
  template <Role kRole>
  Chain receive_chain(std::uint16_t* slot, std::uint16_t end, ReceiveBuffer* packet,
                      Statistics* statistics);
  template <Role kRole>
  std::size_t transmit_as(std::span<const TransmitBuffer> packets, Statistics* statistics);
  template <Role kRole>
  Chain transmit_chain(std::uint16_t* slot, const TransmitBuffer& packet, Statistics* statistics);

  template <Role kRole>
  const std::byte* received_at(std::uint16_t slot, Words words) const;
  void empty(std::uint16_t slot) const;
  template <Role kRole>
  void give_back();
  template <Role kRole>
  Place place_for(std::uint16_t slot, Words words) const;
  template <Role kRole>
  void fill(std::uint16_t slot, Words words, std::uint32_t length, std::uint16_t flags) const;

  template <Role kRole>
  void ask_for_next() const;
  template <Role kRole>
  Claim claim_as(std::uint32_t bytes, std::span<std::byte>* room);

  template <Role kRole>
  std::uint16_t refresh_inbound();
  template <Role kRole>
  std::uint16_t refresh_outbound();

  const Kernels* const kernels_;
  Role role_ = Role::kSlave;
  bool broken_ = false;
  std::uint32_t buffer_bytes_ = 0;  // slave
  std::uint32_t stride_ = 0;        // slave
  View in_, out_;
  std::uint16_t published_ = 0;   // out_.next as the peer knows it
  std::uint16_t given_back_ = 0;  // in_.next likewise
  bool is_streamed_ = false;      // one committed since may have gone past the cache
  CoreDistance distance_;         // of the peer's
  // Where the last packet lay, and where the next one does if buffers lie evenly.
  std::uintptr_t received_ = 0, expected_ = 0;
  Words claimed_{};                            // the descriptor of the buffer claimed
  std::array<Extent, kRegionsMax> extents_{};  // master
};

}  // namespace ringroad::memif
