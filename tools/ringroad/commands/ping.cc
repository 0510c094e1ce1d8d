// ping: messages to a node and back, through the links that applications use. One that is late or
// meets a link that is down is lost and counted; any other error ends it.
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/formats/round_trips.h"
#include "tools/ringroad/session.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

constexpr std::uint64_t kBytesMax = 1'024;
constexpr double kReplySecondsMost = 60;

struct PingPlan {
  std::uint32_t peer = 0;
  std::uint64_t count = 0;  // 0: until ctrl-C
  std::uint64_t bytes = 0;
  double interval = 0, timeout = 0;
};

PingPlan ping_plan_of(const Session& session, const Given& given) {
  const double timeout = std::min(session.settings.timeout_seconds.value_or(1), kReplySecondsMost);
  return {.peer = given.node("NODE"),
          .count = given.whole("--count", 0, 1'000'000'000, 4),
          .bytes = given.whole("--size", 0, kBytesMax, 64),
          .interval = given.seconds("--interval", 0, 3'600, 1),
          .timeout = timeout};
}

// One there and back. Lost pings are reported and counted. An error is returned only if another
// ping would fail too.
absl::Status ping_once(Session& session, const PingPlan& plan, std::uint64_t sequence,
                       RoundTrips& trips, absl::Status& last_loss) {
  const auto answer = session.ask(
      "ping", {{"peer_id", plan.peer}, {"bytes", plan.bytes}, {"timeout_seconds", plan.timeout}},
      plan.timeout + Session::kTimeoutSeconds);
  std::string text;
  if (answer.ok()) {
    const auto seconds = number_of(*answer, "round_trip_seconds");
    trips.on_answer(seconds.value_or(0));
    text = cat(plan.bytes, " B from node ", plan.peer, "  seq ", sequence, "  time ",
               latency_text(seconds), "\n");
  } else if (is_rpc_error(answer.status()) &&
             (absl::IsDeadlineExceeded(answer.status()) || absl::IsUnavailable(answer.status()))) {
    trips.on_loss();
    last_loss = answer.status();
    text = cat("lost  seq ", sequence, "  ", message_of(answer.status()), "\n");
  } else {
    return answer.status();
  }
  if (!session.is_json()) session.out.write(text);
  return absl::OkStatus();
}

absl::StatusOr<ExitCode> ping(Session& session, const Given& given) {
  const PingPlan plan = ping_plan_of(session, given);
  RoundTrips trips{plan.peer, plan.bytes};
  absl::Status last_loss;
  for (std::uint64_t sequence = 1; plan.count == 0 || sequence <= plan.count; ++sequence) {
    const auto next = deadline_in(plan.interval);
    auto status = ping_once(session, plan, sequence, trips, last_loss);
    if (absl::IsCancelled(status)) break;
    if (!status.ok()) return status;
    if (sequence == plan.count || session.out.is_closed()) break;
    if (session.interrupts.wait(-1, 0, next) == Interrupts::Wake::kStopped) break;
  }
  session.interrupts.clear();
  session.print(trips.json(), trips.text());
  if (trips.received() > 0 || trips.sent() == 0) return ExitCode::kOk;
  return exit_code_of(last_loss);
}

}  // namespace

std::vector<Command> ping_commands() {
  return {{.path = "ping",
           .summary = "Measures the round-trip time of messages over the link to a node.",
           .details =
               "Exits with 6 if no reply arrived in time, and with 4 if the link is down. Each "
               "message times out after --timeout (default: 1 s). -j prints only the statistics.",
           .arguments = {{"NODE", "the other node's id", Source::kPeer}},
           .options = {{"-c,--count", "number of messages; 0: until ctrl-C (default: 4)", "N"},
                       {"-i,--interval", "time between messages (default: 1)", "SECONDS"},
                       {"-s,--size", "message size, at most 1,024 (default: 64)", "BYTES"}},
           .examples = {{"ringroad ping 2", "four pings, one second apart"},
                        {"ringroad ping 2 -c 100 -i 0 -j", "100 pings without a pause, as JSON"}},
           .run = ping}};
}

}  // namespace ringroad::cli
