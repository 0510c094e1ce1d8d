#include "consensus/replica/vitals.h"

namespace ringroad::consensus {

namespace {
constexpr std::int64_t kFlushWeight = 8;  // a flush counts for one part of so many
// Under load, each member is behind for a moment.
constexpr Nanos kCatchingUpAfter = seconds(1);
// A node that needs so long to reach what was committed does not follow closely.
constexpr Nanos kLagMax = seconds(2);
}  // namespace

void Vitals::look(const Sight& sight, Nanos now) {
  const bool has_moved = sight.applied > seen_.applied || sight.arrived_bytes > seen_.arrived_bytes;
  if (has_moved && behind_for(now) >= kCatchingUpAfter) caught_up_some_at_ = now;
  seen_ = sight;
  if (sight.applied >= target_) {
    const bool lacks_some = sight.committed_by_leader > sight.applied;
    const bool lags = target_ != raft::Index{} && now - target_since_ >= kLagMax;
    if (!lags) behind_since_ = now;
    target_ = lacks_some ? sight.committed_by_leader : raft::Index{};
    target_since_ = now;
  }
  // Nobody moves the clock while nobody needs it.
  if (sight.needs_clock && !is_clock_needed_) clock_moved_at_ = now;
  is_clock_needed_ = sight.needs_clock;
}

void Vitals::on_flush(Nanos took, Nanos now) {
  flush_time_ = flush_time_ + (took - flush_time_) / kFlushWeight;
  const bool is_as_before = is_disk_slow_ ? flush_time_ > kQuickFlush : flush_time_ < kSlowFlush;
  if (is_as_before) flush_as_is_since_ = now;
  if (now - flush_as_is_since_ < kFlushPatience) return;
  is_disk_slow_ = !is_disk_slow_;
  flush_as_is_since_ = now;
}

}  // namespace ringroad::consensus
