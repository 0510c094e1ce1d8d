// What takes a clock, or exact control of the bytes. tests/e2e/gateway has the protocol's answers.
#include <gtest/gtest.h>

#include "lone_broker.h"

namespace ringroad::gateway::test {
namespace {

TEST(Broker, UnderstandsOperationsWhereverTheyAreCut) {
  const std::string large(40'000, 'x');
  const std::string input = "CONNECT {}\r\nSUB a.* 1\r\nPUB a.b r 40000\r\n" + large +
                            "\r\nHPUB a.c 2 3\r\nhhd\r\nPING\r\n";
  for (const std::size_t step : {1, 2, 3, 7, 4096, 16'384, 100'000}) {
    LoneBroker lone;
    Client& client = lone.add();
    for (std::size_t at = 0; at < input.size(); at += step) {
      lone.broker.receive(client, input.substr(at, step));
    }
    EXPECT_EQ(lone.heard_by(client),
              "MSG a.b 1 r 40000\r\n" + large + "\r\nHMSG a.c 1 2 3\r\nhhd\r\nPONG\r\n")
        << step;
    EXPECT_EQ(lone.broker.pool().used_bytes() + client.partial.size(), 0U);
  }
}

TEST(Broker, GivesEachQueueGroupOneCopyThoughItsPatternsDiffer) {
  LoneBroker lone;
  Client &one = lone.add(), &two = lone.add();
  lone.broker.receive(one, "CONNECT\nSUB a.* g 1\nSUB a.b h 2\n");
  lone.broker.receive(two, "CONNECT\nSUB > g 1\n");
  for (int i = 0; i < 100; ++i) EXPECT_EQ(lone.broker.deliver({.subject = "a.b"}, {}), 2U);
  EXPECT_EQ(one.subscriptions["1"].delivered + two.subscriptions["1"].delivered, 100U);
  EXPECT_GT(std::min(one.subscriptions["1"].delivered, two.subscriptions["1"].delivered), 25U);
  lone.broker.close(one, {});
  EXPECT_EQ(lone.broker.deliver({.subject = "a.b"}, {}), 1U);
  lone.heard_by(one);
  EXPECT_EQ(lone.patterns, 1);
}

TEST(Broker, NamesTheMemberOfEachQueueGroupThatGotTheMessage) {
  LoneBroker lone;
  for (const char* const subscription : {"SUB a 1\n", "SUB a g 1\n", "SUB * h 1\n"}) {
    Client& client = lone.add();
    client.id = lone.clients.size();
    lone.broker.receive(client, std::string("CONNECT\n").append(subscription));
  }
  lone.broker.deliver({.subject = "a"}, {});
  EXPECT_EQ(lone.broker.served_clients(), (std::vector<std::uint64_t>{2, 3}));
  lone.broker.deliver({.subject = "a.b"}, {});
  EXPECT_TRUE(lone.broker.served_clients().empty());
}

TEST(Broker, HoldsThePongsAfterASubscriptionUntilItIsAnnounced) {
  LoneBroker lone;
  Client &one = lone.add(), &two = lone.add();
  lone.pongs_held_at = seconds(1);
  lone.broker.receive(one, "CONNECT\nSUB a 1\nPING\nPING\n");
  lone.broker.receive(two, "CONNECT\nSUB _INBOX.x 1\nPING\n");
  EXPECT_EQ(lone.heard_by(two), "PONG\r\n") << "replies need no announcement";
  lone.pongs_held_at = seconds(2);
  lone.broker.receive(one, "SUB b 2\nPING\n");
  lone.broker.release_pongs(seconds(1));
  EXPECT_EQ(lone.heard_by(one), "");
  lone.broker.release_pongs(seconds(2));
  EXPECT_EQ(lone.heard_by(one), "PONG\r\nPONG\r\n");
  lone.broker.receive(one, "WRONG\n");
  EXPECT_TRUE(lone.heard_by(one).starts_with("PONG\r\n-ERR"));
  EXPECT_FALSE(lone.broker.holds_pongs());
}

TEST(Broker, HoldsOnlySoManyPongsOfAClient) {
  LoneBroker lone;
  Client& client = lone.add();
  lone.pongs_held_at = seconds(1);
  lone.broker.receive(client, "CONNECT\nSUB a 1\n");
  for (int i = 0; i < 4097; ++i) lone.broker.receive(client, "PING\n");
  EXPECT_EQ(lone.heard_by(client), "PONG\r\n");
  lone.broker.evict(client);
  EXPECT_FALSE(lone.broker.holds_pongs());
}

TEST(Broker, PingsASilentClientTwiceAndThenHangsUp) {
  LoneBroker lone;
  Client &silent = lone.add(), &awake = lone.add();
  std::string heard;
  for (int second = 0; second <= 90; ++second) {
    for (Client* const client : {&silent, &awake}) lone.broker.tick(*client, seconds(second));
    heard += lone.heard_by(silent);
    if (!lone.heard_by(awake).empty()) lone.broker.receive(awake, "PONG\r\n");
  }
  EXPECT_EQ(heard, "PING\r\nPING\r\n-ERR 'Stale Connection'\r\n");
  EXPECT_TRUE(awake.is_open());
}

TEST(Broker, WaitsTenSecondsForAGreeting) {
  LoneBroker lone;
  Client& client = lone.clients.emplace_back(lone.broker.pool());
  lone.broker.open(client, std::nullopt, Nanos{});
  lone.broker.receive(client, "CONNECT {");
  lone.broker.tick(client, seconds(9));
  EXPECT_TRUE(client.is_open());
  lone.broker.tick(client, seconds(10));
  EXPECT_EQ(lone.heard_by(client), "-ERR 'Authentication Timeout'\r\n");
}

TEST(Broker, GivesUpAClientThatReadsNothing) {
  LoneBroker lone;
  Client& client = lone.add();
  lone.broker.receive(client, "PING\r\n");
  for (int second = 0; second <= 10; ++second) lone.broker.tick(client, seconds(second));
  EXPECT_EQ(client.fate, "Slow Consumer");
  for (int second = 11; second <= 21; ++second) lone.broker.tick(client, seconds(second));
  EXPECT_EQ(client.state, Client::State::kClosed);
  EXPECT_EQ(lone.broker.pool().used_bytes(), 0U);
}

TEST(Broker, BoundsWhatOneClientAndAllClientsHold) {
  LoneBroker lone({.subscription_bytes_max = 1000, .held_bytes_max = 30'000});
  Client& client = lone.add();
  lone.broker.receive(client, "CONNECT\nSUB a 1\nSUB b 2\n");
  EXPECT_EQ(lone.heard_by(client), "-ERR 'maximum subscriptions exceeded'\r\n");
  EXPECT_FALSE(lone.broker.is_overfull());
  lone.broker.receive(client, "PUB a 50000\r\n" + std::string(40'000, 'x'));
  EXPECT_TRUE(lone.broker.is_overfull());
  lone.broker.evict(client);
  EXPECT_FALSE(lone.broker.is_overfull());
  EXPECT_EQ(lone.patterns, 0);
}

TEST(Broker, BoundsTheQueueGroupsOfAllClients) {
  LoneBroker lone({.group_bytes_max = 1});
  Client &one = lone.add(), &two = lone.add();
  lone.broker.receive(one, "CONNECT\nSUB a g 1\n");
  lone.broker.receive(two, "CONNECT\nSUB b g 1\nSUB b 2\n");
  EXPECT_EQ(lone.heard_by(two), "-ERR 'maximum subscriptions exceeded'\r\n");
  lone.broker.receive(one, "UNSUB 1\n");
  lone.broker.receive(two, "SUB b g 1\n");
  EXPECT_EQ(two.subscriptions.size(), 2U);
}

TEST(Broker, AClientWithTooManyQueueGroupsLeavesSomeForOthers) {
  LoneBroker lone({.group_bytes_max = 128 * 528});
  std::vector<std::size_t> counts;
  for (const std::string group : {"a", "b", "c"}) {
    Client& client = lone.add();
    for (int i = 1000; i < 1200; ++i) {
      const std::string number = std::to_string(i);
      lone.broker.receive(client, std::string("SUB ")
                                      .append(number)
                                      .append(" ")
                                      .append(group)
                                      .append(" ")
                                      .append(number)
                                      .append("\n"));
    }
    counts.push_back(client.subscriptions.size());
  }
  EXPECT_EQ(counts, (std::vector<std::size_t>{129, 8, 4}));
}

TEST(Broker, HangsUpOnTheNinthGreeting) {
  LoneBroker lone;
  Client& client = lone.add();
  for (int i = 0; i < 8; ++i) lone.broker.receive(client, "CONNECT\n");
  EXPECT_TRUE(client.is_open());
  lone.broker.receive(client, "CONNECT\n");
  EXPECT_EQ(client.fate, "Authorization Violation");
}

TEST(Envelope, KeepsAClientsHeadersApartFromTheGateways) {
  const Message message{.subject = "a", .headers = "NATS/1.0 503\r\nRingroad-Reply: x\r\n\r\n"};
  const std::string text = encode_envelope(message, "topic");
  const Envelope envelope = decode_envelope(text);
  EXPECT_EQ(envelope.subject, "a");
  EXPECT_EQ(envelope.reply, "");
  EXPECT_EQ(envelope.headers, message.headers);
  EXPECT_EQ(decode_envelope("Of: an agent\r\n").headers, "NATS/1.0\r\nOf: an agent\r\n\r\n");
  EXPECT_EQ(decode_envelope("Ringroad-Reply: two words\r\n").reply, "");
}

}  // namespace
}  // namespace ringroad::gateway::test
