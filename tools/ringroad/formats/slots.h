// What `consensus status` shows of the Byzantine mode. `answer` is a result of raft.status. Pure.
#pragma once

#include <string>

#include "nlohmann/json.hpp"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {

// Lines of facts: slots, quorum, wishes, keys that are offered, and evidence.
std::string slots_facts(const nlohmann::json& answer, const Look& look);
// The members, with their keys.
std::string keys_table(const nlohmann::json& answer, const Look& look);

}  // namespace ringroad::cli
