// The buffers between an io lcore and the consensus lcore. Each direction has a pool
// with a ring of empty buffers and a ring of full ones. The filling side takes an empty buffer and
// returns a full one, the emptying side does the reverse. So each ring has one producer and one
// consumer.
//
// A message from or to a peer has its own buffer. The requests and answers of a pass share buffers.
// Each of them stands behind a BufferRecord, and is padded to 8 bytes. A buffer to a peer holds
// only the message's head. The payloads of its entries stay in the log's memory, and the filling
// side keeps them there until the buffer comes back.
//
// A buffer to a peer is in use for a round trip. So that pool also has many small buffers, for the
// heartbeats, responses and short appends that a long path holds.
//
// Invariant: a buffer is in one ring of its pool, or with one side. So no ring is ever full.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"

struct rte_ring;

namespace ringroad::consensus {

struct LcoreBuffer {
  enum class Kind : std::uint8_t {
    kPeerMessage,  // from or to `node`
    kRequests,     // of programs
    kAnswers,      // to one program, the one attached as `owner`
  };

  Kind kind = Kind::kPeerMessage;
  bool is_small = false;
  bool is_urgent = false;  // to a peer: it passes the BulkQueue
  std::uint8_t lane = 0;   // of the io lcore whose pool it belongs to
  NodeId node;
  std::uint16_t owner = 0;
  std::uint32_t length = 0;
  std::uint32_t taken = 0;    // bytes that the emptying side has read
  std::byte* data = nullptr;  // of LcoreBuffers::bytes_each() or kSmallBytes
  // To a peer: what to send, in order; together `length` bytes.
  std::vector<std::span<const std::byte>> pieces;
  LcoreBuffer* next = nullptr;  // in a BulkQueue

  std::span<std::byte> bytes() const { return {data, length}; }
};

// Before each request or answer of a buffer.
struct BufferRecord {
  std::uint32_t length = 0;      // of what follows, without padding
  std::uint32_t owner = 0;       // the program's index
  std::uint32_t generation = 0;  // of its attachment
  std::uint32_t flush_ns = 0;    // an answer: how long the latest flush of the log took
};
constexpr std::uint32_t record_bytes(std::uint32_t length) {
  return static_cast<std::uint32_t>(sizeof(BufferRecord)) + ((length + 7) & ~7u);
}

// The record at buffer.taken with its bytes; false at the end. take() moves to the next one.
struct BufferItem {
  BufferRecord record;
  std::span<const std::byte> bytes;
};
inline bool peek(const LcoreBuffer& buffer, BufferItem& item) {
  if (buffer.taken >= buffer.length) return false;
  std::memcpy(&item.record, buffer.data + buffer.taken, sizeof item.record);
  item.bytes = {buffer.data + buffer.taken + sizeof item.record, item.record.length};
  return true;
}
inline void take(LcoreBuffer& buffer, const BufferItem& item) {
  buffer.taken += record_bytes(item.record.length);
}

class LcoreBuffers {
 public:
  static constexpr std::uint32_t kSmallBytes = 512;

  // Rings are named after `name`, which is the process's own.
  static absl::StatusOr<std::unique_ptr<LcoreBuffers>> create(const char* name, std::uint32_t count,
                                                              std::uint32_t bytes_each,
                                                              std::uint32_t small_count,
                                                              int numa_node);
  ~LcoreBuffers();
  LcoreBuffers(const LcoreBuffers&) = delete;
  LcoreBuffers& operator=(const LcoreBuffers&) = delete;

  std::uint32_t bytes_each() const { return bytes_each_; }
  // While nobody uses them: wherever they are.
  std::span<LcoreBuffer> all() { return buffers_; }

  // The filling side. It takes back those that were emptied, and shows each to `on_back`.
  template <typename OnBack>
  void take_back(OnBack on_back) {
    while (LcoreBuffer* const buffer = take_emptied()) {
      on_back(*buffer);
      at_hand_[buffer->is_small ? 1 : 0].push_back(buffer);
    }
  }
  // The one that was taken back last, so that a quiet node touches few. nullptr: there is none.
  LcoreBuffer* take_empty(bool is_small = false);
  void give_full(LcoreBuffer* buffer);
  // The emptying side.
  LcoreBuffer* take_full();
  void give_empty(LcoreBuffer* buffer);
  // Any side: whether something waits to be emptied.
  bool has_full() const;

 private:
  LcoreBuffers() = default;
  LcoreBuffer* take_emptied();

  std::uint32_t bytes_each_ = 0;
  std::vector<LcoreBuffer> buffers_;
  std::unique_ptr<std::byte[]> memory_;
  rte_ring* empty_ = nullptr;
  rte_ring* full_ = nullptr;
  alignas(64) std::array<std::vector<LcoreBuffer*>, 2> at_hand_;  // the filling side's, by is_small
};

}  // namespace ringroad::consensus
