// All that tools and resources work on. A thread of its own keeps the open jobs and letters.
#pragma once

#include <thread>
#include <utility>

#include "tools/mcp/jobs.h"
#include "tools/mcp/mailbox.h"
#include "tools/mcp/member.h"
#include "tools/mcp/notes.h"
#include "tools/mcp/topics.h"

namespace ringroad::mcp {

class Desk {
 public:
  Desk(const Agent& agent, Terms terms) : member(agent, std::move(terms)) {}
  ~Desk() {
    keeping_.end();
    keeper_.join();
  }

  // Of the messages, events and jobs that the request has shown.
  void settle(RequestNumber request, Fate fate) {
    mailbox.settle(request, fate);
    jobs.settle(request, fate);
    topics.settle(request, fate);
  }
  bool has_shown(RequestNumber request) {
    return mailbox.has_shown(request) || jobs.has_shown(request) || topics.has_shown(request);
  }

  Member member;
  Mailbox mailbox{member};
  Jobs jobs{member, mailbox};
  Topics topics{member};
  Notes notes{member};

 private:
  static constexpr Duration kKeepingTurn{200};

  void keep() {
    for (; !keeping_.is_ended(); keeping_.pause(kKeepingTurn)) {
      mailbox.tend(Clock::now());
      jobs.tend(Clock::now());
    }
  }

  Wait keeping_{member.bell};
  std::thread keeper_{[this] { keep(); }};
};

}  // namespace ringroad::mcp
