// The rules of queues at levels 2 and 3. They must not change: stored logs of those levels are
// replayed by them. Pure.
#pragma once

#include "consensus/machine/stream.h"

namespace ringroad::machine::level2 {

// `room` limits only new jobs.
std::uint64_t jobs_to_take(const Stream& queue, std::uint64_t room);
// Invariant: `most` is from 1 to jobs_to_take().
Answer take(Stream& stream, const Request& request, Nanos now, std::uint64_t most);
// False: it has no effect. drop_done_jobs() follows the last one of a command.
bool settle(Stream& queue, const Settlement& job, LeaseId lease, Nanos now);
void drop_done_jobs(Stream& queue);
// Of a worker that is late or gone.
void take_back(Stream& queue, std::uint64_t position);

}  // namespace ringroad::machine::level2
