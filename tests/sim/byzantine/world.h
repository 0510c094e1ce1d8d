// Runs one scenario: Simplex cores with a network, disks and checkers in virtual time. After the
// last round, each honest member has to get a command and a read done.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "tests/sim/byzantine/scenario.h"

namespace ringroad::byzantine::twins {

enum Event : std::uint8_t {
  kBlocks,
  kBlocksInTrouble,
  kSkips,
  kEvidence,
  kForgeries,
  kRestarts,
  kRecordsLost,
  kRestores,
  kChanges,
  kClockRounds,
  kReads,
  kEvents,
};
inline constexpr const char* kEventNames[kEvents] = {
    "blocks committed",   "blocks committed before the healing",
    "windows skipped",    "liars found by evidence",
    "false signatures",   "restarts",
    "records lost",       "snapshots installed",
    "changes of members", "rounds of the clock",
    "reads answered"};

struct Report {
  std::string failure;  // "kind: details". Empty: none.
  std::array<std::uint64_t, kEvents> counts{};
  std::uint64_t writes = 0;        // of the scenario's load
  bool was_joiner_misled = false;  // it believed in a false snapshot before it was added
};

// With `traces` it prints each item and each commit.
Report run(const Scenario& scenario, bool traces = false);
// Nothing was wrong, but the healed cluster did not get its work done.
bool is_about_progress(const std::string& failure);

}  // namespace ringroad::byzantine::twins
