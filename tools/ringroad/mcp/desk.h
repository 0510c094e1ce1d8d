// All that tools and resources work on. A thread of its own keeps the open jobs and letters.
#pragma once

#include <thread>
#include <utility>

#include "tools/ringroad/mcp/jobs.h"
#include "tools/ringroad/mcp/mailbox.h"
#include "tools/ringroad/mcp/member.h"
#include "tools/ringroad/mcp/notes.h"
#include "tools/ringroad/mcp/topics.h"

namespace ringroad::mcp {

class Desk {
 public:
  Desk(const Agent& agent, Terms terms) : member(agent, std::move(terms)) {}
  ~Desk() {
    keeping_.end();
    keeper_.join();
  }

  // The client has the messages and events that it was shown. They count as read.
  void confirm() {
    mailbox.confirm();
    topics.confirm();
  }
  // It may not have them.
  void show_again() {
    mailbox.show_again();
    topics.show_again();
  }
  bool has_shown() { return mailbox.has_shown() || topics.has_shown(); }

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
