#include "tools/mcp/job_tools.h"

#include <algorithm>

#include "dataplane/system/text.h"
#include "tools/ringroad/agents/job_id.h"

namespace ringroad::mcp {
namespace {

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
             ". It has ended, or never was there.\nNext: list_streams shows the queues.");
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
             retries = given.number("retry_seconds").has_value();
  if (is_final + passes + retries > 1) {
    throw Refusal{
        "Only one of retry_seconds, give_up and pass_on can hold.\nNext: finish_job with one of "
        "them."};
  }
  const auto ending = is_final               ? kFinal
                      : passes               ? kPassed
                      : retries              ? kRetry
                      : given.flag("failed") ? kFailed
                                             : kDone;
  const std::uint64_t id = job_id_in(given.text("id"));
  return with_waiting_calls(
      desk, desk.jobs.finish(id == 0 ? given.text("id") : job_name(id), given.text("text"), ending,
                             delay_in(given, "retry_seconds")));
}

std::string inspect_job(Desk& desk, const Arguments& given, Wait&) {
  Member& me = desk.member;
  const auto job = me.agent.inspect(given.text("queue"), given_job_id(given), me.terms.timeout);
  if (!job) return gone_text(given);
  const char* const next = me.terms.is_read_only ? "list_streams."
                           : job->state == DIST_AGENT_JOB_DEAD
                               ? "resubmit_dead_jobs, once the cause is fixed."
                               : "cancel_job, if it is not needed any more.";
  return cat("Job ", job_name(job->id), " from agent ", in_quotes(job->sender), " is ",
             job->state_name, job->due_in > Duration{} ? " for " + time_text(job->due_in) : "",
             ". Attempts so far: ", job->attempts, ".\n",
             job->last_error.empty()
                 ? ""
                 : me.quoter.quote("Why its last attempt failed", job->last_error, kShortBytesMax),
             "Next: ", next);
}

std::string cancel_job(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  if (!me.agent.cancel(given.text("queue"), given_job_id(given), me.terms.timeout))
    throw Refusal{gone_text(given)};
  return "Cancelled. Its submitter gets a failure.\nNext: list_streams shows what is left.";
}

std::string resubmit_dead_jobs(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::uint64_t count =
      me.agent.resubmit(given.text("queue"), DIST_AGENT_QUEUE, me.terms.timeout);
  return cat("Submitted ", plural(count, "job"),
             " again. Nobody gets their results.\nNext: list_streams shows how they fare.");
}

std::string remove_queue(Desk& desk, const Arguments& given, Wait&) {
  const Member& me = desk.member;
  const std::string queue = given.text("queue");
  const auto found = me.describe(DIST_AGENT_QUEUE, queue);
  if (!found) throw Refusal{"There is no queue of that name.\nNext: list_streams."};
  if (found->first <= found->last) {
    throw Refusal{
        "Nothing was removed: the queue still has jobs.\nNext: cancel_job for each, or let them "
        "finish."};
  }
  me.agent.remove(DIST_AGENT_QUEUE, queue, me.terms.timeout);
  return "Removed.\nNext: list_streams shows the others.";
}

}  // namespace ringroad::mcp
