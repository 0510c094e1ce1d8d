// The same ciphers by OpenSSL, whose contexts are made once and only given new keys and nonces.
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include <algorithm>
#include <array>

#include "dataplane/aead/bytes_of.h"
#include "dataplane/aead/libraries.h"
#include "dataplane/base/check.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/secret_memory.h"

namespace ringroad {
namespace {

struct FreeContext {
  void operator()(EVP_CIPHER_CTX* context) const { EVP_CIPHER_CTX_free(context); }
  void operator()(EVP_KDF_CTX* context) const { EVP_KDF_CTX_free(context); }
  void operator()(EVP_KDF* kdf) const { EVP_KDF_free(kdf); }
};
using CipherContext = std::unique_ptr<EVP_CIPHER_CTX, FreeContext>;

class OpenSslKey final : public AeadKey {
 public:
  explicit OpenSslKey(AeadSuite suite)
      : cipher_(suite == AeadSuite::kChaCha20Poly1305 ? EVP_chacha20_poly1305()
                                                      : EVP_aes_256_gcm()),
        draws_(suite == AeadSuite::kAes256GcmRandomNonce),
        trailer_bytes_(trailer_bytes_of(suite)) {
    RR_CHECK(sealing_ != nullptr && opening_ != nullptr);
    RR_CHECK(EVP_EncryptInit_ex(sealing_.get(), cipher_, nullptr, nullptr, nullptr) == 1);
    RR_CHECK(EVP_DecryptInit_ex(opening_.get(), cipher_, nullptr, nullptr, nullptr) == 1);
    if (draws_) protect_secret(key_.data(), key_.size());
  }
  ~OpenSslKey() override { wipe(key_.data(), key_.size()); }

  void set(std::span<const std::byte, kAeadKeyBytes> key) override {
    if (draws_) std::ranges::copy(key, key_.begin());
    const std::uint8_t* bytes = bytes_of(key.data());
    RR_CHECK(EVP_EncryptInit_ex(sealing_.get(), nullptr, nullptr, bytes, nullptr) == 1);
    RR_CHECK(EVP_DecryptInit_ex(opening_.get(), nullptr, nullptr, bytes, nullptr) == 1);
  }

  void seal(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<const Piece> pieces, std::size_t bytes, std::byte* to) override {
    EVP_CIPHER_CTX* const context = sealing_.get();
    std::byte* const tag = to + bytes;
    int length = 0;
    bool is_done = begin_sealing(nonce) &&
                   EVP_EncryptUpdate(context, nullptr, &length, bytes_of(header.data()),
                                     static_cast<int>(header.size())) == 1;
    for (const Piece& piece : pieces) {
      if (piece.bytes == 0) continue;
      is_done = is_done && EVP_EncryptUpdate(context, bytes_of(to), &length, bytes_of(piece.data),
                                             static_cast<int>(piece.bytes)) == 1;
      to += piece.bytes;
    }
    is_done = is_done && EVP_EncryptFinal_ex(context, bytes_of(tag), &length) == 1 &&
              EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, kAeadTagBytes, tag) == 1;
    RR_CHECK(is_done);
    if (!draws_) return;
    RR_CHECK(EVP_CIPHER_CTX_get_original_iv(context, tag + kAeadTagBytes, kAeadNonceBytes) == 1);
  }

  bool open(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<std::byte> bytes) override {
    if (bytes.size() < trailer_bytes_) return false;
    EVP_CIPHER_CTX* const context = opening_.get();
    const std::size_t covered = bytes.size() - trailer_bytes_;
    std::uint8_t* const data = bytes_of(bytes.data());
    int length = 0;
    const std::uint8_t* const used =
        draws_ ? data + covered + kAeadTagBytes : bytes_of(nonce.data());
    return EVP_DecryptInit_ex(context, nullptr, nullptr, nullptr, used) == 1 &&
           EVP_DecryptUpdate(context, nullptr, &length, bytes_of(header.data()),
                             static_cast<int>(header.size())) == 1 &&
           (covered == 0 ||
            EVP_DecryptUpdate(context, data, &length, data, static_cast<int>(covered)) == 1) &&
           EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kAeadTagBytes, data + covered) ==
               1 &&
           EVP_DecryptFinal_ex(context, data + covered, &length) == 1;
  }

 private:
  // A context that was never given a nonce draws one, but only once. So it is made anew for each
  // frame, for which OpenSSL allocates. Older FIPS providers cannot copy one.
  bool begin_sealing(const AeadNonce& nonce) {
    EVP_CIPHER_CTX* const context = sealing_.get();
    if (!draws_) {
      return EVP_EncryptInit_ex(context, nullptr, nullptr, nullptr, bytes_of(nonce.data())) == 1;
    }
    return EVP_CIPHER_CTX_reset(context) == 1 &&
           EVP_EncryptInit_ex(context, cipher_, nullptr, bytes_of(key_.data()), nullptr) == 1;
  }

  const CipherContext sealing_{EVP_CIPHER_CTX_new()}, opening_{EVP_CIPHER_CTX_new()};
  const EVP_CIPHER* const cipher_;
  const bool draws_;
  std::array<std::byte, kAeadKeyBytes> key_{};  // where it draws
  const std::size_t trailer_bytes_;
};

class OpenSsl final : public AeadLibrary {
 public:
  const char* name() const override { return "OpenSSL"; }

  std::unique_ptr<AeadKey> make_key(AeadSuite suite) override {
    return std::make_unique<OpenSslKey>(suite);
  }

  void expand(std::span<const std::byte, kAeadKeyBytes> secret, std::span<const std::byte> info,
              std::span<std::byte> out) override {
    // OpenSSL reads the parameters, but has one type for both directions.
    const auto bytes = [](const char* name, std::span<const std::byte> value) {
      return OSSL_PARAM_construct_octet_string(name, const_cast<std::byte*>(value.data()),
                                               value.size());
    };
    int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
    std::array<char, 7> digest = {"SHA256"};
    const std::array parameters = {
        OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest.data(), 0),
        bytes(OSSL_KDF_PARAM_KEY, secret), bytes(OSSL_KDF_PARAM_INFO, info),
        OSSL_PARAM_construct_end()};
    const std::unique_ptr<EVP_KDF_CTX, FreeContext> context(EVP_KDF_CTX_new(hkdf_.get()));
    RR_CHECK(context != nullptr);
    RR_CHECK(EVP_KDF_derive(context.get(), bytes_of(out.data()), out.size(), parameters.data()) ==
             1);
  }

  void protect(void* memory, std::size_t bytes) override { protect_secret(memory, bytes); }

 private:
  const std::unique_ptr<EVP_KDF, FreeContext> hkdf_{EVP_KDF_fetch(nullptr, "HKDF", nullptr)};
};

}  // namespace

std::unique_ptr<AeadLibrary> make_openssl() { return std::make_unique<OpenSsl>(); }

}  // namespace ringroad
