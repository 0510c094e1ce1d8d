// A program on a node with several lanes. It stands between the program and the node of its home
// lcore, which owns it. Each other lane has a Guest, by which it delivers to the program.
//
// The program sends on its home's lane. If the link has fewer lanes, it takes the one with the
// remainder as its number. While that lane is not up, or the program is traced, it takes lane 0.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/core/flow_lane.h"
#include "dataplane/lanes/lane.h"

namespace ringroad {

class SpreadProgram final : public Endpoint, private Sender {
 public:
  // `program` and `home` outlive it. The node has so many `lanes`, and the program a ring for each.
  SpreadProgram(Endpoint& program, Lane& home, std::uint32_t lanes);

  Lane& home() const { return home_; }
  // The Guest, for a lane other than the home.
  Endpoint* on_lane(std::size_t lane) override { return guests_[lane].get(); }

  DeliverResult on_message(const InboundMessage& message) override {
    return program_.on_message(message);
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    return program_.on_messages(burst);
  }
  Inbox* inbox() override { return program_.inbox(); }
  void on_backlog(const Backlog& backlog) override { program_.on_backlog(backlog); }
  // Only messages within the node end alone.
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override {
    program_.on_outcome(peer, token, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override;
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override { program_.publish(); }
  bool arm() override { return program_.arm(); }
  void disarm() override { program_.disarm(); }
  void on_peers(const Sender& /*sender*/) override { program_.on_peers(sender()); }
  const ProgramFacts* facts() const override { return program_.facts(); }
  void set_trace(MessageTrace* trace) override {
    is_traced_ = trace != nullptr;
    program_.set_trace(trace);
  }
  Nanos next_deadline() const override { return program_.next_deadline(); }

 private:
  SendResult send(const OutboundMessage& message) override {
    SendResult refusal{};
    (void)send_burst({&message, 1}, refusal);
    return refusal;
  }
  std::uint32_t send_burst(std::span<const OutboundMessage> messages, SendResult& refusal) override;
  std::size_t deliver_local(std::uint16_t owner, const InboundBurst& burst) override {
    return node_.deliver_local(owner, burst);
  }
  NodeId self() const override { return node_.self(); }
  std::span<const NodeId> peers() const override { return node_.peers(); }
  bool is_connected(NodeId peer) const override {
    return peer == self() || home_.lanes_to(peer) != 0;
  }
  std::uint64_t queue_bytes(NodeId peer) override;
  std::uint16_t receiver_of(MessageType type) const override { return node_.receiver_of(type); }
  Backpressure backpressure(NodeId peer, Priority priority) const override {
    return node_.backpressure(peer, priority);
  }

  // Each link has lane 0, so a program at home there needs only its node.
  Sender& sender() { return home_.number() == 0 ? node_ : *this; }
  std::uint8_t wanted_lane(NodeId peer) const;
  std::uint32_t send_flow(std::span<const OutboundMessage> flow, SendResult& refusal);

  Endpoint& program_;
  Lane& home_;
  Sender& node_;  // of `home_`
  std::array<std::unique_ptr<Endpoint>, kLanesMax> guests_;
  std::array<std::array<FlowLane, kPriorities>, kNodesMax + 1> flows_;  // by peer
  Nanos now_;
  bool is_traced_ = false;
};

}  // namespace ringroad
