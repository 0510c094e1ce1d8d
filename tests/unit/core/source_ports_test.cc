// Two links on a network that drops the frames of some source ports, over a range of delays.
#include "dataplane/core/source_ports.h"

#include <gtest/gtest.h>

#include <bitset>
#include <deque>

#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

using Ports = std::bitset<kSourcePorts>;
constexpr Ports kFirst{0b0001}, kOthers{0b1110}, kAll{0b1111};
constexpr std::array kDelays{microseconds(10), milliseconds(1), milliseconds(20),
                             milliseconds(150)};

class Network {
 public:
  Network(SourcePortUse use, Nanos one_way, bool encrypts = false)
      : delay_(one_way), pair_(LinkConfig{.source_ports = use, .encrypts = encrypts}) {
    if (!encrypts) return;
    LinkSecret secret{};
    secret.id = 7;
    for (const int side : {0, 1}) link(side).install_secret(secret, side == 0, pair_.now);
  }

  End& end(int side) { return side == 0 ? *pair_.a : *pair_.b; }
  Link& link(int side) { return *end(side).link; }

  void run(Nanos span) {
    const Nanos stop = pair_.now + span;
    while (pair_.now < stop) {
      Nanos next = stop;
      for (const int side : {0, 1}) {
        if (!is_paused[side]) step(side);
      }
      for (const int side : {0, 1}) {
        if (is_paused[side]) continue;
        next = std::min(next, link(side).next_deadline());
        if (!wires_[side].empty()) next = std::min(next, wires_[side].front().first);
      }
      pair_.now = std::max(next, pair_.now + Nanos{1});
    }
  }
  // Long enough for any move, and for a session to end without one.
  void settle() { run(seconds(3) + delay_ * 40); }
  void expect_message_to_arrive(int side) {
    const std::size_t before = end(side).outcomes.size();
    ASSERT_EQ(end(side).send("hello"), SendResult::kAccepted);
    settle();
    end(side).expect_delivered(before + 1);
  }

  std::array<Ports, 2> dropped;  // by the end that sends
  std::array<bool, 2> is_paused{};
  std::uint64_t trials = 0;

 private:
  // As a node does.
  void step(int side) {
    const Nanos now = pair_.now;
    for (auto& wire = wires_[side]; !wire.empty() && wire.front().first <= now; wire.pop_front()) {
      (void)end(side).receive(wire.front().second, now);
    }
    Link& own = link(side);
    if (now >= own.next_deadline()) own.on_time(now);
    if (!own.has_work()) return;
    const auto send = [&](std::uint8_t port, const Frame& frame) {
      if (!dropped[side][port]) wires_[1 - side].emplace_back(now + delay_, frame);
    };
    for (const Frame& frame : end(side).poll(now)) {
      send(own.source_port(), frame);
      if (!own.wants_copies(now)) continue;
      EXPECT_LE(frame.size(), Link::kSessionFrameBytesMax);
      for (int i = 0; i < Link::copies_of(frame); ++i) send(own.take_trial_port(), frame);
    }
    for (; own.has_trial(); ++trials) {
      const std::uint8_t port = own.take_trial_port();
      Frame frame(own.config().frame_bytes_max);
      frame.resize(own.write_trial(now, frame));
      send(port, frame);
    }
  }

  const Nanos delay_;
  LinkPair pair_;
  std::array<std::deque<std::pair<Nanos, Frame>>, 2> wires_;  // by the end that receives
};

TEST(SourcePorts, ALaneLeavesAPathThatBreaksInOneOrBothDirectionsAndKeepsItsSession) {
  for (const Nanos delay : kDelays) {
    for (const bool is_mutual : {false, true}) {
      for (const int sender : {0, 1}) {
        SCOPED_TRACE(testing::Message() << delay.count << " ns, " << is_mutual << sender);
        Network net(SourcePortUse::kAllOwn, delay);
        net.settle();
        net.dropped = {kFirst, is_mutual ? kFirst : Ports{}};
        net.expect_message_to_arrive(sender);
        for (const int side : {0, 1}) {
          EXPECT_EQ(net.link(side).source_port() != 0, net.dropped[side].any());
          EXPECT_EQ(net.link(side).statistics().source_port_changes, net.dropped[side].count());
          EXPECT_EQ(net.link(side).statistics().sessions, 1U);
        }
      }
    }
  }
}

TEST(SourcePorts, ALaneConnectsIfAnyPortOfEachEndWorks) {
  for (const Nanos delay : kDelays) {
    for (unsigned seed = 0; seed < 32; ++seed) {
      SCOPED_TRACE(testing::Message() << delay.count << " ns, seed " << seed);
      Network net(SourcePortUse::kAllOwn, delay, seed >= 16);
      net.dropped = {~Ports{1U << seed % 4}, ~Ports{1U << seed / 4 % 4}};
      for (int i = 0; i < 4; ++i) net.settle();
      for (const int side : {0, 1}) net.expect_message_to_arrive(side);
    }
  }
}

TEST(SourcePorts, NeitherAPauseNorAnOutageMovesALane) {
  for (const Nanos delay : kDelays) {
    for (const Ports firewall : {Ports{}, kOthers}) {
      Network net(SourcePortUse::kAllOwn, delay);
      net.dropped = {firewall, firewall};
      net.settle();
      for (const bool is_pause : {true, false}) {
        net.is_paused[1] = is_pause;
        if (!is_pause) net.dropped = {kAll, kAll};
        ASSERT_EQ(net.end(0).send("hello"), SendResult::kAccepted);
        net.run(milliseconds(600));
        net.is_paused[1] = false;
        net.dropped = {firewall, firewall};
        net.settle();
      }
      net.end(0).expect_delivered(2);
      for (const int side : {0, 1}) EXPECT_EQ(net.link(side).source_port(), 0) << delay.count;
    }
  }
}

TEST(SourcePorts, ALaneTakesAPortOfItsOwnAsSoonAsTheFirewallLetsIt) {
  for (const Nanos delay : kDelays) {
    SCOPED_TRACE(testing::Message() << delay.count << " ns");
    Network net(SourcePortUse::kFirstIsShared, delay);
    net.dropped = {kOthers, Ports{}};
    net.run(delay * 8);
    EXPECT_EQ(net.link(0).source_port(), 0);
    EXPECT_NE(net.link(1).source_port(), 0);

    net.run(seconds(120));
    EXPECT_LT(net.trials, 50U);
    EXPECT_EQ(net.link(0).statistics().frames_lost, 0U);
    net.dropped = {};
    net.run(SourcePorts::kRetryMax + delay * 4);
    EXPECT_NE(net.link(0).source_port(), 0);

    net.dropped = {kOthers, kOthers};
    net.expect_message_to_arrive(0);
    for (const int side : {0, 1}) {
      EXPECT_EQ(net.link(side).source_port(), 0);
      EXPECT_EQ(net.link(side).statistics().sessions, 1U);
    }
  }
}

}  // namespace
}  // namespace ringroad::test
