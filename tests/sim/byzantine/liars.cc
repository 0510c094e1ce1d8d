// Runs each kind of liar as one of four voters. A slow writer and a fast writer must each keep half
// the rate that they have among honest voters. Both wait for a write before they send the next.
//
//   byzantine_liars [--timeout TICKS] [--length TIMES] [--mixes COUNT] [--from SEED]
//
// A message takes one tick. So a longer timeout stands for a faster network.
#include <map>
#include <string>
#include <vector>

#include "consensus/byzantine/founding.h"
#include "dataplane/base/prng.h"
#include "dataplane/system/command_line.h"
#include "tests/sim/byzantine/fake_signer.h"
#include "tests/sim/byzantine/world.h"
#include "tests/sim/consensus/tap.h"

namespace ringroad::byzantine::twins {
namespace {

using raft::sim::Tap;
using enum Plan::Batches;
using enum Plan::Voting;

constexpr NodeId kOne{1}, kWriter{2}, kThree{3}, kLiar{4}, kJoiner{5};
constexpr NodeSet kHonest{kOne, kWriter, kThree};

struct Options {
  std::int64_t timeout_ticks = 600, length = 1;
  std::uint64_t mixes = 0, from = 1;
};

struct Attack {
  std::string name;
  Plan plan = {};
  Lies lies = Lies::kNone;
  bool has_twin = false;
  NodeSet reluctant = {};
};

std::vector<Attack> named_attacks(Nanos timeout) {
  const Nanos just_in_time = timeout * 14 / 15;
  const Nanos before_fetch = timeout / 32 - kTick * 2;
  return {
      {"is silent", {.is_silent = true}},
      {.name = "equivocates", .plan = {.block_interval = kTick}, .has_twin = true},
      {.name = "mutates items", .lies = Lies::kMutations},
      {.name = "proposes false blocks", .lies = Lies::kFalseBlocks},
      {.name = "forges votes", .lies = Lies::kForgedVotes},
      {"vouches falsely, and hoards a batch", {.hoards_for = timeout, .vouches_falsely = true}},
      {"votes to skip every leader", {.voting = kSkips, .blocks_max = 0}},
      {"gives its batches to one follower",
       {.voting = kAbstains,
        .batch_interval = timeout / 8,
        .batches = kToOneFollower,
        .blocks_max = 0}},
      {"gives its batches to the leader alone",
       {.voting = kAbstains, .batch_interval = kTick, .batches = kToLeader, .blocks_max = 0}},
      {"gives its batches to the followers just before they fetch",
       {.voting = kAbstains,
        .batch_interval = kTick,
        .blocks_max = 0,
        .delayed = kHonest,
        .batch_delay = before_fetch}},
      {"gives its batches to the followers a little late",
       {.voting = kAbstains,
        .batch_interval = kTick,
        .blocks_max = 0,
        .delayed = kHonest,
        .batch_delay = kTick * 3}},
      {"gives the writer each header and batch just before it fetches",
       {.pads_blocks = true,
        .delayed = {kWriter},
        .header_delay = before_fetch,
        .batch_delay = before_fetch}},
      {"signs two batches of each number",
       {.voting = kAbstains, .batch_interval = kTick, .batches = kTwoVersions, .blocks_max = 0}},
      {.name = "is the only willing leader",
       .plan = {.ignores_batches_for = kNever, .quick_blocks = 1, .blocks_max = 1},
       .reluctant = kHonest},
      {.name = "is one of two willing leaders",
       .plan = {.ignores_batches_for = just_in_time * 2, .blocks_max = 2},
       .reluctant = {kWriter, kThree}},
      {"leaves out all batches but its own",
       {.ignores_batches_for = kNever, .quick_blocks = 16, .block_interval = just_in_time}},
      {"proposes just in time", {.ignores_batches_for = just_in_time}},
      {"proposes a little late, and uses up the others' slots",
       {.batch_interval = kTick, .ignores_batches_for = kTick * 4}},
      {"slows the others' turns, leads just within the allowance, and makes the writer fetch",
       {.voting = kAbstains,
        .batch_interval = kTick,
        .batches = kTwoVersions,
        .ignores_batches_for = kTick * 6,
        .delayed = {kWriter},
        .header_delay = timeout / 10,
        .batch_delay = kTick,
        .vote_delay = timeout / 10}},
      {"hides its blocks from the writer", {.block_interval = timeout / 4, .excluded = {kWriter}}},
      {.name = "serves the writer nothing that it fetches",
       .plan = {.batch_interval = kTick * 3, .blocks_max = 1, .excluded = {kWriter}},
       .reluctant = {kWriter, kThree}},
  };
}

Attack mixed_attack(Nanos timeout, std::uint64_t seed) {
  Prng prng(seed);
  const auto one_of = [&prng]<typename T>(std::initializer_list<T> values) {
    return values.begin()[prng.below(values.size())];
  };
  const auto some_time = [&] {
    const Nanos brief = kTick * static_cast<std::int64_t>(2 + prng.below(10));
    return one_of({kTick, brief, brief, timeout / 4, timeout * 14 / 15, kNever});
  };
  Attack attack{
      .name = "follows mix " + std::to_string(seed),
      .plan = {.voting = one_of({kAlways, kAbstains, kSkips}),
               .batch_interval = some_time(),
               .batches = one_of({kToAll, kToOneFollower, kToLeader, kTwoVersions}),
               .ignores_batches_for = some_time(),
               .quick_blocks = one_of({0U, 0U, 16U}),
               .block_interval = some_time(),
               .blocks_max = one_of({1U, 20U, 64U, 64U}),
               .excluded = one_of({NodeSet{}, NodeSet{}, NodeSet{kOne}, NodeSet{kWriter}})},
      .reluctant = prng.below(4) == 0 ? NodeSet{prng.next()} & kHonest : NodeSet{}};
  Plan& plan = attack.plan;
  plan.pads_blocks = prng.below(2) == 0;
  plan.delayed = one_of({NodeSet{}, NodeSet{kWriter}, NodeSet{kOne, kWriter}, kHonest});
  for (Nanos* delay : {&plan.header_delay, &plan.batch_delay, &plan.vote_delay}) {
    *delay = one_of({Nanos{}, kTick, kTick * 3, timeout / 32 - kTick * 2, timeout / 10});
  }
  return attack;
}

Scenario four_voters() {
  return {.voters = kHonest | NodeSet{kLiar},
          .copies = {kOne, kWriter, kThree, kLiar},
          .window_slots = Founding{}.window_slots};
}

Scenario under(const Attack& attack, Scenario scenario) {
  scenario.liars = {kLiar};
  scenario.plan = attack.plan;
  scenario.lies = attack.lies;
  if (attack.has_twin) scenario.copies.push_back(kLiar);
  return scenario;
}

void check_rates(Tap& tap, const Options& options, Nanos timeout, const Load& load) {
  std::vector<Attack> attacks;
  while (attacks.size() < options.mixes) {
    attacks.push_back(mixed_attack(timeout, options.from + attacks.size()));
  }
  if (attacks.empty()) attacks = named_attacks(timeout);
  Scenario honest = four_voters();
  honest.timeout = timeout;
  honest.load = load;
  std::map<std::uint64_t, Report> baselines;  // by the reluctant voters
  for (const Attack& attack : attacks) {
    honest.reluctant = attack.reluctant;
    const auto [baseline, is_new] = baselines.try_emplace(attack.reluctant.bits());
    if (is_new) baseline->second = run(honest);
    const std::uint64_t all = baseline->second.writes;
    const Report report = run(under(attack, honest));
    const std::string failure = baseline->second.failure + report.failure;
    tap.tell(failure.empty() && all > 0 && 2 * report.writes >= all,
             std::string(load.interval == Nanos{} ? "fast" : "slow") +
                 " writer: " + std::to_string(report.writes) + " of " + std::to_string(all) +
                 " writes if the liar " + attack.name + " " + failure);
  }
}

void check_honest_leaders(Tap& tap) {
  Scenario scenario = four_voters();
  scenario.timeout = kTick * 150;
  scenario.delay_max = scenario.flush_max = scenario.check_max = kTick * 4;
  scenario.load = {kWriter, {}, scenario.timeout * 100};
  const Report report = run(scenario);
  tap.tell(report.failure.empty() && report.writes > 0 && report.counts[Event::kSkips] == 0,
           "uneven links and disks cost no honest leader its window " + report.failure);
}

// Only the liar gets a batch. Its origin restarts and writes again. Then the liar hands it in.
void check_order_across_restart(Tap& tap) {
  constexpr Copies kOfWriter = 1U << 1, kOfLiar = 1U << 3;
  Scenario scenario = under({.plan = {.hoards_for = kTimeout * 5}}, four_voters());
  scenario.rounds = {{.lasts = kTick * 4, .writers = kOfWriter},
                     {.lasts = kTimeout * 2, .crashes = kOfWriter},
                     {.lasts = kTimeout * 6, .writers = kOfWriter}};
  for (Round& round : scenario.rounds) round.reach.fill(~Copies{0});
  scenario.rounds[0].reach[1] = kOfLiar;
  scenario.flush_max = kTick * 6;
  std::string failure;
  for (; scenario.seed < 40 && failure.empty(); ++scenario.seed) failure = run(scenario).failure;
  tap.tell(failure.empty(), "writes keep their order across a restart " + failure);
}

// Three voters have grown to four. A fifth node starts with the founding of the three, so it
// believes the liar alone. Only the voters' refusal keeps that state out of the cluster.
void check_outdated_founding(Tap& tap) {
  Scenario scenario = under({.plan = {.vouches_falsely = true}}, four_voters());
  scenario.copies.push_back(kJoiner);
  scenario.change = {kJoiner, Change::To::kLearner, sim::FakeSigner(kJoiner).key()};
  scenario.outdated_founders = {kWriter, kThree, kLiar};
  const Report report = run(scenario);
  tap.tell(report.failure.empty() && report.was_joiner_misled && report.counts[kRestores] > 0,
           "a node that an outdated founding has misled is added only with a new folder " +
               report.failure);
}

}  // namespace
}  // namespace ringroad::byzantine::twins

int main(int argc, char** argv) {
  using namespace ringroad::byzantine::twins;
  Options options;
  ringroad::args::App app{"Write rates beside each kind of liar"};
  app.add_option("--timeout", options.timeout_ticks, "of the fast writer's cluster, in ticks")
      ->check(ringroad::args::range(24, 10'000));
  app.add_option("--length", options.length, "run so many times as long")
      ->check(ringroad::args::range(1, 20));
  app.add_option("--mixes", options.mixes, "liars with random plans, instead of the named ones");
  app.add_option("--from", options.from, "the seed of the first mix");
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  Tap tap;
  check_order_across_restart(tap);
  check_outdated_founding(tap);
  check_honest_leaders(tap);
  // The slow writer needs 64 timeouts to reach the liar's window.
  const ringroad::Nanos slow = kTick * 150, fast = kTick * options.timeout_ticks;
  check_rates(tap, options, slow, {kWriter, slow / 3, slow * 100 * options.length});
  check_rates(tap, options, fast, {kWriter, {}, fast * 12 * options.length});
  return tap.finish();
}
