// The jobs that the agent works on, one of each queue at most. Functions return a tool's text, and
// throw a Refusal or an Error. Any thread may use it.
//
// Jobs are taken only during a wait, so none waits here while other agents are idle. A job is
// revoked when Terms::hold is over. If the process dies, it is given out again.
#pragma once

#include <list>
#include <mutex>
#include <set>
#include <string>

#include "tools/mcp/mailbox.h"
#include "tools/mcp/member.h"

namespace ringroad::mcp {

class Jobs {
 public:
  Jobs(Member& member, Mailbox& mailbox) : member_(member), mailbox_(mailbox) {}

  // Shows the same job again while it is not finished.
  std::string take(const std::string& queue, Wait& wait, Duration time);
  enum class Ending : std::uint8_t { kDone, kFailed, kRetry, kPostponed, kFinal, kPassed };
  // `delay` is that of kRetry and kPostponed.
  std::string finish(const std::string& id, const std::string& text, Ending ending, Duration delay);
  // A job that the model never got goes back.
  void settle(RequestNumber request, Fate fate);
  bool has_shown(RequestNumber request);
  // Of any request of the agent. It gives a job back, and tells the model.
  void on_revoked(std::uint64_t request);
  // Calls to a queue whose job the model holds go to other agents.
  void pass_calls();

 private:
  struct Held {
    std::string id, queue;
    Message job;
    Source source;  // lets others see who works on the queue; closed before the job is answered
    Clock::time_point end;
    RequestNumber shown_by;  // none: the model has it
  };

  std::string words_of(const Held& held);
  bool has_ended(const std::string& id);

  Member& member_;
  Mailbox& mailbox_;
  std::mutex mutex_;
  std::list<Held> held_;
  std::set<std::string> awaited_;  // queues
};

}  // namespace ringroad::mcp
