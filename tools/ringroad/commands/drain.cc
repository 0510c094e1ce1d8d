// node drain, node undrain. A drained node takes no new work from programs and hands leadership
// over, so that it can be taken down without an election. The state ends with its dataplane.
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/rpc/remote_transport.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// Asks the node that is to be drained. --node only says where it is.
std::uint32_t choose_node(Session& session, const Given& given) {
  const auto node = given.node("NODE");
  Settings& settings = session.settings;
  const bool is_elsewhere = parse_remote(settings.node).has_value();
  if (settings.node.empty() || (settings.node_source != "--node" && !is_elsewhere)) {
    settings.node = std::to_string(node);
    settings.node_source = "NODE";
  }
  return node;
}

// The node that answers, as it is before the change.
absl::StatusOr<json> status_before(Session& session, std::uint32_t node) {
  auto status = ask_consensus(session, "raft.status");
  if (!status.ok()) return status.status();
  const std::uint64_t asked = count_of(*status, "node_id");
  if (asked == node) return status;
  return absl::InvalidArgumentError(cat("NODE: ", node, ", but ", session.settings.node_source,
                                        " names node ", asked, "; leave it out"));
}

absl::StatusOr<ExitCode> drain(Session& session, const Given& given) {
  const std::uint32_t node = choose_node(session, given);
  const auto before = status_before(session, node);
  if (!before.ok()) return before.status();
  auto answer = given.has("--force") ? ask_consensus(session, "node.drain")
                                     : ask_until_safe(session, "node.drain", json::object());
  if (given.has("--force") && text_of(data_of_rpc_error(answer.status()), "kind") == "failed") {
    tell_risks(session, answer.status());
    answer = ask_consensus(session, "node.drain", {{"force", true}});
  }
  if (!answer.ok()) return answer.status();
  const std::uint64_t leader = count_of(*answer, "leader_id");
  const std::uint64_t waiting = count_of(*answer, "requests_waiting");
  const double seconds = number_of(*answer, "seconds").value_or(0);
  const std::string leadership =
      text_of(*before, "mode") == "byzantine" ? "it passes its turns as leader on"
      : flag_of(*answer, "led")
          ? cat("leadership went to node ", leader, " in ", latency_text(seconds))
          : cat("it did not lead", leader == 0 ? "" : cat(" (node ", leader, " does)"));
  return session.print(
      *answer,
      cat("node ", node, ": takes no new work from programs; ", leadership, "\n",
          waiting == 0 ? "" : cat(plural(waiting, "request"), " of before still waiting\n"),
          "undo: ringroad node undrain ", node, "\n"));
}

absl::StatusOr<ExitCode> undrain(Session& session, const Given& given) {
  const std::uint32_t node = choose_node(session, given);
  const auto before = status_before(session, node);
  if (!before.ok()) return before.status();
  const auto answer = ask_consensus(session, "node.undrain");
  if (!answer.ok()) return answer.status();
  return session.print(
      *answer, cat("node ", node, ": ",
                   flag_of(*before, "drained") ? "takes work from programs again"
                                               : "was not drained, and takes work as before",
                   "\n"));
}

}  // namespace

std::vector<Command> drain_commands() {
  const Argument node{"NODE", "the node's id", Source::kNode};
  return {
      {.path = "node drain",
       .summary = "Prepares a node for shutdown: it gives up leadership and accepts no new work.",
       .details =
           "The node rejects new keys, leases and log entries from its programs, and transfers "
           "leadership whenever it is the leader. The command waits until another node leads, and "
           "exits with 6 if none does within --timeout. The node still serves reads and watches, "
           "maintains leases and services, deletes keys, votes and carries messages. It stays "
           "drained until node undrain or a restart of its dataplane. In Byzantine mode the node "
           "skips its turns as leader, and the command does not wait for a new one. Before "
           "draining, the command waits for other members to finish checking or repairing their "
           "streams. It exits with 1 if a member lacks entries that it cannot recover.",
       .arguments = {node},
       .options = {{"--force", "drain even if another member lacks stream entries"}},
       .examples = {{"ringroad node drain 2", "before node 2 is taken down"},
                    {"ringroad node drain 2 --timeout 30 -j", "wait up to 30 seconds"}},
       .run = drain},
      {.path = "node undrain",
       .summary = "Lets a drained node accept work again.",
       .details = "The node can be elected again, but leadership does not move back automatically.",
       .arguments = {node},
       .examples = {{"ringroad node undrain 2", "return node 2 to service"}},
       .run = undrain},
  };
}

}  // namespace ringroad::cli
