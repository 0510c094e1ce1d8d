// The checksum that closes frames: the same for all kernels, and wrong after any damage.
#include "dataplane/core/frame_seal.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dataplane/core/frame_codec.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/kernels/crc32c.h"

namespace ringroad {
namespace {

struct Payloads {
  std::vector<std::byte> first, second;
  std::vector<Piece> pieces;

  explicit Payloads(std::size_t bytes) : first(bytes / 3), second(bytes - bytes / 3) {
    for (std::size_t i = 0; i < first.size(); ++i) first[i] = std::byte(i * 7 + 1);
    for (std::size_t i = 0; i < second.size(); ++i) second[i] = std::byte(i * 5 + 3);
    pieces = {{first.data(), first.size()}, {second.data(), second.size()}};
  }
};

std::vector<std::byte> closed(FrameSeal& seal, const Payloads& payloads, std::size_t bytes,
                              FrameReader reader) {
  std::vector<std::byte> frame(kFrameHeaderBytes + kRecordSlotBytes + bytes + seal.trailer_bytes());
  std::byte* const head = seal.place(frame.data());
  for (std::size_t i = 0; i < kFrameHeaderBytes + kRecordSlotBytes; ++i) head[i] = std::byte(i);
  seal.close(frame, {.pieces = payloads.pieces, .bytes = bytes, .reader = reader});
  return frame;
}

// Frames of up to 256 bytes, and payloads from kAwayBytesMin on, go other ways.
constexpr std::size_t kPayloadBytes[] = {
    1, 2, 64, 101, 203, 204, 205, 206, 1'000, kAwayBytesMin - 1, kAwayBytesMin, 8'901};

TEST(ChecksumSeal, ClosesAlikeForEveryReaderAndOpensAgain) {
  for (const Kernels* kernels : all_kernels()) {
    if (!missing_for(kernels->set).empty()) continue;
    ChecksumSeal seal(*kernels, 9'000), in_place(*kernels);
    for (const std::size_t bytes : kPayloadBytes) {
      SCOPED_TRACE(kernel_set_name(kernels->set) + (" kernels, " + std::to_string(bytes)));
      const Payloads payloads(bytes);
      auto frame = closed(seal, payloads, bytes, FrameReader::kThisCore);
      EXPECT_EQ(frame, closed(in_place, payloads, bytes, FrameReader::kThisCore));
      EXPECT_EQ(frame, closed(seal, payloads, bytes, FrameReader::kOtherCore));
      EXPECT_EQ(frame, closed(seal, payloads, bytes, FrameReader::kFarCore));
      const std::span covered = std::span(frame).first(frame.size() - kChecksumBytes);
      EXPECT_EQ(load_record<std::uint32_t>(covered.data() + covered.size()), crc32c(covered));
      EXPECT_EQ(seal.open(frame), FrameError::kNone);
    }
  }
}

TEST(ChecksumSeal, FindsEachDamagedByte) {
  ChecksumSeal seal(best_kernels());
  auto frame = closed(seal, Payloads(100), 100, FrameReader::kThisCore);
  for (std::byte& byte : frame) {
    byte ^= std::byte{0x40};
    EXPECT_EQ(seal.open(frame), FrameError::kChecksum) << "byte " << &byte - frame.data();
    byte ^= std::byte{0x40};
  }
  EXPECT_EQ(seal.open(frame), FrameError::kNone);
}

}  // namespace
}  // namespace ringroad
