// The positions that a named follower has got, and its program has not released.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

namespace ringroad::agent {

class Unread {
 public:
  // Invariant: it is above all others.
  void add(std::uint64_t position) {
    if (firsts_.empty() || firsts_.rbegin()->first != position) {
      firsts_.emplace_hint(firsts_.end(), position + 1, position);
      return;
    }
    auto range = firsts_.extract(std::prev(firsts_.end()));
    ++range.key();
    firsts_.insert(firsts_.end(), std::move(range));
  }

  void erase(std::uint64_t position) {
    const auto range = firsts_.upper_bound(position);
    if (range == firsts_.end() || range->second > position) return;
    if (range->second < position) firsts_.emplace_hint(range, position, range->second);
    range->second = position + 1;
    if (range->second == range->first) firsts_.erase(range);
  }

  std::optional<std::uint64_t> first() const {
    return firsts_.empty() ? std::nullopt : std::optional(firsts_.begin()->second);
  }

 private:
  std::map<std::uint64_t, std::uint64_t> firsts_;  // of ranges, by the position behind them
};

}  // namespace ringroad::agent
