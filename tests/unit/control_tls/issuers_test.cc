// A cluster in which each voter issues: whom its nodes accept after an issuer is revoked.
#include "control/tls/issuers.h"

#include <gmock/gmock.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "control/core/summary.h"
#include "control/tls/joining.h"
#include "control/tls/renewal.h"
#include "dataplane/base/prng.h"
#include "dataplane/system/file.h"
#include "tests/temporary_directory.h"
#include "tests/unit/control_tls/identity_files.h"

namespace ringroad::control {
namespace {

using ::testing::HasSubstr;

class VoterIssuers : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(AuthorityFolder::open_or_make(folder(1), test::kCluster, NodeId{1}).ok());
    std::filesystem::create_directories(own(1));
    test::write_private(own(1) + "/ca.pem", AuthorityFolder::open(folder(1))->authority_pem());
    admit(1, 1);
  }

  std::string own(int node) const { return root_ / ("node-" + std::to_string(node)); }
  std::string folder(int node) const { return root_ / ("ca-" + std::to_string(node)); }
  static NodeId id(int node) { return NodeId{static_cast<std::uint16_t>(node)}; }
  static std::string uri(int node) { return node_uri(test::kCluster, id(node)); }
  AuthorityFolder authority(int node) const {
    return AuthorityFolder::open_for_node(folder(node), own(node)).value();
  }
  Certificate certificate(int node) const {
    return std::move(read_certificates(own(node) + "/node.pem")->front());
  }

  // As the control process does after it has signed something.
  void publish(int node) {
    ASSERT_TRUE(authority(node).update_list(*read_lists(own(node))).ok());
    ASSERT_TRUE(install_lists(own(node), *read_lists(folder(node))).ok());
  }
  void send(int from, int to) {
    std::vector<Certificate> issuers;
    const RevocationLists lists = decode_lists(
        encode_lists(*read_lists(own(from)), Issuers::read(own(from))->certificates()), &issuers);
    for (int round = 0; round < 2; ++round) {
      ASSERT_TRUE(install_issuers(own(to), issuers).ok());
      ASSERT_TRUE(install_lists(own(to), lists).ok());
    }
  }
  void admit(int by, int node) {
    const Identity made = authority(by).issue(uri(node)).value();
    publish(by);
    ASSERT_TRUE(replace_identity(own(node), pem_of(made.certificate.get()), made.key.get()).ok());
    if (by == node) return;
    for (const char* const name : {"/ca.pem", "/crl.pem"})
      std::filesystem::copy(own(by) + name, own(node) + name);
  }
  absl::StatusOr<Identity> ask(int node, int of, Purpose purpose) {
    RenewalRequester requester(purpose);
    const std::vector<std::string> hosts = {"one.example", "10.0.0.1"};
    const auto request =
        requester.poll_request(id(of), uri_for(purpose, test::kCluster, id(node)), {}, hosts);
    RenewalIssuer issuer(folder(of), test::kCluster, own(of));
    return requester.take_answer(id(of),
                                 issuer.answer(id(node), request, {}, certificate(node).get()));
  }
  void promote(int by, int node) {
    const Identity made = ask(node, by, Purpose::kIssuer).value();
    publish(by);
    send(by, node);
    const Issuers issuers = Issuers::read(own(node)).value();
    const std::vector<X509*> chain = issuers.chain_of(made.certificate.get());
    ASSERT_TRUE(append_authorities(own(node), chain).ok());
    ASSERT_TRUE(AuthorityFolder::replace(folder(node), chain, made.key.get()).ok());
    send(node, by);
  }
  void revoke(int by, int node) {
    ASSERT_TRUE(authority(by).revoke_node(id(node), nullptr).ok());
    publish(by);
  }
  // `chain` is what the peer sends along.
  std::string fault_at(int judge, X509* shown, X509* chain = nullptr) const {
    const CertificateStack others(sk_X509_new_null());
    if (chain != nullptr) X509_add_cert(others.get(), chain, X509_ADD_FLAG_UP_REF);
    return Credentials::read(own(judge), test::kCluster, id(judge))
        .value()
        ->judge(shown, others.get(), nodes_as_parties(id(9), id(judge)), uri_of(shown))
        .fault;
  }
  std::string fault_at(int judge, int node) const {
    return fault_at(judge, certificate(node).get());
  }
  // Voters 1 and 2, and node 3.
  void grow() {
    admit(1, 2);
    admit(1, 3);
    promote(1, 2);
  }
  // A new machine uses a token of `by`, and keeps the answer as ringroad join does. Returns its id.
  int join(int by, const std::vector<int>& voters, Prng& prng) {
    Issuer issuer{.directory = folder(by), .cluster = test::kCluster, .own = own(by)};
    for (const int voter : voters) issuer.taken |= node_bit(id(voter));
    Joining joining;
    const auto token = joining.invite_member(issuer, 1, {}).value();
    const PrivateKey key = make_key("a new machine").value();
    const auto joined =
        joining.join(issuer, token.secret, make_request(key.get()), {}, true).value();
    publish(by);
    const int node = joined.node.value;
    for (const std::string& path : {own(node), folder(node)}) std::filesystem::remove_all(path);
    EXPECT_TRUE(replace_identity(own(node), joined.certificate, key.get()).ok());
    test::write_private(own(node) + "/ca.pem", joined.authority + joined.above);
    test::write_private(own(node) + "/sent.pem", joined.issuers);
    const auto sent = read_certificates(own(node) + "/sent.pem").value();
    std::vector<X509*> issuers;
    for (const Certificate& one : sent) {
      const auto is_related = [&](X509* earlier) {
        return has_signed(earlier, one.get()) || has_signed(one.get(), earlier);
      };
      EXPECT_TRUE(issuers.empty() || std::ranges::any_of(issuers, is_related));
      issuers.push_back(one.get());
    }
    EXPECT_EQ(sent.size(), Issuers::read(own(by))->certificates().size());
    std::ranges::shuffle(issuers, prng);
    EXPECT_TRUE(append_authorities(own(node), issuers).ok());
    auto believed = read_certificates(own(node) + "/ca.pem").value();
    std::shuffle(believed.begin() + 1, believed.end(), prng);
    EXPECT_TRUE(lead_up_from(believed, token.authority));
    believed.push_back(make_first_issuer(test::kCluster, id(by)).value().certificate);
    EXPECT_FALSE(lead_up_from(believed, token.authority)) << "another root";
    test::write_private(own(node) + "/crl.pem", joined.revocations);
    return node;
  }
  // Replaces one of three voters that often. Any voter invites, and any one leaves.
  void replace_voters(unsigned seed, int rounds) {
    Prng prng(seed);
    std::vector<int> voters = {1};
    for (int round = -2; round < rounds && !HasFailure(); ++round) {
      SCOPED_TRACE(round);
      const int inviter = voters[prng.below(voters.size())];
      const int node = join(inviter, voters, prng);
      for (const int voter : voters) send(inviter, voter);
      const int leaving = round < 0 ? 0 : voters[prng.below(voters.size())];
      std::erase(voters, leaving);
      const int signer =
          std::ranges::min(voters, {}, [&](int voter) { return authority(voter).depth(); });
      promote(signer, node);
      if (leaving != 0) revoke(signer, leaving);
      voters.push_back(node);
      for (const int voter : voters) send(signer, voter);
      EXPECT_EQ(fault_at(node, voters.front()) + fault_at(voters.front(), node), "");
    }
  }

  TemporaryDirectory root_;
};

TEST_F(VoterIssuers, CertificatesOfALostClusterUseUpNoNodeIds) {
  const Identity second = authority(1).issue(uri(2)).value();
  const auto marks_under = [&](const std::string& signer) {
    const std::string mark = issued_mark(second.certificate.get());
    const IssuedFact fact{
        .mark = mark, .signer = signer, .serial = "01", .uri = uri(2), .ends = now_text()};
    const TrustFacts facts = {fact.as_fact(), {valid_fact(mark), ""}};
    return Issuers::read(own(1), std::make_shared<const TrustFacts>(facts))->issued_to(id(2));
  };
  EXPECT_EQ(marks_under(key_id_of(authority(1).certificate())).size(), 1U);
  ASSERT_TRUE(AuthorityFolder::open_or_make(folder(9), test::kCluster, id(1)).ok());
  EXPECT_EQ(marks_under(key_id_of(AuthorityFolder::open(folder(9))->certificate())).size(), 0U);
}

TEST_F(VoterIssuers, ARevokedIssuerAdmitsNobodyAndItsEarlierNodesStay) {
  grow();
  const AuthorityFolder stolen = authority(1);
  revoke(2, 1);
  send(2, 3);
  const Identity late = stolen.issue(uri(4)).value();
  const PrivateKey key = make_key("the thief").value();
  const Identity late_issuer{stolen.certify_issuer(key.get(), test::kCluster, id(5)).value(),
                             PrivateKey(EVP_PKEY_dup(key.get()))};
  const Identity below = issue_certificate(late_issuer, uri(5)).value();
  publish(1);
  ASSERT_TRUE(append_authorities(own(1), std::array{late_issuer.certificate.get()}).ok());
  for (const int judge : {2, 3}) {
    send(1, judge);
    EXPECT_THAT(fault_at(judge, 1), HasSubstr("was revoked"));
    EXPECT_THAT(fault_at(judge, late.certificate.get()), HasSubstr("authority that was revoked"));
    EXPECT_THAT(fault_at(judge, below.certificate.get(), late_issuer.certificate.get()),
                HasSubstr("authority that was revoked"));
    EXPECT_EQ(fault_at(judge, 2) + fault_at(judge, 3), "");
    EXPECT_EQ(Issuers::read(own(judge))->certificates().size(), 2U);
    EXPECT_EQ(read_lists(own(judge))->size(), 1U) << "the revoked issuer's list is gone";
  }
  admit(2, 4);
  EXPECT_EQ(fault_at(3, 4), "");
  send(2, 1);
  EXPECT_FALSE(AuthorityFolder::open_for_node(folder(1), own(1)).ok());
}

TEST_F(VoterIssuers, ARevokedIssuerRevokesNobody) {
  grow();
  revoke(2, 1);
  send(2, 3);
  revoke(1, 2);
  send(1, 3);
  EXPECT_EQ(fault_at(3, 2), "");
}

TEST_F(VoterIssuers, TwoThatRevokeEachOtherAtOnceBothStayRevoked) {
  grow();
  revoke(2, 1);
  revoke(1, 2);
  send(2, 3);
  std::filesystem::remove(own(3) + "/crl.pem");
  RevocationLists both = *read_lists(folder(1));
  both.push_back(std::move(read_lists(folder(2))->front()));
  ASSERT_TRUE(install_lists(own(3), both).ok());
  EXPECT_THAT(fault_at(3, 1), HasSubstr("was revoked"));
  EXPECT_THAT(fault_at(3, 2), HasSubstr("was revoked"));
}

TEST_F(VoterIssuers, TwoVotersThatLeaveAtOnceLockNobodyOut) {
  grow();
  admit(1, 4);
  promote(1, 4);
  for (const int node : {2, 3}) send(1, node);
  send(2, 4);
  revoke(2, 1);
  revoke(4, 2);
  send(2, 3);
  send(4, 3);
  EXPECT_EQ(fault_at(3, 3) + fault_at(3, 4), "");
}

TEST_F(VoterIssuers, WhatAnUninformedIssuerGaveAThiefIsRevokedLater) {
  grow();
  admit(1, 4);
  promote(1, 4);
  send(1, 2);
  revoke(2, 1);
  const Identity forged = authority(1).issue(uri(3)).value();
  ASSERT_TRUE(replace_identity(own(3), pem_of(forged.certificate.get()), forged.key.get()).ok());
  const Identity gained = ask(3, 4, Purpose::kNode).value();
  send(2, 4);
  publish(4);
  send(4, 2);
  EXPECT_THAT(fault_at(2, gained.certificate.get()), HasSubstr("was revoked"));
}

TEST_F(VoterIssuers, ATokenReplacesNobodyOnceItsMachineIsRevoked) {
  grow();
  Joining joining;
  const Issuer issuer{.directory = folder(2), .cluster = test::kCluster, .own = own(2)};
  const std::string secret = joining.invite_member(issuer, 1, {})->secret;
  const std::string request = make_request(make_key("a new machine")->get());
  const NodeId node = joining.join(issuer, secret, request, {}, true)->node;
  EXPECT_EQ(node, id(4));
  EXPECT_TRUE(joining.replaced_by(issuer, secret, request, {}).ok());
  revoke(2, node.value);
  EXPECT_TRUE(absl::IsPermissionDenied(joining.replaced_by(issuer, secret, request, {}).status()));
}

TEST_F(VoterIssuers, ATokenReplacesNobodyIfTheMachineWouldRefuseTheAnswer) {
  Joining joining;
  const Issuer issuer{.directory = folder(1), .cluster = test::kCluster, .own = own(1)};
  const std::string secret = joining.invite_member(issuer, 1, {})->secret;
  const Identity other = make_first_issuer(test::kCluster, id(2)).value();
  ASSERT_TRUE(append_authorities(own(1), std::array{other.certificate.get()}).ok());
  const auto replaced = joining.replaced_by(issuer, secret, make_request(other.key.get()), {});
  EXPECT_THAT(std::string(replaced.status().message()), HasSubstr("also trusts another CA"));
}

TEST_F(VoterIssuers, AnotherSignatureDoesNotHideARevokedCertificate) {
  grow();
  revoke(2, 3);
  const Certificate again = certificate_in(pem_of(certificate(3).get()));
  const PrivateKey key = read_private_key(folder(1) + "/ca.key").value();
  ASSERT_NE(X509_sign(again.get(), key.get(), EVP_sha256()), 0);
  ASSERT_NE(hash_of(again.get()), hash_of(certificate(3).get()));
  EXPECT_THAT(fault_at(2, again.get()), HasSubstr("was revoked"));
}

TEST_F(VoterIssuers, WhatAnUninformedIssuerGaveARevokedNodeIsRevokedLater) {
  grow();
  revoke(2, 3);
  EXPECT_THAT(std::string(ask(3, 2, Purpose::kNode).status().message()), HasSubstr("revoked"));
  const Identity renewed = ask(3, 1, Purpose::kNode).value();
  send(2, 1);
  publish(1);
  send(1, 2);
  EXPECT_THAT(fault_at(2, renewed.certificate.get()), HasSubstr("was revoked"));
}

TEST_F(VoterIssuers, ANodeThatWasOffFollowsManyGenerationsOfVoters) {
  admit(1, 64);
  int last = 1;
  for (int node = 2; node <= 10; last = node++) {
    admit(last, node);
    promote(last, node);
    revoke(node, last);
  }
  send(last, 64);
  EXPECT_EQ(fault_at(64, last) + fault_at(last, 64), "");
  for (int node = 1; node < last; ++node)
    EXPECT_THAT(fault_at(64, node), HasSubstr("was revoked")) << node;
  EXPECT_EQ(read_lists(own(64))->size(), 1U);
  EXPECT_EQ(authority(last).depth(), 9U);
}

class ReplacedVoters : public VoterIssuers, public ::testing::WithParamInterface<unsigned> {};

TEST_P(ReplacedVoters, AdmitNewMachinesInAnyOrderOfTheIssuers) { replace_voters(GetParam(), 8); }

INSTANTIATE_TEST_SUITE_P(Seeds, ReplacedVoters, ::testing::Range(0U, 6U));

TEST_F(VoterIssuers, NoMoreIssuersAreMadeThanTheLimit) {
  const PrivateKey key = make_key("many voters").value();
  const AuthorityFolder first = authority(1);
  const Identity root{certificate_in(first.authority_pem()),
                      read_private_key(folder(1) + "/ca.key").value()};
  std::string pem = first.authority_pem();
  for (std::size_t count = 1; count < kIssuersMax; ++count)
    pem += pem_of(certify_issuer(root, key.get(), test::kCluster, id(2))->get());
  test::write_private(own(1) + "/ca.pem", pem);
  const auto made = authority(1).certify_issuer(key.get(), test::kCluster, id(2));
  EXPECT_THAT(std::string(made.status().message()), HasSubstr("limit of 512 issuers"));
}

TEST_F(VoterIssuers, AnIssuerOfAnotherClusterIsNotTakenOver) {
  std::vector<Certificate> foreign;
  foreign.push_back(make_first_issuer(test::kCluster, id(2)).value().certificate);
  EXPECT_FALSE(install_issuers(own(1), foreign).value());
}

TEST_F(VoterIssuers, AGatewayGetsItsHostsAndANodeOnlySoManyCertificatesADay) {
  admit(1, 2);
  const Identity gateway = ask(2, 1, Purpose::kGateway).value();
  EXPECT_EQ(X509_check_host(gateway.certificate.get(), "one.example", 0, 0, nullptr), 1);
  EXPECT_EQ(X509_check_ip_asc(gateway.certificate.get(), "10.0.0.1", 0), 1);
  int count = 0;
  while (count < 100 && ask(2, 1, Purpose::kNode).ok()) ++count;
  EXPECT_THAT(count, ::testing::AllOf(::testing::Ge(15), ::testing::Le(32)));  // midnight may pass
}

TEST_F(VoterIssuers, ATokenReadmitsAnExpiredMemberButNoRevokedOrForeignOne) {
  grow();
  Joining joining;
  const Issuer issuer{.directory = folder(2), .cluster = test::kCluster, .own = own(2)};
  const std::string secret = joining.invite_member(issuer, 1, {})->secret;
  const auto fault = [&](const Identity& old, EVP_PKEY* key) {
    const auto joined = joining.readmit(issuer, secret, make_request(key), old.certificate.get(),
                                        {}, [](NodeId) { return absl::OkStatus(); });
    return joined.ok() ? std::to_string(joined->node.value)
                       : std::string(joined.status().message());
  };
  const Identity expired = authority(1).issue(uri(3), -1).value();
  const Identity revoked = authority(1).issue(uri(4)).value();
  const Identity foreign =
      issue_certificate(make_authority(test::kCluster).value(), uri(3)).value();
  ASSERT_TRUE(authority(2).revoke_node(id(4), revoked.certificate.get()).ok());
  EXPECT_THAT(fault(revoked, revoked.key.get()), HasSubstr("was revoked"));
  EXPECT_THAT(fault(foreign, foreign.key.get()), HasSubstr("another cluster"));
  EXPECT_THAT(fault(expired, foreign.key.get()), HasSubstr("another key"));
  EXPECT_EQ(fault(expired, expired.key.get()), "3");
  EXPECT_THAT(fault(expired, expired.key.get()), HasSubstr("is used already"));
}

TEST_F(VoterIssuers, OtherIssuersAreNoOtherRoots) {
  for (int node = 2; node <= 4; ++node) {
    admit(node - 1, node);
    promote(node - 1, node);
  }
  const auto marks = authority(4).revoke_node(id(2), certificate(2).get());
  ASSERT_TRUE(marks.ok()) << marks.status();
  EXPECT_THAT(other_roots(own(4), *read_lists(folder(4)), *marks), ::testing::IsEmpty());
  const auto former = make_first_issuer(test::kCluster, id(1));
  test::write_private(own(4) + "/ca.pem", *read_text_file(own(4) + "/ca.pem", kPemBytesMax) +
                                              pem_of(former->certificate.get()));
  EXPECT_EQ(other_roots(own(4), *read_lists(folder(4)), *marks).size(), 1U);
}

}  // namespace
}  // namespace ringroad::control
