// Node 1 notices a second machine by frames and records, without discovery.
#include "control/cluster/duplicate_watch.h"

#include <gmock/gmock.h>

#include "spdlog/sinks/null_sink.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

IpAddress address_of(std::uint16_t host) { return Ipv4Address{0x0a00'0100u + host}; }

class DuplicateWatchTest : public testing::Test {
 protected:
  DuplicateWatchTest() { discovery_.set_config(config_); }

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
    watch_.on_unknown_source(named, std::as_bytes(std::span(from.bytes)), now_);
  }
  // The record of `from` says that a second machine there uses the id of `node`.
  void hear(NodeId from, NodeId node, std::uint16_t host) {
    tell(state_.table(), Summary{.node = from}, now_);
    state_.table().at(from).record.second_addresses = {{node, address_of(host)}};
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
  NodeModel state_{config_, now_};
  DuplicateWatch watch_{discovery_, log_};
};

TEST_F(DuplicateWatchTest, NamesBothMachinesOnceTheNodeItselfTellsOfTheOther) {
  hear(kTwo, kThree, 9);
  EXPECT_THAT(told(), IsEmpty()) << "node 2 can't know";
  hear(kThree, kThree, 9);
  EXPECT_THAT(told(), ElementsAre("two live machines are node 3, at 10.0.1.3 and 10.0.1.9; fix: "
                                  "give one of them another /local_node/node_id"));
  pass(100, [&] { hear(kThree, kThree, 9); });
  EXPECT_EQ(watch_.found(), 1u) << "one event";
  pass(61, [] {});
  EXPECT_THAT(told(), IsEmpty()) << "one of them has gone";
}

TEST_F(DuplicateWatchTest, GreetsAMachineThatIsSaidToRunAsThisNodeNowAndThen) {
  pass(10, [&] { hear(kTwo, kOne, 9); });
  EXPECT_THAT(greeted_, ElementsAre("10.0.1.9:8801", "10.0.1.9:8801"));
  pass(10, [&] { hear(kTwo, kOne, 1); });
  EXPECT_EQ(greeted_.size(), 2u) << "that is its own address";
  EXPECT_THAT(told(), IsEmpty()) << "nobody answered";
}

TEST_F(DuplicateWatchTest, SaysWhatWasSeenOfANodeThatMovedOrOfAMachineThatProvesNothing) {
  pass(11, [&] { see(kThree, 9); });
  EXPECT_THAT(told(), IsEmpty()) << "a second machine may still prove itself";
  pass(5, [&] { see(kThree, 9); });
  EXPECT_THAT(told(), ElementsAre(HasSubstr("frames in the name of node 3 come from 10.0.1.9, but "
                                            "/cluster_nodes has it at 10.0.1.3; fix: ")));
  EXPECT_EQ(watch_.found(), 0u) << "nothing is proven";

  NodeConfig corrected = config_;
  corrected.cluster_nodes.back().address = address_of(9);
  state_.set_config(corrected, 2, now_);
  EXPECT_THAT(told(), IsEmpty());
  state_.set_config(config_, 3, now_);
  pass(20, [&] { see(kThree, 2); });
  EXPECT_THAT(told(), IsEmpty()) << "a damaged frame of node 2";
}

TEST_F(DuplicateWatchTest, TellsTheOthersOfItsOwnSecondMachineAndOfUnknownSourcesInTurn) {
  state_.table().own().duplicate = MemberEndpoint{.address = address_of(99)};
  std::uint64_t nodes = 0;
  for (int i = 0; i < 2; ++i) {
    for (std::uint16_t id = 2; id <= 9; ++id) see(NodeId{id}, id);
    EXPECT_THAT(told(), ElementsAre(HasSubstr("another live machine, at 10.0.1.99, is node 1")));
    const std::vector<SecondAddress>& addresses = state_.table().own().record.second_addresses;
    ASSERT_EQ(addresses.size(), kSecondAddressesMax);
    EXPECT_EQ(addresses.front(), (SecondAddress{kOne, address_of(99)}));
    for (const SecondAddress& each : addresses) nodes |= node_bit(each.node);
  }
  EXPECT_EQ(nodes, 0x1ffu);
}

}  // namespace
}  // namespace ringroad::control
