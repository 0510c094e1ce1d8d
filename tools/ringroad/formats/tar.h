// Archives as tar reads them: POSIX.1-2001, ustar interchange format.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace ringroad::cli {

struct ArchivedFile {
  std::string name;  // up to 100 bytes, with "/" between folders
  std::string text;
};

// All files get the time `at_seconds` (since 1970) and the mode 0600.
std::string tar_of(const std::vector<ArchivedFile>& files, std::int64_t at_seconds);

}  // namespace ringroad::cli
