// queue work, inspect, cancel, resubmit: what happens to single jobs.
#include <sysexits.h>

#include <sstream>

#include "dataplane/system/text.h"
#include "tools/ringroad/agents/job_id.h"
#include "tools/ringroad/agents/job_process.h"
#include "tools/ringroad/agents/streams.h"
#include "tools/ringroad/commands/agents.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

std::uint64_t typed_job_id(const Given& given) {
  if (const std::uint64_t id = job_id_in(given.text("ID"))) return id;
  throw WrongValue{
      cat("ID: \"", printable(given.text("ID")), "\" is not a number that queue submit has told")};
}

absl::Status job_is_gone(const std::string& queue, std::uint64_t id) {
  return absl::NotFoundError(
      cat("job ", id, " of queue ", printable(queue),
          ": it has ended, or there never was one; next: ringroad queue list"));
}

// Returns a word for what it has done.
const char* answer_job(const Message& job, const HandlerExit& exit, const std::string& why,
                       Duration retry_after) try {
  if (job.revoked()) return "revoked";
  switch (exit.code) {
    case EX_OK:
      job.finish(exit.output);
      return "done";
    case EX_DATAERR:
      job.reject(why);
      return "rejected";
    case EX_TEMPFAIL:
      job.retry(retry_after, why);
      return "failed";
    default:
      job.fail(why);
      return "failed";
  }
} catch (const Error& error) {
  if (error.code() != DIST_AGENT_NO_RECEIVER) throw;
  return "revoked";
}

absl::StatusOr<ExitCode> work_on_jobs(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const Duration retry_after = duration_of(given.seconds("--retry-after", 0, 86'400, 60));
  Until until(given);
  const AgentPlan plan{.name = typed_name(given, "--name"), .is_tool = false, .is_endless = true};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    ringroad::Source source = agent.take(name, 1, timeout_of(session));
    session.tell(cat("works on queue ", printable(name), "; ctrl-C ends it after the running job"));
    while (const auto job = until.next(session, source)) {
      const auto exit = run_handler(given.text("COMMAND"), *job, agent.data_bytes_max());
      if (!exit.ok()) return exit.status();
      std::string why = cat("exit code ", exit->code);
      std::istringstream errors(exit->errors);
      for (std::string line; std::getline(errors, line);) {
        if (!line.empty()) session.tell(why = printable(line));
      }
      if (++until.count == until.count_max) source.close();
      const char* const outcome = answer_job(*job, *exit, why, retry_after);
      const nlohmann::json line = {{"schema_version", 1},
                                   {"id", job->id()},
                                   {"attempt", job->attempt()},
                                   {"outcome", outcome}};
      const std::string what = job->kind() == DIST_AGENT_CALL
                                   ? "call"
                                   : cat("job ", job->id(), ", attempt ", job->attempt());
      session.out.write(session.is_json() ? line.dump() + "\n" : cat(what, ": ", outcome, "\n"));
    }
    return until.exit_code();
  });
}

absl::StatusOr<ExitCode> inspect_job(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const std::uint64_t id = typed_job_id(given);
  return run_agent(session, {.is_lazy = true}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    const auto job = agent.inspect(name, id, timeout_of(session));
    if (!job) return job_is_gone(name, id);
    const double due_in = std::chrono::duration<double>(job->due_in).count();
    const std::string error = printable(job->last_error);
    return session.print(
        {{"schema_version", 1},
         {"name", name},
         {"id", id},
         {"state", job->state_name},
         {"attempts", job->attempts},
         {"due_in_seconds", due_in},
         {"sender", job->sender},
         {"size", job->size},
         {"last_error", error.empty() ? nlohmann::json() : nlohmann::json(error)}},
        cat("job ", id, " is ", job->state_name, due_in > 0 ? " for " + age_text(due_in) : "",
            "\n  sender      ", printable(job->sender), "\n  size        ",
            bytes_text(static_cast<double>(job->size)), "\n  attempts    ", job->attempts,
            error.empty() ? "" : "\n  last error  ", error, "\n"));
  });
}

absl::StatusOr<ExitCode> cancel_job(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const std::uint64_t id = typed_job_id(given);
  return run_agent(session, {.name = typed_name(given, "--name")},
                   [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
                     if (!agent.cancel(name, id, timeout_of(session))) return job_is_gone(name, id);
                     return session.print(
                         {{"schema_version", 1}, {"name", name}, {"id", id}},
                         cat("cancelled job ", id, " of queue ", printable(name), "\n"));
                   });
}

absl::StatusOr<ExitCode> resubmit_jobs(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const auto kind = given.has("--inbox") ? DIST_AGENT_INBOX : DIST_AGENT_QUEUE;
  return run_agent(session, {}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    if (!find_stream(session, agent, DIST_AGENT_DEAD_LETTERS, name) &&
        !find_stream(session, agent, kind, name)) {
      return absl::NotFoundError(
          cat(printable(name), ": no such queue or inbox; next: ringroad queue list"));
    }
    try {
      const std::uint64_t count = agent.resubmit(name, kind, timeout_of(session));
      return session.print(
          {{"schema_version", 1}, {"name", name}, {"count", count}},
          cat("submitted ", plural(count, "dead letter"), " of ", printable(name), " again\n"));
    } catch (const Error& error) {
      return with_count(status_of(error), error.written().count, "job", "submitted");
    }
  });
}

}  // namespace

std::vector<Command> job_commands() {
  const Argument queue{"QUEUE", "the queue's name"}, id{"ID", "the job id from queue submit"};
  return {
      {.path = "queue work",
       .summary = "Runs a shell command for each job, one at a time.",
       .details =
           "The command reads the job from its input, and its output is the result. Exit code 0 "
           "completes the job, 65 fails it permanently, and 75 retries it after --retry-after. "
           "Other codes retry it after a backoff. The last line on stderr is the error message. "
           "The command gets SIGTERM if the job is cancelled or reassigned to another worker. Its "
           "environment has RINGROAD_JOB_ID, RINGROAD_JOB_ATTEMPT and RINGROAD_JOB_LAST_ERROR.",
       .arguments = {queue, {"COMMAND", "the command, run with sh -c"}},
       .options = joined(
           {until_options(),
            {{"--retry-after", "the retry delay after exit code 75 (default: 1m)", "SECONDS"},
             name_option()}}),
       .examples = {{"ringroad queue work digest sha256sum", "each result is a checksum"},
                    {"ringroad queue work parse 'jq .name || exit 65'",
                     "do not retry invalid input"}},
       .run = work_on_jobs},
      {.path = "queue inspect",
       .summary = "Shows a job's state, its attempts, and its last error.",
       .details = "A job is waiting, delayed, reserved in a worker's window, running, or dead. The "
                  "cluster keeps no record of finished or cancelled jobs.",
       .arguments = {queue, id},
       .examples = {{"ringroad queue inspect resize 4815162342108001", "one job"}},
       .run = inspect_job},
      {.path = "queue cancel",
       .summary = "Cancels a job, even if it is running.",
       .details = "A submitter that is waiting for the result gets a failure. The job's handler is "
                  "notified within about a second.",
       .arguments = {queue, id},
       .options = {name_option()},
       .examples = {{"ringroad queue cancel resize 4815162342108001", "one job"}},
       .run = cancel_job},
      {.path = "queue resubmit",
       .summary = "Moves all dead letters back into their queue.",
       .details = "The jobs keep their ids, their attempt counts are reset, and they return no "
                  "results. If the command is interrupted, run it again.",
       .arguments = {queue},
       .options = {{"--inbox", "use the inbox of the agent named QUEUE"}},
       .examples = {{"ringroad queue resubmit resize", "after the cause is fixed"}},
       .run = resubmit_jobs},
  };
}

}  // namespace ringroad::cli
