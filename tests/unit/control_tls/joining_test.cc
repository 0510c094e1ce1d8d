// A new machine gets one certificate for the secret that somebody carried there, and none without.
#include "control/tls/joining.h"

#include <gmock/gmock.h>

#include "control/core/summary.h"
#include "tests/temporary_directory.h"
#include "tests/unit/control_tls/identity_files.h"

namespace ringroad::control {
namespace {

using test::write_private;
using ::testing::ElementsAre;
using ::testing::FieldsAre;
using ::testing::HasSubstr;

constexpr Nanos kNow = seconds(100);

class JoiningTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const auto authority = make_authority("demo");
    ASSERT_TRUE(authority.ok()) << authority.status();
    hash_ = hex_hash(authority->certificate.get());
    write_private(directory_ / "ca.pem", pem_of(authority->certificate.get()));
    write_private(directory_ / "ca.key", pem_of(authority->key.get()));
    auto key = make_key("node 4");
    ASSERT_TRUE(key.ok()) << key.status();
    key_ = *std::move(key);
    request_ = make_request(key_.get());
  }
  std::string invite(NodeId node) {
    const auto invitation = joining_.invite(issuer_, node, kNow);
    EXPECT_TRUE(invitation.ok()) << invitation.status();
    EXPECT_EQ(invitation->authority, hash_);
    return invitation->secret;
  }
  std::string fault(const std::string& secret, const std::string& request, Nanos now = kNow) {
    const auto joined = joining_.join(issuer_, secret, request, now);
    return joined.ok() ? "" : std::string(joined.status().message());
  }

  TemporaryDirectory directory_;
  Issuer issuer_{.directory = directory_.path(), .cluster = "Demo"};
  std::string hash_, request_;
  PrivateKey key_;
  Joining joining_;
};

TEST_F(JoiningTest, SignsTheKeyOfWhoeverHasTheSecret) {
  const std::string secret = invite(NodeId{4});
  const auto joined = joining_.join(issuer_, secret, request_, kNow);
  ASSERT_TRUE(joined.ok()) << joined.status();
  write_private(directory_ / "node.pem", joined->certificate);
  const auto certificates = read_certificates(directory_ / "node.pem");
  ASSERT_TRUE(certificates.ok()) << certificates.status();
  X509* const made = certificates->front().get();
  EXPECT_EQ(fault_of(made, "spiffe://demo/node/4"), "");
  EXPECT_EQ(X509_check_private_key(made, key_.get()), 1);
  const auto authority = read_certificates(directory_ / "ca.pem");
  ASSERT_TRUE(authority.ok()) << authority.status();
  EXPECT_EQ(X509_verify(made, X509_get0_pubkey(authority->front().get())), 1);
  EXPECT_EQ(joined->authority, pem_of(authority->front().get()));
}

TEST_F(JoiningTest, TakesASecretOnceWithinAnHourInOneProcess) {
  const std::string used = invite(NodeId{4});
  EXPECT_THAT(fault(used, "no request"), HasSubstr("no signing request"));
  EXPECT_EQ(fault(used, request_), "") << "a wrong request did not use it up";
  EXPECT_THAT(fault(used, request_), HasSubstr("this token is used"));
  const std::string first = invite(NodeId{4}), second = invite(NodeId{4}),
                    other = invite(NodeId{5});
  EXPECT_THAT(fault(first, request_), HasSubstr("is unknown")) << "another took its place";
  EXPECT_EQ(fault(second, request_, kNow + kInvitationLasts - seconds(1)), "");
  EXPECT_THAT(fault(other, request_, kNow + kInvitationLasts), HasSubstr("older than an hour"));
  EXPECT_THAT(fault("", request_), HasSubstr("is unknown"));
  const std::string before = invite(NodeId{6});
  joining_ = Joining();
  EXPECT_THAT(fault(before, request_), HasSubstr("from before a restart"));
}

TEST_F(JoiningTest, GivesEachNewMemberAFreeIdAndLetsOnlyItsKeyRepeat) {
  const auto token = [&] { return joining_.invite_member(issuer_, 0b1, kNow)->secret; };
  const auto id_of = [&](const std::string& secret, const std::string& request) {
    const auto joined = joining_.join(issuer_, secret, request, kNow, true);
    return joined.ok() ? joined->node.value : 0;
  };
  issuer_.taken = 0b10;  // node 1 founded the cluster, and is gone
  const std::string first = token(), second = token(), other = make_request(make_key("")->get());
  EXPECT_FALSE(joining_.member_of(first, request_, kNow).ok());
  EXPECT_THAT(fault(first, request_), HasSubstr("is for ringroad join"));
  EXPECT_EQ(id_of(first, request_), 3);
  EXPECT_EQ(id_of(first, request_), 3);
  EXPECT_EQ(id_of(token(), request_), 3);
  EXPECT_EQ(id_of(first, other), 0);
  EXPECT_EQ(id_of(second, other), 4);
  EXPECT_EQ(joining_.member_of(first, request_, kNow).value_or(kNoNode), NodeId{3});
  EXPECT_FALSE(joining_.member_of(first, other, kNow).ok());
  EXPECT_THAT(joining_.member_of(first, request_, kNow + kInvitationLasts).status().ToString(),
              HasSubstr("has expired"));
  joining_ = Joining();
  EXPECT_EQ(id_of(token(), other), 5) << "3 and 4 have certificates";
}

TEST_F(JoiningTest, ARevokedIdServesANewMachineButNotTheOldOne) {
  issuer_.taken = ~std::uint64_t{0b1000};
  const auto token = [&] { return joining_.invite_member(issuer_, 0b1, kNow)->secret; };
  const std::string first = token();
  ASSERT_TRUE(joining_.join(issuer_, first, request_, kNow, true).ok());
  const auto authority = AuthorityFolder::open(issuer_.directory);
  ASSERT_TRUE(authority->revoke_node(NodeId{4}, nullptr).ok());
  EXPECT_FALSE(joining_.join(issuer_, first, request_, kNow, true).ok());
  EXPECT_FALSE(joining_.join(issuer_, token(), request_, kNow, true).ok());

  joining_ = Joining();
  const auto next = joining_.join(issuer_, token(), make_request(make_key("")->get()), kNow, true);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ(next->node, NodeId{4});
  EXPECT_THAT(next->revocations, HasSubstr("X509 CRL"));
  EXPECT_FALSE(*authority->has_revoked(NodeId{4})) << "or its certificate would not be renewed";
  EXPECT_EQ(authority->revoke_node(NodeId{4}, nullptr)->size(), 2U);
  EXPECT_TRUE(*authority->has_revoked(NodeId{4}));
}

TEST_F(JoiningTest, ASecretForACertificateAddsNoMember) {
  const std::string secret = invite(NodeId{4});
  EXPECT_FALSE(joining_.join(issuer_, secret, request_, kNow, true).ok());
  EXPECT_EQ(fault(secret, request_), "");
  EXPECT_FALSE(joining_.member_of(secret, request_, kNow).ok());
}

TEST_F(JoiningTest, ListsTokensUntilTheyAreUsedExpiredOrWithdrawn) {
  const auto for_node = *joining_.invite(issuer_, NodeId{4}, kNow);
  const auto member = *joining_.invite_member(issuer_, 0b1, kNow);
  const auto withdrawn = *joining_.invite_member(issuer_, 0b1, kNow);
  EXPECT_THAT(withdrawn.id, ::testing::MatchesRegex("[0-9a-f]{8}"));
  EXPECT_THAT(withdrawn.secret, ::testing::Not(HasSubstr(withdrawn.id)));
  EXPECT_TRUE(joining_.withdraw(withdrawn.id));
  EXPECT_FALSE(joining_.withdraw(withdrawn.id));
  EXPECT_THAT(fault(withdrawn.secret, request_), HasSubstr("was withdrawn"));

  const NodeId node = joining_.join(issuer_, member.secret, request_, kNow, true)->node;
  const Nanos ends = kNow + kInvitationLasts;
  EXPECT_THAT(joining_.unused(kNow), ElementsAre(FieldsAre(for_node.id, ends, NodeId{4}),
                                                 FieldsAre(member.id, ends, kNoNode)));
  EXPECT_TRUE(joining_.unused(ends).empty());
  joining_.spend(node);
  EXPECT_EQ(fault(for_node.secret, request_), "");
  EXPECT_TRUE(joining_.unused(kNow).empty());
  EXPECT_FALSE(joining_.withdraw(member.id));
  EXPECT_FALSE(joining_.member_of(member.secret, request_, kNow).ok());
  EXPECT_TRUE(joining_.member_of(member.secret, request_, kNow, true).ok());
  EXPECT_FALSE(
      joining_.member_of(member.secret, make_request(make_key("")->get()), kNow, true).ok());
}

TEST_F(JoiningTest, ANewTokenNeverPushesOutAnUnusedOne) {
  const std::string oldest = invite(NodeId{4});
  for (int i = 1; i < 256; ++i) ASSERT_TRUE(joining_.invite_member(issuer_, 0b1, kNow).ok());
  EXPECT_THAT(joining_.invite_member(issuer_, 0b1, kNow).status().ToString(),
              HasSubstr("limit of 256 unused tokens"));
  ASSERT_TRUE(joining_.withdraw(joining_.unused(kNow).back().id));
  EXPECT_TRUE(joining_.invite_member(issuer_, 0b1, kNow).ok());
  EXPECT_EQ(fault(oldest, request_), "");
}

TEST_F(JoiningTest, AMachineMayChooseAnIdThatWasNeverInUse) {
  const auto token = [&] { return joining_.invite_member(issuer_, 0b1, kNow)->secret; };
  const auto join_as = [&](std::uint16_t id, const std::string& secret) {
    issuer_.wanted = NodeId{id};
    return joining_.join(issuer_, secret, request_, kNow, true);
  };
  issuer_.taken = 0b10;
  const std::string first = token();
  EXPECT_TRUE(absl::IsAlreadyExists(join_as(1, first).status())) << "a first member";
  EXPECT_TRUE(absl::IsAlreadyExists(join_as(2, first).status())) << "a member";
  EXPECT_EQ(join_as(9, first)->node, NodeId{9});
  EXPECT_EQ(join_as(9, token())->node, NodeId{9}) << "the same machine tries again";
  EXPECT_FALSE(join_as(8, first).ok()) << "a token is for one id";
  EXPECT_EQ(join_as(8, token())->node, NodeId{8});
  joining_ = Joining();
  EXPECT_TRUE(absl::IsAlreadyExists(join_as(9, token()).status())) << "it has a certificate";

  issuer_.taken = ~node_bit(NodeId{9});
  issuer_.reuses_ids = false;
  EXPECT_FALSE(join_as(0, token()).ok());
  issuer_.reuses_ids = true;
  EXPECT_EQ(join_as(0, token())->node, NodeId{9});
}

TEST_F(JoiningTest, NamesTheKeyOfTheConfigurationWhereNobodySigns) {
  const auto invitation = joining_.invite({.directory = "", .cluster = "demo"}, NodeId{4}, kNow);
  EXPECT_THAT(std::string(invitation.status().message()), HasSubstr("/security/tls/issuer"));
}

}  // namespace
}  // namespace ringroad::control
