// The default paths of a node's sockets.
#include "dataplane/config/config.h"
#include "dataplane/host/socket_path.h"

namespace ringroad {

std::string runtime_directory() { return host::runtime_directory(); }

std::string default_host_socket(NodeId node) {
  return host::socket_in(runtime_directory(), node, host::kHostSuffix);
}

std::string default_metrics_listen(NodeId node) {
  constexpr int kPortBase = 8'900;
  return "127.0.0.1:" + std::to_string(kPortBase + node.value);
}

std::string default_control_socket(NodeId node) {
  return host::socket_in(runtime_directory(), node, host::kControlSuffix);
}

std::string default_tls_directory(NodeId node) {
  return absl::StrCat("/etc/ringroad/tls/node-", node.value);
}

}  // namespace ringroad
