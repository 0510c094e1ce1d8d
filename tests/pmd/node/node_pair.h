// Two nodes joined by a patch cable, with an endpoint each, under a time of the test's own. All
// their buffers must be back in the pool when the test ends.
#pragma once

#include <gtest/gtest.h>
#include <rte_mbuf.h>

#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/node/node.h"
#include "tests/pmd/node/buffer_pool.h"
#include "tests/pmd/node/patch_port.h"

namespace ringroad {

inline constexpr std::uint32_t kMtu = 9'000;

struct RecordingEndpoint final : Endpoint {
  DeliverResult on_message(const InboundMessage& message) override {
    if (busy) return DeliverResult::kBusy;
    if (refuses) return DeliverResult::kNoReceiver;
    std::string text(message.length, '\0');
    message.copy_to(reinterpret_cast<std::byte*>(text.data()));
    received.push_back(text);
    from = message.from;
    return DeliverResult::kDelivered;
  }
  void on_outcome(NodeId, std::uint64_t token, Outcome outcome) override {
    outcomes[token].push_back(outcome);
    if (when_outcome) when_outcome();
  }
  std::uint32_t poll(Nanos, Sender&) override { return 0; }
  void publish() override { shown = received.size(); }
  bool arm() override { return true; }
  void disarm() override {}
  void set_trace(MessageTrace* told) override { trace = told; }
  Endpoint* on_lane(std::size_t) override { return this; }  // if one thread runs all lanes

  bool busy = false, refuses = false;
  MessageTrace* trace = nullptr;
  NodeId from;
  std::vector<std::string> received;
  std::map<std::uint64_t, std::vector<Outcome>> outcomes;
  std::function<void()> when_outcome;
  std::size_t shown = 0;  // messages, to the program
};

inline NodeConfig node_config(std::uint16_t self, std::uint16_t peer) {
  NodeConfig config;
  config.local_node.node_id = NodeId{self};
  config.local_node.bind_address = Ipv4Address{0x0a4d0000u + self};
  config.cluster_nodes.push_back(
      {.node_id = NodeId{peer}, .address = Ipv4Address{0x0a4d0000u + peer}});
  config.ports.push_back({});
  config.security.tls_enabled = false;
  return config;
}

// A second port for each node, at an address of its own.
inline void add_second_port(NodeConfig& config, std::uint16_t self, std::uint16_t peer) {
  config.ports.push_back({.address = Ipv4Address{0x0a4e0000u + self}});
  config.cluster_nodes[0].second_address = Ipv4Address{0x0a4e0000u + peer};
}

// A packet that the test wrote.
inline rte_mbuf* buffer_of(rte_mempool* pool, std::span<const std::uint8_t> bytes) {
  rte_mbuf* packet = rte_pktmbuf_alloc(pool);
  RR_CHECK(packet != nullptr);
  std::memcpy(rte_pktmbuf_append(packet, static_cast<std::uint16_t>(bytes.size())), bytes.data(),
              bytes.size());
  return packet;
}

class NodePair : public ::testing::Test {
 protected:
  void SetUp() override {
    for (std::uint16_t i = 0; i < 2; ++i) {
      ports_[i] = std::make_unique<PatchPort>(cable_, i, kMtu);
      start_node(i, 100 + i);
    }
  }

  virtual NodeConfig config_of(std::uint16_t self, std::uint16_t peer) {
    return node_config(self, peer);
  }

  void start_node(std::uint16_t i, std::uint64_t seed) {
    const std::uint16_t self = static_cast<std::uint16_t>(i + 1);
    const std::uint16_t other = static_cast<std::uint16_t>(2 - i);
    nodes_[i] = std::make_unique<Node>(config_of(self, other), *ports_[i], pool_, seed, now_);
    endpoints_[i] = {};
    nodes_[i]->attach(0, endpoints_[i]);
  }
  // The nodes take them by add_second_ports().
  void make_second_ports() {
    second_cable_ = std::make_shared<PatchCable>();
    for (std::uint16_t i = 0; i < 2; ++i) {
      second_ports_[i] = std::make_unique<PatchPort>(second_cable_, i, kMtu);
    }
  }

  void add_second_ports() {
    for (std::size_t i = 0; i < 2; ++i) {
      const absl::Status added = nodes_[i]->add_port(*second_ports_[i]);
      ASSERT_TRUE(added.ok()) << added;
    }
  }

  // Nodes go first: a test's own endpoints may be attached to them.
  void TearDown() override {
    for (auto& node : nodes_) node.reset();
  }

  void pass() {
    now_ = now_ + microseconds(5);
    for (auto& node : nodes_) {
      if (node) node->poll(now_);
    }
    after_pass();
  }
  virtual void after_pass() {}  // what else a pass of the test does

  // Whether `condition` came true within a simulated time.
  template <typename Condition>
  bool run_until(Condition condition, Nanos limit = seconds(5)) {
    const Nanos end = now_ + limit;
    while (now_ < end) {
      if (condition()) return true;
      pass();
    }
    return condition();
  }

  // Until both ends are up and send frames as long as the wire carries.
  bool connect() {
    const auto is_ready = [](const Link& link) {
      return link.state() == LinkState::kUp && link.path_frame_bytes() == link.frame_bytes_max();
    };
    return run_until([&] {
      return is_ready(*nodes_[0]->link(NodeId{2})) && is_ready(*nodes_[1]->link(NodeId{1})) &&
             nodes_[0]->sender().backpressure(NodeId{2}, Priority{1}) == Backpressure::kNone;
    });
  }

  // As connect(). Then the program of node 2 takes what send() sends.
  bool connect_and_bind() {
    return connect() &&
           nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive) == BindResult::kBound;
  }

  OutboundMessage message_to(std::uint16_t node, std::string sent, std::uint64_t token,
                             std::uint32_t type = 7) {
    const std::string& text = texts_.emplace_back(std::move(sent));
    return {.to = NodeId{node},
            .type = MessageType{type},
            .priority = Priority{1},
            .owner = 0,
            .length = static_cast<std::uint32_t>(text.size()),
            .payload = reinterpret_cast<const std::byte*>(text.data()),
            .token = token};
  }
  SendResult send(int from, std::string sent, std::uint64_t token, std::uint32_t type = 7) {
    const auto to = static_cast<std::uint16_t>(2 - from);
    return nodes_[from]->sender().send(message_to(to, std::move(sent), token, type));
  }
  // From node 1, one after the other. Token i is that of the message i.
  void send_all(const std::vector<std::string>& sent) {
    for (std::size_t i = 0; i < sent.size(); ++i) {
      ASSERT_TRUE(run_until([&] { return send(0, sent[i], i) == SendResult::kAccepted; }));
    }
  }
  // Soon they have all ended, and the program of node 2 has got them and no other ones.
  void expect_arrival(const std::vector<std::string>& sent, Nanos limit = seconds(5)) {
    ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.size() == sent.size(); }, limit));
    EXPECT_EQ(endpoints_[1].received, sent);
  }

  // Sends them once, so that they can leave at once the next time.
  void earn_credit_for(const std::vector<std::string>& sent) {
    send_all(sent);
    expect_arrival(sent);
    (void)run_until([] { return false; }, milliseconds(1));
    endpoints_[0].outcomes.clear();
    endpoints_[1].received.clear();
  }

  const NodeReport& report_of(std::size_t i) {
    nodes_[i]->report(*report_);
    return *report_;
  }

  Nanos now_ = seconds(1);
  BufferPool pool_{"node_test", 2'047, kMtu + 64};
  std::shared_ptr<PatchCable> cable_ = std::make_shared<PatchCable>();
  std::unique_ptr<PatchPort> ports_[2];
  std::shared_ptr<PatchCable> second_cable_;  // null, as its ports: each node has one port
  std::unique_ptr<PatchPort> second_ports_[2];
  RecordingEndpoint endpoints_[2];
  std::deque<std::string> texts_;  // of all that was sent: a node reads a payload until its outcome
  std::unique_ptr<NodeReport> report_ = std::make_unique<NodeReport>();
  std::unique_ptr<Node> nodes_[2];
};

}  // namespace ringroad
