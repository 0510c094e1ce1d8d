// Counts each kind of fault and change, in one run or in many. Each is counted where it takes
// effect, not where it was drawn: a kind with the count 0 was not tested.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace ringroad::raft::sim {

enum class Fault : std::uint8_t {
  // Nodes.
  kPowerLost,
  kKilled,
  kRestartedAtOnce,  // within the time of a lease
  kPaused,
  kClockFast,  // nodes whose clocks run at the bound that leases allow
  kClockSlow,
  // Crashes at an operation of the disk.
  kCrashAtWrite,
  kCrashAtFlush,
  kCrashAtRename,
  kCrashAtDirectoryFlush,
  // Faults of disks.
  kWriteLost,
  kWriteTorn,
  kWriteMisdirected,
  kRenameLost,
  kBitRotInLog,
  kBitRotInSnapshot,
  kDamageFound,
  kDiskFull,  // writes refused
  kDiskStuck,
  kDiskSlow,
  kWriteError,
  kFlushError,
  kRenameError,
  kReadError,
  kReadFlip,
  // The network: messages, or frames of links.
  kLost,
  kDuplicated,
  kReordered,
  kCutInTwo,
  kCutBridge,  // in two, but for one node
  kCutAlone,
  kCutDeaf,
  kCutMute,
  kCutPairs,
  kLeaderCutAtLeaseEnd,
  kFollowerCutBeforeLeaseEnd,
  kTermToldUnderPromise,
  // Changes of the membership, as they are committed.
  kVoterAdded,
  kVoterRemoved,
  kVoterDemoted,
  kLearnerAdded,
  kLearnerPromoted,
  kLearnerRemoved,
  kJointEntered,
  kJointLeft,
  kChangeRefused,
  kDamagedReplaced,
  // Snapshots and leadership.
  kSnapshotMade,
  kSnapshotInstalled,
  kTransferAsked,
  kTransferTaken,
  kForgot,
  kCampaigned,
  kZoneRuleDegraded,
  kDrained,
  kBitRotWhileRunning,
  kBackedUp,
};
inline constexpr std::size_t kFaults = static_cast<std::size_t>(Fault::kBackedUp) + 1;
std::string_view name_of(Fault fault);

class Tally {
 public:
  void add(Fault fault, std::uint64_t times = 1) { counts_[place(fault)] += times; }
  void add(const Tally& other) {
    for (std::size_t i = 0; i < kFaults; ++i) counts_[i] += other.counts_[i];
  }
  std::uint64_t operator[](Fault fault) const { return counts_[place(fault)]; }

 private:
  static std::size_t place(Fault fault) { return static_cast<std::size_t>(fault); }
  std::array<std::uint64_t, kFaults> counts_{};
};

}  // namespace ringroad::raft::sim
