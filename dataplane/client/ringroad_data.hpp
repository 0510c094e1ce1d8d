// Bytes and times, as all of Ringroad's C++20 headers take them.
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

// Bytes to send: a view of a text, or of a contiguous range of bytes. It owns nothing.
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

// The bytes of a value, as this machine lays it out. A service's state must have no padding, since
// its replicas compare their bytes.
template <typename T>
  requires std::is_trivially_copyable_v<T>
std::span<const std::byte> to_bytes(const T& value) {
  return std::as_bytes(std::span(&value, 1));
}

// A copy of such a value. Nothing: the size is wrong. The bytes need not be aligned.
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
