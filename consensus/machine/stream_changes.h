// Which streams have changed lately, so that a reader of many streams need not list them all.
//
// This is no part of the replicated state. A machine knows only of the entries that it has applied,
// and only of the kRowsMax streams that changed last.
//
// Pure.
#pragma once

#include <list>
#include <string_view>

#include "absl/container/btree_map.h"
#include "consensus/machine/stream.h"

namespace ringroad::machine {

// Whether `await streams` with this key is about the stream.
bool is_awaited_stream(Bytes key, bool is_pattern, Bytes stream);

class StreamChanges {
 public:
  static constexpr std::size_t kRowsMax = 4096;

  explicit StreamChanges(Index applied = {}) : forgotten_(applied) {}

  // After each command.
  void note(const StreamNews& news, Index index, bool is_refused);

  // Whether it has all changes from that entry on.
  bool reaches(Index from) const { return from > forgotten_; }
  // Calls `visit` with the name of each stream that `await streams` reports, while it returns true.
  // Returns whether it always did.
  bool for_each(const Request& await, Work& work, absl::FunctionRef<bool(Bytes)> visit) const;

 private:
  struct Row {
    Blob name;
    Index changed_at = {};
    Index grown_at = {};  // it was made or removed, or that command appended entries
    std::uint64_t first = 0;
  };

  // Moves the row to the front.
  Row& touch(const Blob& name, Index index);

  std::list<Row> rows_;  // the latest change first
  absl::btree_map<std::string_view, std::list<Row>::iterator> by_name_;
  Index forgotten_;  // changes up to this entry may be missing
};

}  // namespace ringroad::machine
