// queue work, jobs, inspect, result, cancel, resubmit, delete-dead: what happens to single jobs.
#include <sysexits.h>

#include <sstream>

#include "dataplane/client/ringroad_jobs.hpp"
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/job_id.h"
#include "tools/ringroad/agents/job_process.h"
#include "tools/ringroad/agents/job_results.h"
#include "tools/ringroad/agents/streams.h"
#include "tools/ringroad/commands/agents.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

std::uint64_t typed_job_id(const Given& given) {
  if (const std::uint64_t id = job_id_in(given.text("ID"))) return id;
  throw WrongValue{
      cat("ID: \"", printable(given.text("ID")), "\" is not a number that queue submit has told")};
}

absl::Status job_is_gone(const std::string& queue, std::uint64_t id) {
  return absl::NotFoundError(
      cat("job ", id, " of queue ", printable(queue),
          ": it has ended, or there never was one; next: ringroad queue result ",
          shell_word(printable(queue)), " ", id));
}

absl::Status no_dead_letter(const std::string& queue, std::uint64_t id) {
  return absl::NotFoundError(cat("queue ", printable(queue), " has no dead letter ", id,
                                 "; next: ringroad queue jobs ", shell_word(printable(queue)),
                                 " --dead"));
}

// ---- work --------------------------------------------------------------------------------------

struct Delays {
  Duration retry;
  std::optional<Duration> postpone;  // none: exit code 69 is an ordinary failure
};

// Returns a word for what it has done.
const char* answer_job(const Message& job, const HandlerExit& exit, const std::string& why,
                       const Delays& delays) try {
  if (job.revoked()) return "revoked";
  if (exit.was_stopped) {
    job.retry({}, "its worker was stopped");
    return "stopped";
  }
  if (exit.code == EX_UNAVAILABLE && delays.postpone && job.kind() == DIST_AGENT_JOB) {
    job.postpone(*delays.postpone, why);
    return "postponed";
  }
  switch (exit.code) {
    case EX_OK:
      job.finish(exit.output);
      return "done";
    case EX_DATAERR:
      job.reject(why);
      return "rejected";
    case EX_TEMPFAIL:
      job.retry(delays.retry, why);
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
  Delays delays{duration_of(given.seconds("--retry-after", 0, 86'400, 60)), {}};
  if (given.has("--postpone"))
    delays.postpone = duration_of(given.seconds("--postpone", 0, 86'400, 0));
  const double grace_seconds = given.seconds("--grace", 0, 7 * 86'400, 30);
  Until until(given);
  const AgentPlan plan{.name = typed_name(given, "--name"), .is_tool = false, .is_endless = true};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    ringroad::Source source = agent.take(name, 1, timeout_of(session));
    session.tell(cat("works on queue ", printable(name), "; ctrl-C ends it after the running job"));
    Deadline grace_end = kForever;
    const auto is_grace_over = [&] {
      if (grace_end == kForever && session.interrupts.stop_signal() != 0) {
        source.close();
        grace_end = deadline_in(grace_seconds);
        session.tell(cat("stopping; the running job has ", grace_seconds, " s to finish"));
      }
      return Clock::now() >= grace_end;
    };
    while (const auto job = until.next(session, source)) {
      const auto exit = run_handler(given.text("COMMAND"), *job, agent.data_bytes_max(),
                                    [&] { return job->revoked() || is_grace_over(); });
      if (!exit.ok()) return exit.status();
      std::string why = cat("exit code ", exit->code);
      std::istringstream errors(exit->errors);
      for (std::string line; std::getline(errors, line);) {
        if (!line.empty()) session.tell(why = printable(line));
      }
      if (++until.count == until.count_max) source.close();
      const char* const outcome = answer_job(*job, *exit, why, delays);
      const json line = {{"schema_version", 1},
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

// ---- jobs, inspect, result ---------------------------------------------------------------------

json job_json(const JobInfo& job) {
  return {{"id", job.id},
          {"state", job.state_name},
          {"attempts", job.attempts},
          {"due_in_seconds", seconds_of(job.due_in)},
          {"sender", job.sender},
          {"size", job.size},
          {"last_error", job.last_error.empty() ? json() : json(printable(job.last_error))}};
}

json fetch_jobs(Session& session, const Agent& agent, const std::string& name, JobPage page) {
  const std::uint32_t limit = page.limit++;  // one more shows whether there is a next page
  std::vector<JobInfo> found = Queue(agent, name, timeout_of(session)).jobs(page);
  // The library lists no dead letters for a mistyped name.
  if (found.empty() && !find_stream(session, agent, DIST_AGENT_QUEUE, name) &&
      !find_stream(session, agent, page.kind, name)) {
    throw Error(DIST_AGENT_NOT_FOUND,
                cat(printable(name), ": no such queue; next: ringroad queue list"));
  }
  const bool has_more = found.size() > limit;
  if (has_more) found.pop_back();
  json jobs = json::array();
  for (const JobInfo& job : found) {
    jobs.push_back(job_json(job));
    jobs.back().update(
        {{"position", job.position}, {"time_ns", job.time.time_since_epoch().count()}});
  }
  return {{"schema_version", 1},
          {"name", name},
          {"jobs", jobs},
          {"next_after", has_more ? json(found.back().position) : json()}};
}

std::string draw_jobs(const json& answer, const Look& look, bool is_dead) {
  const auto due_in = [](const json& job) -> Cell {
    const auto seconds = number_of(job, "due_in_seconds");
    return seconds > 0 ? age_text(seconds) : "-";
  };
  const Table table =
      table_of(list_of(answer, "jobs"), {{{"ID"}, field("id", id_text)},
                                         {{"STATE"}, field("state")},
                                         {{"ATTEMPTS", true}, field("attempts", figure_text)},
                                         {{"DUE-IN", true}, due_in},
                                         {{"SIZE", true}, field("size", bytes_text)},
                                         {{"POSITION", true, 0, true}, field("position", id_text)},
                                         {{"SENDER", false, 0, true}, field("sender")},
                                         {{"LAST-ERROR", false, 12}, field("last_error")}});
  if (table.is_empty()) return is_dead ? "no dead letters\n" : "no jobs\n";
  const std::uint64_t after = count_of(answer, "next_after");
  if (after == 0) return table.text(look);
  return cat(table.text(look), "next: ringroad queue jobs ", shell_word(text_of(answer, "name")),
             is_dead ? " --dead" : "", " --after ", after, "\n");
}

absl::StatusOr<ExitCode> list_jobs(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const bool is_dead = given.has("--dead");
  const JobPage page{.after = given.whole("--after", 0, 1ULL << 53, 0),
                     .limit = static_cast<std::uint32_t>(given.whole("--limit", 1, 10'000, 100)),
                     .kind = is_dead ? DIST_AGENT_DEAD_LETTERS : DIST_AGENT_QUEUE};
  return show_as_agent(
      session, [&](const Agent& agent) { return fetch_jobs(session, agent, name, page); },
      [&](const json& answer, const Look& look) { return draw_jobs(answer, look, is_dead); });
}

absl::StatusOr<ExitCode> inspect_job(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const std::uint64_t id = typed_job_id(given);
  return run_agent(session, {.is_lazy = true}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    const auto job = agent.inspect(name, id, timeout_of(session));
    if (!job) return job_is_gone(name, id);
    const double due_in = seconds_of(job->due_in);
    const std::string error = printable(job->last_error);
    json answer = job_json(*job);
    answer.update({{"schema_version", 1}, {"name", name}});
    return session.print(
        answer,
        cat("job ", id, " is ", job->state_name, due_in > 0 ? " for " + age_text(due_in) : "",
            "\n  sender      ", printable(job->sender), "\n  size        ",
            bytes_text(static_cast<double>(job->size)), "\n  attempts    ", job->attempts,
            error.empty() ? "" : "\n  last error  ", error, "\n"));
  });
}

absl::StatusOr<ExitCode> show_result(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const std::uint64_t id = typed_job_id(given);
  const bool waits = given.has("--wait");
  if (!waits && given.has("--for")) throw WrongValue{"--for says how long --wait waits; add that"};
  const Until until(given);
  const EntryPrinter printer(session, given);
  const AgentPlan plan{.is_tool = !waits, .ends_with_reader = waits, .is_lazy = true};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    const auto result =
        Queue(agent, name).result(id, waits ? time_until(until.deadline) : Duration::zero());
    if (!result) {
      return absl::DeadlineExceededError(cat(dist_agent_last_error(), "; next: ringroad queue ",
                                             waits ? "inspect " : "result --wait ",
                                             shell_word(printable(name)), " ", id));
    }
    return print_result(session, printer, *result, cat("job ", id)) ? ExitCode::kOk
                                                                    : ExitCode::kFailed;
  });
}

// ---- cancel, resubmit, delete-dead -------------------------------------------------------------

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

absl::StatusOr<ExitCode> resubmit_job(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const std::uint64_t id = typed_job_id(given);
  if (given.has("--inbox")) throw WrongValue{"--inbox resubmits all dead letters; leave out ID"};
  return run_agent(session, {}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    if (!Queue(agent, name, timeout_of(session)).resubmit(id)) return no_dead_letter(name, id);
    return session.print({{"schema_version", 1}, {"name", name}, {"id", id}, {"count", 1}},
                         cat("submitted dead letter ", id, " of ", printable(name), " again\n"));
  });
}

absl::StatusOr<ExitCode> resubmit_jobs(Session& session, const Given& given) {
  if (given.has("ID")) return resubmit_job(session, given);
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

absl::StatusOr<ExitCode> delete_dead_letter(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const std::uint64_t id = typed_job_id(given);
  return run_agent(session, {}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    if (!Queue(agent, name, timeout_of(session)).delete_dead_letter(id))
      return no_dead_letter(name, id);
    return session.print({{"schema_version", 1}, {"name", name}, {"id", id}},
                         cat("deleted dead letter ", id, " of ", printable(name), "\n"));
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
           "The command gets SIGTERM if the job is cancelled or times out, if its caller leaves, "
           "or when --grace is over. SIGKILL follows 10 seconds later. Its environment has "
           "RINGROAD_JOB_ID, RINGROAD_JOB_ATTEMPT and RINGROAD_JOB_LAST_ERROR.",
       .arguments = {queue, {"COMMAND", "the command, run with sh -c"}},
       .options = joined(
           {until_options(),
            {{"--retry-after", "the retry delay after exit code 75 (default: 1m)", "SECONDS"},
             {"--postpone", "let exit code 69 delay the job by this time, without using an attempt",
              "SECONDS"},
             {"--grace",
              "how long a running job may continue after ctrl-C or SIGTERM (default: 30)",
              "SECONDS"},
             name_option()}}),
       .examples = {{"ringroad queue work digest sha256sum", "each result is a checksum"},
                    {"ringroad queue work parse 'jq .name || exit 65'",
                     "do not retry invalid input"},
                    {"ringroad queue work ask './ask || exit 69' --postpone 30",
                     "wait for a service that is down"}},
       .run = work_on_jobs},
      {.path = "queue jobs",
       .summary = "Lists a queue's jobs or dead letters, oldest first.",
       .details =
           "Shows one page. If there are more jobs, the last line has the command for the next "
           "page. In JSON, next_after is the value for --after, or null on the last page.",
       .arguments = {queue},
       .options = {{"--dead", "list the dead letters instead"},
                   {"--limit", "jobs per page (default: 100)", "N"},
                   {"--after", "start after this position", "POSITION"}},
       .examples = {{"ringroad queue jobs resize", "unfinished jobs, with their states"},
                    {"ringroad queue jobs resize --dead -o wide",
                     "failed jobs, with their errors"}},
       .run = list_jobs,
       .is_view = true},
      {.path = "queue inspect",
       .summary = "Shows a job's state, its attempts, and its last error.",
       .details = "A job is waiting, delayed, reserved in a worker's window, running, or dead. For "
                  "a finished or cancelled job, the command exits with 3; use queue result.",
       .arguments = {queue, id},
       .examples = {{"ringroad queue inspect resize 4815162342108001", "one job"}},
       .run = inspect_job},
      {.path = "queue result",
       .summary = "Prints the result of a job that has ended.",
       .details = "Exits with 1 if the job is dead or was cancelled, and with 6 if it has not "
                  "ended. Exits with 3 if the job is unknown: results are kept for an hour, or as "
                  "set by queue declare --keep-results. With -j, state is done, dead or cancelled.",
       .arguments = {queue, id},
       .options = joined({{{"--wait", "wait until the job has ended"},
                           {"--for", "with --wait: exit with 6 after this time", "SECONDS"}},
                          output_options()}),
       .examples = {{"ringroad queue result resize 4815162342108001 --wait", "from any node"}},
       .run = show_result},
      {.path = "queue cancel",
       .summary = "Cancels a job, even if it is running.",
       .details = "A submitter that is waiting for the result gets a failure. The job's handler is "
                  "notified within about a second.",
       .arguments = {queue, id},
       .options = {name_option()},
       .examples = {{"ringroad queue cancel resize 4815162342108001", "one job"}},
       .run = cancel_job},
      {.path = "queue resubmit",
       .summary = "Moves one or all dead letters back into their queue.",
       .details =
           "The jobs keep their ids, and their attempt counts are reset. Their submitters get no "
           "second result, but queue result shows it. If the command is interrupted, run it again.",
       .arguments = {queue,
                     {"ID", "one dead letter (default: all)", Source::kNothing, Count::kMaybe}},
       .options = {{"--inbox", "use the inbox of the agent named QUEUE"}},
       .examples = {{"ringroad queue resubmit resize", "after the cause is fixed"},
                    {"ringroad queue resubmit resize 4815162342108001", "only that job"}},
       .run = resubmit_jobs},
      {.path = "queue delete-dead",
       .summary = "Deletes one dead letter.",
       .details = "queue jobs --dead lists their ids. queue remove --dead deletes all of them.",
       .arguments = {queue, id},
       .examples = {{"ringroad queue delete-dead resize 4815162342108001", "permanently"}},
       .run = delete_dead_letter},
  };
}

}  // namespace ringroad::cli
