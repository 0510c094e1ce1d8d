// HKDF-Expand with SHA-256: keys from a secret that is itself a key (RFC 5869, 2.3).
#pragma once

#include <cstddef>
#include <span>

#include "dataplane/core/aead.h"

namespace ringroad {

// Fills `out`, at most 255 hashes long. `info` has at most kHkdfInfoBytesMax.
void hkdf_expand(AeadLibrary& library, std::span<const std::byte> secret,
                 std::span<const std::byte> info, std::span<std::byte> out);

}  // namespace ringroad
