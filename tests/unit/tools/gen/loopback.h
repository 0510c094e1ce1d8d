// Several roles joined by a wire inside one test: a Sender for each, delivery in order at the next
// step unless a fault is planted, outcomes as a node tells them. Time is the test's.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/core/endpoint.h"
#include "tools/ringroad-gen/traffic_role.h"

namespace ringroad::gen {

inline constexpr NodeId kA{1}, kB{2}, kC{3};
inline constexpr Nanos kStart = seconds(100);

struct CarriedMessage {
  NodeId from;
  OutboundMessage out;
  std::vector<std::byte> bytes;
};

class Loopback {
 public:
  // Changes the messages on their way; by default, none.
  std::function<void(std::deque<CarriedMessage>&)> meddle;
  // Data messages a node takes between two steps; the rest is refused.
  std::size_t queue_messages = 1'024;
  // No deliveries and no outcomes while false.
  bool flowing = true;
  bool connected = true;
  // The payload comes in two pieces cut here, when not 0.
  std::size_t cut_at = 0;

  // run() does not wait for a sink, which never ends.
  TrafficRole& add(RoleConfig config) {
    const NodeId self = config.self;
    const bool is_sink = config.sink;
    auto role = std::make_unique<TrafficRole>(std::move(config));
    TrafficRole& added = *role;
    add(self, std::move(role));
    nodes_.back()->is_sink = is_sink;
    return added;
  }

  void add(NodeId self, std::unique_ptr<Role> role) {
    auto node = std::make_unique<FakeNode>(*this, self);
    node->role = std::move(role);
    nodes_.push_back(std::move(node));
    for (auto& n : nodes_) {
      n->peers_.clear();
      for (auto& other : nodes_) {
        if (other->self_ != n->self_) n->peers_.push_back(other->self_);
      }
    }
  }

  // One pass of every node at `now`: deliver, outcomes, poll, publish.
  void step(Nanos now) {
    if (flowing) {
      std::deque<CarriedMessage> wire;
      wire.swap(wire_);
      std::vector<std::pair<CarriedMessage, Outcome>> ended;
      ended.reserve(wire.size());
      std::deque<CarriedMessage> arriving = wire;
      if (meddle) meddle(arriving);
      for (auto& m : wire) ended.emplace_back(m, Outcome::kDelivered);
      for (std::size_t at = 0; at < arriving.size(); ++at) {
        at += deliver_burst(arriving, at);
        if (at == arriving.size()) break;
        const CarriedMessage& m = arriving[at];
        if (deliver(m) == DeliverResult::kNoReceiver) {
          for (auto& [message, outcome] : ended) {
            if (message.out.token == m.out.token && message.from == m.from) {
              outcome = Outcome::kNoReceiver;
            }
          }
        }
      }
      for (std::size_t at = 0; at < ended.size();) at += report_outcomes(ended, at);
    }
    for (auto& n : nodes_) {
      n->accepted = 0;
      n->role->poll(now, *n);
    }
    for (auto& n : nodes_) n->role->publish();
  }

  // Steps of `interval` until all sending roles are done or `limit` has passed.
  Nanos run(Nanos from, Nanos interval, Nanos limit) {
    Nanos now = from;
    const auto senders_done = [this] {
      return std::ranges::all_of(nodes_, [](auto& n) { return n->role->done() || n->is_sink; });
    };
    while (!senders_done() && now < from + limit) {
      step(now);
      now = now + interval;
    }
    return now;
  }

 private:
  struct FakeNode final : Sender {
    FakeNode(Loopback& net, NodeId self) : net_(net), self_(self) {}
    SendResult send(const OutboundMessage& message) override {
      if (!net_.connected) return SendResult::kNotConnected;
      if (accepted >= net_.queue_messages) return SendResult::kQueueFull;
      ++accepted;
      RR_CHECK(message.piece_count == 0);
      net_.wire_.push_back({self_, message, {message.payload, message.payload + message.length}});
      return SendResult::kAccepted;
    }
    NodeId self() const override { return self_; }
    std::span<const NodeId> peers() const override { return peers_; }
    bool is_connected(NodeId) const override { return net_.connected; }
    Backpressure backpressure(NodeId, Priority) const override { return Backpressure::kNone; }

    Loopback& net_;
    NodeId self_;
    std::vector<NodeId> peers_;
    std::unique_ptr<Role> role;
    std::size_t accepted = 0;
    bool is_sink = false;
  };

  FakeNode* node(NodeId id) {
    for (auto& n : nodes_) {
      if (n->self_ == id) return n.get();
    }
    return nullptr;
  }

  static bool go_together(const CarriedMessage& a, const CarriedMessage& b) {
    return a.from == b.from && a.out.to == b.out.to && a.out.type == b.out.type &&
           a.out.priority == b.out.priority;
  }

  // Delivers the messages from `first` on that differ only in their payloads, as a link does.
  // Returns how many were taken.
  std::size_t deliver_burst(const std::deque<CarriedMessage>& wire, std::size_t first) {
    const CarriedMessage& like = wire[first];
    FakeNode* to = node(like.out.to);
    if (to == nullptr || cut_at != 0) return 0;
    std::vector<std::span<const std::byte>> payloads;
    for (std::size_t at = first; at < wire.size() && payloads.size() < 32; ++at) {
      if (!go_together(wire[at], like)) break;
      payloads.emplace_back(wire[at].bytes);
    }
    return to->role->on_messages({.from = like.from,
                                  .type = like.out.type,
                                  .priority = like.out.priority,
                                  .payloads = payloads});
  }

  // Reports the messages from `first` on that ended alike. Returns how many.
  std::size_t report_outcomes(const std::vector<std::pair<CarriedMessage, Outcome>>& ended,
                              std::size_t first) {
    const auto& [like, outcome] = ended[first];
    std::vector<OutboundMessage> messages;
    for (std::size_t at = first; at < ended.size(); ++at) {
      if (!go_together(ended[at].first, like) || ended[at].second != outcome) break;
      messages.push_back(ended[at].first.out);
    }
    node(like.from)->role->on_outcomes(messages, outcome);
    return messages.size();
  }

  DeliverResult deliver(const CarriedMessage& m) {
    const std::span<const std::byte> all{m.bytes};
    const std::size_t cut = std::min(cut_at == 0 ? all.size() : cut_at, all.size());
    const std::span<const std::byte> pieces[] = {all.first(cut), all.subspan(cut)};
    FakeNode* to = node(m.out.to);
    if (to == nullptr) return DeliverResult::kNoReceiver;
    return to->role->on_message({.from = m.from,
                                 .type = m.out.type,
                                 .priority = m.out.priority,
                                 .length = static_cast<std::uint32_t>(all.size()),
                                 .pieces = {pieces, cut == all.size() ? 1U : 2U}});
  }

  std::vector<std::unique_ptr<FakeNode>> nodes_;
  std::deque<CarriedMessage> wire_;
};

}  // namespace ringroad::gen
