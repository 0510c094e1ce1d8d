// The patterns that this gateway's clients subscribe to, for threads other than the loop.
#pragma once

#include <map>
#include <mutex>
#include <string>

#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {

class Interest {
 public:
  void change(std::string_view pattern, bool has_come) {
    const std::lock_guard lock(mutex_);
    const auto at = patterns_.try_emplace(std::string(pattern)).first;
    if (has_come) {
      if (at->second.count++ == 0) index_.add(pattern, {}, at->second);
    } else if (--at->second.count == 0) {
      index_.remove(pattern, {}, at->second);
      patterns_.erase(at);
    }
  }
  bool matches(std::string_view subject) {
    const std::lock_guard lock(mutex_);
    return !index_.match(subject).empty();
  }
  bool has_exactly(std::string_view subject) {
    const std::lock_guard lock(mutex_);
    return patterns_.contains(subject);
  }

 private:
  struct Pattern {
    std::size_t count = 0, slot = 0;
  };

  std::mutex mutex_;
  std::map<std::string, Pattern, std::less<>> patterns_;
  SubjectIndex<Pattern> index_;
};

}  // namespace ringroad::gateway
