#include "dataplane/core/receiver_gates.h"

#include <new>

#include "dataplane/core/frame_codec.h"

namespace ringroad {

static_assert(2 * kEndpointsMax - 1 <= kProgramIndexMax, "frames name programs, and groups");
static_assert(sender_of(flags_of(kMarkInLine, kEndpointsMax - 1)) == kEndpointsMax - 1);

ReceiverGates::ReceiverGates()
    : gates_(static_cast<Gate*>(std::calloc(kGates, sizeof(Gate))), &std::free) {
  if (gates_ == nullptr) throw std::bad_alloc();
}

void ReceiverGates::make(Gate& gate) {
  if (!gate.is_there) ++gate_count_;
  gate.is_there = true;
  gate.open_for.fill(kNobody);
}

void ReceiverGates::remove(Gate& gate) {
  if (gate.is_there) --gate_count_;
  gate = {};
}

bool ReceiverGates::asks_gate(const InboundMessage& message, std::uint16_t program) {
  Gate& gate = gates_[index_of(message.from, message.priority, program)];
  const bool is_in_line = (message.marks & kMarkInLine) != 0;
  if (!is_in_line && !gate.is_there) return true;
  if (!is_in_line && now_ - gate.used >= kForgotten) {
    remove(gate);
    return true;
  }
  if (!gate.is_there) make(gate);
  gate.used = now_;
  in_use_until_[program] = now_ + kForgotten;
  if (!is_in_line) {
    gate.open_for.fill(kNobody);
    return false;
  }
  const auto place = std::ranges::find(gate.open_for, message.owner);
  if (place != gate.open_for.end()) return true;
  if ((message.marks & kMarkBeginsLine) == 0) return false;
  std::shift_right(gate.open_for.begin(), gate.open_for.end(), 1);
  gate.open_for.front() = message.owner;
  return true;
}

bool ReceiverGates::sends_back(const InboundMessage& message, std::uint16_t program,
                               bool is_alone) {
  in_use_until_[program] = now_ + kForgotten;  // senders on this node have lines without gates
  if (!message.is_returnable) return false;
  Gate& gate = gates_[index_of(message.from, message.priority, program)];
  if ((message.marks & kMarkInLine) != 0) {
    std::ranges::replace(gate.open_for, message.owner, kNobody);
    return true;
  }
  if (is_alone) return false;
  Delay& delay = delays_[program];
  if (delay.since == kNever) {
    delay.since = now_;
    ++delay_count_;
  }
  if (spent(delay) + (now_ - delay.since) < kPatience) return false;
  make(gate);
  gate.used = now_;
  return true;
}

Nanos ReceiverGates::next_deadline() const {
  Nanos deadline = kNever;
  if (delay_count_ == 0) return deadline;
  for (const Delay& delay : delays_) {
    const Nanos end = delay.since == kNever ? kNever : delay.since + (kPatience - spent(delay));
    if (end > now_) deadline = std::min(deadline, end);
  }
  return deadline;
}

void ReceiverGates::forget_peer(NodeId peer) {
  if (gate_count_ == 0) return;
  for (std::size_t at = index_of(peer, Priority{0}, 0);
       at < index_of(NodeId{static_cast<std::uint16_t>(peer.value + 1)}, Priority{0}, 0); ++at) {
    remove(gates_[at]);
  }
}

void ReceiverGates::forget_receiver(std::uint16_t program) {
  if (delays_[program].since != kNever) --delay_count_;
  delays_[program] = {};
  in_use_until_[program] = {};
  if (gate_count_ == 0) return;
  for (std::size_t at = program; at < kGates; at += kReceivers) remove(gates_[at]);
}

}  // namespace ringroad
