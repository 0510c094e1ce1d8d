// Two nodes with two ports each, and a cable for each pair of ports. When one cable fails, the
// other takes over soon, in the same session, and nothing is lost or delivered twice. And nodes
// with one port, whose peer has two places.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/core/path_choice.h"
#include "tests/pmd/node/node_pair.h"

namespace ringroad {
namespace {

// 1 or 2: the last byte of the source's MAC tells the end that sent it (PatchPort::mac).
int sender_of(const rte_mbuf* packet) {
  return *rte_pktmbuf_mtod_offset(packet, const std::uint8_t*, 11);
}

class NodePorts : public NodePair {
 protected:
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = node_config(self, peer);
    add_second_port(config, self, peer);
    return config;
  }
  void SetUp() override {
    NodePair::SetUp();
    make_second_ports();
    add_second_ports();
    ASSERT_TRUE(connect_and_bind());
  }

  // Sends a message each millisecond. Returns the longest time without an arrival.
  Nanos send_for(Nanos time) {
    Nanos longest{}, last = now_;
    for (const Nanos end = now_ + time; now_ < end;) {
      const std::size_t before = endpoints_[1].received.size();
      EXPECT_EQ(send(0, std::to_string(sent_), sent_), SendResult::kAccepted);
      ++sent_;
      for (const Nanos next = now_ + milliseconds(1); now_ < next;) pass();
      if (endpoints_[1].received.size() != before) {
        longest = std::max(longest, now_ - last);
        last = now_;
      }
    }
    return std::max(longest, now_ - last);
  }
  void expect_all_once() {
    std::vector<std::string> sent;
    for (std::size_t i = 0; i < sent_; ++i) sent.push_back(std::to_string(i));
    expect_arrival(sent);
    for (const auto& [token, outcomes] : endpoints_[0].outcomes) {
      EXPECT_EQ(outcomes, std::vector<Outcome>{Outcome::kDelivered}) << token;
    }
    EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().sessions, 1u);
  }

  std::uint64_t sent_ = 0;
};

TEST_F(NodePorts, TheSecondTakesOverWhenTheFirstLosesItsLink) {
  EXPECT_LE(send_for(milliseconds(100)), milliseconds(5));
  cable_->plugged = false;
  EXPECT_LT(send_for(milliseconds(300)), milliseconds(50));
  EXPECT_TRUE(nodes_[0]->is_second_port_up());
  EXPECT_FALSE(nodes_[0]->is_port_up());
  expect_all_once();
}

TEST_F(NodePorts, TheSecondTakesOverWhenThePeerDoesNotAnswerOnTheFirst) {
  EXPECT_LE(send_for(milliseconds(100)), milliseconds(5));
  cable_->lose = [](const rte_mbuf*) { return true; };
  EXPECT_LT(send_for(milliseconds(300)), milliseconds(50));
  second_cable_->lose = cable_->lose;
  cable_->lose = nullptr;
  EXPECT_LT(send_for(milliseconds(300)), milliseconds(50)) << "and back";
  expect_all_once();
}

TEST_F(NodePorts, TheSecondTakesOverThoughItsNetworkCarriesOnlyOrdinaryPackets) {
  second_cable_->lose = [](const rte_mbuf* packet) { return packet->data_len > 1'514; };
  cable_->plugged = false;
  ASSERT_EQ(send(0, std::string(20'000, 'x'), 0), SendResult::kAccepted);
  EXPECT_TRUE(run_until([&] { return !endpoints_[0].outcomes.empty(); }, milliseconds(50)));
  EXPECT_EQ(endpoints_[0].outcomes[0], std::vector<Outcome>{Outcome::kDelivered});
}

TEST_F(NodePorts, AnIdleLinkLivesOnTheOtherPortToo) {
  cable_->lose = [](const rte_mbuf*) { return true; };
  EXPECT_FALSE(
      run_until([&] { return nodes_[0]->link(NodeId{2})->state() != LinkState::kUp; }, seconds(3)));
  EXPECT_LE(send_for(milliseconds(50)), milliseconds(5));
  expect_all_once();
}

TEST_F(NodePorts, TheFirstStaysInUseWhenBothComeUpAtOnce) {
  cable_->plugged = second_cable_->plugged = false;
  pass();
  ports_[0]->on_service = [this] { cable_->plugged = true; };
  second_ports_[0]->on_service = [this] { second_cable_->plugged = true; };
  bool is_by_second = false;
  second_cable_->lose = [&](const rte_mbuf* packet) {
    is_by_second = is_by_second || packet->data_len > 1'000;
    return false;
  };
  pass();
  ASSERT_EQ(send(0, std::string(1'000, 'x'), 0), SendResult::kAccepted);
  EXPECT_TRUE(run_until([&] { return !endpoints_[1].received.empty(); }));
  EXPECT_FALSE(is_by_second);
}

TEST_F(NodePorts, BothAreReported) {
  EXPECT_EQ(report_of(0).port_count, 2u);
  EXPECT_TRUE(report_of(0).are_ports_up());
}

// Echoes. The parameter: frames are encrypted.
class NodeEchoes : public NodePair, public ::testing::WithParamInterface<bool> {
 protected:
  using Silences = std::array<std::uint32_t, 2>;

  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = node_config(self, peer);
    add_second_port(config, self, peer);
    config.security.tls_enabled = GetParam();
    if (self == 2 && knows_one_address_) config.cluster_nodes[0].second_address.reset();
    return config;
  }
  void SetUp() override {}
  void start() {
    NodePair::SetUp();
    make_second_ports();
    add_second_ports();
    if (GetParam()) {
      const LinkSecret secret{.id = 0x101};
      ASSERT_TRUE(nodes_[0]->install_secret(NodeId{2}, secret, true, now_));
      ASSERT_TRUE(nodes_[1]->install_secret(NodeId{1}, secret, true, now_));
    }
    ASSERT_TRUE(connect());
    run_for(milliseconds(2'500));
  }
  // In long passes, since the tests span many seconds. Notes what the nodes report meanwhile.
  void run_for(Nanos time) {
    for (const Nanos end = now_ + time; now_ < end;) {
      now_ = now_ + milliseconds(2);
      pass();
      for (int node = 0; node < 2; ++node) {
        was_silent_ = was_silent_ || link_of(node).path_silent_seconds != Silences{};
        was_at_second_ = was_at_second_ || link_of(node).is_at_second;
      }
    }
  }
  const NodeReport::LinkRow& link_of(int node) { return report_of(node).links[0]; }
  PatchCable& cable(std::size_t path) { return path == 0 ? *cable_ : *second_cable_; }
  static bool lose_all(const rte_mbuf* /*packet*/) { return true; }

  // Both ends report the path, and no other, until it is repaired.
  void expect_reported(std::size_t path, std::function<bool(const rte_mbuf*)> lose) {
    was_silent_ = false;
    cable(path).lose = std::move(lose);
    run_for(seconds(4));
    EXPECT_FALSE(was_silent_) << "too early";
    run_for(seconds(4));
    for (int node = 0; node < 2; ++node) {
      EXPECT_GE(link_of(node).path_silent_seconds[path], 6u) << node;
      EXPECT_LE(link_of(node).path_silent_seconds[path], 8u) << node;
      EXPECT_EQ(link_of(node).path_silent_seconds[1 - path], 0u) << node;
    }
    cable(path).lose = nullptr;
    run_for(milliseconds(1'100));
    for (int node = 0; node < 2; ++node) {
      EXPECT_EQ(link_of(node).path_silent_seconds, Silences{}) << node;
      EXPECT_EQ(link_of(node).statistics.sessions, 1u);
    }
  }

  bool knows_one_address_ = false, was_silent_ = false, was_at_second_ = false;
};

TEST_P(NodeEchoes, ChangeNothingWhileBothPathsWork) {
  start();
  run_for(seconds(10));
  EXPECT_FALSE(was_silent_);
  EXPECT_FALSE(was_at_second_);
  for (int node = 0; node < 2; ++node) {
    EXPECT_TRUE(link_of(node).has_echoes);
    EXPECT_EQ(link_of(node).cipher != LinkCipher::kPlain, GetParam());
    EXPECT_EQ(link_of(node).statistics.frames_lost, 0u);
  }
}

// Its echoes arrive alone, long after the latest frame on the path in use.
TEST_P(NodeEchoes, DrawNoFramesToASlowerSpare) {
  start();
  std::vector<std::pair<int, rte_mbuf*>> held;  // with the end that sent each
  cable(1).lose = [&](const rte_mbuf* packet) {
    held.emplace_back(sender_of(packet), rte_pktmbuf_copy(packet, pool_, 0, UINT32_MAX));
    return true;
  };
  for (int delay_ms = 10; delay_ms <= 400; delay_ms += 10) {
    run_for(milliseconds(delay_ms));
    for (const auto& [from, packet] : held) cable(1).direction[2 - from].push_back(packet);
    held.clear();
  }
  cable(1).lose = nullptr;
  EXPECT_FALSE(was_at_second_);
  EXPECT_FALSE(was_silent_);
}

TEST_P(NodeEchoes, FindASilentSpareAndThenThePathThatWasLeft) {
  start();
  expect_reported(1, lose_all);
  EXPECT_FALSE(was_at_second_);
  expect_reported(0, lose_all);
  EXPECT_TRUE(link_of(0).is_at_second);
}

TEST_P(NodeEchoes, FindAPathThatIsSilentInOneDirection) {
  start();
  for (const int from : {1, 2}) {
    expect_reported(1, [from](const rte_mbuf* packet) { return sender_of(packet) == from; });
  }
  EXPECT_FALSE(was_at_second_);
}

TEST_P(NodeEchoes, BlameNoPathOfALinkThatIsDown) {
  start();
  cable(0).lose = cable(1).lose = lose_all;
  run_for(seconds(10));
  EXPECT_NE(link_of(0).state, LinkState::kUp);
  cable(0).lose = cable(1).lose = nullptr;
  run_for(seconds(8));
  EXPECT_EQ(link_of(0).state, LinkState::kUp);
  EXPECT_FALSE(was_silent_);
}

// Such a peer does not offer the extension.
TEST_P(NodeEchoes, AreNotSentToAPeerThatKnowsOneAddress) {
  knows_one_address_ = true;
  start();
  run_for(seconds(10));
  EXPECT_FALSE(was_silent_);
  for (int node = 0; node < 2; ++node) {
    EXPECT_FALSE(link_of(node).has_echoes);
    for (const FrameError error : {FrameError::kKind, FrameError::kSource}) {
      EXPECT_EQ(report_of(node).node.frame_errors[static_cast<std::size_t>(error)], 0u);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(PlainOrEncrypted, NodeEchoes, ::testing::Bool());

// Both cables are so long that an answer takes three times as long as a near peer may be silent.
class FarNodePorts : public NodePorts {
 protected:
  void SetUp() override {
    NodePorts::SetUp();
    PatchCable* const cables[] = {cable_.get(), second_cable_.get()};
    for (std::size_t i = 0; i < 2; ++i) {
      cables[i]->lose = [this, i, cable = cables[i]](const rte_mbuf* packet) {
        if (packet->data_len > 1'000) ++long_packets_[i];
        const int from = sender_of(packet) - 1;
        rte_mbuf* const copy = rte_pktmbuf_copy(packet, pool_, 0, UINT32_MAX);
        under_way_.push_back({now_ + milliseconds(30), &cable->direction[1 - from], copy});
        return true;
      };
    }
  }
  void TearDown() override {
    for (const UnderWay& one : under_way_) rte_pktmbuf_free(one.packet);
    NodePorts::TearDown();
  }
  void after_pass() override {
    for (; !under_way_.empty() && under_way_.front().arrival <= now_; under_way_.pop_front()) {
      under_way_.front().to->push_back(under_way_.front().packet);
    }
  }

  // One after the other.
  bool deliver(int messages) {
    for (int i = 0; i < messages; ++i) {
      if (send(0, std::string(2'000, 'x'), sent_++) != SendResult::kAccepted) return false;
      if (!run_until([&] { return endpoints_[0].outcomes.size() == sent_; })) return false;
    }
    return true;
  }

  struct UnderWay {
    Nanos arrival;
    std::deque<rte_mbuf*>* to;
    rte_mbuf* packet;
  };
  std::deque<UnderWay> under_way_;
  std::array<int, 2> long_packets_{};  // on each cable
};

TEST_F(FarNodePorts, KeepTheWayThatWorks) {
  ASSERT_TRUE(deliver(20)) << "until the nodes know how long an answer takes";
  long_packets_ = {};
  const std::uint64_t probes = nodes_[0]->link(NodeId{2})->statistics().probes_sent;
  ASSERT_TRUE(deliver(10));
  EXPECT_EQ(std::ranges::min(long_packets_), 0) << "all take one way";
  EXPECT_EQ(std::ranges::max(long_packets_), 10) << "and none goes twice";
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().probes_sent, probes);
}

// One port each. Node 1 was told a wrong place of node 2, beside the right one.
class NodePlaces : public NodePair, public ::testing::WithParamInterface<std::uint32_t> {
 protected:
  NodeConfig config_of(std::uint16_t self, std::uint16_t peer) override {
    NodeConfig config = node_config(self, peer);
    if (self != 1) return config;
    PeerConfig& other = config.cluster_nodes[0];
    other.second_address = other.address;
    other.second_port = other.port;
    other.address = Ipv4Address{GetParam()};
    other.port = 9'999;
    return config;
  }
};

TEST_P(NodePlaces, TheLinkGoesWhereThePeerAnswersAndStaysThere) {
  ASSERT_TRUE(connect());
  for (const Nanos end = now_ + seconds(1); now_ < end;) pass();
  const NodeReport::LinkRow& link = report_of(0).links[0];
  EXPECT_EQ(link.state, LinkState::kUp);
  EXPECT_TRUE(link.is_at_second);
  EXPECT_EQ(link.statistics.sessions, 1u);
}

INSTANTIATE_TEST_SUITE_P(WhereNobodyIs, NodePlaces, ::testing::Values(0x0a4d0042u));
INSTANTIATE_TEST_SUITE_P(WithAnotherPort, NodePlaces, ::testing::Values(0x0a4d0002u));

}  // namespace
}  // namespace ringroad
