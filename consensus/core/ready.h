// The state that a driver restores from the disk, and the batch of work that a Raft gives to its
// driver. raft.h lists the driver's duties for each part.
//
// Plain values. The driver owns a Restored and its data, and the constructor copies them. The Raft
// owns a Ready and its data, which are valid until the next call that is not const.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "consensus/core/entry.h"
#include "consensus/core/message.h"
#include "dataplane/base/ids.h"

namespace ringroad::raft {

enum class Role : std::uint8_t { kFollower, kCandidate, kLeader, kPreCandidate };

// Thesis 3.8: what must survive a restart. The commit index must be durable only together with the
// entries of its batch. Otherwise a node could have the entries of two changes of membership,
// forget that the first is committed, and elect by old voters.
struct HardState {
  Term term;
  NodeId vote = kNoNode;
  Index commit;
  bool operator==(const HardState&) const = default;
  bool empty() const { return *this == HardState{}; }
};

struct SoftState {
  NodeId leader = kNoNode;
  Role role = Role::kFollower;
  bool operator==(const SoftState&) const = default;
};

// The state on a node's disk.
struct Restored {
  HardState hard_state;
  // The latest snapshot, or only a configuration (index 0): that of the cluster's first members,
  // also for a node that joins later.
  Snapshot snapshot;
  // They follow the snapshot directly; copied.
  std::span<const Entry> entries;
  // The machine has applied the entries up to here, at least up to the snapshot. They are not
  // handed out again, and their changes of the membership are in force.
  Index applied;
  // Entries up to here were stored and acknowledged once, and some of them are lost; 0: none are.
  // Until the driver calls readmit(), the node takes no part in elections: it could vote for a log
  // that lacks entries which it helped to commit. The leader sends it the lost entries again.
  Index awaited;
  // Returns further entries, none of them applied, until it returns none. So the driver need not
  // hold a long log a second time.
  std::function<std::span<const Entry>()> more_entries = {};
};

// Index 0: the read was dropped, since this node no longer leads; ask again.
struct ReadState {
  std::uint64_t context = 0;
  Index index;
  // Of Raft::read_storers(). Empty if the leader does not know that question.
  NodeSet storers = {};
};

// A piece of a snapshot on its way in. Pieces of one snapshot arrive in order, without a gap.
struct SnapshotChunk {
  EntryId snapshot;
  std::uint64_t offset = 0;
  std::span<const std::byte> bytes;
  bool is_first = false;  // forget the pieces of any other
  bool is_last = false;   // Ready::snapshot stands beside it
};

// All spans and pointers live until the next call that is not const. Payloads of entries live on
// while their chunk is referenced (Raft::arena()).
struct Ready {
  std::optional<SoftState> soft_state;  // when it changed
  std::optional<HardState> hard_state;  // when it changed
  std::span<const Entry> entries;
  std::span<const SnapshotChunk> chunks;
  const Snapshot* snapshot = nullptr;
  std::span<const Message> responses;
  std::span<const Entry> committed;
  std::optional<Message> applied;
  std::span<const Message> messages;
  std::span<const ReadState> reads;
  // Whether the write must reach the disk before anything is answered; a new commit index alone
  // need not.
  bool must_sync = false;
};

}  // namespace ringroad::raft
