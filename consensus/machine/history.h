// The latest changes of the registry, for watchers: events in the order of their revisions, as many
// as the limits allow. A command that changes several keys makes several events with one revision.
// Whole revisions are dropped, the oldest first. So a watcher gets all events of a revision, or
// learns that it is gone. The newest revision always stays; its size is bounded by that of a
// command.
//
// Each node also keeps what the latest deleted keys were, for its own watchers. That is no part of
// the replicated state, and in no snapshot.
#pragma once

#include <deque>

#include "consensus/machine/answer.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/bounds.h"
#include "consensus/machine/shares.h"
#include "consensus/machine/snapshot_queue.h"

namespace ringroad::machine {

struct Event {
  EventType type = EventType::kPut;
  Blob key;
  Blob value;
  Revision created;
  Revision revision;
  std::uint64_t version = 0;
  LeaseId lease;

  EventItem item() const {
    return {type, {created, revision, version, lease, key.bytes(), value.bytes()}};
  }
};

// What a key was when it was deleted.
struct Deleted {
  Blob value;
  Revision created;
  std::uint64_t version = 0;
};

class History {
 public:
  void append(Event event);
  void append_deletion(Event event, Deleted deleted, std::uint64_t deleted_bytes_max);
  // Called after each command that appended something: removes the oldest entries.
  void trim(const Limits& limits);
  // Drops old revisions while the events take more memory than that.
  void shrink_to(std::uint64_t memory_bytes);

  // Drops all events. Invariant: none is later than `revision`.
  void forget_up_to(Revision revision);

  // Whether trim() has nothing to do.
  bool is_trimmed(const Limits& limits) const;

  // Events up to this revision are gone.
  Revision compacted() const { return compacted_; }
  std::uint64_t bytes() const { return bytes_; }
  // Size classes add up to a quarter.
  std::uint64_t memory_bytes() const { return bytes_ + bytes_ / 4 + events_.size() * 32; }
  // The number of the first event at `revision` or later; one past the last when there is none.
  std::uint64_t first_from(Revision revision) const;
  const SnapshotQueue<Event>& events() const { return events_; }
  SnapshotQueue<Event>& events() { return events_; }
  // An event by its number, as watchers are told of it: a deletion with what the key was. Version
  // 0: that is not known any more.
  EventItem told(std::uint64_t number) const;
  void set_compacted(Revision revision) { compacted_ = revision; }

 private:
  struct Kept {
    std::uint64_t number;  // of the event
    Deleted deleted;
    std::uint64_t bytes() const { return kOverheadBytes + deleted.value.size(); }
  };

  void drop_oldest_revision();
  static std::uint64_t stored_bytes(const Event& event) {
    return kOverheadBytes + event.key.size() + event.value.size();
  }

  SnapshotQueue<Event> events_;
  std::uint64_t bytes_ = 0;
  Revision compacted_;
  std::deque<Kept> deleted_;
  std::uint64_t deleted_bytes_ = 0;
};

}  // namespace ringroad::machine
