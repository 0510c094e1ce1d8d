#include "dataplane/aead/libraries.h"

namespace ringroad {

bool has_aes() { return __builtin_cpu_supports("aes") && __builtin_cpu_supports("pclmul"); }

std::unique_ptr<AeadLibrary> make_aead(bool needs_openssl, bool can_use_aes) {
  return needs_openssl || !can_use_aes ? make_openssl() : make_ipsec_mb();
}

}  // namespace ringroad
