#include "dataplane/lanes/spread_program.h"

#include <algorithm>

#include "dataplane/core/receiver_lines.h"

namespace ringroad {

SpreadProgram::SpreadProgram(Endpoint& program, std::uint16_t index, Node& first,
                             std::span<const std::unique_ptr<LaneRelay>> relays)
    : program_(program), index_(index), first_(first), node_(first.sender()), relays_(relays) {
  for (const auto& relay : relays) on_lanes_.emplace_back(*relay, inbox_, index);  // at start
}

std::uint32_t SpreadProgram::poll(Nanos now, Sender& /*sender*/) {
  now_ = now;
  (void)inbox_.drain();
  const std::uint32_t work = program_.poll(now, *this);
  return work + inbox_.take_delivered();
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

std::uint32_t SpreadProgram::send_flow(std::span<const OutboundMessage> flow, SendResult& refusal) {
  const NodeId peer = flow.front().to;
  const std::uint8_t priority = flow.front().priority.value;
  const Link* const link = first_.link(peer);
  // The node delivers these itself, or says why it refuses them.
  if (link == nullptr || link->lanes() == 0 || priority >= kPriorities) {
    return node_.send_burst(flow, refusal);
  }
  const auto is_up = [&](std::size_t lane) {
    return lane == 0 || relays_[lane - 1]->carries(*link);
  };
  const auto own = static_cast<std::uint8_t>((index_ + priority) % link->lanes());
  const std::uint8_t wanted = priority != 0 && !is_traced_ && is_up(own) ? own : 0;
  FlowLane& way = flows_[peer.value][priority];
  if (!way.may_send(wanted, is_up(way.lane()), now_)) {
    // A line ends with the session that has its gate.
    const bool ends_line = (flow.front().marks & kMarkInLine) != 0 && !is_up(way.lane());
    refusal = ends_line ? SendResult::kNotConnected : SendResult::kQueueFull;
    return 0;
  }
  std::uint32_t accepted = 0;
  if (way.lane() == 0) {
    accepted = node_.send_burst(flow, refusal);
  } else {
    const auto too_large = std::ranges::find_if(flow, [link](const OutboundMessage& message) {
      return message.length > link->message_bytes_max();
    });
    const std::span<const OutboundMessage> fitting{flow.begin(), too_large};
    if (!fitting.empty()) accepted = relays_[way.lane() - 1]->send(fitting);
    if (accepted < flow.size()) {
      refusal = accepted < fitting.size() ? SendResult::kQueueFull : SendResult::kTooLarge;
    }
  }
  way.on_accepted(accepted);
  return accepted;
}

void SpreadProgram::on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
  for_each_flow(messages, [&](std::span<const OutboundMessage> flow) {
    FlowLane& way = flows_[flow.front().to.value][flow.front().priority.value];
    way.on_ended(static_cast<std::uint32_t>(flow.size()));
    // By then the peer has noticed, too, that the lane's session is over.
    if (outcome == Outcome::kUnknown) way.stay_until(now_ + first_.dead_after() * 2);
    // Messages wait in a line, and its gate is on this lane (core/receiver_gates.h).
    if (is_returned(outcome) || (flow.back().marks & kMarkInLine) != 0) {
      way.stay_until(now_ + ReceiverLines::kForgotten);
    }
  });
  program_.on_outcomes(messages, outcome);
}

std::uint64_t SpreadProgram::queue_bytes(NodeId peer) {
  std::uint64_t bytes = node_.queue_bytes(peer);
  if (first_.link(peer) == nullptr) return bytes;
  for (const auto& relay : relays_) bytes += relay->queue_bytes(peer);
  return bytes;
}

}  // namespace ringroad
