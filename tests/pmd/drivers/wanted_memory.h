// Runs a program's tests in ordinary memory, or with `--huge` in hugepages of 2 MB, where enough
// are free or may be reserved.
#pragma once

#include <cstdio>
#include <string_view>

#include "tests/pmd/eal_fixture.h"
#include "tests/reserved_hugepages.h"

namespace ringroad {

inline int run_in_wanted_memory(int argc, char** argv) {
  if (argc < 2 || std::string_view(argv[1]) != "--huge") return run_with_eal(argv[0]);
  constexpr unsigned kPages = 40;
  const Hugepages hugepages(kPages);
  if (!hugepages) {
    std::printf("skipped: no %u free hugepages of 2 MB, and may not reserve them\n", kPages);
    return 77;
  }
  // A virtual card lends its peer all of this memory, in few files.
  return run_with_eal(argv[0], {"--in-memory", "--single-file-segments", "-m", "64"});
}

}  // namespace ringroad
