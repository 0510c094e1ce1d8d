// What the cluster knows of readers apart from existing topics. Rows have no stream, so their keys
// begin with the id 0. The rest of a key is one of these:
//
//   "PATTERN NAME"  a named follower or group. It gets a position in each new topic that matches
//   "TOPIC NAME"    the same for one topic that does not exist, or has just been made again
//   "TOPIC "        the end of a removed topic, from which its readers learn what they have missed
//
// Removals make rows of the last two kinds without a limit, so the oldest of those give way.
//
// Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/container/btree_set.h"
#include "consensus/machine/stream_table.h"

namespace ringroad::machine {

struct Subscription {
  StreamId removed = {};      // the topic whose removal made the row; 0: a follower did
  std::uint64_t entries = 0;  // that the follower had not read; of an end: the last position
};

class Subscriptions : public StreamTable<NameInStream, Subscription, NameInStreamLess> {
 public:
  // Small next to the smallest memory budget, since no deletion frees these rows.
  static constexpr std::uint64_t kRemovedFollowersBytesMax = 3 << 20, kEndsBytesMax = 1 << 20;

  static Key key_of(std::string_view pattern, std::string_view name);

  void put(const Key& key, Value row);
  // Returns the row, or an empty one.
  Value take(const Key& key);

  void add(const Key& key, Value row);
  void erase(Map::Iterator at);

 private:
  // Rows that removals have made.
  struct ByAge {
    std::uint64_t bytes_max;
    std::uint64_t bytes = 0;
    absl::btree_set<NameInStream, NameInStreamLess> rows = {};  // by `removed`
  };

  ByAge& by_age_of(const Key& key);

  ByAge followers_{kRemovedFollowersBytesMax}, ends_{kEndsBytesMax};
};

}  // namespace ringroad::machine
