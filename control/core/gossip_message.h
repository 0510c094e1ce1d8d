// The one message of gossip, of the system's type kSystemControl. Numbers are little-endian.
//
//   size
//     10  head (message_head.h), "RRCN"
//      8  nodes whose records the sender wants, bit n-1 for node n
//      8  digest of the runs that the sender knows to be alive
//         then records, each:
//      1    node
//      8    instance
//      8    version
//      2    age in milliseconds
//      2    bytes of the fields that follow (node_record.h)
//
// Pure. Messages come from other nodes, which may be hostile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/base/ids.h"

namespace ringroad::control {

// The longest message between control processes (kControlPayloadMax).
inline constexpr std::size_t kGossipBytesMax = 1'024;
// The fields of one record.
inline constexpr std::size_t kFieldsBytesMax = kGossipBytesMax - 26 - 21;

// A run of a control process, chosen at random when it starts. Never 0.
using InstanceId = StrongId<struct InstanceIdTag, std::uint64_t>;

struct GossipRecord {
  NodeId node;
  InstanceId instance;
  std::uint64_t version = 0;          // grows within a run
  Nanos age;                          // since its node sent it; 65 s stand for more, too
  std::span<const std::byte> fields;  // not checked yet; at most kFieldsBytesMax
};

struct GossipMessage {
  std::uint64_t wanted = 0, digest = 0;
  std::vector<GossipRecord> records;
};

// As many messages as the records need, and at least one. Only the first one has `wanted`.
std::vector<std::vector<std::byte>> encode(NodeId from, const GossipMessage& message);
// Nothing if any part is malformed. The records' fields point into `bytes`.
std::optional<GossipMessage> decode_gossip(NodeId from, std::span<const std::byte> bytes);

}  // namespace ringroad::control
