// Requests for consensus from clients of the control socket: a node whose consensus answers as the
// test says, and control's real link to it.
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <future>
#include <thread>

#include "asio/co_spawn.hpp"
#include "asio/executor_work_guard.hpp"
#include "asio/use_future.hpp"
#include "consensus/machine/answer.h"
#include "control/audit/audited_handler.h"
#include "control/base/rethrow.h"
#include "control/methods/method.h"
#include "control/rpc/inner_client.h"
#include "dataplane/host/registry_protocol.h"
#include "tests/unit/host/fake_node.h"
#include "tests/unit/machine/driven.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using host::RegistryReplyHeader;

class Asker final : public InnerClient {
 public:
  explicit Asker(bool may_attach, RpcRole role = RpcRole::kOperator)
      : InnerClient(role, "asker"), may_attach_(may_attach) {}
  bool may_open(const std::string&) const override { return may_attach_; }

 private:
  const bool may_attach_;
};

std::string make_reply(std::string_view question, std::span<const std::byte> body,
                       host::RegistryOutcome outcome = host::RegistryOutcome::kDone) {
  host::RegistryRequestHeader asked{};
  std::memcpy(&asked, question.data(), sizeof asked);
  RegistryReplyHeader header{};
  header.token = asked.token;
  header.version = host::kRegistryVersion;
  header.outcome = outcome;
  std::string reply(sizeof header + body.size(), '\0');
  std::memcpy(reply.data(), &header, sizeof header);
  if (!body.empty()) std::memcpy(reply.data() + sizeof header, body.data(), body.size());
  return reply;
}

host::ConsensusReport empty_report() {
  host::ConsensusReport report{};
  report.level = 1;
  report.keys_room = report.bytes_room = report.leases_room = report.sessions_room =
      report.log_bytes_room = report.history_bytes_room = {.used = 0, .most = 1000};
  return report;
}

// To a question about the state of consensus.
std::string status_reply(std::string_view question) {
  host::ConsensusReport report = empty_report();
  report.node = 1;
  report.leader = 2;
  report.voters = 0b111;
  return make_reply(question, std::as_bytes(std::span(&report, 1)));
}

// Does every request but one with the value "refused".
std::string write_reply(std::string_view question) {
  const bool is_refused = question.find("refused") != std::string_view::npos;
  std::array<std::byte, machine::kAnswerHeaderBytes> answer{};
  const auto kind = static_cast<machine::Kind>(question[sizeof(host::RegistryRequestHeader) + 1]);
  machine::AnswerWriter(answer).finish(kind, {.value = 1});
  return make_reply(question, answer,
                    is_refused ? host::RegistryOutcome::kNoQuorum : host::RegistryOutcome::kDone);
}

// The registry's own answer to a question that changes nothing.
std::string query_reply(machine::Driven& registry, std::string_view question) {
  const auto request =
      std::as_bytes(std::span(question)).subspan(sizeof(host::RegistryRequestHeader));
  std::vector<std::byte> answer(60'000);
  answer.resize(registry.machine().query(request, answer));
  return make_reply(question, answer);
}

class RegistryCallsTest : public testing::Test {
 protected:
  RegistryCallsTest() { asio::co_spawn(loop_, link_.run(), rethrow); }
  ~RegistryCallsTest() override {
    asio::post(loop_, [this] { link_.stop(); });
    work_.reset();
    loop_thread_.join();
  }

  void reply_with(std::function<std::string(std::string_view)> reply) {
    node_.pause();
    node_.node.registry.reply_to = std::move(reply);
    node_.resume();
  }
  // The reply to a question that nobody asked: the client goes on waiting.
  void keep_silent() {
    reply_with([](std::string_view) { return std::string(sizeof(RegistryReplyHeader), '\0'); });
  }

  std::future<RpcResult> ask(const std::shared_ptr<Asker>& client, const Json& params,
                             const std::string& name = "raft.status") {
    for (const auto& group : {consensus_methods(), registry_methods()}) {
      for (const Method& method : group) {
        if (method.name != name) continue;
        return asio::co_spawn(loop_, calls_.run(method.ask, params, client), asio::use_future);
      }
    }
    return {};
  }

  host::test::NodeThread node_;
  asio::io_context loop_{1};
  RegistryLink link_{loop_, node_.socket};
  RegistryCalls calls_{link_};
  asio::executor_work_guard<asio::io_context::executor_type> work_{loop_.get_executor()};
  std::thread loop_thread_{[this] { loop_.run(); }};
};

std::string kind_of(const RpcResult& result) {
  const auto* error = std::get_if<RpcError>(&result);
  return error == nullptr ? "none" : error->kind;
}

// Node 1 of seven voters. Node 2 is a proven liar, node 3 is silent, node 8 offers a key.
host::ConsensusReport byzantine_report() {
  host::ConsensusReport report = empty_report();
  report.node = report.leader = 1;
  report.role = DIST_CONSENSUS_LEADER;
  report.voters = 0b111'1111;
  for (const int i : {1, 3, 4, 5, 6}) report.members[i].is_active = 1;
  report.members[1].match = 40;
  report.byzantine.is_on = 1;
  report.byzantine.liars_max = 2;
  report.byzantine.quorum = 5;
  report.byzantine.accused = report.byzantine.with_evidence = 0b10;
  report.byzantine.nodes[7].key[0] = 0xab;
  return report;
}

// Consensus has this report, and ends changes and questions for its log with `outcome`.
auto byzantine_replies(const host::ConsensusReport& report,
                       host::RegistryOutcome outcome = host::RegistryOutcome::kDone) {
  return [report, outcome](std::string_view question) {
    const auto verb =
        static_cast<host::RegistryVerb>(question[offsetof(host::RegistryRequestHeader, verb)]);
    if (verb == host::RegistryVerb::kStatus) {
      return make_reply(question, std::as_bytes(std::span(&report, 1)));
    }
    if (verb != host::RegistryVerb::kEvidence) return make_reply(question, {}, outcome);
    host::EvidenceRow row{};
    row.key[0] = static_cast<std::uint8_t>(question[sizeof(host::RegistryRequestHeader)]);
    row.both[1].signature[0] = 0xcd;
    return make_reply(question, std::as_bytes(std::span(&row, 1)));
  };
}

class ByzantineCalls : public RegistryCallsTest {
 protected:
  Json result_of(const std::string& method, const Json& params = Json::object()) {
    const RpcResult result = ask(std::make_shared<Asker>(true), params, method).get();
    if (const auto* error = std::get_if<RpcError>(&result)) return error->message;
    EXPECT_EQ(RpcInterface().check_result(method, std::get<Json>(result)), "");
    return std::get<Json>(result);
  }
  std::string refusal(host::RegistryOutcome outcome, const std::string& method, int node) {
    reply_with(byzantine_replies(report_, outcome));
    return result_of(method, {{"node_id", node}}).get<std::string>();
  }
  void wish(int wisher, host::MembershipVerb verb, std::uint8_t node) {
    report_.byzantine.nodes[wisher - 1].wishes_to = verb;
    report_.byzantine.nodes[wisher - 1].wishes_for_node = node;
  }

  host::ConsensusReport report_ = byzantine_report();
};

TEST_F(ByzantineCalls, TellMembersWishesOffersAndEvidence) {
  wish(2, host::MembershipVerb::kAddLearner, 8);
  report_.byzantine.delay_ms[1] = 450;
  report_.byzantine.abstains = 1;
  reply_with(byzantine_replies(report_));
  const Json status = result_of("raft.status");
  EXPECT_EQ(status["mode"], "byzantine");
  const Json& mode = status["byzantine"];
  EXPECT_EQ(mode["accused"], Json::array({2}));
  EXPECT_EQ(mode["members"][1]["applied_slot"], 40);
  EXPECT_EQ(mode["members"][1]["delay_ms"], 450);
  EXPECT_EQ(mode["abstains"], true);
  EXPECT_EQ(mode["members"][1]["wish"], (Json{{"change", "add"}, {"node_id", 8}}));
  EXPECT_EQ(mode["members"][2]["heard"], false);
  ASSERT_EQ(mode["offered_keys"].size(), 1u);
  EXPECT_EQ(mode["offered_keys"][0]["key_begins_hex"], "04ab" + std::string(30, '0'));

  const Json pieces = result_of("consensus.evidence")["evidence"];
  ASSERT_EQ(pieces.size(), 1u);
  EXPECT_EQ(pieces[0]["key_hex"], "02" + std::string(128, '0'));
  EXPECT_EQ(pieces[0]["statements"][1]["signature_hex"], "cd" + std::string(126, '0'));
}

TEST_F(ByzantineCalls, SendTheOperatorOnToAVoterThatIsHeardHonestAndNotTheSubject) {
  using enum host::RegistryOutcome;
  wish(7, host::MembershipVerb::kRemove, 5);
  EXPECT_EQ(refusal(kNeedsOthers, "cluster.remove", 4),
            "not done yet: node 1 wishes to remove node 4; 2 more voters must ask for the same "
            "within 10 minutes; next: ringroad cluster remove 4 --node 5");
  wish(5, host::MembershipVerb::kRemove, 4);
  EXPECT_EQ(refusal(kNeedsOthers, "cluster.remove", 4),
            "not done yet: nodes 1 and 5 wish to remove node 4; 1 more voter must ask for the same "
            "within 10 minutes; next: ringroad cluster remove 4 --node 6");
}

TEST_F(ByzantineCalls, SayWhyNothingIsChanged) {
  using enum host::RegistryOutcome;
  const auto has = [](const std::string& text, const char* part) {
    EXPECT_NE(text.find(part), std::string::npos) << text;
  };
  has(refusal(kUnknownKey, "cluster.add", 9), "node 9 has offered no key");
  has(refusal(kUnknownKey, "cluster.add", 8), "node 8 offers the key of another member");
  report_.byzantine.with_outdated_founding = 0b1000'0000;
  has(refusal(kUnknownKey, "cluster.add", 8), "node 8 has an outdated founding file");
  has(refusal(kLosesQuorum, "cluster.remove", 4), "no quorum answers (silent: node 3)");
  has(refusal(kOtherMode, "cluster.transfer_leader", 4), "voters lead in turn");
  has(refusal(kOtherMode, "raft.log", 4), "no list of entries");
  report_.node = 8;
  has(refusal(kNotVoter, "cluster.add", 8),
      "node 8 is none; next: ringroad cluster add 8 --node 4");
}

TEST_F(ByzantineCalls, DrainTheNodeThatHasTheTurnWithoutWaiting) {
  reply_with(byzantine_replies(report_));
  EXPECT_EQ(result_of("node.drain")["led"], false);
}

TEST_F(RegistryCallsTest, AnswersAsTheInterfaceSays) {
  reply_with(status_reply);
  const RpcResult result = ask(std::make_shared<Asker>(true), Json::object()).get();
  ASSERT_EQ(kind_of(result), "none") << std::get<RpcError>(result).message;
  const Json& status = std::get<Json>(result);
  EXPECT_EQ(RpcInterface().check_result("raft.status", status), "") << status;
  EXPECT_EQ(status["leader_id"], 2);
  EXPECT_EQ(status["mode"], "raft");
  EXPECT_EQ(status.at("byzantine"), nullptr);
  EXPECT_EQ(status["voters"], (Json{1, 2, 3}));
}

TEST_F(RegistryCallsTest, WritesManyKeysAndTellsHowManyOfTheFirstAreDone) {
  reply_with(write_reply);
  constexpr std::size_t kRefused = 150;
  Json items = Json::array();
  for (std::size_t i = 0; i < 200; ++i) {
    items.push_back({{"key", {{"hex", "00ff"}}}, {"value", i == kRefused ? "refused" : "done"}});
  }
  const auto client = std::make_shared<Asker>(true);
  const RpcResult result = ask(client, {{"items", items}}, "registry.put_all").get();
  ASSERT_EQ(kind_of(result), "none") << std::get<RpcError>(result).message;
  const Json& answer = std::get<Json>(result);
  EXPECT_EQ(RpcInterface().check_result("registry.put_all", answer), "") << answer;
  EXPECT_EQ(answer["written"], kRefused);
  const Json rest = {{"items", Json::array({items[kRefused]})}};
  EXPECT_EQ(kind_of(ask(client, rest, "registry.put_all").get()), "unreachable");
}

TEST_F(RegistryCallsTest, ReadsAllKeysOfOneMomentInSeveralAnswers) {
  machine::Driven registry;
  const std::string text(25'000, 't'), bytes(25'000, '\0');
  for (int i = 10; i < 70; ++i) {
    registry.apply(machine::put("key-" + std::to_string(i), i % 2 == 0 ? text : bytes));
  }
  reply_with([&](std::string_view question) { return query_reply(registry, question); });
  const auto client = std::make_shared<Asker>(true);
  Json params = Json::object(), keys = Json::array();
  std::uint64_t answers = 0;
  for (bool more = true; more; ++answers) {
    const RpcResult result = ask(client, params, "registry.read_all").get();
    ASSERT_EQ(kind_of(result), "none") << std::get<RpcError>(result).message;
    const Json& answer = std::get<Json>(result);
    EXPECT_EQ(RpcInterface().check_result("registry.read_all", answer), "");
    EXPECT_EQ(answer["revision"], 60);
    EXPECT_EQ(answer["keys_total"], 60);
    for (const Json& key : answer["keys"]) keys.push_back(key);
    more = answer["more"];
    params = {{"reading", answer["reading"]}, {"after", keys.back()["key"]}};
    node_.pause();
    registry.apply(machine::put("key-69", "newer"));
    node_.resume();
  }
  EXPECT_EQ(answers, 2U);
  ASSERT_EQ(keys.size(), 60U);
  EXPECT_EQ(keys[0], (Json{{"key", "key-10"}, {"value", text}}));
  const Json hex = {{"hex", std::string(2 * bytes.size(), '0')}};
  EXPECT_EQ(keys[59], (Json{{"key", "key-69"}, {"value", hex}}));
}

TEST_F(RegistryCallsTest, SaysThatAReadingHasEndedAndThatThereAreTooMany) {
  machine::Driven registry;
  for (int i = 0; i < 200; ++i) {
    registry.apply(machine::put("key-" + std::to_string(i), std::string(10'000, 'x')));
  }
  reply_with([&](std::string_view question) { return query_reply(registry, question); });
  const auto client = std::make_shared<Asker>(true);
  const auto read = [&](const Json& params) {
    return kind_of(ask(client, params, "registry.read_all").get());
  };
  EXPECT_EQ(read({{"reading", 12345}, {"after", "key"}}), "conflict");
  for (std::size_t i = 1; i < machine::kReadings; ++i) EXPECT_EQ(read(Json::object()), "none");
  EXPECT_EQ(read(Json::object()), "busy");
}

TEST_F(RegistryCallsTest, KeepsRoomForOperatorsWhileViewersWaitUntilTheyAreGone) {
  reply_with([](std::string_view question) {
    const bool is_watch = question.find("color") != std::string_view::npos;
    return is_watch ? std::string(sizeof(RegistryReplyHeader), '\0') : status_reply(question);
  });
  const auto greedy = std::make_shared<Asker>(true, RpcRole::kViewer);
  std::vector<std::future<RpcResult>> waiting(1'000);
  for (auto& one : waiting) {
    one = ask(greedy, {{"key", "color"}, {"timeout_seconds", 600}}, "registry.watch");
  }
  const Json large = {{"key", std::string(1 << 20, 'k')}};
  EXPECT_EQ(kind_of(ask(greedy, large, "registry.get").get()), "busy");
  const RpcResult looked_at = ask(std::make_shared<Asker>(true), large, "registry.get").get();
  EXPECT_TRUE(std::get<RpcError>(looked_at).message.starts_with("consensus: too large"));
  EXPECT_EQ(kind_of(ask(std::make_shared<Asker>(true), {{"timeout_seconds", 60}}).get()), "none");
  EXPECT_TRUE(host::test::eventually([&] { return node_.attached == 1; }));
  asio::post(loop_, [&] { calls_.on_gone(*greedy); });
  for (auto& one : waiting) {
    ASSERT_EQ(one.wait_for(std::chrono::seconds(30)), std::future_status::ready);
    EXPECT_EQ(kind_of(one.get()), "timed_out");
  }
}

TEST_F(RegistryCallsTest, EndsAQuestionThatGetsNoReplyInTime) {
  keep_silent();
  const auto client = std::make_shared<Asker>(true);
  ASSERT_TRUE(host::test::eventually([&] {  // the first ones may end while it attaches
    return kind_of(ask(client, {{"timeout_seconds", 0.05}}).get()) == "timed_out";
  }));
}

TEST_F(RegistryCallsTest, DeniesWhatTheClientMayNotAskTheDataplaneItself) {
  reply_with(status_reply);
  const RpcResult result = ask(std::make_shared<Asker>(false), Json::object()).get();
  EXPECT_EQ(kind_of(result), "denied");
}

TEST_F(RegistryCallsTest, SaysThatThereIsNoDataplane) {
  node_.stop();
  const RpcResult result = ask(std::make_shared<Asker>(true), Json::object()).get();
  ASSERT_EQ(kind_of(result), "unreachable");
  EXPECT_NE(std::get<RpcError>(result).message.find(node_.socket), std::string::npos)
      << std::get<RpcError>(result).message;
}

TEST(ConsensusMethods, AreAnsweredElsewhereTooAndAuditedWhereTheyChangeSomething) {
  const RpcInterface interface;
  for (const auto& group : {consensus_methods(), registry_methods()}) {
    for (const Method& method : group) {
      EXPECT_EQ(interface.local_command(method.name), "") << method.name;
      const bool is_audited = change_of(interface, method.name, Json::object(), "anna").has_value();
      const RpcRole role = is_audited ? RpcRole::kOperator : RpcRole::kViewer;
      EXPECT_EQ(interface.role_of(method.name), role) << method.name;
    }
  }
}

}  // namespace
}  // namespace ringroad::control
