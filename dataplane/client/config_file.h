// The keys of a node's configuration file that the library needs.
#pragma once

#include <string>

#include "dataplane/client/dist_net.h"

namespace ringroad::client {

struct ConfigFile {
  raft_node_id_t node_id = DIST_NET_ANY_NODE;  // /local_node/node_id
  std::string socket;                          // /host/socket, or empty
  std::string control_socket;                  // /control/socket, or empty
};

// Finds the socket, and the node expected behind it: by the caller's arguments, then by the file,
// then by the node's default. Without any argument, it is that of the machine's only node. A file
// that contradicts `node_id` is DIST_NET_CONFIGURATION.
dist_net_error_t find_socket(raft_node_id_t node_id, const char* config_file, const char* socket,
                             ConfigFile& found);

// A node of this machine. DIST_NET_ANY_NODE: the one that dist_net_init() named, else the only one.
dist_net_error_t find_node_here(raft_node_id_t wanted, ConfigFile& found);

// The control process's socket: the file's, else the one beside the node's own.
std::string control_socket_of(const ConfigFile& where, raft_node_id_t node_id);

// The node that dist_net_init() named; null before it.
const ConfigFile* default_node();

}  // namespace ringroad::client
