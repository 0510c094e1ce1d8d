// Ten mistakes that others have made in such protocols, planted as those of Raft are
// (consensus/core/planted.h). tests/sim/byzantine has to find each.
#pragma once

#include <cstdint>

namespace ringroad::byzantine {

enum class Bug : std::uint8_t {
  kNone,
  kLateVoteWithoutRule,    // 1. a late notarization gets a finalize vote, though it was skipped
  kSkipsBelieved,          // 2. nobody proves that the slots before a block were skipped
  kVotesForgotten,         // 3. a restart forgets the votes
  kSentBeforeDurable,      // 3. a vote leaves before it is on the disk
  kCertificatesKept,       // 4. nobody passes certificates on, so two halves wait for each other
  kVotesDeletedWithSlots,  // 5. what was voted goes with the slots that are finalized
  kCountedAcrossSlots,     // 6. skip votes of one window count in another
  kInvalidHidesValid,      // 7. a forged vote takes the place of the true one
  kActsBeforeCheck,        // 8. a vote counts before its signature is checked
  kTimeoutsDoNotGrow,      // 9. leaders change for ever on a slow network
  kAppliedByOwnClock,      // 10. the time of leases is the node's own
};

#ifdef RINGROAD_PLANTED_BUGS
inline Bug planted_bug = Bug::kNone;
inline bool planted(Bug bug) { return planted_bug == bug; }
#else
constexpr bool planted(Bug) { return false; }
#endif

}  // namespace ringroad::byzantine
