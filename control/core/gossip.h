// Keeps a NodeTable filled with the records of all nodes, and says by their age who lives.
//
//   1. Each node sends its own record to all peers once a second.
//   2. If a record is overdue, the node asks the peer that the last one came from, then all peers.
//      A peer passes the record on as soon as it has a recent one, and says how old it is.
//      After many needless answers it asks only two peers: else late records would make more late.
//   3. A node whose record stays overdue is suspected, and then has failed. Nobody accuses anybody,
//      so no member can make another one fail.
//   4. Each message has a digest of the runs that its sender knows. Once a second a node asks one
//      peer with another digest for all records. So it learns of nodes that it has no link to.
//   5. Two runs of one node that send at the same time are two machines with one id.
//
// A node blames nobody for time in which it did not run. One that hears nobody at all is more
// likely cut off than all others are dead, so it waits for five times suspicion_max. Both rules are
// from Dadgar, Phillips, Currey: "Lifeguard", 2018.
//
// Gossip advises: consensus alone decides who has a quorum.
//
// Pure, for one thread. Time never goes back. Memory and the messages of a tick are bounded,
// whatever the other members send.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "control/core/gossip_message.h"
#include "control/core/gossip_totals.h"
#include "control/core/node_table.h"
#include "dataplane/base/gossip_timers.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/prng.h"

namespace ringroad::control {

struct GossipEvent {
  GossipEventKind kind = GossipEventKind::kJoined;
  NodeId node;
  MemberEndpoint endpoint;
  MemberEndpoint other;  // kReplaced: the endpoint before; kDuplicate: the second machine's
};

class Gossip {
 public:
  struct Outgoing {
    NodeId to;
    std::vector<std::byte> bytes;  // for on_message() there; it may be lost or late
  };
  struct Output {
    std::vector<Outgoing> messages;
    std::vector<GossipEvent> events;
  };

  // `table` outlives it. Each run needs another seed, from the system's randomness.
  Gossip(NodeTable& table, std::uint64_t seed, const GossipTimers& timers, Nanos now);

  // The table's own record has changed. The peers get it within half a second.
  void publish();
  // The next tick tells all peers that this node leaves. It has to be the last one.
  void leave();
  // `from` is whom the link proved to be the sender. False: the message is malformed.
  bool on_message(NodeId from, std::span<const std::byte> bytes, Nanos now);
  // Every tick_interval(). `links` has the node_bit() of each peer with a link.
  Output tick(Nanos now, std::uint64_t links);

  // The longest round trip of this node's links. The timers grow by it, up to a limit.
  void set_round_trip(Nanos round_trip);

  Nanos tick_interval() const { return tick_interval_; }
  InstanceId instance() const { return peer_of(table_.self()).run.instance; }
  // 0 is healthy. It grows to 8 while this node runs late, or hears nobody.
  unsigned health() const { return health_; }

 private:
  // The latest record of one run of a control process, as it came.
  struct Run {
    InstanceId instance;
    std::uint64_t version = 0;
    Nanos first, latest;    // when it sent the records that we know
    bool was_held = false;  // in the table
    MemberEndpoint endpoint;
    std::vector<std::byte> fields;
  };
  struct Peer {
    Run run, other;  // the table's; and the one before it, or a second machine's
    std::optional<GossipEventKind> change;  // kReplaced or kChanged, for the next tick
    Nanos excused_until;                    // its record is not due before
    Nanos asked;                            // when we last asked for its record
    std::uint64_t wanted = 0, owed = 0;     // records that we ask it for, and that it asked us for
    std::uint64_t digest = 0;               // of its latest message
  };
  // The table at one tick; masks of node_bit().
  struct Survey {
    std::uint64_t living = 0;   // other nodes
    std::uint64_t askable = 0;  // those of them whose own messages of gossip arrive
    std::uint64_t recent = 0;   // records that are worth passing on
    std::uint64_t digest = 0;
    Nanos heard;  // when any node's own record last came
  };

  Peer& peer_of(NodeId node) { return peers_[node.value - 1u]; }
  const Peer& peer_of(NodeId node) const { return peers_[node.value - 1u]; }
  Nanos due_of(const NodeEntry& entry) const;
  Nanos answer_timeout() const { return timers_.ping_timeout + round_trip_; }

  bool take(NodeId from, const GossipRecord& record, Nanos now);
  bool is_news(const GossipRecord& record, bool is_direct) const;

  Survey survey(Nanos now) const;
  void excuse(const Survey& survey, Nanos now);
  std::optional<MemberState> judge(const NodeEntry& entry, const Survey& survey, Nanos now) const;
  void update(NodeEntry& entry, std::optional<MemberState> state, Nanos now, Output& output);
  void choose_helpers(const Survey& survey, Nanos now);
  void maybe_ask_for(const NodeEntry& entry, const Survey& survey, Nanos now);
  void maybe_begin_round(const Survey& survey, std::uint64_t links, Nanos now);
  void write_messages(const Survey& survey, std::uint64_t links, Nanos now, Output& output);

  NodeTable& table_;
  const GossipTimers timers_;
  const Nanos interval_, tick_interval_;  // between two own records; between two ticks
  Prng prng_;
  std::array<Peer, kNodesMax> peers_;
  Nanos ticked_, round_begun_, heard_;
  Nanos round_trip_;
  Nanos surplus_until_;        // grows with each record that was passed on needlessly
  std::uint64_t helpers_ = 0;  // the peers to ask in this tick
  std::uint64_t links_ = 0;    // at the last tick
  bool has_news_ = false;      // since the last round, like the next
  bool has_slept_ = false;
  unsigned health_ = 0;
};

}  // namespace ringroad::control
