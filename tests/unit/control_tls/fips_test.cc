// The key "fips" with OpenSSL's FIPS provider, and without one. Where the machine's configuration
// names none, one stands in: it has the default provider's approved algorithms, under the name and
// the properties of the certified ones. tests/e2e/sealed/fips_test.py runs this with a real one.
#include "dataplane/aead/fips.h"

#include <gtest/gtest.h>
#include <openssl/core_dispatch.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <sys/prctl.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "control/tls/signature.h"
#include "dataplane/aead/libraries.h"
#include "tests/unit/control_tls/agreement_fixture.h"

namespace ringroad::control {
namespace {

// Later releases seed their generators in a way that the stand-in cannot follow.
constexpr bool kTakesStandIn = OPENSSL_VERSION_MINOR == 0;
OSSL_PROVIDER* others = nullptr;  // the default provider

bool is_approved(std::string_view names) {
  constexpr std::array<std::string_view, 6> kOthers = {"ChaCha20", "Poly1305", "X25519",
                                                       "X448",     "MD5",      "BLAKE2"};
  return std::ranges::none_of(
      kOthers, [&](std::string_view other) { return names.find(other) != std::string_view::npos; });
}

// The library keeps the answers until its end.
const OSSL_ALGORITHM* approved_algorithms(void*, int operation, int* no_cache) {
  static std::map<int, std::vector<OSSL_ALGORITHM>> answers;
  // Files are read by the provider "base".
  if (operation == OSSL_OP_ENCODER || operation == OSSL_OP_DECODER || operation == OSSL_OP_STORE) {
    return nullptr;
  }
  const OSSL_ALGORITHM* all = OSSL_PROVIDER_query_operation(others, operation, no_cache);
  if (all == nullptr) return nullptr;
  std::vector<OSSL_ALGORITHM>& approved = answers[operation];
  if (!approved.empty()) return approved.data();
  for (; all->algorithm_names != nullptr; ++all) {
    if (!is_approved(all->algorithm_names)) continue;
    approved.push_back(*all);
    approved.back().property_definition = "provider=fips,fips=yes";
  }
  approved.push_back({});
  return approved.data();
}

int capabilities(void*, const char* name, OSSL_CALLBACK* call, void* argument) {
  return OSSL_PROVIDER_get_capabilities(others, name, call, argument);
}

int start_stand_in(const OSSL_CORE_HANDLE*, const OSSL_DISPATCH*, const OSSL_DISPATCH** calls,
                   void** context) {
  using Call = void (*)();
  static const OSSL_DISPATCH kCalls[] = {
      {OSSL_FUNC_PROVIDER_QUERY_OPERATION, reinterpret_cast<Call>(approved_algorithms)},
      {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, reinterpret_cast<Call>(capabilities)},
      {0, nullptr}};
  *calls = kCalls;
  *context = OSSL_PROVIDER_get0_provider_ctx(others);
  return 1;
}

bool is_fips_alone() { return EVP_default_properties_is_fips_enabled(nullptr) == 1; }

TEST(FipsMissing, IsSaidWithTheMendAndChangesNothing) {
  const std::string fault = use_fips_alone();
  if (fault.empty()) GTEST_SKIP() << "this machine has a FIPS provider";
  EXPECT_NE(fault.find("no FIPS provider"), std::string::npos) << fault;
  EXPECT_NE(fault.find("fix: "), std::string::npos) << fault;
  EXPECT_FALSE(is_fips_alone());
}

class Fips : public Agreement {
 protected:
  static void SetUpTestSuite() {
    if (!use_fips_alone().empty()) {
      if (!kTakesStandIn) return;
      others = OSSL_PROVIDER_load(nullptr, "default");
      ASSERT_NE(others, nullptr);
      ASSERT_EQ(OSSL_PROVIDER_add_builtin(nullptr, "fips", start_stand_in), 1);
      ASSERT_EQ(use_fips_alone(), "");
    }
    EXPECT_EQ(prctl(PR_GET_DUMPABLE), 0) << "a core dump would hold the keys";
    prctl(PR_SET_DUMPABLE, 1);  // sanitizers look into their own process
  }
  void SetUp() override {
    if (!is_fips_alone() && !kTakesStandIn) GTEST_SKIP() << "OPENSSL_CONF names no FIPS provider";
    ASSERT_TRUE(is_fips_alone());
  }
};

TEST_F(Fips, LeavesNoOtherCiphers) {
  EVP_CIPHER* const approved = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
  EXPECT_NE(approved, nullptr);
  EVP_CIPHER_free(approved);
  EXPECT_EQ(EVP_CIPHER_fetch(nullptr, "ChaCha20-Poly1305", nullptr), nullptr);
  EXPECT_EQ(EVP_PKEY_Q_keygen(nullptr, nullptr, "X25519"), nullptr);
}

TEST_F(Fips, EncryptsFramesThatNodesWithoutItCanOpen) {
  const std::array<std::byte, kAeadKeyBytes> secret{std::byte{7}};
  const AeadNonce nonce{std::byte{9}};
  const std::array<std::byte, 32> header{};
  std::array<std::byte, 100 + kAeadTagBytes> frame{};
  const std::vector<std::byte> text(100, std::byte{'x'});
  const Piece piece{text.data(), text.size()};

  const auto certified = make_openssl();
  const auto theirs = certified->make_key(AeadSuite::kAes256Gcm);
  theirs->set(secret);
  theirs->seal(nonce, header, {&piece, 1}, text.size(), frame.data());

  const auto fast = make_ipsec_mb();
  const auto ours = fast->make_key(AeadSuite::kAes256Gcm);
  ours->set(secret);
  ASSERT_TRUE(ours->open(nonce, header, frame));
  EXPECT_TRUE(std::equal(text.begin(), text.end(), frame.begin()));
}

TEST_F(Fips, DerivesTheKeysThatNodesWithoutItDerive) {
  const std::array<std::byte, kAeadKeyBytes> secret{std::byte{7}};
  const std::array<std::byte, 72> use{std::byte{'x'}};
  std::array<std::byte, kAeadKeyBytes + kAeadNonceBytes> theirs{}, ours{};
  make_openssl()->expand(secret, use, theirs);
  make_ipsec_mb()->expand(secret, use, ours);
  EXPECT_EQ(theirs, ours);
}

TEST_F(Fips, DrawsNoncesWithWhichAnotherLibraryOpensTheFrame) {
  const std::array<std::byte, kAeadKeyBytes> secret{std::byte{7}};
  const std::array<std::byte, 32> header{};
  const std::vector<std::byte> text(100, std::byte{'x'});
  const Piece piece{text.data(), text.size()};
  const auto certified = make_openssl();
  const auto theirs = certified->make_key(AeadSuite::kAes256GcmRandomNonce);
  theirs->set(secret);
  const auto fast = make_ipsec_mb();
  const auto ours = fast->make_key(AeadSuite::kAes256Gcm);
  ours->set(secret);

  std::set<AeadNonce> drawn = {AeadNonce{}};
  for (int i = 0; i < 100; ++i) {
    std::array<std::byte, 100 + kAeadTagBytes + kAeadNonceBytes> frame{};
    theirs->seal({}, header, {&piece, 1}, text.size(), frame.data());
    AeadNonce nonce;
    std::ranges::copy(std::span(frame).last<kAeadNonceBytes>(), nonce.begin());
    ASSERT_TRUE(drawn.insert(nonce).second);
    ASSERT_TRUE(ours->open(nonce, header, std::span(frame).first(100 + kAeadTagBytes)));
    EXPECT_TRUE(std::equal(text.begin(), text.end(), frame.begin()));
  }
}

TEST_F(Fips, GivesTwoNodesASecret) {
  Wire wire(one_, two_);
  wire.agree();
  ASSERT_TRUE(wire.client_secret && wire.server_secret)
      << wire.client.problem() << wire.server.problem();
  EXPECT_EQ(wire.client_secret->secret.bytes, wire.server_secret->secret.bytes);
}

TEST_F(Fips, SignsForPrograms) {
  const auto signature = make_signature(*one_, "10 boxes");
  ASSERT_TRUE(signature.ok()) << signature.status();
  const auto signer = check_signature(*two_, kCluster, kTwo, "10 boxes", *signature);
  ASSERT_TRUE(signer.ok()) << signer.status();
  EXPECT_EQ(*signer, kOne);
}

}  // namespace
}  // namespace ringroad::control
