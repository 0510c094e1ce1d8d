// An ordered map whose state at one moment can be read while it changes. freeze() marks the moment,
// and read() hands out the entries in the order of their keys. An entry that changes before its
// turn is saved first. So a change costs at most one saved value for each reading, and the map is
// never copied as a whole.
//
// There are up to kReadings readings at a time, each with a number, a moment and a pace of its own.
// The saved entries of a reading are at most those that the map had at its moment, and a mark for
// each key that is new since then. A reading that ends early leaves them behind for tidy().
//
// Values must be cheap to copy. Iteration is by key, the same on every node.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "consensus/machine/work.h"
#include "dataplane/base/check.h"

namespace ringroad::machine {

// Readings of a map at a time. The first one is for snapshots.
inline constexpr std::size_t kReadings = 5;
inline constexpr std::size_t kSnapshotReading = 0;

template <typename Key, typename Value, typename Less>
class SnapshotMap {
 public:
  using Map = absl::btree_map<Key, Value, Less>;
  using Iterator = typename Map::iterator;
  using ConstIterator = typename Map::const_iterator;

  // All changes count as work from now on.
  void count_work_in(Work& work) { work_ = &work; }
  // For saved_bytes().
  using Weigh = std::uint64_t (*)(const Key&, const Value&);
  void weigh_with(Weigh weigh) { weigh_ = weigh; }
  // The memory of the old values that a reading keeps.
  std::uint64_t saved_bytes(std::size_t reading) const { return readings_[reading].saved_bytes; }

  std::size_t size() const { return map_.size(); }
  ConstIterator begin() const { return map_.begin(); }
  ConstIterator end() const { return map_.end(); }
  // Invariant: not empty.
  const Key& last_key() const {
    RR_CHECK(!map_.empty());
    return std::prev(map_.end())->first;
  }
  Iterator end() { return map_.end(); }
  template <typename K>
  Iterator find(const K& key) {
    return map_.find(key);
  }
  template <typename K>
  ConstIterator find(const K& key) const {
    return map_.find(key);
  }
  template <typename K>
  Iterator lower_bound(const K& key) {
    return map_.lower_bound(key);
  }
  template <typename K>
  ConstIterator lower_bound(const K& key) const {
    return map_.lower_bound(key);
  }

  Value& change(Iterator at) {
    save(at->first, &at->second);
    return at->second;
  }
  // Invariant: the key is not there; `hint` is where it belongs.
  Iterator insert(Iterator hint, Key key, Value value) {
    save(key, nullptr);
    const std::size_t before = map_.size();
    const Iterator at = map_.emplace_hint(hint, std::move(key), std::move(value));
    RR_CHECK(map_.size() == before + 1);
    return at;
  }
  // Returns where the next entry is.
  Iterator erase(Iterator at) {
    save(at->first, &at->second, true);
    return map_.erase(at);
  }

  // Invariant, here and below: `reading` is below kReadings. It is not frozen.
  void freeze(std::size_t reading) {
    RR_CHECK((frozen_ >> reading & 1) == 0);
    frozen_ |= 1U << reading;
  }
  void thaw(std::size_t reading) {
    frozen_ &= ~(1U << reading);
    Reading ended = std::exchange(readings_[reading], {});
    for (Map* entries : {&ended.saved, &ended.added}) {
      if (!entries->empty()) left_behind_.push_back(std::move(*entries));
    }
  }

  // Hands out the next entries as they were at freeze(): calls take(key, value) until it returns
  // false, which leaves that entry for the next call. Looks at `entries_max` entries at most; those
  // that are new since then count, too. Returns whether there may be more.
  template <typename Take>
  bool read(std::size_t reading, std::uint64_t entries_max, Take take) {
    Reading& r = readings_[reading];
    Iterator live = r.last ? map_.upper_bound(*r.last) : map_.begin();
    for (; entries_max > 0; --entries_max) {
      const auto saved = r.saved.begin();
      const bool is_saved =
          saved != r.saved.end() && (live == map_.end() || !less_(live->first, saved->first));
      if (is_saved) {
        if (!take(saved->first, saved->second)) return true;
        if (live != map_.end() && !less_(saved->first, live->first)) ++live;
        r.last = saved->first;
        if (weigh_ != nullptr) r.saved_bytes -= weigh_(saved->first, saved->second);
        r.saved.erase(saved);
      } else {
        if (live == map_.end()) return false;
        if (!r.added.empty() && !less_(live->first, r.added.begin()->first)) {
          r.added.erase(r.added.begin());
        } else if (!take(live->first, live->second)) {
          return true;
        }
        r.last = live->first;
        ++live;
      }
    }
    return true;
  }

  // Frees what readings left behind, so many entries at most. Returns how many.
  std::size_t tidy(std::size_t entries_max) {
    std::size_t freed = 0;
    while (!left_behind_.empty() && freed < entries_max) {
      Map& saved = left_behind_.back();
      for (; !saved.empty() && freed < entries_max; ++freed) saved.erase(saved.begin());
      if (saved.empty()) left_behind_.pop_back();
    }
    return freed;
  }

 private:
  struct Reading {
    // The last key handed out: all up to it may change freely.
    std::optional<Key> last;
    // Both hold only keys behind `last`, and no key is in both. They have the live map's type,
    // because each further B-tree type costs a second of compile time.
    Map saved;  // values at the moment
    Map added;  // live keys that did not exist then; the values are unused
    std::uint64_t saved_bytes = 0;

    // Before the entry changes. `value` is nullptr when it is new.
    void save(const Key& key, const Value* value, bool is_erased, Weigh weigh) {
      if (last && !Less{}(*last, key)) return;
      const Iterator old = saved.lower_bound(key);
      if (old != saved.end() && !Less{}(key, old->first)) return;
      const Iterator mark = added.lower_bound(key);
      if (value == nullptr) {
        added.emplace_hint(mark, Key(key), Value{});
      } else if (mark == added.end() || Less{}(key, mark->first)) {
        saved.emplace_hint(old, Key(key), Value(*value));
        if (weigh != nullptr) saved_bytes += weigh(key, *value);
      } else if (is_erased) {
        added.erase(mark);  // neither then nor now
      }
    }
  };

  void save(const Key& key, const Value* value, bool is_erased = false) {
    if (work_ != nullptr) work_->add(value == nullptr || is_erased ? kRowWork : 1);
    for (std::uint32_t frozen = frozen_; frozen != 0; frozen &= frozen - 1) {
      const auto reading = static_cast<std::size_t>(std::countr_zero(frozen));
      readings_[reading].save(key, value, is_erased, weigh_);
    }
  }

  Map map_;
  std::uint32_t frozen_ = 0;  // a bit for each reading
  std::array<Reading, kReadings> readings_;
  std::vector<Map> left_behind_;
  Less less_;
  Work* work_ = nullptr;
  Weigh weigh_ = nullptr;
};

}  // namespace ringroad::machine
