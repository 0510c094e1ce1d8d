// How a node's configuration applies to its replica. The simulators use it too, so that they run
// with a node's defaults.
#pragma once

#include <algorithm>

#include "consensus/replica/replica.h"
#include "dataplane/config/config.h"
#include "dataplane/host/registry_protocol.h"
#include "hugepages/memory_budget.h"

namespace ringroad::consensus {

// Bytes of a message beside one entry's payload: headers and the envelope.
inline constexpr std::uint32_t kMessageOverheadMax = 512;

// Without the zones of other nodes, and without a wall clock.
inline ReplicaConfig replica_config_of(const NodeConfig& config, const MemoryLimits& memory = {}) {
  static_assert(MemoryBudget::kStateBytesMin == machine::kStateBytesMin);
  constexpr std::uint64_t kUncommittedBytesMax = 64 << 20;
  constexpr std::uint64_t kHeldBytesMax = ConsensusConfig::kLogBytesMax / 2;
  constexpr std::uint64_t kInflightBytesMax = 4 << 20;
  // Of appends or snapshot chunks to one member. Larger clusters have fewer: see share_buffers().
  constexpr std::uint32_t kInflightMessagesMax = 32;
  ReplicaConfig replica;
  replica.message_bytes_max = config.limits.message_bytes_max;
  replica.compaction_entries = config.consensus.compaction_entries;
  replica.kept_entries = replica.compaction_entries / 2;
  replica.held_entries_max = replica.compaction_entries * 16;
  replica.held_bytes_max = std::min(kHeldBytesMax, memory.log_bytes);
  replica.log_bytes_max = memory.log_bytes;
  replica.state_bytes_max = memory.state_bytes;
  replica.requests.bytes_max = memory.request_bytes();
  replica.read_ahead_bytes_max = memory.read_ahead_bytes();
  // Flushing a snapshot delays the node's log for some milliseconds. The other nodes can commit
  // meanwhile if they make their snapshots at other entries.
  replica.compaction_percent = 300 + config.local_node.node_id.value % 4 * 25;
  replica.batch_bytes_max = config.limits.message_bytes_max / 2;
  replica.answer_bytes_max =
      std::min(replica.answer_bytes_max,
               config.limits.message_bytes_max - std::uint32_t{sizeof(host::RegistryReplyHeader)});
  replica.zone = machine::zone_number(std::as_bytes(std::span(config.local_node.zone)));
  raft::Config& raft = replica.raft;
  raft.id = config.local_node.node_id;
  raft.election_timeout = config.consensus.election_timeout();
  raft.follows_round_trips = config.consensus.follows_round_trips();
  raft.heartbeat_interval = config.consensus.heartbeat_interval();
  // For lease reads only; other reads take a round of heartbeats.
  raft.read_mode = raft::ReadMode::kLease;
  // The links' limit of one message.
  raft.append_bytes_max = config.limits.message_bytes_max - kMessageOverheadMax;
  raft.snapshot_chunk_bytes_max = config.limits.message_bytes_max / 2;
  raft.snapshot_chunks_inflight_max = kInflightMessagesMax;
  raft.applying_bytes_max = 256 << 10;  // a pass looks at all of a batch, even if it applies less
  raft.uncommitted_bytes_max = std::min(kUncommittedBytesMax, memory.log_bytes / 2);
  // As many entries as the log can hold, and as many forgotten ones. Memory is used only for
  // entries that exist.
  raft.log_entries_reserved = 2 * memory.log_bytes / ReplicaConfig::kLogEntryBytes;
  raft.inflight_messages_max = kInflightMessagesMax;
  raft.inflight_bytes_max = kInflightBytesMax;
  return replica;
}

}  // namespace ringroad::consensus
