// Sessions: what makes a request that is repeated after a failover take effect once (Ongaro's
// thesis, 6.3). A client opens a session and numbers its requests. The state keeps the result of
// each number until the client confirms that it has the answer. So a repeated request gets the same
// answer as the first one. Any node can give it, since sessions are replicated and are in
// snapshots.
//
// A client may have a window of requests under way, in any order. An unused session ends after its
// time to live, on every node at the same entry, and its results are forgotten. Its client then
// learns that the session is unknown, and must not repeat requests whose result it does not know.
//
// Requests that must keep their order each name the one before. One that comes out of turn, or
// after a refused or partly applied one, gets kStale as its final answer. A client confirms such a
// predecessor's answer only when it has those of all requests behind it.
#pragma once

#include <algorithm>
#include <vector>

#include "consensus/machine/answer.h"
#include "consensus/machine/bounds.h"
#include "consensus/machine/deadlines.h"

namespace ringroad::machine {

struct Session {
  struct Remembered {
    RequestNumber number;  // 0: nothing
    Answer answer;
  };

  Nanos time_to_live;
  Nanos expires_at = kNever;      // until a reading of the clock dates it
  RequestNumber answered;         // the client has the answers up to here
  RequestNumber highest;          // that was applied
  std::vector<Remembered> slots;  // by number modulo their count, a power of two; stale ones stay

  // nullptr: not applied, or given up.
  const Answer* find(RequestNumber number) const;
  bool has_applied_in_full(RequestNumber number) const;
  // Invariant: answered < number.
  void remember(RequestNumber number, const Answer& answer);
};

class Sessions : public Deadlines<ClientId, Session> {
 public:
  Sessions(const Limits& limits, Shares& shares)
      : Deadlines(shares, StateTable::kSessions, 1024), limits_(&limits) {}

  Answer open(ClientId id, Nanos time_to_live);
  Answer keep(ClientId id);
  Answer close(ClientId id);
  // A request of a session: calls `execute` and remembers its answer, unless the request is not to
  // be applied (again).
  template <typename Execute>
  Answer once(const Request& request, Execute execute) {
    Session* session = renew(request.session);
    if (session == nullptr) return {.status = Status::kSessionUnknown};
    session->answered = std::max(session->answered, request.answered);
    if (request.number <= session->answered) return {.status = Status::kAlreadyAnswered};
    if (request.number.value - session->answered.value > limits_->session_window) {
      return {.status = Status::kTooFarAhead};
    }
    if (const Answer* before = session->find(request.number)) {
      Answer answer = *before;
      answer.repeated = true;
      return answer;
    }
    const bool is_in_turn =
        request.follows == 0 ||
        session->has_applied_in_full(RequestNumber{request.number.value - request.follows});
    const Answer answer = is_in_turn ? execute() : Answer{.status = Status::kStale};
    session->remember(request.number, answer);
    return answer;
  }
  void on_clock(Nanos now, const Absences& absences);

 private:
  const Limits* limits_;
};

}  // namespace ringroad::machine
