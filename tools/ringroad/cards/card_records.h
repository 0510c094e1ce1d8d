// The files in /etc that go with a card's binding, next to driverctl's own:
//   - the names of its interfaces, which disappear with the kernel's driver;
//   - a drop-in that lets driverctl bind it again whenever it is plugged in;
//   - for a card that keeps its kernel driver, that a node may take the host's traffic.
//
// `root` stands before /etc and /sys, so that a test can plant its own.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "tools/ringroad/cards/card_binding.h"

namespace ringroad::cli {

// Writes them for a card that goes to DPDK, and removes them for one that goes to the kernel. Call
// it while the card still has its interfaces. Errors begin with a path.
absl::Status record_binding(const CardBinding& binding, const std::string& root = "");

}  // namespace ringroad::cli
