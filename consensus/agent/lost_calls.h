// The calls for which a sender has given up a note. A query may wrongly say yes, but never no.
#pragma once

#include <algorithm>
#include <map>

#include "consensus/agent/courier.h"

namespace ringroad::agent {

class LostCalls {
 public:
  // With this many entries, every call counts as lost. A caller takes one per million calls.
  static constexpr std::size_t kEntriesMax = 65'536;

  void add(const Address& peer, std::uint64_t call) {
    if (is_full()) return;
    std::uint64_t& last = last_lost_[group_of(peer, call)];
    last = std::max(last, call);
  }
  bool may_contain(const Address& peer, std::uint64_t call) const {
    const auto at = last_lost_.find(group_of(peer, call));
    return is_full() || (at != last_lost_.end() && call <= at->second);
  }

 private:
  // An agent counts its calls up from a random number. Groups keep a peer's numbers apart from
  // those of our own calls to it.
  using Group = std::pair<Address, std::uint64_t>;
  static Group group_of(const Address& peer, std::uint64_t call) { return {peer, call >> 20}; }
  bool is_full() const { return last_lost_.size() == kEntriesMax; }

  std::map<Group, std::uint64_t> last_lost_;
};

}  // namespace ringroad::agent
