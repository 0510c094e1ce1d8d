// The commands that run as agents: those of agent.cc, topic.cc, queue.cc and job.cc.
#pragma once

#include <vector>

#include "tools/ringroad/tree.h"

namespace ringroad::cli {

std::vector<Command> agent_commands();
std::vector<Command> topic_commands();
std::vector<Command> queue_commands();
std::vector<Command> job_commands();

}  // namespace ringroad::cli
