#include "consensus/machine/history.h"

#include <algorithm>

namespace ringroad::machine {

void History::append(Event event) {
  RR_CHECK(event.revision > compacted_);
  RR_CHECK(events_.empty() || event.revision >= events_.back().revision);
  bytes_ += stored_bytes(event);
  events_.push_back(std::move(event));
}

void History::append_deletion(Event event, Deleted deleted, std::uint64_t deleted_bytes_max) {
  append(std::move(event));
  deleted_.push_back({.number = events_.last(), .deleted = std::move(deleted)});
  deleted_bytes_ += deleted_.back().bytes();
  while (!deleted_.empty() &&
         (deleted_bytes_ > deleted_bytes_max || deleted_.front().number < events_.first())) {
    deleted_bytes_ -= deleted_.front().bytes();
    deleted_.pop_front();
  }
}

EventItem History::told(std::uint64_t number) const {
  EventItem item = events_.at(number).item();
  const auto kept = std::ranges::lower_bound(deleted_, number, {}, &Kept::number);
  if (kept != deleted_.end() && kept->number == number) {
    item.key.value = kept->deleted.value.bytes();
    item.key.created = kept->deleted.created;
    item.key.version = kept->deleted.version;
  }
  return item;
}

bool History::is_trimmed(const Limits& limits) const {
  if (events_.size() <= limits.history_events_max && bytes_ <= limits.history_bytes_max)
    return true;
  return events_.front().revision == events_.back().revision;
}

void History::drop_oldest_revision() {
  compacted_ = events_.front().revision;
  // Old values are not in the cache.
  constexpr std::uint64_t kAhead = 8;
  if (events_.size() > kAhead) events_.at(events_.first() + kAhead).value.prefetch();
  while (events_.front().revision == compacted_) {
    bytes_ -= stored_bytes(events_.front());
    events_.pop_front();
  }
}

void History::trim(const Limits& limits) {
  while (!is_trimmed(limits)) drop_oldest_revision();
}

void History::shrink_to(std::uint64_t memory_bytes) {
  while (this->memory_bytes() > memory_bytes &&
         events_.front().revision != events_.back().revision) {
    drop_oldest_revision();
  }
}

void History::forget_up_to(Revision revision) {
  while (!events_.empty()) events_.pop_front();
  bytes_ = 0;
  compacted_ = revision;
}

std::uint64_t History::first_from(Revision revision) const {
  std::uint64_t low = events_.first();
  std::uint64_t high = events_.last() + 1;
  while (low < high) {
    const std::uint64_t middle = low + (high - low) / 2;
    if (events_.at(middle).revision < revision) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

}  // namespace ringroad::machine
