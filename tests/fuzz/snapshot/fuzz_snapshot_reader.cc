// Fuzzes the reader of snapshots of the replicated state: what a leader may send. The input:
//
//   1 byte    flags: 1, the hash at the end is made right, so that the search reaches what stands
//             behind it; 2, the snapshot comes in pieces of 7 bytes, else of 4096; 4, the rest is
//             a change to make, and commands for streams whose snapshot gets it; 8, at level 6
//   then the snapshot
//
// changed_snapshot.h has the invariants. fuzz_streams changes snapshots of level 7.
#include "tests/fuzz/machine/commands.h"
#include "tests/fuzz/snapshot/changed_snapshot.h"
#include "tests/unit/stream/index_commands.h"

namespace {

using namespace ringroad::machine;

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
  if ((data[0] & 1) != 0) correct_hash(snapshot);
  check_reading(snapshot, (data[0] & 2) != 0 ? 7 : 4096);
  return 0;
}
