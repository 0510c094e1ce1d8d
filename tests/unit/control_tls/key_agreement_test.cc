// Two control processes agree on a secret, or say at both ends why they don't.
#include "control/tls/key_agreement.h"

#include <gmock/gmock.h>
#include <sys/stat.h>

#include <functional>

#include "agreement_fixture.h"
#include "odd_certificate.h"

namespace ringroad::control {
namespace {

using ::testing::HasSubstr;

TEST_F(Agreement, GivesBothEndsTheSameSecret) {
  Wire wire(one_, two_);
  wire.agree();
  ASSERT_TRUE(wire.client_secret && wire.server_secret)
      << wire.client.problem() << wire.server.problem();
  EXPECT_EQ(wire.client_secret->secret.bytes, wire.server_secret->secret.bytes);
  EXPECT_EQ(wire.client_secret->secret.id, wire.server_secret->secret.id);
  EXPECT_TRUE(is_secret_id(wire.client_secret->secret.id));
  EXPECT_FALSE(wire.client_secret->sends);
  EXPECT_TRUE(wire.server_secret->sends);
  EXPECT_EQ(wire.client.problem() + wire.server.problem(), "");
}

TEST_F(Agreement, ServerAsksTheClientToBegin) {
  Wire wire(one_, two_);
  wire.server.want(wire.now);
  wire.run();
  EXPECT_TRUE(wire.client_secret && wire.server_secret);
}

TEST_F(Agreement, MakesOneHandshakeWhenBothEndsStartTogether) {
  Wire wire(one_, two_);
  wire.client.want(wire.now);
  wire.server.want(wire.now);
  wire.run();
  EXPECT_TRUE(wire.client_secret && wire.server_secret);
  EXPECT_EQ(wire.client.take_agreed_count(), 1u);
  EXPECT_EQ(wire.server.take_agreed_count(), 1u);
}

TEST_F(Agreement, WaitsForItsTurnAndGoesLastAfterATimeout) {
  Wire silent(one_, two_), other(one_, two_);
  for (Wire* wire : {&silent, &other}) {
    wire->client.wait_for_turns();
    wire->client.want(wire->now);
    EXPECT_TRUE(wire->client.poll_frame(wire->now).empty());
  }
  silent.server.want(silent.now);
  const std::vector<std::byte> asks = silent.server.poll_frame(silent.now);
  silent.client.on_frame(asks, silent.now);
  EXPECT_TRUE(silent.client.urgency() > other.client.urgency());
  silent.client.take_turn(silent.now);
  const Nanos later = silent.client.turn_end();
  (void)silent.client.poll_frame(later);
  silent.client.on_frame(asks, later);
  EXPECT_TRUE(silent.client.wants_turn());
  EXPECT_TRUE(silent.client.urgency() < other.client.urgency());
  other.client.take_turn(other.now);
  other.run();
  EXPECT_TRUE(other.client_secret && other.server_secret);
}

TEST_F(Agreement, ComesToItOverABadWire) {
  for (int i = 0; i < 20; ++i) {
    Wire wire(one_, two_);
    wire.prng = Prng(i + 1u);
    wire.agree(seconds(5), 300);
    ASSERT_TRUE(wire.client_secret && wire.server_secret) << i;
    EXPECT_EQ(wire.client_secret->secret.bytes, wire.server_secret->secret.bytes);
  }
}

// Both links ask again and again, until they have the secret.
TEST_F(Agreement, NeedsOneHandshakeOnALongLossyPath) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Wire wire(one_, two_);
    wire.prng = Prng(seed);
    wire.delay = milliseconds(150);
    for (const Nanos end = wire.now + seconds(3); wire.now < end; wire.run(milliseconds(50), 50)) {
      if (!wire.server_secret) {
        wire.client.want(wire.now);
        wire.server.want(wire.now);
      }
    }
    ASSERT_TRUE(wire.client_secret && wire.server_secret) << seed;
    wire.run();
    EXPECT_EQ(wire.client.take_agreed_count(), 1u) << seed;
    EXPECT_EQ(wire.server.take_agreed_count(), 1u) << seed;
  }
}

TEST_F(Agreement, RenewsSecretsByItself) {
  Wire wire(one_, two_);
  wire.agree();
  ASSERT_TRUE(wire.client_secret);
  const std::uint64_t first = wire.client_secret->secret.id;
  wire.now = wire.now + seconds(730);
  wire.run();
  EXPECT_EQ(wire.client.take_agreed_count(), 2u);
  EXPECT_NE(wire.client_secret->secret.id, first);
  EXPECT_EQ(wire.client_secret->secret.id, wire.server_secret->secret.id);
}

TEST_F(Agreement, GivesUpWhenNobodyAnswers) {
  Wire wire(one_, nullptr);
  wire.agree(seconds(6));
  EXPECT_THAT(wire.client.problem(), HasSubstr("node 2's control process did not answer"));
}

TEST_F(Agreement, WantsTheSameCipherForFramesAtBothEnds) {
  constexpr AeadSuite kAes = AeadSuite::kAes256Gcm, kChaCha = AeadSuite::kChaCha20Poly1305;
  Wire alike(one_, two_, kChaCha, kChaCha);
  alike.agree();
  ASSERT_TRUE(alike.client_secret && alike.server_secret) << alike.client.problem();
  EXPECT_EQ(alike.client_secret->secret.bytes, alike.server_secret->secret.bytes);

  Wire other(one_, two_, kChaCha, kAes);
  other.agree();
  EXPECT_FALSE(other.client_secret || other.server_secret);
  const std::string said =
      "node 1 encrypts frames by chacha20-poly1305, and node 2 by aes-256-gcm; give both the same "
      "/security/tls/suite";
  EXPECT_EQ(other.server.problem(), said);
  EXPECT_THAT(other.client.problem(), HasSubstr(said));
}

// ---- the key exchange ----

// As those of a node with an earlier OpenSSL.
std::shared_ptr<const Credentials> classic(std::shared_ptr<const Credentials> credentials) {
  EXPECT_EQ(SSL_CTX_set1_groups_list(credentials->context(), "X25519:P-256:P-384"), 1);
  return credentials;
}

TlsHandshake::Ends ends_of(NodeId self, NodeId strict) {
  return {.cluster = kCluster,
          .self = self,
          .peer = self == kOne ? kTwo : kOne,
          .requires_post_quantum = self == strict};
}

TEST_F(Agreement, UsesMlKemWhereBothEndsHaveIt) {
  if (!has_post_quantum()) GTEST_SKIP() << "this OpenSSL has no ML-KEM";
  for (const NodeId strict : {kNoNode, kOne, kTwo}) {
    Wire wire(one_, two_, ends_of(kOne, strict), ends_of(kTwo, strict));
    wire.agree();
    ASSERT_TRUE(wire.client_secret && wire.server_secret) << wire.client.problem();
    EXPECT_EQ(wire.client.group(), "X25519MLKEM768");
    EXPECT_EQ(wire.server.group(), "X25519MLKEM768");
  }
}

TEST_F(Agreement, UsesACurveAloneWhereOneEndLacksMlKem) {
  for (const bool is_client : {true, false}) {
    Wire wire(is_client ? classic(good(kOne)) : one_, is_client ? two_ : classic(good(kTwo)));
    wire.agree();
    ASSERT_TRUE(wire.client_secret && wire.server_secret) << wire.client.problem();
    EXPECT_EQ(wire.client.group(), "x25519");
    EXPECT_EQ(wire.server.group(), "x25519");
  }
}

TEST_F(Agreement, AnEndThatRequiresMlKemTakesNoOtherSecretAndBothSayWhy) {
  for (const NodeId strict : {kOne, kTwo}) {
    Wire wire(strict == kOne ? one_ : classic(good(kOne)),
              strict == kTwo ? two_ : classic(good(kTwo)), ends_of(kOne, strict),
              ends_of(kTwo, strict));
    wire.agree();
    EXPECT_FALSE(wire.server_secret);
    EXPECT_FALSE(strict == kOne && wire.client_secret);
    for (const KeyAgreement* end : {&wire.client, &wire.server}) {
      EXPECT_THAT(end->problem(), HasSubstr("requires a post-quantum key exchange"));
      EXPECT_THAT(end->problem(), HasSubstr("it is x25519"));
    }
  }
}

// ---- certificates that are wrong, at either end ----

TEST_F(Agreement, WantsMoreOfACertificateThanTheRightUri) {
  const std::string uri = node_uri("Demo", NodeId{1});
  ASSERT_EQ(uri, "spiffe://demo/node/1");
  const auto fault = [&](const Extensions& extensions) {
    return fault_of(odd(authority_, extensions).certificate.get(), uri);
  };
  const auto with = [&](std::size_t which, const std::string& value) {
    Extensions extensions = usual("URI:" + uri);
    extensions[which].second = value;
    return extensions;
  };
  EXPECT_EQ(fault(usual("URI:" + uri)), "");
  for (const char* also : {",DNS:node-1", ",IP:10.77.0.1", ",email:node@demo"}) {
    EXPECT_THAT(fault(usual("URI:" + uri + also)), HasSubstr("does not name one URI alone"));
  }
  for (const char* other :
       {"spiffe://Demo/node/1", "spiffe://demo/node/1/", "spiffe://demo/node/01"}) {
    EXPECT_THAT(fault(usual(std::string("URI:") + other)), HasSubstr(other));
  }
  for (const char* usage : {"critical,digitalSignature", "critical,digitalSignature,keyCertSign"}) {
    Extensions authority = with(0, "critical,CA:TRUE");
    authority[1].second = usage;
    EXPECT_THAT(fault(authority), HasSubstr("is an authority's"));
  }
  for (const char* purpose : {"serverAuth", "clientAuth", "codeSigning"}) {
    EXPECT_THAT(fault(with(2, purpose)), HasSubstr("not for TLS servers and clients both"));
  }
}

struct WrongCertificate {
  const char* name;
  std::string said;
  std::function<Identity(const Identity& authority, const std::string& uri)> make;
};

TEST_F(Agreement, RefusesEachWrongCertificateAtEitherEndAndSaysSoAtBoth) {
  const auto other = make_authority(kCluster);
  ASSERT_TRUE(other.ok());
  const Identity node = issue(node_uri(kCluster, NodeId{3}));
  const auto list = revoke_serials(authority_, nullptr, std::vector<std::string>{"4E"});
  ASSERT_TRUE(list.ok()) << list.status();
  write_private(directory_ / "crl.pem", pem_of(list->get()));
  const WrongCertificate cases[] = {
      {"expired", "expired on",
       [](const Identity& ca, const std::string& uri) {
         return odd(ca, usual("URI:" + uri), -2 * kDay, -kDay);
       }},
      {"not yet valid", "is valid only from",
       [](const Identity& ca, const std::string& uri) {
         return odd(ca, usual("URI:" + uri), kDay, 2 * kDay);
       }},
      {"revoked", "was revoked",
       [](const Identity& ca, const std::string& uri) {
         return odd(ca, usual("URI:" + uri), -kDay, kDay, PrivateKey(EVP_EC_gen("P-256")),
                    kRevokedSerial);
       }},
      {"a foreign authority of the same name", "is not from an authority",
       [&](const Identity&, const std::string& uri) { return odd(*other, usual("URI:" + uri)); }},
      {"self-signed", "is not from an authority",
       [](const Identity&, const std::string& uri) { return odd({}, usual("URI:" + uri)); }},
      {"issued by a node", "is not from an authority",
       [&](const Identity&, const std::string& uri) { return odd(node, usual("URI:" + uri)); }},
      {"another node", "names spiffe://demo/node/9",
       [](const Identity& ca, const std::string&) {
         return odd(ca, usual("URI:spiffe://demo/node/9"));
       }},
      {"another cluster", "names spiffe://other/node/2",
       [](const Identity& ca, const std::string&) {
         return odd(ca, usual("URI:spiffe://other/node/2"));
       }},
      {"two URIs", "does not name one URI alone",
       [](const Identity& ca, const std::string& uri) {
         return odd(ca, usual("URI:" + uri + ",URI:spiffe://demo/node/9"));
       }},
      {"no URI", "does not name one URI alone",
       [](const Identity& ca, const std::string&) { return odd(ca, usual("DNS:node-2")); }},
      {"no digitalSignature", "may not sign",
       [](const Identity& ca, const std::string& uri) {
         Extensions extensions = usual("URI:" + uri);
         extensions[1].second = "critical,keyAgreement";
         return odd(ca, extensions);
       }},
      {"a weak key", "has a weak key",
       [](const Identity& ca, const std::string& uri) {
         return odd(ca, usual("URI:" + uri), -kDay, kDay, PrivateKey(EVP_RSA_gen(1'024)));
       }},
  };
  for (const WrongCertificate& wrong : cases) {
    for (const std::uint16_t bad : std::initializer_list<std::uint16_t>{1, 2}) {
      SCOPED_TRACE(std::string(wrong.name) + " of node " + std::to_string(bad));
      const std::string uri = node_uri(kCluster, NodeId{bad});
      std::shared_ptr<const Credentials> ends[2] = {good(NodeId{1}), good(NodeId{2})};
      const Identity shown = wrong.make(authority_, uri);
      if (EVP_PKEY_get_id(shown.key.get()) == EVP_PKEY_RSA) {
        // TLS chooses among certificates of different kinds: let there be this kind only.
        const Identity strong =
            odd(authority_, usual("URI:" + uri), -kDay, kDay, PrivateKey(EVP_RSA_gen(2'048)));
        ends[bad - 1] = *read(NodeId{bad}, strong, authority_);
      }
      ends[bad - 1] = presenting(ends[bad - 1], shown, node);
      Wire wire(ends[0], ends[1]);
      wire.agree();
      EXPECT_FALSE(wire.server_secret);
      const std::string& said = wrong.said;
      const std::string problem = "node " + std::to_string(bad) + "'s certificate " + said;
      const KeyAgreement& judge = bad == 1 ? wire.server : wire.client;
      const KeyAgreement& judged = bad == 1 ? wire.client : wire.server;
      EXPECT_THAT(judge.problem(), HasSubstr(problem));
      EXPECT_THAT(judged.problem(), HasSubstr("refused: " + problem));
      EXPECT_EQ(wire.client.take_failed_count(), 1u);
      EXPECT_EQ(wire.server.take_failed_count(), 1u);
      if (said.starts_with("expired") || said.starts_with("is valid only")) {
        for (const KeyAgreement* end : {&judge, &judged}) {
          EXPECT_THAT(end->problem(), HasSubstr("node 1's clock: 2"));
          EXPECT_THAT(end->problem(), HasSubstr("node 2's clock: 2"));
        }
      }
    }
  }
}

// A client thinks it done before the server has judged its certificate, and TLS gives no reason.
TEST_F(Agreement, TellsOfARefusalOnceHoweverOftenItComes) {
  const Identity shown = odd(authority_, usual("URI:spiffe://demo/node/9"));
  for (const std::size_t bad : {0u, 1u}) {
    std::shared_ptr<const Credentials> ends[2] = {good(NodeId{1}), good(NodeId{2})};
    ends[bad] = presenting(ends[bad], shown, authority_);
    Wire wire(ends[0], ends[1]);
    const KeyAgreement& judged = bad == 0 ? wire.client : wire.server;
    std::vector<std::string> told;
    for (int i = 0; i < 10'000; ++i) {
      wire.agree(milliseconds(1));
      if (told.empty() || told.back() != judged.problem()) told.push_back(judged.problem());
    }
    ASSERT_EQ(told.size(), 2u) << told.back();
    EXPECT_EQ(told[0], "");
    EXPECT_THAT(told[1], HasSubstr("refused: node " + std::to_string(bad + 1)));
    EXPECT_EQ(wire.client.take_agreed_count() + wire.server.take_agreed_count(), 0u);
    EXPECT_GE(wire.client.take_failed_count(), 3u);
  }
}

TEST(Sentences, AreTheSameWhateverTheClocksSay) {
  const auto said = [](const std::string& one, const std::string& other) {
    return without_clocks("expired on 2026-05-01 10:00 UTC (node 1's clock: " + one +
                          "; node 2's clock: " + other + "); renew it, or set the clock");
  };
  EXPECT_EQ(said("2027-03-20 14:05 UTC", "2027-03-20 14:04 UTC"),
            said("2027-03-20 14:06 UTC", clock_text(0)));
  EXPECT_THAT(said(now_text(), now_text()), HasSubstr("expired on 2026-05-01 10:00 UTC (node 1"));
  EXPECT_EQ(without_clocks("cut off: node 1's clock: 20"), "cut off: node 1's clock: ");
}

TEST_F(Agreement, ReadsOnlyFilesThatFitTogether) {
  const Identity own = issue(node_uri(kCluster, NodeId{1}));
  EXPECT_TRUE(read(NodeId{1}, own, authority_).ok());
  ASSERT_EQ(::chmod((directory_ / "node.key").c_str(), 0644), 0);
  const auto open_key = Credentials::read(directory_.path(), kCluster, NodeId{1});
  EXPECT_THAT(std::string(open_key.status().message()), HasSubstr("fix: chmod 600"));
  EXPECT_THAT(std::string(read(NodeId{2}, own, authority_).status().message()),
              HasSubstr("names spiffe://demo/node/1, not spiffe://demo/node/2"));
  Identity mixed = issue(node_uri(kCluster, NodeId{1}));
  mixed.key = issue(node_uri(kCluster, NodeId{1})).key;
  EXPECT_THAT(std::string(read(NodeId{1}, mixed, authority_).status().message()),
              HasSubstr("is not the key to"));
  write_private(directory_ / "ca.pem", "nothing");
  EXPECT_THAT(
      std::string(Credentials::read(directory_.path(), kCluster, NodeId{1}).status().message()),
      HasSubstr("ca.pem: no certificate in PEM"));
  const auto missing = Credentials::read(directory_.path() + "/none", kCluster, NodeId{1});
  EXPECT_TRUE(absl::IsNotFound(missing.status()));
}

TEST(Issuing, RefusesNamesThatWouldAddOthers) {
  const auto authority = make_authority("demo");
  ASSERT_TRUE(authority.ok());
  EXPECT_FALSE(issue_certificate(*authority, "spiffe://demo/node/1,URI:spiffe://demo/node/2").ok());
}

}  // namespace
}  // namespace ringroad::control
