// The calls for which a sender has given up a reply, until their deadlines.
//
// A full table forgets entries. So it proves that a call is not among them only if the call was
// sent after forgotten_at().
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "consensus/agent/courier.h"

namespace ringroad::agent {

class LostCalls {
 public:
  // A caller takes one entry per million calls.
  static constexpr std::size_t kEntriesMax = 65'536;

  void add(const Address& caller, std::uint64_t call, Nanos deadline, Nanos now) {
    const Group group = group_of(caller, call);
    Entry& entry = entries_[group];
    by_deadline_.erase({entry.deadline, group});
    entry = {std::max(entry.last_call, call), std::max(entry.deadline, deadline), now};
    by_deadline_.emplace(entry.deadline, group);
    expire(now);
    if (entries_.size() > kEntriesMax)
      forgotten_at_ = std::max(forgotten_at_.value_or(Nanos{}), take_first().lost_at);
  }
  // A caller does not ask after its deadline.
  void expire(Nanos now) {
    while (!by_deadline_.empty() && by_deadline_.begin()->first <= now) take_first();
  }
  // It may also say yes for the caller's earlier calls.
  bool contains(const Address& caller, std::uint64_t call) const {
    const auto at = entries_.find(group_of(caller, call));
    return at != entries_.end() && call <= at->second.last_call;
  }
  // The time of the latest loss that it has forgotten.
  std::optional<Nanos> forgotten_at() const { return forgotten_at_; }
  std::size_t size() const { return entries_.size(); }

 private:
  // An agent counts its calls up from a random number.
  using Group = std::pair<Address, std::uint64_t>;
  struct Entry {
    std::uint64_t last_call = 0;
    Nanos deadline, lost_at;
  };

  static Group group_of(const Address& caller, std::uint64_t call) { return {caller, call >> 20}; }
  Entry take_first() {
    return entries_.extract(by_deadline_.extract(by_deadline_.begin()).value().second).mapped();
  }

  std::map<Group, Entry> entries_;
  std::set<std::pair<Nanos, Group>> by_deadline_;
  std::optional<Nanos> forgotten_at_;
};

}  // namespace ringroad::agent
