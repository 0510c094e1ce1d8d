// Fuzzes the reader of snapshots of the replicated state: what a leader may send. The input:
//
//   1 byte    flags: 1, the hash at the end is made right, so that the search reaches what stands
//             behind it; 2, the snapshot comes in pieces of 7 bytes, else of 4096; 4, the rest is
//             a change to make, and commands for streams whose snapshot gets it; 8, at level 6
//   then the snapshot
//
// Invariants: reading ends, in a state or without one; and a state that was read writes the very
// snapshot that it was read from, and goes on applying.
#include "consensus/machine/snapshot_records.h"
#include "tests/fuzz/machine/commands.h"
#include "tests/unit/stream/index_commands.h"

namespace {

using namespace ringroad::machine;
using ringroad::Reader;
using ringroad::Wrong;

// Goes over a record; empty when there is none.
template <typename Item>
Bytes take(Bytes& rest, Item& item) {
  Reader reader(rest);
  code(reader, item);
  if (reader.wrong() != Wrong::kNothing) return {};
  const Bytes record = rest.first(rest.size() - reader.rest().size());
  rest = reader.rest();
  return record;
}

Bytes take_row(Level level, Bytes& rest) {
  if (BlockRow block; level >= kLevelBounds && !rest.empty() && rest[0] == std::byte{5})
    return take(rest, block);
  const StreamTables tables;
  Bytes record;
  for_each_table(tables, [&]<typename T>(std::uint8_t number, const T&) {
    TableRow<T> row;
    if (record.empty() && !rest.empty() && rest[0] == std::byte{number}) record = take(rest, row);
  });
  return record;
}

Bytes take_of(Section section, Level level, Bytes& rest) {
  LeaseItem lease;
  SessionItem session;
  KeyItem key;
  EventItem event;
  LogItem entry;
  StreamRecord stream;
  switch (section) {
    case Section::kLeases:
      return take(rest, lease);
    case Section::kSessions:
      return take(rest, session);
    case Section::kKeys:
      return take(rest, key);
    case Section::kEvents:
      return take(rest, event);
    case Section::kStreams:
      return take(rest, stream);
    case Section::kRows:
      return take_row(level, rest);
    default:
      return take(rest, entry);
  }
}

void mend(std::vector<std::byte>& snapshot) {
  Bytes rest = snapshot;
  SnapshotHeader header;
  StateHash hash;
  const Bytes first = take(rest, header);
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
  ringroad::store_le(snapshot.data() + (snapshot.size() - rest.size()), hash.value());
}

std::vector<std::byte> changed_snapshot_of_streams(ringroad::fuzz::Input input,
                                                   std::uint32_t level) {
  const auto change = input.take_bytes(4);
  Driven driven;
  driven.machine().state().work().shrink_allowances(10);
  for (const Request& first :
       {raise_level(level), grant(ringroad::seconds(100)), grant(ringroad::seconds(9999))}) {
    driven.apply(first);
  }
  while (!input.empty()) {
    driven.apply(random_index_command(
        driven, [&](unsigned count) { return input.take<std::uint8_t>() % count; }));
  }
  auto snapshot = snapshot_of(driven.machine());
  ringroad::fuzz::Input(change.data(), change.size()).patch(snapshot);
  return snapshot;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const Bytes input = std::as_bytes(std::span(data + 1, size - 1));
  std::vector<std::byte> snapshot(input.begin(), input.end());
  if ((data[0] & 4) != 0)
    snapshot = changed_snapshot_of_streams({data + 1, size - 1}, (data[0] & 8) != 0 ? 6 : 4);
  if ((data[0] & 1) != 0) mend(snapshot);
  auto state = restored(snapshot, (data[0] & 2) != 0 ? 7 : 4096);
  if (state == nullptr) return 0;
  Driven driven(std::move(state));
  RR_CHECK(snapshot_of(driven.machine()) == snapshot);
  (void)driven.apply(put("a", "b"));
  (void)driven.apply(clock_at(driven.machine().cluster_time()));
  RR_CHECK(restored(snapshot_of(driven.machine())) != nullptr);
  return 0;
}
