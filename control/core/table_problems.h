// Finds the tables of the replicated state that are full or nearly full. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "control/core/lifecycle/verdict.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/table_use.h"

namespace ringroad::control {

// While writes are refused, expiring rows keep a table just below its limit, so it counts as full a
// little earlier.
inline constexpr std::uint64_t kNearlyFullPercent = 80, kFullPercent = 99;

constexpr bool has_reached(const StateTableUse& use, std::uint64_t percent) {
  return use.limit != 0 && use.used * 100 >= use.limit * percent;
}
constexpr bool is_full(const StateTableUse& use) { return has_reached(use, kFullPercent); }
constexpr bool is_nearly_full(const StateTableUse& use) {
  return has_reached(use, kNearlyFullPercent);
}

struct TableProblem {
  ProblemKind kind;
  bool is_grave;     // requests are refused
  std::string text;  // with the largest holder and the fix
  const char* next;  // the command that lists the table's contents
};

std::vector<TableProblem> describe(const TableUses& tables, NodeId smallest_member);

}  // namespace ringroad::control
