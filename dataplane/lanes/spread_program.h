// A program on a node with several lanes. It stands between the program and the node of lane 0. It
// gives each of the program's flows to one lane, and the program what other lanes have received.
//
// The lane of a flow follows from the program's index and the priority. While that lane is not up,
// or the program is traced, the flow takes lane 0. Owned by lcore 0.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>

#include "dataplane/core/flow_lane.h"
#include "dataplane/lanes/lane_relay.h"
#include "dataplane/lanes/program_inbox.h"
#include "dataplane/node/node.h"

namespace ringroad {

class SpreadProgram final : public Endpoint, private Sender {
 public:
  // All outlive it. `relays` are those of the lanes from 1 on.
  SpreadProgram(Endpoint& program, std::uint16_t index, Node& first,
                std::span<const std::unique_ptr<LaneRelay>> relays);

  // For the node of the lane with that relay.
  Endpoint& for_relay(std::size_t index) { return on_lanes_[index]; }
  ProgramInbox& inbox() { return inbox_; }

  // What another lane has received goes first: its flow may have moved since.
  DeliverResult on_message(const InboundMessage& message) override {
    return inbox_.drain() ? program_.on_message(message) : DeliverResult::kBusy;
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    return inbox_.drain() ? program_.on_messages(burst) : 0;
  }
  bool has_room(std::uint32_t length) override {
    return inbox_.drain() && program_.has_room(length);
  }
  // Only messages within the node end alone.
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override {
    program_.on_outcome(peer, token, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override;
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override { program_.publish(); }
  bool arm() override { return program_.arm() && inbox_.is_idle(); }
  void disarm() override { program_.disarm(); }
  void on_peers(const Sender& /*sender*/) override { program_.on_peers(*this); }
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
  std::size_t deliver_local(const InboundBurst& burst) override {
    return node_.deliver_local(burst);
  }
  NodeId self() const override { return node_.self(); }
  std::span<const NodeId> peers() const override { return node_.peers(); }
  bool is_connected(NodeId peer) const override { return node_.is_connected(peer); }
  std::uint64_t queue_bytes(NodeId peer) override;
  std::uint16_t receiver_of(MessageType type) const override { return node_.receiver_of(type); }
  Backpressure backpressure(NodeId peer, Priority priority) const override {
    return node_.backpressure(peer, priority);
  }

  std::uint32_t send_flow(std::span<const OutboundMessage> flow, SendResult& refusal);

  Endpoint& program_;
  const std::uint16_t index_;
  const Node& first_;
  Sender& node_;  // of `first_`
  const std::span<const std::unique_ptr<LaneRelay>> relays_;
  ProgramInbox inbox_{program_};
  std::deque<LaneRelay::Program> on_lanes_;
  std::array<std::array<FlowLane, kPriorities>, kNodesMax + 1> flows_;  // by peer
  Nanos now_;
  bool is_traced_ = false;
};

}  // namespace ringroad
