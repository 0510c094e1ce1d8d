// node may-stop: the one question that scripts and people ask before they stop a node.
#include <algorithm>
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

// ---- a node of 0.5.0, which has no verdict and no record, but must stop for its upgrade ----

// The oldest of these keys has the turn. Each lasts until it is cancelled, or for a minute.
constexpr const char* kTurnKeys = "ringroad/restarting/";
constexpr double kTurnLeaseSeconds = 60;

// That release names only some of its problems. Of the others, warnings do not block a stop.
std::string obstacle_in(const json& status) {
  for (const json& problem : list_of(status, "problems")) {
    const std::string name = text_of(problem, "name");
    if (name.empty() ? text_of(problem, "severity") == "wrong" : control::blocks_stop(name))
      return text_of(problem, "text");
  }
  return "";
}

// Returns the key that has the turn.
absl::StatusOr<std::string> queue_for_turn(Session& session, const std::string& key) {
  const auto own = session.ask("registry.get", {{"key", key}});
  const auto lease = own.ok() ? session.ask("lease.keep", {{"lease", count_of(*own, "lease")}})
                              : session.ask("lease.grant", {{"ttl_seconds", kTurnLeaseSeconds}});
  if (!lease.ok()) return lease.status();
  if (!own.ok()) {
    const auto put = session.ask(
        "registry.put", {{"key", key}, {"value", "waits"}, {"lease", count_of(*lease, "lease")}});
    if (!put.ok()) return put.status();
  }
  const auto all = session.ask("registry.range", {{"prefix", kTurnKeys}});
  if (!all.ok()) return all.status();
  const json& keys = list_of(*all, "keys");
  const auto oldest = std::ranges::min_element(
      keys, {}, [](const json& one) { return count_of(one, "modified_revision"); });
  return oldest == keys.end() ? "" : text_of(*oldest, "key");
}

absl::StatusOr<json> ask_previous_release(Session& session) {
  const auto consensus = session.ask("raft.status", json::object(), kSlowAnswerSeconds);
  const auto node = session.ask("node.status", json::object(), kSlowAnswerSeconds);
  if (!node.ok()) return node.status();
  const bool takes_turn = consensus.ok() && list_of(*consensus, "voters").size() > 1;
  const std::string key = cat(kTurnKeys, count_of(*node, "node_id"));
  const absl::StatusOr<std::string> turn = takes_turn ? queue_for_turn(session, key) : key;
  // Only now, so that it shows what the node before this one has done in its turn.
  const auto status = session.ask("cluster.status", json::object(), kSlowAnswerSeconds);
  if (!status.ok()) return status.status();

  std::string reason = obstacle_in(*status);
  if (reason.empty()) reason = message_of(turn.status());
  if (reason.empty() && *turn != key)
    reason = cat("it is the turn of node ", turn->substr(turn->rfind('/') + 1), " to stop");
  if (reason.empty() && takes_turn)
    reason = message_of(session.ask("node.drain", json::object(), kSlowAnswerSeconds).status());
  return json{{"schema_version", 1},
              {"node_id", count_of(*node, "node_id")},
              {"may_stop", reason.empty()},
              {"reason", reason}};
}

// Also after the node's upgrade. Returns whether it had asked for a turn.
bool leave_queue(Session& session, std::uint64_t node) {
  const std::string key = cat(kTurnKeys, node);
  if (!session.ask("registry.get", {{"key", key}, {"consistency", "stale"}}).ok()) return false;
  (void)session.ask("registry.delete", {{"key", key}});
  return true;
}

// ---- the command ----

absl::StatusOr<json> ask_once(Session& session, const json& params) {
  const auto client = session.client();
  if (!client.ok()) return client.status();
  auto answer = (*client)->call("node.may_stop", params, kOneRequestSeconds + kSlowAnswerSeconds);
  const bool is_previous = absl::IsUnimplemented(answer.status());
  if (!params.contains("cancel")) return is_previous ? ask_previous_release(session) : answer;
  if (is_previous) answer = session.ask("node.status");
  if (answer.ok() && leave_queue(session, count_of(*answer, "node_id")) && is_previous)
    return session.ask("node.undrain");
  return answer;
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
