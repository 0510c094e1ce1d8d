// The state of consumer groups. groups.h has their rules.
//
// Pure.
#pragma once

#include "consensus/machine/stream_table.h"

namespace ringroad::machine {

struct GroupRecord {
  std::uint64_t id = 0;  // the index of the command that made it
  GroupRules rules = {};
  Blob filter = {}, timeouts = {}, record_key = {};
  std::uint64_t lasts_end = 0, deliveries = 0, delivered = 0;
  std::uint64_t cursor = 1;  // it wants no further entry before this position
  // It wants `remaining` entries from `cursor` to before `counted_end`.
  std::uint64_t remaining = 0, counted_end = 1;
  // From level 6 on. If not empty, `remaining` lacks this subject and all later ones.
  Blob uncounted_subject = {};
  Nanos expires_at = kNever, subscribed_until = {};  // in uptime (downtime.h)
  // From level 8 on. While one of these leases lasts, the group has a subscriber and is not idle.
  static constexpr std::size_t kSubscribersMax = 8;
  std::vector<LeaseId> subscribers = {};
  bool is_contended = false;
  // Of a named follower's group: entries that went unacknowledged, and whose report no reader has
  // acknowledged yet. `reported` of them are reported with the pending entry `reported_at`.
  std::uint64_t missed = 0, reported = 0, reported_at = 0;
  // These follow from PendingRecords.
  std::uint64_t pending = 0, repeated = 0;
};

class GroupRecords : public StreamTable<NameInStream, GroupRecord, NameInStreamLess> {
 public:
  const GroupRecord* named(StreamId stream, Bytes name) const;
  Map::Iterator with_id(std::uint64_t id);
  // `visit` gets an iterator. It must not add or remove a group.
  template <typename Visit>
  void for_each(StreamId stream, Visit visit) {
    if (map_.size() == 0) return;
    for (auto at = map_.lower_bound(std::pair{stream, Bytes()});
         at != map_.end() && at->first.first == stream; ++at) {
      visit(at);
    }
  }
  bool needs_clock() const { return !by_expiry_.empty() && by_expiry_.begin()->first != kNever; }
  Map::Iterator first_idle(Nanos now);
  void renew(GroupRecord& group, Nanos now);
  // Removes (-1) or adds (1) the group's memory, around a change of its settings.
  void count(std::int64_t sign, const Key& key, const GroupRecord& group);

  void add(const Key& key, Value group);
  void erase(Map::Iterator at);

 private:
  absl::btree_map<std::uint64_t, Key> keys_;
  absl::btree_set<std::pair<Nanos, std::uint64_t>> by_expiry_;
};

// A delivered entry without an acknowledgement.
struct PendingRecord {
  std::uint64_t number = 0;  // of its first delivery
  std::uint32_t attempts = 0;
  Nanos due = {};  // in uptime; 0: it is ready to be delivered again
};

struct GroupPosition {
  std::uint64_t group = 0, position = 0;
  auto operator<=>(const GroupPosition&) const = default;
};

class PendingRecords : public StreamTable<std::pair<StreamId, GroupPosition>, PendingRecord> {
 public:
  // The first position from the key's on, in its group: of all rows, or of the ready ones. 0: none.
  std::uint64_t first_from(const Key& key) const;
  std::uint64_t first_ready_from(const Key& key) const;
  // Or of those that are not ready.
  std::uint64_t first_waiting_from(const Key& key) const;
  std::optional<Key> first_due(Nanos now) const;
  bool needs_clock() const { return first_due(kNever).has_value(); }

  void add(const Key& key, Value row);
  void erase(Map::Iterator at);

 private:
  static std::uint64_t position_in(const Key& wanted, const Key& found) {
    const bool is_own = found.first == wanted.first && found.second.group == wanted.second.group;
    return is_own ? found.second.position : 0;
  }

  absl::btree_set<std::pair<Nanos, Key>> by_time_;
};

}  // namespace ringroad::machine
