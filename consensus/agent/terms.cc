// A leader holds the key ringroad/leaders/NAME under its lease. The revision at which it made the
// key is the number of its term.
#include <algorithm>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

// A try to take the key has this long at least, so that its end is known.
constexpr Nanos kTryPatience = seconds(2);

}  // namespace

dist_agent_error_t lead(Agent& agent, const std::string& name, Nanos deadline, Term& term) {
  Line& line = agent.line();
  term.agent = agent.shared_from_this();
  term.key = join(kAgentLeaders, name);
  term.value = join(agent.name(), " ", std::to_string(line.draw()));
  for (;;) {
    if (const auto error = agent.presence().await_name(deadline); error != DIST_AGENT_OK) {
      return error;
    }
    term.lease = agent.presence().lease();
    const Reply tried = line.ask({.request = {.kind = Kind::kCompareAndSwap,
                                              .flags = machine::kIfAbsent,
                                              .key = bytes_in(term.key),
                                              .value = bytes_in(term.value),
                                              .lease = term.lease}},
                                 line.now() + kTryPatience + line.write_time() * 2, false);
    term.number = tried.answer().revision;
    if (tried.ok()) return DIST_AGENT_OK;
    if (tried.error != DIST_REGISTRY_COMPARE_FAILED) {
      if (tried.error != DIST_REGISTRY_DENIED) resign(term);  // it may have been taken
      term.value += '+';
      if (tried.error == DIST_REGISTRY_NO_ROOM || tried.error == DIST_REGISTRY_DENIED ||
          line.now() >= deadline) {
        return tried.fail("the lead of " + name);
      }
      if (const auto error = line.pause(Line::kRetryPause); error != DIST_AGENT_OK) {
        return error;
      }
      continue;
    }
    const Reply change = line.ask({.request = {.kind = Kind::kWatch,
                                               .key = bytes_in(term.key),
                                               .revision = next(term.number)},
                                   .flags = host::kWaits},
                                  deadline);
    if (change.is_interrupted) return change.fail("the lead of " + name);
    if (change.answer().count == 0 && change.error != DIST_REGISTRY_COMPACTED) {
      return fail(DIST_AGENT_TIMEOUT, "another agent leads " + name);
    }
  }
}

bool is_lost(Term& term) {
  term.is_lost = term.is_lost || !term.agent->presence().surely_has(term.lease);
  return term.is_lost;
}

dist_agent_error_t put_while_leading(Term& term, Bytes key, Bytes value, Nanos deadline) {
  if (!is_lost(term)) {
    const Reply reply = term.agent->line().ask({.request = {.kind = Kind::kPutWhile,
                                                            .key = key,
                                                            .end = bytes_in(term.key),
                                                            .value = value,
                                                            .revision = term.number}},
                                               deadline);
    if (reply.ok()) return DIST_AGENT_OK;
    if (reply.error != DIST_REGISTRY_COMPARE_FAILED) return reply.fail("a leader's put");
    term.is_lost = true;
  }
  return fail(DIST_AGENT_LOST, "the term has ended, and nothing was put; fix: lead again");
}

// Until it is done, or the agent ends: else nobody could lead while the lease lasts.
void resign(const Term& term) {
  term.agent->line().ask({.request = {.kind = Kind::kCompareAndSwap,
                                      .flags = machine::kIfValue | machine::kThenDelete,
                                      .key = bytes_in(term.key),
                                      .expected = bytes_in(term.value)}},
                         [term](const RegistryEnd& end) {
                           if (end.error >= 0 && end.error != DIST_REGISTRY_SESSION_UNKNOWN) return;
                           term.agent->line().later(Line::kRetryPause, [term] { resign(term); });
                         });
}

}  // namespace ringroad::agent
