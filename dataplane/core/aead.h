// Authenticated encryption of frames, as a link sees it. Its libraries are in dataplane/aead.
//
// A library object is made at start and may be used by one thread. Its keys are made at start, too:
// a new secret is put into a key that exists, which allocates nothing (OpenSSL's own allocations
// aside). Nonces are the caller's care: one that repeats under a key gives both messages away. A
// key of a suite with random nonces ignores the caller's.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/core/aead_suite.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {

inline constexpr std::size_t kAeadKeyBytes = 32;
inline constexpr std::size_t kHkdfInfoBytesMax = 128;

using AeadNonce = std::array<std::byte, kAeadNonceBytes>;

// A key and what its cipher derives from it; wiped when it is replaced and at its end.
class AeadKey {
 public:
  virtual ~AeadKey() = default;

  virtual void set(std::span<const std::byte, kAeadKeyBytes> key) = 0;

  // Encrypts the pieces to `to`, one directly behind the other, and writes the trailer behind them.
  // `bytes` is the sum of their lengths. A piece may lie where its encrypted bytes go.
  virtual void seal(const AeadNonce& nonce, std::span<const std::byte> header,
                    std::span<const Piece> pieces, std::size_t bytes, std::byte* to) = 0;

  // Decrypts `bytes`, which end with the trailer, in place. When it returns false, what
  // stands there is not to be read.
  [[nodiscard]] virtual bool open(const AeadNonce& nonce, std::span<const std::byte> header,
                                  std::span<std::byte> bytes) = 0;
};

class AeadLibrary {
 public:
  virtual ~AeadLibrary() = default;
  virtual const char* name() const = 0;
  // Not to be used before set(). The library outlives it.
  virtual std::unique_ptr<AeadKey> make_key(AeadSuite suite) = 0;
  // HKDF-Expand with SHA-256 (RFC 5869, 2.3). Fills `out`, at most 255 hashes long. `info` has at
  // most kHkdfInfoBytesMax.
  virtual void expand(std::span<const std::byte, kAeadKeyBytes> secret,
                      std::span<const std::byte> info, std::span<std::byte> out) = 0;
  // At start, for memory of the caller's in which secrets will stand: locks it where it can, and
  // leaves it out of core dumps.
  virtual void protect(void* /*memory*/, std::size_t /*bytes*/) {}
};

}  // namespace ringroad
