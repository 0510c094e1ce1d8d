// What `consensus status` shows of the Byzantine mode. `answer` is a result of raft.status. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "nlohmann/json.hpp"
#include "tools/ringroad/table.h"

namespace ringroad::cli {

// "4 voters survive 1 liar". It also says if some of them add nothing.
std::string survival_text(std::uint64_t voters, std::uint64_t liars_max);

// Lines of facts: slots, quorum, wishes, keys that are offered, and evidence.
std::string slots_facts(const nlohmann::json& answer, const Look& look);
// The members, with their keys.
std::string keys_table(const nlohmann::json& answer, const Look& look);

}  // namespace ringroad::cli
