// Plants classic mistakes in the core, the log and the replica, one at a time. Fails if the
// simulator does not find one.
//
//   planted_bugs [--search N] [--bug NAME] [--processes P] [--explain]
//
// The tables below hold a seed for each mistake, in direct mode. A change of the code or of the
// simulator changes all runs. If a seed then misses its mistake, the program searches seeds 1 to N
// (default: 10,000) and prints one that finds it, for the table. That world has to hold without the
// mistake.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <string>
#include <vector>

#include "consensus/core/planted.h"
#include "consensus/log/planted.h"
#include "dataplane/system/command_line.h"
#include "tests/sim/consensus/explain.h"
#include "tests/sim/consensus/runner.h"
#include "tests/sim/consensus/situations.h"
#include "tests/sim/consensus/tap.h"
#include "tests/unit/consensus/late_change.h"

namespace {

using namespace ringroad::raft;
using namespace ringroad::raft::sim;

template <typename Bug>
struct Known {
  Bug bug;
  const char* name;
  std::uint64_t seed;
  bool stops_progress = false;  // found by what a healed cluster does not come to
};

constexpr Known<Bug> kCoreBugs[] = {
    {Bug::kVoteNotDurable, "vote_not_durable", 1},
    {Bug::kLeadsBeforeOwnVoteIsDurable, "leads_before_own_vote_is_durable", 16},
    {Bug::kTermNotDurable, "term_not_durable", 1},
    {Bug::kAcknowledgedBeforeFlush, "acknowledged_before_flush", 1},
    {Bug::kOldTermCommittedByCounting, "old_term_committed_by_counting", 4},
    {Bug::kNoUpToDateCheck, "no_up_to_date_check", 5},
    {Bug::kUpToDateByLengthOnly, "up_to_date_by_length_only", 37},
    {Bug::kPreVoteSkipped, "pre_vote_skipped", 2},
    {Bug::kVotesTwice, "votes_twice", 5},
    {Bug::kUnmatchedCommitLearned, "unmatched_commit_learned", 2310},
    {Bug::kNoPreviousCheck, "no_previous_check", 37},
    {Bug::kRejectCounted, "reject_counted", 1},
    {Bug::kHeartbeatCommitsBeyondMatch, "heartbeat_commits_beyond_match", 2},
    {Bug::kAppendCommitsBeyondMatch, "append_commits_beyond_match", 1},
    {Bug::kConflictKept, "conflict_kept", 7},
    {Bug::kStaleLeaderReads, "stale_leader_reads", 37},
    {Bug::kReadBeforeFirstCommit, "read_before_first_commit", 30},
    {Bug::kLeaseWithoutDrift, "lease_without_drift", 1382},
    {Bug::kLeaseNotPromised, "lease_not_promised", 218},
    {Bug::kNoPromiseAfterRestart, "no_promise_after_restart", 218},
    {Bug::kPromiseOfOneTerm, "promise_of_one_term", 860},
    {Bug::kPromiseShortened, "promise_shortened", 4250},
    {Bug::kLeaseKeptInTransfer, "lease_kept_in_transfer", 24},
    {Bug::kZoneRuleIgnored, "zone_rule_ignored", 7},
    {Bug::kJointOutgoingIgnored, "joint_outgoing_ignored", 47},
    {Bug::kLearnersVote, "learners_vote", 11},
    {Bug::kChangeBeforeLastIsApplied, "change_before_last_is_applied", 19},
    {Bug::kChunkGapTaken, "chunk_gap_taken", 164},
    {Bug::kSnapshotOverNewer, "snapshot_over_newer", 4},
    {Bug::kSnapshotTakenForMatch, "snapshot_taken_for_match", 37},
    {Bug::kReluctanceIgnored, "reluctance_ignored", 54, true},
};
// look_for_late_change() and look_for_short_promise() have the other two.
static_assert(std::size(kCoreBugs) == kBugs - 3, "one line for each");

constexpr Known<durable::Bug> kLogBugs[] = {
    {durable::Bug::kFlushSkipped, "flush_skipped", 1},
    {durable::Bug::kWriteErrorIgnored, "write_error_ignored", 2},
    {durable::Bug::kFlushErrorIgnored, "flush_error_ignored", 2},
    {durable::Bug::kNameNotFlushed, "name_not_flushed", 39},
    {durable::Bug::kSegmentNameNotFlushed, "segment_name_not_flushed", 4},
    {durable::Bug::kDataNotFlushed, "data_not_flushed", 13},
    {durable::Bug::kHardStateLeftOut, "hard_state_left_out", 11},
    {durable::Bug::kRestoreKeepsEntries, "restore_keeps_entries", 4},
    {durable::Bug::kGoesBeforeNextIsDurable, "goes_before_next_is_durable", 743},
    {durable::Bug::kReleasedTooEarly, "released_too_early", 3},
    {durable::Bug::kTailNotWrittenAgain, "tail_not_written_again", 49},
    {durable::Bug::kCutNotZeroed, "cut_not_zeroed", 64},
    {durable::Bug::kChecksumIgnored, "checksum_ignored", 4},
    {durable::Bug::kOldLifeTaken, "old_life_taken", 31},
    {durable::Bug::kDamageTakenForTornTail, "damage_taken_for_torn_tail", 37},
    {durable::Bug::kTornTailTakenForDamage, "torn_tail_taken_for_damage", 19},
    {durable::Bug::kHardStateOfHeader, "hard_state_of_header", 1},
    {durable::Bug::kDroppedEntriesKept, "dropped_entries_kept", 29},
    {durable::Bug::kOlderSnapshotTaken, "older_snapshot_taken", 29},
    {durable::Bug::kLossForgotten, "loss_forgotten", 82},
    {durable::Bug::kAnsweredBeforeStored, "answered_before_stored", 1},
    {durable::Bug::kReadBeforeApplied, "read_before_applied", 7},
    {durable::Bug::kSessionsLostInSnapshot, "sessions_lost_in_snapshot", 4},
    {durable::Bug::kChangeDoneWhenProposed, "change_done_when_proposed", 11},
    {durable::Bug::kOwnSnapshotFirst, "own_snapshot_first", 25, true},
    {durable::Bug::kClockBeginsAnew, "clock_begins_anew", 23, true},
    {durable::Bug::kDamagedSnapshotKept, "damaged_snapshot_kept", 478, true},
};

struct Situated {
  durable::Bug bug;
  const char* name;
  std::string (*situation)();
};
constexpr Situated kSituatedBugs[] = {
    {durable::Bug::kLogCutUnderSnapshot, "log_cut_under_snapshot", catch_up_beside_writers},
    {durable::Bug::kReadingEndsBesideWrites, "reading_ends_beside_writes", back_up_beside_writers},
    {durable::Bug::kClockWaitsForWriters, "clock_waits_for_writers", keep_time_beside_writers},
    {durable::Bug::kQuorumNotChecked, "quorum_not_checked", remove_beside_a_dead_voter},
};
static_assert(std::size(kLogBugs) + std::size(kSituatedBugs) == durable::kBugs - 1,
              "one line for each");

struct Options {
  std::uint64_t search = 10'000;
  unsigned processes = 2;
  std::string only;
  bool explains = false;
};

struct Found {
  std::uint64_t seed = 0;  // 0: not found
  std::string failure;
};

Scenario scenario_of(std::uint64_t seed) { return draw_scenario(seed, Mode::kDirect); }

// Seeds 1 to `count`, the promising ones first. What stops progress mostly needs load. For other
// mistakes, worlds without load are as good and cost half as much.
std::vector<std::uint64_t> seeds_to_try(std::uint64_t count, bool stops_progress) {
  std::vector<std::uint64_t> seeds;
  std::vector<std::uint64_t> others;
  for (std::uint64_t seed = 1; seed <= count; ++seed) {
    const bool is_promising = (scenario_of(seed).load.writers > 0) == stops_progress;
    (is_promising ? seeds : others).push_back(seed);
  }
  seeds.insert(seeds.end(), others.begin(), others.end());
  return seeds;
}

// The first of the seeds that finds the planted bug. Reports come in any order, so the search waits
// for all seeds before a find.
Found search(const std::vector<std::uint64_t>& seeds, unsigned processes, bool stops_progress) {
  std::size_t first = seeds.size();
  std::string failure;
  std::vector<bool> is_done(seeds.size());
  const auto make = [&seeds](std::uint64_t place) { return scenario_of(seeds[place]); };
  run_seeds(0, seeds.size(), processes, make, [&](std::uint64_t place, const Report& report) {
    is_done[place] = true;
    const bool finds =
        !report.failure.empty() && is_about_progress(kind_of(report.failure)) == stops_progress;
    if (finds && place < first) {
      first = place;
      failure = report.failure.substr(0, report.failure.find('\n'));
    }
    const auto end = is_done.begin() + static_cast<std::ptrdiff_t>(first);
    return first == seeds.size() || std::find(is_done.begin(), end, false) != end;
  });
  return first == seeds.size() ? Found{} : Found{seeds[first], failure};
}

template <typename Bug>
void look_for(Tap& tap, const Options& options, const Known<Bug>& known, Bug& planted) {
  const std::string name = known.name;
  const bool stops_progress = known.stops_progress;
  planted = known.bug;
  Found found = search({known.seed}, 1, stops_progress);
  if (found.seed == 0) {
    std::printf("# %s: not by seed %" PRIu64 " any more\n", name.c_str(), known.seed);
    found = search(seeds_to_try(options.search, stops_progress), options.processes, stops_progress);
  }
  planted = Bug::kNone;
  const bool fails_anyway = found.seed != 0 && search({found.seed}, 1, stops_progress).seed != 0;
  planted = known.bug;
  tap.tell(found.seed != 0 && !fails_anyway, name + " is found");
  if (fails_anyway) std::printf("# this world fails without it, too\n");
  if (found.seed == 0) {
    std::printf("# not in %" PRIu64 " seeds\n", options.search);
    return;
  }
  std::printf("# by seed %" PRIu64 ": %s\n", found.seed, found.failure.c_str());
  if (!options.explains) return;
  Report report;
  report.failure = found.failure;
  explain("", scenario_of(found.seed), report);
}

template <typename Bug, std::size_t N>
void look_for_each(Tap& tap, const Options& options, const Known<Bug> (&bugs)[N], Bug& planted) {
  for (const Known<Bug>& known : bugs) {
    if (!options.only.empty() && options.only != known.name) continue;
    look_for(tap, options, known, planted);
    planted = Bug::kNone;
  }
}

// A replica applies committed entries before its core gets a snapshot, so no world has this case.
void look_for_late_change(Tap& tap, const Options& options) {
  if (!options.only.empty() && options.only != "late_change_applied") return;
  const NodeSet right = test::voters_after_late_change();
  planted_bug = Bug::kLateChangeApplied;
  tap.tell(test::voters_after_late_change() != right,
           "late_change_applied is found by a unit test");
  planted_bug = Bug::kNone;
}

void look_for_short_promise(Tap& tap, const Options& options) {
  if (!options.only.empty() && options.only != "short_promise_after_restart") return;
  planted_bug = Bug::kShortPromiseAfterRestart;
  const std::string failure = restart_under_a_far_leaders_lease();
  planted_bug = Bug::kNone;
  tap.tell(!failure.empty() && restart_under_a_far_leaders_lease().empty(),
           "short_promise_after_restart is found");
  std::printf("# by its situation: %s\n", failure.c_str());
}

void look_in_situations(Tap& tap, const Options& options) {
  for (const Situated& known : kSituatedBugs) {
    if (!options.only.empty() && options.only != known.name) continue;
    durable::planted_bug = known.bug;
    const std::string failure = known.situation();
    durable::planted_bug = durable::Bug::kNone;
    tap.tell(!failure.empty() && known.situation().empty(), std::string(known.name) + " is found");
    std::printf("# by its situation: %s\n", failure.c_str());
  }
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  ringroad::args::App app{"Planted bugs, and whether the simulator finds them"};
  app.add_option("--search", options.search, "search so many seeds")->capture_default_str();
  app.add_option("--bug", options.only, "only this one");
  app.add_option("--processes", options.processes, "at a time")
      ->check(ringroad::args::range(1, 64))
      ->capture_default_str();
  app.add_flag("--explain", options.explains,
               "print the smallest run that finds it, and its last events");
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  Tap tap;
  look_for_each(tap, options, kCoreBugs, planted_bug);
  look_for_each(tap, options, kLogBugs, durable::planted_bug);
  look_in_situations(tap, options);
  look_for_late_change(tap, options);
  look_for_short_promise(tap, options);
  return tap.finish();
}
