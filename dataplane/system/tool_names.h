// What messages call the scripts that come with Ringroad. Installed ones have other names than
// those of the source tree, and a mend has to name one that its reader has.
#pragma once

#include <filesystem>
#include <system_error>

namespace ringroad {

// Whether the running program lies beside the installed scripts.
inline bool is_installed() {
  std::error_code ignored;
  const std::filesystem::path program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  return std::filesystem::exists(program.parent_path() / "ringroad-hugepages", ignored);
}

inline const char* deploy_tool() {
  return is_installed() ? "ringroad-deploy" : "tools/deploy_distributed.sh";
}

inline const char* hugepages_tool() {
  return is_installed() ? "ringroad-hugepages" : "hugepages/reserve";
}

}  // namespace ringroad
