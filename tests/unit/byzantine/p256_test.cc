// The signatures and the hash function of a Byzantine cluster.
#include "dataplane/aead/p256.h"

#include <gtest/gtest.h>

#include "consensus/byzantine/founding.h"
#include "dataplane/base/hex.h"

namespace ringroad::p256 {
namespace {

Bytes bytes_in(std::string_view text) { return std::as_bytes(std::span(text)); }

// FIPS 180-2, appendix B.1.
TEST(Sha256, GivesTheKnownDigestOfAbcAgainAndAgain) {
  Sha256 hash;
  for (int round = 0; round < 2; ++round) {
    hash.add(bytes_in("a"));
    hash.add(bytes_in("bc"));
    EXPECT_EQ(hex_of(hash.finish()),
              "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  }
}

TEST(P256, ASignatureHoldsOnlyForItsTextAndItsKey) {
  const auto key = PrivateKey::read(make_key()), other = PrivateKey::read(make_key());
  ASSERT_TRUE(key.ok() && other.ok());
  const PublicKey& point = (*key)->public_key();
  Signature signature = (*key)->sign(bytes_in("text"));
  Verifier verifier;
  EXPECT_TRUE(verifier.holds(point, bytes_in("text"), signature));
  EXPECT_FALSE(verifier.holds(point, bytes_in("test"), signature));
  EXPECT_FALSE(verifier.holds((*other)->public_key(), bytes_in("text"), signature));
  EXPECT_FALSE(verifier.holds(PublicKey{}, bytes_in("text"), signature));
  EXPECT_FALSE(verifier.holds(point, bytes_in("text"), Signature{}));
  signature.back() ^= std::byte{1};
  EXPECT_FALSE(verifier.holds(point, bytes_in("text"), signature));
}

TEST(P256, ReadsKeysInPemAndRefusesOtherText) {
  const std::string pem = make_key();
  const absl::StatusOr<PublicKey> point = read_public_key(pem);
  ASSERT_TRUE(point.ok());
  EXPECT_EQ(read_public_key(pem_of(*point)), point);
  EXPECT_FALSE(PrivateKey::read(pem_of(*point)).ok());
  EXPECT_EQ(pem_of(PublicKey{}), "");
  for (const std::string& wrong : {std::string(), std::string("key"), pem.substr(0, 80)}) {
    EXPECT_FALSE(PrivateKey::read(wrong).ok());
    EXPECT_FALSE(read_public_key(wrong).ok());
  }
}

}  // namespace
}  // namespace ringroad::p256
