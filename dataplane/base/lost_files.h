// What a running member has lost of the files that its next start needs. Something other than the
// node has deleted, renamed or replaced them, or has mounted another file system over them.
#pragma once

#include <cstdint>

namespace ringroad {

// Nodes gossip these numbers.
enum class LostFiles : std::uint8_t { kNone, kDirectory, kIdentity, kSegment, kSnapshot };

}  // namespace ringroad
