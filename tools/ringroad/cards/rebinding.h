// Carries out a planned binding: runs its commands, and keeps its records (card_records.h). If a
// card or a bond cannot go to DPDK, it is put back as it was, and the error says whether that
// worked.
//
// `root` stands before /sys and /etc, so that a test can plant its own.
#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "tools/ringroad/cards/bond_binding.h"
#include "tools/ringroad/cards/card_binding.h"

namespace ringroad::cli {

using RunCommand = std::function<absl::Status(const CommandLine&)>;

// Also for a card that is bound already: driverctl keeps no records.
absl::Status rebind(const CardBinding& binding, const RunCommand& run,
                    const std::string& root = "");
absl::Status rebind(const BondBinding& binding, const RunCommand& run,
                    const std::string& root = "");

}  // namespace ringroad::cli
