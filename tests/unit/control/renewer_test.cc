// The node with the authority's folder renews its own certificate, in its files.
#include "control/tls/certificate_renewer.h"

#include <gtest/gtest.h>

#include "control/tls/authority_folder.h"
#include "dataplane/system/file.h"
#include "quiet_listener.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

constexpr NodeId kSelf{1};

class RenewerTest : public ::testing::Test {
 protected:
  RenewerTest() {
    config_.cluster_name = "demo";
    config_.local_node.node_id = kSelf;
    config_.security.tls_directory = directory_ / "node-1";
    config_.security.tls_issuer = directory_ / "ca";
    renewer_.set_config(config_);
  }

  // After a certificate of so many days was put in place.
  std::shared_ptr<const Credentials> with_days(int days) {
    const auto authority = AuthorityFolder::open_or_make(directory_ / "ca", "demo");
    RR_CHECK(authority.ok());
    const auto made = authority->issue(node_uri("demo", kSelf), days);
    RR_CHECK(made.ok());
    const std::string& place = config_.security.tls_directory;
    RR_CHECK(replace_identity(place, pem_of(made->certificate.get()), made->key.get()).ok());
    RR_CHECK(replace_files({{place + "/ca.pem", authority->authority_pem(), 0644}}).ok());
    return read();
  }
  std::shared_ptr<const Credentials> read() {
    const auto credentials = Credentials::read(config_.security.tls_directory, "demo", kSelf);
    RR_CHECK(credentials.ok());
    return *credentials;
  }
  bool tick(const Credentials& credentials, Nanos now) {
    renewer_.look(credentials);
    return renewer_.tick(credentials, NodeTable(kSelf, {}, now), now);
  }

  TemporaryDirectory directory_;
  NodeConfig config_;
  asio::io_context loop_;
  QuietListener listener_;
  DataplaneChannel channel_{loop_, {.socket = directory_ / "none", .node = kSelf}, listener_};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  CertificateRenewer renewer_{channel_, log_};
};

TEST_F(RenewerTest, ReplacesAnOldCertificateAndNoYoungOne) {
  EXPECT_FALSE(tick(*with_days(kCertificateDays), seconds(100)));
  const auto old = with_days(0);
  ASSERT_TRUE(old->facts().is_old);
  EXPECT_TRUE(tick(*old, seconds(200)));
  EXPECT_TRUE(read()->facts().is_fine());
  EXPECT_GT(read()->facts().expiry, old->facts().expiry);
}

TEST_F(RenewerTest, KeepsACertificateWhenTheNextWouldNotBeBelieved) {
  const auto old = with_days(0);
  std::filesystem::remove_all(directory_ / "ca");
  ASSERT_TRUE(AuthorityFolder::open_or_make(directory_ / "ca", "demo").ok());  // another one
  EXPECT_FALSE(tick(*old, seconds(200)));
  EXPECT_EQ(read()->hash(), old->hash());
}

}  // namespace
}  // namespace ringroad::control
