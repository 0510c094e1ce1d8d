// Moves a job to its queue's dead letters, for a worker or a consumer group. One command stores the
// letter and the job's result, and ends the job. It has no effect if the job has ended otherwise.
#pragma once

#include "consensus/agent/appender.h"

namespace ringroad::agent {

struct Burial {
  std::string queue;  // the stream's name
  machine::StreamId id;
  machine::LeaseId worker;  // kNoLease for a group
  DeadJob job;              // with its whole body
  std::string_view agent;   // the sender of the result
};

// Copies what `burial` points to, and repeats the command through outages. `on_end` gets false if
// the letter cannot be stored now. The job then stays as it is.
void bury(Line& line, Appenders& appenders, const Burial& burial, std::function<void(bool)> on_end);

}  // namespace ringroad::agent
