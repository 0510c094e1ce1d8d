#include "tools/ringroad/rpc/consensus.h"

#include "absl/strings/escaping.h"
#include "control/registry/consensus_answer.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/exit_code.h"
#include "tools/ringroad/rpc/attachment.h"
#include "tools/ringroad/rpc/transport.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// Control answers when consensus did not do so in time. That answer is waited for, too.
constexpr double kGraceSeconds = 2;

absl::StatusOr<json> without_node(Session& session, absl::StatusOr<json> answer) {
  if (answer.ok() || !is_rpc_error(answer.status())) return answer;
  const auto target = session.target();
  const std::string text{message_of(answer.status())};
  const std::string name = target.ok() ? cat(target->name(), ": ") : "";
  return with_text(answer.status(), text.starts_with(name) ? text.substr(name.size()) : text);
}

// The connection to control, made anew when the process was restarted.
absl::StatusOr<RpcConnection*> control_of(Session& session) {
  auto client = session.client();
  if (client.ok() && (*client)->has_hung_up()) {
    session.hang_up();
    client = session.client();
  }
  if (client.ok()) session.is_control_away = false;
  return client;
}

absl::StatusOr<json> ask_at(Session& session, const std::string& socket, const std::string& method,
                            const json& params) {
  const auto is_given_up = [&] { return session.interrupts.stop_signal() != 0; };
  const control::RpcResult result =
      control::answer_of_consensus(socket, method, params, is_given_up);
  // As it would come from control: the same errors, and no bytes that are not UTF-8.
  const json answer = parse_json(control::print_line(control::make_response(nullptr, result)));
  if (!answer.contains("error")) return answer["result"];
  return is_given_up() ? interrupted() : status_of_rpc_error(answer["error"]);
}

// The answer of the node's dataplane, while nobody listens at control's socket. `fault` says that.
absl::StatusOr<json> ask_dataplane(Session& session, const absl::Status& fault,
                                   const std::string& method, const json& params) {
  const auto target = session.target();
  if (!absl::IsUnavailable(fault) || !target.ok() || target->is_remote) return fault;
  const auto socket = host_socket(session);
  if (!socket.ok()) return socket.status();
  if (!session.is_control_away && !session.is_drawing) {
    session.is_control_away = true;
    session.tell(cat(target->name(), ": its control process is away; its dataplane answers"));
  }
  return ask_at(session, *socket, method, params);
}

}  // namespace

absl::StatusOr<json> ask_consensus(Session& session, const std::string& method, json params) {
  params["timeout_seconds"] = session.timeout();
  const auto client = control_of(session);
  if (!client.ok()) return ask_dataplane(session, client.status(), method, params);
  return without_node(session, session.ask(method, params, session.timeout() + kGraceSeconds));
}

absl::StatusOr<json> await_consensus(Session& session, const std::string& method, json params,
                                     double timeout_seconds) {
  params["timeout_seconds"] = timeout_seconds;
  const auto client = control_of(session);
  if (!client.ok()) return ask_dataplane(session, client.status(), method, params);
  auto answer = (*client)->call(method, params, timeout_seconds + kGraceSeconds);
  if (!answer.ok() && !is_rpc_error(answer.status())) session.hang_up();
  // It also waits for a few watches only. Further ones of this machine ask the dataplane.
  const auto target = session.target();
  if (!absl::IsResourceExhausted(answer.status()) || !target.ok() || target->is_remote) {
    return answer;
  }
  const auto socket = host_socket(session);
  return socket.ok() ? ask_at(session, *socket, method, params) : answer;
}

absl::StatusOr<json> ask_until_safe(Session& session, const std::string& method,
                                    const json& params) {
  const auto begun = Clock::now();
  for (;;) {
    const Deadline next = Clock::now() + std::chrono::seconds(1);
    auto answer = ask_consensus(session, method, params);
    const std::string progress = text_of(data_of_rpc_error(answer.status()), "waits_for");
    const auto most = session.settings.timeout_seconds;
    const std::chrono::duration<double> took = std::max(next, Clock::now()) - begun;
    if (progress.empty() || (most && took.count() + 0.1 >= *most)) return answer;
    session.tell(cat("waits: ", progress));
    if (session.interrupts.wait(-1, 0, next) == Interrupts::Wake::kStopped) return interrupted();
  }
}

void tell_risks(Session& session, const absl::Status& refusal) {
  const json data = data_of_rpc_error(refusal);
  const json& risks = list_of(data, "risks");
  for (const json& risk : risks) {
    if (risk.is_string())
      session.tell(cat("--force goes on, though ", printable(risk.get<std::string>())));
  }
  if (!risks.empty()) return;
  session.tell(cat("--force goes on, though the change could not be checked: ",
                   printable(message_of(refusal))));
}

json bytes_json(const std::string& bytes) { return {{"hex", absl::BytesToHexString(bytes)}}; }

}  // namespace ringroad::cli
