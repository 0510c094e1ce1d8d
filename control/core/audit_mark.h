// A place in an audit log. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace ringroad::control {

inline constexpr std::size_t kAuditHashDigits = 64;

// A line by its number and hash. Number 0: the place before the first one.
struct AuditMark {
  std::uint64_t sequence = 0;
  std::string hash = std::string(kAuditHashDigits, '0');

  bool operator==(const AuditMark&) const = default;
};

}  // namespace ringroad::control
