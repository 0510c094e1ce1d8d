// What the certificate thread leaves for the event loop: messages to peers, and lines for the log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "control/base/log.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

struct Outbox {
  // A message may be lost. Its protocol sends it again.
  void send(NodeId peer, std::vector<std::byte> message) {
    if (!message.empty()) messages.emplace_back(peer, std::move(message));
  }
  void log(std::function<void(Log&)> line) { lines.push_back(std::move(line)); }

  std::vector<std::pair<NodeId, std::vector<std::byte>>> messages;
  std::vector<std::function<void(Log&)>> lines;
};

// What the event loop knows about the node's place in the cluster.
struct Standing {
  bool is_attached = false;   // to the dataplane
  std::uint64_t members = 0;  // of the consensus configuration; 0: not known
};

}  // namespace ringroad::control
