#include "dataplane/config/kept_rights.h"

#include <unistd.h>
#include <algorithm>

#include "dataplane/system/file.h"

namespace ringroad {
namespace {

constexpr std::string_view kRightsSuffix = ".had-rights";

}  // namespace

std::array<std::string, 2> side_files(const std::string& config_file, const NodeConfig& config,
                                      std::string_view suffix) {
  return {std::string(config_file).append(suffix),
          std::string(config.control.socket).append(suffix)};
}

bool has_had_rights(const std::string& config_file, const NodeConfig& config) {
  return std::ranges::any_of(
      side_files(config_file, config, kRightsSuffix),
      [](const std::string& path) { return ::access(path.c_str(), F_OK) == 0; });
}

void remember_rights(const std::string& config_file, const NodeConfig& config) {
  if (config.rights.rules.empty() || has_had_rights(config_file, config)) return;
  for (const std::string& path : side_files(config_file, config, kRightsSuffix)) {
    if (make_file({path, "", 0644}).ok()) return;
  }
}

void keep_restricted(NodeConfig& config) {
  if (config.rights.rules.empty()) config.rights.rules.emplace_back().who = "*";
}

}  // namespace ringroad
