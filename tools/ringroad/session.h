// A command's surroundings: its output, the output's style, and the control process it asks. Lives
// as long as the process; in the shell its settings are those of the line being run.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/rpc/rpc_connection.h"
#include "tools/ringroad/rpc/target.h"
#include "tools/ringroad/terminal/interrupts.h"
#include "tools/ringroad/terminal/output.h"
#include "tools/ringroad/terminal/table.h"
#include "tools/ringroad/tree.h"

namespace ringroad::cli {

enum class Format : std::uint8_t { kTable, kWide, kJson };

struct Settings {
  std::string node;                    // the node to ask, as typed; empty: one on this machine
  std::string node_source = "--node";  // or the variable of the environment that names it
  std::string identity;                // folder of the user's certificate, for other machines
  bool is_identity_typed = false;      // false: from the environment
  Format format = Format::kTable;
  bool wants_colour = true;  // where there is a terminal to show it
  std::optional<double> watch_seconds;
  std::optional<double> timeout_seconds;  // as given; each question has a default of its own
};

absl::StatusOr<Settings> read_settings(const Given& globals);

class Session {
 public:
  Session(const Tree& commands, Output& data, Output& others, Interrupts& signals)
      : tree(commands), out(data), talk(others), interrupts(signals) {}

  const Tree& tree;
  Output& out;   // data
  Output& talk;  // everything else
  Interrupts& interrupts;
  Settings settings;
  bool is_drawing = false;       // frames on a screen: nothing else may be written there
  bool is_shell = false;         // more commands follow in this process
  bool is_control_away = false;  // and the user was told so

  // Asks the control process; connects when there is no connection. Errors begin with the name of
  // the asked node, and end with the mend if it is known.
  absl::StatusOr<nlohmann::json> ask(const std::string& method,
                                     const nlohmann::json& params = nlohmann::json::object());
  absl::StatusOr<nlohmann::json> ask(const std::string& method, const nlohmann::json& params,
                                     double timeout_seconds);
  // Asks without printing which node was chosen; for completion.
  absl::StatusOr<nlohmann::json> ask_quietly(const std::string& method);
  // The connection itself, made when there is none.
  absl::StatusOr<RpcConnection*> client();
  absl::StatusOr<Target> target();
  // The error of a command that works on the node's own machine alone, when another one is asked.
  absl::Status require_local(std::string_view why) const;
  void hang_up() { client_.reset(); }

  double timeout() const { return settings.timeout_seconds.value_or(kTimeoutSeconds); }
  bool is_json() const { return settings.format == Format::kJson; }
  Look look() const;
  void tell(std::string_view text);  // "ringroad: <text>" as talk
  // Adds the chosen node of --node, if any, to the commands in a text.
  std::string with_node(std::string text) const;
  void print_json(const nlohmann::json& object);  // indented, or a line each when watching
  // The object, or the text for people, as the user wants it. Returns kOk.
  ExitCode print(const nlohmann::json& object, std::string_view text);

  static constexpr double kTimeoutSeconds = 5;

 private:
  absl::Status with_context(const absl::Status& status) const;
  absl::StatusOr<RpcConnection> connect(const Target& chosen);
  std::function<void()> say_slow(double timeout_seconds);

  bool is_quiet_ = false;
  std::string asked_node_, asked_identity_;  // whom client_ was made for, and by
  std::optional<Target> target_;
  std::optional<RpcConnection> client_;
};

}  // namespace ringroad::cli
