// The replicated state beside the machine's: the last block, the members, each origin's last batch,
// and the clock. All members that have applied the same blocks have the same bytes of it. It stands
// in front of each snapshot.
//
// The clock moves in rounds. A voter's reading is the time since it applied the round before. With
// 2f+1 readings the clock advances by their median, which lies between two honest ones. So liars
// can neither end a lease early nor keep it. A reading that a leader holds back gains nothing: the
// time that it waits is not counted.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "consensus/byzantine/blocks.h"

namespace ringroad::byzantine {

struct Ledger {
  BlockId tip;
  Members members;
  std::array<BatchNumber, kNodesMax + 1> numbers{};  // also of former members: none comes twice
  Nanos clock;
  std::uint64_t clock_round = 1;
  NodeSet readers;  // of this round
  std::array<Nanos, kNodesMax + 1> readings{};

  bool operator==(const Ledger&) const = default;
  std::uint64_t epoch() const { return epoch_of(tip.slot); }
  // Invariant: the block is the tip's child, and has all its batches. True: the clock has moved.
  bool apply(const Block& block);

  // Of every ledger.
  static std::size_t size_bytes();
  std::vector<std::byte> bytes() const;
  static std::optional<Ledger> read(Bytes bytes);
};

}  // namespace ringroad::byzantine
