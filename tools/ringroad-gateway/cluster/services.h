// Requests between clients and agents, on a thread of their own, since the library may wait there.
//
// A queue group with a literal subject serves that name: agents' calls and jobs reach one member,
// and its reply finishes them. A client's request to a name that an agent serves becomes a call.
// The jobs of a work queue are for its consumer, so its name is not served here.
#pragma once

#include <map>
#include <set>
#include <thread>

#include "dataplane/base/ids.h"
#include "tools/ringroad-gateway/cluster/mailbox.h"

namespace ringroad::gateway {

class Services {
 public:
  // Both outlive it. `loop` gets calls and replies.
  Services(dist_agent_t* agent, Mailbox& loop);

  // Takes kServe, kRetire, kQueues, kCall, and kMessage for the replies below kAnswerPrefix.
  Mailbox& mailbox() { return mailbox_; }

 private:
  struct Asked {  // by an agent
    Arrival request;
    Nanos deadline;
  };
  struct Call {  // of a client
    Source replies;
    std::string reply, parts;
    Nanos deadline;
  };

  void run(const std::stop_token& stop);
  void on_letter(const Letter& letter);
  void serve(const std::string& name);
  void take_requests(const Source& source);
  void answer(const Message& reply);
  void begin_call(const Message& request);
  bool has_ended(Call& call);
  void tick(Nanos now);

  dist_agent_t* const agent_;
  Mailbox& loop_;
  Mailbox mailbox_;
  std::map<std::string, std::size_t> groups_;  // how many have each name
  std::map<std::string, Source> sources_;      // of those names that are served by now
  std::set<std::string> queues_;
  std::map<std::string, Asked, std::less<>> asked_;  // by reply subject
  std::size_t asked_bytes_ = 0;
  std::vector<Call> calls_;
  std::jthread thread_;
};

}  // namespace ringroad::gateway
