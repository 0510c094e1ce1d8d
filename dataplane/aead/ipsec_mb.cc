// AES-GCM and ChaCha20 by ipsec-mb's direct calls, which choose the widest instructions here.
#include <intel-ipsec-mb.h>

#include <algorithm>
#include <cstring>

#include "dataplane/aead/bytes_of.h"
#include "dataplane/aead/libraries.h"
#include "dataplane/base/check.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/secret_memory.h"

namespace ringroad {
namespace {

struct FreeManager {
  void operator()(IMB_MGR* manager) const { free_mb_mgr(manager); }
};
using Manager = std::unique_ptr<IMB_MGR, FreeManager>;

// Without a branch on the bytes: how many are right must not show in the time it takes.
bool is_equal(const std::byte* a, const std::byte* b) {
  std::uint64_t words[4];
  std::memcpy(words, a, kAeadTagBytes);
  std::memcpy(words + 2, b, kAeadTagBytes);
  return ((words[0] ^ words[2]) | (words[1] ^ words[3])) == 0;
}

class AesGcmKey final : public AeadKey {
 public:
  explicit AesGcmKey(IMB_MGR* manager) : manager_(manager) { protect_secret(&key_, sizeof key_); }
  ~AesGcmKey() override { wipe(&key_, sizeof key_); }

  void set(std::span<const std::byte, kAeadKeyBytes> key) override {
    IMB_AES256_GCM_PRE(manager_, key.data(), &key_);
  }

  void seal(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<const Piece> pieces, std::size_t bytes, std::byte* to) override {
    gcm_context_data context;
    std::byte* const tag = to + bytes;
    if (pieces.size() == 1) {
      IMB_AES256_GCM_ENC(manager_, &key_, &context, bytes_of(to), bytes_of(pieces[0].data), bytes,
                         bytes_of(nonce.data()), bytes_of(header.data()), header.size(),
                         bytes_of(tag), kAeadTagBytes);
      return;
    }
    IMB_AES256_GCM_INIT(manager_, &key_, &context, bytes_of(nonce.data()), bytes_of(header.data()),
                        header.size());
    for (const Piece& piece : pieces) {
      IMB_AES256_GCM_ENC_UPDATE(manager_, &key_, &context, bytes_of(to), bytes_of(piece.data),
                                piece.bytes);
      to += piece.bytes;
    }
    IMB_AES256_GCM_ENC_FINALIZE(manager_, &key_, &context, bytes_of(tag), kAeadTagBytes);
  }

  bool open(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<std::byte> bytes) override {
    if (bytes.size() < kAeadTagBytes) return false;
    gcm_context_data context;
    std::array<std::byte, kAeadTagBytes> tag;
    const std::size_t covered = bytes.size() - kAeadTagBytes;
    IMB_AES256_GCM_DEC(manager_, &key_, &context, bytes_of(bytes.data()), bytes_of(bytes.data()),
                       covered, bytes_of(nonce.data()), bytes_of(header.data()), header.size(),
                       bytes_of(tag.data()), kAeadTagBytes);
    return is_equal(tag.data(), bytes.data() + covered);
  }

 private:
  IMB_MGR* manager_;
  alignas(64) gcm_key_data key_{};
};

class ChaChaKey final : public AeadKey {
 public:
  explicit ChaChaKey(IMB_MGR* manager) : manager_(manager) { protect_secret(&key_, sizeof key_); }
  ~ChaChaKey() override { wipe(key_.data(), key_.size()); }

  void set(std::span<const std::byte, kAeadKeyBytes> key) override {
    std::ranges::copy(key, key_.begin());
  }

  void seal(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<const Piece> pieces, std::size_t bytes, std::byte* to) override {
    chacha20_poly1305_context_data context;
    std::byte* const tag = to + bytes;
    IMB_CHACHA20_POLY1305_INIT(manager_, key_.data(), &context, nonce.data(), header.data(),
                               header.size());
    for (const Piece& piece : pieces) {
      IMB_CHACHA20_POLY1305_ENC_UPDATE(manager_, key_.data(), &context, to, piece.data,
                                       piece.bytes);
      to += piece.bytes;
    }
    IMB_CHACHA20_POLY1305_ENC_FINALIZE(manager_, &context, tag, kAeadTagBytes);
    wipe(&context, sizeof context);
  }

  bool open(const AeadNonce& nonce, std::span<const std::byte> header,
            std::span<std::byte> bytes) override {
    if (bytes.size() < kAeadTagBytes) return false;
    chacha20_poly1305_context_data context;
    std::array<std::byte, kAeadTagBytes> tag;
    const std::size_t covered = bytes.size() - kAeadTagBytes;
    IMB_CHACHA20_POLY1305_INIT(manager_, key_.data(), &context, nonce.data(), header.data(),
                               header.size());
    IMB_CHACHA20_POLY1305_DEC_UPDATE(manager_, key_.data(), &context, bytes.data(), bytes.data(),
                                     covered);
    IMB_CHACHA20_POLY1305_DEC_FINALIZE(manager_, &context, tag.data(), kAeadTagBytes);
    wipe(&context, sizeof context);
    return is_equal(tag.data(), bytes.data() + covered);
  }

 private:
  IMB_MGR* manager_;
  alignas(64) std::array<std::byte, kAeadKeyBytes> key_{};
};

class IpsecMb final : public AeadLibrary {
 public:
  IpsecMb() : manager_(alloc_mb_mgr(0)) {
    RR_CHECK(manager_ != nullptr);
    init_mb_mgr_auto(manager_.get(), nullptr);
  }

  const char* name() const override { return "ipsec-mb"; }

  std::unique_ptr<AeadKey> make_key(AeadSuite suite) override {
    RR_CHECK(suite != AeadSuite::kAes256GcmRandomNonce);
    if (suite == AeadSuite::kAes256Gcm) return std::make_unique<AesGcmKey>(manager_.get());
    return std::make_unique<ChaChaKey>(manager_.get());
  }

  void expand(std::span<const std::byte, kAeadKeyBytes> secret, std::span<const std::byte> info,
              std::span<std::byte> out) override {
    RR_CHECK(info.size() <= kHkdfInfoBytesMax && out.size() <= 255 * kSha256Bytes);
    std::array<std::byte, kHmacBytesMax> data;
    Sha256 block{};
    std::size_t before = 0;  // bytes of the block before: none for the first
    for (std::uint8_t count = 1; !out.empty(); ++count) {
      std::copy_n(block.begin(), before, data.begin());
      std::ranges::copy(info, data.begin() + static_cast<std::ptrdiff_t>(before));
      data[before + info.size()] = std::byte{count};
      block = hmac_sha256(secret, std::span(data).first(before + info.size() + 1));
      before = block.size();
      const std::size_t taken = std::min(out.size(), block.size());
      std::copy_n(block.begin(), taken, out.begin());
      out = out.subspan(taken);
    }
    wipe(block.data(), block.size());
    wipe(data.data(), data.size());
  }

  void protect(void* memory, std::size_t bytes) override { protect_secret(memory, bytes); }

 private:
  static constexpr std::size_t kSha256Bytes = 32;
  static constexpr std::size_t kHmacBytesMax = kSha256Bytes + kHkdfInfoBytesMax + 1;
  using Sha256 = std::array<std::byte, kSha256Bytes>;

  // RFC 2104. The library's own HMAC is for its jobs only.
  Sha256 hmac_sha256(std::span<const std::byte, kAeadKeyBytes> key,
                     std::span<const std::byte> data) {
    constexpr std::size_t kBlock = 64;
    std::array<std::byte, kBlock> block{};
    std::ranges::copy(key, block.begin());
    std::array<std::byte, kBlock + kHmacBytesMax> inner;
    std::array<std::byte, kBlock + kSha256Bytes> outer;
    for (std::size_t i = 0; i < kBlock; ++i) {
      inner[i] = block[i] ^ std::byte{0x36};
      outer[i] = block[i] ^ std::byte{0x5c};
    }
    std::ranges::copy(data, inner.begin() + kBlock);
    hash(std::span(inner).first(kBlock + data.size()), outer.data() + kBlock);
    Sha256 out;
    hash(outer, out.data());
    wipe(block.data(), block.size());
    wipe(inner.data(), inner.size());
    wipe(outer.data(), outer.size());
    return out;
  }

  void hash(std::span<const std::byte> data, std::byte* out) {
    IMB_SHA256(manager_, data.data(), data.size(), out);
  }

  Manager manager_;
};

}  // namespace

std::unique_ptr<AeadLibrary> make_ipsec_mb() { return std::make_unique<IpsecMb>(); }

}  // namespace ringroad
