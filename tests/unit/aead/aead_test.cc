// Both libraries against published values, and against each other.
#include "dataplane/aead/libraries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "dataplane/base/prng.h"

namespace ringroad {
namespace {

using Bytes = std::vector<std::byte>;

Bytes hex(std::string_view text) {
  const auto digit = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
  Bytes out;
  for (std::size_t i = 0; i + 1 < text.size(); i += 2) {
    out.push_back(std::byte(digit(text[i]) * 16 + digit(text[i + 1])));
  }
  return out;
}

Bytes bytes_of(std::string_view text) {
  Bytes out(text.size());
  std::transform(text.begin(), text.end(), out.begin(), [](char c) { return std::byte(c); });
  return out;
}

AeadNonce nonce_of(const Bytes& bytes) {
  AeadNonce nonce;
  std::copy_n(bytes.begin(), nonce.size(), nonce.begin());
  return nonce;
}

Bytes seal(AeadKey& key, const AeadNonce& nonce, const Bytes& header, const Bytes& plain) {
  Bytes out(plain.size() + kAeadTagBytes);
  const Piece whole{plain.data(), plain.size()};
  key.seal(nonce, header, {&whole, 1}, plain.size(), out.data());
  return out;
}

class Libraries : public ::testing::TestWithParam<std::unique_ptr<AeadLibrary> (*)()> {
 protected:
  std::unique_ptr<AeadLibrary> library_ = GetParam()();
};

INSTANTIATE_TEST_SUITE_P(, Libraries, ::testing::Values(make_ipsec_mb, make_openssl),
                         [](const auto& one) {
                           return one.param()->name() == std::string_view("OpenSSL") ? "OpenSsl"
                                                                                     : "IpsecMb";
                         });

// A CPU of x86-64-v2 may lack instructions for AES, and ipsec-mb has no other code.
TEST(MakeAead, TakesOpenSslForCertifiedCodeAndWhereTheCpuHasNoAes) {
  constexpr std::string_view kOther = "OpenSSL";
  EXPECT_EQ(make_aead(/*needs_openssl=*/false, /*can_use_aes=*/false)->name(), kOther);
  EXPECT_EQ(make_aead(/*needs_openssl=*/true, /*can_use_aes=*/true)->name(), kOther);
  EXPECT_EQ(make_aead(/*needs_openssl=*/false)->name(), has_aes() ? "ipsec-mb" : kOther);
}

// NIST SP 800-38D's AES-256 test case 14: a key, nonce and block of zeros.
TEST_P(Libraries, SealsAesGcmAsNistDoes) {
  auto key = library_->make_key(AeadSuite::kAes256Gcm);
  key->set(std::array<std::byte, kAeadKeyBytes>{});
  EXPECT_EQ(seal(*key, {}, {}, Bytes(16)),
            hex("cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919"));
}

// RFC 8439, 2.8.2.
TEST_P(Libraries, SealsChaChaAsTheRfcDoes) {
  auto key = library_->make_key(AeadSuite::kChaCha20Poly1305);
  std::array<std::byte, kAeadKeyBytes> secret;
  for (std::size_t i = 0; i < secret.size(); ++i) secret[i] = std::byte(0x80 + i);
  key->set(secret);
  const Bytes plain = bytes_of(
      "Ladies and Gentlemen of the class of '99: If I could offer you only one tip for the future, "
      "sunscreen would be it.");
  const Bytes sealed =
      seal(*key, nonce_of(hex("070000004041424344454647")), hex("50515253c0c1c2c3c4c5c6c7"), plain);
  EXPECT_EQ(Bytes(sealed.begin(), sealed.begin() + 16), hex("d31a8d34648e60db7b86afbc53ef7ec2"));
  EXPECT_EQ(Bytes(sealed.end() - 16, sealed.end()), hex("1ae10b594f09e26a7e902ecbd0600691"));
}

// RFC 5869, A.1.
TEST_P(Libraries, ExpandsSecretsAsTheRfcDoes) {
  Bytes out(42);
  const Bytes secret = hex("077709362c2e32df0ddc3f0dc47bba6390b6c73bb50f9c3122ec844ad7c2b3e5");
  library_->expand(std::span(secret).first<kAeadKeyBytes>(), hex("f0f1f2f3f4f5f6f7f8f9"), out);
  EXPECT_EQ(out, hex("3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b8"
                     "87185865"));
}

TEST_P(Libraries, RefusesEachChangedByte) {
  for (const AeadSuite suite : {AeadSuite::kAes256Gcm, AeadSuite::kChaCha20Poly1305}) {
    auto key = library_->make_key(suite);
    key->set(std::array<std::byte, kAeadKeyBytes>{});
    const Bytes header = bytes_of("header"), plain = bytes_of("a payload of some length");
    const Bytes sealed = seal(*key, {}, header, plain);
    for (std::size_t i = 0; i < sealed.size(); ++i) {
      Bytes changed = sealed;
      changed[i] ^= std::byte{1};
      EXPECT_FALSE(key->open({}, header, changed)) << "byte " << i;
    }
    Bytes whole = sealed;
    EXPECT_FALSE(key->open({}, bytes_of("Header"), whole));
    whole = sealed;
    EXPECT_FALSE(key->open(nonce_of(Bytes(12, std::byte{1})), header, whole));
    Bytes tag_cut(sealed.begin(), sealed.begin() + 15);
    EXPECT_FALSE(key->open({}, header, tag_cut));
    whole = sealed;
    ASSERT_TRUE(key->open({}, header, whole));
    whole.resize(plain.size());
    EXPECT_EQ(whole, plain);
  }
}

// One seals from pieces, the other in one go; each opens what the other sealed.
TEST(Aead, LibrariesAgreeOnRandomFrames) {
  const auto fast = make_ipsec_mb(), other = make_openssl();
  Prng prng(1);
  const auto fill = [&](auto&& bytes) {
    for (std::byte& byte : bytes) byte = std::byte(prng.next());
  };
  Bytes plain(2'000), header(32);
  fill(plain);
  fill(header);
  for (const AeadSuite suite : {AeadSuite::kAes256Gcm, AeadSuite::kChaCha20Poly1305}) {
    const auto a = fast->make_key(suite), b = other->make_key(suite);
    for (int frame = 0; frame < 50'000; ++frame) {
      if (frame % 100 == 0) {
        std::array<std::byte, kAeadKeyBytes> secret;
        fill(secret);
        a->set(secret);
        b->set(secret);
      }
      AeadNonce nonce;
      fill(nonce);
      const std::size_t size = prng.below(frame % 50 == 0 ? plain.size() : 200);
      const std::size_t cut = prng.below(size + 1);
      const Piece pieces[] = {{plain.data(), cut}, {plain.data() + cut, size - cut}};
      Bytes sealed(size + kAeadTagBytes), again = sealed;
      a->seal(nonce, header, pieces, size, sealed.data());
      const Piece whole{plain.data(), size};
      b->seal(nonce, header, {&whole, 1}, size, again.data());
      ASSERT_EQ(sealed, again) << size << " bytes, cut at " << cut;
      ASSERT_TRUE(b->open(nonce, header, sealed));
      ASSERT_TRUE(a->open(nonce, header, again));
      ASSERT_TRUE(std::equal(sealed.begin(), sealed.end() - kAeadTagBytes, plain.begin()));
    }
  }
}

}  // namespace
}  // namespace ringroad
