#include "dataplane/node/live_patience.h"

#include <algorithm>

namespace ringroad {

void LivePatience::Subscriber::settle(Nanos now) {
  const Nanos elapsed = now - at;
  const Nanos earned = elapsed / (kRecovery.count / kPatience.count);
  spent = std::clamp(is_spending ? spent + elapsed : spent - earned, Nanos{}, kPatience);
  if (is_spending && spent == kPatience) skipped_until = now + kRecovery;
  at = now;
  is_spending = false;
}

EndpointSet LivePatience::skip(const EndpointSet& subscribers, const EndpointSet& full, Nanos now) {
  bool has_any_room = false, does_any_keep_up = false;
  subscribers.without(full).for_each([&](std::size_t index) {
    Subscriber& one = subscribers_[index];
    has_any_room = true;
    does_any_keep_up |= one.behind_until <= now;
    if (one.full_since == kNever) return;
    one.settle(now);
    one.full_since = kNever;
  });
  EndpointSet skipped;
  full.for_each([&](std::size_t index) {
    Subscriber& one = subscribers_[index];
    one.settle(now);
    one.full_since = std::min(one.full_since, now);
    one.behind_until = now + kPatience;
    if (now < one.skipped_until) one.skipped_until = now + kRecovery;
    Nanos left = kPatience - (now - one.full_since);
    if (left <= Nanos{} || (has_any_room && now < one.skipped_until)) {
      skipped.add(index);
      return;
    }
    one.is_spending = does_any_keep_up;
    if (one.is_spending) left = std::min(left, kPatience - one.spent);
    deadline_ = std::min(next_deadline(now), now + left);
  });
  return skipped;
}

}  // namespace ringroad
