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
  return {
      {.path = "trace",
       .summary = "Breaks down message latency by stage.",
       .details = "Samples messages that the node's programs send, and marks the slowest stage. "
                  "The stages are program (the library call), ring (waiting for the node), batch "
                  "(queueing and framing), seal (copying and encryption), wire (port to port), "
                  "open (decryption) and deliver (into the receiver's ring). Consensus writes have "
                  "the stages raft (agreement) and flush (writing this node's log). Tracing slows "
                  "senders slightly. It stops at --count or --for, or on ctrl-C.",
       .options = {{"--peer", "messages to this node only", "NODE", Source::kPeer},
                   {"--every", "trace one in N messages (default: a few hundred per second)", "N"},
                   {"-c,--count", "stop after N messages (default: 1,000)", "N"},
                   {"--for", "stop after this time (default: 2)", "SECONDS"},
                   {"--one", "show only the message with the median latency"}},
       .examples = {{"ringroad trace", "all programs of this node, for 2 s"},
                    {"ringroad trace --peer 2 --every 1 --one", "one message to node 2"}},
       .run = trace}};
}

}  // namespace ringroad::cli
