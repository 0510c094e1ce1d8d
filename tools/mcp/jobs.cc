#include "tools/mcp/jobs.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kHeldMax = 32;

std::string revoked_text(const std::string& id) {
  return cat("Job ", id, " was cancelled, timed out, or was given to another agent.");
}

const char* answer(const Message& job, const std::string& text, Jobs::Ending ending,
                   Duration delay) {
  switch (ending) {
    case Jobs::Ending::kDone:
      job.finish(text);
      return "Finished.";
    case Jobs::Ending::kFinal:
      job.reject(text);
      return "Failed for good. It is a dead letter now.";
    case Jobs::Ending::kPostponed:
      job.postpone(delay, text);
      return "Postponed. This attempt does not count.";
    case Jobs::Ending::kPassed:
      job.pass();
      return "Passed on. It comes back to you only if no other agent takes it.";
    default:
      ending == Jobs::Ending::kRetry ? job.retry(delay, text) : job.fail(text);
      return "Given back. It is tried again after a pause, unless that was its last attempt.";
  }
}

}  // namespace

std::string Jobs::words_of(const Held& held) {
  const std::string repeat = held.job.attempt() > 1
                                 ? cat(", attempt ", held.job.attempt(), ", so perhaps partly done")
                                 : "";
  const std::string heading =
      cat("Job ", held.id, " of ", in_quotes(held.queue), " ", from_agent(held.job), repeat);
  return cat(member_.quoter.quote(heading, held.job.text(), kLongBytesMax),
             held.job.last_error().empty()
                 ? ""
                 : member_.quoter.quote("Why its last attempt failed", held.job.last_error(),
                                        kShortBytesMax),
             "Next: finish_job id=", held.id, " within ", time_text(time_until(held.end)),
             ". After that it is given out again.");
}

std::string Jobs::take(const std::string& queue, Wait& wait, Duration time) {
  if (queue == member_.agent.name()) {
    throw Refusal{"That is your own name, and no queue.\nNext: wait_for_messages."};
  }
  const auto end = Clock::now() + time;
  const auto no_job = [&] {
    std::string remark = member_.remark_on_node(wait);
    if (remark.empty() && !wait.is_ended() &&
        member_.glance(DIST_AGENT_QUEUE, queue).name.empty()) {
      remark = "There is no queue of that name yet.\n";
    }
    return cat("No job came within ", time_text(time), ".\n", remark,
               "Next: take_job again, or list_streams to see the queues.");
  };
  // One wait at a time serves a queue.
  const bool has_turn = wait.until(time, [&] {
    const std::lock_guard lock(mutex_);
    return awaited_.insert(queue).second;
  });
  if (!has_turn) return no_job();
  const absl::Cleanup at_end = [&] {
    const std::lock_guard lock(mutex_);
    awaited_.erase(queue);
    member_.bell.ring();
  };
  {
    const std::lock_guard lock(mutex_);
    const auto held = std::ranges::find(held_, queue, &Held::queue);
    if (held != held_.end() && held->job.revoked()) {
      const std::string text = revoked_text(held->id);
      mailbox_.remove_notice(held->id);
      held_.erase(held);
      return text + " Stop working on it.\nNext: take_job for another.";
    }
    if (held != held_.end()) {
      held->shown_by = RequestNumber::kNone;
      return "You still hold this job.\n" + words_of(*held);
    }
    if (held_.size() >= kHeldMax)
      held_.remove_if([](const Held& one) { return one.job.revoked(); });
    if (held_.size() >= kHeldMax) {
      throw Refusal{cat("You hold ", kHeldMax, " jobs.\nNext: finish_job id=", held_.front().id)};
    }
  }
  const auto asked_at = Clock::now();
  Source source = member_.bell.attach(member_.agent.take(queue, 1, member_.terms.timeout));
  // That was one write. On a long path, fetching a job that waits already takes about three more.
  const auto fetched_at = Clock::now() + 4 * (Clock::now() - asked_at);
  std::optional<Message> job;
  if (!wait.until(time_until(std::max(end, fetched_at)),
                  [&] { return (job = source.take()).has_value(); })) {
    return no_job();
  }
  if (job->kind() == DIST_AGENT_CALL) return mailbox_.adopt(*std::move(job), wait);
  const std::lock_guard lock(mutex_);
  if (wait.is_ended() || !job->start(member_.terms.hold)) {
    source.close();
    return no_job();
  }
  // Old stored jobs may share an id.
  std::string id = job_name(job->id());
  if (std::ranges::count(held_, id, &Held::id) > 0) id = member_.quoter.make_id(id);
  held_.push_back({id, queue, *std::move(job), std::move(source), Clock::now() + member_.terms.hold,
                   wait.request()});
  return words_of(held_.back());
}

// Asks the cluster, since the library learns of a cancellation only after a moment. Throws an Error
// if the node is away.
bool Jobs::has_ended(const std::string& id) try {
  std::unique_lock lock(mutex_);
  const auto held = std::ranges::find(held_, id, &Held::id);
  if (held == held_.end()) return false;
  const std::string queue = held->queue;
  const std::uint64_t number = held->job.id();
  lock.unlock();
  const auto job = member_.agent.inspect(queue, number, member_.terms.timeout);
  return number != 0 && (!job || job->state == DIST_AGENT_JOB_DEAD);
} catch (const Error& error) {
  if (error.code() != DIST_AGENT_DENIED) throw;
  member_.check_node();
  return false;
}

std::string Jobs::finish(const std::string& id, const std::string& text, Ending ending,
                         Duration delay) {
  if (id.starts_with("call-")) throw Refusal{"That is a call's id.\nNext: answer_call."};
  const bool is_over = has_ended(id);
  const std::lock_guard lock(mutex_);
  mailbox_.remove_notice(id);
  const auto held = std::ranges::find(held_, id, &Held::id);
  if (held == held_.end()) {
    throw Refusal{cat("You hold no job ", in_quotes(id),
                      ". It is finished, or it is given out again: its time was over, or this "
                      "server has restarted.\nNext: take_job.")};
  }
  const std::string next = cat("\nNext: take_job queue=", in_quotes(held->queue), " for another.");
  held->source.close();
  if (is_over || held->job.revoked()) {
    held_.erase(held);
    throw Refusal{cat(revoked_text(id), " Your answer is not used.", next)};
  }
  const char* const words = answer(held->job, text, ending, delay);
  held_.erase(held);
  return words + next;
}

void Jobs::settle(RequestNumber request, Fate fate) {
  const std::lock_guard lock(mutex_);
  const auto held = std::ranges::find(held_, request, &Held::shown_by);
  if (held == held_.end()) return;
  held->shown_by = RequestNumber::kNone;
  if (fate != Fate::kLost) return;
  held->source.close();
  (void)dist_agent_pass(held->job.handle());
  held_.erase(held);
}

bool Jobs::has_shown(RequestNumber request) {
  const std::lock_guard lock(mutex_);
  return std::ranges::find(held_, request, &Held::shown_by) != held_.end();
}

// The answer has an effect only if the job's time is over, and it is still this agent's.
void Jobs::on_revoked(std::uint64_t request) {
  const std::lock_guard lock(mutex_);
  const auto held =
      std::ranges::find(held_, request, [](const Held& one) { return one.job.request(); });
  if (held == held_.end()) return;
  held->source.close();
  (void)dist_agent_fail(held->job.handle(), "the model did not finish it in time");
  mailbox_.add_notice(held->id, revoked_text(held->id) + " Stop working on it.");
}

void Jobs::pass_calls() {
  const std::lock_guard lock(mutex_);
  for (const Held& held : held_) {
    while (held.source.handle() != nullptr && held.source.take()) continue;
  }
}

}  // namespace ringroad::mcp
