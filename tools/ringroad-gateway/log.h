// The gateway's log: lines on standard error. Thread-safe.
#pragma once

#include <cstdio>
#include <string_view>

#include "dataplane/system/text.h"

namespace ringroad::gateway {

inline void log(std::string_view text) {
  std::fputs(cat("ringroad-gateway: ", text, "\n").c_str(), stderr);
}

}  // namespace ringroad::gateway
