// What is not well with a node's consensus, judged once a second from the counts of its dataplane.
// All limits are here. Elections at the start, a restart, a rolling upgrade and a new member stay
// within them.
//
// Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/core/lifecycle/verdict.h"
#include "control/core/summary.h"
#include "dataplane/base/ids.h"
#include "dataplane/core/consensus_counts.h"

namespace ringroad::control {

// A member that had all entries may lack some for this long.
inline constexpr Nanos kBehindMax = seconds(10);
// A learner, or a node that has just started, may take this long to catch up.
inline constexpr Nanos kCatchUpMax = seconds(60);
// Under load a member in sync is always a little behind.
inline constexpr Nanos kInSyncBehindMax = seconds(1);
inline constexpr std::uint64_t kInSyncEntriesMax = 1'000;
// In a minute. Each node of a rolling restart may lead once.
inline constexpr std::uint64_t kLeaderChangesMax = 5;
// The next leader goes on with the time of leases within a second.
inline constexpr Nanos kClockStillMax = seconds(5);
inline constexpr Nanos kChangeWaitsMax = seconds(3);
// A disk is judged by its latest flushes. It counts as slow for this long after a slow one.
inline constexpr Nanos kFlushTold = seconds(10);
inline constexpr Nanos kQuickFlush = milliseconds(30);
// A disk stalls if one write has waited so long.
inline constexpr Nanos kDiskStallMin = seconds(5);
inline constexpr char kDiskStallFix[] =
    "find the cause with dmesg, and thaw or replace the disk; restarting the node does not help";
// A disk that damaged a snapshot stays suspect.
inline constexpr Nanos kDamageTold = seconds(3'600);

struct ConsensusTrouble {
  std::uint16_t problems = 0;  // of kConsensusProblems
  // The figures. Each is 0 if it is not known, or nothing.
  std::uint32_t leader_changes = 0;  // in the last minute
  std::uint64_t entries_behind = 0;
  Nanos behind_for;
  std::uint64_t arriving_bytes = 0, arriving_bytes_total = 0;  // of the leader's snapshot
  Nanos clock_still_for;
  Nanos flush_time;  // the average; after a stall the latest, and during one its length
  Nanos change_waits_for;
  std::uint64_t silent_voters = 0;  // without a link from here; a mask of node_bit()

  bool operator==(const ConsensusTrouble&) const = default;
};

// One of `problems` in words, without the node's name.
struct TroubleText {
  ProblemKind kind{};
  std::uint16_t problem = 0;
  bool is_grave = false;
  std::string text;
};
std::vector<TroubleText> describe(const ConsensusTrouble& trouble, bool is_byzantine = false);
// "it lacks 1234 entries of consensus, and has lacked some for 38 s"
std::string describe_lag(const ConsensusTrouble& trouble);
// "its log directory was deleted, moved or replaced", without the node's name and the fix.
std::string describe(LostFiles lost);
inline constexpr char kLostFilesFix[] =
    "run ringroad cluster backup FILE now, before any restart. Then move the "
    "files back, or replace this member's data; if most members have lost files, restore the "
    "backup";

class ConsensusWatch {
 public:
  // Once a second. `uptime` is the dataplane's.
  void tick(const ConsensusCounts& counts, Nanos uptime, Nanos now);
  // Another dataplane counts anew.
  void reset() { *this = ConsensusWatch{}; }
  const ConsensusTrouble& trouble() const { return trouble_; }
  // In a row, at which nobody led.
  int leaderless_looks() const { return leaderless_looks_; }

 private:
  std::uint32_t count_leader_changes(std::uint64_t total);
  void note_flushes(const ConsensusCounts& counts, Nanos now);
  void judge_disk(const ConsensusCounts& counts, Nanos now);
  Nanos stalled_for(Nanos now) const { return now - waits_since_.value_or(now); }
  bool has_damage(std::uint64_t snapshots_damaged, Nanos now);

  ConsensusTrouble trouble_;
  int leaderless_looks_ = 0;
  std::array<std::uint64_t, 60> leader_changes_{};  // a minute's totals
  std::size_t next_ = 0, count_ = 0;
  std::uint64_t batches_stored_ = 0, snapshots_damaged_ = 0;
  std::uint64_t flushes_ = 0, flushes_ns_ = 0;  // totals at the last tick
  Nanos latest_flush_time_;                     // the mean of the last tick that saw any
  std::uint64_t stable_index_ = 0;
  std::optional<Nanos> waits_since_;  // for entries to become durable, without progress
  Nanos slow_flush_seen_, damage_seen_;
};

// Whether a member is not ready yet: it lacks entries since its start, or for long.
bool is_catching_up(const ConsensusCounts& counts, Nanos uptime);
// Whether it is too far behind to count as in sync.
bool lags(const ConsensusCounts& counts);

}  // namespace ringroad::control
