// Two nodes whose links have several lanes: lanes come with the load and go with it, one that dies
// harms no other, and every program's messages arrive in order at each priority.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <set>
#include <span>
#include <utility>

#include "dataplane/base/byte_order.h"
#include "dataplane/core/frame.h"
#include "dataplane/core/lane_choice.h"
#include "dataplane/node/lane_lcore.h"
#include "dataplane/node/node_lane.h"
#include "dataplane/node/node_wire.h"
#include "tests/pmd/node/busy_program.h"
#include "tests/pmd/node/node_pair.h"

namespace ringroad {
namespace {

constexpr std::uint16_t kIndex = 1;  // of the program on each node
constexpr MessageType kType{9};
constexpr int kLanes = 3;  // as many as a program fills on this cable

class NodeLanes : public NodePair {
 protected:
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = node_config(self, peer);
    config.limits.lanes_max = lanes_max_[self - 1];
    config.limits.held_frames = 128;
    return config;
  }

  // The slow thread's work for a node.
  void after_pass() override {
    for (auto& node : nodes_) {
      if (node == nullptr) continue;
      while (node->poll_ended_lane() != nullptr) ++lanes_ended_;
      for (Node::LaneWish wish; node->poll_lane_wish(wish);) {
        EXPECT_TRUE(node->add_lane(wish, node->draft_lane(wish, ++seed_, now_)) == nullptr);
      }
    }
  }

  void start() {
    ASSERT_TRUE(connect());
    for (std::size_t i = 0; i < 2; ++i) attach(i, kIndex, kType, programs_[i]);
  }
  void attach(std::size_t i, std::uint16_t index, MessageType type, BusyProgram& program) {
    nodes_[i]->attach(index, program);
    ASSERT_EQ(nodes_[i]->bind(index, type, BindMode::kExclusive), BindResult::kBound);
  }
  // And program 1 sends for a second, after which it has all the lanes that it can fill.
  void start_sending() {
    start();
    programs_[0].is_sending = true;
    run_for(seconds(1));
  }
  void run_for(Nanos time, Nanos step = microseconds(50)) {
    for (const Nanos end = now_ + time; now_ < end;) {
      now_ = now_ + step;
      for (auto& node : nodes_) node->poll(now_);
      after_pass();
    }
  }
  int lanes_of(std::size_t i) { return report_of(i).links[0].lanes; }
  // All that was sent has ended, and what ended as delivered has arrived.
  void drain() {
    for (BusyProgram& program : programs_) program.is_sending = false;
    ASSERT_TRUE(run_until([&] {
      return std::ranges::all_of(programs_,
                                 [](const BusyProgram& p) { return p.ended() == p.sent; });
    }));
    for (std::size_t i = 0; i < 2; ++i) {
      EXPECT_GE(programs_[1 - i].received, programs_[i].outcomes[1]);
      EXPECT_LE(programs_[1 - i].received, programs_[i].outcomes[1] + programs_[i].outcomes[4]);
    }
  }

  std::array<std::uint32_t, 2> lanes_max_{kLanes, kLanes};
  std::array<BusyProgram, 2> programs_{BusyProgram{NodeId{2}, kIndex, kType},
                                       BusyProgram{NodeId{1}, kIndex, kType}};
  std::uint64_t seed_ = 1'000;
  int lanes_ended_ = 0;
};

TEST_F(NodeLanes, ComeWithTheLoadAndKeepAllMessagesInOrder) {
  start();
  run_for(milliseconds(300));
  EXPECT_EQ(lanes_of(0), 2) << "without any message";
  programs_[0].is_sending = true;
  run_for(seconds(1));
  EXPECT_EQ(lanes_of(0), kLanes);
  EXPECT_EQ(lanes_of(1), kLanes);
  programs_[1].is_sending = true;
  run_for(milliseconds(200));
  drain();
  EXPECT_GT(programs_[1].received, 10'000u);
  EXPECT_EQ(programs_[0].outcomes[1], programs_[0].sent) << "all were delivered";
  EXPECT_EQ(programs_[1].outcomes[1], programs_[1].sent);
  EXPECT_GE(report_of(0).links[0].statistics.messages_sent, programs_[0].sent)
      << "the sum of lanes";
  EXPECT_LT(nodes_[0]->link(NodeId{2})->statistics().messages_sent, programs_[0].sent);
}

// Each program checks the order of what it gets.
TEST_F(NodeLanes, MayBeSixteen) {
  lanes_max_.fill(kLanesMax);
  for (std::uint16_t i = 0; i < 2; ++i) start_node(i, 7 + i);
  start();
  std::deque<BusyProgram> others;
  for (std::uint16_t index = kIndex + 1; index < kIndex + 3; ++index) {
    const MessageType type{100u + index};
    for (std::uint16_t i = 0; i < 2; ++i) {
      const NodeId peer{static_cast<std::uint16_t>(2 - i)};
      BusyProgram& program = others.emplace_back(peer, index, type);
      attach(i, index, type, program);
      program.is_sending = i == 0;
    }
  }
  programs_[0].is_sending = true;
  constexpr int kAll = kLanesMax;
  for (int i = 0; i < 300 && lanes_of(0) < kAll; ++i) run_for(milliseconds(100));
  EXPECT_EQ(lanes_of(0), kAll);
  EXPECT_EQ(lanes_of(1), kAll);
  for (BusyProgram& program : others) program.is_sending = false;
  drain();
  for (std::size_t i = 0; i < others.size(); i += 2) {
    ASSERT_TRUE(run_until([&] { return others[i].ended() == others[i].sent; }));
    EXPECT_EQ(others[i].outcomes[1], others[i].sent) << "all were delivered";
    EXPECT_EQ(others[i + 1].received, others[i].sent);
  }
  for (auto& node : nodes_) node.reset();  // before its programs
}

TEST_F(NodeLanes, GoWhenTheyCarryNothingButForTwo) {
  start_sending();
  drain();
  ASSERT_EQ(lanes_of(0), kLanes);
  run_for(LaneChoice::kQuiet * 2 + seconds(1), milliseconds(1));
  EXPECT_EQ(lanes_of(0), 2);
  EXPECT_EQ(lanes_of(1), 2);
  EXPECT_EQ(lanes_ended_, 2 * (kLanes - 2));
  programs_[0].is_sending = true;
  run_for(seconds(1));
  EXPECT_EQ(lanes_of(0), kLanes) << "and come again";
  drain();
  EXPECT_EQ(programs_[0].outcomes[1], programs_[0].sent);
}

std::byte lane_of(const rte_mbuf* packet) {
  const std::span<const std::byte> bytes = packet_bytes(packet);
  const std::size_t at = Stack::kHeadroomBytes + offsetof(FrameHeader, lane);
  // ARP packets are shorter.
  return bytes.size() < Stack::kHeadroomBytes + kFrameBytesMin ? std::byte{0} : bytes[at];
}

// By which cards and switches spread them.
TEST_F(NodeLanes, HaveAUdpSourcePortEach) {
  std::set<std::pair<std::byte, std::uint16_t>> seen;  // lanes and ports
  cable_->lose = [&](const rte_mbuf* packet) {
    const std::span<const std::byte> bytes = packet_bytes(packet);
    if (bytes.size() < Stack::kHeadroomBytes + kFrameBytesMin) return false;
    seen.emplace(lane_of(packet), load_be<std::uint16_t>(&bytes[Stack::kHeadroomBytes - 8]));
    return false;
  };
  start_sending();
  drain();
  std::set<std::uint16_t> ports;
  for (const auto& [lane, port] : seen) ports.insert(port);
  EXPECT_EQ(seen.size(), std::size_t{kLanes});
  EXPECT_EQ(ports.size(), std::size_t{kLanes});
}

// Or frames would pile up at the peer.
TEST_F(NodeLanes, SendTogetherAsMuchInAPassAsOneLane) {
  start_sending();
  ASSERT_EQ(lanes_of(0), kLanes);
  constexpr int kPasses = 1'000, kFrames = 5;  // of 9,000 bytes
  int sent = 0;
  std::set<std::byte> seen;
  cable_->lose = [&](const rte_mbuf* packet) {
    if (packet_bytes(packet).size() < kMtu / 2) return false;
    ++sent;
    seen.insert(lane_of(packet));
    return false;
  };
  for (int i = 0; i < kPasses; ++i) pass();
  EXPECT_GT(sent, kPasses * kFrames * 9 / 10);
  EXPECT_LE(sent, kPasses * kFrames * 11 / 10);
  EXPECT_EQ(seen.size(), std::size_t{kLanes}) << "they take turns";
  cable_->lose = {};
  drain();
}

TEST_F(NodeLanes, APeerThatOffersNoneSeesLaneZeroAlone) {
  lanes_max_[1] = 1;
  start_node(1, 7);
  int others = 0;
  cable_->lose = [&](const rte_mbuf* packet) {
    others += lane_of(packet) != std::byte{0} ? 1 : 0;
    return false;
  };
  start();
  for (BusyProgram& program : programs_) program.is_sending = true;
  run_for(seconds(1));
  EXPECT_EQ(lanes_of(0), 1);
  EXPECT_EQ(others, 0);
  drain();
  EXPECT_EQ(programs_[0].outcomes[1], programs_[0].sent);
}

TEST_F(NodeLanes, ALaneThatDiesLeavesTheOthersUpAndItsFlowsGoOn) {
  start_sending();
  ASSERT_EQ(lanes_of(0), kLanes);
  cable_->lose = [](const rte_mbuf* packet) { return lane_of(packet) == std::byte{2}; };
  run_for(seconds(4));
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().sessions, 1u);
  EXPECT_GT(programs_[0].outcomes[4], 0u) << "what was under way on it ended as unknown";
  EXPECT_LT(lanes_of(0), kLanes);
  const std::uint64_t before = programs_[1].received;
  run_for(milliseconds(100));
  EXPECT_GT(programs_[1].received, before);
  drain();
}

TEST_F(NodeLanes, TakeNoMessageWhileTheSessionOfTheirLinkEnds) {
  start_sending();
  ASSERT_EQ(lanes_of(0), kLanes);
  drain();
  run_for(milliseconds(10));  // acknowledgements, or the peer would end it first
  cable_->lose = [](const rte_mbuf* packet) { return lane_of(packet) == std::byte{0}; };
  ASSERT_EQ(send(0, "under way", 1), SendResult::kAccepted);
  endpoints_[0].when_outcome = [&] {
    programs_[0].is_sending = true;
    EXPECT_EQ(programs_[0].poll(now_, nodes_[0]->sender()), 0u);
    programs_[0].is_sending = false;
  };
  run_for(seconds(4));
  EXPECT_EQ(endpoints_[0].outcomes[1], std::vector{Outcome::kUnknown});
}

TEST_F(NodeLanes, EndWithTheirLinkAndComeAgainWithAPeerThatWasRestarted) {
  start_sending();
  ASSERT_EQ(lanes_of(0), kLanes);
  nodes_[1].reset();
  start_node(1, 8);
  programs_[1] = BusyProgram{NodeId{1}, kIndex, kType};
  attach(1, kIndex, kType, programs_[1]);
  run_for(seconds(2));
  EXPECT_EQ(lanes_of(0), kLanes);
  EXPECT_EQ(lanes_of(1), kLanes);
  EXPECT_GT(programs_[1].received, 1'000u);
}

TEST_F(NodeLanes, AHelloThatNobodySentKeepsNoLaneAway) {
  lanes_max_[0] = 2;
  start_node(0, 7);
  start();
  // A frame of node 1 becomes a hello for a lane that node 1 has not. Its checksum is wrong then.
  rte_mbuf* hello = nullptr;
  constexpr std::size_t kFrame = Stack::kHeadroomBytes;
  cable_->lose = [&](const rte_mbuf* packet) {
    const std::span<const std::byte> bytes = packet_bytes(packet);
    if (hello == nullptr && bytes.size() >= kFrame + kFrameBytesMin &&
        bytes[kFrame + offsetof(FrameHeader, source_node)] == std::byte{1}) {
      hello = rte_pktmbuf_copy(packet, pool_, 0, UINT32_MAX);
    }
    return false;
  };
  run_for(seconds(1), milliseconds(1));
  cable_->lose = {};
  ASSERT_NE(hello, nullptr);
  std::byte* const header = rte_pktmbuf_mtod(hello, std::byte*) + kFrame;
  header[offsetof(FrameHeader, kind)] = static_cast<std::byte>(FrameKind::kHello);
  header[offsetof(FrameHeader, lane)] = std::byte{2};
  cable_->direction[1].push_back(hello);
  run_for(seconds(3), milliseconds(1));
  EXPECT_EQ(lanes_ended_, 1) << "it was made, and did not come up";
  programs_[1].is_sending = true;
  run_for(seconds(1));
  EXPECT_EQ(lanes_of(1), 2);
  drain();
}

// Lane 1 is another lcore's on each node. The test polls it, or lets it stand still.
class NodeLanesElsewhere : public NodeLanes {
 protected:
  static constexpr std::uint32_t kLcores = 2;
  struct Others {
    LcoreExchange exchange{kLcores};
    std::unique_ptr<LaneLcore> lcore;
    bool stands_still = false;
  };

  void SetUp() override {
    lanes_max_ = {kLcores, kLcores};
    NodeLanes::SetUp();
    for (std::size_t i = 0; i < 2; ++i) {
      others_[i] = std::make_unique<Others>();
      const auto self = static_cast<std::uint16_t>(i + 1);
      others_[i]->lcore = std::make_unique<LaneLcore>(
          config_of(self, static_cast<std::uint16_t>(2 - i)), 1, *ports_[i], pool_,
          others_[i]->exchange, now_, second_ports_[i].get());
      LaneLcore* const lcore = others_[i]->lcore.get();
      nodes_[i]->set_lcores(others_[i]->exchange, {&lcore, 1});
    }
  }
  void TearDown() override {
    for (auto& node : nodes_) node.reset();
    for (auto& others : others_) others.reset();
    NodeLanes::TearDown();
  }

  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = NodeLanes::config_of(self, peer);
    config.cpu.io_lcores = kLcores;
    config.limits.dead_after_ms = 100;
    return config;
  }
  void after_pass() override {
    NodeLanes::after_pass();
    for (auto& others : others_) {
      if (others != nullptr && !others->stands_still) others->lcore->poll(now_);
    }
  }

  std::array<std::unique_ptr<Others>, 2> others_;
};

TEST_F(NodeLanesElsewhere, MessagesOfANewSessionComeAfterThoseOfTheOldOne) {
  start_sending();
  ASSERT_EQ(lanes_of(0), 2);
  // Messages of lane 1 wait there, while lane 0 begins a new session.
  others_[1]->stands_still = true;
  run_for(milliseconds(1));
  cable_->lose = [](const rte_mbuf* packet) { return lane_of(packet) == std::byte{0}; };
  run_for(milliseconds(400));
  const std::uint64_t before = programs_[1].received;
  cable_->lose = {};
  const Link& link = *nodes_[1]->link(NodeId{1});
  ASSERT_TRUE(run_until([&] { return link.statistics().sessions >= 2; }));
  run_for(milliseconds(10));
  EXPECT_EQ(programs_[1].received, before) << "older ones may still come";
  others_[1]->stands_still = false;
  EXPECT_TRUE(run_until([&] { return programs_[1].received > before + 10'000; }));
  drain();
}

// As before, with a second port for each node, and a cable between them.
class NodeLanesOnTwoPorts : public NodeLanesElsewhere {
 protected:
  void SetUp() override {
    make_second_ports();
    NodeLanesElsewhere::SetUp();
    add_second_ports();
    start_sending();
    ASSERT_EQ(lanes_of(0), 2);
  }
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = NodeLanesElsewhere::config_of(self, peer);
    add_second_port(config, self, peer);
    return config;
  }

  // Whether an answer comes soon, though the program has just lost its way.
  bool takes_over() {
    run_for(milliseconds(1));  // what was in the cable arrives
    const std::uint64_t before = programs_[0].outcomes[1];
    return run_until([&] { return programs_[0].outcomes[1] > before; }, milliseconds(49));
  }
  void expect_all_once() {
    EXPECT_EQ(lanes_of(0), 2);
    drain();
    EXPECT_EQ(programs_[0].outcomes[1], programs_[0].sent) << "all were delivered";
    EXPECT_EQ(programs_[1].received, programs_[0].sent);
    EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().sessions, 1u);
  }
};

// Each port is out of use for longer than a lane lives without an answer.
TEST_F(NodeLanesOnTwoPorts, AllLanesTakeTheOtherWhenOneLosesItsLink) {
  std::set<std::byte> seen;
  second_cable_->lose = [&](const rte_mbuf* packet) {
    if (packet_bytes(packet).size() > kMtu / 2) seen.insert(lane_of(packet));
    return false;
  };
  cable_->plugged = false;
  EXPECT_TRUE(takes_over());
  run_for(milliseconds(300));
  EXPECT_EQ(seen.size(), 2u);
  cable_->plugged = true;
  second_cable_->plugged = false;
  EXPECT_TRUE(takes_over());
  run_for(milliseconds(300));
  expect_all_once();
}

TEST_F(NodeLanesOnTwoPorts, APortWithoutALinkKeepsNoPacketsOfOtherLcores) {
  cable_->plugged = false;
  const std::size_t depth = std::exchange(cable_->depth, 0);  // it refuses all
  EXPECT_TRUE(takes_over());
  run_for(milliseconds(10));
  EXPECT_TRUE(others_[0]->exchange.packets.outgoing(1).empty());
  cable_->depth = depth;
  cable_->plugged = true;
  expect_all_once();
}

// Lane 0 has nothing to send that would tell.
TEST_F(NodeLanesOnTwoPorts, ALaneOfAnotherLcoreNoticesThatThePeerDoesNotAnswer) {
  bool is_elsewhere = false;
  cable_->lose = [&](const rte_mbuf* packet) {
    is_elsewhere =
        is_elsewhere || (packet_bytes(packet).size() > kMtu / 2 && lane_of(packet) == std::byte{1});
    return false;
  };
  for (std::uint8_t p = 1; p < kPriorities && !is_elsewhere; ++p) {
    drain();
    is_elsewhere = false;
    programs_[0].priorities = 1u << p;
    programs_[0].is_sending = true;
    run_for(milliseconds(5));
  }
  ASSERT_TRUE(is_elsewhere);
  cable_->lose = [](const rte_mbuf*) { return true; };
  EXPECT_TRUE(takes_over());
  run_for(milliseconds(300));
  expect_all_once();
}

}  // namespace
}  // namespace ringroad
