// Waits for a change of one key in the registry.
#pragma once

#include "consensus/agent/line.h"

namespace ringroad::agent {

// Calls `on_change` when the key has changed after that revision, or soon after an error. Returns a
// tag for Line::forget().
inline std::uint64_t await_key_change(Line& line, Bytes key, machine::Revision after,
                                      std::function<void()> on_change) {
  return line.ask(
      {.request = {.kind = Kind::kWatch, .key = key, .revision = next(after), .limit = 1},
       .consistency = DIST_REGISTRY_STALE,
       .flags = host::kWaits},
      [&line, on_change = std::move(on_change)](const RegistryEnd& end) {
        end.error == DIST_REGISTRY_OK ? on_change() : line.later(Line::kRetryPause, on_change);
      },
      machine::kKeptTimeMax);
}

}  // namespace ringroad::agent
