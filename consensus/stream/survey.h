// Whether a change of the members drops a needed copy of a stream. The node that was asked for the
// change asks the members how far they are, again and again, and judges by their latest reports.
//
// A member may go when each linked member that stays has read its files again and has all that it
// has to keep, and each stream is on one of them. If the member that goes is linked itself, a
// stream of its must also keep two linked keepers, where it has so many others.
// A learner may vote when it has all that it has to keep.
//
// Pure; the replica's thread's.
#pragma once

#include <string>

#include "consensus/stream/peer_message.h"
#include "consensus/stream/placement.h"

namespace ringroad::stream {

struct Finding {
  enum class Is : std::uint8_t {
    kSafe,
    kInProgress,  // waiting will help
    kStuck,       // it may
    kRefused,     // it will not
  };
  Is is = Is::kSafe;
  std::string why = {};  // for the operator
};

class Survey {
 public:
  // Reports count only if their member had applied the entries up to `index`. It never falls.
  void require(raft::Index index);
  raft::Index index() const { return index_; }
  void on_report(NodeId from, const PeerMessage& report);

  Finding on_promotion(NodeId learner, const machine::Streams& streams) const;
  // `linked`: this node, and the members that it has a link to.
  Finding on_removal(NodeId leaving, raft::NodeSet linked, const machine::Streams& streams,
                     const Placement& placement) const;

 private:
  struct Report {
    std::uint64_t entries_left = 0, entries_missing = 0;
    machine::StreamId stream;
  };

  Finding on_member(NodeId member, const machine::Streams& streams) const;

  raft::Index index_;
  absl::btree_map<NodeId, Report> reports_;
};

}  // namespace ringroad::stream
