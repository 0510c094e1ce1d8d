// Plants each mistake of consensus/byzantine/planted.h in the core, and searches from seed 1 for a
// scenario that finds it. That scenario has to hold without the mistake.
//
//   byzantine_planted_bugs
#include <cinttypes>
#include <cstdio>
#include <string>

#include "consensus/byzantine/planted.h"
#include "tests/sim/byzantine/world.h"
#include "tests/sim/consensus/tap.h"

namespace {

using namespace ringroad::byzantine;

constexpr std::uint32_t kNodes = 4;
constexpr std::uint64_t kSeedsMax = 20'000;

struct Known {
  Bug bug;
  const char* name;
  bool stops_progress = false;
};

constexpr Known kKnown[] = {
    {Bug::kLateVoteWithoutRule, "late_vote_without_rule"},
    {Bug::kSkipsBelieved, "skips_believed"},
    {Bug::kVotesForgotten, "votes_forgotten"},
    {Bug::kSentBeforeDurable, "sent_before_durable"},
    {Bug::kCertificatesKept, "certificates_kept", true},
    {Bug::kVotesDeletedWithSlots, "votes_deleted_with_slots"},
    {Bug::kCountedAcrossSlots, "counted_across_slots"},
    {Bug::kInvalidHidesValid, "invalid_hides_valid", true},
    {Bug::kActsBeforeCheck, "acts_before_check"},
    {Bug::kTimeoutsDoNotGrow, "timeouts_do_not_grow", true},
    {Bug::kAppliedByOwnClock, "applied_by_own_clock"},
};
static_assert(std::size(kKnown) == static_cast<std::size_t>(Bug::kAppliedByOwnClock),
              "one line for each");

bool is_found(const Known& known) {
  for (std::uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
    const twins::Scenario scenario = twins::draw_scenario(kNodes, seed);
    planted_bug = known.bug;
    const std::string failure = twins::run(scenario).failure;
    planted_bug = Bug::kNone;
    if (failure.empty() || twins::is_about_progress(failure) != known.stops_progress) continue;
    std::printf("# by seed %" PRIu64 ": %s\n", seed, failure.c_str());
    return twins::run(scenario).failure.empty();
  }
  return false;
}

}  // namespace

int main() {
  ringroad::raft::sim::Tap tap;
  for (const Known& known : kKnown)
    tap.tell(is_found(known), std::string(known.name) + " is found");
  return tap.finish();
}
