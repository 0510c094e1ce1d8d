// Ends leases and sessions that their owners no longer renew. Times are the cluster's uptime,
// which is replicated data: it stands still until the leader has a reading of its own committed.
//
// A renewal is not dated by the clock as it stands, which may be far behind; it is dated by the
// next reading. The leader took that reading after it had logged the renewal. So a renewed lease
// lives at least for its time to live, and at most the time between two readings longer. A new
// leader continues from the last committed reading. The time between two leaders is not counted, so
// nothing ends early.
#pragma once

#include <functional>
#include <utility>

#include "absl/container/btree_set.h"
#include "consensus/machine/absences.h"
#include "consensus/machine/shares.h"
#include "consensus/machine/snapshot_map.h"
#include "dataplane/base/check.h"
#include "dataplane/base/ids.h"

namespace ringroad::machine {

// Records by their id. Each has its `time_to_live` and when it `expires_at`, kNever while it waits
// for a reading.
template <typename Id, typename Record>
class Deadlines {
 public:
  using Map = SnapshotMap<Id, Record, std::less<>>;

  // Each record counts towards `table`, and as `record_bytes` of memory.
  Deadlines(Shares& shares, StateTable table, std::int64_t record_bytes)
      : shares_(shares), table_(table), record_bytes_(record_bytes) {}

  bool is_full(std::uint64_t limit) const { return size() >= shares_.ceiling(limit); }
  const Map& map() const { return map_; }
  Map& map() { return map_; }
  const Record* find(Id id) const {
    const auto at = map_.find(id);
    return at == map_.end() ? nullptr : &at->second;
  }
  std::size_t size() const { return map_.size(); }
  // Invariant: there is one.
  Id last() const { return map_.last_key(); }

  // A record that begins, or was read from a snapshot. Invariant: its id is above all others.
  void add(Id id, Record record) {
    count(record, 1);
    if (record.expires_at == kNever) {
      waiting_.insert(id);
    } else {
      ends_.insert({record.expires_at, id});
    }
    map_.insert(map_.end(), id, std::move(record));
  }
  // Its time to live begins anew. The record, for changing it; nullptr when there is none.
  Record* renew(Id id) {
    const auto at = map_.find(id);
    if (at == map_.end()) return nullptr;
    Record& record = map_.change(at);
    if (record.expires_at != kNever) {
      RR_CHECK(ends_.erase({record.expires_at, id}) == 1);
      record.expires_at = kNever;
      waiting_.insert(id);
    }
    return &record;
  }
  // False when there is none.
  bool remove(Id id) {
    const auto at = map_.find(id);
    if (at == map_.end()) return false;
    const Nanos expires_at = at->second.expires_at;
    const std::size_t removed =
        expires_at == kNever ? waiting_.erase(id) : ends_.erase({expires_at, id});
    RR_CHECK(removed == 1);
    count(at->second, -1);
    map_.erase(at);
    return true;
  }

  // A reading of the clock.
  void on_clock(Nanos now) {
    for (const Id id : waiting_) {
      Record& record = map_.change(map_.find(id));
      record.expires_at = now + record.time_to_live;
      ends_.insert({record.expires_at, id});
    }
    waiting_.clear();
  }
  // The first to end at `now` or before.
  bool any_due(Nanos now) const { return !ends_.empty() && ends_.begin()->first <= now; }
  Id first_due() const { return ends_.begin()->second; }
  // Gives the first due record more time if its holder's node is restarting. False: it has to end.
  bool extend_first_due(Nanos now, const Absences& absences) {
    constexpr Nanos kGraceMax = seconds(60);
    if (absences.nodes.empty()) return false;  // a lookup would count as work
    const auto at = map_.find(first_due());
    const Nanos until = absences.protects_until(at->second.time_to_live, kGraceMax);
    if (until <= now) return false;
    ends_.erase(ends_.begin());
    Record& record = map_.change(at);
    record.expires_at = std::min(until, now + record.time_to_live);
    ends_.insert({record.expires_at, at->first});
    return true;
  }

 private:
  void count(const Record& record, std::int64_t sign) {
    shares_.add(program_holder(stamp_of(record.time_to_live)), table_, sign, sign * record_bytes_);
  }

  Shares& shares_;
  const StateTable table_;
  const std::int64_t record_bytes_;
  Map map_;
  absl::btree_set<Id> waiting_;
  absl::btree_set<std::pair<Nanos, Id>> ends_;
};

}  // namespace ringroad::machine
