#include "control/core/consensus_trouble.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/core/partition.h"
#include "control/core/problems.h"

namespace ringroad::control {
namespace {

std::string for_long(Nanos time) {
  return time > Nanos{} ? absl::StrCat(" for ", describe_age(time)) : "";
}

std::string changes_text(const ConsensusTrouble& trouble) {
  const std::string often = trouble.leader_changes == 0
                                ? "too often"
                                : absl::StrCat(trouble.leader_changes, " times in the last minute");
  return absl::StrCat("consensus has changed its leader ", often,
                      ": a voter has a slow disk, link or CPU, or hands over whenever it leads. "
                      "A configured /consensus/election_timeout_ms has to exceed two round trips");
}

std::string clock_text(const ConsensusTrouble& trouble) {
  return absl::StrCat("the time of leases has stood still", for_long(trouble.clock_still_for),
                      ": keys and services of dead programs stay, locks among them");
}

// A disk counts as slow for a while after a stall, when its flushes are already quick again.
std::string disk_text(const ConsensusTrouble& trouble) {
  if (trouble.flush_time >= kDiskStallMin) {
    return absl::StrCat("the disk of its consensus log stalls: a flush has waited",
                        for_long(trouble.flush_time), "; fix: ", kDiskStallFix);
  }
  if (trouble.flush_time > Nanos{} && trouble.flush_time < kQuickFlush) {
    return "the disk of its consensus log stalled a moment ago, and is quick again; fix: look for "
           "the cause in the kernel's log (dmesg)";
  }
  const std::string time =
      trouble.flush_time > Nanos{}
          ? absl::StrFormat("takes %.0f ms", static_cast<double>(trouble.flush_time.count) / 1e6)
          : "takes long";
  return absl::StrCat("a flush of its consensus log ", time,
                      ", too long for a leader; fix: a faster disk for /consensus/directory, or "
                      "one of its own");
}

std::string change_text(const ConsensusTrouble& trouble, bool is_byzantine) {
  std::string text =
      absl::StrCat("a change of the members of consensus waits", for_long(trouble.change_waits_for),
                   ": it needs a ", is_byzantine ? "quorum" : "majority", " of the voters");
  if (trouble.silent_voters != 0) {
    absl::StrAppend(&text, ", and no link leads to ", describe_nodes(trouble.silent_voters));
  }
  return text;
}

}  // namespace

std::string describe_lag(const ConsensusTrouble& trouble) {
  std::string text =
      trouble.entries_behind == 0
          ? absl::StrCat("it has lacked entries of consensus", for_long(trouble.behind_for))
          : absl::StrCat("it lacks ", trouble.entries_behind, " entries of consensus, and has ",
                         "lacked some", for_long(trouble.behind_for));
  if (trouble.arriving_bytes_total != 0) {
    absl::StrAppendFormat(&text, "; %.1f of %.1f MB of the leader's snapshot have arrived",
                          static_cast<double>(trouble.arriving_bytes) / 1e6,
                          static_cast<double>(trouble.arriving_bytes_total) / 1e6);
  }
  return text;
}

std::vector<TroubleText> describe(const ConsensusTrouble& trouble, bool is_byzantine) {
  std::vector<TroubleText> texts;
  using enum ProblemKind;
  const auto tell = [&](ProblemKind kind, std::uint16_t problem, bool is_grave, const auto& text) {
    if ((trouble.problems & problem) != 0)
      texts.push_back({kind, problem, is_grave, text(trouble)});
  };
  tell(kBehind, kProblemBehind, true, describe_lag);
  tell(kLeaderChanges, kProblemLeaderChanges, true, changes_text);
  tell(kLeasesStill, kProblemLeasesStill, true, clock_text);
  tell(kChangeWaits, kProblemChangeWaits, false,
       [=](const ConsensusTrouble& own) { return change_text(own, is_byzantine); });
  tell(kSlowDisk, kProblemDiskSlow, trouble.flush_time >= kDiskStallMin, disk_text);
  tell(kSnapshotDamaged, kProblemSnapshotDamaged, false,
       [](const ConsensusTrouble&) -> std::string {
         return "a snapshot on its disk was damaged, and is made again: the disk is suspect; fix: "
                "look "
                "for its errors in the kernel's log (dmesg), and replace it";
       });
  return texts;
}

std::string describe(LostFiles lost) {
  const char* what = "a file of its log";
  if (lost == LostFiles::kDirectory) what = "its log directory";
  if (lost == LostFiles::kIdentity) what = "an identity file of its log";
  if (lost == LostFiles::kSegment) what = "a segment of its log";
  if (lost == LostFiles::kSnapshot) what = "the latest snapshot of its log";
  return absl::StrCat(what, " was deleted, moved or replaced");
}

std::uint32_t ConsensusWatch::count_leader_changes(std::uint64_t total) {
  const std::size_t size = leader_changes_.size();
  const std::uint64_t oldest = leader_changes_[(next_ + size - count_) % size];
  const std::uint64_t changes = count_ == 0 ? 0 : total - std::min(total, oldest);
  leader_changes_[next_] = total;
  next_ = (next_ + 1) % size;
  count_ = std::min(count_ + 1, size);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(changes, ~std::uint32_t{0}));
}

// A control process that has just started doesn't know when the damage was found: it tells of it.
bool ConsensusWatch::has_damage(std::uint64_t snapshots_damaged, Nanos now) {
  if (snapshots_damaged > snapshots_damaged_) damage_seen_ = now;
  snapshots_damaged_ = snapshots_damaged;
  return snapshots_damaged > 0 && now - damage_seen_ < kDamageTold;
}

// After one long stall, the average needs dozens of flushes to fall. An idle member flushes only
// for its test writes, so that would take minutes.
void ConsensusWatch::note_flushes(const ConsensusCounts& counts, Nanos now) {
  const std::uint64_t flushes = counts.log_write.count() - flushes_;
  const std::uint64_t total_ns = counts.log_write.sum() - flushes_ns_;
  const bool were_quick = flushes != 0 && total_ns / flushes < std::uint64_t{kQuickFlush.count};
  if (counts.batches_stored != batches_stored_ && !were_quick) slow_flush_seen_ = now;
  // The flushes that end a stall say nothing about the disk's speed.
  if (flushes != 0 && stalled_for(now) < kDiskStallMin) {
    latest_flush_time_ = Nanos{static_cast<std::int64_t>(total_ns / flushes)};
  }
  // The Byzantine mode writes some records without a flush, and counts no batch for them.
  const bool is_requested = counts.byzantine.is_on
                                ? counts.batches_stored > counts.log_write.count()
                                : counts.last_index > counts.stable_index;
  const bool waits = is_requested && !counts.wants_room && counts.arriving_bytes_total == 0;
  if (!waits) {
    waits_since_.reset();
  } else if (!waits_since_ || flushes != 0 || counts.stable_index != stable_index_) {
    waits_since_ = now;
  }
  stable_index_ = counts.stable_index;
  batches_stored_ = counts.batches_stored;
  flushes_ = counts.log_write.count();
  flushes_ns_ = counts.log_write.sum();
}

// The dataplane measures a flush only when it ends, so a frozen disk shows in no average.
void ConsensusWatch::judge_disk(const ConsensusCounts& counts, Nanos now) {
  note_flushes(counts, now);
  if (stalled_for(now) >= kDiskStallMin) {
    trouble_.problems |= kProblemDiskSlow;
    trouble_.flush_time = stalled_for(now);
  } else if (counts.is_disk_slow && now - slow_flush_seen_ < kFlushTold) {
    trouble_.problems |= kProblemDiskSlow;
    if (latest_flush_time_ > Nanos{} && latest_flush_time_ < kQuickFlush) {
      trouble_.flush_time = latest_flush_time_;
    }
  }
}

// What another problem explains is left out: a consensus that stopped, has no leader or no room.
void ConsensusWatch::tick(const ConsensusCounts& counts, Nanos uptime, Nanos now) {
  trouble_ = {};
  leaderless_looks_ =
      counts.is_here && counts.leader == kNoNode && !counts.is_stopped ? leaderless_looks_ + 1 : 0;
  if (!counts.is_here || counts.is_stopped) return;

  trouble_.leader_changes = count_leader_changes(counts.leader_changes);
  trouble_.entries_behind = counts.entries_behind;
  trouble_.behind_for = counts.behind_for;
  trouble_.arriving_bytes = counts.arriving_bytes;
  trouble_.arriving_bytes_total = counts.arriving_bytes_total;
  trouble_.clock_still_for = counts.clock_still_for;
  trouble_.flush_time = counts.flush_time;
  trouble_.change_waits_for = counts.change_waits_for;

  judge_disk(counts, now);
  const auto judge = [this](std::uint16_t problem, bool is_so) {
    if (is_so) trouble_.problems |= problem;
  };
  const bool is_new = !counts.is_voter || uptime < kCatchUpMax;
  judge(kProblemBehind,
        counts.behind_for >= (is_new ? kCatchUpMax : kBehindMax) && !counts.wants_room);
  judge(kProblemLeaderChanges, trouble_.leader_changes > kLeaderChangesMax);
  // Where leaders change all the time, a look may fall between two of them. Who is behind does not
  // see the time move.
  judge(kProblemLeasesStill, counts.clock_still_for >= kClockStillMax && leaderless_looks_ < 2 &&
                                 counts.behind_for < kClockStillMax);
  judge(kProblemChangeWaits, counts.change_waits_for >= kChangeWaitsMax);
  judge(kProblemSnapshotDamaged, has_damage(counts.snapshots_damaged, now));
}

bool is_catching_up(const ConsensusCounts& counts, Nanos uptime) {
  const bool is_since_start = uptime - counts.behind_for < kBehindMax;
  return counts.is_here && counts.behind_for > Nanos{} &&
         (is_since_start || counts.behind_for >= kBehindMax);
}

bool lags(const ConsensusCounts& counts) {
  return counts.behind_for > kInSyncBehindMax || counts.entries_behind > kInSyncEntriesMax ||
         counts.arriving_bytes_total != 0;
}

}  // namespace ringroad::control
