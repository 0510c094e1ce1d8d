// The control socket: JSON-RPC as its standard says, and a bound on everything a client can do. A
// real server on its own thread, real sockets in a directory of their own.
#include <grp.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <bit>
#include <filesystem>
#include <fstream>
#include <numeric>
#include <optional>
#include <sstream>
#include <thread>

#include "asio/post.hpp"
#include "asio/redirect_error.hpp"
#include "asio/steady_timer.hpp"
#include "asio/use_awaitable.hpp"
#include "becomes_true.h"
#include "control/rpc/server.h"
#include "control/rpc/socket_stream.h"
#include "dataplane/base/check.h"
#include "dataplane/system/seats.h"
#include "dataplane/system/unix_listener.h"
#include "rpc_client.h"
#include "spdlog/sinks/ostream_sink.h"
#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using test::becomes_true;
using test::TestClient;

const std::string kStatus = R"({"jsonrpc":"2.0","id":1,"method":"node.status"})";
const std::string kPing = R"({"jsonrpc":"2.0","id":1,"method":"ping","params":{"peer_id":2}})"
                          "\n";

// Answers every method with what it was asked; "ping" waits until told to go on, "rpc.discover"
// answers a megabyte.
class Echo final : public RpcHandler {
 public:
  explicit Echo(asio::io_context& loop) : gate_(loop) {
    gate_.expires_at(asio::steady_timer::time_point::max());
  }
  asio::awaitable<RpcResult> call(std::string method, Json params,
                                  std::shared_ptr<RpcClient>) override {
    if (method == "rpc.discover") co_return Json{{"text", std::string(1024 * 1024, 'x')}};
    if (method == "ping") {
      ++waiting;
      asio::error_code ignored;
      co_await gate_.async_wait(asio::redirect_error(asio::use_awaitable, ignored));
      --waiting;
    }
    co_return Json{{"method", method}, {"params", params}};
  }
  void on_hung_up(const RpcClient&) override { ++hung_up; }
  void on_gone(const RpcClient&) override { ++gone; }
  void open() { gate_.cancel(); }

  std::atomic<int> waiting{0}, hung_up{0}, gone{0};

 private:
  asio::steady_timer gate_;
};

class Rpc : public testing::Test {
 protected:
  void start(RpcLimits limits = {}, const std::string& group = "") {
    server_ = std::make_unique<RpcServer>(
        loop_, RpcServer::Options{.socket = path_, .group = group, .limits = limits}, interface_,
        echo_, log_);
    const auto status = server_->start();
    ASSERT_TRUE(status.ok()) << status;
    thread_ = std::thread([this] { loop_.run(); });
  }
  void TearDown() override {
    if (!thread_.joinable()) return;
    asio::post(loop_, [this] {
      echo_.open();
      server_->stop();
    });
    thread_.join();
  }
  // The client's end of a stream that another listener has let in.
  FileDescriptor join(RpcPeer peer) {
    int ends[2];
    RR_CHECK(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
    asio::post(loop_, [this, peer = std::move(peer), end = ends[0]] {
      asio::local::stream_protocol::socket socket(loop_, asio::local::stream_protocol(), end);
      server_->welcome(std::make_unique<SocketStream>(std::move(socket)), peer);
    });
    return FileDescriptor{ends[1]};
  }
  std::string ask(TestClient& client, const std::string& text) {
    client.send(text + "\n");
    return client.line().value_or("no answer");
  }

  TemporaryDirectory directory_;
  std::string path_ = directory_ / "run/control.sock";
  asio::io_context loop_{1};
  std::ostringstream logged_;
  Log log_{std::make_shared<spdlog::sinks::ostream_sink_st>(logged_), {}};
  RpcInterface interface_;
  Echo echo_{loop_};
  std::unique_ptr<RpcServer> server_;
  std::thread thread_;
};

TEST_F(Rpc, AnswersInTheWordsOfTheStandard) {
  start();
  TestClient client(path_);
  EXPECT_EQ(ask(client, R"({"jsonrpc":"2.0","id":"a","method":"node.status"})"),
            R"({"id":"a","jsonrpc":"2.0","result":{"method":"node.status","params":{}}})");
  EXPECT_EQ(ask(client, R"({"jsonrpc":"2.0","id":1,"method":"link.list","params":{"peer_id":2}})"),
            R"({"id":1,"jsonrpc":"2.0","result":{"method":"link.list","params":{"peer_id":2}}})");
  const struct {
    const char* request;
    int code;
    const char* id;
  } kWrong[] = {
      {"{", -32700, "null"},
      {"\xff", -32700, "null"},
      {R"({"a":1,"a":2})", -32700, "null"},
      // What cannot be parsed is still answered with its id.
      {R"({"params":{"id":1,"text":"cut \ud83d"}, "id" : 7})", -32700, "7"},
      {R"({"id":"a,\"}","method":"\udc00"})", -32700, R"("a,\"}")"},
      {R"({"params":{"a":[1e999]},"id":7})", -32700, "7"},
      {R"({"id":7,"params":{"a":1,"a":2}})", -32700, "7"},
      {"{\"id\":7,\"params\":{\"a\":\"\xff\"}}", -32700, "7"},
      {R"({"id":7,"params":{)", -32700, "null"},
      {R"({"id":[7],"params":"\ud83d"})", -32700, "null"},
      {"1", -32600, "null"},
      {"[]", -32600, "null"},
      {R"({"id":1,"method":"ping"})", -32600, "1"},
      {R"({"jsonrpc":"2.0","id":1,"method":7})", -32600, "1"},
      {R"({"jsonrpc":"2.0","id":{},"method":"ping"})", -32600, "null"},
      {R"({"jsonrpc":"2.0","id":1,"method":"ping","params":3})", -32600, "1"},
      {R"({"jsonrpc":"2.0","id":1,"method":"ping","params":[2]})", -32602, "1"},
      {R"({"jsonrpc":"2.0","id":1,"method":"pin"})", -32601, "1"},
      {R"({"jsonrpc":"2.0","id":1,"method":"ping"})", -32602, "1"},
      {R"({"jsonrpc":"2.0","id":1,"method":"ping","params":{"peer_id":65}})", -32602, "1"},
      {R"({"jsonrpc":"2.0","id":1,"method":"ping","params":{"peer_id":2,"x":1}})", -32602, "1"},
  };
  for (const auto& wrong : kWrong) {
    const Json answer = Json::parse(ask(client, wrong.request));
    EXPECT_EQ(answer["error"]["code"], wrong.code) << wrong.request << answer;
    EXPECT_EQ(answer["id"].dump(), wrong.id) << wrong.request;
  }
}

TEST_F(Rpc, NamesTheWrongParameter) {
  start();
  TestClient client(path_);
  const auto error = [&](const char* method, const char* params) {
    return client.call(method, Json::parse(params))["error"]["message"].get<std::string>();
  };
  EXPECT_EQ(error("ping", R"({"peer_id": 65})"),
            "/params/peer_id: 65 is not an integer from 1 to 64");
  EXPECT_EQ(error("ping", "{}"), "/params/peer_id: missing: expected an integer from 1 to 64");
  EXPECT_EQ(error("ping", R"({"peer_id": 2, "byts": 1})"),
            "/params/byts: unknown key; did you mean \"bytes\"? (known here: bytes, peer_id, "
            "timeout_seconds)");
  EXPECT_EQ(error("capture.start", R"({"direction": "inn"})"),
            "/params/direction: \"inn\" is not one of: in, out, both; did you mean \"in\"?");
}

TEST_F(Rpc, AnswersABatchInOneLineAndNotificationsNotAtAll) {
  start();
  TestClient client(path_);
  const Json batch = Json::parse(R"([
    {"jsonrpc":"2.0","id":1,"method":"node.status"}, {"jsonrpc":"2.0","method":"node.status"},
    7, {"jsonrpc":"2.0","id":2,"method":"app.list"}])");
  const Json answers = Json::parse(ask(client, batch.dump()));
  ASSERT_EQ(answers.size(), 3u);
  EXPECT_EQ(answers[0]["id"], 1);
  EXPECT_EQ(answers[1]["error"]["code"], -32600);
  EXPECT_EQ(answers[2]["result"]["method"], "app.list");
  client.send("[{\"jsonrpc\":\"2.0\",\"method\":\"node.status\"}]\n\n");
  EXPECT_EQ(Json::parse(ask(client, R"({"jsonrpc":"2.0","id":3,"method":"node.status"})"))["id"], 3)
      << "nothing came before it";
  Json many = Json::array();
  for (int i = 0; i < 33; ++i) {
    many.push_back({{"jsonrpc", "2.0"}, {"id", i}, {"method", "app.list"}});
  }
  EXPECT_EQ(Json::parse(ask(client, many.dump()))["error"]["code"], -32600);
}

TEST_F(Rpc, AnswersAClientThatHasEndedWriting) {
  start();
  TestClient client(path_);
  client.send("{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"node.status\"}\n");
  client.end_writing();
  EXPECT_TRUE(client.line());
  EXPECT_TRUE(client.is_hung_up());
}

TEST_F(Rpc, TakesNoLineLongerThanAMegabyte) {
  start();
  TestClient client(path_);
  const std::string most = R"({"jsonrpc":"2.0","id":1,"method":"node.status"})";
  EXPECT_TRUE(Json::parse(ask(client, most + std::string(kRpcLineBytesMax - most.size(), ' ')))
                  .contains("result"));
  TestClient wrong(path_);
  wrong.send(std::string(kRpcLineBytesMax + 70'000, 'x'));
  EXPECT_EQ(Json::parse(wrong.line().value_or("{}"))["error"]["code"], -32600);
  EXPECT_TRUE(wrong.is_hung_up());
  EXPECT_EQ(server_->counts().closed_too_long, 1u);
  EXPECT_TRUE(Json::parse(ask(client, most)).contains("result")) << "others go on";
}

TEST_F(Rpc, WaitsOnlySoLongForTheEndOfALine) {
  start({.line_patience = milliseconds(50)});
  std::optional<TestClient> silent, client;
  for (std::optional<TestClient>* const one : {&silent, &client}) {
    ASSERT_TRUE(becomes_true([&] {  // on a busy machine even its first request may come too late
      one->emplace(path_);
      return ask(**one, kStatus) != "no answer";
    }));
  }
  const std::uint64_t before = server_->counts().closed_slow;
  client->send("{\"jsonrpc\":");
  EXPECT_TRUE(client->is_hung_up());
  EXPECT_EQ(server_->counts().closed_slow, before + 1);
  EXPECT_TRUE(Json::parse(ask(*silent, kStatus)).contains("result"))
      << "to say nothing more is no fault";
}

TEST_F(Rpc, WaitsOnlySoLongForTheFirstRequest) {
  start({.line_patience = milliseconds(50)});
  TestClient client(path_);
  EXPECT_TRUE(client.is_hung_up());
  EXPECT_EQ(server_->counts().closed_slow, 1u);
}

TEST_F(Rpc, HangsUpOnWhoDoesNotReadInTime) {
  start({.read_patience = milliseconds(50)});
  TestClient client(path_);
  client.send("{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"rpc.discover\"}\n");
  EXPECT_TRUE(becomes_true([this] { return server_->counts().closed_slow == 1; }));
  EXPECT_TRUE(client.is_hung_up());
}

TEST_F(Rpc, NoticesThatAClientIsGoneWhileItsRequestIsUnderWay) {
  start();
  TestClient still_reads(path_), client(path_);
  still_reads.send(kPing);
  client.send(kPing);
  EXPECT_TRUE(becomes_true([this] { return echo_.waiting == 2; }));
  still_reads.end_writing();
  EXPECT_TRUE(becomes_true([this] { return echo_.hung_up == 1; }));
  client.hang_up();
  EXPECT_TRUE(becomes_true([this] { return echo_.gone == 1; }));
  asio::post(loop_, [this] { echo_.open(); });
  EXPECT_TRUE(still_reads.line().has_value());
}

TEST(PeerCheck, OpensASocketWhereTheFileAndItsFoldersAllowThat) {
  const TemporaryDirectory directory;
  const std::string path = directory / "node.sock";
  std::ofstream{path}.put('x');
  ASSERT_EQ(::chmod(path.c_str(), 0660), 0);
  const uid_t other_user = ::geteuid() + 1'000;
  const PeerIdentity member{.user = other_user, .group = ::getegid(), .groups = {}};
  const PeerIdentity other{.user = other_user, .group = ::getegid() + 1'000, .groups = {}};
  EXPECT_FALSE(may_open(member, path)) << "the folder is its owner's alone";
  ASSERT_EQ(::chmod(directory.path().c_str(), 0711), 0);
  EXPECT_TRUE(may_open(member, path));
  EXPECT_FALSE(may_open(other, path));
  EXPECT_TRUE(may_open({.user = ::geteuid(), .group = 0, .groups = {}}, path));
}

TEST_F(Rpc, HangsUpOnWhoLetsTooMuchWait) {
  start();
  TestClient client(path_);
  for (int i = 0; i < 8; ++i) {
    client.send("{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"rpc.discover\"}\n");
  }
  EXPECT_TRUE(becomes_true([this] { return server_->counts().closed_slow == 1; }));
}

TEST_F(Rpc, TakesNoMoreRequestsThanMayBeUnderWay) {
  start();
  TestClient client(path_);
  std::string requests;
  for (int i = 0; i < 40; ++i) {
    requests += "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"ping\",\"params\":{\"peer_id\":2}}\n";
  }
  client.send(requests);
  EXPECT_TRUE(becomes_true([this] { return echo_.waiting == 32; }));
  EXPECT_EQ(server_->counts().requests, 32u);
  std::size_t answered = 0;
  for (const int under_way : {32, 8}) {
    ASSERT_TRUE(becomes_true([&] { return echo_.waiting == under_way; }));
    asio::post(loop_, [this] { echo_.open(); });
    for (int i = 0; i < under_way && client.line(); ++i) ++answered;
  }
  EXPECT_EQ(answered, 40u);
}

TEST_F(Rpc, TakesABatchOnlyWhenAllOfItFindsRoom) {
  start();
  TestClient client(path_);
  for (int i = 0; i < 20; ++i) client.send(kPing);
  ASSERT_TRUE(becomes_true([this] { return echo_.waiting == 20; }));
  Json batch = Json::array();
  for (int i = 0; i < 20; ++i) {
    batch.push_back({{"jsonrpc", "2.0"}, {"id", i}, {"method", "app.list"}});
  }
  client.send(batch.dump() + "\n" + kPing);
  // Another connection's answer comes after ours would have, had it been taken.
  TestClient other(path_);
  for (int i = 0; i < 3; ++i) ask(other, kStatus);
  EXPECT_EQ(server_->counts().requests, 23u) << "the batch waits";
  asio::post(loop_, [this] { echo_.open(); });
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(client.line());
  EXPECT_EQ(Json::parse(client.line().value_or("[]")).size(), 20u);
}

// Two rounds of silent connections and a few that ask: a caller gets in all the same, and a client
// with a request under way stays.
TEST_F(Rpc, LetsAnotherInWhenAllConnectionsAreTaken) {
  start({.connections_max = 4});
  TestClient busy(path_), first(path_), second(path_), third(path_);
  busy.send(kPing);
  ASSERT_TRUE(becomes_true([this] { return echo_.waiting == 1; }));
  for (TestClient* client : {&first, &second, &third, &first}) ask(*client, kStatus);
  TestClient fourth(path_);
  EXPECT_TRUE(Json::parse(ask(fourth, kStatus)).contains("result"));
  EXPECT_TRUE(second.is_hung_up()) << "silent for longest of those with nothing under way";
  EXPECT_EQ(server_->counts().displaced, 1u);
  std::vector<std::unique_ptr<TestClient>> silent;
  for (int i = 0; i < 8; ++i) silent.push_back(std::make_unique<TestClient>(path_));
  TestClient caller(path_);
  EXPECT_TRUE(Json::parse(ask(caller, kStatus)).contains("result"));
  asio::post(loop_, [this] { echo_.open(); });
  EXPECT_TRUE(Json::parse(busy.line().value_or("{}")).contains("result"));
  TearDown();  // the log is the loop's until it ends
  const std::string text = logged_.str();
  std::uint64_t lines = 0;
  for (std::size_t at = 0; (at = text.find("is closed", at)) != text.npos; ++at) ++lines;
  EXPECT_GE(server_->counts().displaced, 8u);
  EXPECT_EQ(lines, std::bit_width(std::uint64_t{server_->counts().displaced})) << "ever fewer:\n"
                                                                               << text;
}

TEST(RpcErrors, TellByTheirKindWhyAStatusIsNotOk) {
  EXPECT_EQ(RpcError::of(absl::UnavailableError("away")).kind, "unreachable");
  EXPECT_EQ(RpcError::of(absl::DeadlineExceededError("late")).kind, "timed_out");
  EXPECT_EQ(RpcError::of(absl::PermissionDeniedError("no")).kind, "denied");
  EXPECT_EQ(RpcError::of(absl::InternalError("broken")).kind, "failed");
  EXPECT_EQ(RpcError::of(absl::InternalError("broken")).message, "broken");
}

TEST(Interface, GivesEachMethodARole) {
  const Json description = Json::parse(kRpcSchemaText);
  for (const Json& method : description["methods"]) {
    const std::string role = method.value("x-role", "none");
    const bool is_for_anybody =
        method["name"] == "certificate.join" || method["name"] == "cluster.enroll";
    EXPECT_EQ(role == "anybody", is_for_anybody) << method["name"];
    EXPECT_TRUE(is_for_anybody || role == "viewer" || role == "operator" || role == "owner")
        << method["name"];
  }
  const RpcInterface interface;
  EXPECT_EQ(interface.role_of("link.list"), RpcRole::kViewer);
  EXPECT_EQ(interface.role_of("config.apply"), RpcRole::kOperator);
}

TEST_F(Rpc, AnswersFromElsewhereWhatTheRoleAllows) {
  start();
  TestClient viewer(join({.name = "spiffe://demo/viewer/ada", .role = RpcRole::kViewer}));
  TestClient operating(join({.name = "spiffe://demo/operator/bob", .role = RpcRole::kOperator}));
  EXPECT_TRUE(viewer.call("node.status").contains("result"));
  EXPECT_TRUE(operating.call("link.reset", {{"peer_id", 2}}).contains("result"));
  const Json refused = viewer.call("link.reset", {{"peer_id", 2}});
  EXPECT_EQ(refused["error"]["data"]["kind"], "denied");
  EXPECT_EQ(refused["error"]["message"],
            "link.reset takes the role of operator, and spiffe://demo/viewer/ada is viewer; fix: "
            "ask with the certificate of one");
}

TEST_F(Rpc, NamesWhatToUseThereOfWhatIsAnsweredThereOnly) {
  start();
  const Json signed_data = {{"data", "aGVsbG8="}};
  TestClient away(join({.name = "spiffe://demo/operator/bob", .role = RpcRole::kOperator}));
  const Json refused = away.call("signature.make", signed_data);
  EXPECT_EQ(refused["error"]["message"],
            "signature.make is answered on the node's own machine only; fix: log in there and use "
            "dist_net_sign()");
  TestClient here(path_);
  EXPECT_TRUE(here.call("signature.make", signed_data).contains("result"));
}

TEST(Seats, TheUserWithMostLosesAnIdleOneThatWasSilentLongest) {
  const Seat root{.user = "0", .is_busy = false, .last_active = 1};
  const Seat busy{.user = "7", .is_busy = true, .last_active = 2};
  const Seat late{.user = "7", .is_busy = false, .last_active = 9};
  const Seat idle{.user = "7", .is_busy = false, .last_active = 4};
  EXPECT_EQ(choose_displaced(std::array{root, busy, late, idle}), 3u);
  EXPECT_EQ(choose_displaced(std::array{root, busy, busy}), 1u) << "whatever the other has to do";
  EXPECT_EQ(choose_displaced(std::array{busy, root}), 1u);
}

TEST_F(Rpc, LeavesASocketInUseToItsServer) {
  start();
  struct stat status{};
  ASSERT_EQ(::stat(path_.c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0660u);
  RpcServer second(loop_, {.socket = path_, .group = "", .limits = {}}, interface_, echo_, log_);
  EXPECT_EQ(second.start().code(), absl::StatusCode::kAlreadyExists);
  TestClient client(path_);
  EXPECT_TRUE(client.is_connected()) << "the first still serves";
}

TEST_F(Rpc, RemovesItsSocketAtItsEnd) {
  start();
  TearDown();
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(Rpc, WarnsOfAMissingGroupAndServesItsOwnUser) {
  start({}, "no-such-group-here");
  TestClient client(path_);
  EXPECT_NE(ask(client, R"({"jsonrpc":"2.0","id":1,"method":"node.status"})"), "no answer");
  EXPECT_NE(logged_.str().find("group=no-such-group-here"), std::string::npos) << logged_.str();
}

TEST_F(Rpc, DeniesUsersWhoMayNot) {
  if (::geteuid() != 0) GTEST_SKIP() << "another user is needed, and only root can become one";
  start();
  // The file's mode would stop them before the check of who they are.
  ASSERT_EQ(::chmod(path_.c_str(), 0666), 0);
  ASSERT_EQ(::chmod((directory_ / "run").c_str(), 0755), 0);
  ASSERT_EQ(::chmod((directory_ / ".").c_str(), 0755), 0);
  const pid_t child = ::fork();
  if (child == 0) {
    if (::setgid(65'534) != 0 || ::setuid(65'534) != 0) ::_exit(3);
    TestClient client(path_);
    const std::string answer = client.line().value_or("");
    ::_exit(answer.find("\"denied\"") != std::string::npos && client.is_hung_up() ? 0 : 4);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(WEXITSTATUS(status), 0);
  EXPECT_EQ(server_->counts().refused, 1u);
}

TEST(PeerCheck, LetsInRootOurselvesAndTheGroup) {
  const auto peer = [](uid_t user, gid_t group, std::vector<gid_t> groups = {}) {
    return PeerIdentity{.user = user, .group = group, .groups = std::move(groups)};
  };
  EXPECT_TRUE(may_ask(peer(0, 0), std::nullopt));
  EXPECT_TRUE(may_ask(peer(::geteuid(), 12'345), std::nullopt));
  EXPECT_TRUE(may_ask(peer(54'321, 77), gid_t{77}));
  EXPECT_TRUE(may_ask(peer(54'321, 78, {79, 77}), gid_t{77}));
  EXPECT_FALSE(may_ask(peer(54'321, 78, {79}), gid_t{77}));
  EXPECT_FALSE(may_ask(peer(54'321, 77, {77}), std::nullopt));
}

TEST(PeerCheck, ReadsTheGroupsOfTheProcess) {
  if (::geteuid() != 0) GTEST_SKIP() << "only root can choose a process's groups";
  std::vector<gid_t> groups(100);  // of which no user database knows
  std::iota(groups.begin(), groups.end(), gid_t{1'000'000});
  const pid_t child = ::fork();
  if (child == 0) {
    int ends[2];
    if (::setgroups(groups.size(), groups.data()) != 0) ::_exit(3);
    if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) ::_exit(4);
    const auto peer = identify_peer(ends[0]);
    ::_exit(peer && peer->user == 0 && peer->groups == groups ? 0 : 5);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(WEXITSTATUS(status), 0);
}

}  // namespace
}  // namespace ringroad::control
