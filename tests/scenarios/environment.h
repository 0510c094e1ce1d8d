// The world of an interaction scenario: nodes with a Raft core each, the disk and the machine of
// each, and the messages between them. Nothing happens by itself: every step is a command of the
// scenario, and what was done is printed as etcd's tests print it (output.h, describe.h).
//
// - Messages travel in one queue, in the order they were sent (network.h); a delivery takes those
//   to one node.
// - Time is each node's own and moves by ticks of a millisecond.
// - A node with threads queues work for its append thread and its apply thread, which are run by
//   commands. One without does that work within process_ready(). The core is the same for both.
// - The machine strings together what is applied (machine.h). Once an entry is reported applied,
//   the machine as it was then can be sent as a snapshot.
// - The disk holds the hard state, the log, and the machine as of the log's beginning: a restart
//   begins with that and applies the log again, as far as it is known to be committed. A machine
//   that is on the disk itself begins where it was (thesis 3.8).
// - A write is, in this order: term and vote; a snapshot's pieces, under a name of their own; the
//   rename that puts it in the place of all before; entries; the commit index. A crash can come in
//   between.
// - A node that is down is told nothing, and its clock stands still. One whose disk is full goes
//   down with the first write (a write that failed is never answered).
//
// Everything is deterministic, the election timeouts too: node n draws from Prng{n}.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/codec.h"
#include "consensus/core/raft.h"
#include "describe.h"
#include "held.h"
#include "machine.h"
#include "network.h"
#include "output.h"
#include "storage.h"

namespace ringroad::scenarios {

inline constexpr Nanos kTick = milliseconds(1);

// How add-nodes makes nodes.
struct NodeTemplate {
  raft::Config config;       // but for the id
  raft::Snapshot snapshot;   // of all of them; its term is 1
  std::string content;       // of that snapshot
  bool has_threads = false;  // async-storage-writes
  // Without a size they are sent as one message, however long.
  bool snapshots_have_size = false;
  std::uint64_t snapshot_bytes_min = 0;
  // Only snapshots of offer_snapshot() can be sent. Otherwise, all applied entries can be.
  bool snapshots_by_hand = false;
  // A restart finds it as it was.
  bool machine_on_disk = false;
  bool bootstraps() const {
    return !snapshot.empty() || !content.empty() || snapshot.conf != raft::ConfState{};
  }
};

// The machine as it was at one index.
struct SavedMachine {
  raft::Snapshot snapshot;
  std::string bytes;
};

// The progress of the oldest write at a crash: nothing, all but some of its entries, or one side of
// its snapshot's rename.
struct CrashPoint {
  std::size_t entries = 0;
  enum class Rename : std::uint8_t { kNone, kBefore, kAfter } rename = Rename::kNone;
};

struct Node {
  raft::Config config;
  bool has_threads = false;
  bool snapshots_have_size = false;
  std::uint64_t snapshot_bytes_min = 0;
  bool snapshots_by_hand = false;
  bool machine_on_disk = false;
  std::unique_ptr<raft::Raft> raft;
  Nanos now;
  Storage storage;
  Machine machine;
  // The machine at the log's beginning, and after each entry applied since. Each can be sent as a
  // snapshot. Never empty; and how many of them the core knows of.
  std::vector<SavedMachine> history;
  std::size_t offered = 1;
  // A snapshot's bytes on their way in, as far as they are here.
  std::string arriving;
  std::deque<AppendWork> append_work;
  std::deque<ApplyWork> apply_work;
  bool is_down = false;
  bool disk_is_full = false;

  NodeId id() const { return config.id; }
  // As it was then; as it is, if it was never there.
  const SavedMachine& saved(raft::Index index) const;
  // As it is now.
  SavedMachine save(raft::Snapshot at) const;
};

class Environment {
 public:
  Output& output() { return output_; }
  Network& network() { return network_; }

  // Consecutive ids, from 1 on.
  absl::Status add_nodes(std::size_t count, const NodeTemplate& as);
  // Throws BadCommand for a node that is not there, or that is down.
  Node& node(NodeId id);
  // The same, but also one that is down.
  Node& node_or_its_remains(NodeId id);

  void tick(Node& node, std::uint64_t ticks);
  absl::Status process_ready(Node& node);
  absl::Status process_append_thread(Node& node);
  absl::Status process_apply_thread(Node& node);
  // Returns how many messages were taken out of the queue.
  std::size_t deliver(NodeId to, std::optional<raft::MessageType> type, bool drop);
  // All of it, again and again, until nothing is left to do; all nodes if `ids` is empty.
  absl::Status stabilize(std::span<const NodeId> ids);
  absl::Status send_snapshot(Node& from, NodeId to);
  // The machine as far as it is applied can be sent from now on.
  static void offer_snapshot(Node& node);
  absl::Status compact(Node& node, raft::Index up_to);
  // Everything but the disk is gone. Throws BadCommand if no snapshot was to be renamed.
  absl::Status crash(Node& node, CrashPoint at);
  // Crashes the node unless it is down, and starts it from its disk. Refuses a damaged disk.
  absl::Status restart(Node& node);

  void print_log(Node& node);
  void print_machine(Node& node);
  void print_status(Node& node);
  void print_states();

 private:
  // Answers whether it is durable; if not, the node is down.
  absl::StatusOr<bool> store(Node& node, const AppendWork& work);
  static absl::Status store_until(Node& node, const AppendWork& work, CrashPoint at);
  // The whole snapshot has arrived, and replaces the node's data.
  static absl::Status rename_snapshot(Node& node, const raft::Snapshot& snapshot);
  void send(const Node& from, HeldMessage message);
  absl::Status step(Node& node, const HeldMessage& held);
  void apply(Node& node, std::span<const HeldEntry> entries);
  absl::Status stabilize_once(std::span<Node* const> nodes, bool& busy);

  Output output_;
  std::vector<std::unique_ptr<Node>> nodes_;
  Network network_;
};

// The error's name in etcd's Raft; OK for kOk.
absl::Status status_of(raft::StepResult result);

}  // namespace ringroad::scenarios
