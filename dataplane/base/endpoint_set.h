// A set of endpoints of a node, by index: a bit each. Nothing is allocated.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace ringroad {

// Programs that a configuration may allow on a node.
inline constexpr std::size_t kProgramsMax = 256;
// Their attachments, an endpoint each: a program may have several, and the tools of operators have
// some of their own.
inline constexpr std::size_t kEndpointsMax = 320;
// The last is for a program within the dataplane's own process.
inline constexpr std::uint16_t kInlineEndpoint = kEndpointsMax - 1;

class EndpointSet {
 public:
  EndpointSet() = default;

  static EndpointSet of(std::size_t index) {
    EndpointSet set;
    set.add(index);
    return set;
  }

  void add(std::size_t index) { words_[index / kBits] |= bit(index); }
  void add(const EndpointSet& others) {
    for (std::size_t i = 0; i < words_.size(); ++i) words_[i] |= others.words_[i];
  }
  void remove(std::size_t index) { words_[index / kBits] &= ~bit(index); }
  bool has(std::size_t index) const { return (words_[index / kBits] & bit(index)) != 0; }
  // Whether both have an endpoint in common.
  bool meets(const EndpointSet& others) const { return without(others) != *this; }
  bool is_empty() const {
    std::uint64_t any = 0;
    for (const std::uint64_t word : words_) any |= word;
    return any == 0;
  }
  std::size_t size() const {
    std::size_t count = 0;
    for (const std::uint64_t word : words_) count += static_cast<std::size_t>(std::popcount(word));
    return count;
  }
  // Ascending. The visitor may change this set: it is not seen.
  template <typename Visit>
  void for_each(Visit&& visit) const {
    const auto words = words_;
    for (std::size_t i = 0; i < words.size(); ++i) {
      for (std::uint64_t left = words[i]; left != 0; left &= left - 1) {
        visit(i * kBits + static_cast<std::size_t>(std::countr_zero(left)));
      }
    }
  }
  // The lowest; the set is not empty.
  std::size_t first() const {
    std::size_t i = 0;
    while (words_[i] == 0) ++i;
    return i * kBits + static_cast<std::size_t>(std::countr_zero(words_[i]));
  }
  // The endpoints that `others` lacks.
  EndpointSet without(const EndpointSet& others) const {
    EndpointSet rest;
    for (std::size_t i = 0; i < words_.size(); ++i) rest.words_[i] = words_[i] & ~others.words_[i];
    return rest;
  }
  bool operator==(const EndpointSet&) const = default;

 private:
  static constexpr std::size_t kBits = 64;
  static_assert(kEndpointsMax % kBits == 0);

  static std::uint64_t bit(std::size_t index) { return std::uint64_t{1} << index % kBits; }

  std::array<std::uint64_t, kEndpointsMax / kBits> words_{};
};

}  // namespace ringroad
