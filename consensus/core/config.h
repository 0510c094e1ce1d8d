// A node's timeouts and limits, and its choices between safety and speed. Plain values. Call
// validate() before you construct a Raft, which keeps a copy. Only `zones` and `zone_loss` may
// change while the Raft runs.
//
// Times are in ns of the node's own clock. Limits in bytes count payloads, or entries as stored
// (entry.h) where it says so; kNoLimit is none. Quorums are no option: nothing here makes an entry
// count as committed that a majority does not have.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "absl/status/status.h"
#include "consensus/core/node_set.h"
#include "consensus/core/quorum.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad::raft {

inline constexpr std::uint64_t kNoLimit = ~std::uint64_t{0};
// Election priority counts no further below the highest than this.
inline constexpr int kPriorityLevelsMax = 4;

// The longest promise that a timeout which follows round trips makes. It allows a steady lease over
// 300 ms. A restarted node has to wait this long before it votes.
inline constexpr Nanos kFollowingPromiseMax = milliseconds(500);

// The measured round trip to each node, by id. 0: it is not known, or its link is down.
using RoundTrips = std::array<Nanos, kNodesMax + 1>;

// Where the answer to "is my leader still the leader" comes from (thesis 6.4, 6.4.1). A read asks
// for one, a node's configuration says what there is.
enum class ReadMode : std::uint8_t {
  kSafe,   // a round of heartbeats
  kLease,  // the clocks of a quorum, where they allow; else a round of heartbeats
};

// The zone rule's behaviour when every voter outside one zone has been silent for an election
// timeout. A change of the membership does not help by itself, since its entry commits by the same
// rule.
enum class ZoneLossPolicy : std::uint8_t {
  kWait,     // nothing commits until another zone is back, or an operator says kDegrade
  kDegrade,  // the plain quorum commits, and status() says so, until a voter elsewhere answers
};

struct Config {
  NodeId id = kNoNode;
  // A follower without a leader campaigns after [election_timeout, 2 election_timeout), drawn anew
  // each time (thesis 3.4). For each level below the highest priority it waits half an
  // election_timeout longer.
  Nanos election_timeout = milliseconds(150);
  // The election timeout grows with the round trips, and after failed elections (timers.cc).
  bool follows_round_trips = false;
  Nanos heartbeat_interval = milliseconds(50);
  // The step in which timeouts are drawn.
  Nanos timeout_step = milliseconds(1);

  bool pre_vote = true;
  bool check_quorum = true;
  // kLease: this node promises its leaders their leases, and has one itself when it leads. Reads
  // that do not ask for it take a round all the same.
  ReadMode read_mode = ReadMode::kSafe;
  // For leases: how much faster or slower than true time any clock of the cluster may run. A leader
  // counts its followers' promises by the slowest clock, and a follower keeps them by the fastest.
  std::uint32_t clock_drift_ppm_max = 10'000;
  bool step_down_on_removal = true;
  // A leader that leaves the cluster still leads until a quorum of the others knows that the change
  // is committed. Then it asks the best of them to campaign at once. Without it, the leader stops
  // the moment it has applied the change, and those who stay may need a vote that nobody can give.
  bool hand_over_on_removal = true;
  bool forward_proposals = true;
  bool validate_conf_changes = true;

  // One kAppend carries at most this many stored bytes and entries, but at least one entry.
  std::uint64_t append_bytes_max = 1 << 20;
  std::uint32_t append_entries_max = 256;
  std::uint32_t inflight_messages_max = 256;
  std::uint64_t inflight_bytes_max = kNoLimit;
  // Payloads that a leader has accepted in its term and its machine has not applied yet. So clients
  // notice a lost quorum, and a slow machine. If there are none, one proposal of any size is
  // accepted.
  std::uint64_t uncommitted_bytes_max = kNoLimit;
  std::uint64_t applying_bytes_max = kNoLimit;
  // Entries that the log has places for from the start. With more it moves all it has to a larger
  // room, as often as it doubles.
  std::uint64_t log_entries_reserved = 0;
  std::uint32_t snapshot_chunk_bytes_max = 256 * 1024;
  // So many chunks of a snapshot may be under way to a follower.
  std::uint32_t snapshot_chunks_inflight_max = 1;
  std::uint32_t pending_reads_max = 4096;

  // Zone and election priority by node. A leader hands over to the answering node with the highest
  // priority. If there are several, it chooses the one that lacks the fewest entries.
  std::array<Zone, kNodesMax + 1> zones{};
  // In how many zones an entry must be to commit, or in all where the voters stand in fewer.
  std::uint32_t quorum_zones = 2;
  ZoneLossPolicy zone_loss = ZoneLossPolicy::kWait;
  std::array<std::uint8_t, kNodesMax + 1> priorities{};

  // The election timeout on a path. It grows in steps, so a local cluster keeps the configured one.
  Nanos election_timeout_for(Nanos round_trip) const {
    constexpr Nanos kStep = milliseconds(10), kRoundTripMax = seconds(5);
    if (!follows_round_trips) return election_timeout;
    return election_timeout + kStep * (std::min(round_trip, kRoundTripMax).count * 2 / kStep.count);
  }
  // No promise to a leader lasts longer.
  Nanos promise_max() const {
    return std::max(election_timeout, follows_round_trips ? kFollowingPromiseMax : Nanos{});
  }

  // The error names the field and the value.
  absl::Status validate() const;
};

}  // namespace ringroad::raft
