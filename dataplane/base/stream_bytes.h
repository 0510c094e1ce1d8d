// Copying a burst of payloads toward another core. Whole cache lines go past this core's cache: an
// ordinary store would first fetch each line from the other core, only to overwrite it. Short
// payloads, few bytes that are waited for, and those for a near core (CoreDistance) are sooner
// there by copy_payload(). So are those of a loop that sleeps, since it keeps changing its core.
#pragma once

#include <emmintrin.h>

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "dataplane/base/copy_bytes.h"

namespace ringroad {

// Whether `count` payloads of `size` bytes are worth streaming (perf/run --only api).
constexpr bool is_worth_streaming(std::size_t count, std::size_t size) {
  return size >= 256 && count * size >= 2'048;
}

// `to` is the start of a cache line. end_stream() makes the bytes visible before any later store.
inline void stream_bytes(std::byte* to, const std::byte* from, std::size_t size) {
  std::size_t at = 0;
  for (; at + 64 <= size; at += 64) {
    const auto* source = reinterpret_cast<const __m128i*>(from + at);
    auto* target = reinterpret_cast<__m128i*>(to + at);
    const __m128i a = _mm_loadu_si128(source);
    const __m128i b = _mm_loadu_si128(source + 1);
    const __m128i c = _mm_loadu_si128(source + 2);
    const __m128i d = _mm_loadu_si128(source + 3);
    _mm_stream_si128(target, a);
    _mm_stream_si128(target + 1, b);
    _mm_stream_si128(target + 2, c);
    _mm_stream_si128(target + 3, d);
  }
  copy_bytes(to + at, from + at, size - at);
}

// For payloads that are not streamed. libc's copy has the widest vectors of the machine.
[[gnu::always_inline]] inline void copy_payload(std::byte* to, const std::byte* from,
                                                std::size_t size) {
  if (size > kCopyInlineBytesMax) {
    std::memcpy(to, from, size);
  } else {
    copy_bytes(to, from, size);
  }
}

inline void end_stream() { _mm_sfence(); }

}  // namespace ringroad
