// Revocation lists travel from node to node, and no entry is ever lost on the way.
#include "control/tls/list_exchange.h"

#include <gmock/gmock.h>

#include <filesystem>

#include "control/tls/authority_folder.h"
#include "control/tls/renewal.h"
#include "tests/unit/control_tls/two_nodes.h"

namespace ringroad::control::test {
namespace {

class ListTransfer : public ::testing::Test {
 protected:
  using Bytes = ListExchange::Bytes;

  static Bytes bytes_of_size(std::size_t size) {
    Bytes bytes(size);
    for (std::size_t i = 0; i < size; ++i) bytes[i] = std::byte(i % 251);
    return bytes;
  }
  // A second passes. Returns how many messages were sent. The one with the number `lost` is lost.
  int run(int lost = 0) {
    const auto install = [this](std::span<const std::byte> lists) {
      installed_.emplace_back(lists.begin(), lists.end());
      return can_install_;
    };
    now_ = now_ + seconds(1);
    int count = 0;
    for (Bytes message = one_.poll_message(kTwo, now_); !message.empty() && ++count != lost;) {
      EXPECT_LE(message.size(), kRenewalBytesMax);
      message = count % 2 == 1 ? two_.on_message(kOne, message, install)
                               : one_.on_message(kTwo, message, install);
    }
    return count;
  }

  ListExchange one_, two_;
  std::vector<Bytes> installed_;
  bool can_install_ = true;
  Nanos now_;
};

TEST_F(ListTransfer, ArrivesWholeWhicheverMessageIsLost) {
  for (int lost = 1; lost <= 8; ++lost) {
    const Bytes lists = bytes_of_size(3'500 + static_cast<std::size_t>(lost));
    installed_.clear();
    one_.set_lists(lists);
    EXPECT_EQ(run(lost), lost);
    EXPECT_GT(run(), 0);
    EXPECT_EQ(run(), 0) << "it is silent once the peer has them";
    ASSERT_FALSE(installed_.empty());
    EXPECT_THAT(installed_, ::testing::Each(lists));
  }
}

TEST_F(ListTransfer, IsRepeatedAfterAHandshakeInOneRoundTrip) {
  EXPECT_EQ(run(), 0) << "there is no list";
  one_.set_lists(bytes_of_size(5'000));
  two_.set_lists(bytes_of_size(5'000));
  EXPECT_EQ(run(), 2);
  one_.on_handshake(kTwo);
  EXPECT_EQ(run(), 2);
  EXPECT_TRUE(installed_.empty());
}

TEST_F(ListTransfer, NamesAPeerThatDoesNotTakeTheListsAndTriesOn) {
  can_install_ = false;
  one_.set_lists(bytes_of_size(100));
  one_.on_handshake(kTwo);
  for (int i = 0; i < 40; ++i) run();
  EXPECT_TRUE(one_.is_overdue(kTwo));
  can_install_ = true;
  for (int i = 0; i < 60; ++i) run();
  EXPECT_FALSE(one_.is_overdue(kTwo));
}

TEST_F(ListTransfer, CarriesMegabytes) {
  one_.set_lists(bytes_of_size(2 << 20));
  run();
  EXPECT_EQ(installed_.size(), 1U);
}

TEST(RevokeRequest, NamesANodeOrNothing) {
  EXPECT_EQ(read_revoke_request(make_revoke_request(NodeId{64})), NodeId{64});
  EXPECT_EQ(read_revoke_request(make_revoke_request(NodeId{65})), kNoNode);
  EXPECT_EQ(read_revoke_request({}), kNoNode);
}

class ListFiles : public TwoNodes {
 protected:
  static RevocationLists list_by(const Identity& authority, const std::vector<std::string>& serials,
                                 int days = kRevocationDays) {
    RevocationLists lists;
    lists.push_back(*revoke_serials(authority, nullptr, serials, days));
    return decode_lists(encode_lists(lists));
  }
  bool install(const RevocationLists& lists) { return *install_lists(directory_.path(), lists); }
  std::vector<std::string> listed() {
    return serials_in(read_lists(directory_.path())->at(0).get());
  }
  AuthorityFolder open_authority() {
    write_private(directory_ / "ca.key", pem_of(authority_.key.get()));
    return *AuthorityFolder::open(directory_.path());
  }
};

TEST_F(ListFiles, AListCountsOnlyIfTheAuthoritySignedItAndItLosesNoEntry) {
  const Identity namesake = *make_authority(kCluster);
  EXPECT_FALSE(install(list_by(namesake, {"0A"})));
  EXPECT_FALSE(std::filesystem::exists(directory_ / "crl.pem"));
  const RevocationLists first = list_by(authority_, {"0A"});
  EXPECT_TRUE(install(first));
  EXPECT_FALSE(install(first));
  EXPECT_TRUE(install(list_by(authority_, {"0A", "0B"})));
  EXPECT_FALSE(install(first));
  EXPECT_FALSE(install(list_by(authority_, {"0A", "0C", "0D"})));
  EXPECT_THAT(listed(), ::testing::UnorderedElementsAre("0A", "0B"));
  EXPECT_EQ(read_lists(directory_.path())->size(), 1U);
}

TEST_F(ListFiles, ListsAreNumberedAndTheHigherNumberIsTheLaterOne) {
  const RevocationLists first = list_by(authority_, {"0A"});
  const RevocationList second = revoke_serials(authority_, first[0].get(), {}, 1).value();
  EXPECT_GT(number_of_list(first[0].get()), 0U);
  EXPECT_GT(number_of_list(second.get()), number_of_list(first[0].get()));
  EXPECT_TRUE(supersedes(second.get(), first[0].get()));
  EXPECT_FALSE(supersedes(first[0].get(), second.get()));
}

TEST_F(ListFiles, AnyNumberOfListsIsDecoded) {
  RevocationLists lists;
  for (int i = 0; i < 200; ++i) lists.push_back(revoke_serials(authority_, nullptr, {}).value());
  EXPECT_EQ(decode_lists(encode_lists(lists)).size(), 200U);
}

TEST_F(ListFiles, AnAuthorityFromABackupTakesOverEntriesAndRevokesWhatItHasNoRecordOf) {
  const AuthorityFolder authority = open_authority();
  EXPECT_TRUE(absl::IsNotFound(authority.revoke_node(kTwo, nullptr).status()));
  const Identity shown = *issue_certificate(authority_, node_uri(kCluster, kTwo));
  ASSERT_TRUE(authority.revoke_node(kTwo, shown.certificate.get()).ok());
  ASSERT_TRUE(authority.update_list(list_by(authority_, {"0A"})).ok());
  ASSERT_TRUE(authority.update_list(list_by(*make_authority(kCluster), {"0B"})).ok());
  EXPECT_THAT(listed(), ::testing::UnorderedElementsAre("0A", serial_of(shown.certificate.get())));
}

TEST_F(ListFiles, TheAuthoritySignsItsListAgainBeforeItIsOutOfDate) {
  const AuthorityFolder authority = open_authority();
  const auto days_left_after_update = [&](int days) {
    EXPECT_TRUE(authority.revoke({"0A"}, days).ok());
    EXPECT_TRUE(authority.update_list({}).ok());
    const RevocationLists lists = *read_lists(directory_.path());
    return (seconds_until(X509_CRL_get0_nextUpdate(lists.at(0).get())) + 3'600) / 86'400;
  };
  EXPECT_EQ(days_left_after_update(11), 11);
  EXPECT_EQ(days_left_after_update(9), kRevocationDays);
}

TEST_F(ListFiles, TheOutdatedListOfAReplacedAuthorityIsNoProblem) {
  ASSERT_TRUE(install(list_by(authority_, {"0A"}, -1)));
  EXPECT_NE(credentials_of(kOne, authority_)->facts().list_ended, "");
  EXPECT_EQ(credentials_of(kOne, *make_authority(kCluster))->facts().list_ended, "");
}

}  // namespace
}  // namespace ringroad::control::test
