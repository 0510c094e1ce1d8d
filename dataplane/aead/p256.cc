#include "dataplane/aead/p256.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <map>
#include <utility>

#include "dataplane/aead/bytes_of.h"
#include "dataplane/base/check.h"
#include "dataplane/base/freed.h"

namespace ringroad::p256 {
namespace {

using Key = std::unique_ptr<EVP_PKEY, Freed<EVP_PKEY_free>>;
using KeyContext = std::unique_ptr<EVP_PKEY_CTX, Freed<EVP_PKEY_CTX_free>>;
using Bio = std::unique_ptr<BIO, Freed<BIO_free>>;
using Pair = std::unique_ptr<ECDSA_SIG, Freed<ECDSA_SIG_free>>;

constexpr int kNumberBytes = 32;
constexpr std::size_t kDerBytesMax = 72;
constexpr std::size_t kKeysKept = 256;
constexpr char kCurve[] = "prime256v1";

Bio bio_of(std::string_view text) {
  return Bio(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
}

std::string text_in(const Bio& bio) {
  char* data = nullptr;
  const auto size = BIO_get_mem_data(bio.get(), &data);
  return {data, static_cast<std::size_t>(size)};
}

// OpenSSL would ask at the terminal.
int no_password(char* /*to*/, int /*size*/, int /*writes*/, void* /*context*/) { return -1; }

Key private_key_in(std::string_view pem) {
  return Key(PEM_read_bio_PrivateKey(bio_of(pem).get(), nullptr, no_password, nullptr));
}

absl::StatusOr<PublicKey> point_of(EVP_PKEY* key) {
  std::array<char, 32> curve{};
  PublicKey point{};
  std::size_t size = 0;
  const bool is_good =
      EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) == 1 &&
      std::string_view(curve.data()) == kCurve &&
      EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_ENCODED_PUBLIC_KEY,
                                      bytes_of(point.data()), point.size(), &size) == 1 &&
      size == point.size();
  ERR_clear_error();
  if (is_good) return point;
  return absl::InvalidArgumentError("its key is not of the curve P-256");
}

// Null for what is no point of the curve.
Key key_of(PublicKey point) {
  const KeyContext context(EVP_PKEY_CTX_new_from_name(nullptr, "EC", nullptr));
  std::string curve = kCurve;
  std::array<OSSL_PARAM, 3> parameters = {
      OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, curve.data(), 0),
      OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()),
      OSSL_PARAM_construct_end()};
  EVP_PKEY* key = nullptr;
  if (EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.data()) != 1) {
    ERR_clear_error();
  }
  return Key(key);
}

// Both functions sign and check a digest.
KeyContext context_for(EVP_PKEY* key, int (*begin)(EVP_PKEY_CTX*)) {
  KeyContext context(EVP_PKEY_CTX_new_from_pkey(nullptr, key, nullptr));
  RR_CHECK(context != nullptr && begin(context.get()) == 1 &&
           EVP_PKEY_CTX_set_signature_md(context.get(), EVP_sha256()) == 1);
  return context;
}

}  // namespace

struct Sha256::State {
  std::unique_ptr<EVP_MD, Freed<EVP_MD_free>> kind{EVP_MD_fetch(nullptr, "SHA256", nullptr)};
  std::unique_ptr<EVP_MD_CTX, Freed<EVP_MD_CTX_free>> context{EVP_MD_CTX_new()};

  void begin() const { RR_CHECK(EVP_DigestInit_ex2(context.get(), kind.get(), nullptr) == 1); }
};

Sha256::Sha256() : state_(std::make_unique<State>()) { state_->begin(); }
Sha256::~Sha256() = default;

void Sha256::add(Bytes bytes) {
  RR_CHECK(EVP_DigestUpdate(state_->context.get(), bytes.data(), bytes.size()) == 1);
}

Digest Sha256::finish() {
  Digest digest{};
  RR_CHECK(EVP_DigestFinal_ex(state_->context.get(), bytes_of(digest.data()), nullptr) == 1);
  state_->begin();
  return digest;
}

struct PrivateKey::State {
  KeyContext context;
  PublicKey point{};
  Sha256 hash;
};

PrivateKey::PrivateKey(std::unique_ptr<State> state) : state_(std::move(state)) {}
PrivateKey::~PrivateKey() = default;

absl::StatusOr<std::unique_ptr<PrivateKey>> PrivateKey::read(std::string_view pem) {
  const Key key = private_key_in(pem);
  ERR_clear_error();
  if (key == nullptr) {
    return absl::InvalidArgumentError("it is no private key in PEM without a password");
  }
  const auto point = point_of(key.get());
  if (!point.ok()) return point.status();
  auto state = std::make_unique<State>();
  state->context = context_for(key.get(), EVP_PKEY_sign_init);
  state->point = *point;
  return std::unique_ptr<PrivateKey>(new PrivateKey(std::move(state)));
}

const PublicKey& PrivateKey::public_key() const { return state_->point; }

Signature PrivateKey::sign(Bytes text) {
  state_->hash.add(text);
  const Digest digest = state_->hash.finish();
  std::array<std::uint8_t, kDerBytesMax> der{};
  std::size_t size = der.size();
  RR_CHECK(EVP_PKEY_sign(state_->context.get(), der.data(), &size, bytes_of(digest.data()),
                         digest.size()) == 1);
  const std::uint8_t* at = der.data();
  const Pair pair(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(size)));
  RR_CHECK(pair != nullptr);
  Signature signature{};
  std::uint8_t* const to = bytes_of(signature.data());
  BN_bn2binpad(ECDSA_SIG_get0_r(pair.get()), to, kNumberBytes);
  BN_bn2binpad(ECDSA_SIG_get0_s(pair.get()), to + kNumberBytes, kNumberBytes);
  return signature;
}

struct Verifier::State {
  std::map<PublicKey, KeyContext> contexts;
  Sha256 hash;
};

Verifier::Verifier() : state_(std::make_unique<State>()) {}
Verifier::~Verifier() = default;

bool Verifier::holds(const PublicKey& key, Bytes text, const Signature& signature) {
  auto& contexts = state_->contexts;
  auto context = contexts.find(key);
  if (context == contexts.end()) {
    const Key made = key_of(key);
    if (made == nullptr) return false;
    if (contexts.size() == kKeysKept) contexts.clear();
    context = contexts.emplace(key, context_for(made.get(), EVP_PKEY_verify_init)).first;
  }
  state_->hash.add(text);
  const Digest digest = state_->hash.finish();
  const std::string der = der_of(signature);
  const bool is_good =
      EVP_PKEY_verify(context->second.get(), reinterpret_cast<const std::uint8_t*>(der.data()),
                      der.size(), bytes_of(digest.data()), digest.size()) == 1;
  if (!is_good) ERR_clear_error();
  return is_good;
}

std::string make_key() {
  const Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", kCurve));
  const Bio bio(BIO_new(BIO_s_mem()));
  RR_CHECK(key != nullptr && PEM_write_bio_PrivateKey(bio.get(), key.get(), nullptr, nullptr, 0,
                                                      nullptr, nullptr) == 1);
  return text_in(bio);
}

absl::StatusOr<PublicKey> read_public_key(std::string_view pem) {
  const std::unique_ptr<X509, Freed<X509_free>> certificate(
      PEM_read_bio_X509(bio_of(pem).get(), nullptr, no_password, nullptr));
  Key key(certificate == nullptr ? nullptr : X509_get_pubkey(certificate.get()));
  if (key == nullptr)
    key.reset(PEM_read_bio_PUBKEY(bio_of(pem).get(), nullptr, no_password, nullptr));
  if (key == nullptr) key = private_key_in(pem);
  ERR_clear_error();
  if (key == nullptr) return absl::InvalidArgumentError("it is no certificate or key in PEM");
  return point_of(key.get());
}

std::string pem_of(const PublicKey& key) {
  const Key made = key_of(key);
  const Bio bio(BIO_new(BIO_s_mem()));
  return made != nullptr && PEM_write_bio_PUBKEY(bio.get(), made.get()) == 1 ? text_in(bio) : "";
}

std::string der_of(const Signature& signature) {
  const std::uint8_t* const from = bytes_of(signature.data());
  const Pair pair(ECDSA_SIG_new());
  RR_CHECK(pair != nullptr &&
           ECDSA_SIG_set0(pair.get(), BN_bin2bn(from, kNumberBytes, nullptr),
                          BN_bin2bn(from + kNumberBytes, kNumberBytes, nullptr)) == 1);
  std::string der(kDerBytesMax, '\0');
  auto* to = reinterpret_cast<std::uint8_t*>(der.data());
  der.resize(static_cast<std::size_t>(i2d_ECDSA_SIG(pair.get(), &to)));
  return der;
}

}  // namespace ringroad::p256
