// Where a node's sockets stand when its configuration does not say, and how programs find them.
// They link this without the configuration and without Abseil.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad::host {

// A node's sockets are node-<id><suffix>.
inline constexpr std::string_view kHostSuffix = ".sock", kControlSuffix = "-control.sock";
// systemd gives it to the nodes' user. Others may search it and not write to it.
inline constexpr const char* kSystemDirectory = "/run/ringroad";

// An environment variable that holds an absolute path; others are taken as not set.
inline std::string path_from_environment(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr && value[0] == '/' ? value : "";
}

// A user's own directory. It follows from the user alone, so cron, su and sudo lead to it as well.
// It outlives logout and the machine's restart, and no other machine shares it, as a home may be.
// tools/local_cluster/places.py has the same rule.
inline std::string user_directory(uid_t user) {
  const bool lasts = ::access("/var/tmp", W_OK | X_OK) == 0;
  return (lasts ? "/var/tmp/ringroad-" : "/tmp/ringroad-") + std::to_string(user);
}

// The directory in which a node makes its sockets: $RINGROAD_RUNTIME_DIR, else /run/ringroad when
// it is writable, else the user's own.
inline std::string runtime_directory() {
  if (auto chosen = path_from_environment("RINGROAD_RUNTIME_DIR"); !chosen.empty()) return chosen;
  if (::access(kSystemDirectory, W_OK | X_OK) == 0) return kSystemDirectory;
  return user_directory(::getuid());
}

inline std::string socket_in(std::string_view directory, NodeId node, std::string_view suffix) {
  return std::string{directory} + "/node-" + std::to_string(node.value) + std::string{suffix};
}

// "node-1.sock" and "-balance" give "node-1-balance".
inline std::string path_beside(std::string_view socket, std::string_view suffix) {
  if (socket.ends_with(kHostSuffix)) socket.remove_suffix(kHostSuffix.size());
  return std::string{socket} + std::string{suffix};
}

// The directories in which a program looks for nodes, never none: $RINGROAD_RUNTIME_DIR alone, or
// the user's own ones, /run/ringroad, and those of the user who called sudo, as far as they are
// there. Those in which a node runs come first.
std::vector<std::string> socket_directories();

// The socket of a node on this machine; where it would be when there is none.
std::string find_socket(NodeId node, std::string_view suffix);

// The nodes with such a socket on this machine, ascending: those of the first directory that has
// any.
std::vector<NodeId> nodes_here(std::string_view suffix);

// Follows the mend of an error which says that nodes_here() found none: nodes that run elsewhere on
// this machine, and how to reach them. Empty when there are none.
std::string nodes_elsewhere(std::string_view suffix);

}  // namespace ringroad::host
