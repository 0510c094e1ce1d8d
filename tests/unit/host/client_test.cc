// The library against a node on other threads: how programs send, bind and receive by dist_net.h.
// client_wait_test.cc has those that wait, client_attach_test.cc those whose node comes and goes.
#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <thread>
#include <vector>

#include "dataplane/client/dist_net.h"
#include "dataplane/host/send_stamp.h"
#include "tests/unit/core/quiet_trace.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

struct OneProgram : testing::Test {
  NodeThread node;
  Client client{node.socket};
};

TEST_F(OneProgram, AttachesSendsReceivesAndIsToldTheOutcome) {
  ASSERT_EQ(client.error, DIST_NET_SUCCESS) << dist_net_last_error();
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  ASSERT_EQ(client.send(1, 7, "hello", DIST_NET_WANT_OUTCOME, 42), DIST_NET_SUCCESS)
      << dist_net_last_error();
  EXPECT_EQ(client.receive(), "hello");
  const auto report = client.outcome();
  EXPECT_EQ(report.token, 42U);
  EXPECT_EQ(report.node, 1U);
  EXPECT_EQ(report.outcome, DIST_NET_DELIVERED);
}

class TakenMessages final : public ringroad::test::QuietTrace {
 public:
  void on_taken(const std::byte*, std::uint64_t stamp, Nanos) override { stamps.push_back(stamp); }

  std::vector<std::uint64_t> stamps;
};

TEST_F(OneProgram, SaysWhenItSentAMessageOnlyWhileTheNodeTraces) {
  ASSERT_TRUE(eventually([&] { return dist_net_is_connected(client, 2); }));
  const auto send = [&] {
    ASSERT_EQ(client.send(2, 7, "hello", DIST_NET_WANT_OUTCOME, 1), DIST_NET_SUCCESS);
    EXPECT_EQ(client.outcome().outcome, DIST_NET_DELIVERED);
  };
  TakenMessages taken;
  send();
  node.pause();
  node.node.set_trace(&taken);
  node.resume();
  const Nanos before = monotonic_now();
  send();
  node.pause();
  node.node.set_trace(nullptr);
  node.resume();
  send();
  ASSERT_EQ(taken.stamps.size(), 1u);
  const auto [called, committed] = SendStamp::decode(taken.stamps[0], monotonic_now());
  EXPECT_LE(before, called);
  EXPECT_LE(called, committed);
}

TEST(SendStamp, HoldsBothTimesForSomeMinutes) {
  const Nanos committed = seconds(1'000'000);
  const SendStamp stamp{.called = committed - microseconds(3), .committed = committed};
  for (const Nanos now : {committed, committed + seconds(600)}) {
    const SendStamp read = SendStamp::decode(stamp.encode(), now);
    EXPECT_EQ(read.called, stamp.called);
    EXPECT_EQ(read.committed, committed);
  }
  const SendStamp long_call{.called = committed - seconds(1), .committed = committed};
  EXPECT_EQ(SendStamp::decode(long_call.encode(), committed).committed, committed);
}

TEST_F(OneProgram, UnboundTypesHaveNoReceiverAndEmptyMessagesArrive) {
  ASSERT_EQ(client.send(1, 9, "x", DIST_NET_WANT_OUTCOME, 1), DIST_NET_SUCCESS);
  EXPECT_EQ(client.outcome().outcome, DIST_NET_NO_RECEIVER);
  ASSERT_EQ(dist_net_bind(client, 9, DIST_NET_BIND_SHARED), DIST_NET_SUCCESS);
  ASSERT_EQ(client.send(1, 9, ""), DIST_NET_SUCCESS);
  dist_net_message_t message;
  ASSERT_TRUE(eventually([&] { return dist_net_receive(client, &message, 1) == 1; }));
  EXPECT_EQ(message.size, 0U);
  EXPECT_EQ(message.from, 1U);
  EXPECT_EQ(message.type, 9U);
  EXPECT_EQ(message.priority, 4U);
  dist_net_release(client, &message, 1);
  ASSERT_EQ(dist_net_unbind(client, 9, DIST_NET_BIND_SHARED), DIST_NET_SUCCESS);
  ASSERT_EQ(client.send(1, 9, "x", DIST_NET_WANT_OUTCOME, 2), DIST_NET_SUCCESS);
  EXPECT_EQ(client.outcome().outcome, DIST_NET_NO_RECEIVER);
}

TEST_F(OneProgram, OneBurstMayGoToSeveralNodesAndAskForSomeOutcomes) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  ASSERT_TRUE(eventually(
      [&] { return dist_net_is_connected(client, 2) && dist_net_is_connected(client, 3); }));
  constexpr std::uint32_t kCount = 150;
  std::vector<std::string> payloads;
  payloads.reserve(kCount);
  std::vector<dist_net_outgoing_t> burst;
  for (std::uint32_t i = 0; i < kCount; ++i) payloads.push_back(std::string(i * 3 % 300, 'a'));
  for (std::uint32_t i = 0; i < kCount; ++i) {
    // Runs of ten to this node, with a message elsewhere between them.
    const raft_node_id_t to = i % 10 != 9 ? 1 : i % 20 == 9 ? 2 : DIST_NET_BROADCAST;
    const std::uint32_t flags = i / 50 == 1 ? DIST_NET_WANT_OUTCOME : 0;
    burst.push_back({to, 7, 4, flags, i, payloads[i].data(), payloads[i].size(), 0});
  }
  ASSERT_EQ(dist_net_send(client, burst.data(), kCount), kCount) << dist_net_last_error();
  std::uint32_t asked = 0;
  for (std::uint32_t i = 0; i < kCount; ++i) {
    EXPECT_EQ(burst[i].accepted, burst[i].node == DIST_NET_BROADCAST ? 2U : 1U) << i;
    if (burst[i].flags != 0) asked += burst[i].accepted;
    if (burst[i].node == 1) {
      EXPECT_EQ(client.receive(), payloads[i]) << i;
    }
  }
  std::map<std::uint64_t, std::uint32_t> told;
  for (std::uint32_t i = 0; i < asked; ++i) {
    const auto report = client.outcome();
    EXPECT_EQ(report.outcome, DIST_NET_DELIVERED);
    ++told[report.token];
  }
  for (const auto& [token, times] : told) EXPECT_EQ(times, burst[token].accepted) << token;
  dist_net_statistics_t statistics;
  ASSERT_EQ(dist_net_get_statistics(client, &statistics), DIST_NET_SUCCESS);
  EXPECT_EQ(statistics.messages_sent, statistics.delivered);
  EXPECT_EQ(statistics.messages_received, kCount - kCount / 10);
}

TEST(Client, ATypeBoundByOneProgramIsTakenForOthers) {
  NodeThread node;
  Client one{node.socket}, two{node.socket};
  ASSERT_EQ(dist_net_bind(one, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  EXPECT_EQ(dist_net_bind(two, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_TYPE_TAKEN);
  EXPECT_EQ(dist_net_bind(two, 0, DIST_NET_BIND_CATCH_ALL), DIST_NET_SUCCESS);
  ASSERT_EQ(one.send(1, 7, "for one"), DIST_NET_SUCCESS);
  ASSERT_EQ(one.send(1, 8, "for two"), DIST_NET_SUCCESS);
  EXPECT_EQ(one.receive(), "for one");
  EXPECT_EQ(two.receive(), "for two");
}

TEST_F(OneProgram, TypesOfRingroadsOwnCannotBeBound) {
  EXPECT_EQ(dist_net_bind(client, DIST_NET_TYPE_MAX, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  for (const std::uint32_t type : {DIST_NET_TYPE_MAX + 1, 0xffffffffU}) {
    EXPECT_EQ(dist_net_bind(client, type, DIST_NET_BIND_EXCLUSIVE), DIST_NET_INVALID_ARGUMENT);
  }
  EXPECT_STREQ(dist_net_last_error(),
               "DIST_NET_INVALID_ARGUMENT: message_type: 4294967295 is Ringroad's own; those of "
               "programs go up to 4294967039");
}

TEST_F(OneProgram, WhatCannotBeSentIsRefusedAtOnceAndSaysWhy) {
  node.node.peer(3).connected = false;
  ASSERT_TRUE(eventually(
      [&] { return dist_net_is_connected(client, 2) && !dist_net_is_connected(client, 3); }));
  EXPECT_EQ(client.send(9, 1, "x"), DIST_NET_NO_SUCH_NODE);
  EXPECT_EQ(client.send(0, 1, "x"), DIST_NET_NO_SUCH_NODE);
  EXPECT_EQ(client.send(3, 1, "x"), DIST_NET_NOT_CONNECTED);
  EXPECT_STREQ(dist_net_last_error(), "DIST_NET_NOT_CONNECTED: node 3, priority 4");
  EXPECT_EQ(client.send(2, 1, std::string(64 * 1024 + 1, 'x')), DIST_NET_TOO_LARGE);
  for (const std::uint32_t priority : {0U, 8U}) {
    dist_net_outgoing_t message{2, 1, priority, 0, 0, "x", 1, 0};
    EXPECT_EQ(dist_net_send(client, &message, 1), 0U);
    EXPECT_EQ(dist_net_error_details().error, DIST_NET_BAD_PRIORITY);
  }
}

TEST(Client, APeerThatDoesNotAnswerFillsItsQuotaAndNothingElse) {
  NodeThread node;
  node.node.peer(2).answers = false;
  Client client{node.socket};
  ASSERT_TRUE(eventually(
      [&] { return dist_net_is_connected(client, 2) && dist_net_is_connected(client, 3); }));
  const std::string payload(1024, 'q');
  std::uint32_t accepted = 0;
  // The ring may be full for a moment while the node catches up; the quota stays full.
  ASSERT_TRUE(eventually([&] {
    while (client.send(2, 1, payload) == DIST_NET_SUCCESS) ++accepted;
    return dist_net_error_details().reason == DIST_NET_REASON_QUOTA_BYTES;
  })) << dist_net_last_error();
  EXPECT_EQ(accepted, 512U);  // half of a megabyte in blocks of 1,024
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_WOULD_BLOCK);
  EXPECT_EQ(dist_net_error_details().node, 2U);
  EXPECT_EQ(dist_net_error_details().limit, 512U * 1024);
  EXPECT_EQ(client.send(3, 1, payload, DIST_NET_WANT_OUTCOME, 5), DIST_NET_SUCCESS)
      << dist_net_last_error();
  EXPECT_EQ(client.outcome().outcome, DIST_NET_DELIVERED);
  node.node.peer(2).answers = true;
  EXPECT_TRUE(eventually([&] { return client.send(2, 1, payload) == DIST_NET_SUCCESS; }));
}

// Nodes 2 and 3 give no outcomes, and node 4 does.
struct StalledPeers : testing::Test {
  void SetUp() override { node.node.peer(2).answers = node.node.peer(3).answers = false; }
  // Returns how many messages were accepted before a limit other than the ring's was reached.
  std::uint32_t fill(raft_node_id_t to, std::size_t size, std::uint32_t burst,
                     std::uint8_t priority = 4) {
    const std::string payload(size, 'q');
    std::vector<dist_net_outgoing_t> messages(burst,
                                              {to, 1, priority, 0, 0, payload.data(), size, 0});
    std::uint32_t accepted = 0;
    EXPECT_TRUE(eventually([&] {
      const std::uint32_t sent = dist_net_send(client, messages.data(), burst);
      accepted += sent;
      return sent < burst && dist_net_error_details().reason != DIST_NET_REASON_RING;
    }));
    return accepted;
  }
  void expect_full(raft_node_id_t to, dist_net_reason_t reason, std::uint64_t limit) {
    EXPECT_EQ(dist_net_error_details().node, to);
    EXPECT_EQ(dist_net_error_details().reason, reason);
    EXPECT_EQ(dist_net_error_details().limit, limit);
  }
  // As if so many of the program's messages of type 1 waited for a receiver on that node.
  void tell_backlog(std::uint16_t to, std::uint32_t messages, bool is_stopped) {
    node.pause();
    node.node.tell_backlog({.node = NodeId{to},
                            .priority = Priority{4},
                            .is_stopped = is_stopped,
                            .type = MessageType{1},
                            .owner = 0,
                            .amount = {messages, messages * 64}});
    node.node.poll(monotonic_now());
    node.resume();
  }
  void TearDown() override { node.stop(); }

  NodeThread node{{NodeId{2}, NodeId{3}, NodeId{4}},
                  [](HostServerConfig& config) { config.limits = {}; }};
  Client client{node.socket};
};

TEST_F(StalledPeers, LeaveSlotsForAHealthyOne) {
  EXPECT_EQ(fill(2, 64, 100), 2'048U);
  EXPECT_EQ(fill(3, 64, 100), 1'024U);
  expect_full(3, DIST_NET_REASON_QUOTA_MESSAGES, 1'024);
  node.node.peer(4).answers = false;
  EXPECT_EQ(fill(4, 300, 100), 512U);
}

TEST_F(StalledPeers, LeaveArenaForAHealthyOne) {
  EXPECT_EQ(fill(2, 32'768, 1), 128U);
  EXPECT_EQ(fill(3, 32'768, 100), 64U);
  expect_full(3, DIST_NET_REASON_QUOTA_BYTES, std::uint64_t{64} * 32'768);
  node.node.peer(4).answers = false;
  EXPECT_EQ(fill(4, 32'768, 1), 32U);
}

struct Priorities : StalledPeers {
  // Ends all messages to node 2, and lets it stall again.
  void complete_all() {
    node.node.peer(2).answers = true;
    EXPECT_TRUE(eventually([&] {
      dist_net_outcome_report_t report;
      dist_net_poll_outcomes(client, &report, 1);
      dist_net_statistics_t statistics{};
      dist_net_get_statistics(client, &statistics);
      return statistics.delivered == statistics.messages_sent;
    }));
    node.pause();
    node.node.peer(2).answers = false;
    node.resume();
  }
};

TEST_F(Priorities, EachThatWasUsedHasASixteenthOfTheQuotaReserved) {
  for (std::uint8_t most_urgent = 7; most_urgent >= 1; --most_urgent) {
    ASSERT_EQ(fill(2, 32'768, 1, most_urgent), 128U);
    complete_all();
    for (const auto& [size, quota] : {std::pair{64U, 2'048U}, {1'024U, 2'048U}, {32'768U, 128U}}) {
      for (const std::uint32_t burst : {1U, 100U}) {
        EXPECT_EQ(fill(2, size, burst, 7), quota - quota / 16 * (7U - most_urgent));
        for (std::uint8_t priority = 6; priority >= most_urgent; --priority) {
          EXPECT_EQ(fill(2, size, burst, priority), quota / 16);
        }
        complete_all();
      }
    }
  }
}

TEST_F(Priorities, LessUrgentBytesDoNotCountAsDelay) {
  constexpr std::uint32_t kWorth = 32'768;
  node.pause();  // the test polls the node, which shows one peer's advice in each pass
  node.node.peer(2).queue_bytes = kWorth;
  for (int pass = 0; pass < 100; ++pass) node.node.poll(monotonic_now());
  node.resume();
  for (const std::uint32_t size : {128U, 1'024U, kWorth}) {
    for (const std::uint32_t burst : {1U, 100U}) {
      for (std::uint8_t priority = 7; priority >= 4; --priority) {
        EXPECT_EQ(fill(2, size, burst, priority), kWorth / size);
        expect_full(2, DIST_NET_REASON_DELAY, kWorth);
      }
      EXPECT_EQ(fill(2, size, burst, 7), 0U);
      complete_all();
    }
  }
}

TEST_F(StalledPeers, AtAnyLimitRefuseABroadcastForAllNodes) {
  for (const std::size_t size : {4U, 8'000U}) {
    fill(size == 4 ? 2 : 3, size, 1);
    const std::string payload(size, 'b');
    dist_net_outgoing_t message{DIST_NET_BROADCAST, 1, 4, 0, 0, payload.data(), size, 0};
    EXPECT_EQ(dist_net_send(client, &message, 1), 0U);
    EXPECT_EQ(dist_net_send_within(client, &message, 1, 1'000), 0U);
    EXPECT_EQ(dist_net_error_details().error, DIST_NET_WOULD_BLOCK);
    EXPECT_EQ(dist_net_accepted_nodes(), 0U);
  }
}

TEST_F(StalledPeers, AreLeftOutOfABroadcastOnlyOnceTheirReaderHasStopped) {
  tell_backlog(3, 256, false);
  EXPECT_EQ(client.send(DIST_NET_BROADCAST, 1, "news"), DIST_NET_WOULD_BLOCK);
  EXPECT_EQ(dist_net_error_details().reason, DIST_NET_REASON_RECEIVER);
  EXPECT_EQ(client.send(DIST_NET_BROADCAST, 2, "another type"), DIST_NET_SUCCESS);
  EXPECT_EQ(dist_net_accepted_nodes(), 0b1110U);

  std::jthread stopper([this] { tell_backlog(3, 256, true); });
  dist_net_outgoing_t message{DIST_NET_BROADCAST, 1, 4, 0, 0, "news", 4, 0};
  ASSERT_EQ(dist_net_send_within(client, &message, 1, 60'000'000), 1U);
  EXPECT_EQ(dist_net_accepted_nodes(), 0b1010U);
  EXPECT_EQ(dist_net_error_details().reason, DIST_NET_REASON_RECEIVER);
  EXPECT_EQ(dist_net_error_details().node, 3U);
}

TEST(Client, ARefusalOfSeveralNodesSaysToTryAgainWhateverTheirIds) {
  for (const auto& [busy, down] : {std::pair<std::uint16_t, std::uint16_t>{2, 3}, {3, 2}}) {
    NodeThread node;
    node.node.peer(busy).answers = false;
    node.node.peer(down).connected = false;
    Client client{node.socket};
    ASSERT_TRUE(eventually([&] {
      while (client.send(busy, 1, "news") == DIST_NET_SUCCESS) continue;
      return dist_net_error_details().reason == DIST_NET_REASON_QUOTA_MESSAGES;
    }));
    EXPECT_EQ(client.send(DIST_NET_BROADCAST, 1, "news"), DIST_NET_WOULD_BLOCK);
    EXPECT_EQ(dist_net_error_details().node, busy);
    node.stop();
  }
}

// Node 2 is slow, node 3 is far and answers a whole window at once, and node 4 keeps up.
using UnequalPeers = StalledPeers;
TEST_F(UnequalPeers, AllGetEachBroadcastOfAFlood) {
  node.pause();  // the test polls the node
  for (std::uint32_t sent = 0, round = 0; sent < 5 * kTransmitUnits;) {
    if (client.send(DIST_NET_BROADCAST, 1, "news") == DIST_NET_SUCCESS) {
      ASSERT_EQ(dist_net_accepted_nodes(), 0b1110U) << sent;
      ++sent;
      continue;
    }
    ASSERT_EQ(dist_net_error_details().error, DIST_NET_WOULD_BLOCK);
    node.node.peer(2).answers_once = 50;
    node.node.peer(3).answers_once = ++round % 40 == 0 ? kTransmitUnits : 1;
    node.node.poll(monotonic_now());
  }
}

TEST(Client, AFullQueueIsWouldBlockWithPeerPriorityAndReason) {
  NodeThread node;
  node.node.peer(2).answers = false;
  node.node.peer(2).queue_max = 10;
  Client client{node.socket};
  ASSERT_TRUE(eventually([&] { return dist_net_is_connected(client, 2); }));
  std::uint32_t accepted = 0;
  // The ring may be full before the node has looked at it.
  ASSERT_TRUE(eventually([&] {
    while (client.send(2, 1, "x", DIST_NET_WANT_OUTCOME, accepted) == DIST_NET_SUCCESS) ++accepted;
    return dist_net_error_details().reason != DIST_NET_REASON_RING;
  }));
  const auto details = dist_net_error_details();
  EXPECT_EQ(details.error, DIST_NET_WOULD_BLOCK);
  EXPECT_EQ(details.reason, DIST_NET_REASON_MESSAGE_CREDIT);
  EXPECT_EQ(details.node, 2U);
  EXPECT_EQ(details.priority, 4U);
  EXPECT_NE(std::string{dist_net_last_error()}.find("node 2, priority 4: link window full"),
            std::string::npos)
      << dist_net_last_error();
  dist_net_statistics_t before{}, after{};
  ASSERT_EQ(dist_net_get_statistics(client, &before), DIST_NET_SUCCESS);
  EXPECT_EQ(client.send(2, 1, "x"), DIST_NET_WOULD_BLOCK);
  ASSERT_EQ(dist_net_get_statistics(client, &after), DIST_NET_SUCCESS);
  EXPECT_EQ(after.would_block, before.would_block + 1);
  // Messages that were accepted while the queue filled wait in the dataplane. None is refused
  // later, and their order stays.
  node.node.peer(2).answers = true;
  for (std::uint32_t i = 0; i < accepted; ++i) {
    const auto report = client.outcome();
    EXPECT_EQ(report.outcome, DIST_NET_DELIVERED);
    EXPECT_EQ(report.token, i);
  }
}

TEST(Client, ABroadcastSaysForHowManyNodesAndTellsEachOutcome) {
  NodeThread node{{NodeId{2}, NodeId{3}, NodeId{64}}};
  node.node.peer(3).connected = false;
  node.node.peer(64).outcome = static_cast<int>(Outcome::kNoReceiver);
  Client client{node.socket};
  ASSERT_TRUE(eventually(
      [&] { return dist_net_is_connected(client, 2) && dist_net_is_connected(client, 64); }));
  dist_net_outgoing_t message{DIST_NET_BROADCAST, 1, 4, DIST_NET_WANT_OUTCOME, 8, "all", 3, 0};
  ASSERT_EQ(dist_net_send(client, &message, 1), 1U);
  EXPECT_EQ(message.accepted, 2U);
  EXPECT_EQ(dist_net_accepted_nodes(), std::uint64_t{1} << 1 | std::uint64_t{1} << 63);
  std::uint32_t seen = 0;
  for (int i = 0; i < 2; ++i) {
    const auto report = client.outcome();
    EXPECT_EQ(report.token, 8U);
    EXPECT_EQ(report.outcome, report.node == 2 ? DIST_NET_DELIVERED : DIST_NET_NO_RECEIVER);
    seen += report.node;
  }
  EXPECT_EQ(seen, 66U);
  node.node.peer(2).connected = false;
  node.node.peer(64).connected = false;
  ASSERT_TRUE(eventually(
      [&] { return !dist_net_is_connected(client, 2) && !dist_net_is_connected(client, 64); }));
  EXPECT_EQ(dist_net_send(client, &message, 1), 0U);
  EXPECT_EQ(message.accepted, 0U);
  EXPECT_EQ(dist_net_accepted_nodes(), 0U);
  EXPECT_EQ(dist_net_error_details().error, DIST_NET_NOT_CONNECTED);
}

TEST_F(OneProgram, ClaimedMemoryIsSentInPlace) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  dist_net_claim_t claim;
  ASSERT_EQ(dist_net_claim(client, 100, &claim), DIST_NET_SUCCESS);
  std::memcpy(claim.data, "in place", 8);
  dist_net_outgoing_t message{1, 7, 4, 0, 0, nullptr, 101, 0};
  EXPECT_EQ(dist_net_commit(client, &claim, &message), DIST_NET_INVALID_ARGUMENT);
  message.size = 8;
  ASSERT_EQ(dist_net_commit(client, &claim, &message), DIST_NET_SUCCESS);
  EXPECT_EQ(claim.data, nullptr);
  EXPECT_EQ(client.receive(), "in place");
  EXPECT_EQ(dist_net_commit(client, &claim, &message), DIST_NET_INVALID_ARGUMENT);
  ASSERT_EQ(dist_net_claim(client, 64, &claim), DIST_NET_SUCCESS);
  dist_net_abandon(client, &claim);
  EXPECT_EQ(claim.data, nullptr);
}

TEST_F(OneProgram, ABurstOfClaimsIsSentInOrderUpToAnInvalidOne) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  const dist_net_outgoing_t common{1, 7, 4, DIST_NET_WANT_OUTCOME, 500, nullptr, 0, 0};
  const auto text_of = [](std::size_t i) {
    return std::string(i % 40 == 9 ? i : 1'000 - i, static_cast<char>(i));
  };
  std::array<dist_net_claim_t, 100> claims;
  for (int round = 0; round < 50; ++round) {  // several times the arena
    ASSERT_EQ(dist_net_claim_burst(client, 1'000, claims.data(), 100), 100);
    for (std::size_t i = 0; i < claims.size(); ++i) {
      claims[i].size = text_of(i).copy(static_cast<char*>(claims[i].data), 1'000);
    }
    claims.back().size = 2'000;
    ASSERT_EQ(dist_net_commit_burst(client, claims.data(), 100, &common), 99u);
    EXPECT_EQ(dist_net_error_details().error, DIST_NET_INVALID_ARGUMENT);
    EXPECT_EQ(dist_net_commit_burst(client, claims.data(), 1, &common), 0u) << "it was cleared";
    dist_net_abandon(client, &claims.back());
    for (std::size_t i = 0; i < 99; ++i) {
      ASSERT_EQ(client.receive(), text_of(i));
      dist_net_outcome_report_t report{};
      ASSERT_TRUE(eventually([&] { return dist_net_poll_outcomes(client, &report, 1) == 1; }));
      ASSERT_EQ(report.token, 500 + i);
    }
  }
  EXPECT_EQ(dist_net_claim_burst(client, 1 << 30, claims.data(), 1), DIST_NET_TOO_LARGE);
}

TEST_F(OneProgram, AClaimOfMoreThanItsMessageNeedsGivesBackAsMuchAsItTook) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  for (int i = 0; i < 1'000; ++i) {  // four times the arena
    dist_net_claim_t claim;
    ASSERT_EQ(dist_net_claim(client, 4'096, &claim), DIST_NET_SUCCESS) << i;
    std::memcpy(claim.data, "short", 5);
    dist_net_outgoing_t message{1, 7, 4, 0, 0, nullptr, 5, 0};
    ASSERT_EQ(dist_net_commit(client, &claim, &message), DIST_NET_SUCCESS) << i;
    ASSERT_EQ(client.receive(), "short");
  }
}

TEST_F(OneProgram, AProgramThatDoesNotReleaseIsHeldBackAndLosesNothing) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  constexpr std::uint32_t kMessages = 10'000;  // more than there are slots
  std::vector<dist_net_message_t> held;
  std::uint32_t sent = 0, read = 0;
  ASSERT_TRUE(eventually([&] {
    if (sent < kMessages && client.send(1, 7, std::to_string(sent)) == DIST_NET_SUCCESS) ++sent;
    dist_net_message_t message;
    while (dist_net_receive(client, &message, 1) == 1) {
      EXPECT_EQ(std::string(static_cast<const char*>(message.payload), message.size),
                std::to_string(read));
      ++read;
      held.push_back(message);
    }
    // Released late and backwards.
    if (held.size() >= 2'048 || read == kMessages) {
      std::reverse(held.begin(), held.end());
      dist_net_release(client, held.data(), static_cast<std::uint32_t>(held.size()));
      held.clear();
    }
    return read == kMessages;
  })) << sent
      << " sent, " << read << " read";
}

TEST(Client, ALiveSubscriberThatHasStoppedIsToldHowManyItMissed) {
  NodeThread node;
  Client sender{node.socket}, subscriber{node.socket};
  ASSERT_EQ(dist_net_bind(subscriber, 7, DIST_NET_BIND_LIVE), DIST_NET_SUCCESS);
  constexpr std::uint64_t kMessages = 10'000;
  dist_net_outgoing_t message{1, 7, 4, 0, 0, "news", 4, 0};
  for (std::uint64_t i = 0; i < kMessages; ++i) {
    ASSERT_EQ(dist_net_send_within(sender, &message, 1, 60'000'000), 1U);
  }
  std::uint64_t received = 0, missed = 0;
  ASSERT_TRUE(eventually([&] {
    for (dist_net_message_t one; dist_net_receive(subscriber, &one, 1) == 1; ++received) {
      dist_net_release(subscriber, &one, 1);
    }
    return dist_net_get_missed(subscriber, &missed) == DIST_NET_SUCCESS &&
           received + missed == kMessages;
  }));
  EXPECT_GT(missed, 0U);
}

TEST_F(OneProgram, TwoThreadsMaySendWhileAThirdReceives) {
  ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  constexpr std::uint32_t kEach = 20'000;
  const auto sending = [&](char name) {
    for (std::uint32_t i = 0; i < kEach;) {
      const std::string payload = name + std::to_string(i);
      if (client.send(1, 7, payload) == DIST_NET_SUCCESS) {
        ++i;
      } else {
        std::this_thread::yield();
      }
    }
  };
  std::thread a{sending, 'a'}, b{sending, 'b'};
  std::map<char, std::uint32_t> next;
  std::vector<dist_net_message_t> messages(64);
  std::uint32_t read = 0;
  EXPECT_TRUE(eventually([&] {
    const std::int32_t got = dist_net_receive(client, messages.data(), 64);
    for (std::int32_t i = 0; i < got; ++i) {
      const auto& message = messages[static_cast<std::size_t>(i)];
      const std::string text{static_cast<const char*>(message.payload), message.size};
      EXPECT_EQ(text.substr(1), std::to_string(next[text[0]]++));  // in order for each sender
    }
    if (got > 0) {
      dist_net_release(client, messages.data(), static_cast<std::uint32_t>(got));
      read += static_cast<std::uint32_t>(got);
    }
    return read == 2 * kEach;
  })) << read;
  a.join();
  b.join();
}

}  // namespace
}  // namespace ringroad::host::test
