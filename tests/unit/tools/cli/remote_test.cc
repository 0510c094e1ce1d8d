// The CLI asks a node on another machine: a real listener on a loopback port of the test's own.
#include <gmock/gmock.h>

#include "tests/unit/control/remote_fixture.h"
#include "tools/ringroad/commands/people.h"
#include "tools/ringroad/exit_code.h"
#include "tools/ringroad/rpc/remote_transport.h"
#include "tools/ringroad/rpc/rpc_connection.h"

namespace ringroad::cli {
namespace {

using control::person_uri;
using control::test::kCluster;
using nlohmann::json;
using ::testing::HasSubstr;

std::string parsed(const std::string& text) {
  const auto address = parse_remote(text);
  return address ? address->host + " " + address->port : "none";
}

TEST(RemoteAddress, IsAHostAndAPort) {
  EXPECT_EQ(parsed("node1.example:9443"), "node1.example 9443");
  EXPECT_EQ(parsed("10.0.0.1:9443"), "10.0.0.1 9443");
  EXPECT_EQ(parsed("[fe80::1]:9443"), "fe80::1 9443");
  for (const char* other : {"", "3", "/run/x.sock", "./a:1", "host", "host:", ":9443", "host:http",
                            "host:123456", "[]:9443"}) {
    EXPECT_EQ(parsed(other), "none") << other;
  }
}

TEST(Person, HasANameThatFilesAndCertificatesTake) {
  const auto fault = [](const std::map<std::string, std::vector<std::string>>& typed) {
    const auto person = person_of(Given{.values = typed});
    return person.ok() ? "" : std::string(person.status().message());
  };
  const auto anna = person_of(Given{.values = {{"--viewer", {"anna"}}}});
  ASSERT_TRUE(anna.ok() && anna->has_value());
  EXPECT_EQ((*anna)->uri_in("Demo"), "spiffe://demo/viewer/anna");
  EXPECT_EQ((*anna)->place_in("made"), "made/viewer-anna");
  EXPECT_EQ(fault({{"--nodes", {"1-3"}}}), "");
  for (const char* name : {"", "Anna", "../anna", "a/b", "ca", "node", "-a", "a b"}) {
    EXPECT_THAT(fault({{"--operator", {name}}}), HasSubstr("is no name for a person")) << name;
  }
  EXPECT_THAT(fault({{"--operator", {"anna"}}, {"--nodes", {"1"}}}), HasSubstr("one by one"));
}

class RemoteClient : public control::test::RemoteTest {
 protected:
  std::string address() const { return listener_->address(); }
  absl::StatusOr<json> ask(const std::string& where, const std::string& folder,
                           const json& params = json::object()) {
    auto transport = connect_remote(where, folder, 10, interrupts_);
    if (!transport.ok()) return transport.status();
    RpcConnection client(where, *std::move(transport), interrupts_);
    EXPECT_FALSE(client.has_hung_up());
    return client.call("config.check", params, 10);
  }

  Interrupts interrupts_;
};

TEST_F(RemoteClient, AsksAsThePersonThatTheFolderNames) {
  start();
  write("anna", "anna", person_uri(kCluster, "operator", "anna"), authority_, authority_);
  // More than a TLS record holds.
  const json long_question = {{"document", {{"text", std::string(100'000, 'x')}}}};
  const auto answer = ask(address(), directory_ / "anna", long_question);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ((*answer)["role"], "operator");
}

TEST_F(RemoteClient, SaysWhatIsWrongAndHowToMendIt) {
  start();
  const auto fault = [](const absl::StatusOr<json>& answer) {
    return answer.ok() ? "no fault" : std::string(answer.status().message());
  };
  EXPECT_THAT(fault(ask(address(), "")), HasSubstr("fix: --identity DIR"));
  std::filesystem::create_directories(directory_ / "empty");
  EXPECT_THAT(fault(ask(address(), directory_ / "empty")), HasSubstr("no NAME.pem"));

  const control::Identity foreign = authority_of(kCluster);
  write("stranger", "eve", person_uri(kCluster, "operator", "eve"), foreign, authority_);
  const auto refused = ask(address(), directory_ / "stranger");
  EXPECT_TRUE(is_rpc_error(refused.status()));
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kPermissionDenied);
  EXPECT_THAT(fault(refused), HasSubstr("not from an authority that node 1 believes"));

  write("misled", "anna", person_uri(kCluster, "operator", "anna"), authority_, foreign);
  EXPECT_THAT(
      fault(ask(address(), directory_ / "misled")),
      HasSubstr("the certificate of spiffe://demo/node/1 is not from an authority that this "
                "machine believes"));
}

TEST_F(RemoteClient, NamesTheKeyThatLetsANodeListen) {
  write("anna", "anna", person_uri(kCluster, "operator", "anna"), authority_, authority_);
  // A port of ours where nobody listens.
  asio::ip::tcp::acceptor taken(loop_);
  taken.open(asio::ip::tcp::v4());
  taken.bind({asio::ip::address_v4::loopback(), 0});
  const std::string nobody = "127.0.0.1:" + std::to_string(taken.local_endpoint().port());
  const auto answer = ask(nobody, directory_ / "anna");
  EXPECT_EQ(answer.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(answer.status().message()),
              HasSubstr("no control process answers at " + nobody + ": connection refused"));
}

}  // namespace
}  // namespace ringroad::cli
