#include "dataplane/lanes/spread_program.h"

#include <algorithm>

namespace ringroad {
namespace {

class Guest final : public Endpoint {
 public:
  // `relay` comes from the program's home, and may be null.
  Guest(Endpoint& receiver, LaneRelay* relay) : receiver_(receiver), relay_(relay) {}

  DeliverResult on_message(const InboundMessage& message) override {
    return receiver_.on_message(message);
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    return receiver_.on_messages(burst);
  }
  Inbox* inbox() override { return receiver_.inbox(); }
  void on_backlog(const Backlog& backlog) override { relay_->on_backlog(backlog); }
  void on_outcome(NodeId /*peer*/, std::uint64_t token, Outcome outcome) override {
    relay_->on_outcome(token, outcome);
  }
  // Relayed messages compete for a link in the same turn as the programs of this lane.
  std::uint32_t poll(Nanos now, Sender& sender) override {
    return receiver_.poll(now, sender) + (relay_ == nullptr ? 0 : relay_->offer());
  }
  void publish() override { receiver_.publish(); }
  bool arm() override { return receiver_.arm(); }
  void disarm() override { receiver_.disarm(); }
  Nanos next_deadline() const override { return receiver_.next_deadline(); }

 private:
  Endpoint& receiver_;
  LaneRelay* const relay_;
};

}  // namespace

SpreadProgram::SpreadProgram(Endpoint& program, Lane& home, std::uint32_t lanes)
    : program_(program), home_(home), node_(home.node().sender()) {
  for (std::size_t i = 0; i + 1 < lanes; ++i) {
    const std::size_t lane = (home.number() + 1 + i) % lanes;
    Endpoint& receiver = *program.on_lane(lane);
    guests_[lane] = std::make_unique<Guest>(receiver, home.relay_to(lane));  // at start
  }
}

std::uint32_t SpreadProgram::poll(Nanos now, Sender& /*sender*/) {
  now_ = now;
  return program_.poll(now, sender());
}

std::uint32_t SpreadProgram::send_burst(std::span<const OutboundMessage> messages,
                                        SendResult& refusal) {
  std::uint32_t accepted = 0;
  refusal = SendResult::kAccepted;
  for_each_flow(messages, [&](std::span<const OutboundMessage> flow) {
    if (refusal == SendResult::kAccepted) accepted += send_flow(flow, refusal);
  });
  return accepted;
}

std::uint8_t SpreadProgram::wanted_lane(NodeId peer) const {
  const auto own = static_cast<std::uint8_t>(home_.number() % std::max(home_.lanes_to(peer), 1U));
  return !is_traced_ && home_.is_up(own, peer) ? own : 0;
}

std::uint32_t SpreadProgram::send_flow(std::span<const OutboundMessage> flow, SendResult& refusal) {
  const NodeId peer = flow.front().to;
  const std::uint8_t priority = flow.front().priority.value;
  // The node delivers these itself, or says why it refuses them.
  if (home_.node().link(peer) == nullptr || priority >= kPriorities) {
    return node_.send_burst(flow, refusal);
  }
  if (!is_connected(peer)) {
    refusal = SendResult::kNotConnected;
    return 0;
  }
  FlowLane& way = flows_[peer.value][priority];
  const bool is_up = home_.is_up(way.lane(), peer);
  if (!way.may_send(wanted_lane(peer), is_up, now_)) {
    refusal = SendResult::kQueueFull;
    return 0;
  }
  std::uint32_t accepted = 0;
  if (way.lane() == home_.number()) {
    accepted = node_.send_burst(flow, refusal);
    // The lane went down in this pass. The next one knows whether the link did, too.
    if (refusal == SendResult::kNotConnected) refusal = SendResult::kQueueFull;
  } else {
    const std::uint32_t bytes_max = home_.message_bytes_max(peer);
    const auto too_large = std::ranges::find_if(
        flow, [bytes_max](const OutboundMessage& message) { return message.length > bytes_max; });
    const std::span<const OutboundMessage> fitting{flow.begin(), too_large};
    if (!fitting.empty()) accepted = home_.relay_to(way.lane())->send(fitting);
    if (accepted < flow.size()) {
      refusal = accepted < fitting.size() ? SendResult::kQueueFull : SendResult::kTooLarge;
    }
  }
  way.on_accepted(accepted);
  return accepted;
}

void SpreadProgram::on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
  if (home_.number() == 0) return program_.on_outcomes(messages, outcome);
  for_each_flow(messages, [&](std::span<const OutboundMessage> flow) {
    FlowLane& way = flows_[flow.front().to.value][flow.front().priority.value];
    way.on_ended(static_cast<std::uint32_t>(flow.size()));
    // By then the peer has noticed, too, that the lane's session is over.
    if (outcome == Outcome::kUnknown) way.stay_until(now_ + home_.node().dead_after() * 2);
  });
  program_.on_outcomes(messages, outcome);
}

std::uint64_t SpreadProgram::queue_bytes(NodeId peer) {
  const LaneRelay* const relay = home_.relay_to(wanted_lane(peer));
  const std::uint64_t relayed = relay == nullptr ? 0 : relay->queue_bytes(peer);
  return relayed != 0 ? relayed : node_.queue_bytes(peer);
}

}  // namespace ringroad
