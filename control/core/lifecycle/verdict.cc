#include "control/core/lifecycle/verdict.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "control/core/problems.h"

namespace ringroad::control {
namespace {

using enum ProblemKind;
using enum ProblemRule::Flag;

// A member that is not in sync is no help when another one stops.
constexpr std::uint16_t kNotInSync = kUnsynced | kBlocksStop;
constexpr std::uint16_t kOutOfService = kUnready | kNotInSync;

// A test compares this table with tools/manual/troubleshooting.md and tools/monitoring/alerts.py.
constexpr ProblemRule kRules[] = {
    {kNoDataplane, "no_dataplane", kOutOfService | kAlerts},
    {kDataplaneStuck, "dataplane_stuck", kOutOfService | kAlerts},
    {kDataplaneStarting, "dataplane_starting", kOutOfService | kBlocksOwnStop | kUnlisted},
    {kAllPortsDown, "all_ports_down", kOutOfService},
    {kPortDown, "port_down"},
    {kPortSilent, "port_silent"},
    {kPauseFrames, "pause_frames"},
    {kCloudThrottling, "cloud_throttling"},
    {kBuffersLow, "buffers_low"},
    {kDrops, "drops"},
    {kConsensusStopped, "consensus_stopped", kOutOfService | kHaltsMember | kAlerts},
    {kFilesLost, "files_lost",
     kOutOfService | kBlocksOwnStop | kRefusesDrain | kHaltsMember | kAlerts},
    {kNoRoom, "no_room", kNotInSync | kHaltsMember | kAlerts},
    {kStreamsDiskFull, "streams_disk_full", kNotInSync | kAlerts},
    {kOtherHistory, "other_history", kOutOfService | kAlerts},
    {kNoQuorum, "no_quorum", kOutOfService | kUnlisted},
    {kNoLeader, "no_leader", kOutOfService},
    {kAwaitsHistory, "awaits_history", kNotInSync | kUnlisted},
    {kNotMember, "not_member", kUnready | kUnlisted},
    {kTwoLeaders, "two_leaders", kOutOfService | kAlerts},
    {kStateDiffers, "state_differs", kOutOfService | kAlerts},
    {kStreamsDiffer, "streams_differ", kOutOfService | kAlerts},
    {kAbstains, "abstains", kNotInSync},
    {kBehind, "behind", kOutOfService | kAlerts},
    {kCatchingUp, "catching_up", kUnready | kUnlisted},
    {kLagging, "lagging", kNotInSync | kUnlisted},
    {kPeerMissing, "peer_missing", kUnready | kUnlisted},
    {kIsolated, "isolated", kBlocksStop},
    {kPartition, "partition", kBlocksStop},
    {kNodeDown, "node_down", kBlocksStop},
    {kLinkRefused, "link_refused", kBlocksStop | kPrivate},
    {kLinkDown, "link_down", kBlocksStop},
    {kLinkPlain, "link_plain"},
    {kLinkWaits, "link_waits", kAlerts},
    {kLoss, "loss", kAlerts},
    {kPathNarrow, "path_narrow"},
    {kPathSilent, "path_silent"},
    {kStreamsNotWhole, "streams_not_whole", kNotInSync | kUnlisted},
    {kStreamsMissing, "streams_missing", kNotInSync | kRefusesDrain | kAlerts},
    {kStreamsRepairing, "streams_repairing", kNotInSync | kDelaysDrain | kAlerts},
    {kStreamsChecking, "streams_checking", kNotInSync | kDelaysDrain | kAlerts},
    {kStreamsUnderReplicated, "streams_under_replicated", kAlerts},
    {kStreamsLost, "streams_lost", kAlerts},
    {kStreamsLimitReached, "streams_limit_reached"},
    {kJobsWait, "jobs_wait", kAlerts},
    {kControlSilent, "control_silent", kBlocksStop},
    {kMemberAbsent, "member_absent", kBlocksStop},
    {kOtherMode, "other_mode", kBlocksStop},
    {kLiar, "liar", kBlocksStop | kHaltsMember | kAlerts},
    {kFalseSignatures, "false_signatures", kBlocksStop | kAlerts},
    {kMemberUnsynced, "member_unsynced", kBlocksStop | kUnlisted},
    {kLastCopy, "last_copy", kBlocksOwnStop | kRefusesDrain | kUnlisted},
    {kOnlyBridge, "only_bridge", kBlocksOwnStop | kRefusesDrain | kUnlisted},
    {kMembersDiffer, "members_differ"},
    {kFewVoters, "few_voters"},
    {kCommitStalled, "commit_stalled", kOutOfService | kAlerts},
    {kLeaderChanges, "leader_changes", kAlerts},
    {kLeasesStill, "leases_still", kAlerts},
    {kChangeWaits, "change_waits", kAlerts},
    {kSlowDisk, "slow_disk"},
    {kSnapshotDamaged, "snapshot_damaged", kAlerts},
    {kTableFull, "table_full", kAlerts},
    {kTableNearlyFull, "table_nearly_full", kAlerts},
    {kUnreadMessages, "unread_messages", kAlerts | kPrivate},
    {kSlowReader, "slow_reader", kPrivate},
    {kNoReceiver, "no_receiver", kAlerts},
    {kSettingsDiffer, "settings_differ", kAlerts},
    {kRestartNeeded, "restart_needed"},
    {kConfigFault, "config_fault", kPrivate},
    {kZoneFault, "zone_fault"},
    {kRecordFault, "record_fault", kPrivate},
    {kCertificate, "certificate", kPrivate},
    {kNoIssuer, "no_issuer", kPrivate},
    {kTrust, "trust", kPrivate},
    {kDiscovery, "discovery", kPrivate},
    {kAuditFault, "audit_fault", kPrivate},
    {kClockDiffers, "clock_differs"},
};

constexpr bool has_each_kind_in_order() {
  for (std::size_t i = 0; i < std::size(kRules); ++i) {
    if (kRules[i].kind != static_cast<ProblemKind>(i)) return false;
  }
  return std::size(kRules) == kProblemKinds;
}
static_assert(has_each_kind_in_order());

// The problem of the first kind among those that have one of `flags` and pass `applies`; or null.
const Problem* first_with(std::span<const Problem> problems, std::uint16_t flags, auto applies) {
  const Problem* first = nullptr;
  for (const Problem& problem : problems) {
    if (!rule_of(problem.kind).has(flags) || !applies(problem)) continue;
    if (first == nullptr || problem.kind < first->kind) first = &problem;
  }
  return first;
}

std::string text_or_empty(const Problem* problem) {
  return problem == nullptr ? "" : problem->text;
}

bool makes_unready(const Problem& problem, NodeId self) {
  return rule_of(problem.kind).has(kUnready) &&
         has_node(problem.affected & ~problem.still_ready, self);
}

void note_problem(const Problem& problem, NodeId self, HealthVerdict& verdict) {
  const ProblemRule& rule = rule_of(problem.kind);
  // A full table that only pauses delivery must not raise the alert for refused writes.
  const bool only_pauses =
      problem.kind == kTableFull && problem.severity == ProblemSeverity::kWarning;
  verdict.kinds.set(static_cast<std::size_t>(only_pauses ? kTableNearlyFull : problem.kind));
  if (problem.kind == kAllPortsDown) verdict.kinds.set(static_cast<std::size_t>(kPortDown));
  verdict.is_halted |= rule.has(kHaltsMember);
  if (rule.has(kUnlisted) || makes_unready(problem, self)) return;
  verdict.warnings.push_back(rule.has(kPrivate)
                                 ? absl::StrCat("node ", problem.node.value, ": ", rule.name,
                                                "; next: ringroad cluster status")
                                 : problem.text);
}

}  // namespace

std::span<const ProblemRule> problem_rules() { return kRules; }

const ProblemRule& rule_of(ProblemKind kind) { return kRules[static_cast<std::size_t>(kind)]; }

bool blocks_stop(std::string_view problem_name) {
  const auto* const rule = std::ranges::find(kRules, problem_name, &ProblemRule::name);
  return rule == std::end(kRules) || rule->has(kBlocksStop | kBlocksOwnStop);
}

HealthVerdict judge_health(std::span<const Problem> problems, NodeId self, std::uint64_t members) {
  HealthVerdict verdict;
  for (const Problem& problem : problems) {
    if (concerns(problem, self)) note_problem(problem, self, verdict);
  }
  verdict.unready = text_or_empty(first_with(
      problems, kUnready, [&](const Problem& problem) { return makes_unready(problem, self); }));
  const Problem* const unsynced = first_with(problems, kUnsynced, [&](const Problem& problem) {
    return has_node(problem.affected, self);
  });
  verdict.unsynced = text_or_empty(unsynced);
  if (unsynced != nullptr) verdict.unsynced_kind = unsynced->kind;

  // Nobody needs the vote or the copies of a node that is no member.
  const std::uint64_t others = has_node(members, self) ? members & ~node_bit(self) : 0;
  const auto blocks = [&](const Problem& problem) {
    const ProblemRule& rule = rule_of(problem.kind);
    return (rule.has(kBlocksStop) && (problem.affected & others) != 0) ||
           (rule.has(kBlocksOwnStop) && has_node(problem.affected, self));
  };
  verdict.stop_obstacle = text_or_empty(first_with(problems, kBlocksStop | kBlocksOwnStop, blocks));
  const Problem* const refusal = first_with(problems, kRefusesDrain, blocks);
  const Problem* const delay = first_with(problems, kDelaysDrain, blocks);
  verdict.drain_obstacle = text_or_empty(refusal != nullptr ? refusal : delay);
  verdict.is_drain_delayed = refusal == nullptr && delay != nullptr;
  return verdict;
}

}  // namespace ringroad::control
