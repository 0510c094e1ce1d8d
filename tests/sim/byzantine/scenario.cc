#include "tests/sim/byzantine/scenario.h"

#include <sstream>

#include "tests/sim/byzantine/fake_signer.h"
#include "tests/sim/consensus/chance.h"

namespace ringroad::byzantine::twins {
namespace {

using raft::sim::some_of;

NodeId node_of(std::uint64_t number) { return NodeId{static_cast<std::uint16_t>(number)}; }
Copies all_of(const Scenario& scenario) { return (Copies{1} << scenario.copies.size()) - 1; }

Copies copies_of(const Scenario& scenario, NodeSet nodes) {
  Copies copies = 0;
  for (std::size_t i = 0; i < scenario.copies.size(); ++i) {
    if (nodes.contains(scenario.copies[i])) copies |= Copies{1} << i;
  }
  return copies;
}

void add_copies(Scenario& scenario) {
  for (const NodeId id : scenario.voters) scenario.copies.push_back(id);
  for (const NodeId id : scenario.liars) scenario.copies.push_back(id);
  if (scenario.change && !scenario.voters.contains(scenario.change->node)) {
    scenario.copies.push_back(scenario.change->node);
  }
}

void split(Round& round, Copies side) {
  for (std::size_t i = 0; i < kCopiesMax; ++i) round.reach[i] = (side >> i & 1) != 0 ? side : ~side;
}

// Before and after it, no more than f voters lie.
void draw_change(Scenario& scenario, Prng& prng) {
  using To = Change::To;
  const NodeId liar = some_of(prng, scenario.liars);
  const std::uint64_t kind = prng.below(5);
  Change change{.node = liar, .to = kind == 0 ? To::kLearner : To::kNothing};
  if (kind == 2) scenario.liars.erase(liar);  // an honest voter leaves
  if (kind >= 3) {
    change = {node_of(scenario.voters.count() + 1), kind == 3 ? To::kLearner : To::kVoter};
  }
  if (change.to != To::kNothing) change.key = sim::FakeSigner(change.node).key();
  scenario.change = change;
}

// A split that parts each pair of twins, and leaves a quorum on one side.
Copies draw_close_split(const Scenario& scenario, Prng& prng) {
  NodeSet side = scenario.liars;
  while (side.count() < quorum_of(scenario.voters.count())) {
    side.insert(some_of(prng, scenario.voters - side));
  }
  Copies copies = copies_of(scenario, side - scenario.liars);
  std::size_t second = scenario.voters.count();
  for (const NodeId id : scenario.liars) {
    copies |= Copies{1} << (prng.below(2) == 0 ? second : id.value - 1U);
    ++second;
  }
  return copies;
}

Round draw_round(const Scenario& scenario, Prng& prng, bool has_crashes) {
  const auto any = [&] { return static_cast<Copies>(prng.next()) & all_of(scenario); };
  const auto one = [&] { return Copies{1} << prng.below(scenario.copies.size()); };
  Round round;
  const std::uint64_t kind = prng.below(8);
  split(round, kind == 0 ? 0 : kind <= 2 ? any() : draw_close_split(scenario, prng));
  // Links that work one way only, and members that hear both twins.
  for (Copies& reach : round.reach) {
    if (kind == 2 || kind == 3) reach |= any();
    if (kind == 4) reach ^= one();
  }
  const bool is_short = !scenario.cuts_by_slot && prng.below(2) == 0;
  round.lasts = is_short ? kTick * static_cast<std::int64_t>(1 + prng.below(6))
                         : kTimeout + kTick * static_cast<std::int64_t>(prng.below(12));
  round.writers = one();
  if (prng.below(2) == 0) round.writers |= copies_of(scenario, scenario.liars);
  if (prng.below(4) == 0) round.readers = one();
  if (has_crashes && prng.below(2) == 0) round.crashes = prng.below(3) == 0 ? ~Copies{0} : one();
  return round;
}

}  // namespace

Scenario draw_scenario(std::uint32_t voters, std::uint64_t seed) {
  Prng prng(seed * kVotersMax + voters);
  const auto one_in = [&prng](std::uint64_t count) { return prng.below(count) == 0; };
  const auto ticks_below = [&prng](std::uint64_t count) {
    return kTick * static_cast<std::int64_t>(prng.below(count));
  };
  Scenario scenario{.seed = seed, .voters = NodeSet{(std::uint64_t{1} << voters) - 1}};
  while (scenario.liars.count() < liars_of(voters)) {
    scenario.liars.insert(some_of(prng, scenario.voters));
  }
  if (one_in(12)) draw_change(scenario, prng);
  add_copies(scenario);
  scenario.window_slots = static_cast<std::uint32_t>(1 + prng.below(3));
  scenario.cuts_by_slot = one_in(3);
  scenario.cuts_delay = one_in(3);
  const bool has_crashes = one_in(4);
  if (has_crashes && one_in(2)) scenario.crash_ppm = 150'000;
  if (one_in(8)) scenario.loss_ppm = 150'000;
  if (one_in(4)) scenario.delay_max = kTick + ticks_below(5);
  if (one_in(8)) scenario.check_max = ticks_below(3);
  if (has_crashes || one_in(8)) scenario.flush_max = ticks_below(4);
  if (one_in(100)) {
    scenario.delay_min = kTimeout;
    scenario.delay_max = kTimeout + ticks_below(12);
  }
  constexpr Lies kLies[] = {Lies::kMutations, Lies::kMutations, Lies::kFalseBlocks,
                            Lies::kForgedVotes};
  if (one_in(3)) scenario.lies = kLies[prng.below(std::size(kLies))];
  scenario.liars_fall_silent = one_in(2);
  scenario.twins_share_runs = !one_in(4);
  scenario.has_clock = one_in(12);
  scenario.has_snapshots = one_in(8);
  scenario.has_reluctance = one_in(16);
  // A few worlds are long.
  for (std::uint64_t left = one_in(64) ? 8 + prng.below(16) : 2 + prng.below(3); left > 0; --left) {
    scenario.rounds.push_back(draw_round(scenario, prng, has_crashes));
    const bool liar_leads = !scenario.liars.empty() && one_in(3);
    scenario.leaders.push_back(some_of(prng, liar_leads ? scenario.liars : scenario.voters));
  }
  return scenario;
}

std::uint64_t count_enumerated(std::uint32_t voters, std::uint32_t slots) {
  std::uint64_t count = 1;
  for (; slots > 0; --slots) count *= std::uint64_t{voters} << (voters + liars_of(voters) - 1);
  return count;
}

Scenario enumerated_scenario(std::uint32_t voters, std::uint32_t slots, std::uint64_t index) {
  Scenario scenario{.seed = index,
                    .voters = NodeSet{(std::uint64_t{1} << voters) - 1},
                    .liars = NodeSet{(std::uint64_t{1} << liars_of(voters)) - 1},
                    .cuts_by_slot = true,
                    .liars_fall_silent = true,
                    .twins_share_runs = true};
  add_copies(scenario);
  const std::uint64_t splits = std::uint64_t{1} << (scenario.copies.size() - 1);
  for (; slots > 0; --slots, index /= splits * voters) {
    Round round{.lasts = kTimeout * 3 / 2, .writers = all_of(scenario)};
    split(round, static_cast<Copies>(index % splits));
    scenario.rounds.push_back(round);
    scenario.leaders.push_back(node_of(1 + index / splits % voters));
  }
  return scenario;
}

std::string describe(const Scenario& scenario) {
  std::ostringstream text;
  text << "# copies:";
  for (const NodeId id : scenario.copies) text << ' ' << id.value;
  text << "; leaders:";
  for (const NodeId id : scenario.leaders) text << ' ' << id.value;
  text << "; window " << scenario.window_slots << "; lies " << static_cast<int>(scenario.lies)
       << "; delay " << scenario.delay_min.count / kTick.count << " to "
       << scenario.delay_max.count / kTick.count << (scenario.cuts_by_slot ? "; cuts by slot" : "")
       << (scenario.liars_fall_silent ? "; liars fall silent" : "")
       << (scenario.has_clock ? "; clock" : "") << (scenario.has_snapshots ? "; snapshots" : "");
  if (scenario.change) {
    text << "; node " << scenario.change->node.value << " changes to "
         << static_cast<int>(scenario.change->to);
  }
  for (const Round& round : scenario.rounds) {
    text << "\n# for " << std::dec << round.lasts.count / kTick.count << " ticks they reach:";
    for (std::size_t i = 0; i < scenario.copies.size(); ++i) {
      text << ' ' << std::hex << (round.reach[i] & all_of(scenario));
    }
  }
  return text.str();
}

}  // namespace ringroad::byzantine::twins
