#include "control/core/table_problems.h"

#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "dataplane/core/table_fixes.h"

namespace ringroad::control {
namespace {

bool only_pauses_delivery(StateTable table) {
  return table == StateTable::kRunningJobs || table == StateTable::kUnacknowledged;
}

const char* listing_command(StateTable table) {
  switch (table) {
    case StateTable::kKeys:
    case StateTable::kKeyBytes:
      return "registry range";
    case StateTable::kLeases:
      return "registry lease list";
    case StateTable::kSessions:
      return "registry session list";
    case StateTable::kDelayedJobs:
    case StateTable::kJobIds:
    case StateTable::kRunningJobs:
      return "queue list";
    default:
      return "topic list";
  }
}

std::string describe_amount(std::string_view table, std::uint64_t amount) {
  if (!table.ends_with("_bytes")) return absl::StrCat(amount);
  return absl::StrFormat("%.1f MB", static_cast<double>(amount) / 1e6);
}

}  // namespace

std::vector<TableProblem> describe(const TableUses& tables, NodeId smallest_member) {
  std::vector<TableProblem> problems;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const StateTableUse& use = tables[i];
    if (!is_nearly_full(use)) continue;
    const auto table = static_cast<StateTable>(i);
    const char* const name = kStateTableNames[i];
    const bool refuses = is_full(use) && !only_pauses_delivery(table);
    std::string text = absl::StrCat("the cluster's table ", name, " is ",
                                    refuses        ? "full, so writes are refused"
                                    : is_full(use) ? "full, so delivery pauses"
                                                   : "nearly full",
                                    ": ", describe_amount(name, use.used), " of ",
                                    describe_amount(name, use.limit));
    if (use.holder[0] != '\0') {
      absl::StrAppend(&text, "; ", use.holder.data(), " holds ",
                      describe_amount(name, use.holder_used));
    }
    const bool follows_budget = table == StateTable::kMemory || table == StateTable::kConsumerBytes;
    if (follows_budget && smallest_member != kNoNode) {
      absl::StrAppend(&text, "; the budget of node ", smallest_member.value, " sets the limit");
    }
    problems.push_back(
        {.kind = is_full(use) ? ProblemKind::kTableFull : ProblemKind::kTableNearlyFull,
         .is_grave = refuses,
         .text = absl::StrCat(text, "; fix: ", kTableFixes[i]),
         .next = listing_command(table)});
  }
  return problems;
}

}  // namespace ringroad::control
