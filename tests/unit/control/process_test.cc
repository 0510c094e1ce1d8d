// The control process: its answers, its summaries for others, and its life beyond its dataplane's.
#include <unistd.h>

#include <cmath>

#include "process_fixture.h"

namespace ringroad::control::test {
namespace {

TEST_F(ProcessTest, AnswersWithoutADataplane) {
  const Json status = call("node.status");
  EXPECT_EQ(status["state"], "down");
  EXPECT_EQ(status["dataplane"]["attached"], false);
  EXPECT_TRUE(says(status["dataplane"]["reason"], "is ringroad-dataplane running"));
  EXPECT_EQ(call("link.list")["links"], Json::array());
  EXPECT_EQ(call("cluster.status")["problems"].size(), 1u);
  EXPECT_EQ(kind_of(call("ping", {{"peer_id", 2}})), "unreachable");
  EXPECT_EQ(kind_of(call("capture.start")), "unreachable");
}

TEST_F(ProcessTest, SignsNothingUnlessConfiguredTo) {
  const Json refused = call("certificate.invite", {{"node_id", 4}});
  EXPECT_EQ(kind_of(refused), "failed");
  EXPECT_TRUE(says(refused, "/control/remote/listen"));
  EXPECT_EQ(kind_of(call("certificate.join", {{"secret", "0f"}, {"request", ""}})), "denied");
}

TEST_F(ProcessTest, AnswersEveryMethodThatOnlyTells) {
  start_dataplane();
  for (const char* method :
       {"node.status", "cluster.status", "cluster.members", "cluster.partitions", "port.list",
        "link.list", "app.list", "config.get", "rpc.discover"}) {
    EXPECT_FALSE(call(method).contains("error")) << method;
  }
  const Json status = call("node.status");
  EXPECT_EQ(status["dataplane"]["process_id"], 4'242);
  EXPECT_EQ(status["dataplane"]["kernels"], "avx2");
  EXPECT_GE(status["dataplane"]["uptime_seconds"].get<double>(), 60.0);
  EXPECT_EQ(status["buffers_free"], 4'000);
  EXPECT_EQ(status["drops"]["udp checksum"], 3);
  EXPECT_EQ(call("cluster.members")["members"].size(), 3u);
  const Json links = call("link.list", {{"peer_id", 3}})["links"];
  ASSERT_EQ(links.size(), 1u);
  EXPECT_EQ(links[0]["address"], "10.0.1.3");
  EXPECT_EQ(links[0]["round_trip_seconds"], 40e-6);
  EXPECT_EQ(links[0]["outcomes"]["delivered"], 5);
  EXPECT_EQ(links[0]["cipher"], "plain");
  const Json nodes = call("cluster.status")["nodes"];
  EXPECT_TRUE(nodes[0]["cipher"].is_null()) << "a node has no link to itself";
  EXPECT_EQ(nodes[2]["cipher"], "plain");
  const Json unknown = call("link.list", {{"peer_id", 9}});
  EXPECT_EQ(kind_of(unknown), "not_found");
  EXPECT_EQ(unknown["error"]["message"], "no peer with id 9 is configured; those that are: 2, 3");
  const Json applications = call("app.list")["applications"];
  ASSERT_EQ(applications.size(), 1u);
  EXPECT_EQ(applications[0]["name"], "gen\xef\xbf\xbd") << "no longer than it is, and valid UTF-8";
  MetricsSnapshot snapshot;
  process_->snapshot(snapshot);
  EXPECT_EQ(snapshot.verdict.unready, "");
  EXPECT_EQ(snapshot.report.buffers, 4'096u);
  EXPECT_EQ(snapshot.channel.attachments, 1u);
}

TEST_F(ProcessTest, MakesTheLivePageOnceSomebodyReadsIt) {
  start_dataplane();
  EXPECT_EQ(process_->page_json(::geteuid()), "");
  std::string text;
  ASSERT_TRUE(becomes_true([&] { return !(text = process_->page_json(::geteuid())).empty(); }));
  const Json page = Json::parse(text);
  for (const auto& [part, method] : {std::pair{"cluster", "cluster.status"},
                                     {"node", "node.status"},
                                     {"links", "link.list"},
                                     {"partitions", "cluster.partitions"},
                                     {"balance", "lb.status"}}) {
    EXPECT_EQ(interface_.check_result(method, page[part]), "") << part;
  }
  EXPECT_TRUE(page["raft"].is_null()) << "this node takes no part in consensus";
  EXPECT_FALSE(page["events"].empty());
}

TEST_F(ProcessTest, ShowsOtherUsersTheLivePageWithoutTextsOfTheLog) {
  start_dataplane();
  constexpr uid_t kOtherUser = 4'000'000'000;
  for (const std::optional<uid_t> reader : {std::optional(kOtherUser), std::optional<uid_t>()}) {
    std::string text;
    ASSERT_TRUE(becomes_true([&] { return !(text = process_->page_json(reader)).empty(); }));
    const Json page = Json::parse(text);
    EXPECT_TRUE(page["events"].is_null());
    EXPECT_FALSE(page["node"].contains("config_file"));
    EXPECT_EQ(text.find('/'), std::string::npos) << "a path: " << text;
    EXPECT_TRUE(page["cluster"]["nodes"][0]["name"].is_string());
    EXPECT_TRUE(page["node"]["links_total"].is_number());
  }
}

TEST_F(ProcessTest, TellsWhoLeadsAndItsOwnPartInConsensus) {
  start_dataplane();
  EXPECT_TRUE(call("node.status")["consensus"].is_null()) << "without it there is no part";
  EXPECT_TRUE(call("cluster.status")["leader"].is_null());
  const auto roles = [this] {
    std::string text;
    const Json nodes = call("cluster.status")["nodes"];
    for (const Json& node : nodes) text += node["role"].get<std::string>() + " ";
    return text;
  };
  report_.consensus.is_here = true;
  report_.consensus.is_voter = true;
  report_.consensus.leader = kTwo;
  report_.consensus.term = 4;
  dataplane_->set_report(report_);
  ASSERT_TRUE(becomes_true([&] { return roles() == "follower leader - "; })) << roles();
  EXPECT_EQ(call("cluster.status")["leader"], 2);
  Summary other;
  other.node = kThree;
  other.consensus = ConsensusPart::kLearner;
  post_summary(other);
  EXPECT_TRUE(becomes_true([&] { return roles() == "follower leader learner "; })) << roles();
  other.consensus = ConsensusPart::kLeader;  // it led, until a moment ago
  post_summary(other);
  EXPECT_TRUE(becomes_true([&] { return roles() == "follower leader - "; })) << roles();
  const Json drained = {
      {"role", "drained"}, {"leader_id", nullptr}, {"term", 4}, {"drained", true}};
  report_.consensus.is_drained = true;
  report_.consensus.leader = kNoNode;
  dataplane_->set_report(report_);
  EXPECT_TRUE(becomes_true([&] { return call("node.status")["consensus"] == drained; }))
      << call("node.status")["consensus"];
  EXPECT_EQ(roles(), "drained - leader ") << "by the word of node 3, where nobody knows better";
}

TEST_F(ProcessTest, NeitherSignsNorChecksWithoutACertificate) {
  EXPECT_EQ(kind_of(call("signature.make", {{"data", "YWJj"}})), "failed");
  EXPECT_EQ(kind_of(call("signature.check", {{"data", "YWJj"}, {"signature", ""}})), "failed");
}

TEST_F(ProcessTest, CountsByTheSecond) {
  start_dataplane();
  dataplane_->keep_time(false);
  // A message each microsecond, which takes a quarter of it.
  ASSERT_TRUE(becomes_true([this] {
    report_.time = monotonic_now();
    const auto passed = static_cast<std::uint64_t>(report_.time.count);
    report_.links[0].statistics.messages_sent = passed / 1'000;
    report_.loops[0].busy_ns = passed / 4;
    dataplane_->set_report(report_);
    const Json rate = call("link.list")["links"][0]["messages_sent_per_second"];
    const Json busy = call("node.status")["loops"][0]["busy_share"];
    return rate.is_number() && std::abs(rate.get<double>() - 1e6) < 1e3 && busy.is_number() &&
           std::abs(busy.get<double>() - 0.25) < 0.01;
  }));
}

TEST_F(ProcessTest, ListsTheQueuesOfAPortTheMtuThatItTookAndAllLoops) {
  report_.ports[0].mtu = 1'400;
  report_.ports[0].queue_count = 2;
  report_.ports[0].queues[1].packets_sent = 8;
  report_.loop_count = 2;
  report_.loops[1].sleeps = 9;
  start_dataplane();
  const Json port = call("port.list")["ports"][0];
  EXPECT_EQ(port["mtu"], 1'400);
  const Json& queues = port["queues"];
  ASSERT_EQ(queues.size(), 2u);
  EXPECT_EQ(queues[1]["index"], 1);
  EXPECT_EQ(queues[1]["packets_sent_total"], 8);
  const Json loops = call("node.status")["loops"];
  ASSERT_EQ(loops.size(), 2u);
  EXPECT_EQ(loops[1]["name"], "io-1");
  EXPECT_EQ(loops[1]["sleeps_total"], 9);
}

TEST_F(ProcessTest, PingsThroughTheLink) {
  start_dataplane();
  dataplane_->on_command([](const host::ControlCommand& command) -> FakeDataplane::Reply {
    if (command.kind != ControlCommandKind::kPing) return {};
    if (command.node == 3) return {.result = ControlResult::kNotConnected};
    return {.answered = command.length != 1'000, .value = 48'000};
  });
  const Json pong = call("ping", {{"peer_id", 2}, {"bytes", 100}, {"timeout_seconds", 20}});
  EXPECT_EQ(pong["round_trip_seconds"], 48e-6);
  EXPECT_EQ(pong["bytes"], 100);
  EXPECT_EQ(kind_of(call("ping", {{"peer_id", 3}, {"timeout_seconds", 20}})), "unreachable");
  EXPECT_EQ(kind_of(call("ping", {{"peer_id", 1}})), "not_found");
  EXPECT_EQ(kind_of(call("ping", {{"peer_id", 9}})), "not_found");
  EXPECT_EQ(kind_of(call("ping", {{"peer_id", 2}, {"bytes", 1'000}, {"timeout_seconds", 0.05}})),
            "timed_out");
  EXPECT_EQ(call("link.reset", {{"peer_id", 2}})["peer_id"], 2);
  EXPECT_EQ(last_order().kind, ControlCommandKind::kResetLink);
}

TEST_F(ProcessTest, OutlivesItsDataplaneAndAttachesToTheNext) {
  start_dataplane();
  std::atomic<bool> has_ping{false};
  dataplane_->on_command([&](const host::ControlCommand& command) -> FakeDataplane::Reply {
    if (command.kind != ControlCommandKind::kPing) return {};
    has_ping = true;
    return {.answered = false};
  });
  TestClient asker(directory_ / "control.sock");
  asker.send(Json{{"jsonrpc", "2.0"},
                  {"id", 1},
                  {"method", "ping"},
                  {"params", {{"peer_id", 2}, {"timeout_seconds", 60}}}}
                 .dump() +
             "\n");
  ASSERT_TRUE(becomes_true([&] { return has_ping.load(); }));
  dataplane_.reset();
  const Json answer = Json::parse(asker.line().value_or("{}"));
  EXPECT_EQ(kind_of(answer), "unreachable") << answer;
  EXPECT_TRUE(becomes_true([this] { return !is_attached(); }));
  EXPECT_EQ(links_up(), 0);
  start_dataplane();
  EXPECT_TRUE(is_attached());
  MetricsSnapshot snapshot;
  process_->snapshot(snapshot);
  EXPECT_EQ(snapshot.channel.attachments, 2u);
}

TEST_F(ProcessTest, TakesNoDataplaneOfAnotherNode) {
  dataplane_ = std::make_unique<FakeDataplane>(directory_ / "node-1.sock", NodeId{2});
  EXPECT_TRUE(becomes_true([this] {
    return says(call("node.status")["dataplane"]["reason"], "belongs to node 2, not to node 1");
  }));
  EXPECT_FALSE(is_attached());
}

TEST_F(ProcessTest, TellsOthersHowItIsAndHearsThem) {
  start_dataplane();
  const auto told_to = [this](NodeId node) { return record_sent_to(node).summary.has_value(); };
  EXPECT_TRUE(becomes_true([&] { return told_to(kTwo) && told_to(kThree); }));

  Summary summary;
  summary.node = kTwo;
  summary.links_configured = 2;
  summary.links_up = node_bit(kOne);
  summary.messages_sent_per_second = 412'000;
  post_summary(summary);
  ASSERT_TRUE(becomes_true(
      [this] { return call("cluster.status")["nodes"][1]["told_seconds"].is_number(); }));
  const Json status = call("cluster.status");
  EXPECT_EQ(status["nodes"][1]["state"], "degraded") << "it does not see node 3";
  EXPECT_EQ(status["nodes"][1]["messages_sent_per_second"], 412'000.0);
  EXPECT_EQ(status["nodes"][1]["sees"], Json::array({1}));
  EXPECT_TRUE(status["nodes"][2]["sees"].is_null()) << "node 3 has told nothing";
  EXPECT_EQ(status["problems"][0]["text"], "node 2: link to node 3 is down; node 1 sees node 3");
}

TEST_F(ProcessTest, KnowsNoServicesWithoutConsensusAndSaysWhy) {
  start_dataplane();
  const Json answer = call("service.list");
  EXPECT_EQ(kind_of(answer), "unreachable");
  EXPECT_TRUE(says(answer, "takes no part in consensus"));
}

TEST_F(ProcessTest, ShowsWhatGossipTellsOfMembers) {
  start_dataplane();
  // Node 2 speaks for itself, and for a node 4 that nobody has configured.
  const NodeRecord record{.identity = {.zone = "az-9", .region = "north", .version = "0.2.0"},
                          .services = 3,
                          .load = 250};
  EXPECT_TRUE(becomes_true([&] {
    post_record(kTwo, record);
    post_record(NodeId{4}, record, kTwo);
    const Json members = call("cluster.members")["members"];
    return members.size() == 4 && members[1]["gossip"] == "alive" && members[3]["zone"] == "az-9";
  })) << call("cluster.members");
  const Json members = call("cluster.members")["members"];
  EXPECT_EQ(members[1]["seen_by"], Json::array({"configuration", "gossip"}));
  EXPECT_EQ(members[3]["seen_by"], Json::array({"gossip"}));
  EXPECT_EQ(members[3]["region"], "north");
  EXPECT_EQ(members[3]["version"], "0.2.0");
  EXPECT_EQ(members[3]["services"], 3);
  EXPECT_EQ(members[3]["load"], 0.25);
  EXPECT_TRUE(members[2]["gossip"].is_null()) << "node 3 has said nothing";
  EXPECT_TRUE(members[2]["region"].is_null());
}

TEST_F(ProcessTest, ShowsHowRequestsAreSpreadAndTakesOrders) {
  start_dataplane();
  const auto node_two = [this] { return call("lb.status")["nodes"][1]; };
  EXPECT_TRUE(becomes_true([&] { return node_two()["used"] == true; }));
  EXPECT_EQ(call("lb.status")["published"], true);
  call("lb.order", {{"node_id", 2}, {"weight", 0.5}});
  call("lb.order", {{"node_id", 2}, {"draining", true}});
  EXPECT_EQ(node_two()["weight"], 0.5);
  EXPECT_TRUE(becomes_true([&] { return node_two()["used"] == false; }));
  EXPECT_EQ(kind_of(call("lb.order", {{"node_id", 9}})), "not_found");
  EXPECT_TRUE(becomes_true([this] {
    return record_sent_to(kThree).balance.value_or(BalanceNews{}).orders[1].draining;
  })) << "other nodes hear of it";
}

TEST_F(ProcessTest, CountsEventsThatNoDataplaneOfItsBuildPosts) {
  start_dataplane();
  host::ControlEvent event{};
  event.kind = host::ControlEventKind::kMessage;
  event.node = 2;
  event.type = host::kSystemControl;
  event.length = host::kControlPayloadMax + 1;
  dataplane_->post(event);
  event.length = 0;
  event.node = 65;
  dataplane_->post(event);
  event.kind = static_cast<host::ControlEventKind>(99);
  dataplane_->post(event);
  EXPECT_TRUE(becomes_true([this] {
    MetricsSnapshot snapshot;
    process_->snapshot(snapshot);
    return snapshot.channel.malformed_events == 3;
  }));
  EXPECT_TRUE(is_attached());
}

}  // namespace
}  // namespace ringroad::control::test
