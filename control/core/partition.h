// Partitions of the cluster, as one node knows them: its own side of the network, the nodes beyond
// it, and the links that are cut within it.
//
// Each node's record says whom it hears and to whom it has links. The DetectorKind says which
// count:
//
//   heartbeat  records that came from their nodes themselves
//   gossip     all records, and a node whose control process has failed or left is not heard
//   hybrid     all records
//
// A node that nobody on this side hears may be down, or on another side: nobody here can tell, and
// the detector does not claim to. If its frames still arrive, it lives and the network is cut.
//
// A change counts once it has held for a while, since nodes do not notice it all at once.
//
// Pure. Masks have bit n-1 for node n (node_bit).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "control/core/node_table.h"
#include "dataplane/base/detector_kind.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {

enum class Reach : std::uint8_t {
  kReached,  // on this node's side
  kHeard,    // its frames arrive, and no link comes up: it lives
  kSilent,   // nobody here hears it: it is down, or on another side
};
const char* reach_name(Reach reach);  // "reached"

enum class Quorum : std::uint8_t { kUnknown, kNo, kYes };
const char* quorum_name(Quorum quorum);  // "yes"

struct NetworkSide {
  Reach reach = Reach::kReached;
  std::uint64_t nodes = 0;
  Quorum quorum = Quorum::kUnknown;  // whether it has enough voters to decide
  Nanos since;  // when the latest node joined this side; of others, when the first one was lost
};

// Two nodes of this side that don't reach each other directly.
struct CutLink {
  NodeId from, to;            // frames of `from` do not reach `to`
  bool is_one_way = false;    // those of `to` reach `from`; otherwise `from` is the lower id
  std::uint64_t bridges = 0;  // nodes of this side with a link to both
  Nanos since;
};

struct NetworkShape {
  // This node's first. Without a partition it is the only one.
  std::vector<NetworkSide> sides;
  std::vector<CutLink> cuts;

  bool has_partition() const { return sides.size() > 1; }
  Nanos partition_since() const;      // when the first node was lost; 0 without a partition
  std::uint64_t lost() const;         // all nodes of other sides
  std::uint64_t with_quorum() const;  // all nodes of sides that have it for certain
  // Some of the lost nodes are known to live.
  bool is_certain() const;
  // It is certain, or more than one node was lost, or this side lacks the quorum. Otherwise one
  // node is probably down.
  bool is_likely() const;
  // The voters that `node` would leave without a leader: a majority of them is on this side, but
  // cuts keep each from reaching one. Otherwise 0.
  std::uint64_t stranded_without(NodeId node, std::uint64_t voters) const;
};

struct PartitionEvent {
  enum class Kind : std::uint8_t {
    kPartitionBegan,
    kPartitionChanged,  // other nodes were lost or found
    kPartitionEnded,
    kCutsBegan,  // the first link of this side was cut
    kCutsEnded,  // the last one is whole again
  };
  Kind kind = Kind::kPartitionBegan;
  Nanos since;  // when it began, also of what ended
};
const char* partition_event_name(PartitionEvent::Kind kind);  // "partition_began"

class PartitionDetector {
 public:
  // `settles`: how long a change has to hold.
  explicit PartitionDetector(Nanos settles) : settles_(settles) {}

  // Once a second. Returns the partitions that began or ended since the last call. Unless
  // `byzantine` is on, a majority of the table's voters is a quorum.
  std::vector<PartitionEvent> look(const NodeTable& table, DetectorKind kind, Nanos now,
                                   const ConsensusCounts::Byzantine& byzantine = {});
  const NetworkShape& shape() const { return shape_; }

 private:
  // One observer's row of the matrix. Without `is_known`, nobody tells what it hears.
  struct Row {
    bool is_known = false;
    std::uint64_t links = 0, hears = 0;
    std::uint64_t linked = 0;  // of `links`, those whose other end does not deny it
  };
  // A value that changes once another one has held for a while.
  template <typename Value>
  struct Settled {
    Value value{}, seen{};
    Nanos since, seen_since;
    void look(Value now_seen, Nanos now, Nanos settles);
  };
  // A pair (a, b) with a < b: a does not hear b; b does not hear a.
  struct Hearing {
    bool is_a_deaf = false, is_b_deaf = false;
    bool operator==(const Hearing&) const = default;
  };
  using Pair = std::pair<NodeId, NodeId>;

  void read_rows(const NodeTable& table, DetectorKind kind, std::uint64_t members, Nanos now);
  void find_links();
  std::uint64_t find_side(NodeId self) const;
  Hearing hearing_of(NodeId a, NodeId b) const;
  void look_at_nodes(std::uint64_t members, std::uint64_t side, Nanos now);
  void look_at_cuts(std::uint64_t side, Nanos now);
  NetworkShape make_shape(std::uint64_t members, std::uint64_t voters, std::uint64_t quorum) const;
  std::uint64_t bridges_of(NodeId a, NodeId b, std::uint64_t side) const;

  Nanos settles_;
  Row rows_[kNodesMax + 1];
  Settled<Reach> reach_[kNodesMax + 1];
  std::map<Pair, Settled<Hearing>> cuts_;  // of those that are cut, or were until now
  NetworkShape shape_;
};

// "node 3", "nodes 1, 2 and 5"
std::string describe_nodes(std::uint64_t nodes);

}  // namespace ringroad::control
