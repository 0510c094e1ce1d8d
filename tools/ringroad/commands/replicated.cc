// service status, submit, snapshot, remove: replicated services.
#include <chrono>
#include <memory>

#include "dataplane/base/freed.h"
#include "dataplane/client/dist_service.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/streams.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/attachment.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::chrono::milliseconds kServiceTurn{50};  // between two looks at ctrl-C or the status

// ---- status ----

std::string snapshot_text(const json& snapshot) {
  if (!snapshot.is_object()) return "no snapshot yet";
  const std::chrono::duration<double> now = std::chrono::system_clock::now().time_since_epoch();
  const double age = std::max(now.count() - number_of(snapshot, "unix_seconds").value_or(0), 0.0);
  return cat("snapshot at position ", with_commas(count_of(snapshot, "position")), " (version ",
             count_of(snapshot, "version"), ", ", bytes_text(number_of(snapshot, "bytes")), ", ",
             age_text(age), " ago)");
}

std::vector<std::string> service_problems(const json& service) {
  std::vector<std::string> problems;
  if (list_of(service, "replicas").empty())
    problems.emplace_back("no replica runs; fix: start one");
  if (flag_of(service, "differs")) {
    problems.emplace_back(
        "replicas have different replies, events or snapshots, so the log is not cut; fix: make "
        "the service deterministic, and start again those that are stopped or wrong");
  }
  for (const json& replica : list_of(service, "replicas")) {
    const std::string problem = text_of(replica, "problem");
    if (!problem.empty())
      problems.push_back(cat(text_of(replica, "name"), " cannot publish: ", problem));
  }
  return problems;
}

std::string draw_replicated(const json& service, const Look& look) {
  const auto state = [](const json& replica) {
    const std::string word = text_of(replica, "state");
    return Cell{word, word == "running" || word == "saving" || word == "loading" ? Tone::kGood
                                                                                 : Tone::kBad};
  };
  const Table table =
      table_of(list_of(service, "replicas"), {{{"REPLICA", false, 12}, field("name")},
                                              {{"NODE", true}, field("node_id", id_text)},
                                              {{"STATE"}, state},
                                              {{"VERSION", true}, field("version", figure_text)},
                                              {{"POSITION", true}, field("position", figure_text)},
                                              {{"LAG", true}, field("lag_batches", figure_text)}});
  std::string text = wrapped(cat("service ", text_of(service, "name"), "   ",
                                 plural(count_of(service, "clients"), "client"), "   commit ",
                                 latency_text(number_of(service, "commit_seconds")), "   ",
                                 bytes_text(number_of(service, "bytes")), " stored"),
                             look.columns, "  ");
  text += cat("\n", wrapped(snapshot_text(child_of(service, "snapshot")), look.columns, "  "), "\n",
              table.is_empty() ? "" : table.text(look));
  for (const std::string& problem : service_problems(service))
    text += wrapped("! " + problem, look.columns, "  ") + "\n";
  return text;
}

std::string draw_all_replicated(const json& answer, const Look& look) {
  std::vector<std::string> parts;
  for (const json& service : list_of(answer, "services"))
    parts.push_back(draw_replicated(service, look));
  if (flag_of(answer, "more"))
    parts.emplace_back("there are more; next: ringroad service status NAME\n");
  return parts.empty() ? "there is no replicated service\n" : join(parts, "\n");
}

ExitCode judge_replicated(const json& answer) {
  const bool is_well = std::ranges::all_of(
      list_of(answer, "services"), [](const json& one) { return service_problems(one).empty(); });
  return is_well ? ExitCode::kOk : ExitCode::kUnhealthy;
}

absl::StatusOr<ExitCode> show_replicated(Session& session, const Given& given) {
  const json params =
      given.has("SERVICE") ? json{{"name", typed_name(given, "SERVICE")}} : json::object();
  return show(
      session,
      {.fetch = [params](Session& asker) { return ask_consensus(asker, "service.status", params); },
       .draw = draw_all_replicated,
       .judge = judge_replicated});
}

// ---- snapshot and remove ----

absl::StatusOr<ExitCode> snapshot_replicated(Session& session, const Given& given) {
  const json params{{"name", typed_name(given, "SERVICE")}};
  const auto wish = ask_consensus(session, "service.snapshot", params);
  if (!wish.ok()) return wish.status();
  // A large snapshot takes its time, so the timeout counts only while no replica works on one.
  for (Deadline deadline = Clock::now() + timeout_of(session);;) {
    const auto status = ask_consensus(session, "service.status", params);
    if (!status.ok()) return status.status();
    const json& service = list_of(*status, "services").at(0);
    const json& snapshot = child_of(service, "snapshot");
    if (count_of(snapshot, "log_position") > count_of(*wish, "log_position")) {
      return session.print(
          {{"schema_version", 1}, {"name", params["name"]}, {"snapshot", snapshot}},
          cat("stored a ", snapshot_text(snapshot), "\n"));
    }
    if (const auto problems = service_problems(service); !problems.empty())
      return absl::FailedPreconditionError(cat("no snapshot is stored yet: ", problems.front()));
    const auto is_saving = [](const json& replica) {
      return text_of(replica, "state") == "saving";
    };
    if (std::ranges::any_of(list_of(service, "replicas"), is_saving))
      deadline = Clock::now() + timeout_of(session);
    if (Clock::now() >= deadline) {
      return absl::DeadlineExceededError(
          "no snapshot is stored yet, and the request stays in the log; next: ringroad service "
          "status");
    }
    if (session.interrupts.wait(-1, 0, Clock::now() + kServiceTurn) == Interrupts::Wake::kStopped)
      return interrupted();
  }
}

absl::StatusOr<ExitCode> remove_replicated(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "SERVICE");
  const auto answer = ask_consensus(session, "service.remove", {{"name", name}});
  if (!answer.ok()) return answer.status();
  return session.print(*answer, cat("removed service ", printable(name), "\n"));
}

// ---- submit ----

absl::Status status_of_service(std::int32_t error) {
  using enum absl::StatusCode;
  const auto code = error == DIST_NET_NO_SUCH_SERVICE    ? kNotFound
                    : error == DIST_NET_TIMEOUT          ? kDeadlineExceeded
                    : error == DIST_NET_DENIED           ? kPermissionDenied
                    : error == DIST_NET_UNAVAILABLE      ? kUnavailable
                    : error == DIST_NET_INVALID_ARGUMENT ? kInvalidArgument
                                                         : kInternal;
  return {code, dist_net_last_error()};
}

// Prints at least one reply.
absl::Status print_replies(Session& session, dist_service_client_t* client,
                           const EntryPrinter& printer, std::uint64_t& answered) {
  std::array<dist_service_reply_t, 256> replies;
  const Deadline deadline = Clock::now() + timeout_of(session);
  std::int32_t count = 0;
  while (count == 0) {
    if (session.interrupts.stop_signal() != 0) return interrupted();
    if (Clock::now() >= deadline) {
      return absl::DeadlineExceededError(
          cat("no reply to command ", answered + 1,
              " in time; it may still be applied; next: ringroad service status"));
    }
    count = dist_service_poll_replies(client, replies.data(), replies.size(),
                                      std::chrono::microseconds(kServiceTurn).count());
  }
  if (count < 0) return status_of_service(count);
  std::string lines;
  absl::Status status;
  for (const dist_service_reply_t& reply : std::span(replies).first(count)) {
    if (reply.error != DIST_NET_SUCCESS) {
      status.Update(absl::InternalError(cat(
          "command ", reply.number, " was applied, but the service could not reply or publish: ",
          dist_net_strerror(reply.error))));
    }
    lines += printer.line_of(answered = reply.number,
                             {static_cast<const char*>(reply.data), reply.size});
  }
  session.out.write(lines);
  return status;
}

absl::StatusOr<ExitCode> submit_commands(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "SERVICE");
  EntryReader reader(session, given);
  const EntryPrinter printer(session, given);
  const auto socket = host_socket(session);
  if (!socket.ok()) return socket.status();
  const dist_net_options_t node{.socket = socket->c_str()};
  dist_service_client_t* opened = nullptr;
  if (const auto error =
          dist_service_connect(&node, name.c_str(), nullptr, 0,
                               std::chrono::microseconds(timeout_of(session)).count(), &opened)) {
    return status_of_service(error);
  }
  const std::unique_ptr<dist_service_client_t, Freed<dist_service_disconnect>> client(opened);
  reader.tell_terminal();
  for (std::uint64_t answered = 0; !reader.is_at_end() && !session.out.is_closed();) {
    const auto commands = reader.next(DIST_SERVICE_BYTES_MAX);
    if (!commands.ok()) return with_count(commands.status(), answered, "command", "applied");
    for (auto next = commands->begin();
         next != commands->end() || answered < dist_service_last_number(opened);) {
      const auto error = next == commands->end()
                             ? DIST_NET_WOULD_BLOCK
                             : dist_service_submit(opened, next->data(), next->size(), nullptr);
      const absl::Status status = error == DIST_NET_SUCCESS ? absl::OkStatus()
                                  : error == DIST_NET_WOULD_BLOCK
                                      ? print_replies(session, opened, printer, answered)
                                      : status_of_service(error);
      if (!status.ok()) return with_count(status, answered, "command", "applied");
      if (error == DIST_NET_SUCCESS) ++next;
    }
  }
  return ExitCode::kOk;
}

}  // namespace

std::vector<Command> replicated_commands() {
  const Argument service{"SERVICE", "the replicated service's name"};
  return {
      {.path = "service status",
       .summary = "Shows the replicated services, with their replicas and last snapshots.",
       .details =
           "POSITION counts the commands, timers and client ends that a replica has applied. "
           "LAG counts the batches behind that, as of its report up to 250 ms ago. The commit "
           "time is what clients last measured. Exits with 5 if a service has no replica, its "
           "replicas differ, or they cannot publish.",
       .arguments = {{"SERVICE", "only this replicated service (default: all)", Source::kNothing,
                      Count::kMaybe}},
       .examples = {{"ringroad service status", "all replicated services"},
                    {"ringroad service status book --watch", "one of them, live"}},
       .run = show_replicated,
       .is_view = true},
      {.path = "service submit",
       .summary = "Submits commands to a replicated service, and prints the replies.",
       .details =
           "Commands come from arguments, files, or lines of standard input. Each is applied "
           "once and in this order, and gets one line. --timeout is for each reply.",
       .arguments = {service, text_argument("command")},
       .options = joined({input_options("command"), output_options()}),
       .examples = {{"ringroad service submit book 'buy 10 100'", "one command"},
                    {"ringroad service submit book < orders.txt", "each line of a file"}},
       .run = submit_commands},
      {.path = "service snapshot",
       .summary = "Lets a replicated service store a snapshot now, and waits for it.",
       .details =
           "Replicas also store snapshots by themselves. The log is cut at a snapshot once a "
           "majority of the replicas has confirmed it.",
       .arguments = {service},
       .examples = {{"ringroad service snapshot book", "before a backup or an upgrade"}},
       .run = snapshot_replicated},
      {.path = "service remove",
       .summary = "Removes a replicated service with its log and snapshots.",
       .details =
           "Its state is deleted permanently, and its replicas and clients end with an error. "
           "The topics that it has published on stay.",
       .arguments = {service},
       .examples = {{"ringroad service remove book", "the service and all its state"}},
       .run = remove_replicated},
  };
}

}  // namespace ringroad::cli
