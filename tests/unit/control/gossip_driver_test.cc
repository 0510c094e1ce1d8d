// Gossip on one event loop: several drivers whose messages go from hand to hand.
#include "control/cluster/gossip_driver.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "asio/post.hpp"
#include "spdlog/sinks/null_sink.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

constexpr NodeId kFour{4};

class GossipDriverTest : public testing::Test {
 protected:
  GossipDriverTest() {
    for (std::uint16_t id = 1; id <= 4; ++id) start(id, NodeId{id});
  }

  // The machine at 10.0.1.PLACE.
  void start(std::uint16_t place, NodeId node) {
    NodeConfig config;
    config.local_node.node_id = node;
    config.local_node.name = "node-" + std::to_string(node.value);
    config.local_node.bind_address = Ipv4Address{0x0a000100u + place};
    config.discovery.gossip.probe_interval_ms = 40;
    config.discovery.gossip.ping_timeout_ms = 20;
    config.discovery.gossip.suspicion_min_ms = 100;
    config.discovery.gossip.suspicion_max_ms = 200;
    config.discovery.gossip.retry_interval_ms = 100;
    records_[place] = own_record(config, "0.1.0");
    drivers_[place] = std::make_unique<GossipDriver>(
        loop_, log_, config, [this, node](NodeId to, std::span<const std::byte> bytes) {
          std::vector<std::byte> kept(bytes.begin(), bytes.end());
          asio::post(loop_, [this, node, to, kept = std::move(kept)] {
            const bool is_for_twin = to == kThree && drivers_[kTwin] && node.value % 2 == 0;
            if (runs(to)) drivers_[is_for_twin ? kTwin : to.value]->on_message(node, kept);
          });
        });
  }

  bool runs(NodeId node) const { return (running_ & node_bit(node)) != 0; }
  void kill(NodeId node) {
    running_ &= ~node_bit(node);
    at(node).pause();
  }

  // All that run are linked.
  void tick() {
    for (std::uint16_t id = 1; id <= 4; ++id) {
      const std::uint64_t others = running_ & ~node_bit(NodeId{id});
      records_[id].hears = others;
      if (runs(NodeId{id})) drivers_[id]->tick(others, records_[id]);
    }
    if (drivers_[kTwin]) drivers_[kTwin]->tick(running_ & ~node_bit(kThree), records_[kTwin]);
  }

  bool becomes_so(auto&& is_so) {
    for (int looks = 0; looks < 1'000 && !is_so(); ++looks) {
      tick();
      loop_.restart();
      loop_.run_for(std::chrono::milliseconds(10));
    }
    return is_so();
  }

  GossipDriver& at(NodeId node) { return *drivers_[node.value]; }

  // A second machine as node 3. Links of nodes 2 and 4 lead to it.
  static constexpr std::uint16_t kTwin = 5;

  asio::io_context loop_{1};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  std::array<MemberRecord, 6> records_;
  std::array<std::unique_ptr<GossipDriver>, 6> drivers_;
  std::uint64_t running_ = bits({kOne, kTwo, kThree, kFour});
};

TEST_F(GossipDriverTest, MembersFindEachOtherAndMissWhoEnds) {
  const std::uint64_t all = bits({kOne, kTwo, kThree, kFour});
  ASSERT_TRUE(becomes_so([&] {
    return std::ranges::all_of(
        drivers_, [&](const auto& driver) { return driver == nullptr || driver->living() == all; });
  }));
  EXPECT_EQ(to_string(at(kOne).gossip().find(kThree)->record.endpoint.address), "10.0.1.3");
  EXPECT_GE(at(kOne).totals().events[static_cast<std::size_t>(GossipEventKind::kJoined)], 3u);

  kill(kFour);
  ASSERT_TRUE(becomes_so([&] { return at(kOne).living() == bits({kOne, kTwo, kThree}); }));
  EXPECT_EQ(at(kOne).nodes_in(MemberState::kFailed), bits({kFour}));
  EXPECT_EQ(at(kOne).gone_for(seconds(0)), bits({kFour}));
  EXPECT_EQ(at(kOne).gone_for(seconds(600)), 0u);

  at(kThree).stop();
  ASSERT_TRUE(becomes_so([&] {
    return at(kOne).gossip().find(kThree)->state == MemberState::kLeft;
  })) << "it says so";
}

TEST_F(GossipDriverTest, TellsWhomMembersHear) {
  const auto sight = [&](NodeId observer, NodeId subject) {
    const std::vector<GossipSight> sights = at(kOne).sights();
    const auto found = std::ranges::find_if(sights, [&](const GossipSight& each) {
      return each.observer == observer && each.subject == subject;
    });
    return found == sights.end() ? GossipSight::State::kSuspect : found->state;
  };
  ASSERT_TRUE(becomes_so([&] { return sight(kTwo, kThree) == GossipSight::State::kAlive; }));
  EXPECT_EQ(sight(kTwo, NodeId{9}), GossipSight::State::kDead);
  EXPECT_EQ(sight(NodeId{9}, kTwo), GossipSight::State::kSuspect) << "nobody of that name tells";
}

TEST_F(GossipDriverTest, TwoMachinesWithOneIdAreNamedOnBothAndElsewhere) {
  ASSERT_TRUE(becomes_so([&] { return at(kOne).living() == bits({kOne, kTwo, kThree, kFour}); }));
  start(kTwin, kThree);
  const auto told_at = [&](std::uint16_t place) {
    const std::vector<Rivals> rivals = drivers_[place]->rivals();
    return rivals.empty() ? "" : describe(rivals.front(), place == kTwin ? kThree : NodeId{place});
  };
  const std::string mend = "; mend: give one of them another /local_node/node_id";
  ASSERT_TRUE(
      becomes_so([&] { return told_at(1) != "" && told_at(3) != "" && told_at(kTwin) != ""; }));
  EXPECT_EQ(told_at(1), "two live machines are node 3, at 10.0.1.3 and 10.0.1.5" + mend);
  EXPECT_EQ(told_at(3), "another live machine, at 10.0.1.5, is node 3 too" + mend);
  EXPECT_EQ(told_at(kTwin), "another live machine, at 10.0.1.3, is node 3 too" + mend);
}

TEST_F(GossipDriverTest, BlamesNobodyWhileItStandsStill) {
  ASSERT_TRUE(becomes_so([&] { return at(kOne).living() == bits({kOne, kTwo, kThree, kFour}); }));
  const auto failures = [&] {
    return at(kOne).totals().events[static_cast<std::size_t>(GossipEventKind::kFailed)];
  };
  const auto before = failures();
  at(kOne).pause();
  loop_.restart();
  loop_.run_for(std::chrono::milliseconds(600));
  EXPECT_EQ(at(kOne).living(), bits({kOne, kTwo, kThree, kFour}));
  EXPECT_EQ(failures(), before);
}

}  // namespace
}  // namespace ringroad::control
