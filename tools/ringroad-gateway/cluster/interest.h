// The patterns that this gateway's clients subscribe to, for threads other than the loop.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {

class Interest {
 public:
  void change(std::string_view pattern, std::string_view group, bool has_come) {
    const std::lock_guard lock(mutex_);
    const auto at = patterns_.try_emplace(std::string(pattern)).first;
    changed_.emplace(pattern);
    std::set<std::string>& groups = at->second.groups;
    if (has_come) {
      if (groups.empty()) index_.add(pattern, {}, at->second);
      groups.emplace(group);
    } else if (groups.erase(std::string(group)) == 1 && groups.empty()) {
      index_.remove(pattern, {}, at->second);
      patterns_.erase(at);
    }
  }
  bool matches(std::string_view subject) {
    const std::lock_guard lock(mutex_);
    return !index_.match(subject).empty();
  }
  // Without a group, any subscription counts.
  bool has_exactly(std::string_view subject, const std::string& group) {
    const std::lock_guard lock(mutex_);
    const auto at = patterns_.find(subject);
    return at != patterns_.end() && (group.empty() || at->second.groups.contains(group));
  }
  // The patterns whose subscriptions have changed since the last call.
  std::set<std::string> take_changed() {
    const std::lock_guard lock(mutex_);
    return std::exchange(changed_, {});
  }

 private:
  struct Pattern {
    std::set<std::string> groups;
    std::size_t slot = 0;
  };

  std::mutex mutex_;
  std::set<std::string> changed_;
  std::map<std::string, Pattern, std::less<>> patterns_;
  SubjectIndex<Pattern> index_;
};

}  // namespace ringroad::gateway
