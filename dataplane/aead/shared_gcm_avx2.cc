// shared_gcm_avx512.cc for CPUs with VAES and VPCLMULQDQ, but only 16 registers of 256 bits. It
// encrypts 256 bytes at a time. The blocks that the hash lacks wait on the stack, and so do the
// bytes of a run that is short or lies in several pieces: AVX2 has no masks for single bytes.
//
// That such CPUs gain much over AES-NI was shown by Eric Biggers, with Linux's AES-GCM for them.
//
// Compiled for wide instructions: nothing here may call an inline function of another header but
// intrinsics. No branch and no address depends on a secret.
#include <immintrin.h>

#include "dataplane/aead/shared_gcm.h"

namespace ringroad::shared_gcm {
namespace {

constexpr std::size_t kVector = 32;
constexpr std::size_t kVectors = 8;
constexpr std::size_t kTogether = kVector * kVectors;
constexpr std::size_t kRunBlocks = kTogether / 16;
constexpr std::size_t kLine = 64;
// Lines of the other core are asked for this far ahead, which may be in the next frame.
constexpr std::size_t kReadAhead = 4'096, kWriteAhead = 2'048;

enum class Way { kOpen, kSealNear, kSealFar };

[[gnu::always_inline]] inline __m128i load_block(const void* from) {
  return _mm_loadu_si128(static_cast<const __m128i*>(from));
}

[[gnu::always_inline]] inline __m256i load(const void* from) {
  return _mm256_loadu_si256(static_cast<const __m256i*>(from));
}

[[gnu::always_inline]] inline void store(void* to, __m256i vector) {
  _mm256_storeu_si256(static_cast<__m256i*>(to), vector);
}

[[gnu::always_inline]] inline __m256i reversed(__m256i blocks) {
  constexpr long long kLow = 0x0809'0a0b'0c0d'0e0f, kHigh = 0x0001'0203'0405'0607;
  return _mm256_shuffle_epi8(blocks, _mm256_set_epi64x(kHigh, kLow, kHigh, kLow));
}

[[gnu::always_inline]] inline __m128i reversed(__m128i block) {
  return _mm256_castsi256_si128(reversed(_mm256_zextsi128_si256(block)));
}

// From here on the compiler takes it for another value. So it can't read memory a second time, and
// computes the value here, not later.
[[gnu::always_inline]] inline void keep(__m256i& value) { asm volatile("" : "+x"(value)); }

// The compiler takes it for a key that depends on `before`. So it can't load a part early and keep
// that on the stack, which is neither locked in memory nor left out of core dumps.
[[gnu::always_inline]] inline const Key& after(const Key& key, __m256i before) {
  const Key* same = &key;
  asm volatile("" : "+r"(same) : "x"(before));
  return *same;
}

template <std::size_t kBytes>
[[gnu::always_inline]] inline void copy_bit(std::byte*& to, const std::byte*& from,
                                            std::size_t bytes) {
  if ((bytes & kBytes) == 0) return;
  if constexpr (kBytes == 16) {  // a sanitizer would call memcpy
    __m128i block = load_block(from);
    asm volatile("" : "+x"(block));
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to), block);
  } else {
    __builtin_memcpy(to, from, kBytes);
  }
  to += kBytes;
  from += kBytes;
}

// Unlike memcpy, it touches each byte once.
[[gnu::always_inline]] inline void copy(std::byte* to, const std::byte* from, std::size_t bytes) {
  for (; bytes >= kVector; bytes -= kVector, to += kVector, from += kVector) {
    __m256i vector = load(from);
    keep(vector);
    store(to, vector);
  }
  copy_bit<16>(to, from, bytes);
  copy_bit<8>(to, from, bytes);
  copy_bit<4>(to, from, bytes);
  copy_bit<2>(to, from, bytes);
  copy_bit<1>(to, from, bytes);
}

// ---- the hash ----

// x^128 + x^127 + x^126 + x^121 + 1, reversed.
[[gnu::always_inline]] inline __m128i polynomial() {
  return _mm_set_epi64x(static_cast<long long>(0xc200'0000'0000'0000ULL), 1);
}

// The sums of both halves: of the blocks in `first` below, of those in `second` above.
[[gnu::always_inline]] inline __m256i joined(__m256i first, __m256i second) {
  return _mm256_unpacklo_epi64(first, second) ^ _mm256_unpackhi_epi64(first, second);
}

// Products of lower, joined and upper halves, by Karatsuba's way.
struct Sum {
  __m256i low = _mm256_setzero_si256(), middle = low, high = low;

  [[gnu::always_inline]] void add(__m256i blocks, __m256i powers) {
    low ^= _mm256_clmulepi64_epi128(blocks, powers, 0x00);
    high ^= _mm256_clmulepi64_epi128(blocks, powers, 0x11);
    middle ^= _mm256_clmulepi64_epi128(joined(blocks, blocks), joined(powers, powers), 0x00);
  }
  [[gnu::always_inline]] __m128i reduced() const {
    const __m256i lanes = folded(folded(low, low ^ middle ^ high), high);
    return _mm256_castsi256_si128(lanes) ^ _mm256_extracti128_si256(lanes, 1);
  }
  // Adds the lower part's remainder to the upper part.
  [[gnu::always_inline]] static __m256i folded(__m256i lower, __m256i upper) {
    const __m256i by = _mm256_broadcastsi128_si256(polynomial());
    return upper ^ _mm256_clmulepi64_epi128(by, lower, 0x01) ^ _mm256_shuffle_epi32(lower, 0x4e);
  }
};

// The reversed blocks of a run that the hash lacks.
struct Unhashed {
  __m256i blocks[kVectors];
  __m256i halves[kVectors / 2];  // joined, of two vectors each

  [[gnu::always_inline]] void set(std::size_t i, __m256i first, __m256i second) {
    blocks[i] = first;
    blocks[i + 1] = second;
    halves[i / 2] = joined(first, second);
  }

  // Adds a third of the products of vector `i` and the next.
  [[gnu::always_inline]] void add_to(Sum& sum, const Key& key, std::size_t i,
                                     std::size_t part) const {
    const std::size_t block = kBlocks - kRunBlocks + 2 * i;
    const std::uint8_t* const powers = key.powers[1 + block];
    if (part == 0) {
      sum.low ^= _mm256_clmulepi64_epi128(blocks[i], load(powers), 0x00) ^
                 _mm256_clmulepi64_epi128(blocks[i + 1], load(powers + kVector), 0x00);
      keep(sum.low);
    } else if (part == 1) {
      sum.high ^= _mm256_clmulepi64_epi128(blocks[i], load(powers), 0x11) ^
                  _mm256_clmulepi64_epi128(blocks[i + 1], load(powers + kVector), 0x11);
      keep(sum.high);
    } else {
      const __m256i joined_powers = load(key.joined_powers[block / 2]);
      sum.middle ^= _mm256_clmulepi64_epi128(halves[i / 2], joined_powers, 0x00) ^
                    _mm256_clmulepi64_epi128(halves[i / 2], joined_powers, 0x11);
      keep(sum.middle);
    }
  }
};

// ---- the cipher ----

[[gnu::always_inline]] inline __m128i encrypted(const Key& whole, __m128i block) {
  const Key& key = after(whole, _mm256_zextsi128_si256(block));
  block ^= load_block(key.rounds[0]);
  for (int round = 1; round < 14; ++round) {
    block = _mm_aesenc_si128(block, load_block(key.rounds[round]));
  }
  return _mm_aesenclast_si128(block, load_block(key.rounds[14]));
}

[[gnu::always_inline]] inline __m256i round_key(const Key& key, std::size_t round) {
  return _mm256_broadcastsi128_si256(load_block(key.rounds[round]));
}

struct State {
  __m256i counters;  // the next two, reversed
  __m128i hash;      // of all before `unhashed`
  Unhashed unhashed;
};

// Encrypts or decrypts kTogether bytes. Meanwhile the hash takes up the run before them.
template <bool kOpens>
[[gnu::always_inline]] inline void run(const Key& whole, State& state, const std::byte* from,
                                       std::byte* to) {
  Unhashed& unhashed = state.unhashed;
  unhashed.set(0, unhashed.blocks[0] ^ _mm256_zextsi128_si256(state.hash), unhashed.blocks[1]);
  __m256i stream[kVectors];
  const __m256i first = round_key(after(whole, state.counters), 0);
#pragma GCC unroll 8
  for (std::size_t i = 0; i < kVectors; ++i) {
    stream[i] = reversed(state.counters) ^ first;
    state.counters = _mm256_add_epi32(state.counters, _mm256_set_epi64x(0, 2, 0, 2));
  }
  Sum sum;
#pragma GCC unroll 13
  for (std::size_t round = 1; round < 14; ++round) {
    asm volatile("" : "+m"(state));  // registers are too few for it
    const Key& key = after(whole, stream[kVectors - 1]);
    const __m256i round_of_all = round_key(key, round);
#pragma GCC unroll 8
    for (std::size_t i = 0; i < kVectors; ++i) {
      stream[i] = _mm256_aesenc_epi128(stream[i], round_of_all);
      keep(stream[i]);
    }
    // The block that needs the hash before it comes last.
    if (round <= 3 * kVectors / 2) {
      unhashed.add_to(sum, key, ((round - 1) / 3 * 2 + 2) % kVectors, (round - 1) % 3);
    }
  }
  state.hash = sum.reduced();
  const __m256i last = round_key(after(whole, stream[kVectors - 1]), 14);
#pragma GCC unroll 4
  for (std::size_t i = 0; i < kVectors; i += 2) {
    __m256i closed[2];
#pragma GCC unroll 2
    for (std::size_t j = 0; j < 2; ++j) {
      __m256i read = load(from + kVector * (i + j));
      keep(read);
      __m256i result = _mm256_aesenclast_epi128(stream[i + j], last) ^ read;
      store(to + kVector * (i + j), result);
      keep(result);
      closed[j] = reversed(kOpens ? read : result);
    }
    unhashed.set(i, closed[0], closed[1]);
  }
}

// Reads pieces as if they were one, each byte once.
struct Source {
  const Piece* next;
  const std::byte* from = nullptr;
  std::size_t left = 0;  // from there

  // The next kTogether bytes: where they lie, or gathered in `room`.
  [[gnu::always_inline]] const std::byte* take(std::byte* room) {
    if (left < kTogether) [[unlikely]] {
      gather(room, kTogether);
      return room;
    }
    for (std::size_t at = 0; at < kTogether; at += kLine)
      __builtin_prefetch(from + kReadAhead + at);
    from += kTogether;
    left -= kTogether;
    return from - kTogether;
  }
  [[gnu::always_inline]] void gather(std::byte* room, std::size_t wanted) {
    while (wanted > 0) {
      while (left == 0) {
        from = next->data;
        left = next->bytes;
        ++next;
      }
      const std::size_t part = left < wanted ? left : wanted;
      copy(room, from, part);
      room += part;
      from += part;
      left -= part;
      wanted -= part;
    }
  }
};

// Room for a run.
struct Room {
  alignas(kVector) std::byte bytes[kTogether];

  [[gnu::always_inline]] void clear() {
#pragma GCC unroll 8
    for (std::size_t at = 0; at < kTogether; at += kVector) {
      store(bytes + at, _mm256_setzero_si256());
    }
    asm volatile("" : "+m"(bytes));
  }
};

// Writes whole cache lines, past the caches, of runs that begin elsewhere in a line.
struct Lines {
  alignas(kVector) std::byte bytes[kLine + kTogether];  // the end of the run before, and this one

  [[gnu::always_inline]] std::byte* run() { return bytes + kLine; }
  [[gnu::always_inline]] void put(std::byte* to, bool is_first) {
    const std::size_t gap = reinterpret_cast<std::uintptr_t>(to) % kLine;
    if (is_first) copy(to, run(), kLine - gap);
    for (std::size_t at = is_first ? kLine : 0; at < kTogether; at += kVector) {
      _mm256_stream_si256(reinterpret_cast<__m256i*>(to - gap + at), load(run() - gap + at));
    }
    copy(bytes, bytes + kTogether, kLine);
  }
  // The rest of the run that ends there.
  [[gnu::always_inline]] void end(std::byte* to) {
    const std::size_t gap = reinterpret_cast<std::uintptr_t>(to) % kLine;
    copy(to - gap, run() - gap, gap);
  }
};

// The hash with the last `left` bytes, which `state` has, and with the lengths.
[[gnu::always_inline]] inline __m128i whole_hash(const Key& whole, const State& state,
                                                 std::size_t left, __m128i bits) {
  // Of each byte of a reversed vector, its place before.
  const __m256i places = _mm256_set_epi64x(0x1011'1213'1415'1617, 0x1819'1a1b'1c1d'1e1f,
                                           0x0001'0203'0405'0607, 0x0809'0a0b'0c0d'0e0f);
  Sum sum;
  __m256i before = _mm256_zextsi128_si256(state.hash);
  for (std::size_t at = 0; at == 0 || at < left; at += kVector) {
    const std::size_t there = left - at < kVector ? left - at : kVector;
    const __m256i is_there = _mm256_cmpgt_epi8(_mm256_set1_epi8(static_cast<char>(there)), places);
    sum.add((state.unhashed.blocks[at / kVector] & is_there) ^ before,
            load(after(whole, sum.low).powers[kBlocks - (left + 15) / 16 + at / 16]));
    before = _mm256_setzero_si256();
  }
  sum.add(_mm256_zextsi128_si256(bits), load(after(whole, sum.low).powers[kBlocks]));
  return sum.reduced();
}

template <Way kWay>
void crypt(const Key& key, const std::byte* nonce, const std::byte* header,
           std::size_t header_bytes, const Piece* pieces, std::size_t bytes, std::byte* to,
           std::byte* tag) {
  constexpr bool kOpens = kWay == Way::kOpen;
  int words[3];
  __builtin_memcpy(words, nonce, sizeof words);
  const __m128i first = _mm_set_epi32(0x0100'0000, words[2], words[1], words[0]);
  State state;
  state.counters =
      _mm256_add_epi32(reversed(_mm256_broadcastsi128_si256(first)), _mm256_set_epi64x(0, 2, 0, 1));
  state.hash = _mm_setzero_si128();
  // Before the first run come the header's blocks, behind zeros.
  Room room;
  room.clear();
  copy(room.bytes + kTogether - (header_bytes + 15) / 16 * 16, header, header_bytes);
#pragma GCC unroll 4
  for (std::size_t i = 0; i < kVectors; i += 2) {
    state.unhashed.set(i, reversed(load(room.bytes + kVector * i)),
                       reversed(load(room.bytes + kVector * (i + 1))));
  }

  if constexpr (!kOpens) {
    // The last part is written through the caches.
    for (std::size_t at = bytes / kTogether * kTogether; at < bytes + 2 * kLine; at += kLine) {
      __builtin_prefetch(to + at, 1);
    }
  }
  Source source{pieces};
  Lines lines;
  std::size_t left = bytes;
  for (; left >= kTogether; left -= kTogether, to += kTogether) {
    if constexpr (kWay == Way::kSealNear) {
      for (std::size_t at = 0; at < kTogether; at += kLine) {
        __builtin_prefetch(to + kWriteAhead + at, 1);
      }
    }
    run<kOpens>(key, state, source.take(room.bytes), kWay == Way::kSealFar ? lines.run() : to);
    if constexpr (kWay == Way::kSealFar) lines.put(to, left == bytes);
  }
  if (kWay == Way::kSealFar && bytes >= kTogether) lines.end(to);
  source.gather(room.bytes, left);
  run<kOpens>(key, state, room.bytes, room.bytes);
  copy(to, room.bytes, left);
  room.clear();

  const __m128i bits =
      _mm_set_epi64x(static_cast<long long>(header_bytes) * 8, static_cast<long long>(bytes) * 8);
  const __m128i hash = reversed(whole_hash(key, state, left, bits));
  _mm_storeu_si128(reinterpret_cast<__m128i*>(tag), hash ^ encrypted(key, first));
  // A hash would tell its key.
  state.hash = _mm_setzero_si128();
  state.unhashed.set(0, _mm256_setzero_si256(), _mm256_setzero_si256());
  asm volatile("" : "+m"(state));
  _mm256_zeroall();  // a core dump holds registers, too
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

const Cipher kAvx2Cipher{.vector_blocks = kVector / 16, .seal = seal, .open = open};

void prepare(Key& key, const std::uint8_t* rounds, const Cipher& cipher) {
  const auto put = [](std::uint8_t* to, __m128i block) {
    _mm_storeu_si128(reinterpret_cast<__m128i*>(to), block);
  };
  for (std::size_t i = 0; i < 15; ++i) put(key.rounds[i], load_block(rounds + 16 * i));
  const __m128i hashed = reversed(encrypted(key, _mm_setzero_si128()));
  // Times x^-1: shifted, and reduced where a bit fell out.
  const __m128i carries = _mm_srli_epi64(hashed, 63);
  const __m128i shifted = _mm_slli_epi64(hashed, 1) | _mm_slli_si128(carries, 8);
  const __m128i fell_out = _mm_sub_epi64(_mm_setzero_si128(), _mm_unpackhi_epi64(carries, carries));
  const __m128i one = shifted ^ (fell_out & polynomial());
  __m128i power = one;
  for (std::size_t i = 0; i < kBlocks + 8; ++i) {
    const bool is_power = i <= kBlocks;
    put(key.powers[is_power ? kBlocks - i : i], is_power ? power : _mm_setzero_si128());
    Sum product;
    product.add(_mm256_zextsi128_si256(power), _mm256_zextsi128_si256(one));
    power = product.reduced();
  }
  const std::size_t width = cipher.vector_blocks;
  for (std::size_t i = 0; i < kBlocks / 2; ++i) {
    const std::size_t block = 1 + i / width * 2 * width + i % width;
    const __m128i a = load_block(key.powers[block]), b = load_block(key.powers[block + width]);
    put(key.joined_powers[i], _mm_unpacklo_epi64(a, b) ^ _mm_unpackhi_epi64(a, b));
  }
  _mm256_zeroall();
}

}  // namespace ringroad::shared_gcm
