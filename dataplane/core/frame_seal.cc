#include "dataplane/core/frame_seal.h"

#include <cstring>

#include "dataplane/base/copy_bytes.h"
#include "dataplane/core/frame_codec.h"

namespace ringroad {

namespace {

// Word by word, as records are written: a wider read would wait until they have reached the cache.
void copy_words(std::byte* to, const std::byte* from, std::size_t bytes) {
  std::size_t at = 0;
  for (; at + 8 <= bytes; at += 8) {
    std::uint64_t word;
    std::memcpy(&word, from + at, sizeof word);
    asm("" : "+r"(word));  // or the compiler takes the loop for a copy of any kind
    std::memcpy(to + at, &word, sizeof word);
  }
  copy_bytes(to + at, from + at, bytes - at);
}

}  // namespace

[[gnu::hot]] void ChecksumSeal::close(std::span<std::byte> frame, const FramePayloads& payloads) {
  std::byte* const trailer = frame.data() + frame.size() - kChecksumBytes;
  std::byte* const place = trailer - payloads.bytes;
  std::byte* const head = FrameSeal::place(frame.data());
  const auto head_bytes = static_cast<std::size_t>(place - frame.data());
  if (frame.size() <= kCopyInlineBytesMax) {
    // One checksum over all of it costs less than a call for each part.
    std::byte* to = head + head_bytes;
    for (const Piece& piece : payloads.pieces) {
      copy_bytes(to, piece.data, piece.bytes);
      to += piece.bytes;
    }
    const std::size_t covered = head_bytes + payloads.bytes;
    const std::uint32_t checksum = kernels_.crc32c(0, head, covered);
    if (head != frame.data()) copy_words(frame.data(), head, covered);
    return store_record(trailer, checksum);
  }
  std::uint32_t checksum = kernels_.crc32c(0, head, head_bytes);
  if (head != frame.data()) copy_words(frame.data(), head, head_bytes);
  if (!payloads.pieces.empty()) {
    const bool goes_away =
        payloads.reader == FrameReader::kFarCore && payloads.bytes >= kAwayBytesMin;
    // A part of that line is written, for which the rest is needed from the other core.
    if (goes_away) prefetch_to_write(trailer);
    const auto gather = goes_away ? kernels_.gather_away : kernels_.gather;
    checksum =
        gather(checksum, place, payloads.pieces.data(), payloads.pieces.size(), payloads.bytes);
  }
  store_record(trailer, checksum);
}

[[gnu::hot]] FrameError ChecksumSeal::open(std::span<std::byte> frame) {
  const std::size_t covered = frame.size() - kChecksumBytes;
  const std::uint32_t found = kernels_.crc32c(0, frame.data(), covered);
  const bool is_right = load_record<std::uint32_t>(frame.data() + covered) == found;
  return is_right ? FrameError::kNone : FrameError::kChecksum;
}

}  // namespace ringroad
