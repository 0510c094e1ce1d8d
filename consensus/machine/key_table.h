// The registry's keys and what they hold, with the room they take. It knows no rules: who may put
// what, and what else follows from it, is the Registry's business.
//
// Keys are ordered by their bytes. A key's bytes are stored once for as long as anything of the
// state names it.
#pragma once

#include "consensus/machine/answer.h"
#include "consensus/machine/blob.h"
#include "consensus/machine/bounds.h"
#include "consensus/machine/key_versions.h"
#include "consensus/machine/shares.h"
#include "consensus/machine/snapshot_map.h"

namespace ringroad::machine {

inline KeyItem item_of(Bytes key, const KeyRecord& r) {
  return {r.created, r.modified, r.version, r.lease, key, r.value.bytes()};
}

class KeyTable {
 public:
  using Map = SnapshotMap<Blob, KeyRecord, KeyLess>;
  using Place = Map::Iterator;

  explicit KeyTable(Shares& shares);

  static std::uint64_t memory_bytes(std::size_t key_bytes, std::size_t value_bytes) {
    return 112 + blob_bytes(key_bytes) + blob_bytes(value_bytes);
  }
  static std::uint64_t stored_bytes(std::size_t key_bytes, std::size_t value_bytes) {
    return kOverheadBytes + key_bytes + value_bytes;
  }

  // Where the key is, or where it belongs.
  Place place_of(Bytes key) { return map_.lower_bound(key); }
  // The same, but without a search if the key comes right after the one at `previous`.
  Place place_of(Bytes key, Place previous) {
    if (previous == map_.end() || !KeyLess{}(previous->first, key)) return place_of(key);
    ++previous;
    return previous == map_.end() || !KeyLess{}(previous->first, key) ? previous : place_of(key);
  }
  bool is_at(Place place, Bytes key) { return place != map_.end() && names(place, key); }
  const KeyRecord* find(Bytes key) const {
    const auto at = map_.find(key);
    return at == map_.end() ? nullptr : &at->second;
  }
  // Invariant: there is one.
  Bytes last() const { return map_.last_key().bytes(); }
  const Map& map() const { return map_; }
  Map& map() { return map_; }
  std::uint64_t bytes() const { return shares_.used(StateTable::kKeyBytes); }

  // Whether these limits let `key` have a value of so many bytes. Invariant, here and below:
  // `exists` is is_at(place, key), which compares two keys: once is enough.
  bool has_room(Place place, bool exists, Bytes key, std::size_t value_bytes,
                const Limits& limits) {
    const std::uint64_t freed = exists ? stored_bytes(key.size(), place->second.value.size()) : 0;
    return (exists || map_.size() < shares_.ceiling(limits.keys_max)) &&
           bytes() - freed + stored_bytes(key.size(), value_bytes) <=
               shares_.ceiling(limits.registry_bytes_max);
  }
  Place put(Place place, bool exists, Bytes key, KeyRecord record);
  // Returns the place of the next key.
  Place erase(Place place);

 private:
  static bool names(Place place, Bytes key) { return same_bytes(place->first.bytes(), key); }
  void count(const Blob& key, std::size_t value_bytes, std::int64_t sign);

  Map map_;
  Shares& shares_;
};

}  // namespace ringroad::machine
