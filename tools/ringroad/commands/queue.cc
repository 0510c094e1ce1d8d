// queue list, submit, take, dead, declare, pause, resume, remove: jobs that are kept until they are
// acknowledged. An agent's inbox is a queue too, which --inbox chooses.
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

#include "dataplane/system/text.h"
#include "tools/ringroad/agents/job_results.h"
#include "tools/ringroad/agents/queue_settings.h"
#include "tools/ringroad/agents/streams.h"
#include "tools/ringroad/commands/agents.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

dist_agent_stream_t queue_kind_of(const Given& given) {
  return given.has("--inbox") ? DIST_AGENT_INBOX : DIST_AGENT_QUEUE;
}

std::string queue_text(const Given& given) {
  return cat(given.has("--inbox") ? "the inbox of " : "queue ", printable(given.text("QUEUE")));
}

// ---- list --------------------------------------------------------------------------------------

json fetch_queues(const Session& session, const Agent& agent, dist_agent_stream_t kind) {
  const Duration timeout = timeout_of(session);
  std::map<std::string, std::uint64_t> dead, takers;
  for (const StreamInfo& letters : agent.streams(DIST_AGENT_DEAD_LETTERS, timeout)) {
    dead[letters.name] = dead_letter_count(letters);
  }
  for (const AgentInfo& other : agent.agents(timeout)) {
    if (kind == DIST_AGENT_INBOX) {
      takers[other.name] = 1;
    } else {
      for (const std::string& service : other.services) ++takers[service];
    }
  }
  json queues = json::array();
  for (const StreamInfo& queue : agent.streams(kind, timeout)) {
    queues.push_back(stream_json(queue, kind));
    queues.back().update({{"waiting", queue.waiting},
                          {"due", queue.waiting - std::min(queue.delayed, queue.waiting)},
                          {"delayed", queue.delayed},
                          {"in_work", queue.in_work},
                          {"dead", dead[queue.name]},
                          {"agents", takers[queue.name]}});
  }
  return {{"schema_version", 1}, {"queues", queues}};
}

std::string draw_queues(const json& answer, const Look& look, bool is_inbox) {
  const auto agents = [](const json& queue) {
    const bool is_left = count_of(queue, "agents") == 0 && count_of(queue, "due") != 0;
    return Cell{figure_text(queue, "agents"), is_left ? Tone::kWarning : Tone::kPlain};
  };
  const auto rate = [](const json& queue) -> Cell {
    if (flag_of(queue, "paused")) return {"paused", Tone::kWarning};
    const auto limit = number_of(queue, "rate_per_second");
    return limit ? rate_limit_text(*limit) : "-";
  };
  const Table table =
      table_of(list_of(answer, "queues"),
               {{{is_inbox ? "INBOX" : "QUEUE", false, 12}, field("name")},
                {{"WAITING", true}, field("due", figure_text)},
                {{"DELAYED", true}, field("delayed", figure_text)},
                {{"IN-WORK", true}, field("in_work", figure_text)},
                {{"DEAD", true}, field("dead", figure_text)},
                {{"AGENTS", true}, agents},
                {{"OLDEST", true}, field("oldest_age_seconds", age_text)},
                {{"SIZE", true}, field("bytes", bytes_text)},
                {{"RATE", true, 0, is_inbox}, rate},
                {{"LIMIT", true, 0, true}, field("bytes_max", bytes_text)},
                {{"FULL", false, 0, true}, field("when_full")},
                {{"COPIES", true, 0, true}, field("copies", figure_text)},
                {{"ATTEMPTS", true, 0, true}, field("attempts_max", figure_text)},
                {{"PATIENCE", true, 0, true}, field("patience_seconds", age_text)},
                {{"RESULTS", true, 0, true}, field("keep_results_seconds", age_text)}});
  if (!table.is_empty()) return table.text(look);
  return cat("there is no ", is_inbox ? "inbox" : "queue",
             "; next: ringroad queue submit --help\n");
}

absl::StatusOr<ExitCode> list_queues(Session& session, const Given& given) {
  return show_as_agent(
      session,
      [&](const Agent& agent) { return fetch_queues(session, agent, queue_kind_of(given)); },
      [&](const json& answer, const Look& look) {
        return draw_queues(answer, look, given.has("--inbox"));
      });
}

// ---- submit ------------------------------------------------------------------------------------

Written send_all(const Session& session, const Agent& agent, const std::string& to,
                 const std::vector<std::string>& jobs) {
  Written written{};
  try {
    for (; written.count < jobs.size(); ++written.count) {
      agent.send(to, jobs[written.count], timeout_of(session));
    }
  } catch (const Error& error) {
    throw Error(error.code(), error.what(), written);
  }
  return written;
}

// The ids go to stderr, since scripts read the line on stdout.
absl::StatusOr<ExitCode> print_submitted(Session& session, const Given& given, Written total) {
  json answer = {{"schema_version", 1}, {"name", given.text("QUEUE")}, {"count", total.count}};
  if (total.first != 0) answer["first_id"] = total.first;
  if (total.first != 0 && !session.is_json()) {
    session.tell(total.count == 0 ? cat("job ", total.first, " has that key already")
                 : total.count == 1
                     ? cat("id ", total.first)
                     : cat("ids ", total.first, " to ", total.first + total.count - 1));
  }
  return session.print(
      answer, cat("submitted ", plural(total.count, "job"), " to ", queue_text(given), "\n"));
}

absl::StatusOr<ExitCode> submit_jobs(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const bool waits = given.has("--wait"), is_inbox = given.has("--inbox");
  if (waits && is_inbox) throw WrongValue{"--wait: an inbox gives no results; use agent call"};
  if (!waits && given.has("--for")) throw WrongValue{"--for says how long --wait waits; add that"};
  const WriteOptions options = write_options_of(session, given);
  if (is_inbox && (options.key || given.has("--delay")))
    throw WrongValue{"--inbox takes no delay and no idempotency key"};
  const Until until(given);
  EntryReader reader(session, given);
  const AgentPlan plan{.name = typed_name(given, "--name"),
                       .is_tool = !waits && !reader.reads_lines(),
                       .ends_with_reader = waits};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    reader.tell_terminal();
    if (waits) return submit_and_wait(session, given, agent, reader, until.deadline);
    Written total{};
    if (options.key) {
      const auto job = only_entry(agent, reader, "--idempotency-key", "job");
      if (!job.ok()) return job.status();
      total = agent.submit_with(name, *job, options);
    }
    while (!reader.is_at_end()) {
      const auto status = write_batch(agent, reader, total, [&](const auto& jobs) {
        return is_inbox ? send_all(session, agent, name, jobs)
                        : agent.submit_all_with(name, jobs, options);
      });
      if (!status.ok()) return with_count(status, total.count, "job", "submitted");
    }
    return print_submitted(session, given, total);
  });
}

// ---- take --------------------------------------------------------------------------------------

// Extends the job at each interval, until the thread is destroyed.
std::jthread keep_extending(const Message& job, Duration interval) {
  return std::jthread([&job, interval](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any pause;
    while (!pause.wait_for(lock, stop, interval, [&] { return stop.stop_requested(); })) {
      try {
        job.extend();
      } catch (const Error&) {
        return;  // the job comes again after its patience
      }
    }
  });
}

absl::StatusOr<ExitCode> take_jobs(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const bool is_inbox = given.has("--inbox");
  if (is_inbox && given.has("--name")) {
    throw WrongValue{"--name: with --inbox the agent has the inbox's name; leave it out"};
  }
  const EntryPrinter printer(session, given);
  Until until(given);
  const auto window = static_cast<std::uint32_t>(given.whole("--window", 1, 1'024, 1));
  const Duration interval = duration_of(given.seconds("--extend", 0.01, 86'400, 0));
  const AgentPlan plan{.name = is_inbox ? name : typed_name(given, "--name"),
                       .is_tool = false,
                       .ends_with_reader = true,
                       .is_endless = true};
  return run_agent(session, plan, [&](const Agent& agent) {
    // It outlives the source, so that a job which is given back goes to another agent.
    std::optional<Message> job;
    ringroad::Source source =
        is_inbox ? agent.inbox(window) : agent.take(name, window, timeout_of(session));
    session.tell(cat("takes jobs from ", queue_text(given), "; ctrl-C ends it"));
    while ((job = until.next(session, source))) {
      if (job->kind() == DIST_AGENT_CALL) {
        job->fail("ringroad queue take serves this name, and answers no calls");
        continue;
      }
      {
        const auto extending =
            given.has("--extend") ? keep_extending(*job, interval) : std::jthread();
        if (!printer.hand_over(*job, until.deadline)) {
          source.close();
          job->retry({}, "its line was not read");
          break;
        }
      }
      // The acknowledgement would bring one more job, and that would lose an attempt.
      if (++until.count == until.count_max) source.close();
      job->finish();
    }
    return until.exit_code();
  });
}

// ---- dead, declare, pause, remove --------------------------------------------------------------

absl::StatusOr<ExitCode> print_dead_letters(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const bool follows = given.has("--follow");
  const EntryPrinter printer(session, given);
  Until until(given);
  const FollowOptions options{
      .since = Since::beginning(), .kind = DIST_AGENT_DEAD_LETTERS, .timeout = timeout_of(session)};
  const AgentPlan plan{.is_tool = !follows, .ends_with_reader = true, .is_endless = follows};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    const auto kept = follows ? std::nullopt : find_stream(session, agent, options.kind, name);
    if (follows || kept) return print_events(session, agent, name, options, printer, until, kept);
    if (find_stream(session, agent, DIST_AGENT_QUEUE, name) ||
        find_stream(session, agent, DIST_AGENT_INBOX, name)) {
      return ExitCode::kOk;
    }
    return absl::NotFoundError(
        cat(printable(name), ": no such queue or inbox; next: ringroad queue list"));
  });
}

absl::StatusOr<ExitCode> declare_queue(Session& session, const Given& given) {
  return declare_stream(session, given, queue_kind_of(given), typed_name(given, "QUEUE"));
}

absl::StatusOr<ExitCode> set_paused(Session& session, const Given& given, bool is_paused) {
  const std::string& name = typed_name(given, "QUEUE");
  return run_agent(session, {}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    // The library would create a queue with a mistyped name, and the intended one would run on.
    if (!find_stream(session, agent, DIST_AGENT_QUEUE, name)) {
      return absl::NotFoundError(
          cat(printable(name), ": no such queue; next: ringroad queue list"));
    }
    Queue(agent, name, timeout_of(session)).configure({.is_paused = is_paused});
    return session.print({{"schema_version", 1}, {"name", name}, {"paused", is_paused}},
                         cat(is_paused ? "paused " : "resumed ", queue_text(given), "\n"));
  });
}

absl::StatusOr<ExitCode> remove_queue(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "QUEUE");
  const bool is_dead = given.has("--dead");
  return run_agent(session, {}, [&](const Agent& agent) {
    agent.remove(is_dead ? DIST_AGENT_DEAD_LETTERS : queue_kind_of(given), name,
                 timeout_of(session));
    return session.print(
        {{"schema_version", 1}, {"name", name}},
        cat("removed ", is_dead ? "the dead letters of " : "", queue_text(given), "\n"));
  });
}

}  // namespace

std::vector<Command> queue_commands() {
  const Argument queue{"QUEUE", "the queue's name, which is also its workers' service name"};
  const Option inbox{"--inbox", "use the inbox of the agent named QUEUE"};
  return {
      {.path = "queue list",
       .summary = "Lists the queues, with their numbers of jobs and workers.",
       .details = "WAITING jobs are due, but not assigned to an agent. DELAYED jobs are not due "
                  "yet. IN-WORK jobs are assigned but not yet acknowledged. DEAD jobs have failed "
                  "their last attempt; queue dead prints them. RATE shows a rate limit or a pause. "
                  "In JSON, waiting is the sum of due and delayed.",
       .options = {{"--inbox", "list agent inboxes instead"}},
       .examples = {{"ringroad queue list", "all queues"},
                    {"ringroad queue list -o wide --watch", "with their limits, live"}},
       .run = list_queues,
       .is_view = true},
      {.path = "queue submit",
       .summary = "Submits jobs from arguments, files, or lines of standard input.",
       .details = "The jobs are durable on a majority when the command exits. The first job "
                  "creates the queue, which needs no workers yet. With --wait, results are printed "
                  "in job order. If a job then fails its last attempt, or its result was dropped "
                  "unread, the command reports it on stderr and exits with 1. If the idempotency "
                  "key is a duplicate, --wait prints the result of the first job with that key.",
       .arguments = {queue, text_argument("job")},
       .options = joined({input_options("job"),
                          key_options("job"),
                          {{"--delay", "delay the jobs by this time: 90, 10m, 24h", "SECONDS"},
                           {"--wait", "print each job's result, in the format set by --as"},
                           {"--for", "with --wait: exit with 6 after this time", "SECONDS"},
                           inbox}}),
       .examples = {{"ls *.png | ringroad queue submit resize", "a job for each line"},
                    {"ringroad queue submit digest --wait -f report.pdf",
                     "submit a file and print the result"},
                    {"ringroad queue submit --inbox bob 'call me'", "kept until bob is back"}},
       .run = submit_jobs},
      {.path = "queue take",
       .summary = "Receives jobs, prints one per line, and acknowledges them.",
       .details =
           "A job is acknowledged once its line is written and, for a pipe, read. Otherwise it is "
           "redelivered, for example if the command is killed or the job times out. With -j, a "
           "redelivered job has an attempt above 1. Results are empty, and calls to the queue's "
           "name fail. Exits with 6 if --for expires with no jobs, or fewer than --count.",
       .arguments = {queue},
       .options = joined(
           {until_options(),
            output_options(),
            {{"--window", "maximum jobs in flight; higher is faster (default: 1)", "N"},
             {"--extend", "restart a job's timeout at this interval while its line is unread",
              "SECONDS"},
             name_option(),
             inbox}}),
       .examples = {{"ringroad queue take resize | xargs -n 1 ./resize", "a command for each job"},
                    {"ringroad queue take digest -c 1 --raw > job.bin", "one job, byte for byte"},
                    {"ringroad queue take --inbox bob -j --for 2", "what was sent to bob"}},
       .run = take_jobs},
      {.path = "queue dead",
       .summary = "Prints the jobs that have failed their last attempt.",
       .details = "They are kept until you run queue delete-dead or queue remove --dead. With -j, "
                  "each includes its id and last error. queue resubmit retries them.",
       .arguments = {{"QUEUE", "the name of a queue, or of an agent with an inbox"}},
       .options = joined(
           {{{"--follow", "keep printing new dead letters"}}, until_options(), output_options()}),
       .examples = {{"ringroad queue dead resize", "one job per line"},
                    {"ringroad queue dead resize -j --follow", "as JSON, and wait for more"}},
       .run = print_dead_letters},
      {.path = "queue declare",
       .summary = "Creates a queue, or changes its limits and settings.",
       .details = "Omitted ones are unchanged. A queue never drops jobs: when it is full, "
                  "submitters either wait or fail immediately.",
       .arguments = {queue},
       .options =
           joined({{{"--size", "maximum size: 500K, 64M, 2G (default: 1 GiB)", "BYTES"},
                    {"--attempts", "attempts before a job becomes a dead letter (default: 5)", "N"},
                    {"--patience", "the job timeout; if none is set, a job may run for one hour",
                     "SECONDS"},
                    {"--when-full",
                     "wait or refuse (default: wait)",
                     "WHAT",
                     Source::kNothing,
                     {"wait", "refuse"}},
                    copies_option()},
                   queue_setting_options(),
                   {inbox}}),
       .examples = {{"ringroad queue declare resize --attempts 3 --patience 10m",
                     "three attempts, of ten minutes each"},
                    {"ringroad queue declare ask --rate 500/m --backoff 10",
                     "for a service with a rate limit"}},
       .run = declare_queue},
      {.path = "queue pause",
       .summary = "Stops a queue from starting jobs.",
       .details = "The queue still accepts jobs, and running jobs continue. It stays paused until "
                  "queue resume, even across restarts. Calls to its name are not affected.",
       .arguments = {queue},
       .examples = {{"ringroad queue pause ask", "while a service that its jobs need is down"}},
       .run = [](Session& session,
                 const Given& given) { return set_paused(session, given, true); }},
      {.path = "queue resume",
       .summary = "Lets a paused queue start jobs again.",
       .arguments = {queue},
       .examples = {{"ringroad queue resume ask", "after queue pause"}},
       .run = [](Session& session,
                 const Given& given) { return set_paused(session, given, false); }},
      {.path = "queue remove",
       .summary = "Removes a queue with its jobs, or its dead letters.",
       .details = "The jobs are deleted permanently. The next job recreates the queue with the "
                  "default limits.",
       .arguments = {queue},
       .options = {{"--dead", "remove only its dead letters"}, inbox},
       .examples = {{"ringroad queue remove resize", "the queue and its jobs"},
                    {"ringroad queue remove resize --dead", "only the jobs that have failed"}},
       .run = remove_queue},
  };
}

}  // namespace ringroad::cli
