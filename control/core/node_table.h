// All nodes of the cluster as this one knows them: an entry for each id, with the node's latest
// record. Gossip fills it and says who lives. Problems, partitions, balancing, the audit log and
// all answers read it.
//
// The NodeState of a configured node follows from the records and from our own links:
//
//   self     down      no dataplane is attached, or it stands still
//            unknown   one is attached, and nothing has been worked out of it yet
//            degraded  the port, a link or something else is not as it should be
//   others   down      our link to it is down, and nobody whom we hear sees it
//            degraded  our link is down but another node sees it; or it told of trouble, or of a
//                      link that is down
//            unknown   our link is up, and its control process has told nothing for kFresh; or we
//                      have no dataplane that moves and cannot know
//
// The time of a state counts from its beginning, not from when this process began to look. A
// restarted control process takes the times of its dataplane and its links.
//
// Pure. Masks have bit n-1 for node n.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <ranges>
#include <span>
#include <vector>

#include "control/core/node_record.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

enum class NodeState : std::uint8_t { kUp, kDegraded, kDown, kUnknown };
const char* node_state_name(NodeState state);  // "up"

// Of a node's control process, by gossip.
enum class MemberState : std::uint8_t { kAlive, kSuspect, kFailed, kLeft, kCount };
const char* member_state_name(MemberState state);  // "alive"

struct NodeEntry {
  NodeId node;
  bool is_configured = false;  // this node, or a peer that is configured or was discovered

  NodeId told_by;  // who sent the record: the node itself, or a peer; kNoNode: none came
  Nanos told;      // when the node itself sent it
  std::optional<MemberState> member;  // nothing: it was never heard of
  Nanos member_since;
  std::optional<MemberEndpoint> duplicate;  // of a second live machine whose records have this id

  NodeState state = NodeState::kUnknown;
  Nanos since;           // of `state`
  bool link_up = false;  // ours to it; of self: a dataplane is attached and moves
  Nanos link_since;      // when we saw it become so
  Nanos as_is_since;     // when it became so, by the dataplane's own word

  NodeRecord record;  // the latest

  bool is_direct() const { return told_by == node; }
  bool lives() const { return member == MemberState::kAlive || member == MemberState::kSuspect; }
  // Whether people are shown it as a member. One that failed or left is forgotten after an hour.
  bool is_listed(Nanos now) const;
  // Whether it has a summary, and has reported lately.
  bool is_fresh(Nanos now) const;
  // The problems of its summary, with the figures that it told lately.
  ConsensusTrouble trouble_at(Nanos now) const;
};

// Since when a link is as it is; of self: since when the dataplane and its links are.
struct LinkTime {
  NodeId node;
  Nanos since;
};

class NodeTable {
 public:
  // How long a summary is believed: five were missed by then.
  static constexpr Nanos kFresh = seconds(5);

  NodeTable(NodeId self, std::span<const NodeId> peers, Nanos now);

  // The state of new peers begins as unknown. The others keep theirs.
  void set_peers(std::span<const NodeId> peers, Nanos now);
  // Our own links, as the dataplane reports them; nothing without one that moves.
  void on_links(std::optional<std::uint64_t> links_up, std::span<const LinkTime> times, Nanos now);
  // Works out each NodeState again. Once a second, and before it is read.
  void tick(Nanos now);

  NodeId self() const { return self_; }
  // `node` is 1 to 64.
  NodeEntry& at(NodeId node) { return entries_[node.value - 1u]; }
  const NodeEntry& at(NodeId node) const { return entries_[node.value - 1u]; }
  NodeEntry& own() { return at(self_); }
  const NodeEntry& own() const { return at(self_); }
  // All 64, and the configured ones; by ascending id.
  std::span<NodeEntry> entries() { return entries_; }
  std::span<const NodeEntry> entries() const { return entries_; }
  auto nodes() const { return std::views::filter(entries(), &NodeEntry::is_configured); }
  // Null unless it is configured.
  const NodeEntry* find(NodeId node) const;

  // The nodes whose entries are so.
  std::uint64_t mask_of(auto&& is_so) const {
    std::uint64_t mask = 0;
    for (const NodeEntry& entry : entries_) {
      if (std::invoke(is_so, entry)) mask |= node_bit(entry.node);
    }
    return mask;
  }
  std::uint64_t members_in(MemberState state) const;
  // The members that failed or left at least `age` ago.
  std::uint64_t gone_for(Nanos age, Nanos now) const;
  // The voters of consensus, by what each node last told of its part. Nodes that have told nothing
  // yet count as voters if there are any. 0: nobody votes.
  std::uint64_t voters() const;
  // The nodes that last reported that their consensus has stopped.
  std::uint64_t stopped() const;
  // A node that lately reported its link to `node` as up, other than `besides` and the two ends. No
  // node if there is none.
  NodeId witness(NodeId node, NodeId besides, Nanos now) const;

 private:
  NodeState state_of(const NodeEntry& entry, Nanos now) const;
  Nanos begin_of(NodeState state, const NodeEntry& entry, Nanos now) const;

  NodeId self_;
  std::vector<NodeEntry> entries_;
  bool has_dataplane_ = false;
};

}  // namespace ringroad::control
