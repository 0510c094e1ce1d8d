// node may-stop: the one question that scripts and people ask before they stop a node.
#include <chrono>

#include "control/core/lifecycle/verdict.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr double kTurnWaitSeconds = 600, kOneRequestSeconds = 2;
constexpr double kSlowAnswerSeconds = 20;  // on top of the time that the request may take

// A node of 0.5.0 has no verdict and takes no turns, but it has to be restarted for its upgrade.
absl::StatusOr<json> ask_previous_release(Session& session) {
  const auto status = session.ask("cluster.status", json::object(), kSlowAnswerSeconds);
  if (!status.ok()) return status.status();
  json answer = {{"schema_version", 1},
                 {"node_id", count_of(*status, "seen_by")},
                 {"may_stop", false},
                 {"reason", ""}};
  for (const json& problem : list_of(*status, "problems")) {
    if (!control::blocks_stop(text_of(problem, "name"))) continue;
    answer["reason"] = text_of(problem, "text");
    return answer;
  }
  const auto consensus = session.ask("raft.status", json::object(), kSlowAnswerSeconds);
  if (consensus.ok() && list_of(*consensus, "voters").size() > 1) {
    const auto drained = session.ask("node.drain", json::object(), kSlowAnswerSeconds);
    answer["reason"] = message_of(drained.status());
  }
  answer["may_stop"] = answer["reason"] == "";
  return answer;
}

absl::StatusOr<json> ask_once(Session& session, const json& params) {
  const auto client = session.client();
  if (!client.ok()) return client.status();
  auto answer = (*client)->call("node.may_stop", params, kOneRequestSeconds + kSlowAnswerSeconds);
  if (!absl::IsUnimplemented(answer.status())) return answer;
  if (!params.contains("cancel")) return ask_previous_release(session);
  return session.ask("node.undrain");
}

absl::StatusOr<ExitCode> may_stop(Session& session, const Given& given) {
  if (given.has("--cancel")) {
    const auto answer = ask_once(session, {{"cancel", true}});
    if (!answer.ok()) return answer.status();
    return session.print(*answer,
                         cat("node ", count_of(*answer, "node_id"), " has no turn to stop\n"));
  }
  const double patience = session.settings.timeout_seconds.value_or(kTurnWaitSeconds);
  const json params = {{"leave", given.has("--leave")},
                       {"timeout_seconds", std::clamp(patience, 0.1, kOneRequestSeconds)}};
  const auto begun = Clock::now();
  for (std::string told;;) {
    const Deadline next = Clock::now() + std::chrono::seconds(1);
    const auto answer = ask_once(session, params);
    if (!answer.ok()) return answer.status();
    const std::string node = cat("node ", count_of(*answer, "node_id"));
    if (flag_of(*answer, "may_stop")) return session.print(*answer, node + " may stop now\n");

    const std::string reason = text_of(*answer, "reason");
    if (std::chrono::duration<double>(Clock::now() - begun).count() >= patience) {
      (void)ask_once(session, {{"cancel", true}});  // otherwise it ends by itself, a little later
      session.print(*answer, cat(node, " may not stop: ", reason, "\n"));
      return ExitCode::kUnhealthy;
    }
    if (std::exchange(told, reason) != reason) session.tell(cat(node, " waits: ", reason));
    if (session.interrupts.wait(-1, 0, next) == Interrupts::Wake::kStopped) return interrupted();
  }
}

}  // namespace

std::vector<Command> may_stop_commands() {
  return {{.path = "node may-stop",
           .summary = "Waits until the cluster can spare this node, and drains it.",
           .details =
               "One node at a time gets the turn, while all other members are in sync. Stop the "
               "node within a minute; otherwise it takes work again. The next node gets its turn "
               "when this one is back and in sync. Exits with 5 and the reason after --timeout "
               "(default: 600).",
           .options = {{"--leave", "the node is about to be removed: first replace its vote"},
                       {"--cancel", "give the turn back, and end its drain"}},
           .examples = {{"ringroad node may-stop", "before an upgrade or a reboot"},
                        {"ringroad node may-stop --node 2 --timeout 30 -j", "for a script"}},
           .run = may_stop}};
}

}  // namespace ringroad::cli
