// The memory that an application and the dataplane share: one memfd for each attached application.
// Both sides include this file; kChannelVersion (protocol.h) changes with it.
//
//   offset 0        ChannelControl: indices, sleep flags, advisory states
//   then            transmit descriptors   application -> dataplane
//                   masks of nodes         application -> dataplane (one beside each; see kToOneOf)
//                   services               application -> dataplane (likewise)
//                   completions            dataplane -> application
//                   receive descriptors    dataplane -> application
//                   returns                application -> dataplane (slots of read messages)
//   then            transmit arena         written by the application
//                   receive arena          written by the dataplane
//   then            with several io lcores: lane_layout.h
//
// Rings are single producer, single consumer, a power of two long, with free-running 32-bit
// indices: the producer's tail is stored with release, and everything before it is then readable.
//
// The dataplane trusts nothing in here. It keeps the geometry, its own indices, the records of
// payloads and the generations in private memory. Each value here is read once into a local, and
// then checked. The application may trust the dataplane, and so reads it plainly.
#pragma once

#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <type_traits>

#include "dataplane/base/limits.h"
#include "dataplane/core/inbox.h"

namespace ringroad::host {

inline constexpr std::size_t kKernelsNameMax = 16;  // with its final 0
inline constexpr std::size_t kFullFlowsMax = 256;   // of which a program is told

// A message on its way out. `offset` and `length` lie within the transmit arena. Four descriptors
// share a cache line: between two cores a message costs by the line.
struct TransmitDescriptor {
  std::uint32_t offset;
  std::uint32_t length;
  std::uint32_t type;
  std::uint16_t token;   // comes back in the completion; consecutive tokens are told together
  std::uint8_t to;       // a node, kToPeers, or kToOneOf
  std::uint8_t options;  // a priority, and kTransmit...
};
static_assert(sizeof(TransmitDescriptor) == 16);

// To all the nodes of a mask (bit n stands for node n + 1), which lies at the descriptor's place in
// the ring of masks.
inline constexpr std::uint8_t kToPeers = 0xff;
// To an instance of a service on one of them, which the dataplane chooses. The ServiceRef lies at
// the same place in the ring of services. The dataplane reduces the mask to its choice before it
// publishes a head beyond the descriptor.
inline constexpr std::uint8_t kToOneOf = 0xfe;
static_assert(kNodesMax < kToOneOf);

// Added to a node: the descriptor is a batch of `length` small messages to it, which share its
// token. At `offset` lie kBatchMax bytes with their lengths, and then their payloads, side by side.
inline constexpr std::uint8_t kToBatch = 0x80;
inline constexpr std::uint32_t kBatchMax = 64, kBatchLengthMax = 255;
static_assert(kNodesMax < kToBatch && kToBatch + kNodesMax < kToOneOf);
constexpr bool is_batch(std::uint8_t to) { return to > kToBatch && to <= kToBatch + kNodesMax; }

inline constexpr std::uint8_t kTransmitPriority = 0x0f;
// Reports each peer's outcome of a broadcast when it is known, before the final completion.
inline constexpr std::uint8_t kTransmitEachOutcome = 0x10;
// Of a batch whose messages have one length, and a block each. The blocks lie side by side from
// `offset` on, and `length` has the count in its low byte, and that length in the next.
inline constexpr std::uint8_t kTransmitRow = 0x20;
inline constexpr std::uint8_t kTransmitOptionsKnown = kTransmitPriority | kTransmitEachOutcome;

// Tokens `token` to `token + count - 1` ended this way.
struct Completion {
  std::uint64_t token;
  std::uint32_t count;
  std::uint16_t peer;   // meaningful when count is 1
  std::uint8_t result;  // an Outcome, or kRefused + a SendResult: it was never queued
  std::uint8_t flags;   // kCompletion...
};
static_assert(sizeof(Completion) == 16);

inline constexpr std::uint8_t kRefused = 16;
// The payload is the application's again. Without it: one peer's share of a broadcast.
inline constexpr std::uint8_t kCompletionFinal = 1;
// `peer` is the node that the dataplane chose. Such a completion is of one message.
inline constexpr std::uint8_t kCompletionChosen = 2;

// `count` messages of a batch ended. The batch's token is in the low half of `token`, and the quota
// that they took, in bytes, in the high half.
inline constexpr std::uint8_t kCompletionOfBatch = 4;

// A message that arrived. Its bytes stay until its handle is returned.
struct ReceiveDescriptor {
  std::uint32_t offset;  // in the receive arena
  std::uint32_t length;
  std::uint32_t type;
  std::uint32_t rest;  // handle, priority and sender, from the lowest bit on

  std::uint32_t handle() const { return rest & ((1U << kHandleBits) - 1); }
  std::uint32_t priority() const { return rest >> kHandleBits & (kPriorities - 1); }
  std::uint32_t from() const { return rest >> kFromShift; }

  // A slot and its generation. The generation shows when a slot is returned twice.
  static constexpr unsigned kSlotBits = 13, kGenerationBits = 8;
  static constexpr unsigned kHandleBits = kSlotBits + kGenerationBits;
  static constexpr unsigned kFromShift = 24;

  static constexpr std::uint32_t rest_of(std::uint16_t from, std::uint8_t priority) {
    return std::uint32_t{from} << kFromShift | std::uint32_t{priority} << kHandleBits;
  }
};
static_assert(sizeof(ReceiveDescriptor) == 16);
static_assert(sizeof(ReceiveDescriptor) == sizeof(TransmitDescriptor));
inline constexpr std::uint32_t kDescriptorsALine = kCacheLineBytes / sizeof(TransmitDescriptor);
static_assert(kPriorities << ReceiveDescriptor::kHandleBits == 1U << ReceiveDescriptor::kFromShift);
static_assert(kNodesMax < 1U << (32 - ReceiveDescriptor::kFromShift));

// Why the dataplane stopped serving an application.
enum class Verdict : std::uint32_t {
  kAttached = 0,
  kGarbage = 1,  // its rings held what no library writes
  kStopped = 2,  // the dataplane is going down
};

// State of (peer, priority) as far as this node knows, one byte: advisory, read by the library
// before it commits a message.
inline constexpr std::uint8_t kPeerKnown = 1;
inline constexpr std::uint8_t kPeerConnected = 2;
inline constexpr std::uint8_t kPeerBlocked = 4;  // messages to it wait in the dataplane
inline constexpr unsigned kPeerReasonShift = 4;  // a Backpressure, when kPeerBlocked

// The events that must wake a sleeping dataplane; 0 while it is awake.
inline constexpr std::uint32_t kWakeForSends = 1;
inline constexpr std::uint32_t kWakeForReturns = 2;      // a delivery waits for room
inline constexpr std::uint32_t kWakeForCompletions = 4;  // a descriptor waits for room

template <typename T>
struct alignas(kCacheLineBytes) Line {
  std::atomic<T> value;
};

// All that one side publishes is in one cache line, since the other side reads all of it in a pass.
struct alignas(kCacheLineBytes) ApplicationIndices {
  std::atomic<std::uint32_t> transmit_tail;
  std::atomic<std::uint32_t> completion_head;
  std::atomic<std::uint32_t> return_tail;
  // The dataplane counts a change when its transmit head reaches this value. A refused sender sets
  // it to wait for the choices of kToOneOf.
  std::atomic<std::uint32_t> awaited_head;
};

struct alignas(kCacheLineBytes) DataplaneIndices {
  std::atomic<std::uint32_t> transmit_head;
  std::atomic<std::uint32_t> completion_tail;
  std::atomic<std::uint32_t> receive_tail;
  // Counts changes that no ring shows: states of `peers` that changed, and transmit descriptors
  // taken from a ring that was full, or up to `awaited_head`. A program that waits remembers it at
  // each return, and so misses none that came between its look and its sleep.
  std::atomic<std::uint32_t> changes;
  // The configured peers (bit n: node n + 1). They may come and go while the node runs.
  std::atomic<std::uint64_t> peers;
};

// Looked at in every call of the library, and seldom written.
struct alignas(kCacheLineBytes) VerdictLine {
  std::atomic<Verdict> value;
  // Not 0: messages shall carry stamps (send_stamp.h).
  std::atomic<std::uint32_t> wants_stamps;
  // Not 0: the program's core and the dataplane's are near each other (CoreDistance).
  std::atomic<std::uint32_t> is_near;
  // Not 0: the program has backlogs (ChannelControl::waiting). Then the count of `full` flows and
  // one more.
  std::atomic<std::uint32_t> backlogs;
  // Not 0: the node has so many io lcores, and the segment a receive ring for each (lane_layout.h).
  // Written before the offer. Always 0 with one lcore.
  std::atomic<std::uint32_t> lanes;
  std::atomic<std::uint32_t> home;  // the io lcore that serves the program
};

// Of one receive ring. The dataplane reads and writes this line only while it is short of space.
struct alignas(kCacheLineBytes) ReaderCounts {
  std::atomic<std::uint32_t> received;  // messages, by the program; wraps
  std::atomic<std::uint64_t> missed;    // live messages, by the dataplane
};

constexpr std::uint64_t full_flow(std::uint32_t node, std::uint32_t priority, std::uint32_t type) {
  return std::uint64_t{node} << 40 | std::uint64_t{priority} << 32 | type;
}
// Added to it: the receiver has stopped.
inline constexpr std::uint64_t kFlowStopped = std::uint64_t{1} << 63;

struct ChannelControl {
  ApplicationIndices application;
  DataplaneIndices dataplane;
  VerdictLine verdict;
  Line<std::uint32_t> application_asleep;  // set by the application; cleared with its bell rung
  Line<std::uint32_t> dataplane_asleep;    // kWake... bits, set and cleared by the dataplane
  // By node id and priority; node 0 is unused.
  alignas(kCacheLineBytes) std::atomic<std::uint8_t> peers[kNodesMax + 1][kPriorities];
  // Which kernels the node uses, for people, with its final 0. Written before the application may
  // look.
  char kernels[kKernelsNameMax];
  // By node id: how many bytes without outcome are worth having toward it. Advisory, too.
  std::atomic<std::uint32_t> worth[kNodesMax + 1];
  // By node id: the messages of backlogs (core/inbox.h), and the bytes of their blocks. They count
  // for no quota.
  struct Waiting {
    std::atomic<std::uint32_t> messages, bytes;
  } waiting[kNodesMax + 1];
  // Flows that get nothing more until some of their backlog has gone: see full_flow().
  std::atomic<std::uint64_t> full[kFullFlowsMax];
  ReaderCounts reader;
};
static_assert(std::is_standard_layout_v<ChannelControl>);
static_assert(std::atomic<std::uint32_t>::is_always_lock_free);
static_assert(offsetof(ChannelControl, dataplane) == 64);
static_assert(offsetof(ChannelControl, verdict) == 128);
static_assert(offsetof(ChannelControl, application_asleep) == 192);
static_assert(offsetof(ChannelControl, dataplane_asleep) == 256);
static_assert(offsetof(ChannelControl, peers) == 320);
static_assert(offsetof(ChannelControl, kernels) == 840);
static_assert(offsetof(ChannelControl, worth) == 856);
static_assert(sizeof(ChannelControl) <= 4096);

// Descriptors in flight between application and dataplane: 16 KB of ring.
inline constexpr std::uint32_t kTransmitRing = 1'024;
// Accepted messages without an outcome. A message counts once for each of its nodes, and a
// broadcast once more. This is twice a link's default queue, so a quota of 50 % fills one.
inline constexpr std::uint32_t kTransmitUnits = 4'096;
// A unit ends in at most one completion, and as many may wait to be read: 2 * kTransmitUnits. The
// dataplane takes no descriptor that could make it overflow.
inline constexpr std::uint32_t kCompletionRing = 2 * kTransmitUnits;
// Delivered and not yet returned, or promised to senders. The receive and return rings are as long,
// so neither overflows.
inline constexpr std::uint32_t kReceiveSlots = 8'192;
static_assert(kReceiveSlots == 1U << ReceiveDescriptor::kSlotBits);
static_assert(kTransmitUnits <= 1U << 16, "a token is 16 bits");
static_assert(kNodesMax + 1 < kTransmitUnits);

// Where everything lies: bytes from the start of the segment. The dataplane computes it once, keeps
// it, and sends it to the application over the socket.
struct ChannelGeometry {
  std::uint32_t transmit_ring;
  std::uint32_t completion_ring;
  std::uint32_t receive_ring;
  std::uint32_t return_ring;
  std::uint32_t transmit_arena;
  std::uint32_t transmit_arena_bytes;
  std::uint32_t receive_arena;
  std::uint32_t receive_arena_bytes;
  std::uint64_t segment_bytes;
};
static_assert(sizeof(ChannelGeometry) == 40);

constexpr std::uint32_t transmit_masks(const ChannelGeometry& geometry) {
  return geometry.transmit_ring +
         kTransmitRing * static_cast<std::uint32_t>(sizeof(TransmitDescriptor));
}

constexpr std::uint32_t transmit_services(const ChannelGeometry& geometry) {
  return transmit_masks(geometry) +
         kTransmitRing * static_cast<std::uint32_t>(sizeof(std::uint64_t));
}

constexpr std::uint32_t round_up(std::uint32_t value, std::uint32_t to) {
  return (value + to - 1) / to * to;
}

// `arena_bytes` each direction, at most 1 GB, and never less than four of the largest messages.
// The receive arena has the space for starter credit besides.
constexpr ChannelGeometry channel_geometry(std::uint32_t arena_bytes,
                                           std::uint32_t message_bytes_max) {
  constexpr std::uint32_t kPage = 4096;
  const std::uint32_t least = 4 * std::bit_ceil(message_bytes_max);
  const std::uint32_t arena = round_up(arena_bytes < least ? least : arena_bytes, kPage);
  ChannelGeometry g{};
  g.transmit_ring = round_up(sizeof(ChannelControl), kPage);
  g.completion_ring =
      transmit_services(g) + kTransmitRing * static_cast<std::uint32_t>(sizeof(std::uint32_t));
  g.receive_ring =
      g.completion_ring + kCompletionRing * static_cast<std::uint32_t>(sizeof(Completion));
  g.return_ring =
      g.receive_ring + kReceiveSlots * static_cast<std::uint32_t>(sizeof(ReceiveDescriptor));
  const auto returns_bytes = kReceiveSlots * static_cast<std::uint32_t>(sizeof(std::uint32_t));
  g.transmit_arena = round_up(g.return_ring + returns_bytes, kPage);
  g.transmit_arena_bytes = arena;
  g.receive_arena = g.transmit_arena + arena;
  g.receive_arena_bytes = arena + kStarterSpace.bytes;
  g.segment_bytes = std::uint64_t{g.receive_arena} + g.receive_arena_bytes;
  return g;
}

// Orders all stores before it before all loads after it, between processes: what a sleep flag needs
// on both sides. (Not std::atomic_thread_fence, which g++ refuses under ThreadSanitizer.)
inline void full_fence() { __sync_synchronize(); }

// Reads a word that another process may be changing: once, straight into a register.
template <typename T>
inline T word_once(const void* shared) {
  static_assert(std::is_integral_v<T>);
  T local;
  std::memcpy(&local, shared, sizeof local);
  asm volatile("" : "+r"(local));
  return local;
}

// A copy of a descriptor that reads each word once, so that later writes of the program change
// nothing.
struct DescriptorWords {
  std::uint64_t place;   // offset, length
  std::uint64_t header;  // type, token, to, options

  explicit DescriptorWords(const TransmitDescriptor* shared)
      : place(word_once<std::uint64_t>(shared)), header(word_once<std::uint64_t>(&shared->type)) {}
  std::uint32_t offset() const { return static_cast<std::uint32_t>(place); }
  std::uint32_t length() const { return static_cast<std::uint32_t>(place >> 32); }
  std::uint32_t type() const { return static_cast<std::uint32_t>(header); }
  std::uint16_t token() const { return static_cast<std::uint16_t>(header >> 32); }
  std::uint8_t to() const { return static_cast<std::uint8_t>(header >> 48); }
  std::uint8_t options() const { return static_cast<std::uint8_t>(header >> 56); }
  // All but payload and token.
  bool is_like(const DescriptorWords& other) const {
    return ((header ^ other.header) & ~(std::uint64_t{0xffff} << 32)) == 0;
  }
};
static_assert(std::endian::native == std::endian::little);
static_assert(offsetof(TransmitDescriptor, length) == 4 && offsetof(TransmitDescriptor, type) == 8);
static_assert(offsetof(TransmitDescriptor, token) == 12 && offsetof(TransmitDescriptor, to) == 14);

// Writes a descriptor as two words: its first two members, and the others.
template <typename T>
inline void write_words(T* shared, std::uint64_t first, std::uint64_t second) {
  static_assert(sizeof(T) == 2 * sizeof first && std::is_trivially_copyable_v<T>);
  asm("" : "+r"(first), "+r"(second));  // two plain stores, not a vector put together first
  std::memcpy(static_cast<void*>(shared), &first, sizeof first);
  std::memcpy(reinterpret_cast<std::byte*>(shared) + sizeof first, &second, sizeof second);
}

}  // namespace ringroad::host
