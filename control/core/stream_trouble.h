// The states of a member's streams, in words. Pure.
#pragma once

#include <string>
#include <vector>

#include "control/core/lifecycle/verdict.h"
#include "dataplane/core/stream_counts.h"

namespace ringroad::control {

struct StreamProblem {
  ProblemKind kind{};
  std::string text;  // without the node's name
  bool is_grave = false;
  bool is_of_cluster = false;        // each member reports it
  const char* next = "raft status";  // the command that shows more
};

std::vector<StreamProblem> describe(const StreamHealth& health);

}  // namespace ringroad::control
