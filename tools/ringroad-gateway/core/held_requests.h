// Which clients have the agents' calls and jobs that the gateway has taken. The library knows each
// request's state, and when it times out. Pure.
//
// A client may work on its requests in turn, and the gateway cannot see when it begins one. So each
// reply starts the jobs again that the client got later: waiting does not use their timeouts.
//
// A revoked job may still be in the client's backlog. It keeps its slot in the service's window for
// a grace time, so that its replacement does not lengthen that backlog.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "dataplane/base/ids.h"

namespace ringroad::gateway {

class HeldRequests {
 public:
  // The library's number for a request. It rises in the order in which clients get them.
  using Serial = std::uint64_t;

  // Counts from a job's revocation, or from its latest restart.
  static constexpr Nanos kGrace = seconds(60);
  // A job restarts no more often, so quick workers cause no restarts.
  static constexpr Nanos kRestartPause = milliseconds(10);

  void add(Serial serial, bool is_job, Nanos now);
  // One member of each matching queue group gets a request.
  void on_handed(Serial serial, std::uint64_t client);
  void on_revoked(Serial serial, Nanos now);

  // Forgets the request. Returns the jobs to start again.
  std::vector<Serial> on_reply(Serial serial, Nanos now);
  // For a reply to a request that is no longer held. Returns the jobs to start again.
  std::vector<Serial> on_late_reply(Serial serial, std::uint64_t client, Nanos now);
  // Forgets and returns the requests that no other client has.
  std::vector<Serial> on_disconnect(std::uint64_t client);
  // Forgets and returns the revoked requests to give up.
  std::vector<Serial> poll_expired(Nanos now);

 private:
  struct Request {
    bool is_job = false;
    Nanos since;  // when it was added, restarted or revoked
    std::vector<std::uint64_t> clients;
  };
  struct Holder {
    std::set<Serial> calls, jobs;
    Serial last_late = 0;  // a repeated late reply must not keep jobs alive
  };

  void restart_after(Serial serial, const Holder& holder, Nanos now, std::vector<Serial>& jobs);
  void forget(Serial serial);

  Serial last_ = 0;
  std::map<Serial, Request> requests_;
  std::set<Serial> in_grace_;
  std::map<std::uint64_t, Holder> holders_;  // by client, until it disconnects
};

}  // namespace ringroad::gateway
