#include "tools/ringroad/mcp/jobs.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kHeldMax = 32;
constexpr char kNotShown[] = "the model's client cancelled the wait for it";

}  // namespace

std::string Jobs::words_of(const Held& held) {
  const std::string repeat = held.job.attempt() > 1
                                 ? cat(", attempt ", held.job.attempt(), ", so perhaps partly done")
                                 : "";
  const std::string heading =
      cat("Job ", held.id, " of ", in_quotes(held.queue), " ", from_agent(held.job), repeat);
  return cat(member_.quoter.quote(heading, held.job.text(), kLongBytesMax),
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
    if (held != held_.end()) {
      held->shown_by = RequestNumber::kNone;
      return "You still hold this job.\n" + words_of(*held);
    }
    if (held_.size() >= kHeldMax) {
      throw Refusal{cat("You hold ", kHeldMax, " jobs.\nNext: finish_job id=", held_.front().id)};
    }
  }
  Source source = member_.bell.attach(member_.agent.take(queue, 1, member_.terms.timeout));
  std::optional<Message> job;
  if (!wait.until(time_until(end), [&] { return (job = source.poll()).has_value(); })) {
    return no_job();
  }
  source.close();
  if (job->kind() == DIST_AGENT_CALL) return mailbox_.adopt(*std::move(job), wait);
  const Extension extension(member_.glance(DIST_AGENT_QUEUE, queue).keep.patience);
  const std::lock_guard lock(mutex_);
  if (wait.is_ended()) {
    job->fail(kNotShown);
    return no_job();
  }
  held_.push_back({member_.quoter.make_id("job"), queue, *std::move(job),
                   Clock::now() + member_.terms.hold, extension, wait.request()});
  return words_of(held_.back());
}

std::string Jobs::finish(const std::string& id, const std::string& text, bool is_failure) {
  if (id.starts_with("call-")) throw Refusal{"That is a call's id.\nNext: answer_call."};
  member_.check_node();
  const std::lock_guard lock(mutex_);
  const auto held = std::ranges::find(held_, id, &Held::id);
  if (held == held_.end()) {
    throw Refusal{cat("You hold no job ", in_quotes(id),
                      ". It is finished, or it is given out again: its time was over, or this "
                      "server has restarted.\nNext: take_job.")};
  }
  is_failure ? held->job.fail(text) : held->job.finish(text);
  const std::string next = cat("\nNext: take_job queue=", in_quotes(held->queue), " for another.");
  held_.erase(held);
  return (is_failure ? "Given back. It is tried again, unless that was its last attempt."
                     : "Finished.") +
         next;
}

void Jobs::settle(RequestNumber request, Fate fate) {
  const std::lock_guard lock(mutex_);
  const auto held = std::ranges::find(held_, request, &Held::shown_by);
  if (held == held_.end()) return;
  held->shown_by = RequestNumber::kNone;
  if (fate != Fate::kLost) return;
  (void)dist_agent_fail(held->job.handle(), kNotShown);
  held_.erase(held);
}

bool Jobs::has_shown(RequestNumber request) {
  const std::lock_guard lock(mutex_);
  return std::ranges::find(held_, request, &Held::shown_by) != held_.end();
}

void Jobs::tend(Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  held_.remove_if([now](const Held& held) {
    if (now < held.end) return false;
    (void)dist_agent_fail(held.job.handle(), "the model did not finish it in time");
    return true;
  });
  for (Held& held : held_) held.extension.maybe_extend(held.job, now);
}

}  // namespace ringroad::mcp
