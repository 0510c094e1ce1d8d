// The libraries behind AES-256-GCM and ChaCha20-Poly1305. ipsec-mb is the fast one. OpenSSL is the
// other: for its certified module, for CPUs without instructions for AES, and as a cross-check.
#pragma once

#include <memory>

#include "dataplane/core/aead.h"

namespace ringroad {

// Needs has_aes(), and draws no nonces.
std::unique_ptr<AeadLibrary> make_ipsec_mb();
std::unique_ptr<AeadLibrary> make_openssl();

// Whether the CPU has the instructions without which ipsec-mb has no ciphers. x86-64-v2 does not
// promise them.
bool has_aes();
// The library that a node encrypts with. `needs_openssl`: for certified code, or random nonces.
std::unique_ptr<AeadLibrary> make_aead(bool needs_openssl, bool can_use_aes = has_aes());

}  // namespace ringroad
