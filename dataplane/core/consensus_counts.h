// Counters of a node's consensus, at one instant. The consensus lcore publishes them ten times a
// second, and the io lcore reports them with the node's others. control/metrics/README.md describes
// each.
#pragma once

#include <array>
#include <cstdint>
#include <type_traits>

#include "dataplane/base/histogram.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/lost_files.h"
#include "dataplane/base/table_use.h"
#include "dataplane/core/stream_counts.h"

namespace ringroad {

// Why consensus has stopped on a node.
enum class StopCause : std::uint8_t {
  kDisk,             // its log could not be read or written
  kNeedsUpgrade,     // the cluster uses commands that its release does not know
  kLostLog,          // it lacks entries that it had acknowledged
  kRolledBack,       // its directory is older than a change of members that it took part in
  kTooLittleMemory,  // its budget cannot hold the cluster's data
};

struct ConsensusCounts {
  // A part of the replicated state that has a limit.
  struct Room {
    std::uint64_t used = 0, most = 0;
  };
  // How a request ended, in the order of the replica's outcomes.
  static constexpr std::size_t kOutcomes = 8;

  bool is_here = false;  // consensus is configured on this node; nothing else counts without
  bool is_leader = false;
  bool is_voter = false;
  bool is_drained = false;  // it takes no new work from programs, and hands leadership over
  bool is_stopped = false;  // it takes part no more: what it wrote, or is to apply, failed
  bool wants_room = false;  // on the disk
  NodeId leader;            // whom it follows; kNoNode when nobody leads
  std::uint64_t term = 0;
  std::uint64_t first_index = 0, last_index = 0, stable_index = 0;  // of the log
  std::uint64_t commit_index = 0, applied_index = 0;
  std::uint64_t elections_won = 0;
  std::uint64_t batches_stored = 0, entries_stored = 0, entries_applied = 0;
  std::uint64_t proposals_sent = 0, reads_answered = 0, requests_waiting = 0;
  std::array<std::uint64_t, kOutcomes> answers{};
  std::uint64_t messages_received = 0, messages_sent = 0;  // between the nodes' consensus
  // Dropped ones of these: not understood, refused by the rules, with a false sender.
  std::uint64_t undecodable = 0, refused = 0, misaddressed = 0;
  std::uint64_t not_sent = 0;          // messages that no buffer or link took
  std::uint64_t answers_lost = 0;      // for want of a buffer, or of a program that reads
  std::uint64_t events_missed = 0;     // by the readers of this member's programs
  std::uint64_t publishes_failed = 0;  // of NATS clients that wanted no reply
  std::uint64_t snapshot_index = 0, snapshot_bytes = 0;  // the latest
  std::uint64_t snapshots_made = 0, snapshots_installed = 0, snapshots_refused = 0;
  std::uint64_t snapshots_given_up = 0;  // for want of room on the disk
  std::uint64_t snapshots_damaged = 0;   // own ones that could not be read back
  std::uint64_t snapshot_chunks_sent = 0;
  Nanos snapshot_time;         // making them took, added up
  LatencyHistogram log_write;  // nanoseconds from handing a batch to the log until it was durable
  // How well the node keeps up. A time is 0 where all is well.
  Nanos behind_for;                  // it has lacked committed entries for so long, without a break
  std::uint64_t entries_behind = 0;  // and lacks so many now
  std::uint64_t arriving_bytes = 0, arriving_bytes_total = 0;  // of the leader's snapshot
  std::uint64_t leader_changes = 0;  // terms in which it has followed a leader, or led
  Nanos clock_still_for;             // there are leases or sessions, and their time has not moved
  Nanos flush_time;                  // of the log, a moving average
  bool is_disk_slow = false;         // flushes take so long that another node should lead
  bool checks_streams = false;       // it may lack entries of streams that it has to keep
  LostFiles lost_files{};            // of its log directory
  Nanos change_waits_for;            // the oldest change of members that was asked for here
  // Of the replicated state.
  Room keys, key_bytes, leases, sessions, program_log_bytes;
  StreamCounts streams;
  // Sets of nodes have bit n - 1 for node n. These have lately sent messages of the other mode.
  std::uint64_t of_other_mode = 0;
  std::uint64_t members = 0;  // voters and learners

  // Whether the members have one history and one state, and can commit.
  struct Agreement {
    // A node's writes do not commit if its own probe has waited so long.
    static constexpr Nanos kCommitWaitMax = seconds(5);

    std::uint64_t history = 0;    // its id; 0: it has none yet
    bool awaits_history = false;  // restored, and no majority of the restored members has met yet
    StopCause stop_cause = StopCause::kDisk;  // if `is_stopped`
    // How long this member's probe has waited for its commit. 0 while it catches up.
    Nanos commit_waits_for;
    // Sets of peers. These are refused, and refuse this node.
    std::uint64_t of_other_history = 0;
    // By the latest comparison of the state's digest with each. If more differ than are equal
    // (counting this node), this node is the likely culprit.
    std::uint64_t state_differs_from = 0, state_equals = 0;
    std::uint64_t streams_differ_from = 0;  // keepers with other contents of some stream
    std::uint64_t lasting_leaders = 0;      // two or more that lead at once, possibly this node
    std::uint64_t digests_compared = 0;

    bool is_stalled() const { return commit_waits_for >= kCommitWaitMax; }
    bool is_broken() const {
      return is_stalled() ||
             (of_other_history | state_differs_from | streams_differ_from | lasting_leaders) != 0;
    }
  } agreement;

  // There, `leader` leads the present slot, `term` is the epoch, and nobody is elected. The indexes
  // of the log count this node's records, `commit_index` and `applied_index` the cluster's commands
  // and blocks, and `entries_behind` slots.
  struct Byzantine {
    bool is_on = false;
    bool abstains = false;  // its disk may have lost a vote of this slot, so it casts none
    std::uint64_t epoch = 0;
    std::uint64_t slot = 0, finalized_slot = 0, applied_slot = 0;  // numbers within the epoch
    std::uint64_t voters = 0;
    std::uint64_t heard = 0;    // voters that have spoken lately, and this node
    std::uint64_t accused = 0;  // members against which there is evidence
    std::uint64_t forgers = 0;  // peers that have sent a false signature in the last minute
    std::uint64_t liars_max = 0, quorum = 0;  // counts of voters
    std::uint64_t blocks_proposed = 0, blocks_committed = 0, windows_skipped = 0, timeouts = 0;
    std::uint64_t signatures_checked = 0, signatures_bad = 0;
    std::uint64_t repair_bytes = 0;  // sent to members that lack something
  } byzantine;

  TableUses tables{};
  NodeId smallest_member;                 // whose memory budget sets the limits; kNoNode: none does
  std::uint64_t voters_without_zone = 0;  // as far as this node knows; only with quorum_zones
};
static_assert(std::is_trivially_copyable_v<ConsensusCounts>);

}  // namespace ringroad
