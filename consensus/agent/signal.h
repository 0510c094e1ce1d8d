// Tells waiting callers that their condition may have changed. The host of a Line decides how a
// caller sleeps.
#pragma once

#include <vector>

namespace ringroad::agent {

class Signal {
 public:
  class Sleeper {
   public:
    virtual void wake() = 0;

   protected:
    ~Sleeper() = default;
  };

  // A notification removes the sleeper that it wakes.
  void add(Sleeper& sleeper) { sleepers_.push_back(&sleeper); }
  void remove(Sleeper& sleeper) { std::erase(sleepers_, &sleeper); }

  void notify_one() {
    if (sleepers_.empty()) return;
    sleepers_.front()->wake();
    sleepers_.erase(sleepers_.begin());
  }
  void notify_all() {
    for (Sleeper* const sleeper : sleepers_) sleeper->wake();
    sleepers_.clear();
  }

 private:
  std::vector<Sleeper*> sleepers_;
};

}  // namespace ringroad::agent
