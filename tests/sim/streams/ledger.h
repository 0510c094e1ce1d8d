// What the simulation knows of one stream: the bytes of each entry,
// which were acknowledged, which retention may have dropped, and whose copies it has destroyed.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "consensus/machine/streams.h"
#include "tests/unit/log/memory_file_system.h"

namespace ringroad::stream_sim {

// An entry, or from 1 on one of its pieces.
struct Item {
  std::uint64_t position = 0, piece = 0;
  auto operator<=>(const Item&) const = default;
};

struct Ledger {
  std::string name;
  std::uint64_t pieces = 0;  // of each entry
  std::uint64_t bytes_max = machine::Keep{}.bytes_max;
  std::uint64_t needed_from = 1, acknowledged = 0, attempted = 0;  // positions
  std::uint8_t copies = 0;
  std::map<std::uint64_t, machine::StreamId> ids = {};  // at 0 its own; else of an entry's pieces
  std::set<Item> damaged = {};                          // on some disk
  std::set<Item> destroyed = {};                        // no keeper had a copy after some damage

  // It depends on nothing else, so a publish with an unknown outcome can be repeated.
  std::string payload(Item item) const;
  std::vector<Item> items(std::uint64_t last) const;
  // Moves `needed_from` past the entries that the limit may drop.
  void apply_limit();
  // Of `ids` and `copies`.
  void learn(const machine::Streams& index);
  machine::Request read(Item item) const;

  struct Copy {
    std::string file;
    std::size_t offset = 0, bytes = 0;
  };
  // Searches the files for its bytes, without the store's code for reading.
  std::optional<Copy> find(Item item, raft::durable::MemoryFileSystem& disk) const;
};

}  // namespace ringroad::stream_sim
