// The entries of the ordered log that the state itself holds (ordered_log.h). It keeps as many as
// the limits allow.
#pragma once

#include "consensus/machine/answer.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/bounds.h"
#include "consensus/machine/snapshot_queue.h"

namespace ringroad::machine {

class ApplicationLog {
 public:
  // A log that is above `memory_bytes_max` already loses only what this entry replaces.
  LogPosition append(Bytes payload, const Limits& limits,
                     std::uint64_t memory_bytes_max = UINT64_MAX) {
    memory_bytes_max = std::max(memory_bytes_max, memory_bytes());
    bytes_ += kOverheadBytes + payload.size();
    entries_.push_back(Blob(payload));
    // The newest entry always stays.
    while (entries_.size() > 1 &&
           (entries_.size() > limits.log_entries_max || bytes_ > limits.log_bytes_max ||
            memory_bytes() > memory_bytes_max)) {
      drop_oldest(1);
    }
    return last();
  }
  void drop_oldest(std::uint64_t count) {
    for (; count > 0 && !entries_.empty(); --count) {
      bytes_ -= kOverheadBytes + entries_.front().size();
      entries_.pop_front();
    }
  }

  LogPosition first() const { return LogPosition{entries_.first()}; }
  LogPosition last() const { return LogPosition{entries_.last()}; }
  // Entries up to this one are gone.
  LogPosition compacted() const { return LogPosition{entries_.first() - 1}; }
  std::uint64_t bytes() const { return bytes_; }
  // Size classes add up to a quarter.
  std::uint64_t memory_bytes() const { return bytes_ + bytes_ / 4; }
  LogItem item(LogPosition position) const {
    return {position, entries_.at(position.value).bytes()};
  }
  const SnapshotQueue<Blob>& entries() const { return entries_; }
  SnapshotQueue<Blob>& entries() { return entries_; }

 private:
  SnapshotQueue<Blob> entries_;
  std::uint64_t bytes_ = 0;
};

}  // namespace ringroad::machine
