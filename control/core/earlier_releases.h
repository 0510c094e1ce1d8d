// Speaks with the control processes of 4811b6c and e60434e6, which know no records. They send each
// fact in a message of its own, and those of e60434e6 watch each other by SWIM.
//
//   - Their messages become a record in the table. A summary is the sign of life.
//   - Once a second they get the fields of the own record, each as the message that they know.
//   - Their pings are answered, their suspicions denied, and they are told when this node leaves.
//     A request to ping a third node is answered from the table.
//
// Their records are not passed on, and they pass on none. Nothing else in control knows their
// messages.
//
// Pure, for one thread. The messages may be hostile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "control/core/gossip_message.h"
#include "control/core/node_table.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {

class EarlierReleases {
 public:
  // The system's types of messages (dataplane/host/control_protocol.h).
  static constexpr std::uint32_t kControlType = 16, kAuditType = 24, kBalanceType = 26,
                                 kSwimType = 27;
  struct Outgoing {
    NodeId to;
    std::uint32_t type = 0;
    std::vector<std::byte> bytes;
  };

  // `table` outlives it.
  EarlierReleases(NodeTable& table, InstanceId instance) : table_(table), instance_(instance) {}

  // False: it is none of their messages, or malformed. `from` is 1 to 64.
  bool on_message(NodeId from, std::uint32_t type, std::span<const std::byte> bytes, Nanos now);
  // With each tick of gossip. `links` has the peers with a link.
  void tick(Nanos now, std::uint64_t links);
  void leave(std::uint64_t links);
  // After each of the calls above.
  std::vector<Outgoing> poll();

  // Nodes that another node has a link to, if one of the two is of an earlier release. No record
  // comes that way. Left out are those that are silent on a link of ours which surely works.
  // `dead_after`: how long the dataplane takes to give up a link.
  std::uint64_t vouched_for(Nanos dead_after, Nanos now) const;

 private:
  struct Peer {
    NodeRecord since_summary;  // the facts that came since its last summary
    Nanos next_told;
  };

  NodeEntry* entry_of(NodeId from, Nanos now);
  bool on_fact(NodeId from, Field field, std::span<const std::byte> value, Nanos now);
  bool on_swim(NodeId from, std::span<const std::byte> bytes, Nanos now);
  bool on_swim_item(NodeId from, std::uint8_t type, std::span<const std::byte> item, Nanos now);
  void send_swim(NodeId to, std::uint8_t kind, std::uint32_t sequence, NodeId subject);

  NodeTable& table_;
  const InstanceId instance_;
  std::uint64_t incarnation_ = 0;
  std::uint32_t revision_ = 0;
  std::vector<Peer> peers_ = std::vector<Peer>(kNodesMax + 1);  // by node id
  std::vector<Outgoing> outgoing_;
};

}  // namespace ringroad::control
