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
  if (given.has("--force") && tell_risk(session, answer.status())) {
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
       .summary = "Makes a node ready to be taken down: it leads no longer, and takes no new work.",
       .details =
           "Its consensus takes no new keys, leases and log entries from its programs, and hands "
           "leadership over if it leads, again and again should it be elected. The command waits "
           "until another node leads, and ends with 6 if none does within --timeout. The node goes "
           "on to answer reads and watches, to keep leases and services, to delete keys, to vote, "
           "and to carry messages. It stays so until node undrain, or until its dataplane is "
           "restarted. In the Byzantine mode it passes its turns as leader on, and the command "
           "does not wait. It first waits while another member checks or repairs its streams, and "
           "is refused with 1 if one lacks entries that it cannot get.",
       .arguments = {node},
       .options = {{"--force", "even if another member lacks entries of its streams"}},
       .examples = {{"ringroad node drain 2", "before node 2 is taken down"},
                    {"ringroad node drain 2 --timeout 30 -j", "with half a minute for it"}},
       .run = drain},
      {.path = "node undrain",
       .summary = "Lets a drained node take work again.",
       .details = "It may be elected as any other; leadership does not come back by itself.",
       .arguments = {node},
       .examples = {{"ringroad node undrain 2", "node 2 is as before"}},
       .run = undrain},
  };
}

}  // namespace ringroad::cli
