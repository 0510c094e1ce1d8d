// What a running node's control process reports about its ports. The library does not know them.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "drivers/card_reading.h"

namespace ringroad::gen {

struct NodePorts {
  bool are_all_null = false;
  std::vector<CardReading> cards;
};

// Waits for a second at most. An error says why the control process gave no answer.
absl::StatusOr<NodePorts> ask_for_ports(const std::string& control_socket);

}  // namespace ringroad::gen
