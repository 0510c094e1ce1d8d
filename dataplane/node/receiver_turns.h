// Shares a program that reads too slowly among the flows that wait for it. Without turns, all freed
// room would go to the flow that the loop tries first, or most often, or with the shortest message.
//
// A flow is listed when the program refuses it. Another is ahead of it if that one is more urgent,
// or has the same priority and has got a quantum less. Flows that are not listed come last in their
// priority. A flow with none ahead may use all the room. Any other is held back:
//
// - while a flow ahead waits on this node, and so tries again within a pass;
// - while the refused message of a flow ahead would not fit, so that a block of its size can form;
// - while the program is too full: the limit falls with each flow ahead, down to a quarter.
//
// The last rule keeps room for flows whose messages were returned (core/receiver_gates.h), and
// still leaves the program enough to read until they are back.
//
// A program may keep its messages until it gets more. So no flow is held back once the program has
// released nothing for kPatience.
//
// Pure. Owned by an io lcore; nothing is allocated after construction.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <span>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/ids.h"
#include "dataplane/core/endpoint.h"

namespace ringroad {

class ReceiverTurns {
 public:
  static constexpr Nanos kPatience = milliseconds(500);
  // A flow is listed for so long after a refusal: a line's longest pause, and a long round trip.
  static constexpr Nanos kListed = milliseconds(500);

  struct Flow {
    // Only messages in a line name their sender. All others of a peer are one flow.
    static constexpr std::uint16_t kWholeNode = 0xffff;

    NodeId node;
    std::uint16_t sender = kWholeNode;
    Priority priority;

    bool operator==(const Flow&) const = default;
  };
  // When a refused message is tried again.
  enum class Retry : std::uint8_t { kNextPass, kLater };

  // A message takes a slot and its bytes. It counts as the scarcer of them in a default arena.
  static constexpr std::uint64_t cost_of(std::uint32_t length) {
    return std::max<std::uint64_t>(length, kSlotBytes);
  }

  ReceiverTurns();

  // Once a pass of the loop.
  void begin_pass(Nanos now) {
    now_ = now;
    deadline_ = kNever;
    ++pass_;
  }
  // When a message that was held back in this pass needs another try, if nothing is released.
  Nanos next_deadline() const { return deadline_; }

  // False: all flows are admitted, and on_taken() is not needed.
  bool has_flows(std::size_t program) const { return counts_[program] != 0; }
  // Whether the flow may offer a message to the program, which is `endpoint`.
  [[nodiscard]] bool admits(std::size_t program, Endpoint& endpoint, Flow flow);
  // The flow was held back, or its message found no room.
  void on_refused(std::size_t program, Flow flow, std::uint32_t length, Retry retry);
  void on_taken(std::size_t program, Flow flow, std::uint64_t cost);

  void forget(std::size_t program, Flow flow);
  void forget_peer(NodeId peer);
  void forget_receiver(std::size_t program) { counts_[program] = 0; }

 private:
  static constexpr std::size_t kFlowsMax = 512;  // of a program
  static constexpr std::uint64_t kSlotBytes = 4'096;
  static constexpr std::uint64_t kQuantum = 32 * kSlotBytes;
  // The most that a flow makes up for after it was away.
  static constexpr std::uint64_t kCreditMax = 1'024 * kSlotBytes;
  // The list ends early when no message waits, and none was refused for so long.
  static constexpr Nanos kCalm = milliseconds(20);

  struct Entry {
    Flow flow;
    bool is_waiting;  // for room for a message of `length`
    std::uint32_t length;
    std::uint64_t served;      // in units of cost_of(); compared within a priority
    std::uint64_t here_until;  // the pass of its next try, if it waits on this node
    Nanos refused_at;
  };
  struct Progress {
    std::uint32_t released = 0;  // as in Occupancy
    Nanos at{};                  // when that was seen to change
  };
  // The flows ahead of one.
  struct Ahead {
    std::uint32_t count = 0, length_max = 0;
    bool is_any_here = false;
  };

  std::span<Entry> entries_of(std::size_t program) const {
    return {&entries_[program * kFlowsMax], counts_[program]};
  }
  Entry* find(std::size_t program, Flow flow) const;
  Entry& add(std::size_t program, Flow flow);
  template <typename Predicate>
  void remove_if(std::size_t program, Predicate predicate);
  Ahead ahead_of(std::size_t program, Flow flow) const;

  Nanos now_{}, deadline_ = kNever;
  std::uint64_t pass_ = 1;
  std::array<std::uint16_t, kEndpointsMax> counts_{};
  // By program. Memory that stays untouched until a flow is listed.
  std::unique_ptr<Entry[], decltype(&std::free)> entries_;
  std::array<Progress, kEndpointsMax> progress_{};
};

}  // namespace ringroad
