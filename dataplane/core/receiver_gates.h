// Programs of this node that do not read, and what peers send them. One that is slow delays nobody
// but itself: its messages go back to their senders, and those behind them are delivered.
//
// A message that finds its program full waits at first, at the head of its stream. A program may
// hold others up like that for kPatience, which it gains anew in fifty times as long. Then messages
// without room are returned, and from then on the program has a gate for that peer and priority.
// Whatever comes for it goes back as well, so that nothing overtakes.
//
// Senders send again what came back, each in its own line: marked, in order, and the first one
// marked as the first. That one opens the gate for its sender, and a message without room closes it
// again. Messages that are not marked were sent by somebody who knows of no gate: they go back,
// learn the program's index on the way, and close the gate, since they belong before others.
//
// A gate that nobody has used for kForgotten is no more. Every sender with a line tries it far more
// often, or its session ends.
//
// A "program" here is a receiver's id. Programs that share a type have one (node/receiver_ids.h).
// The subscribers of a live type have another for that type, from kEndpointsMax on.
//
// Not for messages of priority 0, or of peers that take none back. And while only one program is
// bound to anything, its messages wait in the stream: there is nobody else to delay.
//
// Pure. Owned by an io lcore; nothing is allocated after construction.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/message.h"

namespace ringroad {

class ReceiverGates {
 public:
  static constexpr Nanos kPatience = milliseconds(1);
  static constexpr Nanos kForgotten = seconds(10);

  ReceiverGates();

  // Once a pass of the loop.
  void begin_pass(Nanos now) { now_ = now; }
  Nanos now() const { return now_; }

  // Whether unmarked messages of that peer and priority reach the program without a gate.
  bool is_free(NodeId from, Priority priority, std::uint16_t program) const {
    return gate_count_ == 0 || !gates_[index_of(from, priority, program)].is_there;
  }
  // Whether the program may have the message now. If not, it is returned.
  [[nodiscard]] bool lets_in(const InboundMessage& message, std::uint16_t program) {
    if (gate_count_ == 0 && message.marks == 0) [[likely]]
      return true;
    return !message.is_returnable || asks_gate(message, program);
  }
  // The program had no room for a message that was let in. Whether it is returned; otherwise it
  // waits. `is_alone`: no other program is bound to anything.
  [[nodiscard]] bool sends_back(const InboundMessage& message, std::uint16_t program,
                                bool is_alone);
  // The program has taken something.
  void on_taken(std::uint16_t program) {
    if (delays_[program].since != kNever) [[unlikely]]
      end_delay(delays_[program]);
  }
  // When a message that waits may be returned; kNever: none will be.
  Nanos next_deadline() const;

  // Whether a sender may have a line for the program: a message has waited within kForgotten.
  bool is_in_use(std::uint16_t program) const { return now_ < in_use_until_[program]; }

  // Its session has ended.
  void forget_peer(NodeId peer);
  void forget_receiver(std::uint16_t program);

 private:
  static constexpr std::size_t kOpenMax = 4;  // senders of a peer that use a gate together
  static constexpr std::uint16_t kNobody = 0xffff;

  static constexpr std::size_t kReceivers = 2 * kEndpointsMax;  // programs, and live groups
  static constexpr std::size_t kGates = (kNodesMax + 1) * kPriorities * kReceivers;

  struct Gate {  // all 0: there is none
    Nanos used;
    std::array<std::uint16_t, kOpenMax> open_for;  // the latest first
    bool is_there;
  };

  // How long a program has held up others: of late, and since when it does now.
  struct Delay {
    Nanos spent{}, at{};
    Nanos since = kNever;
  };
  static constexpr std::int64_t kForgivenShare = 50;  // one part of the time in so many

  Nanos spent(const Delay& delay) const {
    return std::max(Nanos{}, delay.spent - (now_ - delay.at) / kForgivenShare);
  }
  void end_delay(Delay& delay) {
    delay = {.spent = spent(delay) + (now_ - delay.since), .at = now_};
    --delay_count_;
  }

  static std::size_t index_of(NodeId from, Priority priority, std::uint16_t program) {
    return (std::size_t{from.value} * kPriorities + priority.value) * kReceivers + program;
  }
  bool asks_gate(const InboundMessage& message, std::uint16_t program);
  void make(Gate& gate);
  void remove(Gate& gate);

  Nanos now_{};
  std::uint32_t gate_count_ = 0, delay_count_ = 0;
  // By peer, priority and program. Memory that stays untouched until a gate is needed.
  std::unique_ptr<Gate[], decltype(&std::free)> gates_;
  std::array<Delay, kReceivers> delays_{};
  std::array<Nanos, kReceivers> in_use_until_{};
};

}  // namespace ringroad
