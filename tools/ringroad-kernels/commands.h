// The commands of ringroad-kernels. Each command prints to `out`, for people or as one JSON object,
// and returns an exit code.
#pragma once

#include <ostream>
#include <span>

#include "dataplane/kernels/choose.h"

namespace ringroad::kernels_tool {

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;
inline constexpr int kExitUsage = 2;

// All sets, what this machine lacks for each, and the one that `request` leads to. A request that
// cannot be met is wrong usage, and is explained below the list.
int list(const KernelsRequest& request, bool is_json, std::ostream& out, std::ostream& err);
// Compares those of `sets` that run here with the simplest code; fails at the first difference.
int check(std::span<const Kernels* const> sets, bool is_json, std::ostream& out);
// Bytes a second that each set copies and checksums, beside memcpy with ISA-L's CRC behind it.
int measure(std::span<const Kernels* const> sets, bool is_json, std::ostream& out);

}  // namespace ringroad::kernels_tool
