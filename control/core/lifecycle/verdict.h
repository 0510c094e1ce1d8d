// The verdict on a node: whether it is ready, whether it is in sync, and whether it may stop. The
// finders of problems.h only say what is wrong, and on which nodes. One table, in verdict.cc, says
// what follows from each kind of problem. Status, probes, metrics, drains and restarts read this.
//
// Pure.
#pragma once

#include <bitset>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/base/ids.h"

namespace ringroad::control {

struct Problem;

// A verdict gives the first kind that applies as its reason, so causes precede their effects.
enum class ProblemKind : std::uint8_t {
  // The dataplane and its ports.
  kNoDataplane,
  kDataplaneStuck,
  kDataplaneStarting,
  kAllPortsDown,
  kPortDown,
  kPortSilent,
  kPauseFrames,
  kCloudThrottling,
  kBuffersLow,
  kDrops,
  // A member's own consensus.
  kConsensusStopped,
  kFilesLost,
  kNoRoom,
  kStreamsDiskFull,
  kOtherHistory,
  kNoQuorum,
  kNoLeader,
  kAwaitsHistory,
  kNotMember,
  kTwoLeaders,
  kStateDiffers,
  kStreamsDiffer,
  kAbstains,
  kBehind,
  kCatchingUp,
  kLagging,
  // Links.
  kPeerMissing,
  kIsolated,
  kPartition,
  kNodeDown,
  kLinkRefused,
  kLinkDown,
  kLinkPlain,
  kLinkWaits,
  kLoss,
  kPathNarrow,
  kPathSilent,
  // Streams.
  kStreamsNotWhole,
  kStreamsMissing,
  kStreamsRepairing,
  kStreamsChecking,
  kStreamsUnderReplicated,
  kStreamsLost,
  kStreamsLimitReached,
  kJobsWait,
  // The other members.
  kControlSilent,
  kMemberAbsent,
  kOtherMode,
  kLiar,
  kFalseSignatures,
  kMemberUnsynced,
  kLastCopy,
  kOnlyBridge,
  kMembersDiffer,
  kFewVoters,
  // The consensus of the whole cluster.
  kCommitStalled,
  kLeaderChanges,
  kLeasesStill,
  kChangeWaits,
  kSlowDisk,
  kSnapshotDamaged,
  kTableFull,
  kTableNearlyFull,
  // Programs.
  kUnreadMessages,
  kSlowReader,
  kNoReceiver,
  // Settings, certificates and the machine.
  kSettingsDiffer,
  kRestartNeeded,
  kConfigFault,
  kZoneFault,
  kRecordFault,
  kCertificate,
  kNoIssuer,
  kTrust,
  kDiscovery,
  kAuditFault,
  kClockDiffers,
  kCount,
};
inline constexpr std::size_t kProblemKinds = static_cast<std::size_t>(ProblemKind::kCount);

// A row of the table. Its flags apply to the nodes in Problem::affected.
struct ProblemRule {
  enum Flag : std::uint16_t {
    kUnready = 1 << 0,
    kUnsynced = 1 << 1,
    kBlocksStop = 1 << 2,     // of the other members, if the affected node is a member
    kBlocksOwnStop = 1 << 3,  // of the affected node itself
    kRefusesDrain = 1 << 4,   // wherever it blocks a stop, since data or the quorum is at risk
    kDelaysDrain = 1 << 5,    // likewise, but it ends by itself
    kHaltsMember = 1 << 6,    // `raft status` fails
    kAlerts = 1 << 7,         // tools/monitoring has an alert on its dist_problem
    kUnlisted = 1 << 8,       // it is too brief for status, or a listed problem explains it
    kPrivate = 1 << 9,        // its text may name files or processes, so HTTP serves only its name
  };

  ProblemKind kind;
  const char* name;  // stable: in JSON, in the metric dist_problem, and in gossip
  std::uint16_t flags = 0;

  bool has(std::uint16_t any_of) const { return (flags & any_of) != 0; }
};

std::span<const ProblemRule> problem_rules();  // in the order of their kinds
const ProblemRule& rule_of(ProblemKind kind);
// Whether a problem of this name on one member keeps the others from stopping. A name that is empty
// or unknown does.
bool blocks_stop(std::string_view problem_name);

// Each text is one line, and empty if all is well.
struct HealthVerdict {
  std::string unready;                // why programs cannot rely on this node
  std::string unsynced;               // why the cluster cannot rely on it when another member stops
  std::string stop_obstacle;          // why this node may not stop now
  std::vector<std::string> warnings;  // its listed problems that leave it ready

  std::optional<ProblemKind> unsynced_kind{};
  std::string drain_obstacle{};
  bool is_drain_delayed = false;       // waiting removes `drain_obstacle`
  bool is_halted = false;              // one of its problems has kHaltsMember
  std::bitset<kProblemKinds> kinds{};  // of the problems that concern it

  bool has(ProblemKind kind) const { return kinds[static_cast<std::size_t>(kind)]; }
};

// `problems` are those of find_all_problems(). `members` is a mask of node_bit(): the members of
// consensus as `self` knows them, or 0 if it runs none.
HealthVerdict judge_health(std::span<const Problem> problems, NodeId self, std::uint64_t members);

}  // namespace ringroad::control
