#include "consensus/machine/level2_queue.h"

#include <algorithm>

#include "consensus/machine/planted.h"
#include "consensus/machine/retention.h"

namespace ringroad::machine::level2 {

std::uint64_t jobs_to_take(const Stream& queue, std::uint64_t room) {
  if (!queue.keep.is_queue) return 0;
  return queue.returned.empty() ? std::min(queue.last + 1 - queue.next, room)
                                : queue.returned.size();
}

// Returned jobs come first.
Answer take(Stream& stream, const Request& request, Nanos now, std::uint64_t most) {
  Taken taken{.first = stream.next, .attempt = 1, .attempts_max = stream.keep.attempts_max};
  if (stream.returned.empty()) {
    taken.count = static_cast<std::uint32_t>(most);
    stream.next += most;
  } else {
    auto at = stream.returned.begin();
    const auto [first, attempts] = *at;
    taken.first = first;
    taken.attempt = planted(Bug::kRepeatUnmarked) ? 1 : std::min(attempts, taken.attempts_max) + 1;
    const std::uint64_t row = taken.is_suspect() ? 1 : most;
    while (taken.count < row && at != stream.returned.end() && at->first == first + taken.count &&
           at->second == attempts) {
      at = stream.returned.erase(at);
      ++taken.count;
    }
  }
  for (std::uint64_t at = taken.first; at < taken.first + taken.count; ++at) {
    stream.held.insert({at, {taken.attempt, request.lease, now + stream.keep.patience}});
  }
  return taken.answer();
}

bool settle(Stream& queue, const Settlement& job, LeaseId lease, Nanos now) {
  if (job.verdict == Verdict::kDone) {
    const std::size_t open = queue.held.erase(job.position) + queue.returned.erase(job.position);
    return open > 0 || planted(Bug::kResultRepeated);
  }
  const auto held = queue.held.find(job.position);
  if (held == queue.held.end()) return false;
  const bool holds = held->second.lease == lease && held->second.attempt == job.attempt;
  if (!holds && !planted(Bug::kGivenBackByAnother)) return false;
  if (job.verdict == Verdict::kWorking) {
    held->second.due = now + queue.keep.patience;
  } else {
    queue.returned[job.position] = job.attempt - (job.verdict == Verdict::kUntried ? 1 : 0);
    queue.held.erase(held);
  }
  return true;
}

void drop_done_jobs(Stream& queue) {
  queue.first = queue.next;
  if (!queue.held.empty()) queue.first = std::min(queue.first, queue.held.begin()->first);
  if (!queue.returned.empty() && !planted(Bug::kReturnedJobDropped))
    queue.first = std::min(queue.first, queue.returned.begin()->first);
  while (!queue.spans.empty() && queue.spans.front().last < queue.first) drop_span(queue);
}

void take_back(Stream& queue, std::uint64_t position) {
  const std::uint32_t attempt = queue.held.extract(position).mapped().attempt;
  if (!planted(Bug::kLostJobForgotten)) queue.returned[position] = attempt;
}

}  // namespace ringroad::machine::level2
