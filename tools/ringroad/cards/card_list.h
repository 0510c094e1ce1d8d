// `ringroad port list`: the machine's cards and bonds, and whether each can be bound. Needs no
// node.
#pragma once

#include <string>

#include "nlohmann/json.hpp"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {

// `root` stands before /sys and /proc, so that a test can plant its own.
nlohmann::json card_list(const std::string& root = "");
std::string card_list_text(const nlohmann::json& list, const Look& look);

}  // namespace ringroad::cli
