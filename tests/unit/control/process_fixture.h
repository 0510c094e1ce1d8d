// The whole control process against a dataplane made of the real channel, for the tests of what it
// answers, of what is wrong, of its configuration and of captures. Each answer is held against the
// interface's description.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "asio/post.hpp"
#include "becomes_true.h"
#include "control/process/control_process.h"
#include "fake_dataplane.h"
#include "rpc_client.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/temporary_directory.h"

namespace ringroad::control::test {

using Json = nlohmann::json;
using host::ControlCommandKind;
using host::ControlResult;

inline constexpr NodeId kOne{1}, kTwo{2}, kThree{3};

class ProcessTest : public testing::Test {
 protected:
  explicit ProcessTest(const std::string& group = "") {
    std::ofstream(path_) << Json{
        {"local_node", {{"node_id", 1}, {"bind_address", "10.0.1.1"}}},
        {"cluster_nodes",
         {{{"node_id", 2}, {"endpoints", {{{"address", "10.0.1.2"}}}}},
          {{"node_id", 3}, {"endpoints", {{{"address", "10.0.1.3"}}}}}}},
        {"security", {{"tls", {{"enabled", false}}}}},
        {"ports", {{{"kind", "memif"}, {"socket", "@fabric"}}}},
        {"host", {{"socket", directory_ / "node-1.sock"}}},
        {"control", {{"socket", directory_ / "control.sock"}, {"group", group}}},
        {"metrics", {{"listen", ""}}}};
    const auto config = read_config(path_);
    RR_CHECK(config.ok());
    process_ = std::make_unique<ControlProcess>(
        loop_,
        ControlProcess::Options{.config_file = path_,
                                .config = *config,
                                .version = "0.0.1",
                                .look_interval = milliseconds(200)},
        log_);
    RR_CHECK(process_->start().ok());
    thread_ = std::thread([this] { loop_.run(); });
    client_ = std::make_unique<TestClient>(directory_ / "control.sock");
    prepare_report();
  }
  ~ProcessTest() override {
    asio::post(loop_, [this] { process_->stop(); });
    thread_.join();
  }

  // A dataplane that tells report_, by which its links to nodes 2 and 3 are up. A program is
  // attached to it.
  void start_dataplane() {
    launch_dataplane();
    ASSERT_TRUE(becomes_true([this] { return links_up() == 2; }));
  }

  void prepare_report() {
    report_.time = monotonic_now();
    report_.started = report_.time - seconds(60);
    report_.port_count = report_.loop_count = 1;
    report_.ports[0].is_up = true;
    report_.ports[0].since = report_.started;
    report_.ports[0].queue_count = 1;
    report_.buffers = 4'096;
    report_.buffers_free = 4'000;
    report_.link_count = 2;
    report_.links[0].peer = kTwo;
    report_.links[1].peer = kThree;
    for (int i = 0; i < 2; ++i) {
      auto& link = report_.links[static_cast<std::size_t>(i)];
      link.address = Ipv4Address{0x0a000102u + static_cast<std::uint32_t>(i)};
      link.port = kUdpPortDefault;
      link.state = LinkState::kUp;
      link.since = report_.started;
      link.cipher = LinkCipher::kPlain;
      link.statistics.smoothed_rtt = microseconds(40);
      link.statistics.round_trip.record(40'000, 100);
      link.statistics.outcome(Outcome::kDelivered) = 5;
    }
    report_.dead_after = seconds(1);
    report_.idle = IdlePolicy::kAdaptive;
    report_.stack.drops[static_cast<std::size_t>(DropReason::kUdpChecksum)] = 3;
  }

  void launch_dataplane(const std::string& started_config = "",
                        FakeDataplane::Handler handler = {}) {
    dataplane_ = std::make_unique<FakeDataplane>(directory_ / "node-1.sock", kOne, started_config);
    dataplane_->on_command(std::move(handler));
    dataplane_->keep_time(true);
    auto applications = std::make_unique<host::ApplicationsReport>();
    applications->count = 1;
    applications->rows[0].application_id = 7;
    applications->rows[0].attached = static_cast<std::uint64_t>(report_.started.count);
    std::memcpy(applications->rows[0].name, "gen\xff", 4);  // a program may call itself anything
    dataplane_->set_applications(*applications);
    dataplane_->set_report(report_);  // last, since control may read all of it at once
  }

  // As a node's control process sends it, or passes it on.
  void post_record(NodeId node, const NodeRecord& record, NodeId from = kNoNode) {
    if (from == kNoNode) from = node;
    const std::vector<std::byte> fields = encode(record);
    const GossipMessage message{.records = {{node, InstanceId{7}, ++version_, Nanos{}, fields}}};
    dataplane_->post_message(from, host::kSystemControl, encode(from, message).front());
  }
  void post_summary(const Summary& summary) {
    post_record(summary.node, {.hears = summary.links_up, .summary = summary});
  }
  // The latest own record that control has sent to the node; empty if there is none.
  NodeRecord record_sent_to(NodeId node) {
    NodeRecord latest;
    for (const host::ControlCommand& command : sent_to(node, host::kSystemControl)) {
      const auto message = decode_gossip(kOne, {command.payload, command.length});
      if (!message || message->records.empty()) continue;
      latest = decode_record(kOne, message->records.front().fields).value();
    }
    return latest;
  }

  Json call(const std::string& method, const Json& params = Json::object()) {
    const Json answer = client_->call(method, params);
    if (answer.is_object() && answer.contains("result")) {
      EXPECT_EQ(interface_.check_result(method, answer["result"]), "") << method << answer;
      return answer["result"];
    }
    return answer;
  }
  std::string kind_of(const Json& answer) {
    return answer.contains("error") ? answer["error"]["data"]["kind"].get<std::string>()
                                    : answer.dump();
  }
  // Whether the words stand anywhere in it.
  static bool says(const Json& answer, const std::string& words) {
    return answer.dump().find(words) != std::string::npos;
  }
  // The changes that the dataplane was asked for, as text.
  std::vector<std::string> told() {
    std::vector<std::string> words;
    for (const auto& command : dataplane_->commands()) {
      const std::string node = std::to_string(command.node);
      if (command.kind == ControlCommandKind::kAddPeer) words.push_back("add " + node);
      if (command.kind == ControlCommandKind::kRemovePeer) words.push_back("remove " + node);
      if (command.kind == ControlCommandKind::kSetIdle) words.push_back("idle");
      if (command.kind == ControlCommandKind::kSetDeadAfter) words.push_back("dead after");
    }
    return words;
  }
  // The messages of that type that control has sent to the node.
  std::vector<host::ControlCommand> sent_to(NodeId node, std::uint32_t type) {
    std::vector<host::ControlCommand> sent = dataplane_->commands();
    std::erase_if(sent, [&](const host::ControlCommand& command) {
      return command.kind != ControlCommandKind::kSend || command.node != node.value ||
             command.type != type;
    });
    return sent;
  }
  // The last command but for what control tells its peers once a second, whenever that is.
  host::ControlCommand last_order() {
    const auto commands = dataplane_->commands();
    const auto last = std::find_if(commands.rbegin(), commands.rend(), [](const auto& command) {
      return command.kind != ControlCommandKind::kSend;
    });
    return last == commands.rend() ? host::ControlCommand{} : *last;
  }
  // Answers about a part of the node say, as cluster.status does, why that is not known.
  void expect_told_in_each_view(const std::string& text) {
    const auto texts = [](const Json& problems) {
      std::vector<std::string> found;
      for (const Json& problem : problems) {
        // Without the figure of its age, which grows between two answers.
        found.push_back(problem["text"].get<std::string>().substr(0, 36) +
                        problem["mend"].get<std::string>());
      }
      return found;
    };
    const Json whole = call("cluster.status")["problems"];
    ASSERT_EQ(whole.size(), 1u) << whole;
    EXPECT_TRUE(says(whole, text)) << whole;
    EXPECT_EQ(texts(call("link.list")["problems"]), texts(whole));
    EXPECT_EQ(texts(call("app.list")["problems"]), texts(whole));
    const Json ports = call("port.list");
    EXPECT_EQ(texts(ports["problems"]), texts(whole));
    EXPECT_EQ(ports["ports"][0]["problems"], Json::array()) << "told once";
  }
  // The first of what node.status names as different from the configuration.
  std::string gap() {
    const Json gaps = call("node.status")["config_gaps"];
    return gaps.empty() ? "" : gaps[0].get<std::string>();
  }
  int links_up() { return call("node.status")["links_up"].get<int>(); }
  bool is_attached() { return call("node.status")["dataplane"]["attached"].get<bool>(); }

  TemporaryDirectory directory_;
  std::string path_ = directory_ / "node1.json";
  asio::io_context loop_{1};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  RpcInterface interface_;
  NodeReport report_{};
  std::uint64_t version_ = 0;  // of the records of other nodes
  std::unique_ptr<FakeDataplane> dataplane_;
  std::unique_ptr<ControlProcess> process_;
  std::thread thread_;
  std::unique_ptr<TestClient> client_;
};

}  // namespace ringroad::control::test
