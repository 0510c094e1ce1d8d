// The figures of `qualify`. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "drivers/card_reading.h"
#include "tools/ringroad-gen/measured_limits.h"
#include "tools/ringroad-gen/qualification.h"
#include "tools/ringroad-gen/result.h"
#include "tools/ringroad-gen/wire_limit.h"

namespace ringroad::gen {

// Fixed before the first trial, except for the cards.
struct QualifyFacts {
  RunFacts run;  // `to` has the peer
  LinkFacts link;
  Limits measured = {};  // of shared memory, which has no speed of its own
  // The node's, with what their counters rose by during the trials; or why that is not known.
  absl::StatusOr<std::vector<CardReading>> cards = std::vector<CardReading>{};

  NodeId peer() const { return run.to.front(); }
  // The medium's limit for this size, in messages a second. 0: not known, and limit_text() says
  // why.
  double limit_of(std::uint32_t bytes) const;
  std::string limit_text() const;
};

std::string qualify_heading(const QualifyFacts& facts);
Figures trial_progress(Nanos elapsed, const Trial& trial, const TrialResult& result);
// Without `faults` the path has passed.
Result qualify_result(const Qualification& found, const QualifyFacts& facts,
                      const std::vector<std::string>& faults, double duration_s);

}  // namespace ringroad::gen
