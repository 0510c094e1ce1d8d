// Bursts of messages to one peer, and of their outcomes. What a burst does not take is handled one
// by one in application.cc. Only that path refuses, parks and counts violations.
#include <algorithm>

#include "dataplane/base/check.h"
#include "dataplane/host/application.h"

namespace ringroad::host {

// Whether messages of this kind can go to the link together.
bool Application::may_burst(std::uint16_t to, std::uint8_t priority, std::uint32_t type) const {
  return to != 0 && to <= kNodesMax && (known_peers_ >> (to - 1) & 1) != 0 && priority != 0 &&
         priority < kPriorities && queues_[queue_index(to, priority)].first == kNoUnit &&
         permit_for(type) == nullptr;
}

// Sends the well-formed messages of one peer, type and priority at the ring's head. Returns how
// many it took.
std::uint32_t Application::take_for_peer(std::uint32_t limit, Sender& sender) {
  const std::uint32_t at = transmit_head_ % kTransmitRing;
  const DescriptorWords first{&transmit_ring_[at]};
  const std::uint16_t to = first.to();
  const std::uint8_t priority = first.options();  // with any option it is out of range
  if (!may_burst(to, priority, first.type())) return 0;
  limit = std::min({limit, kPeerBurst, kTransmitUnits - units_in_use(), kTransmitRing - at});
  if (!has_completion_room(limit)) return 0;
  const TransmitDescriptor* const shared = &transmit_ring_[at];
  for (std::uint32_t i = kDescriptorsALine; i < limit; i += kDescriptorsALine) {
    __builtin_prefetch(shared + i);
  }
  // Locals, because the compiler must assume that each store changes any member.
  const Unit unit_model{.type = first.type(),
                        .to = to,
                        .parent = kNoUnit,
                        .next = kNoUnit,
                        .priority = priority,
                        .in_use = true};
  const OutboundMessage message_model{.to = NodeId{to},
                                      .type = MessageType{first.type()},
                                      .priority = Priority{priority},
                                      .owner = config_.index};
  keep_in_memory(unit_model);
  keep_in_memory(message_model);
  const std::uint32_t length_max = config_.message_bytes_max;
  const std::uint32_t arena_bytes = geometry_.transmit_arena_bytes;
  const std::byte* const arena = transmit_arena_;
  const std::uint16_t* free = free_units_.data() + free_units_.size();
  Unit* const units = units_.data();
  std::uint32_t count = 0, bytes = 0;
  for (; count < limit; ++count) {
    const DescriptorWords next{shared + count};
    if (!next.is_like(first) || next.length() > length_max ||
        next.offset() > arena_bytes - next.length()) {
      break;
    }
    const std::uint16_t index = *--free;
    Unit& unit = units[index] = unit_model;
    unit.offset = next.offset();
    unit.length = next.length();
    unit.token = next.token();
    OutboundMessage& message = outbound_[count] = message_model;
    message.length = next.length();
    message.payload = arena + next.offset();
    message.token = index;
    bytes += next.length();
  }
  free_units_.resize(free_units_.size() - count);  // has room
  transmit_head_ += count;
  add(counters_.messages_taken, count);
  add(counters_.bytes_taken, bytes);
  offer_burst(std::span(outbound_).first(count), sender);
  return count;
}

void Application::offer_burst(std::span<const OutboundMessage> messages, Sender& sender) {
  SendResult refusal = SendResult::kAccepted;
  for (const OutboundMessage& left : messages.subspan(sender.send_burst(messages, refusal))) {
    offer_or_park(unit_of(left.token), sender);
  }
}

void Application::on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
  while (!messages.empty()) {
    const std::size_t count = end_run(messages, outcome);
    if (count == 0) on_outcome(messages.front().to, messages.front().token, outcome);
    messages = messages.subspan(std::max<std::size_t>(count, 1));
  }
}

// Ends the messages at the front that can share one completion. Returns how many.
std::size_t Application::end_run(std::span<const OutboundMessage> messages, Outcome outcome) {
  if (is_batch_token(messages.front().token)) return end_in_batch(messages, outcome);
  RR_CHECK(messages.front().token < kTransmitUnits);
  Unit* const units = units_.data();
  const std::uint16_t to = messages.front().to.value;
  const std::uint32_t first_token = units[messages.front().token].token;
  std::array<std::uint16_t, kPeerBurst> ended;
  std::uint32_t count = 0;
  for (const OutboundMessage& message : messages.first(std::min(messages.size(), ended.size()))) {
    if (message.token >= kTransmitUnits) break;
    Unit& unit = units[message.token];
    if (!unit.in_use || unit.to != to || unit.flags != 0 || unit.parent != kNoUnit ||
        unit.token != first_token + count) {
      break;
    }
    unit.in_use = false;
    ended[count++] = static_cast<std::uint16_t>(message.token);
  }
  if (count == 0) return 0;
  free_units_.insert(free_units_.end(), ended.begin(), ended.begin() + count);  // has room
  add(counters_.outcomes[static_cast<std::size_t>(outcome)], count);
  complete({first_token, count, to, static_cast<std::uint8_t>(outcome), kCompletionFinal});
  return count;
}

}  // namespace ringroad::host
