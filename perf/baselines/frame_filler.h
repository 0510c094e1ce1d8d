// Messages back to back in frames of one size, each closed by ISA-L's CRC32C or a seal. This is the
// least work of building and reading frames, without headers, records or windows. A message that
// does not fit continues in the next frame.
#pragma once

#include <isa-l/crc.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <vector>

// What ISA-L chooses on a CPU without AVX-512. Its header does not name it.
extern "C" unsigned crc32_iscsi_01(unsigned char* bytes, int count, unsigned state);

namespace ringroad::perf {

// Where our kernels are told to do without AVX-512, the libraries beside them do, too.
inline bool is_without_avx512() {
  const char* const kernels = std::getenv("RINGROAD_KERNELS");
  return kernels != nullptr && std::string_view(kernels) == "avx2";
}

inline std::uint32_t frame_checksum(const unsigned char* frame, std::size_t bytes) {
  static const auto kChecksum = is_without_avx512() ? crc32_iscsi_01 : crc32_iscsi;
  // ISA-L takes the bytes as mutable and does not change them.
  return kChecksum(const_cast<unsigned char*>(frame), static_cast<int>(bytes), ~0U);
}

// Puts the checksum behind the payload.
inline void close_frame(unsigned char* frame, std::size_t frame_bytes) {
  const std::uint32_t checksum = frame_checksum(frame, frame_bytes - sizeof checksum);
  std::memcpy(frame + frame_bytes - sizeof checksum, &checksum, sizeof checksum);
}

class FrameFiller {
 public:
  // `frames` buffers are used in turn. The last `closing` bytes of each are left free.
  FrameFiller(std::size_t frame_bytes, std::size_t frames, std::size_t closing = 4)
      : frame_bytes_(frame_bytes),
        payload_max_(frame_bytes - closing),
        frames_(frames * frame_bytes) {}

  // Copies a message in; `on_frame(unsigned char*)` closes each frame that is full.
  template <typename OnFrame>
  void add(const unsigned char* bytes, std::size_t count, OnFrame&& on_frame) {
    while (count > 0) {
      unsigned char* frame = frames_.data() + frame_ * frame_bytes_;
      const std::size_t part = std::min(count, payload_max_ - used_);
      std::memcpy(frame + used_, bytes, part);
      bytes += part;
      count -= part;
      used_ += part;
      if (used_ < payload_max_) continue;
      used_ = 0;
      frame_ = (frame_ + 1) * frame_bytes_ == frames_.size() ? 0 : frame_ + 1;
      on_frame(frame);
    }
  }

 private:
  std::size_t frame_bytes_, payload_max_, used_ = 0, frame_ = 0;
  std::vector<unsigned char> frames_;
};

// Checks frames and copies their payloads out, message by message, to the next place in an arena.
class FrameEmptier {
 public:
  FrameEmptier(std::size_t frame_bytes, std::size_t message_bytes, std::size_t arena_bytes)
      : payload_(frame_bytes - 4), size_(message_bytes), arena_(arena_bytes) {}

  // False: the frame is damaged, and nothing was copied.
  [[nodiscard]] bool take(const unsigned char* frame) {
    std::uint32_t told = 0;
    std::memcpy(&told, frame + payload_, sizeof told);
    if (frame_checksum(frame, payload_) != told) return false;
    for (std::size_t count = payload_; count > 0;) {
      const std::size_t part = std::min(count, size_ - filled_);
      std::memcpy(arena_.data() + at_ + filled_, frame, part);
      frame += part;
      count -= part;
      filled_ += part;
      if (filled_ < size_) continue;
      filled_ = 0;
      at_ = at_ + 2 * size_ > arena_.size() ? 0 : at_ + size_;
    }
    return true;
  }

 private:
  std::size_t payload_, size_, at_ = 0, filled_ = 0;
  std::vector<unsigned char> arena_;
};

}  // namespace ringroad::perf
