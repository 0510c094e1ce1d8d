// Takes a fuzz input apart, from its front on. What lacks at its end reads as zeros.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

namespace ringroad::fuzz {

class Input {
 public:
  Input(const std::uint8_t* data, std::size_t size) : rest_(data, size) {}

  bool empty() const { return rest_.empty(); }
  std::size_t size() const { return rest_.size(); }

  template <typename T>
  T take() {
    T value{};
    const auto bytes = take_bytes(sizeof value);
    std::copy(bytes.begin(), bytes.end(), reinterpret_cast<std::uint8_t*>(&value));
    return value;
  }
  // So many, or all that are left.
  std::span<const std::uint8_t> take_bytes(std::size_t count) {
    const auto bytes = rest_.first(std::min(count, rest_.size()));
    rest_ = rest_.subspan(bytes.size());
    return bytes;
  }
  // A length of 16 bits, little-endian, and so many bytes.
  std::span<const std::uint8_t> take_piece() { return take_bytes(take<std::uint16_t>()); }
  // Overwrites up to eight bytes. A search reaches more from valid data than from nothing.
  void patch(std::span<std::byte> bytes) {
    if (bytes.empty()) return;
    const auto tail = bytes.last(1 + take<std::uint16_t>() % bytes.size());
    const auto shape = take<std::uint8_t>();
    const auto part = tail.first(std::min<std::size_t>(1 + shape % 8, tail.size()));
    std::ranges::fill(part, (shape & 8) == 0 ? std::byte{0} : std::byte{0xff});
    part.back() = take<std::byte>();
  }

 private:
  std::span<const std::uint8_t> rest_;
};

}  // namespace ringroad::fuzz
