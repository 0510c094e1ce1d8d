// Numbers as people write them: "1024", "64K", "1.5M", "2G"; durations "10s", "250ms", "2m". Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/base/ids.h"

namespace ringroad {

// `thousand` is the factor of K: 1000 for rates, 1024 for sizes. Nothing else may follow the
// letter, and the result must be a whole number.
std::optional<std::uint64_t> parse_quantity(std::string_view text, std::uint32_t thousand);

// Digits of that base and nothing else.
std::optional<std::uint64_t> parse_number(std::string_view text, int base = 10);

// About 31 years, so that a clock's time plus a few of these cannot overflow.
inline constexpr Nanos kDurationMax = seconds(1'000'000'000);
// As Go writes it: "250ms", "1.5s", "1m30s" or "0". The units are ns, us, ms, s, m and h. A longer
// one counts as kDurationMax. None: it is malformed, or negative.
std::optional<Nanos> parse_duration(std::string_view text);

std::string rate_text(double per_second);    // "1.000 M", "412.0 K", "17"
std::string time_text(std::uint64_t nanos);  // "870ns", "3.1us", "22us", "1.4ms", "2.0s"

}  // namespace ringroad
