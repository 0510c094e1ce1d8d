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
#include "tools/ringroad-gateway/core/held_requests.h"
#include "tools/ringroad-gateway/core/shares.h"

namespace ringroad::gateway {

class Services {
 public:
  // Both outlive it. `loop` gets calls and replies.
  Services(dist_agent_t* agent, Mailbox& loop);

  // Takes kServe, kRetire, kQueues, kCall, kHanded, kGone, and kMessage for the replies below
  // kAnswerPrefix.
  Mailbox& mailbox() { return mailbox_; }

 private:
  using ByClient = Shares<std::uint64_t>;
  using ByName = Shares<std::string>;
  using Serial = HeldRequests::Serial;
  struct Asked {  // by an agent
    Arrival request;
    std::string reply;
    ByName::Claim count, bytes;
  };
  struct Call {  // of a client
    Source replies;
    std::uint64_t client = 0;
    std::string reply, parts;
    Nanos began, timeout;
    ByClient::Claim of_client;
    ByName::Claim of_name;
  };
  struct Groups {  // the queue groups with one subject
    std::size_t count = 0;
    std::uint64_t first_client = 0;
  };
  struct Served {
    Source source;
    ByClient::Claim claim;
  };

  void run(const std::stop_token& stop);
  void on_letter(const Letter& letter);
  void serve(const std::string& name, std::uint64_t client);
  void take_requests(const std::string& name, const Source& source);
  void answer(const Message& reply, std::uint64_t client);
  void start(const std::vector<Serial>& requests);
  void on_disconnect(std::uint64_t client);
  void begin_call(const Message& request, std::uint64_t client);
  bool has_ended(Call& call);
  void tick(Nanos now);

  dist_agent_t* const agent_;
  Mailbox& loop_;
  Mailbox mailbox_;
  ByClient served_names_, calls_by_client_;
  ByName calls_by_name_, asked_count_, asked_bytes_;
  std::map<std::string, Groups> groups_;
  std::map<std::string, Served> sources_;  // of those names that are served by now
  std::set<std::string> queues_;
  HeldRequests held_;  // has the same serials as `asked_`
  std::map<Serial, Asked> asked_;
  std::vector<Call> calls_;
  std::set<std::uint64_t> gone_;  // clients that have disconnected in this pass
  bool has_new_job_ = false;      // since the last wait
  const Source revocations_;
  std::jthread thread_;
};

}  // namespace ringroad::gateway
