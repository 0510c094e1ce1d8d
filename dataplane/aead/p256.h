// ECDSA on the curve P-256, and SHA-256, by OpenSSL: what members of a Byzantine cluster sign with.
// One thread owns each object. Text in PEM may come from anybody.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace ringroad::p256 {

using Bytes = std::span<const std::byte>;
using Digest = std::array<std::byte, 32>;
using Signature = std::array<std::byte, 64>;  // r, then s
using PublicKey = std::array<std::byte, 65>;  // the point, uncompressed

class Sha256 {
 public:
  Sha256();
  ~Sha256();
  void add(Bytes bytes);
  // Of all since the last call.
  Digest finish();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

class PrivateKey {
 public:
  // The error says what the text is instead.
  static absl::StatusOr<std::unique_ptr<PrivateKey>> read(std::string_view pem);
  ~PrivateKey();
  const PublicKey& public_key() const;
  Signature sign(Bytes text);

 private:
  struct State;
  explicit PrivateKey(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// Keeps the keys that it has seen lately ready.
class Verifier {
 public:
  Verifier();
  ~Verifier();
  // False also for a key that is no point of the curve.
  bool holds(const PublicKey& key, Bytes text, const Signature& signature);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// A new private key, in PEM.
std::string make_key();
// Of a certificate, a public key or a private key in PEM.
absl::StatusOr<PublicKey> read_public_key(std::string_view pem);
// For other programs, such as `openssl dgst -verify`. Empty if it is no point of the curve.
std::string pem_of(const PublicKey& key);
std::string der_of(const Signature& signature);

}  // namespace ringroad::p256
