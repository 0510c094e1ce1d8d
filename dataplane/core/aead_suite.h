// The ciphers of encrypted frames, and how configurations and handshakes name them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace ringroad {

inline constexpr std::size_t kAeadNonceBytes = 12;
inline constexpr std::size_t kAeadTagBytes = 16;

enum class AeadSuite : std::uint8_t {
  kAes256Gcm,
  kChaCha20Poly1305,
  // The library draws each nonce, and writes it behind the tag (NIST SP 800-38D, 8.2.2).
  kAes256GcmRandomNonce,
};

struct AeadSuiteRow {
  AeadSuite suite;
  std::string_view name;
};
inline constexpr std::array<AeadSuiteRow, 3> kAeadSuites = {
    {{AeadSuite::kAes256Gcm, "aes-256-gcm"},
     {AeadSuite::kChaCha20Poly1305, "chacha20-poly1305"},
     {AeadSuite::kAes256GcmRandomNonce, "aes-256-gcm-random-nonce"}}};

constexpr std::string_view suite_name(AeadSuite suite) {
  return kAeadSuites[static_cast<std::size_t>(suite)].name;
}

// What stands behind the encrypted bytes of a frame.
constexpr std::uint32_t trailer_bytes_of(AeadSuite suite) {
  return kAeadTagBytes + (suite == AeadSuite::kAes256GcmRandomNonce ? kAeadNonceBytes : 0);
}

}  // namespace ringroad
