// Node 1 notices a second machine by frames and letters, without discovery.
#include "control/cluster/rival_watch.h"

#include <gmock/gmock.h>

#include "dataplane/host/control_protocol.h"
#include "quiet_listener.h"
#include "spdlog/sinks/null_sink.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

IpAddress address_of(std::uint16_t host) { return Ipv4Address{0x0a00'0100u + host}; }

class RivalWatchTest : public testing::Test {
 protected:
  RivalWatchTest() { discovery_.set_config(config_); }

  static NodeConfig config_of_one() {
    NodeConfig config;
    config.cluster_name = "demo";
    config.local_node.node_id = kOne;
    config.local_node.name = "node-1";
    config.local_node.bind_address = address_of(1);
    config.ports.resize(1);
    config.security.tls_enabled = false;
    for (const NodeId peer : {kTwo, kThree}) {
      config.cluster_nodes.push_back({.node_id = peer, .address = address_of(peer.value)});
    }
    return config;
  }

  // The dataplane's report: frames in that node's name come from there.
  void see(NodeId named, std::uint16_t host) {
    const IpAddress from = address_of(host);
    EXPECT_TRUE(watch_.on_message(named, host::kSystemUnknownSource,
                                  std::as_bytes(std::span(from.bytes)), now_));
  }
  bool hear(NodeId from, NodeId node, std::uint16_t host) {
    return watch_.on_message(from, host::kSystemControl,
                             encode(from, {.node = node, .address = address_of(host)}), now_);
  }
  std::vector<std::string> told() { return watch_.tick(state_, now_); }
  // Each second for that long.
  void pass(int seconds_passed, auto&& what) {
    for (int i = 0; i < seconds_passed; ++i) {
      now_ = now_ + seconds(1);
      what();
      told();
    }
  }

  const NodeConfig config_ = config_of_one();
  Nanos now_ = seconds(1'000);
  asio::io_context loop_{1};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  QuietListener listener_;
  DataplaneChannel channel_{loop_, {.socket = "nowhere", .node = kOne}, listener_};
  std::vector<std::string> greeted_;
  Discovery discovery_{loop_,
                       log_,
                       {.send =
                            [this](const IpAddress& to, std::uint16_t port, auto) {
                              greeted_.push_back(to_string(to, port));
                              return true;
                            },
                        .receive = [](bool) {},
                        .credentials = [] { return nullptr; },
                        .on_change = [] {},
                        .files = {}}};
  GossipDriver gossip_{loop_, log_, config_, [](NodeId, std::span<const std::byte>) {}};
  NodeModel state_{config_, now_};
  RivalWatch watch_{kOne, channel_, discovery_, gossip_, log_};
};

TEST_F(RivalWatchTest, NamesBothMachinesOnceTheNodeItselfTellsOfTheOther) {
  EXPECT_TRUE(hear(kTwo, kThree, 9)) << "node 2 can't know";
  EXPECT_THAT(told(), IsEmpty());
  EXPECT_TRUE(hear(kThree, kThree, 9));
  EXPECT_THAT(told(), ElementsAre("two live machines are node 3, at 10.0.1.3 and 10.0.1.9; mend: "
                                  "give one of them another /local_node/node_id"));
  pass(100, [&] { hear(kThree, kThree, 9); });
  EXPECT_EQ(watch_.found(), 1u) << "one event";
  pass(61, [] {});
  EXPECT_THAT(told(), IsEmpty()) << "one of them has gone";
}

TEST_F(RivalWatchTest, GreetsAMachineThatIsSaidToRunAsThisNodeNowAndThen) {
  pass(10, [&] { hear(kTwo, kOne, 9); });
  EXPECT_THAT(greeted_, ElementsAre("10.0.1.9:8801", "10.0.1.9:8801"));
  pass(10, [&] { hear(kTwo, kOne, 1); });
  EXPECT_EQ(greeted_.size(), 2u) << "that is its own address";
  EXPECT_THAT(told(), IsEmpty()) << "nobody answered";
}

TEST_F(RivalWatchTest, SaysWhatWasSeenOfANodeThatMovedOrOfAMachineThatProvesNothing) {
  pass(11, [&] { see(kThree, 9); });
  EXPECT_THAT(told(), IsEmpty()) << "a second machine may still prove itself";
  pass(5, [&] { see(kThree, 9); });
  EXPECT_THAT(told(), ElementsAre(HasSubstr("frames in the name of node 3 come from 10.0.1.9, but "
                                            "/cluster_nodes has it at 10.0.1.3; mend: ")));
  EXPECT_EQ(watch_.found(), 0u) << "nothing is proven";

  NodeConfig corrected = config_;
  corrected.cluster_nodes.back().address = address_of(9);
  state_.set_config(corrected, 2, now_);
  EXPECT_THAT(told(), IsEmpty());
  state_.set_config(config_, 3, now_);
  pass(20, [&] { see(kThree, 2); });
  EXPECT_THAT(told(), IsEmpty()) << "a damaged frame of node 2";
}

TEST_F(RivalWatchTest, TakesNothingElse) {
  EXPECT_FALSE(watch_.on_message(kTwo, host::kSystemGossip, {}, now_));
  EXPECT_FALSE(watch_.on_message(kTwo, host::kSystemControl, {}, now_));
  std::array<std::byte, kRivalLetterBytes> letter =
      encode(kThree, {.node = kThree, .address = address_of(9)});
  EXPECT_FALSE(watch_.on_message(kTwo, host::kSystemControl, letter, now_)) << "it is node 3's";
  letter = encode(kTwo, {.node = NodeId{65}, .address = address_of(9)});
  EXPECT_FALSE(watch_.on_message(kTwo, host::kSystemControl, letter, now_));
  EXPECT_THAT(told(), IsEmpty());
}

}  // namespace
}  // namespace ringroad::control
