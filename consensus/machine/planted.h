// Classic mistakes of queues and topics, planted in the same way as those of the core
// (consensus/core/planted.h).
#pragma once

#include <cstdint>

namespace ringroad::machine {

enum class Bug : std::uint8_t {
  kNone,
  kRowPassed,           // a publisher's later request is applied before an earlier one
  kRepeatUnmarked,      // a job that comes again counts as its first attempt
  kLostJobForgotten,    // the job of a dead or late worker is not given out again
  kReturnedJobDropped,  // the queue's beginning moves past a job that was given back
  kResultRepeated,      // a late worker's acknowledgement gives a second result
  kGivenBackByAnother,  // a late worker gives back what another one holds
  kUnreadDropped,       // a topic that waits for its followers drops an entry before they have it
  // Only whole replicas show the following ones.
  kCoarseSpans,         // a smaller limit drops spans that were sized for the former one
  kRemovalUnchecked,    // a member goes before the others have the streams that all members keep
  kDamageHidesTheRest,  // a file ends at its first damaged entry
};
// Those of the index alone.
inline constexpr std::uint8_t kBugs = static_cast<std::uint8_t>(Bug::kUnreadDropped) + 1;

#ifdef RINGROAD_PLANTED_STREAM_BUGS
inline Bug planted_bug = Bug::kNone;
inline bool planted(Bug bug) { return planted_bug == bug; }
#else
constexpr bool planted(Bug) { return false; }
#endif

}  // namespace ringroad::machine
