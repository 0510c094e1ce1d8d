// The payloads of the link simulator. Their pattern depends on the message's number, so a receiver
// can identify and check each message. One in four consists of several pieces.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/core/message.h"

namespace ringroad::sim {

inline std::uint64_t pattern(std::uint64_t id, std::size_t at) {
  return (id * 0x9e3779b97f4a7c15) ^ (at * 0xff51afd7ed558ccd);
}

// A payload of a word or more names its message itself: pattern(id, 0) is an odd multiple of it. So
// such messages share a type, and travel to their receiver in bursts.
inline std::uint64_t id_of(std::uint64_t first_word) {
  constexpr std::uint64_t kFactor = 0x9e3779b97f4a7c15;
  std::uint64_t inverse = kFactor;  // right in its low 3 bits; each step doubles how many are
  for (int i = 0; i < 5; ++i) inverse *= 2 - kFactor * inverse;
  return first_word * inverse;
}

inline void fill(std::byte* out, std::size_t length, std::uint64_t id) {
  std::size_t at = 0;
  for (; at + 8 <= length; at += 8) {
    const std::uint64_t word = pattern(id, at);
    std::memcpy(out + at, &word, 8);
  }
  for (; at < length; ++at) out[at] = static_cast<std::byte>(pattern(id, at));
}

inline bool matches(const InboundMessage& message, std::uint64_t id,
                    std::vector<std::byte>& scratch) {
  scratch.resize(std::max<std::size_t>(scratch.size(), message.length));
  message.copy_to(scratch.data());
  std::size_t at = 0;
  for (; at + 8 <= message.length; at += 8) {
    std::uint64_t word;
    std::memcpy(&word, scratch.data() + at, 8);
    if (word != pattern(id, at)) return false;
  }
  for (; at < message.length; ++at) {
    if (scratch[at] != static_cast<std::byte>(pattern(id, at))) return false;
  }
  return true;
}

// The memory a message is sent from. That of one in pieces has its second half in front of the
// first.
class Payload {
 public:
  Payload() = default;
  Payload(std::uint32_t length, std::uint64_t id) : bytes_(new std::byte[length]) {
    std::byte* const begin = bytes_.get();
    fill(begin, length, id);
    if (id % 4 != 0) return;
    const std::size_t first = id / 4 % (length + std::size_t{1});
    // Without the minimum, gcc warns of a size that cannot occur.
    const std::size_t rest = length - std::min<std::size_t>(first, length);
    // std::rotate would swap single bytes.
    const std::vector<std::byte> front(begin, begin + first);
    std::memmove(begin, begin + first, rest);
    std::ranges::copy(front, begin + rest);
    pieces_ = std::make_unique<Pieces>(
        Pieces{std::span{begin + rest, first}, std::span{begin, 0}, std::span{begin, rest}});
  }
  void put_into(OutboundMessage& message) const {
    if (pieces_ == nullptr) {
      message.payload = bytes_.get();
    } else {
      message.pieces = pieces_->data();
      message.piece_count = static_cast<std::uint16_t>(pieces_->size());
    }
  }
  bool is_there() const { return bytes_ != nullptr; }
  void free() {
    bytes_.reset();
    pieces_.reset();
  }

 private:
  using Pieces = std::array<std::span<const std::byte>, 3>;
  std::unique_ptr<std::byte[]> bytes_;
  std::unique_ptr<Pieces> pieces_;
};

}  // namespace ringroad::sim
