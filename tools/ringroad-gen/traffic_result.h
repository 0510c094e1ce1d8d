// The figures of `run`, `pingpong` and `sink`. Pure.
#pragma once

#include "tools/ringroad-gen/result.h"

namespace ringroad::gen {

std::string traffic_heading(const RunFacts& facts);
Figures traffic_progress(std::uint64_t second, const Summary& interval);
Result traffic_result(const Summary& total, const RunFacts& facts);

}  // namespace ringroad::gen
