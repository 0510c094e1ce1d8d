// lane_pair: messages a second between two nodes on one CPU, over a link with one lane or several.
//
// Sixteen programs of one node send to the other. So a link may have up to 16 lanes, and one lane
// carries the same messages. Packets change hands by a ring. The nodes have a time of their own, a
// fixed step a pass; the rate is by the machine's clock. Prints one JSON object.
//
// The payloads of all programs lie in one memory, and are sent in turn. So with any number of
// lanes, as many others are sent between two uses of a payload, and caches help as much.
//
// Lanes come only while queues stay full. So programs have more messages under way until all lanes
// are up.
//
// With --single, one program has one message under way, so that each frame and pass serves only it.
#include <rte_mbuf.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <memory>
#include <vector>

#include "dataplane/node/node.h"
#include "dataplane/node/node_lane.h"
#include "drivers/segment.h"
#include "perf/program.h"
#include "tests/pmd/eal_start.h"

namespace {

using namespace ringroad;

constexpr std::uint32_t kMtu = 9'000;
constexpr std::uint16_t kPrograms = 16;
constexpr std::size_t kSlots = 64;  // messages that a program may have under way
constexpr std::size_t kSlotsAtFirst = 1'024;
constexpr MessageType kType{9};
// A pass of both nodes takes about as long. A longer step would run timers of lanes that wait for
// their turn, and a shorter one makes the lanes come up late.
constexpr Nanos kStep = microseconds(3);
constexpr Nanos kStepAtFirst = microseconds(20);

class Payloads {
 public:
  Payloads(std::size_t count, std::uint32_t bytes) : bytes_(bytes), memory_(count * bytes) {}
  const std::byte* next() {
    at_ = at_ + bytes_ == memory_.size() ? 0 : at_ + bytes_;
    return &memory_[at_];
  }

 private:
  std::size_t bytes_, at_ = 0;
  std::vector<std::byte> memory_;
};

class Sending final : public Endpoint {
 public:
  Sending(std::uint16_t index, std::uint32_t bytes, Payloads& payloads) : payloads_(payloads) {
    for (std::size_t slot = 0; slot < kSlotsAtFirst; ++slot) {
      free_[free_count_++] = {.to = NodeId{2},
                              .type = kType,
                              .priority = Priority{4},
                              .owner = index,
                              .length = bytes,
                              .payload = payloads_.next(),
                              .token = slot};
    }
  }
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome) override {
    for (const OutboundMessage& message : messages) {
      if (message.token >= slots_) continue;
      free_[free_count_] = message;
      free_[free_count_++].payload = payloads_.next();
    }
  }
  // From now on it has no more than `slots` under way, once the others have ended.
  void calm_down(std::size_t slots) {
    slots_ = slots;
    const auto end = free_.begin() + free_count_;
    free_count_ = static_cast<std::size_t>(
        std::remove_if(free_.begin(), end,
                       [slots](const OutboundMessage& message) { return message.token >= slots; }) -
        free_.begin());
  }
  std::uint32_t poll(Nanos, Sender& sender) override {
    if (free_count_ == 0) return 0;
    SendResult refusal = SendResult::kAccepted;
    const std::uint32_t sent = sender.send_burst({free_.data(), free_count_}, refusal);
    std::copy(free_.begin() + sent, free_.begin() + free_count_, free_.begin());
    free_count_ -= sent;
    return sent;
  }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}

 private:
  Payloads& payloads_;
  std::array<OutboundMessage, kSlotsAtFirst> free_;
  std::size_t free_count_ = 0;
  std::size_t slots_ = kSlotsAtFirst;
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

NodeConfig node_config(std::uint16_t self, std::uint32_t lanes) {
  const auto address = [](std::uint16_t node) { return Ipv4Address{0x0a4d0000u + node}; };
  const std::uint16_t peer = self == 1 ? 2 : 1;
  NodeConfig config;
  config.local_node.node_id = NodeId{self};
  config.local_node.bind_address = address(self);
  config.cluster_nodes.push_back({.node_id = NodeId{peer}, .address = address(peer)});
  config.ports.push_back({});
  config.security.tls_enabled = false;
  config.limits.lanes_max = lanes;
  return config;
}

// The work of another thread for a running node.
void serve_lanes(Node& node, Nanos now) {
  while (node.poll_ended_lane() != nullptr) {
  }
  for (Node::LaneWish wish; node.poll_lane_wish(wish);) {
    (void)node.add_lane(wish, node.draft_lane(wish, wish.number, now));
  }
}

}  // namespace

int main(int argc, char** argv) {
  double run_seconds = 1;
  int cpu = 0;
  std::uint32_t lanes = 1, message_bytes = 1'024;
  CLI::App app{"Messages a second between two nodes on one CPU"};
  app.add_option("--seconds", run_seconds, "how long to measure")->capture_default_str();
  app.add_option("--cpu", cpu)->capture_default_str();
  app.add_option("--lanes", lanes, "of the link")->capture_default_str()->check(CLI::Range(1, 16));
  app.add_option("--size", message_bytes)->capture_default_str()->check(CLI::Range(1, 8'000));
  bool is_single = false;
  app.add_flag("--single", is_single, "one message under way");
  CLI11_PARSE(app, argc, argv);

  perf::pin_to(cpu);
  if (!start_eal("lane_pair")) return 1;
  rte_mempool* const pool = rte_pktmbuf_pool_create(
      "lane_pair", 4'095, 256, 0, RTE_PKTMBUF_HEADROOM + kMtu + 64, SOCKET_ID_ANY);
  if (pool == nullptr) return 1;
  auto segment = Segment::create("lane_pair", 2, kMtu, pool);
  if (!segment.ok()) return 1;

  Nanos now = seconds(1);
  Receiving receiver;
  const std::uint16_t programs = is_single ? 1 : kPrograms;
  Payloads payloads(programs * kSlots, message_bytes);
  std::vector<std::unique_ptr<Sending>> senders;
  std::array<std::unique_ptr<Node>, 2> nodes;
  for (std::uint16_t i = 0; i < 2; ++i) {
    Port& port = (*segment)->port(i);
    if (!port.start().ok()) return 1;
    nodes[i] = std::make_unique<Node>(node_config(static_cast<std::uint16_t>(i + 1), lanes), port,
                                      pool, i + 1, now);
  }
  nodes[1]->attach(0, receiver);
  if (nodes[1]->bind(0, kType, BindMode::kExclusive) != BindResult::kBound) return 1;
  for (std::uint16_t i = 0; i < programs; ++i) {
    senders.push_back(std::make_unique<Sending>(i, message_bytes, payloads));
    nodes[0]->attach(i, *senders.back());
  }

  Nanos step = kStepAtFirst;
  const auto pass = [&] {
    now = now + step;
    for (auto& node : nodes) node->poll(now);
  };
  const auto report = std::make_unique<NodeReport>();
  const auto lanes_up = [&] {
    nodes[0]->report(*report);
    return std::uint32_t{report->links[0].lanes};
  };
  for (const Nanos limit = now + seconds(30); lanes_up() < lanes && now < limit;) {
    for (int i = 0; i < 100; ++i) pass();
    for (auto& node : nodes) serve_lanes(*node, now);
  }
  if (lanes_up() < lanes) {
    return perf::fail("only " + std::to_string(lanes_up()) + " lanes came up");
  }
  for (auto& sender : senders) sender->calm_down(is_single ? 1 : kSlots);
  for (int i = 0; i < 20'000; ++i) pass();  // flows settle
  step = kStep;
  for (int i = 0; i < 20'000; ++i) pass();  // caches warm

  const std::uint64_t before = receiver.received;
  const double took = perf::run_for(run_seconds, [&] {
    for (int i = 0; i < 64; ++i) pass();
  });
  perf::print_result({{"value", static_cast<double>(receiver.received - before) / took}});
  for (auto& node : nodes) node.reset();
  return 0;
}
