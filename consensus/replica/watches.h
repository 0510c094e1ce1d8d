// Reads that wait for a change: watches of keys, and readers of the ordered log or of a stream.
// Finds those that a change is for, without a look at the others.
//
// A watch stands under the longest text that all its keys begin with. An event finds its watches
// under the beginnings of its key. So its cost does not grow with the number of quiet watches.
//
// Owned by the replica. Keys point into the waiting requests, which live longer than their entries
// here. The order of all answers is that of keys and slots.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/container/btree_set.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/request.h"
#include "consensus/replica/request_table.h"
#include "consensus/replica/revocations.h"
#include "consensus/replica/waiting_workers.h"

namespace ringroad::consensus {

class Watches {
 public:
  // `request` is a query.
  void add(RequestSlot slot, const machine::Request& request);
  // Invariant: it was added, and not taken out since.
  void remove(RequestSlot slot, const machine::Request& request);

  // These take out those that wait for a key, for the log's entries up to `last`, or for anything,
  // and append them to `out`.
  void take_of_key(machine::Bytes key, std::vector<RequestSlot>& out);
  void take_of_log(machine::LogPosition last, std::vector<RequestSlot>& out);
  void take_all(std::vector<RequestSlot>& out);
  // Likewise for one stream, and for all. take_all() leaves these.
  void take_of_stream(machine::Bytes name, std::vector<RequestSlot>& out);
  void take_of_streams(std::vector<RequestSlot>& out);

  std::size_t size() const {
    return watches_.size() + readers_.size() + streams_.size() + changes_.size() + workers.size() +
           revocations.size();
  }

  WaitingWorkers workers;  // the caller adds to it; remove() finds them
  Revocations revocations;

 private:
  struct Watch {
    machine::Bytes common;  // what all its keys begin with
    RequestSlot slot;
    machine::Bytes first, end;  // of a range; an empty end is none
    bool is_range = false;
    bool is_of_changes = false;  // `await streams`: a range is a pattern

    bool has(machine::Bytes key) const;
  };
  struct WatchLess {
    bool operator()(const Watch& a, const Watch& b) const {
      const auto order = machine::compare_bytes(a.common, b.common);
      return order != 0 ? order < 0 : a.slot.index < b.slot.index;
    }
  };
  struct Reader {
    machine::LogPosition position;  // that it waits for
    RequestSlot slot;
    bool operator<(const Reader& other) const {
      return position != other.position ? position < other.position : slot.index < other.slot.index;
    }
  };

  using Set = absl::btree_set<Watch, WatchLess>;

  static Watch watch_of(RequestSlot slot, const machine::Request& request);
  Set& set_of(const machine::Request& request);
  static void take_from(Set& watches, machine::Bytes key, std::vector<RequestSlot>& out);

  Set watches_, streams_, changes_;
  absl::btree_set<Reader> readers_;
};

}  // namespace ringroad::consensus
