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
  Nanos expires_at = kNever, subscribed_until = {};
  bool is_contended = false;
  // These follow from PendingRecords.
  std::uint64_t pending = 0, repeated = 0;
};

class GroupRecords : public StreamTable<NameInStream, GroupRecord, NameInStreamLess> {
 public:
  const GroupRecord* named(StreamId stream, Bytes name) const {
    const auto at = map_.find(std::pair{stream, name});
    return at == map_.end() ? nullptr : &at->second;
  }
  Map::Iterator with_id(std::uint64_t id) {
    const auto key = keys_.find(id);
    return key == keys_.end() ? map_.end() : map_.find(key->second);
  }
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
  Map::Iterator first_idle(Nanos now) {
    const bool is_due = needs_clock() && by_expiry_.begin()->first <= now;
    return is_due ? with_id(by_expiry_.begin()->second) : map_.end();
  }
  void renew(GroupRecord& group, Nanos now) {
    const Nanos idle_max = group.rules.idle_max;
    const Nanos time = idle_max == Nanos{} ? kNever : now + idle_max + kClockStep;
    if (time == group.expires_at) return;
    by_expiry_.erase({std::exchange(group.expires_at, time), group.id});
    by_expiry_.insert({time, group.id});
  }

  void add(const Key& key, Value group) {
    keys_[group.id] = key;
    by_expiry_.insert({group.expires_at, group.id});
    map_.insert(map_.lower_bound(key), key, std::move(group));
  }
  void erase(Map::Iterator at) {
    keys_.erase(at->second.id);
    by_expiry_.erase({at->second.expires_at, at->second.id});
    map_.erase(at);
  }

 private:
  absl::btree_map<std::uint64_t, Key> keys_;
  absl::btree_set<std::pair<Nanos, std::uint64_t>> by_expiry_;
};

// A delivered entry without an acknowledgement.
struct PendingRecord {
  std::uint64_t number = 0;  // of its first delivery
  std::uint32_t attempts = 0;
  Nanos due = {};  // 0: it is ready to be delivered again
};

struct GroupPosition {
  std::uint64_t group = 0, position = 0;
  auto operator<=>(const GroupPosition&) const = default;
};

class PendingRecords : public StreamTable<std::pair<StreamId, GroupPosition>, PendingRecord> {
 public:
  // The first position from the key's on, in its group: of all rows, or of the ready ones. 0: none.
  std::uint64_t first_from(const Key& key) const {
    const auto at = map_.lower_bound(key);
    return at == map_.end() ? 0 : position_in(key, at->first);
  }
  std::uint64_t first_ready_from(const Key& key) const {
    const auto at = by_time_.lower_bound({Nanos{}, key});
    return at == by_time_.end() || at->first != Nanos{} ? 0 : position_in(key, at->second);
  }
  std::optional<Key> first_due(Nanos now) const {
    const auto at = by_time_.lower_bound({Nanos{1}, {}});
    return at == by_time_.end() || at->first > now ? std::nullopt : std::optional(at->second);
  }
  bool needs_clock() const { return first_due(kNever).has_value(); }

  void add(const Key& key, Value row) {
    by_time_.insert({row.due, key});
    map_.insert(map_.lower_bound(key), key, row);
  }
  void erase(Map::Iterator at) {
    by_time_.erase({at->second.due, at->first});
    map_.erase(at);
  }

 private:
  static std::uint64_t position_in(const Key& wanted, const Key& found) {
    const bool is_own = found.first == wanted.first && found.second.group == wanted.second.group;
    return is_own ? found.second.position : 0;
  }

  absl::btree_set<std::pair<Nanos, Key>> by_time_;
};

}  // namespace ringroad::machine
