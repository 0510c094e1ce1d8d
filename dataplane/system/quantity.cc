#include "dataplane/system/quantity.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "absl/strings/str_format.h"
#include "absl/time/time.h"

namespace ringroad {
namespace {

// The leading decimal number, and what follows it.
std::optional<double> leading_number(std::string_view& text) {
  double number = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed);
  if (error != std::errc{} || !std::isfinite(number) || number < 0) return std::nullopt;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return number;
}

}  // namespace

std::optional<std::uint64_t> parse_quantity(std::string_view text, std::uint32_t thousand) {
  const auto number = leading_number(text);
  if (!number || text.size() > 1) return std::nullopt;
  double scale = 1;
  if (!text.empty()) {
    const auto power = std::string_view{"kmg"}.find(static_cast<char>(text[0] | 0x20));
    if (power == std::string_view::npos) return std::nullopt;
    for (std::size_t i = 0; i <= power; ++i) scale *= thousand;
  }
  const double value = *number * scale;
  // A double is exact below 2^53. Revisions and leases are about 2e15 after a restore.
  if (value != std::floor(value) || value >= 0x1p53) return std::nullopt;
  return static_cast<std::uint64_t>(value);
}

std::optional<std::uint64_t> parse_number(std::string_view text, int base) {
  std::uint64_t value = 0;
  const auto [stopped, error] =
      std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (error != std::errc{} || stopped != text.data() + text.size()) return std::nullopt;
  return value;
}

std::optional<Nanos> parse_duration(std::string_view text) {
  absl::Duration duration;
  if (!absl::ParseDuration(std::string(text), &duration) || duration < absl::ZeroDuration() ||
      duration == absl::InfiniteDuration()) {
    return std::nullopt;
  }
  return std::min(Nanos{absl::ToInt64Nanoseconds(duration)}, kDurationMax);
}

std::string rate_text(double per_second) {
  if (per_second >= 1e6) return absl::StrFormat("%.3f M", per_second / 1e6);
  if (per_second >= 1e4) return absl::StrFormat("%.1f K", per_second / 1e3);
  return absl::StrFormat("%.0f", per_second);
}

std::string time_text(std::uint64_t nanos) {
  const auto scaled = [nanos](double unit, const char* name) {
    const double value = static_cast<double>(nanos) / unit;
    return value < 10 ? absl::StrFormat("%.1f%s", value, name)
                      : absl::StrFormat("%.0f%s", value, name);
  };
  if (nanos < 1'000) return absl::StrFormat("%dns", nanos);
  if (nanos < 1'000'000) return scaled(1e3, "us");
  if (nanos < 1'000'000'000) return scaled(1e6, "ms");
  return scaled(1e9, "s");
}

}  // namespace ringroad
