// Runs a command's work as an agent of the node. Ctrl-C interrupts what the agent waits for, and
// the agent's errors become statuses.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "dataplane/client/ringroad.hpp"
#include "tools/ringroad/session.h"

namespace ringroad::cli {

struct AgentPlan {
  std::string name = {};          // empty: a random one
  bool is_tool = true;            // it asks and ends; otherwise it takes a program's place
  bool ends_with_reader = false;  // the agent is also interrupted when nobody reads the output
  bool is_endless = false;        // ctrl-C is its normal end
  bool is_lazy = false;           // it needs no lease and no key
};

using AgentWork = std::function<absl::StatusOr<ExitCode>(const Agent&)>;
// The work may throw an Error. A signal that Session::interrupts has read interrupts the agent no
// more. So the work looks at stop_signal() between writing output and waiting again.
absl::StatusOr<ExitCode> run_agent(Session& session, const AgentPlan& plan, const AgentWork& work);

absl::Status status_of(const Error& error);

// A typed name or pattern; empty if none was given. Throws a WrongValue for a wrong length.
const std::string& typed_name(const Given& given, const char* word);

Duration duration_of(double seconds);
inline double seconds_of(Duration time) { return std::chrono::duration<double>(time).count(); }
inline Duration timeout_of(const Session& session) { return duration_of(session.timeout()); }
Duration time_until(Deadline deadline);

// The option that names the command's agent.
Option name_option();

}  // namespace ringroad::cli
