// Which rights a note (formats.h) needs. The sender's node checks them. Pure; it allocates nothing.
#pragma once

#include <optional>

#include "dataplane/base/rights.h"

namespace ringroad::agent {

struct NoteCheck {
  bool is_allowed = true;
  std::optional<std::uint32_t> reply_type = {};  // the sender must have bound it
};
// Bytes that are no note are allowed, since agents ignore them.
NoteCheck check_note(const Permit& permit, std::span<const std::byte> message);

}  // namespace ringroad::agent
