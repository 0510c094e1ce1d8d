// For which node this one watches messages (control/capture/trace.h). Another one waits for at most
// kMost, however often the first one asks again.
//
// Pure.
#pragma once

#include <algorithm>

#include "dataplane/base/ids.h"

namespace ringroad::control {

class TraceTurn {
 public:
  static constexpr Nanos kMost = seconds(5);

  // How long `node` has to wait for its turn. 0: not at all.
  Nanos wait_of(NodeId node, Nanos now) const {
    if (node == asker_) return Nanos{};
    return std::max(std::min(end_, begun_ + kMost) - now, Nanos{});
  }
  void take(NodeId node, Nanos end, Nanos now) {
    // A node that asks again goes on with its turn, unless the others had as long a time meanwhile.
    if (node != asker_ || now >= end_ + kMost) begun_ = now;
    asker_ = node;
    end_ = end;
  }
  void end(Nanos now) { end_ = std::min(end_, now); }
  bool lasts(Nanos now) const { return now < end_; }

 private:
  NodeId asker_;
  Nanos begun_, end_;
};

}  // namespace ringroad::control
