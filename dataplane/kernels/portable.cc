// For every x86-64-v2 CPU: copies of 16 bytes, and then ISA-L's checksum of them.
#include <nmmintrin.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "dataplane/base/copy_bytes.h"
#include "dataplane/kernels/crc32c.h"
#include "dataplane/kernels/crc32c_folding.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {
namespace {

constexpr std::size_t kLine = 64;

// A checksum of the target would have to wait until the stores have left the core. They may wait
// for another core's cache.
std::uint32_t copy_words(std::uint32_t state, std::byte* to, const std::byte* from,
                         std::size_t left) {
  std::uint64_t wide = state;
  for (; left >= 8; left -= 8, from += 8, to += 8) {
    std::uint64_t word;
    std::memcpy(&word, from, sizeof word);
    std::memcpy(to, &word, sizeof word);
    wide = _mm_crc32_u64(wide, word);
  }
  state = static_cast<std::uint32_t>(wide);
  for (; left > 0; --left, ++from, ++to) {
    const std::byte byte = *from;
    *to = byte;
    state = _mm_crc32_u8(state, static_cast<std::uint8_t>(byte));
  }
  return state;
}

void pack(std::byte* to, const Piece* pieces, std::size_t count) {
  for (const Piece* piece = pieces; piece != pieces + count; ++piece) {
    copy_bytes(to, piece->data, piece->bytes);
    to += piece->bytes;
  }
}

// Whole lines are streamed.
void copy_away(std::byte* to, const std::byte* from, std::size_t bytes) {
  const std::size_t head =
      std::min(bytes, (kLine - reinterpret_cast<std::uintptr_t>(to) % kLine) % kLine);
  copy_bytes(to, from, head);
  std::size_t at = head;
  for (; at + kLine <= bytes; at += kLine) {
    for (std::size_t part = 0; part < kLine; part += sizeof(__m128i)) {
      _mm_stream_si128(reinterpret_cast<__m128i*>(to + at + part),
                       _mm_loadu_si128(reinterpret_cast<const __m128i*>(from + at + part)));
    }
  }
  copy_bytes(to + at, from + at, bytes - at);
}

std::uint32_t gather(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                     std::size_t bytes) {
  if (bytes <= folding::kUnfoldedBytesMax) {
    std::uint32_t state = ~crc;
    for (const Piece* piece = pieces; piece != pieces + count; ++piece) {
      state = copy_words(state, to, piece->data, piece->bytes);
      to += piece->bytes;
    }
    return ~state;
  }
  pack(to, pieces, count);
  return crc32c_extend(crc, {to, bytes});
}

std::uint32_t gather_away(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t count,
                          std::size_t /*bytes*/) {
  return gather_away_staged(kPortableKernels, crc, to, pieces, count);
}

}  // namespace

void copy_by_words(std::byte* to, const std::byte* from, std::size_t bytes) {
  copy_bytes(to, from, bytes);
}

std::uint32_t crc32c_by_isal(std::uint32_t crc, const std::byte* from, std::size_t bytes) {
  return crc32c_extend(crc, {from, bytes});
}

std::uint32_t gather_away_staged(const Kernels& set, std::uint32_t crc, std::byte* to,
                                 const Piece* pieces, std::size_t count) {
  alignas(kLine) std::array<std::byte, 64 * kLine> stage;
  const Piece* const end = pieces + count;
  Piece rest{nullptr, 0};  // of a piece that the stage had no room for
  while (pieces != end || rest.bytes != 0) {
    // A full stage ends where a line of the target ends.
    std::byte* const begin = stage.data() + reinterpret_cast<std::uintptr_t>(to) % kLine;
    const auto room = static_cast<std::size_t>(stage.end() - begin);
    std::size_t filled = 0;
    while (filled < room && (pieces != end || rest.bytes != 0)) {
      if (rest.bytes == 0) {
        const Piece* const first = pieces;
        const std::size_t before = filled;
        while (pieces != end && pieces->bytes <= room - filled) filled += (pieces++)->bytes;
        crc = set.gather(crc, begin + before, first, static_cast<std::size_t>(pieces - first),
                         filled - before);
        if (pieces != end) rest = *pieces++;
      } else {
        const Piece part{rest.data, std::min(rest.bytes, room - filled)};
        crc = set.gather(crc, begin + filled, &part, 1, part.bytes);
        rest = {rest.data + part.bytes, rest.bytes - part.bytes};
        filled += part.bytes;
      }
    }
    set.copy_away(to, begin, filled);
    to += filled;
  }
  return crc;
}

constexpr Kernels kPortableKernels{KernelSet::kPortable, crc32c_by_isal, gather, gather_away,
                                   copy_by_words,        copy_away,      pack};

}  // namespace ringroad
