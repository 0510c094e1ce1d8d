// The types for bytes and times that all of Ringroad's C++20 headers share.
#ifndef RINGROAD_DATA_HPP
#define RINGROAD_DATA_HPP

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>

// The inline namespace keeps these symbols apart from the library's own.
namespace ringroad::inline agents_v1 {

using Duration = std::chrono::milliseconds;  // as a timeout, a negative one counts as zero
using Time = std::chrono::sys_time<std::chrono::nanoseconds>;
inline constexpr Duration kForever = Duration::max();
inline constexpr Duration kDefaultTimeout = std::chrono::seconds(10);

// A view of bytes to send, made from a string or a contiguous range of bytes. It does not own them.
class Data {
 public:
  Data() = default;
  template <typename Text>
    requires std::is_convertible_v<const Text&, std::string_view>
  Data(const Text& text) : text_(text) {}
  template <typename Range>
    requires(!std::is_convertible_v<const Range&, std::string_view> &&
             sizeof(*std::data(std::declval<const Range&>())) == 1)
  Data(const Range& bytes)
      : text_(reinterpret_cast<const char*>(std::data(bytes)), std::size(bytes)) {}

  const char* data() const { return text_.data(); }
  std::size_t size() const { return text_.size(); }

 private:
  std::string_view text_;
};

// Views the bytes of a value, in this machine's layout. A replicated service must not save a type
// that has padding, because its replicas compare their snapshots byte for byte.
template <typename T>
  requires std::is_trivially_copyable_v<T>
std::span<const std::byte> to_bytes(const T& value) {
  return std::as_bytes(std::span(&value, 1));
}

// Copies a value out of its bytes, which need not be aligned. Returns std::nullopt if the size is
// wrong.
template <typename T>
  requires std::is_trivially_copyable_v<T>
std::optional<T> from_bytes(std::span<const std::byte> bytes) {
  if (bytes.size() != sizeof(T)) return std::nullopt;
  std::array<std::byte, sizeof(T)> copy;
  std::copy(bytes.begin(), bytes.end(), copy.begin());
  return std::bit_cast<T>(copy);
}

namespace internal {

inline std::uint32_t to_short_ms(Duration time) {
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(time.count(), 0, UINT32_MAX));
}

}  // namespace internal

}  // namespace ringroad::inline agents_v1

#endif
