// Access from other machines: a real listener on a loopback port of the test's own, and clients
// with certificates that are right, wrong or missing.
#include "remote_fixture.h"

#include <gmock/gmock.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <csignal>
#include <memory>
#include <span>
#include <vector>

#include "asio/ip/tcp.hpp"
#include "becomes_true.h"
#include "control/tls/joining.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using test::becomes_true;
using test::kCluster;
using ::testing::HasSubstr;

// A blocking connection of at most a minute's patience.
class Caller {
 public:
  explicit Caller(std::uint16_t port) {
    std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes to a socket that the node may have closed
    asio::error_code error;
    socket_.connect(asio::ip::tcp::endpoint(asio::ip::address_v4::loopback(), port), error);
    const timeval patience{.tv_sec = 60, .tv_usec = 0};
    ::setsockopt(socket_.native_handle(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  }
  // Whether TLS succeeds, as this end sees it.
  bool begin(Tls tls) {
    tls_ = std::move(tls);
    return SSL_set_fd(tls_.get(), socket_.native_handle()) == 1 && SSL_connect(tls_.get()) == 1;
  }
  Json call(const std::string& method, const Json& params = Json::object()) {
    const std::string line =
        Json{{"jsonrpc", "2.0"}, {"id", 1}, {"method", method}, {"params", params}}.dump() + "\n";
    std::string answer;
    if (!write(line)) return Json::parse(answer, nullptr, false);
    char byte = 0;
    while (SSL_read(tls_.get(), &byte, 1) == 1 && byte != '\n') answer.push_back(byte);
    return Json::parse(answer, nullptr, false);
  }
  // Whether the node has not hung up yet.
  bool write(const std::string& text) {
    return SSL_write(tls_.get(), text.data(), static_cast<int>(text.size())) > 0;
  }
  // Waits for the end of the stream.
  bool is_hung_up() {
    char byte = 0;
    return ::recv(socket_.native_handle(), &byte, 1, 0) == 0;
  }

 private:
  asio::io_context loop_;
  asio::ip::tcp::socket socket_{loop_};
  Tls tls_;
};

RemotePeer node_of(const std::string& cluster) {
  return {.judge = "this machine", .cluster = cluster, .uri = "", .fault = ""};
}

class Remote : public test::RemoteTest {
 protected:
  // For a caller with the identity in that folder. `node` gets what the caller finds.
  Tls tls_of(const std::string& folder, RemotePeer& node) {
    const auto identity = read_identity(directory_ / folder).value();
    return make_remote_tls(*identity, RemoteEnd::kClient, node).value();
  }
  // The node's answer to a client with that identity.
  Json ask_as(const std::string& uri, const Identity& signer, const std::string& method,
              const Json& params = Json::object(), int days = kCertificateDays) {
    const std::string folder = "caller-" + std::to_string(++callers_);
    write(folder, "somebody", uri, signer, authority_, days);
    RemotePeer node = node_of(kCluster);
    Caller caller(port_);
    EXPECT_TRUE(caller.begin(tls_of(folder, node))) << node.fault;
    EXPECT_EQ(node.uri, "spiffe://demo/node/1");
    return caller.call(method, params);
  }
  std::string refusal_of(const Json& answer) {
    if (!answer.is_object() || !answer.contains("error")) return "no refusal: " + answer.dump();
    EXPECT_EQ(answer["error"]["data"]["kind"], "denied");
    return answer["error"]["message"].get<std::string>();
  }

 private:
  int callers_ = 0;
};

TEST_F(Remote, AnswersPeopleAndNodesByTheirRole) {
  start();
  const Json peer = {{"peer_id", 2}};
  const std::string anna = person_uri(kCluster, "operator", "anna");
  EXPECT_EQ(ask_as(anna, authority_, "link.reset", peer)["result"]["role"], "operator");
  for (const std::string& uri :
       {person_uri(kCluster, "viewer", "ben"), node_uri(kCluster, NodeId{2})}) {
    EXPECT_EQ(ask_as(uri, authority_, "node.status")["result"]["role"], "viewer") << uri;
    EXPECT_THAT(refusal_of(ask_as(uri, authority_, "link.reset", peer)),
                HasSubstr(uri + " is viewer"));
  }
  EXPECT_EQ(listener_->counts().accepted, 5u);
  EXPECT_EQ(listener_->counts().refused, 0u);
}

TEST_F(Remote, TellsClientsWhyTheyAreNotBelieved) {
  start();
  const std::string anna = person_uri(kCluster, "operator", "anna");
  EXPECT_THAT(
      refusal_of(ask_as(anna, authority_of(kCluster), "node.status")),
      HasSubstr("the certificate of " + anna + " is not from an authority that node 1 believes"));
  EXPECT_THAT(refusal_of(ask_as(anna, authority_, "node.status", Json::object(), -1)),
              HasSubstr("expired on"));
  EXPECT_THAT(
      refusal_of(ask_as(person_uri("other", "operator", "anna"), authority_, "node.status")),
      HasSubstr("names spiffe://other/operator/anna, not a node or a person of cluster demo; fix: "
                "one that ringroad cert create --cluster demo makes"));
  EXPECT_THAT(refusal_of(ask_as(person_uri(kCluster, "owner", "root"), authority_, "node.status")),
              HasSubstr("names spiffe://demo/owner/root"));

  const std::unique_ptr<SSL_CTX, Freed<SSL_CTX_free>> context(SSL_CTX_new(TLS_client_method()));
  Caller caller(port_);
  ASSERT_TRUE(caller.begin(Tls(SSL_new(context.get()))));
  EXPECT_THAT(refusal_of(caller.call("node.status")), HasSubstr("no certificate was shown"));
  EXPECT_EQ(listener_->counts().accepted, 0u);
  EXPECT_EQ(listener_->counts().refused, 5u);
}

TEST_F(Remote, ANewMachineMayAskForItsFirstCertificateAndNothingElse) {
  start();
  const Json question = {{"secret", "0f"}, {"request", "text"}};
  const auto ask = [&](const std::string& method, const Json& params) {
    RemotePeer node;
    node.judge = "this machine";
    node.authority = hex_hash(authority_.certificate.get());
    auto tls = make_newcomer_tls(node);
    EXPECT_TRUE(tls.ok()) << tls.status();
    Caller caller(port_);
    EXPECT_TRUE(caller.begin(*std::move(tls))) << node.fault;
    EXPECT_EQ(node.uri, "spiffe://demo/node/1");
    return caller.call(method, params);
  };
  EXPECT_EQ(ask("certificate.join", question)["result"]["role"], "nobody");
  EXPECT_EQ(ask("certificate.join", Json::object())["error"]["code"], -32602);
  EXPECT_EQ(listener_->counts().refused, 0u);
  EXPECT_THAT(refusal_of(ask("node.status", Json::object())),
              HasSubstr("no certificate was shown"));

  RemotePeer other;
  other.judge = "this machine";
  other.authority = hex_hash(authority_of(kCluster).certificate.get());
  Caller caller(port_);
  EXPECT_FALSE(caller.begin(*make_newcomer_tls(other)));
  EXPECT_THAT(other.fault, HasSubstr("does not show the authority that the token names"));
}

TEST_F(Remote, AsksNothingForAClientThatLeftInTheMiddleOfItsQuestion) {
  start();
  {
    RemotePeer node;
    node.authority = hex_hash(authority_.certificate.get());
    Caller caller(port_);
    ASSERT_TRUE(caller.begin(*make_newcomer_tls(node))) << node.fault;
    EXPECT_TRUE(caller.write(R"({"jsonrpc":"2.0","id":1,"method":"certificate.join")"));
  }
  EXPECT_TRUE(becomes_true([this] { return listener_->counts().failed == 1; }));
  EXPECT_EQ(listener_->counts().refused, 0u);
}

TEST_F(Remote, EndsAWatchWhenItsClientIsGone) {
  start();
  write("caller", "ben", person_uri(kCluster, "viewer", "ben"), authority_, authority_);
  {
    RemotePeer node = node_of(kCluster);
    Caller caller(port_);
    ASSERT_TRUE(caller.begin(tls_of("caller", node))) << node.fault;
    const Json watch = {{"jsonrpc", "2.0"},
                        {"id", 1},
                        {"method", "registry.watch"},
                        {"params", {{"key", "color"}, {"timeout_seconds", 3'600}}}};
    EXPECT_TRUE(caller.write(watch.dump() + "\n"));
    ASSERT_TRUE(becomes_true([this] { return handler_.watches == 1; }));
  }
  EXPECT_TRUE(becomes_true([this] { return handler_.watches == 0; }));
}

TEST_F(Remote, ClientsBelieveTheNodesOfTheirClusterOnly) {
  start();
  const Identity foreign = authority_of(kCluster);
  write("caller", "anna", person_uri(kCluster, "viewer", "anna"), authority_, foreign);
  for (const auto& [cluster, fault] :
       {std::pair<std::string, std::string>{kCluster, "authority that this machine believes"},
        {"other", "names spiffe://demo/node/1, not a node of cluster other"}}) {
    RemotePeer node = node_of(cluster);
    Caller caller(port_);
    EXPECT_FALSE(caller.begin(tls_of("caller", node)));
    EXPECT_EQ(node.uri, "");
    EXPECT_THAT(node.fault, HasSubstr(fault));
  }
}

TEST_F(Remote, TakesUpChangedCertificatesForNewConnections) {
  start();
  const std::string anna = person_uri(kCluster, "operator", "anna");
  EXPECT_TRUE(ask_as(anna, authority_, "node.status").contains("result"));
  authority_ = authority_of(kCluster);
  write_node(authority_);
  write("caller", "anna", anna, authority_, authority_);
  EXPECT_TRUE(becomes_true([&] {
    RemotePeer node = node_of(kCluster);
    Caller caller(port_);
    return caller.begin(tls_of("caller", node)) && caller.call("node.status").contains("result");
  }));
}

TEST_F(Remote, HangsUpOnClientsWithARevokedCertificate) {
  start();
  std::vector<std::unique_ptr<Caller>> callers;
  std::vector<RemotePeer> nodes(2, node_of(kCluster));
  std::vector<std::string> numbers;
  for (const char* const name : {"anna", "ben"}) {
    write(name, name, person_uri(kCluster, "operator", name), authority_, authority_);
    const auto identity = read_identity(directory_ / name);
    ASSERT_TRUE(identity.ok()) << identity.status();
    numbers.push_back(serial_of((*identity)->certificate()));
    RemotePeer& node = nodes[callers.size()];
    callers.push_back(std::make_unique<Caller>(port_));
    ASSERT_TRUE(callers.back()->begin(tls_of(name, node)));
    ASSERT_TRUE(callers.back()->call("node.status").contains("result"));
  }
  const auto list = revoke_serials(authority_, nullptr, std::span(numbers).first(1));
  ASSERT_TRUE(list.ok()) << list.status();
  test::write_private(directory_ / "node/crl.pem", pem_of(list->get()));
  Nanos now = seconds(1'000);
  EXPECT_TRUE(becomes_true([&] {
    now = now + seconds(10);
    asio::post(loop_, [this, now] { listener_->tick(now); });
    return !callers[0]->call("node.status").contains("result");
  }));
  EXPECT_TRUE(callers[1]->call("node.status").contains("result"));
}

TEST_F(Remote, ListensAtTheNextTryWhenAPortHasBecomeFree) {
  using asio::ip::tcp;
  taken_.emplace(loop_, tcp::endpoint(asio::ip::address_v4::loopback(), 0));
  listen_ = "127.0.0.1:" + std::to_string(taken_->local_endpoint().port());
  start();
  const std::string anna = person_uri(kCluster, "viewer", "anna");
  EXPECT_TRUE(ask_as(anna, authority_, "node.status").contains("result"));
}

TEST_F(Remote, HangsUpOnWhoDoesNotProveItselfInTime) {
  start(milliseconds(50));
  Caller silent(port_);
  EXPECT_TRUE(silent.is_hung_up());
  EXPECT_TRUE(becomes_true([this] { return listener_->counts().failed == 1; }));
}

TEST_F(Remote, LetsPeopleInWhileManyOthersSayNothing) {
  start();
  std::vector<std::unique_ptr<Caller>> silent;
  silent.reserve(kGuestsMax);
  for (std::size_t i = 0; i < kGuestsMax; ++i) silent.push_back(std::make_unique<Caller>(port_));
  const std::string anna = person_uri(kCluster, "viewer", "anna");
  EXPECT_TRUE(ask_as(anna, authority_, "node.status").contains("result"));
  EXPECT_TRUE(silent.front()->is_hung_up()) << "the oldest makes room";
}

}  // namespace
}  // namespace ringroad::control
