// AVX-512 with VPCLMULQDQ: each 64 bytes are loaded once, stored, and folded into the checksum.
//
// Four accumulators take the blocks in turn, so that a block does not wait for the one before.
// Blocks are the cache lines that are written. One that several pieces make up is put together in a
// register by masked loads.
//
// Compiled for wide instructions: nothing here may call an inline function of another header but
// intrinsics. See kernels.h.
#include <immintrin.h>

#include "dataplane/kernels/crc32c_folding.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {
namespace {

using folding::first_half;
using folding::second_half;

constexpr std::size_t kBlock = 64;
// Pieces mostly lie in another core's cache, and so does what is overwritten: lines are asked for
// this far ahead.
constexpr std::size_t kAhead = 512;

struct Accumulators {
  __m512i a, b, c, d;  // of the blocks 4, 3, 2 and 1 before the next one
};

[[gnu::always_inline]] inline __m512i multiplied(__m512i value, __m512i by, __m512i plus) {
  return _mm512_ternarylogic_epi64(_mm512_clmulepi64_epi128(value, by, 0x00),
                                   _mm512_clmulepi64_epi128(value, by, 0x11), plus, 0x96);
}

// The same constants for each of the four lanes.
template <unsigned kDistance>
[[gnu::always_inline]] inline __m512i carried(__m512i value, __m512i plus) {
  constexpr auto kFirst = static_cast<long long>(first_half(kDistance));
  constexpr auto kSecond = static_cast<long long>(second_half(kDistance));
  return multiplied(
      value, _mm512_set_epi64(kSecond, kFirst, kSecond, kFirst, kSecond, kFirst, kSecond, kFirst),
      plus);
}

[[gnu::always_inline]] inline void fold(Accumulators& sums, __m512i block) {
  const __m512i next = carried<4 * kBlock>(sums.a, block);
  sums.a = sums.b;
  sums.b = sums.c;
  sums.c = sums.d;
  sums.d = next;
}

// The remainder of all blocks after the last one.
[[gnu::always_inline]] inline std::uint32_t remainder_of(const Accumulators& sums) {
  __m512i sum = carried<kBlock>(sums.c, sums.d);
  sum = carried<2 * kBlock>(sums.b, sum);
  sum = carried<3 * kBlock>(sums.a, sum);
  // The last lane stays, the others are carried to it.
  const __m512i distances = _mm512_set_epi64(
      0, 0, static_cast<long long>(second_half(16)), static_cast<long long>(first_half(16)),
      static_cast<long long>(second_half(32)), static_cast<long long>(first_half(32)),
      static_cast<long long>(second_half(48)), static_cast<long long>(first_half(48)));
  sum = multiplied(sum, distances, _mm512_maskz_mov_epi64(0xc0, sum));
  const __m256i half =
      _mm256_xor_si256(_mm512_castsi512_si256(sum), _mm512_extracti64x4_epi64(sum, 1));
  const __m128i lane =
      _mm_xor_si128(_mm256_castsi256_si128(half), _mm256_extracti128_si256(half, 1));
  const std::uint64_t state = _mm_crc32_u64(0, static_cast<std::uint64_t>(_mm_cvtsi128_si64(lane)));
  return static_cast<std::uint32_t>(
      _mm_crc32_u64(state, static_cast<std::uint64_t>(_mm_extract_epi64(lane, 1))));
}

constexpr folding::BackTable kBack = folding::make_back_table();

[[gnu::always_inline]] inline __m128i product(std::uint32_t a, std::uint32_t b) {
  return _mm_clmulepi64_si128(_mm_cvtsi32_si128(static_cast<int>(a)),
                              _mm_cvtsi32_si128(static_cast<int>(b)), 0x00);
}

[[gnu::always_inline]] inline Accumulators start(std::uint32_t state, std::size_t gap) {
  const __m512i zero = _mm512_setzero_si512();
  return {zero, zero, zero, _mm512_inserti32x4(zero, product(state, kBack.by_bytes[gap + 8]), 3)};
}

// The remainder without the zeros that filled the last block up.
[[gnu::always_inline]] inline std::uint32_t taken_back(std::uint32_t remainder, std::size_t zeros) {
  const __m128i moved = product(remainder, kBack.by_bytes[zeros]);
  return static_cast<std::uint32_t>(
      _mm_crc32_u64(0, static_cast<std::uint64_t>(_mm_cvtsi128_si64(moved))));
}

[[gnu::always_inline]] inline __mmask64 low_bytes(std::size_t count) {
  return _bzhi_u64(~0ULL, static_cast<unsigned>(count));
}

// Where the bytes go.
enum class Store {
  kNear,  // into this core's cache
  kAway,  // past it, toward another core
};

template <Store kStore>
[[gnu::always_inline]] inline void put(std::byte* out, __m512i block) {
  if constexpr (kStore == Store::kNear) {
    _mm512_store_si512(out, block);
  } else {
    _mm512_stream_si512(reinterpret_cast<__m512i*>(out), block);
  }
}

template <Store kStore>
[[gnu::always_inline]] inline __m512i moved(std::byte* out, const std::byte* from) {
  const __m512i block = _mm512_loadu_si512(from);
  put<kStore>(out, block);
  return block;
}

// Asks for lines to be there when they are copied; harmless past the end.
template <Store kStore>
[[gnu::always_inline]] inline void look_ahead(std::byte* out, const std::byte* from) {
  for (std::size_t line = kAhead; line < kAhead + 4 * kBlock; line += kBlock) {
    _mm_prefetch(reinterpret_cast<const char*>(from + line), _MM_HINT_T0);
    if constexpr (kStore == Store::kNear) __builtin_prefetch(out + line, 1);
  }
}

// Whether the next four pieces have the length of a block.
[[gnu::always_inline]] inline bool are_blocks(const Piece* piece) {
  return ((piece[0].bytes ^ kBlock) | (piece[1].bytes ^ kBlock) | (piece[2].bytes ^ kBlock) |
          (piece[3].bytes ^ kBlock)) == 0;
}

// Fills up the open block from a piece as long as a block, whose rest opens the next one. `taken`
// is the mask of the block's first `filled` bytes, which are there.
template <Store kStore>
[[gnu::always_inline]] inline __m512i joined(std::byte* out, __m512i& open, __mmask64 taken,
                                             const std::byte* from, std::size_t filled) {
  const __m512i block = _mm512_or_si512(open, _mm512_maskz_loadu_epi8(~taken, from - filled));
  put<kStore>(out, block);
  open = _mm512_maskz_loadu_epi8(taken, from + kBlock - filled);
  return block;
}

template <Store kStore>
[[gnu::always_inline]] inline std::uint32_t run(std::uint32_t crc, std::byte* to,
                                                const Piece* pieces, std::size_t count) {
  const std::size_t gap = reinterpret_cast<std::uintptr_t>(to) % kBlock;
  std::byte* out = to - gap;              // of the open block
  std::size_t filled = gap;               // bytes of it, those that are not there included
  __mmask64 taken = low_bytes(filled);    // the same as a mask
  __mmask64 unwritten = ~taken;           // what this call may write of the open block
  __m512i open = _mm512_setzero_si512();  // its bytes so far
  Accumulators sums = start(~crc, gap);

  const Piece* const end = pieces + count;
  for (const Piece* piece = pieces; piece != end; ++piece) {
    // Small messages are mostly as long as their neighbours.
    while (piece->bytes == kBlock && end - piece > 4 && ~unwritten == 0 && are_blocks(piece)) {
      sums.a = carried<4 * kBlock>(sums.a, joined<kStore>(out, open, taken, piece[0].data, filled));
      sums.b = carried<4 * kBlock>(
          sums.b, joined<kStore>(out + kBlock, open, taken, piece[1].data, filled));
      sums.c = carried<4 * kBlock>(
          sums.c, joined<kStore>(out + 2 * kBlock, open, taken, piece[2].data, filled));
      sums.d = carried<4 * kBlock>(
          sums.d, joined<kStore>(out + 3 * kBlock, open, taken, piece[3].data, filled));
      piece += 4, out += 4 * kBlock;
    }
    const std::byte* from = piece->data;
    std::size_t left = piece->bytes;
    const std::size_t room = kBlock - filled;
    if (left < room) [[unlikely]] {
      open =
          _mm512_or_si512(open, _mm512_maskz_loadu_epi8(low_bytes(left) << filled, from - filled));
      filled += left;
      taken = low_bytes(filled);
      continue;
    }
    open = _mm512_or_si512(open, _mm512_maskz_loadu_epi8(~taken, from - filled));
    if (~unwritten == 0) [[likely]] {
      put<kStore>(out, open);
    } else {
      _mm512_mask_storeu_epi8(out, unwritten, open);
      unwritten = ~0ULL;
    }
    fold(sums, open);
    from += room, left -= room, out += kBlock;
    for (; left >= 4 * kBlock; left -= 4 * kBlock) {
      look_ahead<kStore>(out, from);
      sums.a = carried<4 * kBlock>(sums.a, moved<kStore>(out, from));
      sums.b = carried<4 * kBlock>(sums.b, moved<kStore>(out + kBlock, from + kBlock));
      sums.c = carried<4 * kBlock>(sums.c, moved<kStore>(out + 2 * kBlock, from + 2 * kBlock));
      sums.d = carried<4 * kBlock>(sums.d, moved<kStore>(out + 3 * kBlock, from + 3 * kBlock));
      from += 4 * kBlock, out += 4 * kBlock;
    }
    for (; left >= kBlock; left -= kBlock) {
      fold(sums, moved<kStore>(out, from));
      from += kBlock, out += kBlock;
    }
    // Pieces of whole blocks, the usual ones, leave the masks as they are.
    if (left != filled) {
      filled = left;
      taken = low_bytes(left);
    }
    open = _mm512_maskz_loadu_epi8(taken, from);
  }
  std::size_t zeros = 0;
  if (filled != 0) {
    _mm512_mask_storeu_epi8(out, unwritten & taken, open);
    fold(sums, open);
    zeros = kBlock - filled;
  }
  return ~taken_back(remainder_of(sums), zeros);
}

[[gnu::always_inline]] inline void copy_part(std::byte* to, const std::byte* from,
                                             std::size_t bytes) {
  if (bytes == 0) return;
  const __mmask64 there = low_bytes(bytes);
  _mm512_mask_storeu_epi8(to, there, _mm512_maskz_loadu_epi8(there, from));
}

template <Store kStore>
[[gnu::always_inline]] inline void copy_whole(std::byte* to, const std::byte* from,
                                              std::size_t left) {
  const std::size_t gap = (kBlock - reinterpret_cast<std::uintptr_t>(to) % kBlock) % kBlock;
  const std::size_t head = gap < left ? gap : left;
  copy_part(to, from, head);
  from += head, to += head, left -= head;
  for (; left >= 4 * kBlock; left -= 4 * kBlock) {
    look_ahead<kStore>(to, from);
    for (std::size_t line = 0; line < 4 * kBlock; line += kBlock) {
      moved<kStore>(to + line, from + line);
    }
    from += 4 * kBlock, to += 4 * kBlock;
  }
  for (; left >= kBlock; left -= kBlock) {
    moved<kStore>(to, from);
    from += kBlock, to += kBlock;
  }
  copy_part(to, from, left);
}

std::uint32_t gather(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                     std::size_t bytes) {
  return bytes > folding::kUnfoldedBytesMax
             ? run<Store::kNear>(crc, to, pieces, count)
             : kPortableKernels.gather(crc, to, pieces, count, bytes);
}

std::uint32_t gather_away(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                          std::size_t bytes) {
  return bytes == 0 ? crc : run<Store::kAway>(crc, to, pieces, count);
}

void copy(std::byte* to, const std::byte* from, std::size_t bytes) {
  copy_whole<Store::kNear>(to, from, bytes);
}

void copy_away(std::byte* to, const std::byte* from, std::size_t bytes) {
  copy_whole<Store::kAway>(to, from, bytes);
}

// The written lines are in the first cache, where stores across two lines cost less than keeping to
// whole lines.
//
// Only reading waits. Lines are asked for this far ahead, and may be the next packet's. Between far
// cores that takes a third off the copy of a received frame.
constexpr std::size_t kPackAhead = 2'048;

void pack(std::byte* to, const Piece* pieces, std::size_t count) {
  for (const Piece* piece = pieces; piece != pieces + count; ++piece) {
    const std::byte* from = piece->data;
    std::size_t left = piece->bytes;
    for (; left >= 4 * kBlock; left -= 4 * kBlock) {
      for (std::size_t line = 0; line < 4 * kBlock; line += kBlock) {
        _mm_prefetch(reinterpret_cast<const char*>(from + line + kPackAhead), _MM_HINT_T0);
        _mm512_storeu_si512(to + line, _mm512_loadu_si512(from + line));
      }
      from += 4 * kBlock, to += 4 * kBlock;
    }
    for (; left >= kBlock; left -= kBlock) {
      _mm512_storeu_si512(to, _mm512_loadu_si512(from));
      from += kBlock, to += kBlock;
    }
    copy_part(to, from, left);
    to += left;
  }
}

}  // namespace

constexpr Kernels kAvx512Kernels{
    KernelSet::kAvx512, crc32c_by_isal, gather, gather_away, copy, copy_away, pack};

}  // namespace ringroad
