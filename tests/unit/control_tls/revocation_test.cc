// A link loses its secrets when the certificate of its peer is revoked. Files near the end of their
// time are reported.
#include <gmock/gmock.h>

#include <filesystem>
#include <vector>

#include "agreement_fixture.h"
#include "control/tls/peer_certificates.h"

namespace ringroad::control {
namespace {

using ::testing::HasSubstr;

class Revocation : public Agreement {
 protected:
  // The credentials of node 1 with `serials` in its revocation list.
  std::shared_ptr<const Credentials> with_revoked(const Identity& own,
                                                  const std::vector<std::string>& serials,
                                                  int days = kRevocationDays) {
    const auto list = revoke_serials(authority_, nullptr, serials, days);
    EXPECT_TRUE(list.ok()) << list.status();
    write_private(directory_ / "crl.pem", pem_of(list->get()));
    const auto made = read(kOne, own, authority_);
    EXPECT_TRUE(made.ok()) << made.status();
    std::filesystem::remove(directory_ / "crl.pem");
    return *made;
  }

  const std::string uri_of_one_ = node_uri(kCluster, kOne), uri_of_two_ = node_uri(kCluster, kTwo);
};

TEST_F(Revocation, EndsTheSecretsThatWereAgreedOnWithThatCertificate) {
  const Identity own = issue(uri_of_one_), theirs = issue(uri_of_two_);
  const auto before = *read(kOne, own, authority_);
  Wire wire(before, *read(kTwo, theirs, authority_));
  wire.agree();
  ASSERT_TRUE(wire.client_secret);

  wire.client.set_credentials(with_revoked(own, {serial_of(issue(uri_of_two_).certificate.get())}));
  wire.client.renew_soon(wire.now);
  EXPECT_FALSE(wire.client.must_end_secrets()) << "it was another certificate";

  const std::string serial = serial_of(theirs.certificate.get());
  wire.client.set_credentials(with_revoked(own, {serial}));
  wire.client.renew_soon(wire.now);
  EXPECT_TRUE(wire.client.must_end_secrets());
  EXPECT_THAT(wire.client.problem(), HasSubstr("node 2's certificate was revoked"));
  wire.client.on_secrets_ended();
  wire.client_secret.reset();
  wire.run(seconds(10));
  EXPECT_FALSE(wire.client_secret) << "it gets no other";
  EXPECT_THAT(wire.server.problem(), HasSubstr("refused: node 2's certificate was revoked"));

  wire.server.set_credentials(good(kTwo));
  wire.agree(seconds(10));
  EXPECT_TRUE(wire.client_secret) << "a new certificate is believed";
  EXPECT_FALSE(wire.client.must_end_secrets());
}

TEST_F(Revocation, EndsTheSecretsOfAPeerWhoseAuthorityWasDropped) {
  const Identity own = issue(uri_of_one_), other = make_authority(kCluster).value();
  Wire wire(*read(kOne, own, authority_), good(kTwo));
  wire.agree();
  wire.client.set_credentials(*read(kOne, own, other));
  wire.client.renew_soon(wire.now);
  EXPECT_FALSE(wire.client.must_end_secrets()) << "this ca.pem refuses the node itself";
  wire.client.set_credentials(*read(kOne, issue_certificate(other, uri_of_one_).value(), other));
  wire.client.renew_soon(wire.now);
  EXPECT_TRUE(wire.client.must_end_secrets());
}

// The next control process reads it from a file, so the revoked node need not answer.
TEST_F(Revocation, EndsTheSecretsOfAnEarlierControlProcessWhosePeerIsRecalled) {
  const Identity own = issue(uri_of_one_), theirs = issue(uri_of_two_);
  Wire wire(*read(kOne, own, authority_), *read(kTwo, theirs, authority_));
  wire.agree();
  const std::string path = directory_ / "node-1-peers.pem";
  ASSERT_TRUE(write_peer_certificates(path, {{kTwo, pem_of(wire.client.peer())}}).ok());
  EXPECT_TRUE(read_peer_certificates(path, "other").empty()) << "it is another cluster's";

  const auto next_process = [&](const Identity& revoked) {
    auto known = read_peer_certificates(path, kCluster);
    KeyAgreement next({kCluster, kOne, kTwo}, seconds(600), Prng{1});
    next.recall_peer(std::move(known[kTwo]));
    next.set_credentials(with_revoked(own, {serial_of(revoked.certificate.get())}));
    next.renew_soon(wire.now);
    return next;
  };
  EXPECT_FALSE(next_process(issue(uri_of_two_)).must_end_secrets());
  KeyAgreement next = next_process(theirs);
  EXPECT_TRUE(next.must_end_secrets());
  next.want(wire.now);
  (void)next.poll_frame(wire.now + seconds(6));
  EXPECT_THAT(next.problem(), HasSubstr("was revoked")) << "it did not answer either";
}

TEST_F(Revocation, KnowsAPeerByWhatLeadsToItsAuthorityToo) {
  const Identity theirs = issue(uri_of_two_);
  PeerCertificate peer{.own = *certify_key(authority_, theirs.key.get(), uri_of_two_),
                       .others = CertificateStack(sk_X509_new_null())};
  ASSERT_GT(sk_X509_push(peer.others.get(), X509_dup(authority_.certificate.get())), 0);
  const std::string path = directory_ / "node-1-peers.pem";
  ASSERT_TRUE(write_peer_certificates(path, {{kTwo, pem_of(peer)}}).ok());
  const auto known = read_peer_certificates(path, kCluster);
  ASSERT_TRUE(known.size() == 1 && known.contains(kTwo));
  const PeerCertificate& found = known.at(kTwo);
  EXPECT_EQ(hash_of(found.own.get()), hash_of(peer.own.get()));
  ASSERT_EQ(sk_X509_num(found.others.get()), 1);
  EXPECT_EQ(hash_of(sk_X509_value(found.others.get(), 0)), hash_of(authority_.certificate.get()));
}

// Nobody knows any more which certificate the link's secrets were agreed on with.
TEST_F(Revocation, EndsTheSecretsOfAnEarlierControlProcess) {
  const Identity own = issue(uri_of_one_), theirs = issue(uri_of_two_);
  const auto server = *read(kTwo, theirs, authority_);
  Wire wire(with_revoked(own, {serial_of(theirs.certificate.get())}), server);
  wire.client.renew_soon(wire.now);
  EXPECT_FALSE(wire.client.must_end_secrets());
  wire.run(seconds(4));
  EXPECT_TRUE(wire.client.must_end_secrets());
  EXPECT_FALSE(wire.client_secret);
}

TEST_F(Revocation, OfAnEarlierCertificateEndsNoSecretAgreedOnWithItsSuccessor) {
  const Identity own = issue(uri_of_one_), stolen = issue(uri_of_two_);
  const auto thief = *read(kTwo, stolen, authority_);
  Wire wire(with_revoked(own, {serial_of(stolen.certificate.get())}), good(kTwo));
  wire.agree();
  ASSERT_TRUE(wire.client_secret);
  wire.server.set_credentials(thief);
  wire.agree(seconds(4));
  EXPECT_THAT(wire.client.problem(), HasSubstr("was revoked"));
  EXPECT_FALSE(wire.client.must_end_secrets());
}

TEST_F(Revocation, CountsAlsoWhenTheListIsPastItsDate) {
  const Identity own = issue(uri_of_one_), theirs = issue(uri_of_two_);
  Wire wire(with_revoked(own, {serial_of(theirs.certificate.get())}, -1),
            *read(kTwo, theirs, authority_));
  wire.agree();
  EXPECT_THAT(wire.client.problem(), HasSubstr("was revoked"));
}

TEST_F(Revocation, OfAListPastItsDateIsToldAndOfAnotherNot) {
  const Identity own = issue(uri_of_one_);
  EXPECT_TRUE(with_revoked(own, {})->facts().is_fine());
  const CertificateFacts facts = with_revoked(own, {}, -1)->facts();
  EXPECT_FALSE(facts.expires_soon);
  EXPECT_THAT(facts.list_ended, HasSubstr(" UTC"));
}

TEST_F(Agreement, TellsWhenTheLastQuarterOfACertificateBegins) {
  const auto facts_after = [&](int days) {
    return (*read(kOne, issue(node_uri(kCluster, kOne), days), authority_))->facts();
  };
  EXPECT_TRUE(facts_after(kCertificateDays).is_fine());
  EXPECT_GT(facts_after(kCertificateDays).expiry, facts_after(1).expiry);
  const CertificateFacts soon = facts_after(0);  // it is valid since an hour ago
  EXPECT_TRUE(soon.is_old && soon.expires_soon && !soon.is_expired);
  EXPECT_TRUE(facts_after(-1).is_expired);
}

TEST_F(Agreement, BearsClocksThatDifferByLessThanFiveMinutes) {
  const auto problem_with = [&](long from, long until) {
    const Identity theirs = issue(node_uri(kCluster, kTwo));
    X509* const certificate = theirs.certificate.get();
    X509_gmtime_adj(X509_getm_notBefore(certificate), from);
    X509_gmtime_adj(X509_getm_notAfter(certificate), until);
    EXPECT_NE(X509_sign(certificate, authority_.key.get(), EVP_sha256()), 0);
    Wire wire(good(kOne), *read(kTwo, theirs, authority_));
    wire.agree();
    return wire.client.problem();
  };
  EXPECT_EQ(problem_with(-3'600, -240), "");
  EXPECT_THAT(problem_with(-3'600, -360), HasSubstr("expired on"));
  EXPECT_EQ(problem_with(240, 3'600), "");
  EXPECT_THAT(problem_with(360, 3'600), HasSubstr("is valid only from"));
}

TEST_F(Revocation, ListsKeepTheirEarlierEntries) {
  const std::string first = serial_of(issue(uri_of_one_).certificate.get());
  const std::string second = serial_of(issue(uri_of_two_).certificate.get());
  const auto list = revoke_serials(authority_, nullptr, std::vector{first});
  ASSERT_TRUE(list.ok()) << list.status();
  const auto longer = revoke_serials(authority_, list->get(), std::vector{second, first});
  ASSERT_TRUE(longer.ok()) << longer.status();
  EXPECT_EQ(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(longer->get())), 2);
  EXPECT_FALSE(revoke_serials(authority_, nullptr, std::vector<std::string>{"12x"}).ok());
}

}  // namespace
}  // namespace ringroad::control
