#include "consensus/machine/key_versions.h"

#include <algorithm>

#include "consensus/machine/key_table.h"

namespace ringroad::machine {

void KeyVersions::keep_open(Revision listing, std::uint64_t bytes_max) {
  constexpr std::size_t kRecentListingsMax = 16'384;
  if (recent_.size() == kRecentListingsMax) close_idle();
  recent_.insert(listing);
  newest_ = std::max(newest_, listing);
  bytes_max_ = std::max(bytes_max_, bytes_max);
}

void KeyVersions::keep(const Blob& key, const KeyRecord& old, Revision revision) {
  map_.emplace(by_age_.emplace_back(key, revision), old);
  bytes_ += KeyTable::memory_bytes(key.size(), old.value.size());
  while (bytes_ > bytes_max_) drop_oldest();
}

// Closes the listings that could see it.
void KeyVersions::drop_oldest() {
  const auto at = map_.find(by_age_.front());
  for (std::set<Revision>* const open : {&recent_, &earlier_})
    open->erase(open->begin(), open->lower_bound(at->first.second));
  bytes_ -= KeyTable::memory_bytes(at->first.first.size(), at->second.value.size());
  map_.erase(at);
  by_age_.pop_front();
}

std::size_t KeyVersions::tidy(std::size_t versions_max) {
  if (recent_.empty() && earlier_.empty()) {
    newest_ = {};
    bytes_max_ = 0;
  }
  const auto is_needed = [this](const std::set<Revision>& open) {
    return !open.empty() && *open.begin() < by_age_.front().second;
  };
  std::size_t freed = 0;
  for (; freed < versions_max && !by_age_.empty() && !is_needed(recent_) && !is_needed(earlier_);
       ++freed) {
    drop_oldest();
  }
  return freed;
}

}  // namespace ringroad::machine
