// The smallest driver of a core, for tests and measurements of the core itself: a write is durable
// at once, and the machine applies at once. consensus/replica is the real driver.
//
// Keeps its room from one Ready to the next, so that it allocates nothing in the steady state.
#pragma once

#include <span>
#include <utility>
#include <vector>

#include "consensus/core/raft.h"

namespace ringroad::raft::test {

class ReadyLoop {
 public:
  // Carries out `ready`, the last one of `raft`. Calls `send(message)` for each message to another
  // node and `apply(entry)` for each committed entry, in order. Applies changes of the membership.
  template <typename Send, typename Apply>
  void carry_out(Raft& raft, const Ready& ready, const Send& send, const Apply& apply) {
    own_.clear();
    changes_.clear();
    for (const Message& m : ready.messages) send(m);
    for (const Message& m : ready.responses) {
      if (m.to == m.from) {
        own_.push_back(m);
      } else {
        send(m);
      }
    }
    for (const Entry& e : ready.committed) {
      apply(e);
      if (!e.is_conf_change()) continue;
      const auto change = decode_conf_change(e.payload());
      if (change) changes_.emplace_back(e.index, *change);
    }
    if (ready.applied) own_.push_back(*ready.applied);
    // The next calls invalidate the Ready.
    for (const auto& [index, change] : changes_) (void)raft.apply_conf_change(index, change);
    for (const Message& m : own_) (void)raft.step(m);
  }

 private:
  std::vector<Message> own_;
  std::vector<std::pair<Index, ConfChange>> changes_;
};

// Calls `drive(node)`, which takes a Ready of the core `core_of(node)`, until no node has one.
template <typename Nodes, typename CoreOf, typename Drive>
void settle(Nodes& nodes, const CoreOf& core_of, const Drive& drive) {
  for (bool any = true; any;) {
    any = false;
    for (auto& node : nodes) {
      while (core_of(node).has_ready()) {
        drive(node);
        any = true;
      }
    }
  }
}

}  // namespace ringroad::raft::test
