// The files in /etc that go with a card's binding, next to driverctl's own:
//   - the names of its interfaces, which disappear with the kernel's driver;
//   - a drop-in that lets driverctl bind it again whenever it is plugged in;
//   - for a card that keeps its kernel driver, that a node may take the host's traffic;
//   - for a bond, its members and settings, and a drop-in that empties it before a node starts.
//
// `root` stands before /etc and /sys, so that a test can plant its own.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "drivers/kernel_bond.h"
#include "tools/ringroad/cards/card_binding.h"

namespace ringroad::cli {

// Writes them for a card that goes to DPDK, and removes them for one that goes to the kernel. Call
// it while the card still has its interfaces. Errors begin with a path.
absl::Status record_binding(const CardBinding& binding, const std::string& root = "");

// Call it while the kernel's bond still has its members. Errors begin with a path.
absl::Status record_bond(const KernelBond& bond, const std::string& root = "");
void forget_bond(const std::string& name, const std::string& root = "");

}  // namespace ringroad::cli
