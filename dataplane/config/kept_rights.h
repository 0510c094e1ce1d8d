// Without rules in /rights, everybody may do everything. So a node that has had rules never goes
// back to none: it gets one rule that grants nothing instead. An empty file, NAME.had-rights,
// remembers that across restarts.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "dataplane/config/config.h"

namespace ringroad {

// Where a node keeps a small file of its own: beside its configuration file, or if it cannot write
// there, beside its control socket.
std::array<std::string, 2> side_files(const std::string& config_file, const NodeConfig& config,
                                      std::string_view suffix);

bool has_had_rights(const std::string& config_file, const NodeConfig& config);
// Does nothing if `config` has no rules.
void remember_rights(const std::string& config_file, const NodeConfig& config);
// Does nothing if `config` has rules.
void keep_restricted(NodeConfig& config);

}  // namespace ringroad
