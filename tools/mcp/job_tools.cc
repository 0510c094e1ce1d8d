#include "tools/mcp/job_tools.h"

#include <algorithm>

#include "dataplane/system/text.h"
#include "tools/ringroad/agents/job_id.h"
#include "tools/ringroad/agents/queue_settings.h"

namespace ringroad::mcp {
namespace {

constexpr char kNoQueue[] = "There is no queue of that name.\nNext: list_streams.";
constexpr std::uint32_t kListedJobsMax = 50;
constexpr std::size_t kListedErrorBytesMax = 200;

Duration delay_in(const Arguments& given, const char* name) {
  const std::uint64_t seconds = given.number(name).value_or(0);
  if (seconds > 365ULL * 86'400)
    throw Refusal{cat(name, " is at most a year.\nNext: try again with less.")};
  return std::chrono::seconds(seconds);
}

std::uint64_t given_job_id(const Arguments& given) {
  if (const std::uint64_t id = job_id_in(given.text("id"))) return id;
  throw Refusal{"That is no job's id.\nNext: use the id that submit_job or take_job showed."};
}

std::string gone_text(const Arguments& given) {
  return cat("The queue ", in_quotes(given.text("queue")), " has no ",
             job_name(given_job_id(given)),
             ". It has ended, or never was there.\nNext: job_result shows how it ended.");
}

Refusal no_dead_job(const Arguments& given) {
  return {cat("The queue ", in_quotes(given.text("queue")), " has no dead ",
              job_name(given_job_id(given)),
              ".\nNext: list_jobs dead=true shows those that it has.")};
}

std::string describe_job(const JobInfo& job) {
  return cat("Job ", job_name(job.id), " from agent ", in_quotes(job.sender), " is ",
             job.state_name, job.due_in > Duration{} ? " for " + time_text(job.due_in) : "",
             ". Attempts so far: ", job.attempts, ".\n");
}

std::string quote_last_error(Member& me, const JobInfo& job, std::size_t bytes_max) {
  if (job.last_error.empty()) return "";
  return me.quoter.quote("Why its last attempt failed", job.last_error, bytes_max);
}

// A model that loops over jobs would not notice calls otherwise.
std::string with_waiting_calls(Desk& desk, std::string result) {
  const std::size_t calls = desk.mailbox.count_unshown_calls();
  if (calls == 0) return result;
  return result.insert(result.rfind('\n') + 1,
                       cat("Waiting for your answer: ", plural(calls, "call"),
                           ". wait_for_messages shows what was asked.\n"));
}

}  // namespace

WriteOptions write_options(const Member& me, const Arguments& given) {
  const std::string key = given.text("key");
  return {.key = key.empty() ? std::nullopt : std::optional(key),
          .delay = delay_in(given, "delay_seconds"),
          .timeout = me.terms.timeout};
}

// A model takes no jobs under its own name, so they would wait for ever.
std::string submit_job(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string queue = given.text("queue");
  bool is_agent = false, is_served = false;
  for (const AgentInfo& other : me.agent.agents(me.terms.timeout)) {
    is_agent = is_agent || other.name == queue;
    is_served = is_served || std::ranges::count(other.services, queue) > 0;
  }
  const bool is_new = !is_served && me.glance(DIST_AGENT_QUEUE, queue).name.empty();
  if (is_agent && is_new) {
    throw Refusal{cat(in_quotes(queue), " is an agent, and no queue.\n",
                      "Next: send_letter or call_agent to reach it, or a queue of another name.")};
  }
  return cat(is_new ? "This queue is new, and no agent waits for its jobs now. list_streams shows "
                      "the others.\n"
                    : "",
             desk.mailbox.submit(queue, given.text("text"), write_options(me, given)));
}

std::string take_job(Desk& desk, const Arguments& given, Wait& wait) {
  return with_waiting_calls(desk, desk.jobs.take(given.text("queue"), wait, given.wait()));
}

std::string finish_job(Desk& desk, const Arguments& given, Wait&) {
  using enum Jobs::Ending;
  const bool is_final = given.flag("give_up"), passes = given.flag("pass_on"),
             retries = given.has("retry_seconds"), postpones = given.has("postpone_seconds");
  if (is_final + passes + retries + postpones > 1) {
    throw Refusal{
        "Only one of retry_seconds, postpone_seconds, give_up and pass_on can hold.\nNext: "
        "finish_job with one of them."};
  }
  const auto ending = is_final               ? kFinal
                      : passes               ? kPassed
                      : retries              ? kRetry
                      : postpones            ? kPostponed
                      : given.flag("failed") ? kFailed
                                             : kDone;
  const std::uint64_t id = job_id_in(given.text("id"));
  return with_waiting_calls(
      desk, desk.jobs.finish(id == 0 ? given.text("id") : job_name(id), given.text("text"), ending,
                             delay_in(given, postpones ? "postpone_seconds" : "retry_seconds")));
}

std::string inspect_job(Desk& desk, const Arguments& given, Wait&) {
  Member& me = desk.member;
  const auto job = me.agent.inspect(given.text("queue"), given_job_id(given), me.terms.timeout);
  if (!job) return gone_text(given);
  const char* const next = me.terms.is_read_only ? "list_streams."
                           : job->state == DIST_AGENT_JOB_DEAD
                               ? "resubmit_dead_jobs, once the cause is fixed."
                               : "cancel_job, if it is not needed any more.";
  return cat(describe_job(*job), quote_last_error(me, *job, kShortBytesMax), "Next: ", next);
}

std::string job_result(Desk& desk, const Arguments& given, Wait& wait) {
  Member& me = desk.member;
  const std::uint64_t id = given_job_id(given);
  const std::string job = cat(job_name(id), " in ", in_quotes(given.text("queue")));
  const Source watcher = me.bell.attach(job_watcher(me.agent));
  me.queue(given.text("queue")).watch(id, watcher);
  std::optional<Message> result;
  (void)wait.until(given.wait(), [&] { return (result = watcher.poll()).has_value(); });
  const std::string remark = result ? "" : me.remark_on_node(wait);
  // On a long path, the watcher may need more than a short wait for a job that has already ended.
  if (!result && remark.empty() && !wait.is_ended())
    result = me.queue(given.text("queue")).result(id);
  if (!result) {
    return cat("No result of ", job, " came within ", time_text(given.wait()), ".\n", remark,
               "Next: job_result again, or inspect_job for its state.");
  }
  if (result->state() == DIST_AGENT_JOB_UNKNOWN) {
    throw Refusal{cat("Nothing is known of ", job,
                      ". There never was such a job, or it ended long ago.\nNext: list_streams "
                      "shows the queues.")};
  }
  if (result->state() == DIST_AGENT_JOB_EXPIRED) {
    throw Refusal{
        cat("The result of ", job,
            " is no longer kept. The job has ended.\nNext: submit_job, to run it again.")};
  }
  const bool may_resubmit = result->state() == DIST_AGENT_JOB_DEAD && !me.terms.is_read_only;
  return cat(me.quoter.quote(result_heading(*result, job), result->text(), kLongBytesMax), "Next: ",
             may_resubmit
                 ? cat("resubmit_dead_jobs id=", job_name(id), ", once the cause is fixed.")
                 : "list_jobs shows the unfinished jobs.");
}

std::string list_jobs(Desk& desk, const Arguments& given, Wait&) {
  Member& me = desk.member;
  const bool is_dead = given.flag("dead");
  if (!me.describe(DIST_AGENT_QUEUE, given.text("queue")) &&
      !(is_dead && me.describe(DIST_AGENT_DEAD_LETTERS, given.text("queue")))) {
    throw Refusal{kNoQueue};
  }
  // One more shows whether there is a next page.
  std::vector<JobInfo> jobs =
      me.queue(given.text("queue"))
          .jobs({.after = given.number("after").value_or(0),
                 .limit = kListedJobsMax + 1,
                 .kind = is_dead ? DIST_AGENT_DEAD_LETTERS : DIST_AGENT_QUEUE});
  if (jobs.empty()) return "There are no such jobs.\nNext: list_streams shows the queues.";
  const bool has_more = jobs.size() > kListedJobsMax;
  if (has_more) jobs.pop_back();
  std::string text;
  for (const JobInfo& job : jobs)
    text += describe_job(job) + quote_last_error(me, job, kListedErrorBytesMax);
  if (has_more) {
    return cat(text, "Left out: later jobs.\nNext: list_jobs ", is_dead ? "dead=true " : "",
               "after=", jobs.back().position);
  }
  return cat(text, "Next: ",
             is_dead && !me.terms.is_read_only ? "resubmit_dead_jobs or delete_dead_job."
                                               : "job_result, for one of them.");
}

std::string cancel_job(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  if (!me.agent.cancel(given.text("queue"), given_job_id(given), me.terms.timeout))
    throw Refusal{gone_text(given)};
  return "Cancelled. Its submitter gets a failure.\nNext: list_streams shows what is left.";
}

std::string resubmit_dead_jobs(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string queue = given.text("queue");
  if (given.has("id") && !me.queue(queue).resubmit(given_job_id(given))) throw no_dead_job(given);
  const std::uint64_t count =
      given.has("id") ? 1 : me.agent.resubmit(queue, DIST_AGENT_QUEUE, me.terms.timeout);
  return cat("Submitted ", plural(count, "job"),
             " again. No submitter is sent a second result.\nNext: list_jobs or job_result shows "
             "how they fare.");
}

std::string delete_dead_job(Desk& desk, const Arguments& given, Wait&) {
  if (!desk.member.queue(given.text("queue")).delete_dead_letter(given_job_id(given)))
    throw no_dead_job(given);
  return "Deleted.\nNext: list_jobs dead=true shows the others.";
}

std::string configure_queue(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string queue = given.text("queue");
  const auto time = [&](const char* name) {
    return given.has(name) ? std::optional(delay_in(given, name)) : std::nullopt;
  };
  QueueChanges changes{.backoff = time("backoff_seconds"),
                       .backoff_max = time("backoff_max_seconds"),
                       .keep_results = time("keep_results_seconds")};
  if (given.has("paused")) changes.is_paused = given.flag("paused");
  if (const auto rate = given.number("rate_per_minute"))
    changes.rate = static_cast<double>(*rate) / 60;
  if (changes.backoff == Duration{} || changes.backoff_max == Duration{} || changes.rate > 1e6) {
    throw Refusal{
        "A backoff is at least 1 second, and a rate at most 60,000,000.\nNext: configure_queue "
        "with such values."};
  }
  const bool is_new = !me.describe(DIST_AGENT_QUEUE, queue);
  if (!changes.empty()) me.queue(queue).configure(changes);
  const auto after = me.describe(DIST_AGENT_QUEUE, queue);
  if (!after) throw Refusal{kNoQueue};
  return cat(is_new ? "This queue is new. list_streams shows the others.\n" : "", "Queue ",
             in_quotes(queue), ": ", cli::queue_settings_text(after->queue), ".\nNext: ",
             after->queue.is_paused ? "configure_queue paused=false lets its jobs start again."
                                    : "list_jobs shows its jobs.");
}

std::string remove_queue(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string queue = given.text("queue");
  const auto found = me.describe(DIST_AGENT_QUEUE, queue);
  if (!found) throw Refusal{kNoQueue};
  if (found->first <= found->last) {
    throw Refusal{
        "Nothing was removed: the queue still has jobs.\nNext: cancel_job for each, or let them "
        "finish."};
  }
  me.agent.remove(DIST_AGENT_QUEUE, queue, me.terms.timeout);
  return "Removed.\nNext: list_streams shows the others.";
}

}  // namespace ringroad::mcp
