// The folder of a cluster's authority after it has signed and revoked.
#include "control/tls/authority_folder.h"

#include <gmock/gmock.h>
#include <sys/stat.h>

#include "control/tls/credentials.h"
#include "dataplane/system/file.h"
#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class Folder : public ::testing::Test {
 protected:
  AuthorityFolder open() {
    auto opened = AuthorityFolder::open_or_make(path_, "demo");
    RR_CHECK(opened.ok());
    return *std::move(opened);
  }
  Identity issue(NodeId node, int days = kCertificateDays) {
    auto made = open().issue(node_uri("demo", node), days);
    RR_CHECK(made.ok());
    return *std::move(made);
  }
  int revoked_count() {
    const auto lists = read_revocations(path_ + "/crl.pem");
    EXPECT_TRUE(lists.ok()) << lists.status();
    return sk_X509_REVOKED_num(X509_CRL_get_REVOKED(lists->front().get()));
  }

  TemporaryDirectory directory_;
  const std::string path_ = directory_ / "made/ca";
};

TEST_F(Folder, KnowsWhatANodeWasGivenThatIsStillValid) {
  const std::string first = serial_of(issue(NodeId{1}).certificate.get());
  const std::string second = serial_of(issue(NodeId{1}).certificate.get());
  issue(NodeId{1}, -2);
  issue(NodeId{11});
  EXPECT_THAT(*open().numbers_of(NodeId{1}), ElementsAre(first, second));
  EXPECT_THAT(*open().numbers_of(NodeId{2}), IsEmpty());
}

TEST_F(Folder, KnowsTheClusterItSignsFor) {
  EXPECT_EQ(open().cluster(), "");
  issue(NodeId{1});
  EXPECT_EQ(open().cluster(), "demo");
}

TEST_F(Folder, RevokesMoreAndMore) {
  const AuthorityFolder folder = open();
  for (const std::uint16_t node : std::initializer_list<std::uint16_t>{1, 2}) {
    const auto number = folder.number_of(issue(NodeId{node}).certificate.get());
    ASSERT_TRUE(number.ok()) << number.status();
    ASSERT_TRUE(folder.revoke({*number}, 30).ok());
    EXPECT_EQ(revoked_count(), node);
  }
  ASSERT_TRUE(folder.revoke({}, 30).ok());
  EXPECT_EQ(revoked_count(), 2);
}

TEST_F(Folder, KnowsNoCertificateOfAnAuthorityWithItsName) {
  const auto other = make_authority("demo");
  ASSERT_TRUE(other.ok());
  const auto foreign = issue_certificate(*other, node_uri("demo", NodeId{1}));
  ASSERT_TRUE(foreign.ok());
  EXPECT_FALSE(open().number_of(foreign->certificate.get()).ok());
}

TEST_F(Folder, NamesTheOtherRootsThatANodeTrusts) {
  const Identity own = issue(NodeId{1});
  const auto numbers = open().revoke_node(NodeId{1}, own.certificate.get());
  const auto lists = read_lists(path_);
  ASSERT_TRUE(numbers.ok() && lists.ok());
  const auto roots_with = [&](const std::string& trusted) {
    EXPECT_TRUE(replace_files({{directory_ / "ca.pem", trusted, 0644}}).ok());
    return other_roots(directory_.path(), *lists, *numbers).size();
  };
  const std::string root = open().authority_pem();
  EXPECT_EQ(roots_with(root + root), 0U);
  std::string others;
  for (std::size_t count = 1; count <= 3; ++count) {
    others += pem_of(make_authority("demo")->certificate.get());
    EXPECT_EQ(roots_with(others + root), count);
    EXPECT_EQ(roots_with(root + others), count);
  }
  EXPECT_EQ(roots_with(others), 0U) << "a node of another cluster";
}

TEST_F(Folder, GivesAFixForACertificateOfTheFormerAuthority) {
  issue(NodeId{1});
  const auto former = issue_certificate(*make_authority("demo"), node_uri("demo", NodeId{1}));
  EXPECT_THAT(open().revoke_node(NodeId{1}, former->certificate.get()).status().message(),
              HasSubstr("; fix: finish replacing the CA"));
}

TEST_F(Folder, IsNotOpenedWithAKeyThatOthersCanRead) {
  (void)open();
  ASSERT_EQ(::chmod((path_ + "/ca.key").c_str(), 0644), 0);
  EXPECT_THAT(std::string(AuthorityFolder::open(path_).status().message()),
              HasSubstr("fix: chmod 600"));
}

}  // namespace
}  // namespace ringroad::control
