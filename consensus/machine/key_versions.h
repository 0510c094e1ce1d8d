// Old versions of keys, so that all pages of a listing show the revision of its first page.
//
// They belong to one node, and are no part of the replicated state. A version is kept only if an
// open listing can see it, so a key that changes often is kept once. Any number of listings share
// the versions. A listing closes when nobody continues it, or when its versions exceed the limit.
//
// Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <utility>

#include "absl/container/btree_map.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/ids.h"

namespace ringroad::machine {

struct KeyRecord {
  Blob value;
  Revision created;           // when it last came to be
  Revision modified;          // when it last changed
  std::uint64_t version = 0;  // changes since it came to be, that one included
  LeaseId lease;
};

class KeyVersions {
 public:
  // Versions of one key sort by the revision that replaced them.
  struct Less {
    using is_transparent = void;
    template <typename A, typename B>
    bool operator()(const std::pair<A, Revision>& a, const std::pair<B, Revision>& b) const {
      const auto order = compare_bytes(KeyLess::bytes_of(a.first), KeyLess::bytes_of(b.first));
      return order != 0 ? order < 0 : a.second < b.second;
    }
  };
  using Map = absl::btree_map<std::pair<Blob, Revision>, KeyRecord, Less>;

  // Invariant: it is the present revision, or is_open().
  void keep_open(Revision listing, std::uint64_t bytes_max);
  bool is_open(Revision listing) const {
    return recent_.contains(listing) || earlier_.contains(listing);
  }
  // Closes the listings that were not continued since the last call.
  void close_idle() { earlier_ = std::exchange(recent_, {}); }

  // Before the key is changed or deleted at `revision`.
  void on_change(const Blob& key, const KeyRecord& old, Revision revision) {
    if (old.modified <= newest_) keep(key, old, revision);
  }

  const Map& map() const { return map_; }
  std::uint64_t bytes() const { return bytes_; }
  // Frees up to so many versions that no listing needs. Returns how many.
  std::size_t tidy(std::size_t versions_max);

 private:
  void keep(const Blob& key, const KeyRecord& old, Revision revision);
  void drop_oldest();

  Map map_;
  std::deque<Map::key_type> by_age_;
  std::set<Revision> recent_, earlier_;  // of open listings
  Revision newest_;                      // of those; 0: there is none
  std::uint64_t bytes_ = 0, bytes_max_ = 0;
};

}  // namespace ringroad::machine
