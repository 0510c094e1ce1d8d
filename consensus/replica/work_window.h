// Holds costly commands back before they are proposed. Entries are applied in order, so whatever is
// in the log delays all later commands, lease renewals too. The window predicts a command's work
// (machine/work.h) from the recent ones.
//
// Pure; the replica's thread's.
#pragma once

#include <deque>

#include "consensus/machine/work.h"
#include "consensus/replica/request_table.h"

namespace ringroad::consensus {

// Its work depends on the data, a client can repeat it at will, and that client waits for it before
// it sends what depends on it.
constexpr bool may_be_costly(machine::Kind kind) {
  using machine::Kind;
  return (kind >= Kind::kIndex && kind <= Kind::kAcknowledge) || kind == Kind::kConfigure ||
         kind == Kind::kShortenKeyWindow;
}

class WorkWindow {
 public:
  // A longer path needs more in flight, and its commands take that long anyway.
  bool has_space(Nanos round_trip) const {
    const auto steps = static_cast<std::uint64_t>(4 + round_trip.count / milliseconds(4).count);
    return in_flight_ * std::max(expected_, kExpectedMin) < steps * machine::kStepWork;
  }
  void on_admitted(Nanos now) {
    // The commands after a pause may be unlike those before it.
    if (in_flight_++ == 0 && now - admitted_at_ > kPause)
      expected_ = std::max(expected_, kFirstGuess);
    admitted_at_ = now;
  }
  void on_applied(std::uint64_t work) { expected_ = (7 * expected_ + work) / 8; }
  void on_ended() { --in_flight_; }

  std::deque<RequestSlot> waiting;

 private:
  static constexpr std::uint64_t kFirstGuess = machine::kStepWork / 4,
                                 kExpectedMin = machine::kStepWork / 128;
  static constexpr Nanos kPause = milliseconds(20);

  std::uint64_t in_flight_ = 0, expected_ = kFirstGuess;
  Nanos admitted_at_;
};

}  // namespace ringroad::consensus
