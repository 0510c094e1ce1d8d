// Two whole nodes in one process, joined by a patch cable, under a time of the test's own: what
// arrives, what is told of it, and that every buffer comes back.
#include "dataplane/node/node.h"

#include <gtest/gtest.h>
#include <rte_eal.h>
#include <rte_mempool.h>

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <vector>

#include "dataplane/net/headers.h"
#include "dataplane/node/node_wire.h"
#include "tests/pmd/node/node_pair.h"
#include "tests/unit/net/ipv6_packets.h"

namespace ringroad {
namespace {

TEST_F(NodePair, AMessageArrivesWholeAndItsOutcomeIsDelivered) {
  ASSERT_TRUE(connect_and_bind());
  const std::string text(1'000, 'x');
  ASSERT_EQ(send(0, text, 42), SendResult::kAccepted);
  expect_arrival({text});
  EXPECT_EQ(endpoints_[1].from, NodeId{1});
  EXPECT_EQ(endpoints_[0].outcomes[42], std::vector<Outcome>{Outcome::kDelivered});
  EXPECT_EQ(endpoints_[1].shown, 1u);
}

// A node that is killed has told no sender of a message that its program never saw.
TEST_F(NodePair, AProgramSeesAMessageBeforeItsSenderIsTold) {
  ASSERT_TRUE(connect_and_bind());
  std::size_t frames = 0;
  cable_->lose = [&](const rte_mbuf* /*packet*/) {
    ++frames;
    EXPECT_EQ(endpoints_[1].shown, endpoints_[1].received.size());
    return false;
  };
  ASSERT_EQ(send(0, std::string(100, 'x'), 1), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return !endpoints_[0].outcomes.empty(); }));
  EXPECT_GE(frames, 2u);
}

TEST_F(NodePair, AMessageOfAnUnboundTypeHasNoReceiver) {
  ASSERT_TRUE(connect());
  ASSERT_EQ(send(0, "nobody", 1), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return !endpoints_[0].outcomes.empty(); }));
  EXPECT_EQ(endpoints_[0].outcomes[1], std::vector<Outcome>{Outcome::kNoReceiver});
  EXPECT_EQ(nodes_[1]->statistics().messages_no_receiver, 1u);
}

TEST_F(NodePair, AMessageOfManyFramesIsPutTogetherAgain) {
  ASSERT_TRUE(connect_and_bind());
  std::string text(64 * 1024, '\0');
  for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(i * 31 + i / 251);
  int lost = 0;
  cable_->lose = [&](const rte_mbuf* packet) {
    return rte_pktmbuf_data_len(packet) > 4'000 && ++lost % 3 == 0;
  };
  send_all({text});
  expect_arrival({text});
  EXPECT_GT(lost, 3);
}

constexpr std::uint16_t kHopMtu = 1'500;
const std::string kLongText(20'000, 'x');

bool is_too_long(const rte_mbuf* packet) {
  return rte_pktmbuf_data_len(packet) > ethernet::kBytes + kHopMtu;
}

TEST_F(NodePair, AMessageArrivesOverAPathThatHasBegunToDropLongPackets) {
  ASSERT_TRUE(connect_and_bind());
  cable_->lose = is_too_long;
  send_all({kLongText});
  expect_arrival({kLongText}, seconds(1));
  const NodeReport& report = report_of(0);
  EXPECT_EQ(report.links[0].frame_bytes_max, kMtu - Stack::kIpv4AndUdpBytes);
  EXPECT_LE(report.links[0].path_frame_bytes, kHopMtu - Stack::kIpv4AndUdpBytes);
  EXPECT_EQ(report.ports[0].mtu, kMtu);
}

// A router's reply to a node that sent a packet too long for the next hop. `seen` is the packet,
// from its IP header on.
using RoutersWord = test::Packet (*)(std::span<const std::uint8_t> seen, std::uint16_t node);

MacAddress mac_of(std::uint16_t node) { return node == 1 ? test::kOurMac : test::kPeerMac; }

test::Packet routers_word(std::span<const std::uint8_t> seen, std::uint16_t node) {
  return test::too_long_packet(kHopMtu, seen.first(Stack::kIpv4AndUdpBytes + kFrameHeaderBytes),
                               {.to = mac_of(node),
                                .source = Ipv4Address{0x0a4d00fe},
                                .destination = Ipv4Address{0x0a4d0000u + node}});
}

// Has a router lose long packets, and tell their senders by `word`.
void add_router(PatchCable& cable, RoutersWord word) {
  cable.lose = [&cable, word](const rte_mbuf* packet) {
    if (!is_too_long(packet)) return false;
    const std::span seen(rte_pktmbuf_mtod(packet, const std::uint8_t*), packet->data_len);
    const std::uint16_t sender = seen[ethernet::kSource + 5];  // the end of its MAC
    const test::Packet told = word(seen.subspan(ethernet::kBytes), sender);
    cable.direction[sender - 1].push_back(buffer_of(packet->pool, told));
    return true;
  };
}

TEST_F(NodePair, ARoutersWordMakesFramesShorterAtOnce) {
  ASSERT_TRUE(connect_and_bind());
  add_router(*cable_, routers_word);
  send_all({kLongText});
  for (int i = 0; i < 5; ++i) pass();
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->path_frame_bytes(), kHopMtu - Stack::kIpv4AndUdpBytes);
  expect_arrival({kLongText}, milliseconds(20));
}

template <PortKind kKind>
class KindNodePair : public NodePair {
 protected:
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = node_config(self, peer);
    config.ports[0].kind = kKind;
    return config;
  }
};
using CardNodePair = KindNodePair<PortKind::kNic>;
using KernelNodePair = KindNodePair<PortKind::kAfXdp>;

// A link has a window only where both ends tell how long frames waited for them.
TEST_F(CardNodePair, ALinkGivesWayToOthersOnItsPath) {
  EXPECT_NE(nodes_[0]->link(NodeId{2})->config().features & kFeatureWaits, 0u);
}
TEST_F(KernelNodePair, ALinkDoesNotTakeWaitsForTheKernelForABottleneck) {
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->config().features & kFeatureWaits, 0u);
}
TEST_F(NodePair, ALinkOverSharedMemoryTakesAllOfIt) {
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->config().features & kFeatureWaits, 0u);
}

IpAddress ipv6_of(std::uint16_t node) { return *parse_ip("fd00::" + std::to_string(node)); }

class Ipv6NodePair : public NodePair {
 protected:
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = node_config(self, peer);
    config.local_node.bind_address = ipv6_of(self);
    config.cluster_nodes[0].address = ipv6_of(peer);
    config.ports[0].prefix_length = 64;
    return config;
  }
};

// The frames of a new session fit every path: none has to be lost first.
TEST_F(Ipv6NodePair, LongMessagesArriveOverAPathOfOrdinaryPackets) {
  cable_->lose = is_too_long;
  const Link& link = *nodes_[0]->link(NodeId{2});
  ASSERT_TRUE(run_until([&] { return link.state() == LinkState::kUp; }));
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  send_all({kLongText});
  expect_arrival({kLongText});
  EXPECT_EQ(link.statistics().frames_lost, 0u);
  EXPECT_TRUE(
      run_until([&] { return link.path_frame_bytes() == kHopMtu - Stack::kIpv6AndUdpBytes; }));
  const NodeReport& report = report_of(0);
  EXPECT_EQ(report.links[0].address, ipv6_of(2));
  EXPECT_EQ(report.links[0].frame_bytes_max, kMtu - Stack::kIpv6AndUdpBytes);
}

test::Packet routers_ipv6_word(std::span<const std::uint8_t> seen, std::uint16_t node) {
  return test::too_big_packet(
      kHopMtu, seen.first(Stack::kIpv6AndUdpBytes + kFrameHeaderBytes),
      {.to = mac_of(node), .source = ipv6_of(99), .destination = ipv6_of(node)});
}

TEST_F(Ipv6NodePair, ARoutersWordMakesFramesShorterAtOnce) {
  ASSERT_TRUE(connect_and_bind());
  add_router(*cable_, routers_ipv6_word);
  send_all({kLongText});
  for (int i = 0; i < 5; ++i) pass();
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->path_frame_bytes(), kHopMtu - Stack::kIpv6AndUdpBytes);
  expect_arrival({kLongText}, milliseconds(20));
}

TEST_F(NodePair, ABusyReceiverGetsEverythingLaterAndInOrder) {
  ASSERT_TRUE(connect_and_bind());
  endpoints_[1].busy = true;
  std::vector<std::string> sent;
  for (int i = 0; i < 500; ++i) sent.push_back("message " + std::to_string(i));
  send_all(sent);
  for (int i = 0; i < 10'000; ++i) pass();
  EXPECT_TRUE(endpoints_[1].received.empty());
  EXPECT_TRUE(endpoints_[0].outcomes.empty());
  endpoints_[1].busy = false;
  expect_arrival(sent);
}

TEST_F(NodePair, SharedReceiversEachGetAMessageOnceThoughOneIsBusy) {
  RecordingEndpoint second;
  nodes_[1]->attach(5, second);
  ASSERT_TRUE(connect());
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{7}, BindMode::kShared), BindResult::kBound);
  ASSERT_EQ(nodes_[1]->bind(5, MessageType{7}, BindMode::kShared), BindResult::kBound);
  second.busy = true;
  const std::vector<std::string> sent = {"one", "two"};
  send_all(sent);
  ASSERT_TRUE(run_until([&] { return endpoints_[1].received.size() == 1; }));
  for (int i = 0; i < 1'000; ++i) pass();
  EXPECT_TRUE(endpoints_[0].outcomes.empty());
  second.busy = false;
  expect_arrival(sent);
  EXPECT_EQ(second.received, sent);
  nodes_[1]->detach(5);
}

TEST_F(NodePair, WithinANodeAMessageNeverTouchesThePort) {
  ASSERT_EQ(nodes_[0]->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  const OutboundMessage message = message_to(1, "to myself", 9);
  EXPECT_EQ(nodes_[0]->sender().send(message), SendResult::kAccepted);
  EXPECT_EQ(endpoints_[0].received, std::vector<std::string>{"to myself"});
  EXPECT_EQ(endpoints_[0].outcomes[9], std::vector<Outcome>{Outcome::kDelivered});
  endpoints_[0].busy = true;
  EXPECT_EQ(nodes_[0]->sender().send(message), SendResult::kQueueFull);
}

TEST_F(NodePair, WithinANodeEachSharedReceiverGetsAMessageOnceThoughOthersSendToo) {
  RecordingEndpoint busy, other_sender;
  nodes_[0]->attach(5, busy);
  nodes_[0]->attach(6, other_sender);
  ASSERT_EQ(nodes_[0]->bind(0, MessageType{7}, BindMode::kShared), BindResult::kBound);
  ASSERT_EQ(nodes_[0]->bind(5, MessageType{7}, BindMode::kShared), BindResult::kBound);
  busy.busy = true;
  const OutboundMessage message = message_to(1, "to both", 1);
  OutboundMessage elsewhere = message_to(1, "to nobody", 77, 8);
  elsewhere.owner = 6;
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(nodes_[0]->sender().send(message), SendResult::kQueueFull);
    EXPECT_EQ(nodes_[0]->sender().send(elsewhere), SendResult::kAccepted);
    nodes_[0]->poll(now_);
  }
  busy.busy = false;
  EXPECT_EQ(nodes_[0]->sender().send(message), SendResult::kAccepted);
  EXPECT_EQ(endpoints_[0].received, std::vector<std::string>{"to both"});
  EXPECT_EQ(busy.received, std::vector<std::string>{"to both"});
  nodes_[0]->detach(5);
  nodes_[0]->detach(6);
}

TEST_F(NodePair, AMessageThatAllSharedReceiversRefuseIsNotCalledDelivered) {
  RecordingEndpoint second;
  nodes_[1]->attach(5, second);
  for (const std::uint16_t index : std::array<std::uint16_t, 2>{0, 5}) {
    ASSERT_EQ(nodes_[1]->bind(index, MessageType{7}, BindMode::kShared), BindResult::kBound);
  }
  endpoints_[1].refuses = second.refuses = true;
  ASSERT_TRUE(connect());
  ASSERT_EQ(send(0, "anybody", 1), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.contains(1); }));
  EXPECT_EQ(endpoints_[0].outcomes[1], std::vector<Outcome>{Outcome::kNoReceiver});
  nodes_[1]->detach(5);
}

TEST_F(NodePair, ANodeThatStopsSaysGoodbye) {
  ASSERT_TRUE(connect());
  EXPECT_EQ(nodes_[0]->links_up(), std::uint64_t{1} << 1);
  nodes_[1]->close(now_);
  nodes_[1].reset();
  EXPECT_TRUE(
      run_until([&] { return !nodes_[0]->sender().is_connected(NodeId{2}); }, milliseconds(1)))
      << "the peer found out by silence only";
  EXPECT_EQ(nodes_[0]->links_up(), 0u);
}

TEST_F(NodePair, ANodeThatLeavesBeforeItStopsLeavesNoOutcomeUnknown) {
  ASSERT_TRUE(connect());
  for (const auto& node : nodes_) {
    ASSERT_EQ(node->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  }
  std::uint64_t sent = 0;
  const auto send_some = [&] {
    for (int i = 0; i < 50; ++i) {
      ASSERT_EQ(send(0, "message " + std::to_string(sent), sent), SendResult::kAccepted);
      ++sent;
    }
  };
  ASSERT_EQ(send(1, "last words", 1), SendResult::kAccepted);
  send_some();
  ASSERT_TRUE(run_until([&] { return !endpoints_[1].received.empty(); }));
  send_some();
  nodes_[1]->leave();
  EXPECT_EQ(send(1, "too late", 2), SendResult::kNotConnected);
  send_some();
  ASSERT_TRUE(run_until([&] { return nodes_[1]->has_left(); }, milliseconds(100)));
  EXPECT_EQ(endpoints_[0].received, std::vector<std::string>{"last words"});
  nodes_[1]->close(now_);
  nodes_[1].reset();
  ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.size() == sent; }));
  std::size_t delivered = 0;
  for (const auto& [token, outcomes] : endpoints_[0].outcomes) {
    ASSERT_EQ(outcomes.size(), 1u);
    EXPECT_NE(outcomes[0], Outcome::kUnknown) << "message " << token;
    delivered += outcomes[0] == Outcome::kDelivered ? 1 : 0;
  }
  EXPECT_EQ(delivered, endpoints_[1].received.size());
  EXPECT_LT(delivered, sent) << "nothing came while it left";
}

TEST_F(NodePair, AReportCountsWhatWasDroppedByReason) {
  ASSERT_TRUE(connect());
  int count = 0;
  cable_->lose = [&](const rte_mbuf* packet) {
    auto* bytes = rte_pktmbuf_mtod(packet, std::uint8_t*);
    if (rte_pktmbuf_data_len(packet) > 500 && count++ == 0) bytes[300] ^= 1;
    return false;
  };
  ASSERT_EQ(send(0, std::string(1'000, 'x'), 1), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.contains(1); }));
  const NodeReport& report = report_of(1);
  EXPECT_EQ(report.node.frame_errors[static_cast<int>(FrameError::kChecksum)], 1u);
  EXPECT_EQ(report.link_count, 1u);
  EXPECT_NE(describe(report).find("frame dropped: "), std::string::npos);
}

TEST_F(NodePair, ADetachedEndpointHearsNothingAndItsMemoryIsFree) {
  ASSERT_TRUE(connect_and_bind());
  cable_->plugged = false;
  {
    std::string text(8'000, 'a');
    for (int i = 0; i < 100; ++i) ASSERT_EQ(send(0, text, i), SendResult::kAccepted);
    pass();
    nodes_[0]->detach(0);
    std::fill(text.begin(), text.end(), 'b');
  }
  endpoints_[0].outcomes.clear();
  cable_->plugged = true;
  for (int i = 0; i < 20'000; ++i) pass();
  EXPECT_TRUE(endpoints_[0].outcomes.empty());
  for (const std::string& text : endpoints_[1].received) {
    EXPECT_EQ(text.find('b'), std::string::npos) << "memory was read after detach";
  }
  nodes_[0]->attach(0, endpoints_[0]);
}

TEST_F(NodePair, ARestartedPeerIsMetAgainAndWhatWasInFlightIsToldUnknown) {
  ASSERT_TRUE(connect_and_bind());
  cable_->lose = [](const rte_mbuf*) { return true; };
  ASSERT_EQ(send(0, "in flight", 1), SendResult::kAccepted);
  for (int i = 0; i < 10; ++i) pass();
  nodes_[1].reset();
  cable_->lose = nullptr;
  start_node(1, 999);
  ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.contains(1); }));
  EXPECT_EQ(endpoints_[0].outcomes[1], std::vector<Outcome>{Outcome::kUnknown});
  ASSERT_TRUE(connect_and_bind());
  ASSERT_EQ(send(0, "again", 2), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.contains(2); }));
  EXPECT_EQ(endpoints_[1].received, std::vector<std::string>{"again"});
}

// Each time that a pass sends costs a quick exchange some of its round trip.
TEST_F(NodePair, APassSendsOnceWhereOnlyControlsAreDue) {
  ASSERT_TRUE(connect());
  for (auto& node : nodes_) {
    ASSERT_EQ(node->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  }
  const auto poll = [&](std::size_t i) {
    now_ = now_ + microseconds(1);
    const std::uint64_t before = ports_[i]->statistics().packets_sent;
    nodes_[i]->poll(now_);
    return ports_[i]->statistics().packets_sent - before;
  };
  std::uint64_t first_sent = 0;  // packets, until the timers run
  ports_[0]->on_service = [&] { first_sent = ports_[0]->statistics().packets_sent; };
  endpoints_[0].when_outcome = [&] { EXPECT_EQ(send(0, "next", 2), SendResult::kAccepted); };
  ASSERT_EQ(send(0, "question", 1), SendResult::kAccepted);
  ASSERT_EQ(poll(0), 1u);
  ASSERT_EQ(send(1, "answer", 1), SendResult::kAccepted);
  ASSERT_EQ(poll(1), 1u) << "the outcome goes with it";

  (void)poll(0);
  endpoints_[0].when_outcome = nullptr;
  EXPECT_EQ(endpoints_[0].received, std::vector<std::string>{"answer"});
  ASSERT_EQ(endpoints_[0].outcomes.size(), 1u) << "the controls were read";
  EXPECT_EQ(ports_[0]->statistics().packets_sent, first_sent);
  EXPECT_EQ(poll(0), 1u) << "the next pass sends what they brought";
}

// A port that lends its memory for some packets and has others copied.
TEST_F(NodePair, FramesBuiltInPlaceAndCopiedOnesKeepTheirOrder) {
  for (std::uint32_t refuse_every : {7u, 1'000'000u}) {
    for (auto& port : ports_) port->lend_from(pool_, refuse_every);
    ASSERT_TRUE(connect());
    (void)nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive);
    for (auto& endpoint : endpoints_) endpoint.received.clear(), endpoint.outcomes.clear();
    std::vector<std::string> sent;
    for (int i = 0; i < 300; ++i) sent.push_back(std::to_string(i) + std::string(i * 40, 'x'));
    send_all(sent);
    expect_arrival(sent);
    EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().frames_lost, 0u);
  }
  EXPECT_GT(ports_[0]->built_in_place, 100u);
}

TEST_F(NodePair, AFullPortThatLendsItsMemoryIsLookedAtAgainSoon) {
  for (auto& port : ports_) port->lend_from(pool_, 1'000'000);
  ASSERT_TRUE(connect_and_bind());
  const std::vector<std::string> sent(20, std::string(8'000, 'f'));
  earn_credit_for(sent);
  cable_->depth = 2;
  send_all(sent);
  nodes_[0]->poll(now_);
  EXPECT_EQ(cable_->direction[1].size(), 2u);
  EXPECT_LE(nodes_[0]->next_deadline(), now_ + microseconds(20)) << "no bell tells of room";
  expect_arrival(sent);
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().frames_lost, 0u);
}

// Else a link would take the backlog of its own node for a queue in the network.
TEST_F(NodePair, APortThatIsNeverEmptyTellsHowLongAPacketMayHaveWaited) {
  Wire wire(*ports_[0], *ports_[0], pool_, stack_config(nodes_[0]->config(), *ports_[0]));
  const auto take_burst = [&] {
    now_ = now_ + microseconds(10);
    struct : DatagramsSink {
      bool on_datagrams(const Datagrams&) override { return false; }
    } nobody;
    return wire.receive(now_, nobody,
                        [](rte_mbuf* packet, auto&&...) { rte_pktmbuf_free(packet); });
  };
  while (take_burst() != 0) continue;
  for (int i = 0; i < 12; ++i) {  // a pass takes five of 9,000 bytes
    rte_mbuf* packet = rte_pktmbuf_alloc(pool_);
    ASSERT_NE(rte_pktmbuf_append(packet, 60), nullptr);
    cable_->direction[0].push_back(packet);
  }
  for (const std::int64_t waited : {10, 20, 30}) {
    EXPECT_NE(take_burst(), 0u);
    EXPECT_EQ(wire.arrival().waited_max, microseconds(waited));
  }
  EXPECT_EQ(take_burst(), 0u);
  EXPECT_EQ(wire.arrival().waited_max, microseconds(10)) << "the pass before took all";
}

// Otherwise the time that a burst takes to encrypt would count as a queue in the network.
TEST_F(NodePair, OnACardEachFrameHasItsOwnTimeAndDoesNotWaitForASlowBurst) {
  struct SlowTap final : PacketTap {
    void on_packet(bool is_outgoing, std::span<const std::byte>, Nanos now) override {
      if (!is_outgoing) return;
      times.push_back(now);
      gone = cable->direction[1].size();
      for (const Nanos end = monotonic_now() + microseconds(100); monotonic_now() < end;) continue;
    }
    const PatchCable* cable = nullptr;
    std::vector<Nanos> times;
    std::size_t gone = 0;  // when the last frame was built
  } tap;
  tap.cable = cable_.get();
  ports_[0]->pose_as_card();
  start_node(0, 100);
  ASSERT_TRUE(connect_and_bind());
  const std::vector<std::string> sent(5, std::string(8'000, 'f'));
  earn_credit_for(sent);
  send_all(sent);
  nodes_[0]->set_tap(&tap);
  nodes_[0]->poll(now_);
  nodes_[0]->set_tap(nullptr);
  ASSERT_EQ(tap.times.size(), 5u);
  EXPECT_GT(tap.times.back() - now_, microseconds(300));
  EXPECT_EQ(tap.gone, 4u);
}

class NodePairOnCards : public NodePair {
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    ports_[self - 1]->pose_as_card(8);
    NodeConfig config = node_config(self, peer);
    config.ports.front().kind = PortKind::kNic;
    return config;
  }
};

TEST_F(NodePairOnCards, ASenderKeepsToItsShareOfThePeersRing) {
  ASSERT_TRUE(connect_and_bind());
  (void)run_until([] { return false; }, milliseconds(5));
  OutboundMessage message = message_to(2, std::string(8'000, 'r'), 0);
  message.priority = Priority{0};  // which needs no credit
  for (; message.token < 20; ++message.token)
    ASSERT_EQ(nodes_[0]->sender().send(message), SendResult::kAccepted);
  nodes_[0]->poll(now_);
  EXPECT_EQ(cable_->direction[1].size(), 4u) << "a quarter of the ring, and two for this priority";
  EXPECT_TRUE(run_until([&] { return endpoints_[0].outcomes.size() == 20; }));
}

TEST_F(NodePair, ANodeWithoutBuffersLooksAgainSoon) {
  ASSERT_TRUE(connect_and_bind());
  const std::vector<std::string> sent(50, std::string(8'000, 'b'));
  earn_credit_for(sent);
  send_all(sent);
  nodes_[0]->poll(now_);  // the first few leave
  std::vector<rte_mbuf*> taken;
  while (rte_mbuf* packet = rte_pktmbuf_alloc(pool_)) taken.push_back(packet);
  for (int i = 0; i < 3; ++i) nodes_[0]->poll(now_);  // it has some buffers of its own
  EXPECT_GT(nodes_[0]->statistics().no_buffer, 0u);
  EXPECT_LE(nodes_[0]->next_deadline(), now_ + microseconds(20)) << "no bell tells of buffers";
  for (rte_mbuf* packet : taken) rte_pktmbuf_free(packet);
  expect_arrival(sent);
}

TEST_F(NodePair, AFullPortKeepsFramesInOrder) {
  cable_->depth = 3;
  ASSERT_TRUE(connect_and_bind());
  std::vector<std::string> sent;
  for (int i = 0; i < 300; ++i) sent.push_back(std::string(4'000, static_cast<char>('a' + i % 26)));
  send_all(sent);
  expect_arrival(sent);
  EXPECT_GT(nodes_[0]->statistics().packets_requeued, 0u);
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().frames_lost, 0u);
}

}  // namespace
}  // namespace ringroad
