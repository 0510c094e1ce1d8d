// What happens in one world: who lies, who leads, and who reaches whom in each round. A seed gives
// the same scenario everywhere.
//
// A liar runs as two copies with one key. Each copy keeps the rules, and together they equivocate.
// S. Bano et al., Twins: BFT Systems Made Robust, OPODIS 2021.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/byzantine/members.h"

namespace ringroad::byzantine::twins {

// Time passes in ticks.
inline constexpr Nanos kTick = milliseconds(1);
inline constexpr Nanos kTimeout = kTick * 24;
inline constexpr std::uint32_t kVotersMax = 10;
inline constexpr std::size_t kCopiesMax = kVotersMax + liars_of(kVotersMax) + 1;

// A set of copies, by the bits of their places in Scenario::copies.
using Copies = std::uint32_t;

struct Round {
  std::array<Copies, kCopiesMax> reach{};  // whom each copy's items reach
  Nanos lasts;                             // at most
  Copies writers = 0, readers = 0, crashes = 0;
};

// What liars do beside being twins.
enum class Lies : std::uint8_t {
  kNone,
  kMutations,    // of any item
  kFalseBlocks,  // an old parent, repeated batches, or a change that nobody wished for
  kForgedVotes,  // of all voters, ahead of the true ones
};

struct Scenario {
  std::uint64_t seed = 0;
  NodeSet voters, liars;
  std::vector<NodeId> copies;
  std::uint32_t window_slots = 1;
  std::vector<NodeId> leaders;

  // After the last round the network heals, and no member crashes.
  std::vector<Round> rounds;
  bool cuts_by_slot = false;  // the sender's slot picks the round of its items, not the time
  bool cuts_delay = false;    // what is cut off arrives late; else never
  std::uint32_t loss_ppm = 0;
  std::uint32_t crash_ppm = 0;  // at each flush of an honest member

  // These hold after the healing, too.
  Nanos delay_min = kTick, delay_max = kTick;
  Nanos check_max, flush_max;
  Lies lies = Lies::kNone;
  bool liars_fall_silent = false;  // with the healing
  bool twins_share_runs = false;   // so they sign different batches of one number
  bool has_clock = false, has_snapshots = false, has_reluctance = false;
  std::optional<Change> change;
};

// Invariant: 4 to kVotersMax voters.
Scenario draw_scenario(std::uint32_t voters, std::uint64_t seed);

// Each leader with each split in two, for each of so many slots. Nothing else goes wrong.
std::uint64_t count_enumerated(std::uint32_t voters, std::uint32_t slots);
Scenario enumerated_scenario(std::uint32_t voters, std::uint32_t slots, std::uint64_t index);

std::string describe(const Scenario& scenario);

}  // namespace ringroad::byzantine::twins
