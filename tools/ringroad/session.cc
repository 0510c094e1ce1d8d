#include "tools/ringroad/session.h"

#include <algorithm>
#include <cstdlib>

#include "control/state/restart_commands.h"
#include "control/tls/certificate.h"
#include "control/tls/judge.h"
#include "dataplane/host/socket_path.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/remote_transport.h"

namespace ringroad::cli {

using nlohmann::json;

namespace {

constexpr double kTimeoutSecondsLeast = 0.01, kTimeoutSecondsMost = 3'600;
constexpr double kWatchSecondsLeast = 0.1, kWatchSecondsMost = 86'400;

std::string numbers_text(const std::vector<std::uint32_t>& numbers) {
  std::string text;
  for (const std::uint32_t number : numbers) text += cat(text.empty() ? "" : ", ", number);
  return text;
}

// "; nodes here: 1, 2", when the one that is asked is none of them.
std::string others_here(const Target& target) {
  const std::vector<std::uint32_t> ids = control_sockets_here();
  if (!target.node_id || ids.empty() || std::ranges::find(ids, *target.node_id) != ids.end()) {
    return "";
  }
  return cat("; nodes here: ", numbers_text(ids));
}

// For a node that was asked by its number, where nothing tells of it or of any other.
std::string others_elsewhere(const Target& target) {
  if (!target.node_id || !control_sockets_here().empty()) return "";
  const NodeId node{static_cast<std::uint16_t>(*target.node_id)};
  return target.restart_commands().config_file(node) ? ""
                                                     : host::nodes_elsewhere(host::kControlSuffix);
}

}  // namespace

absl::StatusOr<Settings> read_settings(const Given& globals) {
  Settings settings;
  settings.node = globals.text("--node");
  if (globals.has("--node") && settings.node.empty()) {
    return absl::InvalidArgumentError(
        "--node: \"\" names no node; write a node's id or a socket's path, or leave it out");
  }
  if (const char* node = std::getenv("RINGROAD_NODE"); settings.node.empty() && node != nullptr) {
    settings.node = node;
    settings.node_source = "RINGROAD_NODE";
  }
  settings.identity = globals.text("--identity");
  settings.is_identity_typed = !settings.identity.empty();
  if (const char* identity = std::getenv("RINGROAD_IDENTITY");
      settings.identity.empty() && identity != nullptr) {
    settings.identity = identity;
  }
  const std::string& format = globals.text("--output");
  if (format == "wide") settings.format = Format::kWide;
  if (format == "json" || globals.has("--json")) settings.format = Format::kJson;
  // https://no-color.org: set and not empty.
  const char* no_color = std::getenv("NO_COLOR");
  settings.wants_colour =
      !globals.has("--no-color") && (no_color == nullptr || no_color[0] == '\0');
  if (globals.has("--watch")) {
    settings.watch_seconds = globals.seconds("--watch", kWatchSecondsLeast, kWatchSecondsMost, 1);
  }
  if (globals.has("--timeout")) {
    settings.timeout_seconds =
        globals.seconds("--timeout", kTimeoutSecondsLeast, kTimeoutSecondsMost, 0);
  }
  return settings;
}

absl::StatusOr<Target> Session::target() {
  if (target_ && asked_node_ == settings.node && asked_identity_ == settings.identity) {
    return *target_;
  }
  hang_up();
  auto chosen = choose_target(settings.node, settings.node_source, interrupts);
  if (!chosen.ok()) return chosen.status();
  if (!chosen->note.empty() && !is_quiet_ && !(target_ && target_->socket == chosen->socket)) {
    tell(chosen->note);
  }
  target_ = *chosen;
  asked_node_ = settings.node;
  asked_identity_ = settings.identity;
  return *chosen;
}

absl::Status Session::require_local(std::string_view why) const {
  if (!parse_remote(settings.node)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      cat(printable(settings.node), ": ", why,
          "; fix: log in on that machine and type the command there, without --node"));
}

absl::Status Session::with_context(const absl::Status& status) const {
  std::string text = cat(target_->name(), ": ", message_of(status));
  if (absl::IsCancelled(status)) return status;
  if (target_->is_remote) {  // nothing here starts it
    // By both clocks it shows which one is wrong.
    const bool is_about_time = text.find(control::kClockSays) != std::string::npos;
    if (is_about_time && text.find("this machine") == std::string::npos) {
      text += cat(" (this machine", control::kClockSays, control::now_text(), ")");
    }
    return with_text(status, text);
  }
  if (!client_ && absl::IsUnavailable(status)) {
    text += others_here(*target_);
    text += cat("; fix: ", start_command(target_->node_id), others_elsewhere(*target_));
  }
  // If the control process itself answers "timed out", that is about the request, and no restart
  // helps.
  if (absl::IsDeadlineExceeded(status) && !is_rpc_error(status)) {
    text += cat(", or restart it: ", restart_command(target_->node_id));
  }
  return with_text(status, text);
}

absl::StatusOr<RpcConnection> Session::connect(const Target& chosen) {
  if (!chosen.is_remote) return RpcConnection::connect(chosen.socket, timeout(), interrupts);
  auto transport = connect_remote(chosen.socket, settings.identity, timeout(), interrupts);
  if (!transport.ok()) return transport.status();
  return RpcConnection{chosen.socket, *std::move(transport), interrupts};
}

absl::StatusOr<RpcConnection*> Session::client() {
  const auto chosen = target();
  if (!chosen.ok()) return chosen.status();
  if (!client_) {
    auto connected = connect(*chosen);
    if (!connected.ok()) return with_context(connected.status());
    client_.emplace(*std::move(connected));
  }
  return &*client_;
}

absl::StatusOr<json> Session::ask(const std::string& method, const json& params) {
  return ask(method, params, timeout());
}

absl::StatusOr<json> Session::ask(const std::string& method, const json& params,
                                  double timeout_seconds) {
  // A control process that was restarted since the last question: the new one is asked. Not once
  // the question is sent, since it may be one to be done once.
  if (client_ && client_->has_hung_up()) hang_up();
  const auto connected = client();
  if (!connected.ok()) return connected.status();
  auto answer = (*connected)->call(method, params, timeout_seconds, say_slow(timeout_seconds));
  if (answer.ok()) return answer;
  const absl::Status& status = answer.status();
  if (!is_rpc_error(status)) hang_up();
  return with_context(status);
}

// For people who see a terminal on which nothing happens.
std::function<void()> Session::say_slow(double timeout_seconds) {
  if (is_quiet_ || is_drawing || !talk.is_screen()) return {};
  return [this, timeout_seconds] {
    tell(cat("waits for ", target_->name(), ", which takes longer than it should; at most ",
             timeout_seconds, " s (ctrl-C ends it)"));
  };
}

absl::StatusOr<json> Session::ask_quietly(const std::string& method) {
  is_quiet_ = true;
  auto answer = ask(method);
  is_quiet_ = false;
  return answer;
}

Look Session::look() const {
  Look look;
  look.has_colour = settings.wants_colour && out.is_screen();
  look.is_wide = settings.format == Format::kWide;
  look.columns = out.size().columns;
  return look;
}

void Session::tell(std::string_view text) {
  talk.write(cat("ringroad: ", printable_lines(text), "\n"));
}

std::string Session::with_node(std::string text) const {
  if (settings.node_source != Settings{}.node_source) return text;
  const std::string identity =
      settings.is_identity_typed ? cat(" --identity ", shell_word(settings.identity)) : "";
  return cli::with_node(std::move(text), settings.node.empty() ? "" : settings.node + identity);
}

void Session::print_json(const json& object) {
  const int indent = settings.watch_seconds ? -1 : 1;
  out.write(json_text(object, indent) + "\n");
}

ExitCode Session::print(const json& object, std::string_view text) {
  if (is_json()) {
    print_json(object);
  } else {
    out.write(text);
  }
  return ExitCode::kOk;
}

}  // namespace ringroad::cli
