// The ciphers of encrypted frames, and how configurations and handshakes name them.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace ringroad {

enum class AeadSuite : std::uint8_t { kAes256Gcm, kChaCha20Poly1305 };

struct AeadSuiteRow {
  AeadSuite suite;
  std::string_view name;
};
inline constexpr std::array<AeadSuiteRow, 2> kAeadSuites = {
    {{AeadSuite::kAes256Gcm, "aes-256-gcm"}, {AeadSuite::kChaCha20Poly1305, "chacha20-poly1305"}}};

constexpr std::string_view suite_name(AeadSuite suite) {
  return kAeadSuites[static_cast<std::size_t>(suite)].name;
}

}  // namespace ringroad
