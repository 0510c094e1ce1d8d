// Programs that wait for messages, links and room: what wakes them, and what does not.
#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "dataplane/client/dist_net.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

// Until there is nothing to wait for: links become known one after the other.
void wait_for_quiet(dist_net_context_t* context) {
  while (dist_net_wait(context, 20'000) == DIST_NET_SUCCESS) {
  }
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_TIMEOUT);
}

// A program that does not spin, and has nothing to wait for. It hears of node 3 last.
struct QuietClient : Client {
  explicit QuietClient(const NodeThread& node) : Client(node.socket) {
    EXPECT_TRUE(eventually([&] { return dist_net_is_connected(context, 3); }));
    const std::uint64_t sleeps = node.sleeps;
    EXPECT_TRUE(eventually([&] { return node.sleeps > sleeps; }));  // that pass is over
    dist_net_set_spin(context, 0);
    wait_for_quiet(context);
  }
};

// Programs that attached under `poll` do not wake the lcore, so it must not sleep while they are
// attached.
TEST(Client, AProgramThatNeedNotRingIsServedWhenTheLcoreMaySleepAgain) {
  NodeThread node({NodeId{2}}, [](HostServerConfig& config) { config.never_sleeps = true; });
  Client before(node.socket);
  ASSERT_EQ(before.error, DIST_NET_SUCCESS);
  node.host->set_never_sleeps(false);
  Client after(node.socket);
  ASSERT_EQ(after.error, DIST_NET_SUCCESS);
  const std::uint64_t sleeps = node.sleeps;
  ASSERT_EQ(before.send(2, 7, "x", DIST_NET_WANT_OUTCOME, 5), DIST_NET_SUCCESS);
  dist_net_outcome_report_t outcome;
  ASSERT_TRUE(eventually([&] { return dist_net_poll_outcomes(before, &outcome, 1) == 1; }));
  EXPECT_EQ(node.sleeps, sleeps);
  dist_net_close(before.context);
  before.context = nullptr;
  EXPECT_TRUE(eventually([&] { return node.sleeps > sleeps; }));
}

TEST(Client, WaitSleepsAndIsWokenByAMessageAndByItsTimeout) {
  NodeThread node;
  Client sender{node.socket}, receiver{node.socket};
  ASSERT_EQ(dist_net_bind(receiver, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  dist_net_set_spin(receiver, 0);
  wait_for_quiet(receiver);
  for (int i = 0; i < 50; ++i) {
    std::thread sending{[&] { EXPECT_EQ(sender.send(1, 7, "wake"), DIST_NET_SUCCESS); }};
    dist_net_message_t message;
    std::int32_t got = 0;
    while ((got = dist_net_receive(receiver, &message, 1)) == 0) {
      ASSERT_EQ(dist_net_wait(receiver, 60'000'000), DIST_NET_SUCCESS) << dist_net_last_error();
    }
    ASSERT_EQ(got, 1);
    dist_net_release(receiver, &message, 1);
    sending.join();
  }
  dist_net_statistics_t statistics;
  ASSERT_EQ(dist_net_get_statistics(receiver, &statistics), DIST_NET_SUCCESS);
  EXPECT_EQ(statistics.messages_received, 50U);
  EXPECT_GT(statistics.sleeps, 0U);
  EXPECT_GT(node.sleeps, 0U);
}

TEST(Client, TheLongestTimeoutDoesNotEndAtOnce) {
  NodeThread node;
  QuietClient client{node};
  std::atomic<bool> has_begun{false};
  const std::jthread waiting{[&] {
    has_begun = true;
    EXPECT_EQ(dist_net_wait(client, INT64_MAX), DIST_NET_SUCCESS) << dist_net_last_error();
  }};
  EXPECT_TRUE(eventually([&] { return has_begun.load(); }));
  const std::uint64_t sleeps = node.sleeps;
  EXPECT_TRUE(eventually([&] { return node.sleeps > sleeps + 1; }));  // a whole sleep has passed
  node.node.peer(2).connected = false;
}

TEST(Client, AProgramThatHasSentAndPollsForNoOutcomeSleeps) {
  NodeThread node;
  QuietClient client{node};
  ASSERT_EQ(client.send(2, 7, "an answer"), DIST_NET_SUCCESS);
  ASSERT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_SUCCESS);  // there is room again
  int events = 0;
  while (events < 100 && dist_net_wait(client, 20'000) == DIST_NET_SUCCESS) ++events;
  EXPECT_LT(events, 100);
  EXPECT_TRUE(dist_net_arm(client));
  dist_net_disarm(client);
}

TEST(Client, AnOutcomeThatWasAskedForEndsEachWaitUntilItIsPolled) {
  NodeThread node;
  QuietClient client{node};
  ASSERT_EQ(client.send(2, 7, "x", DIST_NET_WANT_OUTCOME, 5), DIST_NET_SUCCESS);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_SUCCESS);
  dist_net_outcome_report_t outcome{};
  ASSERT_TRUE(eventually([&] { return dist_net_poll_outcomes(client, &outcome, 1) == 1; }));
  EXPECT_EQ(outcome.token, 5U);
  wait_for_quiet(client);
}

TEST(Client, AnOutcomeThatAnotherCallHasCollectedEndsTheNextWait) {
  NodeThread node;
  QuietClient client{node};
  ASSERT_EQ(client.send(2, 7, "x", DIST_NET_WANT_OUTCOME, 5), DIST_NET_SUCCESS);
  dist_net_statistics_t statistics{};
  ASSERT_TRUE(eventually([&] {
    return dist_net_get_statistics(client, &statistics) == DIST_NET_SUCCESS &&
           statistics.delivered == 1;
  }));
  EXPECT_EQ(dist_net_wait(client, 1'000'000), DIST_NET_SUCCESS);
  wait_for_quiet(client);
}

TEST(Client, ALinkThatCameUpBeforeTheWaitEndsItAtOnce) {
  NodeThread node;
  node.node.peer(2).connected = false;
  QuietClient client{node};
  for (const bool up : {true, false, true}) {
    // The program looked, and was about to wait, when the link changed.
    node.node.peer(2).connected = up;
    ASSERT_TRUE(eventually([&] { return dist_net_is_connected(client, 2) == up; }));
    const std::uint64_t sleeps = node.sleeps;
    ASSERT_TRUE(eventually([&] { return node.sleeps > sleeps; }));  // that pass is over
    EXPECT_FALSE(dist_net_arm(client));
    EXPECT_FALSE(dist_net_arm(client));  // until it has returned
    ASSERT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_SUCCESS) << dist_net_last_error();
    wait_for_quiet(client);
  }
}

TEST(Client, ALinkThatComesUpEndsAWaitUnderWay) {
  NodeThread node;
  node.node.peer(2).connected = false;
  QuietClient client{node};
  std::thread waiting{[&] {
    EXPECT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_SUCCESS) << dist_net_last_error();
    EXPECT_TRUE(dist_net_is_connected(client, 2));
  }};
  node.node.peer(2).connected = true;
  waiting.join();
}

TEST(Client, RoomThatCameBeforeTheWaitEndsItAtOnce) {
  NodeThread node;
  node.node.peer(2).answers = false;  // no outcome tells of the room
  QuietClient client{node};
  node.pause();
  std::uint32_t accepted = 0;
  while (client.send(2, 1, "x") == DIST_NET_SUCCESS) ++accepted;
  EXPECT_EQ(accepted, kTransmitRing);
  EXPECT_EQ(dist_net_error_details().reason, DIST_NET_REASON_RING);
  wait_for_quiet(client);
  node.resume();
  const std::uint64_t sleeps = node.sleeps;
  ASSERT_TRUE(eventually([&] { return node.sleeps > sleeps; }));  // all of it was taken
  EXPECT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_SUCCESS) << dist_net_last_error();
  EXPECT_EQ(client.send(2, 1, "x"), DIST_NET_SUCCESS);
}

TEST(Client, WhatIsTakenFromARingWithRoomWakesNobody) {
  NodeThread node;
  node.node.peer(2).answers = false;
  QuietClient client{node};
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(client.send(2, 1, "x"), DIST_NET_SUCCESS);
    EXPECT_EQ(dist_net_wait(client, 20'000), DIST_NET_TIMEOUT);
  }
}

TEST(Client, AnEventLoopOfOnesOwnIsWokenThroughTheDescriptor) {
  NodeThread node;
  Client sender{node.socket}, receiver{node.socket};
  ASSERT_EQ(dist_net_bind(receiver, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  ASSERT_EQ(sender.send(1, 7, "one"), DIST_NET_SUCCESS);
  dist_net_message_t message;
  while (dist_net_receive(receiver, &message, 1) == 0) {
    if (dist_net_arm(receiver)) {
      pollfd waiting{dist_net_event_fd(receiver), POLLIN, 0};
      ASSERT_EQ(::poll(&waiting, 1, 60'000), 1);
    }
    dist_net_disarm(receiver);
  }
  dist_net_release(receiver, &message, 1);
}

// A program whose queue to node 2 is full, until the node answers.
struct FullQueue : testing::Test {
  void SetUp() override {
    node.node.peer(2).answers = false;
    node.node.peer(2).queue_max = 10;
    ASSERT_TRUE(eventually([&] { return dist_net_is_connected(client, 2); }));
    ASSERT_TRUE(eventually([&] {
      while (client.send(2, 1, "x") == DIST_NET_SUCCESS) {
      }
      return dist_net_error_details().reason != DIST_NET_REASON_RING;
    }));
  }
  std::uint32_t send_within(std::int64_t timeout_us) {
    dist_net_outgoing_t message{2, 1, 4, 0, 0, "late", 4, 0};
    return dist_net_send_within(client, &message, 1, timeout_us);
  }

  NodeThread node;
  Client client{node.socket};
};

TEST_F(FullQueue, IsWaitedForAsLongAsTheSenderSays) {
  EXPECT_EQ(send_within(10'000), 0u);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_WOULD_BLOCK);
  std::thread answering{[&] { node.node.peer(2).answers = true; }};
  EXPECT_EQ(send_within(-1), 1u) << dist_net_last_error();
  answering.join();
}

TEST_F(FullQueue, IsWaitedForBySeveralThreadsWhileAnotherOneReceives) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  std::thread receiving{[&] {
    dist_net_message_t message;
    std::int32_t got = 0;
    while ((got = dist_net_receive(client, &message, 1)) == 0) {
      EXPECT_EQ(dist_net_wait(client, 60'000'000), DIST_NET_SUCCESS) << dist_net_last_error();
    }
    EXPECT_EQ(got, 1);
    dist_net_release(client, &message, 1);
  }};
  std::atomic<std::uint32_t> sent{0};
  std::vector<std::thread> senders;
  for (int i = 0; i < 4; ++i) {
    senders.emplace_back([&] { sent += send_within(60'000'000); });
  }
  ASSERT_EQ(client.send(1, 7, "for the receiver"), DIST_NET_SUCCESS);
  receiving.join();
  EXPECT_EQ(sent, 0u);
  node.node.peer(2).answers = true;
  for (std::thread& sender : senders) sender.join();
  EXPECT_EQ(sent, 4u);
}

}  // namespace
}  // namespace ringroad::host::test
