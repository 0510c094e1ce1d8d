// Finds a file of the repository. A path that is compiled in would keep each checkout from using
// the compiler's cache.
#pragma once

#include <cstdlib>
#include <string>

namespace ringroad {

// meson sets RINGROAD_SOURCES. Start a test by hand in the repository's root.
inline std::string source_file(const std::string& path) {
  const char* const root = std::getenv("RINGROAD_SOURCES");
  return std::string(root != nullptr ? root : ".") + "/" + path;
}

}  // namespace ringroad
