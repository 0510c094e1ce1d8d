// Which control process is asked: what --node or RINGROAD_NODE says, or one that runs here.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/ringroad/terminal/interrupts.h"

namespace ringroad::control {
class RestartCommands;
}

namespace ringroad::cli {

struct Target {
  std::string socket;                    // or HOST:PORT
  bool is_remote = false;                // then it is that
  std::optional<std::uint32_t> node_id;  // when it was chosen by it
  std::string note;                      // for the user; empty: nothing
  // The first words of a text about this target: "node 3", or `socket`.
  std::string name() const;
  // The program that starts and restarts the nodes whose sockets are there.
  control::RestartCommands restart_commands() const;
};

// `text` is a node's id, a socket's path or HOST:PORT; errors name its `source`. Empty: the
// only control socket of this machine, or the lowest id's that answers, which the note then names.
absl::StatusOr<Target> choose_target(const std::string& text, const std::string& source,
                                     Interrupts& interrupts);

// The ids of the control sockets on this machine, ascending, whether they answer or not.
std::vector<std::uint32_t> control_sockets_here();

// Adds this node, as --node names it, to the commands after "next: " or "fix: ". Commands that
// name a node, or need none, stay. Unchanged when `node` is empty.
std::string with_node(std::string text, const std::string& node);

// The command that starts a control process, "systemctl start ringroad-control@3, or ...", and the
// one that restarts it.
std::string start_command(std::optional<std::uint32_t> node_id);
std::string restart_command(std::optional<std::uint32_t> node_id);

}  // namespace ringroad::cli
