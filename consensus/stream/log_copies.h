// Where the log in memory still has the entries of streams. Readers that keep up get them from
// here, and so does a repair of damaged files.
//
// Pure; the replica's thread's.
#pragma once

#include <deque>

#include "consensus/machine/streams.h"
#include "consensus/stream/remote_reads.h"

namespace ringroad::stream {

class LogCopies {
 public:
  // The payloads stay valid while the log has that index.
  void add(raft::Index index, const machine::StreamNews& news);
  // Call it before each serve().
  void forget_before(raft::Index first);
  // Gives the read entries, or ends its gap where the log has some.
  void serve(Read& read, std::size_t items_bytes_max) const;
  std::uint64_t memory_bytes() const { return by_index_.size() * kRunBytes; }

 private:
  static constexpr std::uint64_t kRunBytes = 144;  // in both containers, with half-empty nodes

  struct Run {
    std::uint64_t first = 0;
    machine::EntryRun entries;
  };
  using Key = std::pair<machine::StreamId, std::uint64_t>;  // with the last position

  absl::btree_map<Key, Run> runs_;
  std::deque<std::pair<raft::Index, Key>> by_index_;
};

}  // namespace ringroad::stream
