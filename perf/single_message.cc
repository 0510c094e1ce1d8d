// single_message: messages a second between two nodes on one CPU, with one message under way. So
// each frame and each pass serve only it.
//
// Packets change hands by a ring. The nodes have a time of their own, a fixed step a pass; the rate
// is by the machine's clock. Prints one JSON object.
#include <rte_mbuf.h>

#include <CLI/CLI.hpp>
#include <array>
#include <memory>
#include <vector>

#include "dataplane/node/node.h"
#include "drivers/segment.h"
#include "perf/microbenchmark.h"
#include "tests/pmd/eal_start.h"

namespace {

using namespace ringroad;

constexpr std::uint32_t kMtu = 9'000;
constexpr MessageType kType{9};
constexpr Nanos kStep = microseconds(3);

class Sending final : public Endpoint {
 public:
  explicit Sending(std::uint32_t bytes) : payload_(bytes) {}
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(NodeId, std::uint64_t, Outcome) override { is_under_way_ = false; }
  std::uint32_t poll(Nanos, Sender& sender) override {
    if (is_under_way_) return 0;
    is_under_way_ = sender.send({.to = NodeId{2},
                                 .type = kType,
                                 .priority = Priority{4},
                                 .length = static_cast<std::uint32_t>(payload_.size()),
                                 .payload = payload_.data()}) == SendResult::kAccepted;
    return is_under_way_ ? 1 : 0;
  }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}

 private:
  std::vector<std::byte> payload_;
  bool is_under_way_ = false;
};

class Receiving final : public Endpoint {
 public:
  DeliverResult on_message(const InboundMessage&) override {
    ++received;
    return DeliverResult::kDelivered;
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    received += burst.payloads.size();
    return burst.payloads.size();
  }
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  std::uint32_t poll(Nanos, Sender&) override { return 0; }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}

  std::uint64_t received = 0;
};

NodeConfig node_config(std::uint16_t self) {
  const auto address = [](std::uint16_t node) { return Ipv4Address{0x0a4d0000u + node}; };
  const std::uint16_t peer = self == 1 ? 2 : 1;
  NodeConfig config;
  config.local_node.node_id = NodeId{self};
  config.local_node.bind_address = address(self);
  config.cluster_nodes.push_back({.node_id = NodeId{peer}, .address = address(peer)});
  config.ports.push_back({});
  config.security.tls_enabled = false;
  return config;
}

}  // namespace

int main(int argc, char** argv) {
  double run_seconds = 1;
  int cpu = 0;
  std::uint32_t message_bytes = 64;
  CLI::App app{"Messages a second between two nodes on one CPU"};
  app.add_option("--seconds", run_seconds, "how long to measure")->capture_default_str();
  app.add_option("--cpu", cpu)->capture_default_str();
  app.add_option("--size", message_bytes)->capture_default_str()->check(CLI::Range(1, 8'000));
  CLI11_PARSE(app, argc, argv);

  perf::pin_to(cpu);
  if (!start_eal("single_message")) return 1;
  rte_mempool* const pool = rte_pktmbuf_pool_create(
      "single_message", 4'095, 256, 0, RTE_PKTMBUF_HEADROOM + kMtu + 64, SOCKET_ID_ANY);
  if (pool == nullptr) return 1;
  auto segment = Segment::create("single_message", 2, kMtu, pool);
  if (!segment.ok()) return 1;

  Nanos now = seconds(1);
  Receiving receiver;
  Sending sender(message_bytes);
  std::array<std::unique_ptr<Node>, 2> nodes;
  for (std::uint16_t i = 0; i < 2; ++i) {
    Port& port = (*segment)->port(i);
    if (!port.start().ok()) return 1;
    nodes[i] = std::make_unique<Node>(node_config(static_cast<std::uint16_t>(i + 1)), port, pool,
                                      i + 1, now);
  }
  nodes[1]->attach(0, receiver);
  if (nodes[1]->bind(0, kType, BindMode::kExclusive) != BindResult::kBound) return 1;
  nodes[0]->attach(0, sender);

  const auto pass = [&] {
    now = now + kStep;
    for (auto& node : nodes) node->poll(now);
  };
  for (int i = 0; i < 200'000; ++i) pass();  // the link comes up, and caches warm
  if (receiver.received == 0) return perf::fail("no message has arrived");

  const std::uint64_t before = receiver.received;
  double calls = 0;
  const perf::Cost cost = perf::microbenchmark(run_seconds, [&] {
    ++calls;
    for (int i = 0; i < 64; ++i) pass();
  });
  perf::print_result(
      {{"value", static_cast<double>(receiver.received - before) / calls / cost.seconds}});
  for (auto& node : nodes) node.reset();
  return 0;
}
