// Which running node a program is to attach to: what --node says, or the only one there is.
#pragma once

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "tools/ringroad-gen/wire_limit.h"

namespace ringroad::gen {

struct NodeChoice {
  std::string config_file;
  std::string socket;
  NodeId node;                              // whose default socket, when the others are empty
  std::string medium;                       // from the configuration; empty: not known
  std::optional<bool> encrypts;             // likewise
  LinkFacts link;                           // likewise
  std::optional<bool> has_only_null_ports;  // likewise
  std::string control_socket;               // likewise
};

// `text` is a configuration file (a name ending in .json), a socket, a node id, or empty. NotFound
// when it is empty and there is no node, or more than one, on this machine.
absl::StatusOr<NodeChoice> choose_node(const std::string& text);

bool has_only_null_ports(const NodeConfig& config);

// "memif (shared memory, MTU 65535)"
std::string medium_of(const NodeConfig& config);

}  // namespace ringroad::gen
