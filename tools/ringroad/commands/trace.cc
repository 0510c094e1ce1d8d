// trace: where the time of messages goes, stage by stage. The control process traces for a bounded
// time, and stops when this command ends early.
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/trace_table.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

absl::StatusOr<ExitCode> trace(Session& session, const Given& given) {
  nlohmann::json request = nlohmann::json::object();
  if (given.has("--peer")) request["peer_id"] = given.node("--peer");
  if (given.has("--every")) request["every"] = given.whole("--every", 1, 1'000'000'000, 1);
  request["messages_max"] = given.whole("--count", 1, 10'000, 1'000);
  const double seconds = given.seconds("--for", 0.001, 60, 2);
  request["seconds_max"] = seconds;
  const auto answer = session.ask("trace", request, seconds + session.timeout());
  if (!answer.ok()) return answer.status();
  const std::string nothing = no_trace_table_text(*answer);
  if (!nothing.empty()) return absl::DeadlineExceededError(nothing);
  return session.print(*answer, given.has("--one")
                                    ? single_trace_table_text(*answer, session.look())
                                    : trace_table_text(*answer, session.look()));
}

}  // namespace

std::vector<Command> trace_commands() {
  return {{.path = "trace",
           .summary = "Shows where the time of messages goes, stage by stage.",
           .details =
               "Follows some messages that programs of the node send, and marks the stage that "
               "takes most. program: the library's call. ring: until the node takes the message. "
               "batch: it is queued, and put into a frame. seal: the frame is copied and "
               "encrypted. wire: from port to port. open: decrypted. deliver: until it is in the "
               "receiver's ring. Writes that consensus orders have raft, the agreement, and "
               "flush, this node's log. Programs send a little slower meanwhile. It ends by "
               "itself, and with ctrl-C.",
           .options = {{"--peer", "messages to this node only", "NODE", Source::kPeer},
                       {"--every", "one in N messages (so that some hundreds a second are traced)",
                        "N"},
                       {"-c,--count", "end after so many (1,000)", "N"},
                       {"--for", "end after so long (2)", "SECONDS"},
                       {"--one", "a single message, the median"}},
           .examples = {{"ringroad trace", "all programs of this node, for 2 s"},
                        {"ringroad trace --peer 2 --every 1 --one", "one message to node 2"}},
           .run = trace}};
}

}  // namespace ringroad::cli
