// The loops over bytes on a message's path, as a table of functions: one table for each instruction
// set that they are written for. A node chooses its table once, at start (choose.h), and hands it
// to its links and ports.
//
// This header declares plain data only. It is included where the compiler may use wide
// instructions, and an inline function compiled there could become the program's only copy of it.
//
// All functions are pure but for the bytes that they write, and may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>

namespace ringroad {

enum class KernelSet : std::uint8_t { kPortable, kAvx2Pclmul, kAvx2, kAvx512 };

// Fewer bytes reach another core sooner through the caches than past them.
inline constexpr std::size_t kAwayBytesMin = 2'048;

// Bytes to read. They belong to the caller.
struct Piece {
  const std::byte* data;
  std::size_t bytes;
};

struct Kernels {
  KernelSet set;
  // Continues a CRC32C over `bytes` bytes: the first call's `crc` is 0. See crc32c.h.
  std::uint32_t (*crc32c)(std::uint32_t crc, const std::byte* from, std::size_t bytes);
  // Copies the pieces to `to`, one directly behind the other, and continues `crc` over them.
  // `bytes` is the sum of their lengths; exactly that much is read and written. No piece overlaps
  // what is written.
  std::uint32_t (*gather)(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                          std::size_t bytes);
  // The same for memory that another core reads next, and wrote or read last: full cache lines go
  // past this core's cache instead of being fetched into it first. Later stores may be visible
  // before them, so that a store fence comes before the one that tells the reader.
  std::uint32_t (*gather_away)(std::uint32_t crc, std::byte* to, const Piece* pieces,
                               std::size_t count, std::size_t bytes);
  // Both again for one piece, without a checksum.
  void (*copy)(std::byte* to, const std::byte* from, std::size_t bytes);
  void (*copy_away)(std::byte* to, const std::byte* from, std::size_t bytes);
  // gather() without a checksum, to memory that this core's cache holds.
  void (*pack)(std::byte* to, const Piece* pieces, std::size_t count);
};

// What several sets share. With AVX-512, ISA-L is as fast as folding of our own.
std::uint32_t crc32c_by_isal(std::uint32_t crc, const std::byte* from, std::size_t bytes);
void copy_by_words(std::byte* to, const std::byte* from, std::size_t bytes);
// gather_away() by the set's gather() and copy_away(), over a stage that stays in the first cache.
std::uint32_t gather_away_staged(const Kernels& set, std::uint32_t crc, std::byte* to,
                                 const Piece* pieces, std::size_t count);

extern const Kernels kPortableKernels;
extern const Kernels kAvx2PclmulKernels;
extern const Kernels kAvx2Kernels;
extern const Kernels kAvx512Kernels;

}  // namespace ringroad
