// Which of two paths to a peer frames take. Each has a port of this node and an endpoint of the
// peer.
//
// A node changes the path when the port has no link, or when an answer is kSilenceMax and a round
// trip late. Each change without an answer doubles the time until the next one. So a peer that is
// away is asked on both paths, and rarely. A node keeps a path that works, and never changes back
// by itself.
//
// Perhaps the peer does not hear us, and we hear it. So an end also follows the other one, whose
// frames have come on the other path alone for a while. An end that has just changed does not
// follow as long as frames from before may come. If both have changed, one of them waits longer:
// else the two would change places, again and again. Pure; owned by an io lcore.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

class PathChoice {
 public:
  static constexpr Nanos kSilenceMax = milliseconds(20);
  static constexpr Nanos kTurnMax = milliseconds(640);

  // One of the two ends of a link is the first to follow.
  explicit PathChoice(bool follows_first) : follows_first_(follows_first) {}

  // 0 or 1.
  std::uint8_t path() const { return path_; }
  // When the path changed last.
  Nanos changed() const { return changed_; }
  // An authentic frame of the peer has come that way.
  void on_frame(std::uint8_t path, Nanos now) { heard_[path] = now; }

  // Whether the path has changed. `usable` has a bit for each whose port has a link. `owed_since`:
  // since when the peer owes an answer, which begins anew with each frame of its; kNever: it does
  // not. `round_trip`: how long an answer takes; 0: not known.
  [[nodiscard]] bool look(std::uint32_t usable, Nanos owed_since, Nanos round_trip, Nanos now) {
    const std::uint8_t other = path_ ^ 1;
    if (owed_since > changed_) turn_ = kSilenceMax;  // it has answered, or owes nothing
    const bool is_usable = (usable >> path_ & 1) != 0;
    const bool is_silent =
        owed_since != kNever && now - std::max(owed_since, changed_) >= turn_ + round_trip;
    const Nanos rest = (kSilenceMax + round_trip) * (follows_first_ ? 1 : 2);
    const bool has_moved = heard_[other] - heard_[path_] >= kFollowAfter && now - changed_ >= rest;
    if ((usable >> other & 1) == 0 || (is_usable && !is_silent && !has_moved)) return false;
    if (is_usable && is_silent) turn_ = std::min(turn_ * 2, kTurnMax);
    path_ = other;
    changed_ = now;
    return true;
  }

 private:
  static constexpr Nanos kFollowAfter = milliseconds(5);

  bool follows_first_;
  std::uint8_t path_ = 0;
  std::array<Nanos, 2> heard_{};
  Nanos turn_ = kSilenceMax;
  Nanos changed_{};
};

}  // namespace ringroad
