// Checks what the reader makes of a snapshot that may have been changed.
#pragma once

#include "consensus/machine/snapshot_records.h"
#include "tests/unit/machine/driven.h"

namespace ringroad::machine {

// Goes over a record; empty when there is none.
template <typename Item>
Bytes take_record(Bytes& rest, Item& item) {
  Reader reader(rest);
  code(reader, item);
  if (reader.wrong() != Wrong::kNothing) return {};
  const Bytes record = rest.first(rest.size() - reader.rest().size());
  rest = reader.rest();
  return record;
}

inline Bytes take_row(Level level, Bytes& rest) {
  if (BlockRow block; level >= kLevelBounds && !rest.empty() && rest[0] == std::byte{5})
    return take_record(rest, block);
  const StreamTables tables;
  Bytes record;
  for_each_table(tables, [&]<typename T>(std::uint8_t number, const T&) {
    TableRow<T> row;
    if (record.empty() && !rest.empty() && rest[0] == std::byte{number})
      record = take_record(rest, row);
  });
  return record;
}

inline Bytes take_of(Section section, Level level, Bytes& rest) {
  LeaseItem lease;
  SessionItem session;
  KeyItem key;
  EventItem event;
  LogItem entry;
  StreamRecord stream;
  switch (section) {
    case Section::kLeases:
      return take_record(rest, lease);
    case Section::kSessions:
      return take_record(rest, session);
    case Section::kKeys:
      return take_record(rest, key);
    case Section::kEvents:
      return take_record(rest, event);
    case Section::kStreams:
      return take_record(rest, stream);
    case Section::kRows:
      return take_row(level, rest);
    default:
      return take_record(rest, entry);
  }
}

// Corrects the hash at the end, so that the search reaches what is checked after it.
inline void correct_hash(std::vector<std::byte>& snapshot) {
  Bytes rest = snapshot;
  SnapshotHeader header;
  StateHash hash;
  const Bytes first = take_record(rest, header);
  if (first.empty()) return;
  hash.add(first);
  for (Section s = Section::kLeases; s < Section::kTrailer; s = next(s)) {
    for (std::uint64_t i = 0; i < header.count(s); ++i) {
      const Bytes record = take_of(s, header.level, rest);
      if (record.empty()) return;
      hash.add(record);
    }
  }
  if (rest.size() < 8) return;
  store_le(snapshot.data() + (snapshot.size() - rest.size()), hash.value());
}

// Reading ends, in a state or without one. A state that was read writes the same snapshot, and goes
// on applying.
inline void check_reading(const std::vector<std::byte>& snapshot, std::size_t piece_bytes) {
  auto state = restored(snapshot, piece_bytes);
  if (state == nullptr) return;
  Driven driven(std::move(state));
  RR_CHECK(snapshot_of(driven.machine()) == snapshot);
  (void)driven.apply(put("a", "b"));
  (void)driven.apply(clock_at(driven.machine().cluster_time()));
  RR_CHECK(restored(snapshot_of(driven.machine())) != nullptr);
}

}  // namespace ringroad::machine
