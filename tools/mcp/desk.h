// All that tools and resources work on. A thread of its own tells the model of revoked requests.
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
  // The bell rings for each revocation, and for a call to a queue whose job the model holds.
  void keep() {
    const auto look = [this] {
      while (const auto revoked = revocations_.poll()) {
        mailbox.on_revoked(revoked->request());
        jobs.on_revoked(revoked->request());
      }
      jobs.pass_calls();
      return false;
    };
    try {
      while (!keeping_.is_ended()) keeping_.until(std::chrono::hours(1), look);
    } catch (const Error&) {
      return;  // the agent was interrupted, or its node is of another release
    }
  }

  const Source revocations_ = member.bell.attach(member.agent.revocations());
  Wait keeping_{member.bell};
  std::thread keeper_{[this] { keep(); }};
};

}  // namespace ringroad::mcp
