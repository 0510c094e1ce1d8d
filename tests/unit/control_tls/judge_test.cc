// What a certificate is worth: the same for handshakes, for signatures, and for who checks files.
#include "control/tls/judge.h"

#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <functional>

#include "agreement_fixture.h"
#include "control/tls/joining.h"
#include "control/tls/signature.h"
#include "odd_certificate.h"

namespace ringroad::control {
namespace {

using ::testing::HasSubstr;

const Extensions kAuthority = {{NID_basic_constraints, "critical,CA:TRUE"},
                               {NID_key_usage, "critical,keyCertSign,cRLSign"},
                               {NID_subject_key_identifier, "hash"}};

void sign_again(const Identity& made, const Identity& issuer, const EVP_MD* hash = EVP_sha256()) {
  EXPECT_NE(X509_sign(made.certificate.get(), issuer.key.get(), hash), 0);
}

// An authority that `root` has signed, which has to allow that.
Identity between(const Identity& root, const Extensions& extensions = kAuthority,
                 const EVP_MD* hash = EVP_sha256(), const char* name = "between") {
  Identity made = odd(root, extensions);
  X509_NAME_add_entry_by_txt(X509_get_subject_name(made.certificate.get()), "CN", MBSTRING_ASC,
                             reinterpret_cast<const unsigned char*>(name), -1, -1, 0);
  sign_again(made, root, hash);
  return made;
}

class Judgement : public Agreement {
 protected:
  // The files of a node whose certificate is from `issuer`.
  struct Files {
    std::string ca;       // ca.pem
    std::string between;  // in node.pem, behind the certificate
    std::string lists;    // crl.pem; empty: none
  };
  absl::StatusOr<std::shared_ptr<const Credentials>> read_with(NodeId node, const Identity& own,
                                                               const Files& files) {
    write_private(directory_ / "ca.pem", files.ca);
    write_private(directory_ / "node.pem", pem_of(own.certificate.get()) + files.between);
    write_private(directory_ / "node.key", pem_of(own.key.get()));
    std::filesystem::remove(directory_ / "crl.pem");
    if (!files.lists.empty()) write_private(directory_ / "crl.pem", files.lists);
    return Credentials::read(directory_.path(), kCluster, node);
  }
  std::shared_ptr<const Credentials> node_with(NodeId node, const Identity& issuer,
                                               const Files& files) {
    const auto own = issue_certificate(issuer, node_uri(kCluster, node));
    EXPECT_TRUE(own.ok()) << own.status();
    auto read = read_with(node, *own, files);
    EXPECT_TRUE(read.ok()) << read.status();
    return *read;
  }
  std::string list_of(const Identity& authority, const X509* revoked) {
    const auto list = revoke_serials(authority, nullptr, std::vector{serial_of(revoked)});
    EXPECT_TRUE(list.ok()) << list.status();
    return pem_of(list->get());
  }

  // With a number of its own: its lists name others.
  const Identity root_ = odd({}, kAuthority, -kDay, kDay, PrivateKey(EVP_EC_gen("P-256")), 1);
  const std::string root_pem_ = pem_of(root_.certificate.get());
};

// Neither end of a handshake, nobody who gets a signature, and no check of the files.
TEST_F(Judgement, IsTheSameWhoeverAsks) {
  const auto expect = [&](const Identity& issuer, const std::string& lists,
                          const std::string& said) {
    SCOPED_TRACE(said);
    const Files files{.ca = root_pem_, .between = pem_of(issuer.certificate.get()), .lists = lists};
    const auto one = node_with(kOne, issuer, files), two = node_with(kTwo, issuer, files);
    const std::string fault = "node 1's certificate " + said;
    EXPECT_THAT(one->fault(), HasSubstr(fault));
    const auto signature = make_signature(*one, "10 boxes");
    ASSERT_TRUE(signature.ok()) << signature.status();
    for (const Signed what : {Signed::kProgramData, Signed::kBeacon}) {
      const auto signer = check_signature(*two, kCluster, kTwo, "10 boxes", *signature, what);
      EXPECT_THAT(std::string(signer.status().message()), HasSubstr(fault));
    }
    Wire wire(one, node_with(kTwo, root_, {.ca = root_pem_, .between = "", .lists = lists}));
    wire.agree();
    EXPECT_THAT(wire.server.problem(), HasSubstr(fault));
    EXPECT_THAT(wire.client.problem(), HasSubstr("refused: " + fault));
  };
  Extensions for_servers = kAuthority;
  for_servers.emplace_back(NID_ext_key_usage, "serverAuth");
  expect(between(root_, for_servers), "", "is from an authority that may not certify");
  const Identity revoked = between(root_);
  expect(revoked, list_of(root_, revoked.certificate.get()),
         "is from an authority that was revoked");
}

// TLS does not even send these.
TEST_F(Judgement, OfWeakKeysAndHashesComesWithTheFiles) {
  const std::string uri = node_uri(kCluster, kOne), root = pem_of(authority_.certificate.get());
  const auto fault = [&](const Identity& own, const Files& files) {
    return std::string(read_with(kOne, own, files).status().message());
  };
  const Identity old = issue(uri);
  sign_again(old, authority_, EVP_sha1());
  EXPECT_THAT(fault(old, {.ca = root, .between = "", .lists = ""}),
              HasSubstr("node.pem: the certificate was signed with a weak hash"));
  EXPECT_THAT(two_->judge(old.certificate.get(), nullptr, nodes_as_parties(kOne, kTwo), uri).fault,
              HasSubstr("node 1's certificate was signed with a weak hash"));

  const Identity middle = between(root_, kAuthority, EVP_sha1());
  EXPECT_THAT(fault(*issue_certificate(middle, uri),
                    {.ca = root_pem_, .between = pem_of(middle.certificate.get()), .lists = ""}),
              HasSubstr("is from an authority that was signed with a weak hash"));

  const Identity small = odd({}, kAuthority, -kDay, kDay, PrivateKey(EVP_RSA_gen(1'024)));
  EXPECT_THAT(fault(*issue_certificate(small, uri),
                    {.ca = pem_of(small.certificate.get()), .between = "", .lists = ""}),
              HasSubstr("is from an authority that has a weak key"));
}

// No node would send these, so the test writes the signature (signature.h).
TEST_F(Judgement, OfWeakKeysAndHashesComesWithASignatureToo) {
  const Identity signer = odd({}, kAuthority, -kDay, kDay, PrivateKey(EVP_RSA_gen(2'048)));
  const auto two =
      node_with(kTwo, signer, {.ca = pem_of(signer.certificate.get()), .between = "", .lists = ""});
  const auto fault = [&](const Identity& own) {
    const std::vector<std::byte> der = der_of(own.certificate.get(), i2d_X509);
    std::string signature("RRS1\0\0", 6);
    signature += {static_cast<char>(der.size() & 0xff), static_cast<char>(der.size() >> 8)};
    signature.append(reinterpret_cast<const char*>(der.data()), der.size());
    return std::string(
        check_signature(*two, kCluster, kTwo, "10 boxes", signature).status().message());
  };
  const std::string uri = node_uri(kCluster, kOne);
  const Identity own = *issue_certificate(signer, uri);
  EXPECT_THAT(fault(own), HasSubstr("signed something else")) << "the certificate is believed";
  sign_again(own, signer, EVP_md5());
  EXPECT_THAT(fault(own), HasSubstr("node 1's certificate was signed with a weak hash"));
  EXPECT_THAT(fault(odd(signer, usual("URI:" + uri), -kDay, kDay, PrivateKey(EVP_RSA_gen(1'024)))),
              HasSubstr("node 1's certificate has a weak key"));
}

TEST_F(Judgement, RefusesTheKeysThatNoHandshakeTakes) {
  const std::string uri = node_uri(kCluster, kOne);
  const auto make = [&](PrivateKey key) {
    const auto made = certify_key(authority_, key.get(), uri);
    EXPECT_TRUE(made.ok()) << made.status();
    const std::string fault = fault_of(made->get(), uri);
    if (!fault.empty()) return fault;
    Certificate certificate(X509_dup(made->get()));
    Wire wire(*read(kOne, {std::move(certificate), std::move(key)}, authority_), good(kTwo));
    wire.agree();
    return wire.client_secret ? "" : wire.client.problem();
  };
  const auto key_of = [](const char* kind) {
    const std::unique_ptr<EVP_PKEY_CTX, Freed<EVP_PKEY_CTX_free>> maker(
        EVP_PKEY_CTX_new_from_name(nullptr, kind, nullptr));
    EVP_PKEY* key = nullptr;
    EXPECT_TRUE(EVP_PKEY_keygen_init(maker.get()) == 1 && EVP_PKEY_keygen(maker.get(), &key) == 1);
    return PrivateKey(key);
  };
  const std::string other = "TLS does not take here";
  EXPECT_THAT(make(PrivateKey(EVP_EC_gen("P-521"))), HasSubstr(other));
  EXPECT_THAT(make(PrivateKey(EVP_EC_gen("brainpoolP256r1"))), HasSubstr(other));
  EXPECT_THAT(make(key_of("ED448")), HasSubstr(other));
  EXPECT_THAT(make(key_of("RSA-PSS")), HasSubstr(other));
  EXPECT_EQ(make(PrivateKey(EVP_EC_gen("P-384"))), "");
  EXPECT_EQ(make(key_of("ED25519")), "");
  EXPECT_EQ(make(PrivateKey(EVP_RSA_gen(2'048))), "");
}

// Anybody can write a certificate with the number of one that was revoked.
TEST_F(Judgement, CallsAForgedCertificateNotRevoked) {
  const std::string uri = node_uri(kCluster, kTwo);
  const Identity stolen = issue(uri), forged = issue(uri);
  const Files files{.ca = pem_of(authority_.certificate.get()),
                    .between = "",
                    .lists = list_of(authority_, stolen.certificate.get())};
  X509_set_serialNumber(forged.certificate.get(), X509_get_serialNumber(stolen.certificate.get()));
  sign_again(forged, *make_authority(kCluster));
  Wire wire(node_with(kOne, authority_, files), presenting(good(kTwo), forged, authority_));
  wire.agree();
  EXPECT_THAT(wire.client.problem(), HasSubstr("is not from an authority that node 1 believes"));
  EXPECT_FALSE(wire.client.must_end_secrets());
  Wire other(node_with(kOne, authority_, files), presenting(good(kTwo), stolen, authority_));
  other.agree();
  EXPECT_THAT(other.client.problem(), HasSubstr("was revoked"));
}

TEST_F(Judgement, TakesAnIntermediateAsTheAuthority) {
  const Identity middle = between(root_);
  const std::string own = pem_of(middle.certificate.get());
  // Alone in ca.pem, with the list that its own authority keeps; and below the root that is there.
  for (const Files& files :
       {Files{.ca = own, .between = "", .lists = list_of(root_, one_->certificate())},
        Files{.ca = root_pem_, .between = own, .lists = ""}}) {
    const auto one = node_with(kOne, middle, files), two = node_with(kTwo, middle, files);
    EXPECT_EQ(one->fault(), "");
    Wire wire(one, two);
    wire.agree();
    EXPECT_TRUE(wire.client_secret) << wire.client.problem() << wire.server.problem();
    const auto next = issue_certificate(middle, one->uri());
    ASSERT_TRUE(next.ok()) << next.status();
    EXPECT_EQ(one->fault_of_successor(next->certificate.get()), "");
    EXPECT_EQ(one->successor_pem(next->certificate.get()),
              pem_of(next->certificate.get()) + files.between);
  }
  // A node's own certificate among the authorities makes it none.
  const Identity node = issue(node_uri(kCluster, kOne));
  const auto alone =
      read_with(kOne, node, {.ca = pem_of(node.certificate.get()), .between = "", .lists = ""});
  EXPECT_THAT(std::string(alone.status().message()), HasSubstr("no authority's certificate"));
}

TEST_F(Judgement, GoesAsFarUpAsTheAuthoritiesLead) {
  const Identity upper = between(root_, kAuthority, EVP_sha256(), "upper"), lower = between(upper);
  const std::string upper_pem = pem_of(upper.certificate.get());
  const std::string lower_pem = pem_of(lower.certificate.get());
  const auto fault = [&](const std::string& ca, const std::string& lists) {
    return node_with(kOne, lower, {.ca = ca, .between = lower_pem, .lists = lists})->fault();
  };
  const auto revoked = HasSubstr("is from an authority that was revoked");
  const std::string both = lower_pem + upper_pem;
  for (const std::string& ca : {both, both + root_pem_}) {
    EXPECT_EQ(fault(ca, list_of(upper, one_->certificate())), "");
    EXPECT_THAT(fault(ca, list_of(upper, lower.certificate.get())), revoked);
  }
  EXPECT_THAT(fault(both + root_pem_, list_of(root_, upper.certificate.get())), revoked);

  // Without a root, the last authority's signature and dates count all the same.
  const auto not_believed = HasSubstr("is not from an authority that");
  const Identity namesake = between(root_, kAuthority, EVP_sha256(), "upper");
  EXPECT_THAT(fault(pem_of(namesake.certificate.get()), ""), not_believed);
  EXPECT_THAT(fault(pem_of(authority_.certificate.get()), ""), not_believed);
  X509_gmtime_adj(X509_getm_notAfter(upper.certificate.get()), -kDay / 2);
  sign_again(upper, root_);
  EXPECT_THAT(fault(lower_pem + pem_of(upper.certificate.get()), ""),
              HasSubstr("is from an authority that expired"));
}

TEST_F(Judgement, OfAMachineThatJoinsHasTheAuthoritiesAboveAndNoOthers) {
  const Identity upper = between(root_, kAuthority, EVP_sha256(), "upper"), lower = between(upper);
  const std::string own = pem_of(lower.certificate.get()), next = pem_of(upper.certificate.get());
  const std::string foreign = pem_of(authority_.certificate.get());
  write_private(directory_ / "ca.pem", own + root_pem_ + foreign + next);
  write_private(directory_ / "ca.key", pem_of(lower.key.get()));
  const Issuer issuer{.directory = directory_.path(), .cluster = kCluster};
  Joining joining;
  const auto token = joining.invite(issuer, kOne, {});
  ASSERT_TRUE(token.ok()) << token.status();
  const PrivateKey key(EVP_EC_gen("P-256"));
  const auto joined = joining.join(issuer, token->secret, make_request(key.get()), {});
  ASSERT_TRUE(joined.ok()) << joined.status();
  EXPECT_EQ(joined->authority, own);
  EXPECT_EQ(joined->above, next + root_pem_);
  const auto is_taken = [&](const std::string& text) {
    write_private(directory_ / "got.pem", text);
    return lead_up_from(*read_certificates(directory_ / "got.pem"), token->authority);
  };
  EXPECT_TRUE(is_taken(own));
  EXPECT_TRUE(is_taken(own + joined->above));
  EXPECT_FALSE(is_taken(own + joined->above + foreign));
  EXPECT_FALSE(is_taken(joined->above));
}

TEST_F(Judgement, WarnsBeforeTheAuthorityEnds) {
  EXPECT_EQ(one_->facts().authority_ends, "");
  X509* const authority = authority_.certificate.get();
  const auto facts_at = [&](long days_left) {
    X509_gmtime_adj(X509_getm_notBefore(authority), -1'000 * kDay);
    X509_gmtime_adj(X509_getm_notAfter(authority), days_left * kDay);
    sign_again(authority_, authority_);
    return good(kOne)->facts();
  };
  EXPECT_TRUE(facts_at(kCertificateDays + 1).is_fine());
  const CertificateFacts facts = facts_at(kCertificateDays / 2);
  EXPECT_EQ(facts.authority_ends, facts.valid_until) << "it signs nothing for longer";
  EXPECT_FALSE(facts.is_fine());
  EXPECT_THAT(describe(facts, kOne),
              ::testing::ElementsAre(HasSubstr("the authority of its certificate expires on")));
  X509_gmtime_adj(X509_getm_notAfter(authority), -kDay);
  EXPECT_THAT(std::string(issue_certificate(authority_, one_->uri()).status().message()),
              HasSubstr("the authority expired on"));
}

TEST_F(Judgement, RefusesAFileWithADamagedPart) {
  const std::string path = directory_ / "lists.pem";
  const std::string list = list_of(authority_, one_->certificate());
  const auto fault = [&](const std::string& text) {
    write_private(path, text);
    return std::string(read_revocations(path).status().message());
  };
  const std::string damaged = path + ": a revocation list in it is damaged";
  EXPECT_EQ(fault("# from node 1\n" + list + "\n-- the other --\r\n" + list), "");
  EXPECT_THAT(fault("nothing"), HasSubstr("no revocation list in PEM"));
  for (const std::size_t size : {10ul, 30ul, 100ul, list.size() - 30, list.size() - 3}) {
    EXPECT_THAT(fault(list + list.substr(0, size)), HasSubstr(damaged)) << size;
  }
  for (const std::size_t at : {2ul, 12ul, 100ul, list.size() - 20}) {
    std::string changed = list;
    changed[at] = '*';
    EXPECT_THAT(fault(list + changed), HasSubstr(damaged)) << at;
    EXPECT_THAT(fault(changed + list), HasSubstr(damaged)) << at;
  }
}

TEST_F(Judgement, RefusesCertificatesWithADamagedPartButNotWithAnEditorsMarks) {
  const Identity own = issue(node_uri(kCluster, kOne));
  const std::string ca = pem_of(authority_.certificate.get()), mark = "\xef\xbb\xbf";
  const auto fault = [&](const std::string& authorities, const std::string& behind) {
    const Files files{.ca = authorities, .between = behind, .lists = ""};
    return std::string(read_with(kOne, own, files).status().message());
  };
  for (const std::string& part : {root_pem_.substr(0, 100), root_pem_.substr(1)}) {
    EXPECT_THAT(fault(ca + part, ""), HasSubstr("ca.pem: a certificate in it is damaged"));
    EXPECT_THAT(fault(ca, part), HasSubstr("node.pem: a certificate in it is damaged"));
  }
  std::string with_tabs = ca;
  with_tabs.insert(with_tabs.size() - 1, "\t").insert(with_tabs.find('\n'), " \t\r");
  for (const std::string& text : {mark + ca + root_pem_, mark + root_pem_ + mark + ca,
                                  root_pem_ + with_tabs, ca + "#\n" + mark + root_pem_}) {
    ASSERT_EQ(fault(text, ""), "");
    EXPECT_EQ(read_certificates(directory_ / "ca.pem")->size(), 2u);
  }
}

// Root counts as a member of every group, so another user reads.
TEST_F(Judgement, RefusesAKeyThatAForeignGroupCanRead) {
  constexpr uid_t kUser = 65'534;
  constexpr gid_t kForeignGroup = 54'321;
  const std::string key = directory_ / "node.key";
  if (::chown(key.c_str(), kUser, kForeignGroup) != 0) GTEST_SKIP() << "it takes root";
  ASSERT_EQ(::chmod(directory_.path().c_str(), 0711), 0);
  const auto fault = [&](mode_t mode) {
    EXPECT_EQ(::chmod(key.c_str(), mode), 0);
    EXPECT_EQ(::seteuid(kUser), 0);
    std::string said(read_private_key(key).status().message());
    EXPECT_EQ(::seteuid(0), 0);
    return said;
  };
  EXPECT_EQ(fault(0600), "");
  EXPECT_THAT(fault(0640), HasSubstr("others can read this key"));
  ASSERT_EQ(::chown(key.c_str(), kUser, ::getegid()), 0);
  EXPECT_EQ(fault(0640), "");
}

TEST_F(Judgement, LetsTheNodesGroupReadItsKey) {
  const std::string key = directory_ / "node.key";
  const auto can_read = [&](mode_t mode) {
    EXPECT_EQ(::chmod(key.c_str(), mode), 0);
    return read_private_key(key).ok();
  };
  for (const mode_t mode : {0400u, 0600u, 0440u, 0640u}) EXPECT_TRUE(can_read(mode)) << mode;
  for (const mode_t mode : {0604u, 0644u, 0660u, 0444u}) EXPECT_FALSE(can_read(mode)) << mode;
}

}  // namespace
}  // namespace ringroad::control
