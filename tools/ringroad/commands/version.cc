// version: of this program, and of the node when one answers.
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr double kAskSeconds = 1;

absl::StatusOr<ExitCode> version(Session& session, const Given&) {
  if (!session.settings.timeout_seconds) session.settings.timeout_seconds = kAskSeconds;
  const auto status = session.ask("node.status");
  // Why a node does not answer matters only to a user who named it.
  if (!status.ok() && !session.settings.node.empty()) session.tell(message_of(status.status()));
  json node;
  if (status.ok()) {
    node = {{"node_id", count_of(*status, "node_id")}, {"version", text_of(*status, "version")}};
  }
  const std::string of_node =
      status.ok() ? cat("node ", count_of(node, "node_id"), "   ", text_of(node, "version"), "\n")
                  : "";
  return session.print({{"schema_version", 1}, {"version", RINGROAD_VERSION}, {"node", node}},
                       cat("ringroad ", RINGROAD_VERSION, "\n", of_node));
}

}  // namespace

std::vector<Command> version_commands() {
  return {
      {.path = "version",
       .summary = "Shows this program's version, and the node's if it is reachable.",
       .examples = {{"ringroad version", "both"}, {"ringroad version -j --node 3", "for scripts"}},
       .run = version}};
}

}  // namespace ringroad::cli
