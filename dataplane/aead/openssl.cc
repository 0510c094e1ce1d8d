// The same ciphers by OpenSSL, whose contexts are made once and only given new keys and nonces.
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "dataplane/aead/bytes_of.h"
#include "dataplane/aead/libraries.h"
#include "dataplane/base/check.h"
#include "dataplane/system/secret_memory.h"

namespace ringroad {
namespace {

struct FreeContext {
  void operator()(EVP_CIPHER_CTX* context) const { EVP_CIPHER_CTX_free(context); }
};

class OpenSslKey final : public AeadKey {
 public:
  explicit OpenSslKey(const EVP_CIPHER* cipher)
      : sealing_(EVP_CIPHER_CTX_new()), opening_(EVP_CIPHER_CTX_new()) {
    RR_CHECK(sealing_ != nullptr && opening_ != nullptr);
    RR_CHECK(EVP_EncryptInit_ex(sealing_.get(), cipher, nullptr, nullptr, nullptr) == 1);
    RR_CHECK(EVP_DecryptInit_ex(opening_.get(), cipher, nullptr, nullptr, nullptr) == 1);
  }

  void set(std::span<const std::byte, kAeadKeyBytes> key) override {
    const std::uint8_t* bytes = bytes_of(key.data());
    RR_CHECK(EVP_EncryptInit_ex(sealing_.get(), nullptr, nullptr, bytes, nullptr) == 1);
    RR_CHECK(EVP_DecryptInit_ex(opening_.get(), nullptr, nullptr, bytes, nullptr) == 1);
  }

  void seal(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<const Piece> pieces, std::size_t bytes, std::byte* to) override {
    EVP_CIPHER_CTX* const context = sealing_.get();
    std::byte* const tag = to + bytes;
    int length = 0;
    bool is_done =
        EVP_EncryptInit_ex(context, nullptr, nullptr, nullptr, bytes_of(nonce.data())) == 1 &&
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
  }

  bool open(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<std::byte> bytes) override {
    if (bytes.size() < kAeadTagBytes) return false;
    EVP_CIPHER_CTX* const context = opening_.get();
    const std::size_t covered = bytes.size() - kAeadTagBytes;
    std::uint8_t* const data = bytes_of(bytes.data());
    int length = 0;
    return EVP_DecryptInit_ex(context, nullptr, nullptr, nullptr, bytes_of(nonce.data())) == 1 &&
           EVP_DecryptUpdate(context, nullptr, &length, bytes_of(header.data()),
                             static_cast<int>(header.size())) == 1 &&
           (covered == 0 ||
            EVP_DecryptUpdate(context, data, &length, data, static_cast<int>(covered)) == 1) &&
           EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kAeadTagBytes, data + covered) ==
               1 &&
           EVP_DecryptFinal_ex(context, data + covered, &length) == 1;
  }

 private:
  std::unique_ptr<EVP_CIPHER_CTX, FreeContext> sealing_, opening_;
};

class OpenSsl final : public AeadLibrary {
 public:
  const char* name() const override { return "OpenSSL"; }

  std::unique_ptr<AeadKey> make_key(AeadSuite suite) override {
    return std::make_unique<OpenSslKey>(suite == AeadSuite::kAes256Gcm ? EVP_aes_256_gcm()
                                                                       : EVP_chacha20_poly1305());
  }

  Sha256 hmac_sha256(std::span<const std::byte> key, std::span<const std::byte> data) override {
    Sha256 out;
    RR_CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), bytes_of(data.data()),
                  data.size(), bytes_of(out.data()), nullptr) != nullptr);
    return out;
  }

  void protect(void* memory, std::size_t bytes) override { protect_secret(memory, bytes); }
};

}  // namespace

std::unique_ptr<AeadLibrary> make_openssl() { return std::make_unique<OpenSsl>(); }

}  // namespace ringroad
