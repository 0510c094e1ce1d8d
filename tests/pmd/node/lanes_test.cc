// Two nodes whose links have several lanes, under a time of the test's own. A lane that dies harms
// no other, and each program's messages arrive in order at each priority: the programs check that.
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <memory>
#include <set>
#include <span>
#include <utility>

#include "dataplane/base/byte_order.h"
#include "dataplane/core/frame.h"
#include "dataplane/node/node_wire.h"
#include "tests/pmd/node/lane_host.h"
#include "tests/unit/core/quiet_trace.h"

namespace ringroad {
namespace {

constexpr int kLanes = 3;

// -1: it is no frame.
int lane_of(std::span<const std::byte> packet) {
  if (packet.size() < Stack::kHeadroomBytes + kFrameBytesMin) return -1;
  return std::to_integer<int>(packet[Stack::kHeadroomBytes + offsetof(FrameHeader, lane)]);
}
int lane_of(const rte_mbuf* packet) { return lane_of(packet_bytes(packet)); }

class NodeLanes : public ::testing::Test {
 protected:
  virtual NodeConfig config_of(std::uint16_t self, std::uint32_t lanes) {
    return lanes_config(self, lanes);
  }
  void make(std::size_t i, std::uint32_t lanes) {
    const NodeConfig config = config_of(static_cast<std::uint16_t>(i + 1), lanes);
    std::vector<Port*> ports{&ports_[i]};
    if (config.ports.size() > 1) ports.push_back(&second_ports_[i]);
    hosts_[i].reset();
    hosts_[i] = std::make_unique<LaneHost>(config, ports, pool_, seed_ += 100, now_);
  }
  void start(std::uint32_t lanes = kLanes, std::uint32_t of_peer = kLanes) {
    make(0, lanes);
    make(1, of_peer);
    run_for(milliseconds(300));
  }
  void start_sending() {
    start();
    ASSERT_EQ(hosts_[0]->lanes_up(), kLanes);
    hosts_[0]->set_sending(true);
    run_for(milliseconds(20));
  }

  // What the loops and the slow threads do.
  void pass() {
    now_ = now_ + microseconds(100);
    for (std::size_t i = 0; i < 2; ++i) {
      LaneHost& host = *hosts_[i];
      host.nodes->node(0).poll(now_);
      host.lanes().lane(0).poll(now_);
      if (host.lanes().must_follow() && !is_slow_thread_late_) host.lanes().follow();
      for (std::size_t lane = 1; lane < host.loops.size(); ++lane) {
        if (i == 1 && lane == lane_at_rest_) continue;
        host.nodes->node(lane).poll(now_);
        host.lanes().lane(lane).poll(now_);
      }
    }
  }
  void run_for(Nanos time) {
    for (const Nanos end = now_ + time; now_ < end;) pass();
  }
  template <typename Condition>
  bool run_until(Condition condition, Nanos limit = seconds(5)) {
    for (const Nanos end = now_ + limit; now_ < end && !condition();) pass();
    return condition();
  }

  // All that was sent has ended, and what ended as delivered has arrived.
  void drain() {
    for (auto& host : hosts_) host->set_sending(false);
    for (std::size_t i = 0; i < 2; ++i) {
      ASSERT_TRUE(run_until([&] { return counts(i).ended == counts(i).sent; }));
      run_for(milliseconds(1));
      EXPECT_GE(counts(1 - i).received, counts(i).delivered);
      EXPECT_LE(counts(1 - i).received, counts(i).delivered + counts(i).unknown);
    }
  }
  void expect_all_delivered() {
    drain();
    EXPECT_GT(counts(0).sent, 0u);
    for (std::size_t i = 0; i < 2; ++i) EXPECT_EQ(counts(i).delivered, counts(i).sent);
  }
  LaneHost::Counts counts(std::size_t i) { return hosts_[i]->counts(); }
  // The lanes whose long frames pass the cable in that time.
  std::set<int> lanes_in_use(PatchCable& cable, Nanos time = milliseconds(20)) {
    std::set<int> seen;
    cable.lose = [&](const rte_mbuf* packet) {
      if (packet_bytes(packet).size() > BusyProgram::kBytes) seen.insert(lane_of(packet));
      return false;
    };
    run_for(time);
    cable.lose = {};
    return seen;
  }
  void lose_lane(int lane) {
    cable_->lose = [lane](const rte_mbuf* packet) { return lane_of(packet) == lane; };
  }

  Nanos now_ = seconds(1);
  std::uint64_t seed_ = 0;
  std::size_t lane_at_rest_ = 0;  // of node 2, above 0
  bool is_slow_thread_late_ = false;
  BufferPool pool_{"lanes_test", 4'095, kMtu + 64};
  std::shared_ptr<PatchCable> cable_ = std::make_shared<PatchCable>();
  std::shared_ptr<PatchCable> second_cable_ = std::make_shared<PatchCable>();
  std::array<PatchPort, 2> ports_{PatchPort{cable_, 0, kMtu}, PatchPort{cable_, 1, kMtu}};
  std::array<PatchPort, 2> second_ports_{PatchPort{second_cable_, 0, kMtu},
                                         PatchPort{second_cable_, 1, kMtu}};
  std::array<std::unique_ptr<LaneHost>, 2> hosts_;
};

TEST_F(NodeLanes, CarryTheFlowsOfProgramsThatSendFromTheStart) {
  make(0, kLanes);
  make(1, kLanes);
  for (auto& host : hosts_) host->set_sending(true);
  ASSERT_TRUE(run_until([&] { return counts(1).received > 1'000; }));
  EXPECT_EQ(lanes_in_use(*cable_, milliseconds(50)), (std::set{0, 1, 2}));
  expect_all_delivered();
  run_for(milliseconds(100));
  EXPECT_EQ(hosts_[1]->lanes_up(), kLanes);
  EXPECT_EQ(hosts_[0]->report().links[0].statistics.messages_sent, counts(0).sent) << "their sum";
  EXPECT_LT(hosts_[0]->nodes->node(0).link(NodeId{2})->statistics().messages_sent, counts(0).sent);
}

// Cards and switches spread lanes by their UDP ports.
TEST_F(NodeLanes, AreAsManyAsTheEndWithFewerHasAndHaveASourcePortEach) {
  for (const auto& [ours, theirs] : {std::pair{16u, 16u}, {4u, 2u}, {1u, 3u}}) {
    std::set<int> lanes, ports;
    cable_->lose = [&](const rte_mbuf* packet) {
      if (lane_of(packet) < 0) return false;
      lanes.insert(lane_of(packet));
      ports.insert(load_be<std::uint16_t>(&packet_bytes(packet)[Stack::kHeadroomBytes - 8]));
      return false;
    };
    start(ours, theirs);
    const std::size_t expected = std::min(ours, theirs);
    EXPECT_EQ(lanes.size(), expected);
    EXPECT_EQ(ports.size(), expected);
    for (auto& host : hosts_) {
      EXPECT_EQ(host->lanes_up(), static_cast<int>(expected));
      host->set_sending(true);
    }
    run_for(milliseconds(10));
    expect_all_delivered();
    cable_->lose = {};
  }
}

TEST_F(NodeLanes, ALaneThatDiesLeavesItsFlowsToLaneZeroUntilItIsBack) {
  start();
  for (BusyProgram& program : hosts_[0]->programs) program.priorities = 1u << 1;
  hosts_[0]->set_sending(true);
  run_for(milliseconds(10));
  lose_lane(2);
  const BusyProgram& on_it = hosts_[1]->programs[1];
  hosts_[0]->programs[0].is_sending = hosts_[0]->programs[2].is_sending = false;
  ASSERT_TRUE(run_until([&] { return counts(0).unknown != 0; }));
  const std::uint64_t before = on_it.received;
  run_for(seconds(1));
  EXPECT_EQ(on_it.received, before) << "the peer might still have delivered older ones";
  EXPECT_EQ(hosts_[0]->lanes_up(), kLanes - 1);
  EXPECT_TRUE(run_until([&] { return on_it.received > before; }));
  EXPECT_EQ(hosts_[0]->report().links[0].statistics.sessions, 1u);
  cable_->lose = {};
  ASSERT_TRUE(run_until([&] { return hosts_[0]->nodes->node(2).links_up() != 0; }));
  run_for(milliseconds(50));
  EXPECT_EQ(lanes_in_use(*cable_), std::set{2});
  drain();
}

TEST_F(NodeLanes, EndWithLaneZero) {
  start();
  lose_lane(0);
  ASSERT_TRUE(run_until([&] { return hosts_[0]->lanes().first().links_up() == 0; }));
  pass();
  EXPECT_EQ(hosts_[0]->nodes->node(1).links_up(), 0u);
  cable_->lose = {};
  EXPECT_TRUE(run_until([&] { return hosts_[0]->lanes_up() == kLanes; }));
}

// Our further lanes still have their sessions with the peer that is gone.
TEST_F(NodeLanes, LoseNothingThatIsSentToAPeerThatHasJustComeBack) {
  start();
  is_slow_thread_late_ = true;
  make(1, kLanes);
  ASSERT_TRUE(run_until([&] { return hosts_[0]->report().links[0].statistics.sessions == 2; }));
  hosts_[0]->set_sending(true);
  run_for(milliseconds(10));
  is_slow_thread_late_ = false;
  run_for(milliseconds(50));
  EXPECT_EQ(lanes_in_use(*cable_), (std::set{0, 1, 2}));
  expect_all_delivered();
}

TEST_F(NodeLanes, KeepTheOrderWhenThePeerComesBackWithFewer) {
  start_sending();
  make(1, 2);
  EXPECT_TRUE(run_until([&] { return hosts_[0]->lanes_up() == 2 && counts(1).received > 1'000; }));
  hosts_[0]->set_sending(false);
  EXPECT_TRUE(run_until([&] { return counts(0).ended == counts(0).sent; }));
}

TEST_F(NodeLanes, MessagesOfANewSessionComeAfterThoseOfTheOldOne) {
  start_sending();
  lane_at_rest_ = 1;  // frames wait for it
  run_for(milliseconds(5));
  hosts_[0]->lanes().first().link(NodeId{2})->reset(now_);
  run_for(milliseconds(50));
  lane_at_rest_ = 0;
  run_for(milliseconds(100));
  EXPECT_EQ(lanes_in_use(*cable_), (std::set{0, 1, 2}));
  drain();
}

TEST_F(NodeLanes, AProgramThatGoesLeavesNoOutcomeToTheNextInItsPlace) {
  start_sending();
  LaneHost& host = *hosts_[0];
  host.lanes().detach(1);
  EXPECT_EQ(host.programs[1].ended(), host.programs[1].sent);
  RecordingEndpoint next;
  host.attach(1, next);
  run_for(milliseconds(20));
  drain();
  EXPECT_TRUE(next.outcomes.empty());
  host.lanes().detach(1);
}

TEST_F(NodeLanes, AProgramThatGoesEndsItsRelayedMessagesAndNoOthers) {
  start(3, 1);
  LaneHost& host = *hosts_[0];
  host.set_sending(true);
  run_for(milliseconds(5));
  ASSERT_LT(host.programs[1].ended(), host.programs[1].sent);
  host.lanes().detach(1);
  EXPECT_EQ(host.programs[1].ended(), host.programs[1].sent);
  drain();
  EXPECT_EQ(hosts_[1]->programs[0].received, host.programs[0].sent);
}

TEST_F(NodeLanes, OnlyProgramsWhoseLaneTheLinkLacksCrossLcores) {
  start(4, 2);
  hosts_[0]->set_sending(true);
  run_for(milliseconds(5));
  expect_all_delivered();
  const auto sent_on = [&](std::size_t lane) {
    return hosts_[0]->nodes->node(lane).link(NodeId{2})->statistics().messages_sent;
  };
  const auto& programs = hosts_[0]->programs;  // at home on 1, 2 and 3
  EXPECT_EQ(sent_on(0), programs[1].sent);
  EXPECT_EQ(sent_on(1), programs[0].sent + programs[2].sent);
  EXPECT_EQ(hosts_[0]->report().sum_of_loops().messages_crossed,
            programs[1].sent + programs[2].sent);
}

TEST_F(NodeLanes, AProgramThatDoesNotReadHoldsUpItsMessagesAndLosesNone) {
  start();
  RecordingEndpoint halted;
  halted.busy = true;
  hosts_[1]->lanes().detach(0);
  hosts_[1]->lanes().attach(0, halted, 2);
  ASSERT_EQ(hosts_[1]->lanes().bind(0, LaneHost::type_of(0), BindMode::kExclusive),
            BindResult::kBound);
  BusyProgram& sender = hosts_[0]->programs[0];
  sender.priorities = 1u << 1;
  sender.is_sending = true;
  run_for(milliseconds(200));
  EXPECT_LT(sender.ended(), sender.sent);
  sender.is_sending = halted.busy = false;
  EXPECT_TRUE(run_until([&] { return halted.received.size() == sender.sent; }));
  hosts_[1]->lanes().detach(0);
}

TEST_F(NodeLanes, ReceiversThatDoNotReadLeaveRoomInTheRelay) {
  start(2, 1);
  std::deque<BusyProgram> senders;
  std::deque<RecordingEndpoint> receivers;
  for (std::uint16_t index = 4; index < 11; ++index) {
    BusyProgram& sender = senders.emplace_back(NodeId{2}, index, LaneHost::type_of(index));
    sender.priorities = index == 10 ? 1u << 7 : index % 2 == 0 ? 0b0010'1010 : 0b0101'0100;
    sender.is_sending = index != 10;
    hosts_[0]->lanes().attach(index, sender, 1);
    hosts_[1]->attach(index, receivers.emplace_back());
    receivers.back().busy = index != 10;
  }
  run_for(milliseconds(20));
  senders.back().is_sending = true;
  EXPECT_TRUE(run_until([&] { return receivers.back().received.size() > 3'000; }));
  hosts_ = {};  // before their programs
}

TEST_F(NodeLanes, ComeAndGoWithAPeerAndTheirCountersNeverFall) {
  start_sending();
  drain();
  Lanes& lanes = hosts_[0]->lanes();
  const PeerConfig peer = lanes.first().config().cluster_nodes.front();
  run_for(milliseconds(100));
  lanes.first().link(peer.node_id)->close(now_);
  lanes.remove_from_others(peer.node_id);
  ASSERT_NE(lanes.first().remove_peer(peer.node_id), nullptr);
  EXPECT_EQ(hosts_[0]->report().sum_of_links().messages_sent, counts(0).sent);
  run_for(milliseconds(100));
  EXPECT_EQ(hosts_[0]->report().sum_of_links().messages_sent, counts(0).sent);
  lanes.add_to_others(peer, 7, now_);
  ASSERT_TRUE(lanes.first().add_peer(lanes.first().draft_peer(peer, 7, now_)));
  EXPECT_TRUE(run_until([&] { return hosts_[0]->lanes_up() == kLanes; }));
}

TEST_F(NodeLanes, LeaveWithoutAnUnknownOutcomeAndSayGoodbye) {
  start_sending();
  ASSERT_TRUE(run_until([&] { return hosts_[0]->lanes().leave(); }));
  hosts_[0]->lanes().close(now_);
  EXPECT_EQ(counts(0).ended, counts(0).sent);
  EXPECT_EQ(counts(0).unknown, 0u);
  is_slow_thread_late_ = true;
  run_for(milliseconds(1));
  for (std::size_t lane = 0; lane < kLanes; ++lane) {
    EXPECT_EQ(hosts_[1]->nodes->node(lane).links_up(), 0u) << lane;
  }
}

TEST_F(NodeLanes, APortWithLittleRoomServesAll) {
  start_sending();
  cable_->depth = 2;
  run_for(milliseconds(50));
  EXPECT_EQ(lanes_in_use(*cable_), (std::set{0, 1, 2}));
  cable_->depth = 256;
  expect_all_delivered();
}

TEST_F(NodeLanes, ATapSeesEachPacketOnce) {
  struct CountingTap final : PacketTap {
    void on_packet(bool, std::span<const std::byte>, Nanos) override { ++seen; }
    std::uint64_t seen = 0;
  } tap;
  make(0, kLanes);
  make(1, kLanes);
  hosts_[0]->lanes().first().set_tap(&tap);
  hosts_[0]->lanes().follow();
  hosts_[0]->set_sending(true);
  run_for(milliseconds(50));
  drain();
  const auto passed = [&] {
    const PortStatistics port = ports_[0].statistics();
    return port.packets_received + port.packets_sent;
  };
  EXPECT_TRUE(run_until([&] { return tap.seen == passed(); })) << tap.seen << " of " << passed();
  hosts_[0]->lanes().first().set_tap(nullptr);
}

TEST_F(NodeLanes, ATracedProgramTakesLaneZeroWhereTheTraceIs) {
  start_sending();
  test::QuietTrace trace;
  hosts_[0]->lanes().first().set_trace(&trace, true);
  run_for(milliseconds(200));
  EXPECT_EQ(lanes_in_use(*cable_), std::set{0});
  hosts_[0]->lanes().first().set_trace(nullptr, false);
  expect_all_delivered();
}

// Program 0 of node 1, whose home is lane 1, sends to program 0 of node 2, which has no space.
class NodeLanesWithAFullReceiver : public NodeLanes {
 protected:
  struct Sending final : Endpoint {
    DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
    void on_outcome(NodeId, std::uint64_t token, Outcome) override { ended.push_back(token); }
    void on_backlog(const Backlog& told) override { backlog = told; }
    std::uint32_t poll(Nanos, Sender& node) override {
      sender = &node;
      return 0;
    }
    void publish() override {}
    bool arm() override { return true; }
    void disarm() override {}
    Endpoint* on_lane(std::size_t) override { return &other_lanes; }

    RecordingEndpoint other_lanes;

    Sender* sender = nullptr;
    std::vector<std::uint64_t> ended;
    Backlog backlog;
  };
  struct Full final : Endpoint, Inbox {
    DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kDelivered; }
    void on_outcome(NodeId, std::uint64_t, Outcome) override {}
    std::uint32_t poll(Nanos, Sender&) override { return 0; }
    void publish() override {}
    bool arm() override { return true; }
    void disarm() override {}
    Endpoint* on_lane(std::size_t) override { return this; }
    Inbox* inbox() override { return this; }
    std::optional<Space> space(std::uint32_t, std::uint64_t) override { return shown; }
    bool has_read_all() const override { return false; }
    void await_space(bool) override {}
    void on_missed() override {}

    Space shown{.used = {1, 1 << 20}, .bytes_max = 1 << 20};
  };

  void SetUp() override {
    start();
    for (auto& host : hosts_) host->lanes().detach(0);
    hosts_[0]->attach(0, sending_);
    hosts_[1]->attach(0, full_);
    pass();
  }
  void TearDown() override { hosts_ = {}; }  // before their programs
  void send(MessageType type, std::uint64_t token) {
    ASSERT_EQ(sending_.sender->send({.to = NodeId{2},
                                     .type = type,
                                     .priority = Priority{1},
                                     .length = kBytes,
                                     .payload = payload_.data(),
                                     .token = token}),
              SendResult::kAccepted);
  }

  static constexpr std::uint32_t kBytes = 5'000;  // too long for starter credit
  std::array<std::byte, kBytes> payload_{};
  Sending sending_;
  Full full_;
  test::QuietTrace trace_;
};

TEST_F(NodeLanesWithAFullReceiver, ARelayedProgramSeesItsBacklogAndOtherMessagesPassIt) {
  hosts_[0]->lanes().first().set_trace(&trace_, true);  // so it sends by lane 0
  pass();
  send(LaneHost::type_of(0), 1);
  send(MessageType{123'456}, 2);
  ASSERT_TRUE(run_until([&] { return sending_.backlog.is_stopped; }));
  EXPECT_EQ(sending_.backlog.amount.messages, 1U);
  EXPECT_EQ(sending_.ended, (std::vector<std::uint64_t>{2}));
  full_.shown = {
      .free_messages = 2'048, .free_bytes = 1 << 20, .bytes_max = 1 << 20, .released = 1};
  ASSERT_TRUE(run_until([&] { return sending_.ended.size() == 2; }));
  EXPECT_EQ(sending_.backlog.amount.messages, 0U);
}

class NodeLanesOnTwoPorts : public NodeLanes {
 protected:
  NodeConfig config_of(std::uint16_t self, std::uint32_t lanes) override {
    NodeConfig config = lanes_config(self, lanes);
    config.limits.dead_after_ms = 100;
    add_second_port(config, self, config.cluster_nodes.front().node_id.value);
    return config;
  }
  // For longer than a lane lives without an answer.
  void expect_all_lanes_on(PatchCable& cable) {
    run_for(milliseconds(120));
    EXPECT_EQ(lanes_in_use(cable), (std::set{0, 1, 2}));
  }
};

TEST_F(NodeLanesOnTwoPorts, AllTakeTheOtherWhenOneLosesItsLinkOrItsPackets) {
  start_sending();
  cable_->plugged = false;
  expect_all_lanes_on(*second_cable_);
  cable_->plugged = true;
  second_cable_->lose = [](const rte_mbuf*) { return true; };
  expect_all_lanes_on(*cable_);
  expect_all_delivered();
}

}  // namespace
}  // namespace ringroad
