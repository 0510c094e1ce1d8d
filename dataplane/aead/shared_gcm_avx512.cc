// NIST SP 800-38D by VAES and VPCLMULQDQ, 512 bytes at a time. While they are encrypted, the hash
// takes up the 512 encrypted bytes before them, which are still in registers. Before the first come
// the header's blocks, behind zeros.
//
// The hash works on reversed blocks. Their carry-less product is one bit short, so that each power
// of the key is stored times x^-1. Products are summed first and reduced once.
//
// Compiled for wide instructions: nothing here may call an inline function of another header but
// intrinsics. No branch and no address depends on a secret.
#include "dataplane/aead/shared_gcm.h"

#include <immintrin.h>

namespace ringroad::shared_gcm {
namespace {

constexpr std::size_t kTagBytes = 16;
constexpr std::size_t kVector = 64;
constexpr std::size_t kVectors = kBlocks / 4;
constexpr std::size_t kTogether = kVector * kVectors;
// Lines of the other core are asked for this far ahead, which may be in the next frame.
constexpr std::size_t kReadAhead = 8'192, kWriteAhead = 2'048;

enum class Way { kOpen, kSealNear, kSealFar };

[[gnu::always_inline]] inline __m128i load(const void* from) {
  return _mm_loadu_si128(static_cast<const __m128i*>(from));
}

[[gnu::always_inline]] inline __m128i reversing() {
  return _mm_set_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
}

[[gnu::always_inline]] inline __m512i reversed(__m512i blocks) {
  return _mm512_shuffle_epi8(blocks, _mm512_broadcast_i32x4(reversing()));
}

[[gnu::always_inline]] inline __mmask64 low_bytes(std::size_t count) {
  return count >= kVector ? ~0ULL : _bzhi_u64(~0ULL, static_cast<unsigned>(count));
}

// From here on the compiler takes it for another value. So it can't read memory a second time.
[[gnu::always_inline]] inline void keep(__m512i& value) { asm volatile("" : "+v"(value)); }

// The compiler takes it for another key. So it loads round keys again, where it would keep them on
// the stack: that is neither locked in memory nor left out of core dumps.
[[gnu::always_inline]] inline const Key& again(const Key& key) {
  const Key* same = &key;
  asm volatile("" : "+r"(same));
  return *same;
}

// A core dump holds registers, too.
[[gnu::always_inline]] inline void clear_registers() {
  asm volatile(
      "vzeroall\n\t"  // the first 16
      ".irp i,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31\n\t"
      "vpxord %%zmm\\i,%%zmm\\i,%%zmm\\i\n\t"
      ".endr"
      :
      :
      : "memory", "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8", "xmm9",
        "xmm10", "xmm11", "xmm12", "xmm13", "xmm14", "xmm15", "xmm16", "xmm17", "xmm18", "xmm19",
        "xmm20", "xmm21", "xmm22", "xmm23", "xmm24", "xmm25", "xmm26", "xmm27", "xmm28", "xmm29",
        "xmm30", "xmm31");
}

// ---- the hash ----

// x^128 + x^127 + x^126 + x^121 + 1, reversed.
[[gnu::always_inline]] inline __m128i polynomial() {
  return _mm_set_epi64x(static_cast<long long>(0xc200'0000'0000'0000ULL), 1);
}

[[gnu::always_inline]] inline __m512i sum_of(__m512i a, __m512i b, __m512i c) {
  return _mm512_ternarylogic_epi64(a, b, c, 0x96);
}

struct Sum {
  __m512i low = _mm512_setzero_si512(), middle = low, high = low;
};

// Two vectors of blocks or powers. By Karatsuba's way a block needs three products of halves
// instead of four. Products are what takes longest here.
struct Pair {
  __m512i first, second;

  // The sums of both halves: of the blocks in `first` below, of those in `second` above.
  [[gnu::always_inline]] __m512i joined() const {
    return _mm512_xor_si512(_mm512_unpacklo_epi64(first, second),
                            _mm512_unpackhi_epi64(first, second));
  }
};

// Adds a third of the products: those of the lower, upper or joined halves.
[[gnu::always_inline]] inline void add_products(Sum& sum, const Pair& blocks, const Pair& powers,
                                                __m512i joined_powers, std::size_t part) {
  if (part == 0) {
    sum.low = sum_of(sum.low, _mm512_clmulepi64_epi128(blocks.first, powers.first, 0x00),
                     _mm512_clmulepi64_epi128(blocks.second, powers.second, 0x00));
  } else if (part == 1) {
    sum.high = sum_of(sum.high, _mm512_clmulepi64_epi128(blocks.first, powers.first, 0x11),
                      _mm512_clmulepi64_epi128(blocks.second, powers.second, 0x11));
  } else {
    const __m512i joined = blocks.joined();
    sum.middle = sum_of(sum.middle, _mm512_clmulepi64_epi128(joined, joined_powers, 0x00),
                        _mm512_clmulepi64_epi128(joined, joined_powers, 0x11));
  }
}

[[gnu::always_inline]] inline void add_products(Sum& sum, const Pair& blocks, const Pair& powers) {
  for (std::size_t part = 0; part < 3; ++part) {
    add_products(sum, blocks, powers, powers.joined(), part);
  }
}

// Adds the lower part's remainder to the upper part.
[[gnu::always_inline]] inline __m512i folded(__m512i lower, __m512i upper) {
  const __m512i by = _mm512_broadcast_i32x4(polynomial());
  return sum_of(upper, _mm512_clmulepi64_epi128(by, lower, 0x01),
                _mm512_shuffle_epi32(lower, _MM_PERM_BADC));
}

[[gnu::always_inline]] inline __m128i reduced(const Sum& sum) {
  const __m512i middle = sum_of(sum.low, sum.middle, sum.high);
  const __m512i lanes = folded(folded(sum.low, middle), sum.high);
  const __m256i half =
      _mm256_xor_si256(_mm512_castsi512_si256(lanes), _mm512_extracti64x4_epi64(lanes, 1));
  return _mm_xor_si128(_mm256_castsi256_si128(half), _mm256_extracti128_si256(half, 1));
}

// ---- the cipher ----

[[gnu::always_inline]] inline __m128i encrypted(const Key& whole, __m128i block) {
  const Key& key = again(whole);
  block = _mm_xor_si128(block, load(key.rounds[0]));
  for (int round = 1; round < 14; ++round) block = _mm_aesenc_si128(block, load(key.rounds[round]));
  return _mm_aesenclast_si128(block, load(key.rounds[14]));
}

// The compiler takes it for a key that depends on `before`, which the round before has computed. So
// it can't load it early and keep it on the stack meanwhile.
[[gnu::always_inline]] inline __m512i round_key(const Key& key, std::size_t round, __m512i before) {
  const Key* same = &key;
  asm("" : "+r"(same) : "v"(before));
  return _mm512_broadcast_i32x4(load(same->rounds[round]));
}

// The counters' five lowest bits in a run, from 2 on.
struct LowBits {
  alignas(64) std::uint8_t of[kVectors][kVector] = {};
};
constexpr LowBits kLowBits = [] {
  LowBits bits;
  for (std::size_t block = 0; block < kBlocks; ++block) {
    bits.of[block / 4][block % 4 * 16 + 15] = static_cast<std::uint8_t>((block + 2) % kBlocks);
  }
  return bits;
}();

// Blocks of one run have the same counter but for its lowest five bits, so that these are put in by
// an exclusive or. Data begins with counter 2, so that the last two blocks belong to the next run.
struct Counters {
  __m512i nonce;  // four times, with counter 0
  __m512i present = nonce;
  std::uint32_t next = kBlocks;

  // The next run's blocks, with the first round's key.
  [[gnu::always_inline]] void take(__m512i first_key, __m512i (&blocks)[kVectors]) {
    const auto number = static_cast<int>(__builtin_bswap32(next));
    const __m512i following = _mm512_xor_si512(nonce, _mm512_maskz_set1_epi32(0x8888, number));
    const __m512i last = _mm512_mask_mov_epi64(present, 0xf0, following);
#pragma GCC unroll 8
    for (std::size_t i = 0; i < kVectors; ++i) {
      blocks[i] =
          sum_of(i + 1 < kVectors ? present : last, first_key, _mm512_load_si512(kLowBits.of[i]));
    }
    present = following;
    next += kBlocks;
  }
};

struct State {
  __m128i hash;            // of all before `data`
  __m512i data[kVectors];  // reversed blocks that the hash lacks
};

// Reads pieces as if they were one, each byte once.
struct Source {
  const Piece* next;
  const std::byte* from = nullptr;
  std::size_t left = 0;  // from there

  // The next 64 bytes, or the last `wanted`.
  [[gnu::always_inline]] __m512i take(std::size_t wanted) {
    if (left >= kVector) [[likely]] {
      const __m512i read = _mm512_loadu_si512(from);
      __builtin_prefetch(from + kReadAhead);
      from += kVector;
      left -= kVector;
      return read;
    }
    __m512i read = _mm512_setzero_si512();
    for (std::size_t filled = 0; filled < wanted;) {
      while (left == 0) {
        from = next->data;
        left = next->bytes;
        ++next;
      }
      const std::size_t part = left < wanted - filled ? left : wanted - filled;
      const __mmask64 there = low_bytes(part) << filled;
      read = _mm512_or_si512(read, _mm512_maskz_loadu_epi8(there, from - filled));
      from += part;
      left -= part;
      filled += part;
    }
    return read;
  }
};

// Writes whole cache lines, past the caches, of what comes in vectors that begin elsewhere.
struct Lines {
  std::byte* line;
  std::size_t gap;    // bytes of a line before a vector's begin
  __m512i order;      // how two vectors make a line
  __m512i before;     // the last vector
  __mmask64 written;  // which bytes of the next line are ours

  [[gnu::always_inline]] explicit Lines(std::byte* to)
      : line(to - reinterpret_cast<std::uintptr_t>(to) % kVector),
        gap(static_cast<std::size_t>(to - line)),
        before(_mm512_setzero_si512()),
        written(~low_bytes(gap)) {
    const __m512i places = _mm512_set_epi64(
        0x3f3e3d3c3b3a3938, 0x3736353433323130, 0x2f2e2d2c2b2a2928, 0x2726252423222120,
        0x1f1e1d1c1b1a1918, 0x1716151413121110, 0x0f0e0d0c0b0a0908, 0x0706050403020100);
    order = _mm512_add_epi8(places, _mm512_set1_epi8(static_cast<char>(kVector - gap)));
  }

  [[gnu::always_inline]] void put(__m512i vector, bool is_first) {
    const __m512i whole = _mm512_permutex2var_epi8(before, order, vector);
    before = vector;
    if (is_first && ~written != 0) [[unlikely]] {
      _mm512_mask_storeu_epi8(line, written, whole);
      written = ~0ULL;
    } else {
      _mm512_stream_si512(reinterpret_cast<__m512i*>(line), whole);
    }
    line += kVector;
  }
  // The rest of the last vector.
  [[gnu::always_inline]] void end() const {
    const __m512i whole = _mm512_permutex2var_epi8(before, order, before);
    _mm512_mask_storeu_epi8(line, low_bytes(gap), whole);
  }
};

// Encrypts or decrypts the next kTogether bytes, or the last `left` of them.
template <Way kWay, bool kIsLast>
[[gnu::always_inline]] inline void run(const Key& whole, State& state, Counters& counters,
                                       Source& source, std::byte* to, Lines& lines,
                                       std::size_t left) {
  const Key& key = again(whole);
  __m512i stream[kVectors];
  counters.take(round_key(key, 0, state.data[0]), stream);
  Sum sum;
  state.data[0] = _mm512_xor_si512(state.data[0], _mm512_zextsi128_si512(state.hash));
#pragma GCC unroll 13
  for (std::size_t round = 1; round < 14; ++round) {
    const __m512i round_of_all = round_key(key, round, stream[kVectors - 1]);
#pragma GCC unroll 8
    for (std::size_t i = 0; i < kVectors; ++i) {
      stream[i] = _mm512_aesenc_epi128(stream[i], round_of_all);
    }
    // Two products take as long as a round. The block that needs the hash before it comes last.
    if (round <= 3 * kVectors / 2) {
      const std::size_t i = ((round - 1) / 3 * 2 + 2) % kVectors;
      add_products(
          sum, {state.data[i], state.data[i + 1]},
          {_mm512_load_si512(key.powers[1 + 4 * i]), _mm512_load_si512(key.powers[5 + 4 * i])},
          _mm512_load_si512(key.joined_powers[2 * i]), (round - 1) % 3);
    }
    if constexpr (!kIsLast && kWay == Way::kSealNear) {
      if (round <= kVectors) __builtin_prefetch(to + kWriteAhead + kVector * (round - 1), 1);
    }
  }
  state.hash = reduced(sum);
  const __m512i last = round_key(key, 14, stream[kVectors - 1]);
#pragma GCC unroll 8
  for (std::size_t i = 0; i < kVectors; ++i) {
    if constexpr (kIsLast) {
      if (kVector * i >= left) {
        state.data[i] = _mm512_setzero_si512();
        continue;
      }
    }
    const std::size_t wanted =
        !kIsLast || left - kVector * i > kVector ? kVector : left - kVector * i;
    __m512i read = source.take(wanted);
    keep(read);
    __m512i result = _mm512_aesenclast_epi128(stream[i], _mm512_xor_si512(last, read));
    if constexpr (kIsLast) {
      const __mmask64 there = low_bytes(wanted);
      _mm512_mask_storeu_epi8(to + kVector * i, there, result);
      result = _mm512_maskz_mov_epi8(there, result);
    } else if constexpr (kWay != Way::kSealFar) {
      _mm512_storeu_si512(to + kVector * i, result);
    } else {
      lines.put(result, i == 0);
    }
    keep(result);
    state.data[i] = reversed(kWay == Way::kOpen ? read : result);
  }
}

template <Way kWay>
void crypt(const Key& key, const std::byte* nonce, const std::byte* header,
           std::size_t header_bytes, const Piece* pieces, std::size_t bytes, std::byte* to,
           std::byte* tag) {
  const __m128i block = _mm_maskz_loadu_epi8(0xfff, nonce);
  Counters counters{_mm512_broadcast_i32x4(block)};
  State state;
  state.hash = _mm_setzero_si128();
#pragma GCC unroll 8
  for (std::size_t i = 0; i < kVectors; ++i) state.data[i] = _mm512_setzero_si512();
  const std::size_t free = (kVector - header_bytes) / 16 * 16 % kVector;
  state.data[kVectors - 1] =
      reversed(_mm512_maskz_loadu_epi8(low_bytes(header_bytes) << free, header - free));

  std::size_t left = bytes;
  Source source{pieces};
  Lines lines(to);
  if constexpr (kWay != Way::kOpen) {
    // The last part is written through the caches.
    for (std::size_t at = bytes / kTogether * kTogether; at < bytes + kTagBytes + kVector;
         at += kVector) {
      __builtin_prefetch(to + at, 1);
    }
  }
  for (; left >= kTogether; left -= kTogether, to += kTogether) {
    run<kWay, false>(key, state, counters, source, to, lines, 0);
  }
  if (kWay == Way::kSealFar && bytes >= kTogether) lines.end();
  run<kWay, true>(key, state, counters, source, to, lines, left);

  const __m128i mask = encrypted(key, _mm_or_si128(block, _mm_set_epi32(0x0100'0000, 0, 0, 0)));
  Sum sum;
  const std::uint8_t* const powers = key.powers[kBlocks - (left + 15) / 16];
  state.data[0] = _mm512_xor_si512(state.data[0], _mm512_zextsi128_si512(state.hash));
#pragma GCC unroll 4
  for (std::size_t i = 0; i < kVectors; i += 2) {
    if (i != 0 && kVector * i >= left) break;
    add_products(
        sum, {state.data[i], state.data[i + 1]},
        {_mm512_loadu_si512(powers + kVector * i), _mm512_loadu_si512(powers + kVector * (i + 1))});
  }
  const __m128i bits =
      _mm_set_epi64x(static_cast<long long>(header_bytes) * 8, static_cast<long long>(bytes) * 8);
  add_products(sum, {_mm512_zextsi128_si512(bits), _mm512_setzero_si512()},
               {_mm512_zextsi128_si512(load(key.powers[kBlocks])), _mm512_setzero_si512()});
  _mm_storeu_si128(reinterpret_cast<__m128i*>(tag),
                   _mm_xor_si128(_mm_shuffle_epi8(reduced(sum), reversing()), mask));
  clear_registers();
}

void seal(const Key& key, const std::byte* nonce, const std::byte* header, std::size_t header_bytes,
          const Piece* pieces, std::size_t bytes, std::byte* to, bool is_far) {
  const auto work = is_far ? crypt<Way::kSealFar> : crypt<Way::kSealNear>;
  work(key, nonce, header, header_bytes, pieces, bytes, to, to + bytes);
}

void open(const Key& key, const std::byte* nonce, const std::byte* header, std::size_t header_bytes,
          const std::byte* from, std::size_t bytes, std::byte* to, std::byte* tag) {
  const Piece whole{from, bytes};
  crypt<Way::kOpen>(key, nonce, header, header_bytes, &whole, bytes, to, tag);
}

}  // namespace

const Cipher kAvx512Cipher{.vector_blocks = kVector / 16, .seal = seal, .open = open};

}  // namespace ringroad::shared_gcm
