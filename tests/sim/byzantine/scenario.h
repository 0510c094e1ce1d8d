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

// What a saboteur does. With the defaults it keeps the rules, but says that it is willing to lead.
struct Plan {
  enum class Voting : std::uint8_t { kAlways, kAbstains, kSkips };
  enum class Batches : std::uint8_t { kToAll, kToOneFollower, kToLeader, kTwoVersions };

  // While others lead.
  Voting voting = Voting::kAlways;
  Nanos batch_interval = kNever;
  Batches batches = Batches::kToAll;

  // While it leads. It makes blocks of its own batches: some at once, then one each interval.
  Nanos ignores_batches_for;
  std::uint32_t quick_blocks = 0;
  Nanos block_interval = kNever;
  std::uint32_t blocks_max = UINT32_MAX;  // then it skips the rest of its window
  bool pads_blocks = false;               // it adds a batch of its own to each one that it reads

  // These get its items late, unless they lead. A batch's delay begins when its header is out.
  NodeSet delayed;
  Nanos header_delay, batch_delay, vote_delay;

  NodeSet excluded;  // of the core's items, they get only the status
  Nanos hoards_for;  // it hides the first batch that it gets, and then sends it to all
  bool vouches_falsely = false;
  bool is_silent = false;
};

// A program with one write in flight. It begins at most one each interval.
struct Load {
  NodeId writer;
  Nanos interval, lasts;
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
  NodeSet outdated_founders;  // the voters in the founding of a node that joins; empty: all
  NodeSet reluctant;
  Nanos timeout = kTimeout;
  std::optional<Plan> plan;  // of the liars. Invariant: `leaders` is empty.
  std::optional<Load> load;  // after the last round
};

// Invariant: 4 to kVotersMax voters.
Scenario draw_scenario(std::uint32_t voters, std::uint64_t seed);

// Each leader with each split in two, for each of so many slots. Nothing else goes wrong.
std::uint64_t count_enumerated(std::uint32_t voters, std::uint32_t slots);
Scenario enumerated_scenario(std::uint32_t voters, std::uint32_t slots, std::uint64_t index);

std::string describe(const Scenario& scenario);

}  // namespace ringroad::byzantine::twins
