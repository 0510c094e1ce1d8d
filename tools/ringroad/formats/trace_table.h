// The answer of `trace` in words: where the time of messages and writes goes. Pure.
#pragma once

#include <string>

#include "nlohmann/json.hpp"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {

// A line a stage with its median, its 99th percentile and its share of the whole; the largest is
// marked. A table for messages, and one for writes, where there are any. Then what limits it.
std::string trace_table_text(const nlohmann::json& answer, const Look& look);
// Shows one message of each table: the one whose total is the median.
std::string single_trace_table_text(const nlohmann::json& answer, const Look& look);
// Why there is nothing to show, and what mends it; empty when there is something.
std::string no_trace_table_text(const nlohmann::json& answer);

}  // namespace ringroad::cli
