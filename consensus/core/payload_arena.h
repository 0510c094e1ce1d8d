// Memory for the payloads of log entries. A payload is copied in once and never moves. It is freed
// with the last reference to its chunk. The log holds one for each entry. The driver may hold more,
// to send or write a payload from here after the log has dropped the entry.
//
// Small payloads share chunks of 224 KiB, filled from front to back. Freed chunks are kept for
// reuse. The chunk being filled begins anew as soon as nothing in it is referenced. So a log that
// is compacted often stays within the cache. Chunks are aligned to 256 KiB, so that a payload's
// address names its chunk. A larger payload has a chunk of its own, which is freed at once.
//
// Owned by one Log. References are not atomic: only the thread that drives the log takes and drops
// them, all before the arena is destroyed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <new>
#include <span>
#include <utility>

#include "dataplane/base/check.h"

namespace ringroad::raft {

class PayloadArena {
 public:
  // jemalloc adds a page to each. Chunks as large as their alignment would be twice that apart, and
  // huge pages make the gaps resident. So they have the next smaller size class.
  static constexpr std::size_t kChunkBytes = 224 * 1024, kAlignment = 256 * 1024;

  PayloadArena() = default;
  PayloadArena(const PayloadArena&) = delete;
  PayloadArena& operator=(const PayloadArena&) = delete;
  ~PayloadArena() {
    if (current_ != nullptr) drop(std::exchange(current_, nullptr));
    while (free_ != nullptr) free_spare_chunk();
  }

  // Holds one reference to what it returns; nullptr for no bytes.
  const std::byte* copy(std::span<const std::byte> payload) { return copy_run(payload, 1); }
  // Several payloads that stand side by side, in one go; a reference for each.
  const std::byte* copy_run(std::span<const std::byte> payloads, std::uint32_t references) {
    if (payloads.empty()) return nullptr;
    std::byte* place = room_for(payloads.size());
    std::memcpy(place, payloads.data(), payloads.size());
    chunk_of(place)->references += references - 1;
    return place;
  }
  // A run of more bytes does not share the chunk that is being filled.
  std::size_t run_bytes_max() const {
    const std::size_t left = current_ == nullptr ? 0 : kChunkBytes - current_->used_bytes;
    return left > 0 ? left : kChunkBytes - kHeaderBytes;
  }

  void reference(const std::byte* payload) {
    if (payload != nullptr) ++chunk_of(payload)->references;
  }
  void release(const std::byte* payload) {
    if (payload != nullptr) drop(chunk_of(payload));
  }

  // Chunks taken from the system since construction; constant in the steady state.
  std::uint64_t allocations() const { return allocations_; }
  // The ends of chunks that no payload can use any more, and the gaps after large payloads.
  std::uint64_t wasted_bytes() const { return wasted_bytes_; }
  // Of the chunks that are kept for reuse.
  std::uint64_t spare_bytes() const { return spare_bytes_; }
  // Invariant: there is one.
  void free_spare_chunk() {
    spare_bytes_ -= kChunkBytes;
    std::free(std::exchange(free_, free_->next_free));
  }

 private:
  struct Chunk {
    std::uint32_t references = 0;
    std::uint32_t used_bytes = 0;
    std::uint32_t wasted_bytes = 0;
    bool is_shared = false;
    Chunk* next_free = nullptr;
  };
  static constexpr std::size_t kHeaderBytes = 64;
  static_assert(sizeof(Chunk) <= kHeaderBytes);

  static Chunk* chunk_of(const std::byte* payload) {
    const auto address = reinterpret_cast<std::uintptr_t>(payload);
    return reinterpret_cast<Chunk*>(address & ~(kAlignment - 1));
  }

  std::byte* room_for(std::size_t bytes) {
    if (bytes > kChunkBytes - kHeaderBytes) {
      Chunk* own = allocate(kHeaderBytes + bytes);
      own->references = 1;
      count_waste(*own, kAlignment);
      return reinterpret_cast<std::byte*>(own) + kHeaderBytes;
    }
    if (current_ == nullptr || current_->used_bytes + bytes > kChunkBytes) {
      if (current_ != nullptr) {
        count_waste(*current_, kChunkBytes - current_->used_bytes);
        drop(std::exchange(current_, nullptr));
      }
      current_ = take_chunk();
    }
    std::byte* place = reinterpret_cast<std::byte*>(current_) + current_->used_bytes;
    current_->used_bytes += static_cast<std::uint32_t>(bytes);
    ++current_->references;
    return place;
  }

  void count_waste(Chunk& chunk, std::size_t bytes) {
    chunk.wasted_bytes = static_cast<std::uint32_t>(bytes);
    wasted_bytes_ += chunk.wasted_bytes;
  }

  // With the arena's own reference.
  Chunk* take_chunk() {
    Chunk* chunk = free_;
    if (chunk != nullptr) {
      free_ = chunk->next_free;
      spare_bytes_ -= kChunkBytes;
    } else {
      chunk = allocate(kChunkBytes);
    }
    *chunk = Chunk{.references = 1, .used_bytes = kHeaderBytes, .is_shared = true};
    return chunk;
  }

  Chunk* allocate(std::size_t bytes) {
    void* memory = nullptr;
    if (::posix_memalign(&memory, kAlignment, bytes) != 0) throw std::bad_alloc();
    ++allocations_;
    return new (memory) Chunk;
  }

  void drop(Chunk* chunk) {
    RR_CHECK(chunk->references > 0);
    if (--chunk->references > 0) {
      if (chunk == current_ && chunk->references == 1) chunk->used_bytes = kHeaderBytes;
      return;
    }
    wasted_bytes_ -= chunk->wasted_bytes;
    if (!chunk->is_shared) {
      std::free(chunk);
      return;
    }
    chunk->next_free = free_;
    free_ = chunk;
    spare_bytes_ += kChunkBytes;
  }

  Chunk* current_ = nullptr;
  Chunk* free_ = nullptr;
  std::uint64_t allocations_ = 0, wasted_bytes_ = 0, spare_bytes_ = 0;
};

}  // namespace ringroad::raft
