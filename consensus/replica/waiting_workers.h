// Decides which of the workers that wait at this member should claim jobs. Each claim is an entry
// of the log, so only as many are invited as the ready jobs need, in the whole cluster.
//
// Members need no messages for that. The replicated state has each queue's workers, as keys of the
// directory, and says which of them hold no job. Every member invites the same first few of those,
// if they wait there. The count begins at the worker that last emptied the queue, since it is
// likely to be awake. If too few workers are idle, each member invites its own for the rest.
//
// An invited worker may be halted, or on a node that is down. So if no job is claimed within a
// grace time, each member invites its own workers for a while.
//
// Nothing here is replicated, and a wrong choice costs only time or an empty claim. Owned by the
// replica.
#pragma once

#include <list>
#include <map>
#include <set>
#include <vector>

#include "consensus/machine/state.h"
#include "consensus/replica/request_table.h"

namespace ringroad::consensus {

class WaitingWorkers {
 public:
  // Whether this `await work` is from a worker that the directory lists. Others wait as readers do.
  static bool takes_turns(const machine::State& state, const machine::Request& request);

  void add(RequestSlot slot, const machine::Request& request);
  // False: it is not here.
  bool remove(RequestSlot slot, const machine::Request& request);
  std::size_t size() const { return size_; }

  // After each command.
  void on_news(const machine::StreamNews& news);
  // The state was replaced, or has other rules.
  void on_new_state();
  // Takes out the workers that should claim now, and appends them to `invited`. `grace` is the time
  // that a healthy worker needs at most to claim.
  void poll(const machine::State& state, Nanos now, Nanos grace, std::vector<RequestSlot>& invited);
  Nanos next_deadline() const { return due_.empty() ? kNever : due_.begin()->first; }

 private:
  struct Waiter {
    machine::LeaseId lease;
    RequestSlot slot;
  };
  using Waiters = std::list<Waiter>;
  struct Queue {
    Waiters waiters;  // the longest waiting first
    std::multimap<machine::LeaseId, Waiters::iterator> by_lease;
    machine::LeaseId first_choice;
    std::uint32_t window = machine::kTakenMax;  // of the latest claim
    std::set<machine::LeaseId> invited;         // by this member alone; their claims are to come
    Nanos unclaimed_since = kNever;             // though workers were invited
    std::uint32_t misses = 0;                   // grace times since then
    Nanos local_until;
    Nanos due = kNever;
  };
  using Queues = std::map<machine::Blob, Queue, machine::KeyLess>;
  class Round;

  void set_due(Queues::iterator at, Nanos due);
  void erase(Queue& queue, Waiters::iterator waiter);

  Queues queues_;
  struct DueLess {
    using Due = std::pair<Nanos, Queues::iterator>;
    bool operator()(const Due& a, const Due& b) const {
      return a.first != b.first ? a.first < b.first
                                : machine::KeyLess{}(a.second->first, b.second->first);
    }
  };
  std::set<DueLess::Due, DueLess> due_;  // only queues with waiters
  std::size_t size_ = 0;
};

}  // namespace ringroad::consensus
