// Which members keep a stream of 1, 3 or 5 copies, and when the others may let go of its payloads.
//
// Each member ranks the members for a stream in the same way (rendezvous hashing: Thaler and
// Ravishankar, 1998). The first ones keep it. So a member that comes or goes moves few streams.
//
// If the members are in several zones, the first member of each zone moves to the front. Members
// without a zone cover none. A single copy stays with the first member, whatever its zone.
//
// All members store each payload at first, since the log that has it may be cut before a keeper has
// applied it. They shed it when all its keepers have said that they have it on their disks.
//
// Pure; the replica's thread's.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "consensus/core/node_set.h"
#include "consensus/machine/cluster_record.h"
#include "consensus/machine/streams.h"

namespace ringroad::stream {

class Placement {
 public:
  // Streams, each with a last position.
  using Ends = std::vector<std::pair<machine::StreamId, std::uint64_t>>;

  explicit Placement(NodeId self) : self_(self) {}

  // `cluster` has their zones. True: streams may have other keepers than before.
  bool set_members(raft::NodeSet members, const machine::ClusterRecord& cluster = {});
  raft::NodeSet members() const { return members_; }
  // Identifies the members' zones in messages. It is 0 while they are in fewer than two.
  std::uint64_t zones_digest() const { return zones_digest_; }
  raft::NodeSet keepers(machine::StreamId stream, std::uint8_t copies) const;
  raft::NodeSet keepers(const machine::Blob& name, const machine::Stream& stream) const {
    return keepers(machine::home_of(name.bytes(), stream.id), stream.keep.copies);
  }
  bool keeps(const machine::Blob& name, const machine::Stream& stream) const {
    return stream.keep.copies == 0 || keepers(name, stream).contains(self_);
  }
  bool keeps(machine::StreamId stream, std::uint8_t copies) const {
    return copies == 0 || keepers(stream, copies).contains(self_);
  }

  // The peer has flushed all that it has to keep among those members and zones, as of that index.
  void on_kept(NodeId peer, raft::Index index, raft::NodeSet members, std::uint64_t zones_digest);
  // What this member can shed now. Notes the present ends of streams, for a later round.
  // Each call continues a round over all streams.
  Ends take_sheddable(const machine::Streams& streams, raft::Index applied);
  bool is_in_round() const { return round_at_.size() > 0; }
  // Streams may have other keepers from now on.
  void forget() {
    marks_.clear();
    next_marks_.clear();
    round_at_ = {};
    placed_at_.reset();
  }
  // Tells the index from which the present keepers hold, unless it is known.
  void on_applied(raft::Index applied) { placed_at_ = placed_at_.value_or(applied); }
  std::optional<raft::Index> placed_at() const { return placed_at_; }
  // The peer has said since then that it has its share.
  bool has_kept(NodeId peer) const { return placed_at_ && kept_.at(peer.value) >= *placed_at_; }

 private:
  struct Mark {
    std::uint64_t last = 0;
    raft::Index index;  // when that was the stream's end
    bool is_shed = false;
  };

  const NodeId self_;
  raft::NodeSet members_;
  std::uint64_t zones_digest_ = 0;
  // By node: the members in its zone. Empty without a zone. Valid unless the digest is 0.
  std::array<raft::NodeSet, kNodesMax + 1> zone_of_{};
  std::array<raft::Index, kNodesMax + 1> kept_{};
  std::optional<raft::Index> placed_at_;
  absl::btree_map<machine::StreamId, Mark> marks_,
      next_marks_;  // of the last round, and of this one
  machine::Blob round_at_;
};

}  // namespace ringroad::stream
