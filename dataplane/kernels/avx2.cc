// AVX2: long pieces are loaded once, stored, and added to the checksum. Short ones are all copied
// first. This file is compiled twice: with VPCLMULQDQ as the set "avx2", and without it as
// "avx2-pclmul", which folds each 128-bit lane on its own.
//
// The CRC32C instruction and folding work at the same time. Of each 64 bytes, the instruction takes
// the first half. Its remainder is added to the second half, and that is folded. Four accumulators
// take turns, so that none waits.
//
// Compiled for wide instructions: nothing here may call an inline function of another header but
// intrinsics. See kernels.h.
#include <immintrin.h>

#include "dataplane/kernels/crc32c_folding.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {
namespace {

constexpr std::size_t kVector = 32;
constexpr std::size_t kLine = 2 * kVector;
constexpr std::size_t kStride = 4 * kLine;
// Lines are asked for this far ahead; avx512.cc says why.
constexpr std::size_t kAhead = 512, kPackAhead = 2'048;
// The average size of a piece. For smaller ones a second pass over the copies is cheaper than the
// two ends of each checksum.
constexpr std::size_t kLong = 512;

[[gnu::always_inline]] inline __m256i load(const std::byte* from) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(from));
}

[[gnu::always_inline]] inline void store(std::byte* to, __m256i vector) {
  _mm256_storeu_si256(reinterpret_cast<__m256i*>(to), vector);
}

// ---- checksums ----

template <int kDistance>
[[gnu::always_inline]] inline __m128i carried(__m128i value, __m128i plus) {
  const __m128i by = _mm_set_epi64x(static_cast<long long>(folding::second_half(kDistance)),
                                    static_cast<long long>(folding::first_half(kDistance)));
  return _mm_clmulepi64_si128(value, by, 0x00) ^ plus ^ _mm_clmulepi64_si128(value, by, 0x11);
}

struct Lanes {
  __m128i first, second;
};

[[gnu::always_inline]] inline Lanes lanes_of(__m256i vector) {
  return {_mm256_castsi256_si128(vector), _mm256_extracti128_si256(vector, 1)};
}

// A Sum is 32 bytes that are being folded. sum_of() adds a CRC's state to the first of them.
#ifdef __VPCLMULQDQ__
using Sum = __m256i;
constexpr const Kernels& kThisSet = kAvx2Kernels;

[[gnu::always_inline]] inline Sum sum_of(__m256i vector, __m128i state) {
  return vector ^ _mm256_zextsi128_si256(state);
}

template <int kDistance>
[[gnu::always_inline]] inline Sum carried(Sum value, Sum plus) {
  constexpr auto kFirst = static_cast<long long>(folding::first_half(kDistance));
  constexpr auto kSecond = static_cast<long long>(folding::second_half(kDistance));
  const __m256i by = _mm256_set_epi64x(kSecond, kFirst, kSecond, kFirst);
  return _mm256_clmulepi64_epi128(value, by, 0x00) ^ plus ^
         _mm256_clmulepi64_epi128(value, by, 0x11);
}
#else
using Sum = Lanes;
constexpr const Kernels& kThisSet = kAvx2PclmulKernels;

[[gnu::always_inline]] inline Lanes lanes_of(Sum sum) { return sum; }

[[gnu::always_inline]] inline Sum sum_of(__m256i vector, __m128i state) {
  const auto [first, second] = lanes_of(vector);
  return {first ^ state, second};
}

template <int kDistance>
[[gnu::always_inline]] inline Sum carried(Sum value, Sum plus) {
  return {carried<kDistance>(value.first, plus.first),
          carried<kDistance>(value.second, plus.second)};
}
#endif

[[gnu::always_inline]] inline std::uint64_t remainder_of(Sum sum) {
  const auto [first, second] = lanes_of(sum);
  const __m128i lane = carried<16>(first, second);
  const std::uint64_t half = _mm_crc32_u64(0, static_cast<std::uint64_t>(_mm_cvtsi128_si64(lane)));
  return _mm_crc32_u64(half, static_cast<std::uint64_t>(_mm_extract_epi64(lane, 1)));
}

// Reads bytes in order, each once, and copies them if kCopies.
template <bool kCopies>
struct Reader {
  std::byte* to;
  const std::byte* from;
  std::size_t left;

  template <typename Word>
  [[gnu::always_inline]] Word take() {
    Word word;
    __builtin_memcpy(&word, from, sizeof word);
    if constexpr (kCopies) {
      // Or the compiler may read it again, after its owner has changed it.
      if constexpr (sizeof word == kVector) {
        asm("" : "+x"(word));
      } else {
        asm("" : "+r"(word));
      }
      __builtin_memcpy(to, &word, sizeof word);
      to += sizeof word;
    }
    from += sizeof word;
    left -= sizeof word;
    return word;
  }

  // The second half of the next line, with the remainder of the first.
  [[gnu::always_inline]] Sum line(std::uint64_t state = 0) {
#pragma GCC unroll 4
    for (std::size_t at = 0; at < kVector; at += 8) {
      state = _mm_crc32_u64(state, take<std::uint64_t>());
    }
    return sum_of(take<__m256i>(), _mm_cvtsi32_si128(static_cast<int>(state)));
  }

  [[gnu::always_inline]] Sum strides(Sum a) {
    Sum b = line(), c = line(), d = line();
    while (left >= kStride) {
      for (std::size_t at = kAhead; kCopies && at < kAhead + kStride; at += kLine) {
        __builtin_prefetch(from + at);
        __builtin_prefetch(to + at, 1);
      }
      a = carried<kStride>(a, line());
      b = carried<kStride>(b, line());
      c = carried<kStride>(c, line());
      d = carried<kStride>(d, line());
    }
    return carried<3 * kLine>(a, carried<2 * kLine>(b, carried<kLine>(c, d)));
  }

  // Continues `crc` over all bytes.
  [[gnu::always_inline]] std::uint32_t add_to(std::uint32_t crc) {
    std::uint64_t wide = ~crc;
    if (left >= 2 * kLine) {
      Sum sum = line(wide);
      if (left >= kStride - kLine) sum = strides(sum);
      while (left >= kLine) sum = carried<kLine>(sum, line());
      wide = remainder_of(sum);
    }
    while (left >= 8) wide = _mm_crc32_u64(wide, take<std::uint64_t>());
    auto state = static_cast<std::uint32_t>(wide);
    if (left >= 4) state = _mm_crc32_u32(state, take<std::uint32_t>());
    while (left > 0) state = _mm_crc32_u8(state, take<std::uint8_t>());
    return ~state;
  }
};

std::uint32_t crc32c(std::uint32_t crc, const std::byte* from, std::size_t bytes) {
  return Reader<false>{nullptr, from, bytes}.add_to(crc);
}

// ---- copies ----

// At least a vector. The last one overlaps those before it.
template <std::size_t kReadAhead, bool kTakesOver>
[[gnu::always_inline]] inline void copy_vectors(std::byte* to, const std::byte* from,
                                                std::size_t left) {
  for (; left > kLine; left -= kLine, from += kLine, to += kLine) {
    __builtin_prefetch(from + kReadAhead);
    if constexpr (kTakesOver) __builtin_prefetch(to + kAhead, 1);
    store(to, load(from));
    store(to + kVector, load(from + kVector));
  }
  if (left > kVector) store(to, load(from));
  store(to + left - kVector, load(from + left - kVector));
}

void copy(std::byte* to, const std::byte* from, std::size_t bytes) {
  if (bytes < kVector) return copy_by_words(to, from, bytes);
  copy_vectors<kAhead, true>(to, from, bytes);
}

// Whole lines are streamed.
void copy_away(std::byte* to, const std::byte* from, std::size_t bytes) {
  const std::size_t gap = (kLine - reinterpret_cast<std::uintptr_t>(to) % kLine) % kLine;
  std::size_t at = gap < bytes ? gap : bytes;
  if (at != 0) copy(to, from, at);
  for (; at + kLine <= bytes; at += kLine) {
    _mm256_stream_si256(reinterpret_cast<__m256i*>(to + at), load(from + at));
    _mm256_stream_si256(reinterpret_cast<__m256i*>(to + at + kVector), load(from + at + kVector));
  }
  if (at != bytes) copy(to + at, from + at, bytes - at);
}

void pack(std::byte* to, const Piece* pieces, std::size_t count) {
  for (const Piece* piece = pieces; piece != pieces + count; ++piece) {
    const auto [from, bytes] = *piece;
    if (bytes - kVector <= kVector) [[likely]] {
      store(to, load(from));
      store(to + bytes - kVector, load(from + bytes - kVector));
    } else if (bytes < kVector) {
      copy_by_words(to, from, bytes);
    } else {
      copy_vectors<kPackAhead, false>(to, from, bytes);
    }
    to += bytes;
  }
}

// ---- both ----

std::uint32_t gather(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                     std::size_t bytes) {
  if (bytes <= folding::kUnfoldedBytesMax)
    return kPortableKernels.gather(crc, to, pieces, count, bytes);
  if (bytes < kLong * count) {
    pack(to, pieces, count);
    return crc32c(crc, to, bytes);
  }
  for (const Piece* piece = pieces; piece != pieces + count; ++piece) {
    crc = Reader<true>{to, piece->data, piece->bytes}.add_to(crc);
    to += piece->bytes;
  }
  return crc;
}

std::uint32_t gather_away(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                          std::size_t /*bytes*/) {
  return gather_away_staged(kThisSet, crc, to, pieces, count);
}

}  // namespace

#ifdef __VPCLMULQDQ__
constexpr Kernels kAvx2Kernels{KernelSet::kAvx2, crc32c, gather, gather_away, copy,
                               copy_away,        pack};
#else
constexpr Kernels kAvx2PclmulKernels{
    KernelSet::kAvx2Pclmul, crc32c, gather, gather_away, copy, copy_away, pack};
#endif

}  // namespace ringroad
