// send, listen: messages from and to this terminal, as a program of the node. The control process
// only names the node's socket. The messages go through libringroad, as those of any program. A
// command waits for the outcome of its message.
#include <array>
#include <limits>

#include "absl/strings/escaping.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/attachment.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/input.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::size_t kInputBytesMax = 16 * 1024 * 1024;
constexpr std::int64_t kTurnMicroseconds = 50'000;  // between two looks at ctrl-C

std::uint32_t type_of(const std::string& text) {
  constexpr std::uint32_t kTypeMax = std::numeric_limits<std::uint32_t>::max();
  const auto type = parse_number(text);
  if (type && *type <= kTypeMax) return static_cast<std::uint32_t>(*type);
  throw WrongValue{
      cat("TYPE: \"", printable(text), "\" is not a message type, a number from 0 to ", kTypeMax)};
}

std::string link_down_text(std::uint32_t node) {
  return cat("the link to node ", node, " is down; next: ringroad link show ", node);
}

absl::Status hand_over(Session& session, dist_net_context_t* context, dist_net_outgoing_t& message,
                       Deadline deadline) {
  for (;;) {
    if (dist_net_send(context, &message, 1) == 1) return absl::OkStatus();
    const auto error = dist_net_error_details().error;
    const absl::Status status = status_of(error);
    if (error == DIST_NET_NO_SUCH_NODE) {
      return absl::NotFoundError(cat("node ", message.node, ": ", words_of(error).what,
                                     known_nodes(session), "; ", words_of(error).mend));
    }
    if (error == DIST_NET_NOT_CONNECTED) {
      return absl::UnavailableError(link_down_text(message.node));
    }
    if (error != DIST_NET_WOULD_BLOCK) return status;
    if (Clock::now() >= deadline) return absl::DeadlineExceededError(status.message());
    if (session.interrupts.stop_signal() != 0) return interrupted();
    dist_net_wait(context, kTurnMicroseconds);
  }
}

absl::StatusOr<dist_net_outcome_report_t> wait_for_outcome(Session& session,
                                                           dist_net_context_t* context,
                                                           Deadline deadline) {
  for (;;) {
    dist_net_outcome_report_t report{};
    const std::int32_t count = dist_net_poll_outcomes(context, &report, 1);
    if (count < 0) return status_of(static_cast<dist_net_error_t>(count));
    if (count == 1) return report;
    if (session.interrupts.stop_signal() != 0) return interrupted();
    if (Clock::now() >= deadline) {
      return absl::DeadlineExceededError("sent, and nothing was heard of it in time");
    }
    dist_net_wait(context, kTurnMicroseconds);
  }
}

const char* outcome_text(dist_net_outcome_t outcome) {
  constexpr const char* kTexts[] = {"unknown", "delivered", "not sent", "no receiver", "unknown"};
  return kTexts[std::min<std::size_t>(outcome, DIST_NET_UNKNOWN)];
}

ExitCode exit_code_of_outcome(const dist_net_outcome_report_t& report) {
  if (report.outcome == DIST_NET_DELIVERED) return ExitCode::kOk;
  if (report.outcome != DIST_NET_NOT_SENT) return ExitCode::kFailed;
  if (report.error == DIST_NET_NO_SUCH_NODE) return ExitCode::kNotFound;
  return report.error == DIST_NET_NOT_CONNECTED ? ExitCode::kUnreachable : ExitCode::kFailed;
}

std::string explanation(Session& session, const dist_net_outcome_report_t& report,
                        std::uint32_t type) {
  switch (report.outcome) {
    case DIST_NET_NO_RECEIVER:
      return cat("; no program on node ", report.node, " is bound to type ", type,
                 "; fix: ringroad listen ", type, " --node ", report.node);
    case DIST_NET_NOT_SENT: {
      if (report.error == DIST_NET_SUCCESS) return "";
      if (report.error == DIST_NET_NOT_CONNECTED) {
        return cat("; ", link_down_text(report.node));
      }
      const ErrorWords& words = words_of(report.error);
      return cat("; ", words.what,
                 report.error == DIST_NET_NO_SUCH_NODE ? known_nodes(session) : "", "; ",
                 words.mend);
    }
    case DIST_NET_UNKNOWN:
      return "; the link died with it in flight: delivered once, or not at all";
    default:
      return "";
  }
}

absl::StatusOr<ExitCode> send(Session& session, const Given& given) {
  const auto node = given.node("NODE");
  const std::uint32_t type = type_of(given.text("TYPE"));
  const auto priority = given.whole("--priority", 1, 7, DIST_NET_PRIORITY_NORMAL);
  const auto payload =
      word_or_input(session, given.text("TEXT"), kInputBytesMax, "the largest message");
  if (!payload.ok()) return payload.status();
  const auto attachment = attach(session);
  if (!attachment.ok()) return attachment.status();
  dist_net_outgoing_t message{};
  message.node = node;
  message.type = type;
  message.priority = static_cast<std::uint32_t>(priority);
  message.flags = DIST_NET_WANT_OUTCOME;
  message.payload = payload->data();
  message.size = payload->size();
  const auto begin = Clock::now();
  const auto deadline = deadline_in(session.timeout());
  auto status = hand_over(session, attachment->get(), message, deadline);
  if (!status.ok()) return status;
  const auto report = wait_for_outcome(session, attachment->get(), deadline);
  if (!report.ok()) return report.status();
  const double seconds = std::chrono::duration<double>(Clock::now() - begin).count();
  const char* const outcome = outcome_text(report->outcome);
  const bool is_delivered = report->outcome == DIST_NET_DELIVERED;
  session.print(
      {{"schema_version", 1},
       {"node_id", node},
       {"type", type},
       {"bytes", payload->size()},
       {"outcome", outcome},
       {"seconds", seconds}},
      cat(outcome, ": ", payload->size(), " B to node ", node, ", type ", type,
          is_delivered ? cat(", in ", latency_text(seconds)) : "",
          session.is_json() ? "" : session.with_node(explanation(session, *report, type)), "\n"));
  return exit_code_of_outcome(*report);
}

// ---- listen ------------------------------------------------------------------------------------

absl::Status bind_types(dist_net_context_t* context, const std::vector<std::uint32_t>& types) {
  if (types.empty()) return status_of(dist_net_bind(context, 0, DIST_NET_BIND_CATCH_ALL));
  for (const std::uint32_t type : types) {
    const auto error = dist_net_bind(context, type, DIST_NET_BIND_SHARED);
    if (error != DIST_NET_SUCCESS) return status_of(error);
  }
  return absl::OkStatus();
}

std::string message_line(const dist_net_message_t& message, bool is_json, bool is_hex) {
  const std::string_view payload{static_cast<const char*>(message.payload), message.size};
  const std::string hex = absl::BytesToHexString(to_absl(payload));
  if (is_json) {
    const json line = {{"schema_version", 1},       {"node_id", message.from},
                       {"type", message.type},      {"priority", message.priority},
                       {"bytes", message.size},     {"hex", hex},
                       {"text", printable(payload)}};
    return json_text(line) + "\n";
  }
  return cat("node ", message.from, "  type ", message.type, "  ", message.size, " B  ",
             is_hex ? hex : printable(payload), "\n");
}

struct ListenPlan {
  std::vector<std::uint32_t> types;  // empty: every one that nobody else takes
  std::uint64_t count = 0;           // 0: any number
  Deadline deadline = kForever;
  bool is_hex = false;
};

ListenPlan listen_plan(const Session& session, const Given& given) {
  ListenPlan plan;
  for (const std::string& type : given.all("TYPE")) plan.types.push_back(type_of(type));
  plan.count = given.whole("--count", 0, 1'000'000'000'000, 0);
  plan.is_hex = given.text("--as") == "hex";
  if (given.has("--for")) {
    plan.deadline = deadline_in(given.seconds("--for", 0.001, 1e9, 0));
  } else if (session.settings.timeout_seconds) {
    plan.deadline = deadline_in(*session.settings.timeout_seconds);
  }
  return plan;
}

// How many messages came; ends by the plan, a signal, or a reader that left.
absl::StatusOr<std::uint64_t> receive(Session& session, dist_net_context_t* context,
                                      const ListenPlan& plan) {
  std::array<dist_net_message_t, 64> messages;
  std::uint64_t received = 0;
  while (!session.out.is_closed() && session.interrupts.stop_signal() == 0) {
    std::uint64_t room = messages.size();
    if (plan.count != 0) room = std::min<std::uint64_t>(room, plan.count - received);
    const auto count = dist_net_receive(context, messages.data(), static_cast<std::uint32_t>(room));
    if (count < 0) return status_of(static_cast<dist_net_error_t>(count));
    std::string lines;
    for (std::int32_t i = 0; i < count; ++i) {
      lines += message_line(messages[static_cast<std::size_t>(i)], session.is_json(), plan.is_hex);
    }
    dist_net_release(context, messages.data(), static_cast<std::uint32_t>(count));
    session.out.write(lines);
    received += static_cast<std::uint64_t>(count);
    if ((plan.count != 0 && received == plan.count) || Clock::now() >= plan.deadline) break;
    if (count == 0) dist_net_wait(context, kTurnMicroseconds);
  }
  return received;
}

absl::StatusOr<ExitCode> listen(Session& session, const Given& given) {
  const ListenPlan plan = listen_plan(session, given);
  const auto attachment = attach(session);
  if (!attachment.ok()) return attachment.status();
  if (auto status = bind_types(attachment->get(), plan.types); !status.ok()) return status;
  dist_net_node_info_t info{};
  dist_net_get_node_info(attachment->get(), &info);
  const auto& types = given.all("TYPE");
  session.tell(cat("listens on node ", info.node_id, " to ",
                   types.empty() ? "every type nobody else takes"
                                 : cat(types.size() == 1 ? "type " : "types ", join(types, ", ")),
                   "; ctrl-C ends it"));
  const auto received = receive(session, attachment->get(), plan);
  session.interrupts.clear();
  if (!received.ok()) return received.status();
  const bool is_late = Clock::now() >= plan.deadline && *received < std::max(plan.count, 1UL);
  return is_late ? ExitCode::kTimedOut : ExitCode::kOk;
}

}  // namespace

std::vector<Command> message_commands() {
  return {
      {.path = "send",
       .summary = "Sends a message to a node and reports the outcome.",
       .details = "Exits with 0 if the message was delivered, 1 if no program there receives its "
                  "type or the outcome is unknown, 3 if there is no such node, and 4 if the link "
                  "is down. If TEXT is -, all of standard input is sent unchanged.",
       .arguments = {{"NODE", "the other node's id", Source::kPeer},
                     {"TYPE", "the message type, a number that the programs define"},
                     {"TEXT", "the payload; -: standard input (default: empty)", Source::kNothing,
                      Count::kMaybe}},
       .options = {{"-p,--priority", "1 (most urgent) to 7 (default: 4)", "P"}},
       .examples = {{"ringroad send 2 7 hello", "five bytes of type 7 to node 2"},
                    {"ringroad send 2 7 - < picture.png", "a file"},
                    {"printf %s \"$text\" | ringroad send 2 7 -", "any text, including \"-\""}},
       .run = send},
      {.path = "listen",
       .summary = "Prints messages that arrive at the node, one per line.",
       .details = "Without TYPE, prints messages of types that no program is bound to. Exits with "
                  "6 if --for (or --timeout) expires with no messages, or fewer than --count.",
       .arguments = {{"TYPE", "message type numbers", Source::kNothing, Count::kAny}},
       .options = {{"-c,--count", "stop after N messages; 0: no limit (default: 0)", "N"},
                   {"--for", "stop after this time", "SECONDS"},
                   {"--as",
                    "payload format: text or hex (default: text); -j prints both",
                    "FORM",
                    Source::kNothing,
                    {"text", "hex"}}},
       .examples = {{"ringroad listen 7", "messages of type 7"},
                    {"ringroad listen -j -c 10 --for 60", "ten as JSON, within a minute"}},
       .run = listen},
  };
}

}  // namespace ringroad::cli
