// Consensus's messages to one peer that wait for its link, in order: entries, snapshots and all
// others that are not urgent.
//
// A link sends by priority, and in order within each. Only programs' urgent priorities take turns
// with priority 0. A follower's backlog at priority 0 would therefore delay heartbeats by seconds,
// and stop programs' other messages. So the link gets only about a congestion window ahead. And
// while the backlog lasts, it pauses for those messages, which get up to a quarter of the time.
//
// The queue needs no timer: it waits only while the link has something to send. Pure; the io
// lcore's.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "consensus/lcore/lcore_buffer.h"
#include "dataplane/core/link.h"

namespace ringroad::consensus {

inline constexpr Priority kConsensusPriority{0};

class BulkQueue {
 public:
  bool empty() const { return first_ == nullptr; }

  void push(LcoreBuffer* buffer) {
    buffer->next = nullptr;
    (empty() ? first_ : last_->next) = buffer;
    last_ = buffer;
  }

  // The next message, if the link should get it now. Call it in each pass while the queue is not
  // empty. `link` is null if there is no such peer.
  LcoreBuffer* poll_message(const Link* link, Nanos now) {
    if (empty() || (link != nullptr && must_wait(*link, now))) return nullptr;
    has_waited_ = has_waited_ && first_->next != nullptr;
    return std::exchange(first_, first_->next);
  }

 private:
  // Programs' messages wait so long before the backlog pauses, so a short burst never does.
  static constexpr Nanos kTurn = milliseconds(20);
  static constexpr std::int64_t kTurnsPerPause = 3;
  // A turn also lasts while the peer grants nothing, and commits may wait for the pause after it.
  static constexpr Nanos kPauseMax = milliseconds(100);
  // A window can be far too large just after the path has become slower.
  static constexpr std::uint64_t kAheadBytesMax = 256 << 10;

  bool must_wait(const Link& link, Nanos now) {
    const std::uint64_t ahead_max = std::min(link.congestion_window_bytes(), kAheadBytesMax);
    const bool is_busy = link.has_unsent(kConsensusPriority);
    const bool has_backlog = has_waited_ || (is_busy && now - looked_at_ < kTurn);
    looked_at_ = now;
    if (ahead_max == 0 || !has_backlog || !link.has_ready_behind(Priority{kUrgentPriorityMax}) ||
        now >= pause_ends_at_) {
      turn_began_at_ = pause_ends_at_ = kNever;
    } else if (turn_began_at_ == kNever) {
      turn_began_at_ = now;
    }
    const bool pauses = turn_began_at_ != kNever && now - turn_began_at_ >= kTurn;
    // The pause counts from when the link has sent all that it had of priority 0.
    if (pauses && !is_busy && pause_ends_at_ == kNever)
      pause_ends_at_ = now + std::min((now - turn_began_at_) / kTurnsPerPause, kPauseMax);
    const bool waits = pauses || (ahead_max != 0 && link.has_unsent(kConsensusPriority, ahead_max));
    has_waited_ = has_waited_ || waits;
    return waits;
  }

  LcoreBuffer* first_ = nullptr;
  LcoreBuffer* last_ = nullptr;
  bool has_waited_ = false;  // since the queue was last empty
  Nanos looked_at_;
  Nanos turn_began_at_ = kNever, pause_ends_at_ = kNever;
};

}  // namespace ringroad::consensus
