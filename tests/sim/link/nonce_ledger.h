// Encryption that notes what it closes frames with, and fails when a key and nonce come twice.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "dataplane/aead/libraries.h"

namespace ringroad::sim {

class NonceLedger {
 public:
  // False when they were noted before.
  bool note(std::uint64_t key, const AeadNonce& nonce) {
    std::array<std::uint64_t, 3> entry{key};
    std::memcpy(&entry[1], nonce.data(), nonce.size());
    return noted_.insert(entry).second;
  }
  std::uint64_t count() const { return noted_.size(); }

 private:
  absl::flat_hash_set<std::array<std::uint64_t, 3>> noted_;
};

// `Note` is called with the first 8 bytes of the key and the nonce of each frame that is closed.
template <typename Note>
class NotingLibrary final : public AeadLibrary {
 public:
  explicit NotingLibrary(Note note) : note_(std::move(note)) {}

  const char* name() const override { return library_->name(); }
  std::unique_ptr<AeadKey> make_key(AeadSuite suite) override {
    return std::make_unique<Key>(note_, library_->make_key(suite));
  }
  void expand(std::span<const std::byte, kAeadKeyBytes> secret, std::span<const std::byte> info,
              std::span<std::byte> out) override {
    library_->expand(secret, info, out);
  }

 private:
  class Key final : public AeadKey {
   public:
    Key(Note& note, std::unique_ptr<AeadKey> key) : note_(note), key_(std::move(key)) {}
    void set(std::span<const std::byte, kAeadKeyBytes> key) override {
      std::memcpy(&name_, key.data(), sizeof name_);
      key_->set(key);
    }
    void seal(const AeadNonce& nonce, std::span<const std::byte> header,
              std::span<const Piece> pieces, std::size_t bytes, std::byte* to) override {
      note_(name_, nonce);
      key_->seal(nonce, header, pieces, bytes, to);
    }
    bool open(const AeadNonce& nonce, std::span<const std::byte> header,
              std::span<std::byte> bytes) override {
      return key_->open(nonce, header, bytes);
    }

   private:
    Note& note_;
    std::unique_ptr<AeadKey> key_;
    std::uint64_t name_ = 0;
  };

  Note note_;
  std::unique_ptr<AeadLibrary> library_ = make_ipsec_mb();
};

}  // namespace ringroad::sim
