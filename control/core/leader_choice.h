// Which node should lead consensus where the configuration prefers a zone.
//
// Pure.
#pragma once

#include <cstdint>

#include "control/core/node_table.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

// How long the link to a node must have been up before it is asked to lead.
inline constexpr Nanos kLeaderLinkUp = seconds(10);

// The healthy voter in the preferred zone that hears the most nodes, if this node leads and is not
// there itself. kNoNode: nothing is to change. `preferred` has bit n-1 for node n.
NodeId better_leader(const NodeTable& table, std::uint64_t preferred, Nanos now);

// When to hand leadership over by better_leader(). Whoever gives it back at once, as a node with a
// slow disk does, is asked less and less often.
class HandOverPace {
 public:
  static constexpr Nanos kPauseFirst = seconds(30), kPauseMax = seconds(3'600);

  bool is_due(Nanos now) const { return now >= last_ + pause_; }
  void on_hand_over(Nanos now);

 private:
  Nanos last_, pause_;
};

}  // namespace ringroad::control
