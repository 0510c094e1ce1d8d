// Programs that attach to a node, and nodes that start, stop and change while programs run.
#include <gtest/gtest.h>
#include <sys/epoll.h>

#include <fstream>
#include <thread>

#include "dataplane/client/dist_net.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

TEST(Client, PeersThatComeAndGoAreKnownWithoutAttachingAgain) {
  NodeThread node;
  Client program(node.socket);
  ASSERT_EQ(program.error, DIST_NET_SUCCESS);
  EXPECT_EQ(program.send(4, 7, "too early"), DIST_NET_NO_SUCH_NODE);
  node.pause();
  node.node.change_peers({NodeId{2}, NodeId{4}});
  node.resume();
  EXPECT_EQ(program.send(3, 7, "too late"), DIST_NET_NO_SUCH_NODE);
  ASSERT_TRUE(eventually([&] { return program.send(4, 7, "welcome") == DIST_NET_SUCCESS; }));
  dist_net_node_info_t info;
  ASSERT_EQ(dist_net_get_node_info(program, &info), DIST_NET_SUCCESS);
  ASSERT_EQ(info.peer_count, 2u);
  EXPECT_EQ(info.peers[0], 2u);
  EXPECT_EQ(info.peers[1], 4u);
  EXPECT_TRUE(info.connected[1]);
}

TEST(Client, IsToldOfTheKernels) {
  char name[16] = "garbage";
  EXPECT_EQ(dist_net_get_kernels(nullptr, name), DIST_NET_NOT_STARTED);
  NodeThread node({NodeId{2}}, [&](HostServerConfig& config) { config.kernels = "avx512"; });
  Client program(node.socket);
  ASSERT_EQ(program.error, DIST_NET_SUCCESS);
  ASSERT_EQ(dist_net_get_kernels(program, name), DIST_NET_SUCCESS);
  EXPECT_STREQ(name, "avx512");
}

TEST(Client, ALinkIsSeenToEndAndToComeBackThoughAMessageFoundItsEndFirst) {
  NodeThread node;
  Client client{node.socket};
  const auto is_connected = [&] { return dist_net_is_connected(client, 2); };
  for (std::uint8_t priority = 1; priority < kPriorities; ++priority) {
    SCOPED_TRACE(int{priority});
    ASSERT_TRUE(eventually(is_connected));
    node.pause();
    dist_net_outgoing_t message{2, 7, priority, 0, 0, "x", 1, 0};
    ASSERT_EQ(dist_net_send(client, &message, 1), 1);
    node.node.peer(2).connected = false;
    node.resume();
    ASSERT_TRUE(eventually([&] { return !is_connected(); }));
    node.node.peer(2).connected = true;
  }
  EXPECT_TRUE(eventually(is_connected));
}

TEST(Client, WhenTheDataplaneGoesAwayCallsSayDisconnectedAndOutcomesAreUnknown) {
  auto node = std::make_unique<NodeThread>();
  node->node.peer(2).answers = false;
  node->node.keep_bytes = true;
  Client client{node->socket};
  ASSERT_TRUE(eventually([&] { return dist_net_is_connected(client, 2); }));
  ASSERT_EQ(client.send(2, 1, "lost", DIST_NET_WANT_OUTCOME, 3), DIST_NET_SUCCESS);
  ASSERT_TRUE(eventually([&] {
    node->pause();
    const bool is_taken = !node->node.sent.empty();
    node->resume();
    return is_taken;
  }));
  node->stop();
  EXPECT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_DISCONNECTED);
  EXPECT_EQ(client.send(2, 1, "x"), DIST_NET_DISCONNECTED);
  const auto report = client.outcome();
  EXPECT_EQ(report.token, 3U);
  EXPECT_EQ(report.outcome, DIST_NET_UNKNOWN);
  EXPECT_EQ(dist_net_bind(client, 1, DIST_NET_BIND_SHARED), DIST_NET_DISCONNECTED);
  dist_net_message_t message;
  EXPECT_EQ(dist_net_receive(client, &message, 1), DIST_NET_DISCONNECTED);
  EXPECT_EQ(dist_net_reconnect(client), DIST_NET_UNAVAILABLE);
}

TEST(Client, AProgramThatStartsAgainAtOnceGetsItsNameAndNewMessagesOnly) {
  NodeThread node;
  for (int i = 0; i < 200; ++i) {
    Client worker{node.socket, "worker"};
    ASSERT_EQ(worker.error, DIST_NET_SUCCESS) << "start " << i << ": " << dist_net_last_error();
    ASSERT_EQ(dist_net_bind(worker, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
    const std::string number = std::to_string(i);
    ASSERT_EQ(worker.send(1, 7, number), DIST_NET_SUCCESS);
    ASSERT_EQ(worker.receive(), number);
    // Stays unread: the next one must not get it.
    ASSERT_EQ(worker.send(1, 7, "old", DIST_NET_WANT_OUTCOME), DIST_NET_SUCCESS);
    ASSERT_EQ(worker.outcome().outcome, DIST_NET_DELIVERED);
  }
}

TEST(Client, WhatADataplaneLeftInTheRingAsItStoppedWasNotSent) {
  auto node = std::make_unique<NodeThread>();
  Client client{node->socket};
  ASSERT_TRUE(eventually([&] { return dist_net_is_connected(client, 2); }));
  node->pause();
  ASSERT_EQ(client.send(2, 1, "left", DIST_NET_WANT_OUTCOME, 3), DIST_NET_SUCCESS);
  node->stop();
  dist_net_outcome_report_t report{};
  ASSERT_EQ(dist_net_poll_outcomes(client, &report, 1), 1) << "all outcomes come before the error";
  EXPECT_EQ(report.token, 3U);
  EXPECT_EQ(report.outcome, DIST_NET_NOT_SENT);
  EXPECT_EQ(dist_net_poll_outcomes(client, &report, 1), DIST_NET_DISCONNECTED);
}

// A sender with a backlog for a receiver that has not read anything yet.
struct ClosingSender : testing::Test {
  void SetUp() override {
    ASSERT_EQ(dist_net_bind(receiver, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
    ASSERT_EQ(dist_net_bind(*sender, 8, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
    ASSERT_TRUE(eventually([&] {
      while (sender->send(1, 7, std::to_string(sent)) == DIST_NET_SUCCESS) ++sent;
      return sent > flow::ReceiveLedger::kQueueMessages &&
             dist_net_error_details().reason == DIST_NET_REASON_RECEIVER;
    }));
  }

  NodeThread node;
  Client receiver{node.socket};
  std::unique_ptr<Client> sender = std::make_unique<Client>(node.socket);
  std::uint32_t sent = 0;
};

TEST_F(ClosingSender, FreesItsTypesAndThenWaitsForAReceiverThatIsBehind) {
  const std::jthread closing{[&] { sender = nullptr; }};
  ASSERT_TRUE(eventually(
      [&] { return dist_net_bind(receiver, 8, DIST_NET_BIND_EXCLUSIVE) == DIST_NET_SUCCESS; }));
  for (std::uint32_t i = 0; i < sent; ++i) ASSERT_EQ(receiver.receive(), std::to_string(i));
}

TEST_F(ClosingSender, GivesUpOnAReceiverThatDoesNotRead) {
  sender = nullptr;
  EXPECT_TRUE(eventually([&] { return node.attached == 1; }));
}

// A node, and a program that is bound to a type there.
struct RestartedNode : testing::Test {
  std::unique_ptr<NodeThread> start() const {
    return std::make_unique<NodeThread>(
        std::vector{NodeId{2}}, [this](HostServerConfig& config) { config.socket = socket; });
  }
  void restart() {
    node = nullptr;
    node = start();
  }
  void SetUp() override {
    ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  }

  TemporaryDirectory directory;
  const std::string socket = directory / "s";
  std::unique_ptr<NodeThread> node = start();
  Client client{socket};
};

TEST_F(RestartedNode, IsBoundToAgainByReconnecting) {
  restart();
  EXPECT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_DISCONNECTED);
  {
    Client competitor{socket};
    ASSERT_EQ(dist_net_bind(competitor, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
    EXPECT_EQ(dist_net_reconnect(client), DIST_NET_TYPE_TAKEN);
  }
  // A try that failed has forgotten nothing.
  ASSERT_TRUE(eventually([&] { return dist_net_reconnect(client) == DIST_NET_SUCCESS; }))
      << dist_net_last_error();
  ASSERT_EQ(client.send(1, 7, "again"), DIST_NET_SUCCESS);
  EXPECT_EQ(client.receive(), "again");
}

TEST_F(RestartedNode, StillWakesTheEpollOfAProgramThatReconnects) {
  const FileDescriptor loop{::epoll_create1(EPOLL_CLOEXEC)};
  epoll_event event{.events = EPOLLIN};
  ASSERT_EQ(::epoll_ctl(loop.get(), EPOLL_CTL_ADD, dist_net_event_fd(client), &event), 0);
  restart();
  ASSERT_EQ(dist_net_reconnect(client), DIST_NET_SUCCESS);
  Client sender{socket};
  ASSERT_TRUE(eventually([&] {
    if (dist_net_arm(client)) return true;
    dist_net_disarm(client);
    return false;
  }));
  ASSERT_EQ(sender.send(1, 7, "again"), DIST_NET_SUCCESS);
  EXPECT_EQ(::epoll_wait(loop.get(), &event, 1, 20'000), 1);
  dist_net_disarm(client);
  EXPECT_EQ(client.receive(), "again");
}

TEST_F(RestartedNode, LeavesOutcomesAndStatisticsToTheProgramThatReconnects) {
  ASSERT_EQ(client.send(1, 7, "read"), DIST_NET_SUCCESS);
  ASSERT_EQ(client.receive(), "read");
  node->pause();
  for (std::uint64_t token = 0; token < 3; ++token) {
    ASSERT_EQ(client.send(2, 1, "left", DIST_NET_WANT_OUTCOME, token), DIST_NET_SUCCESS);
  }
  node = nullptr;
  const auto expect_not_sent = [&](std::uint64_t token) {
    dist_net_outcome_report_t report{};
    ASSERT_EQ(dist_net_poll_outcomes(client, &report, 1), 1) << token;
    EXPECT_EQ(report.token, token);
    EXPECT_EQ(report.outcome, DIST_NET_NOT_SENT);
  };
  ASSERT_EQ(dist_net_reconnect(client), DIST_NET_UNAVAILABLE);
  expect_not_sent(0);
  ASSERT_EQ(dist_net_reconnect(client), DIST_NET_UNAVAILABLE);
  node = start();
  ASSERT_EQ(dist_net_reconnect(client), DIST_NET_SUCCESS);
  expect_not_sent(1);
  restart();
  ASSERT_EQ(dist_net_reconnect(client), DIST_NET_SUCCESS);
  expect_not_sent(2);
  dist_net_outcome_report_t report{};
  EXPECT_EQ(dist_net_poll_outcomes(client, &report, 1), 0);
  dist_net_statistics_t statistics{};
  ASSERT_EQ(dist_net_get_statistics(client, &statistics), DIST_NET_SUCCESS);
  EXPECT_EQ(statistics.messages_sent, 4U);
  EXPECT_EQ(statistics.delivered, 1U);
  EXPECT_EQ(statistics.not_sent, 3U);
  EXPECT_EQ(statistics.messages_received, 1U);
  EXPECT_EQ(statistics.bytes_received, 4U);
}

TEST_F(RestartedNode, IsBoundToInTheModeThatTheTypeHadLast) {
  {
    Client competitor{socket};
    restart();
    ASSERT_EQ(dist_net_reconnect(competitor), DIST_NET_SUCCESS);
    ASSERT_EQ(dist_net_bind(competitor, 7, DIST_NET_BIND_SHARED), DIST_NET_SUCCESS);
    ASSERT_EQ(dist_net_reconnect(client), DIST_NET_TYPE_TAKEN);
    ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_SHARED), DIST_NET_SUCCESS);
  }
  restart();
  EXPECT_EQ(dist_net_reconnect(client), DIST_NET_SUCCESS) << dist_net_last_error();
}

TEST(Client, TheOriginalFunctionsWorkOnTheDefaultContext) {
  NodeThread node{{NodeId{2}, NodeId{3}}};
  TemporaryDirectory directory;
  const std::string file = directory.path() + "/node.json";
  std::ofstream{file} << R"({"local_node": {"node_id": 1}, "host": {"socket": ")" << node.socket
                      << R"("}})";
  EXPECT_EQ(dist_net_start(nullptr, 0), DIST_NET_NOT_STARTED);
  EXPECT_EQ(dist_net_init(2, file.c_str(), nullptr, nullptr), DIST_NET_CONFIGURATION);
  EXPECT_EQ(dist_net_init(1, "/nowhere.json", nullptr, nullptr), DIST_NET_CONFIGURATION);
  ASSERT_EQ(dist_net_init(1, file.c_str(), nullptr, nullptr), DIST_NET_SUCCESS);
  EXPECT_EQ(dist_net_send_message(1, 1, "x", 1, 4), DIST_NET_NOT_STARTED);
  EXPECT_EQ(dist_net_start("10.0.0.2", 8801), DIST_NET_CONFIGURATION);
  EXPECT_EQ(dist_net_start("10.0.0.1", 8802), DIST_NET_CONFIGURATION);
  ASSERT_EQ(dist_net_start("10.0.0.1", 8801), DIST_NET_SUCCESS) << dist_net_last_error();
  EXPECT_EQ(dist_net_start(nullptr, 0), DIST_NET_ALREADY_STARTED);
  ASSERT_EQ(dist_net_bind(nullptr, 5, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  ASSERT_EQ(dist_net_send_message(1, 5, "self", 4, 4), DIST_NET_SUCCESS);
  dist_net_message_t message;
  ASSERT_TRUE(eventually([&] { return dist_net_receive(nullptr, &message, 1) == 1; }));
  EXPECT_EQ(message.size, 4U);
  dist_net_release(nullptr, &message, 1);
  EXPECT_TRUE(eventually([&] { return dist_net_broadcast_message(6, "all", 3, 4) == 2; }));
  EXPECT_EQ(dist_net_propose("x", 1, 20'000), DIST_NET_NO_CONSENSUS);
  EXPECT_STREQ(dist_net_last_error(),
               "DIST_NET_NO_CONSENSUS: this node takes no part in consensus: "
               "/consensus/directory is not set");
  dist_net_node_info_t info;
  ASSERT_EQ(dist_net_get_node_info(nullptr, &info), DIST_NET_SUCCESS);
  EXPECT_EQ(info.node_id, 1U);
  EXPECT_STREQ(info.bind_address, "10.0.0.1");
  EXPECT_EQ(info.peer_count, 2U);
  EXPECT_EQ(dist_net_stop(), DIST_NET_SUCCESS);
  ASSERT_EQ(dist_net_start(nullptr, 0), DIST_NET_SUCCESS) << dist_net_last_error();
  dist_net_shutdown();
}

TEST(Client, AnotherNodesSocketIsRefused) {
  NodeThread node;
  const dist_net_options_t options{nullptr, node.socket.c_str(), nullptr, 2, 0};
  dist_net_context_t* context = nullptr;
  EXPECT_EQ(dist_net_open(&options, &context), DIST_NET_CONFIGURATION);
}

}  // namespace
}  // namespace ringroad::host::test
