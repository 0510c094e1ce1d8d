#include "dataplane/aead/libraries.h"
#include "dataplane/aead/shared_gcm.h"

namespace ringroad {

bool has_aes() { return __builtin_cpu_supports("aes") && __builtin_cpu_supports("pclmul"); }

std::unique_ptr<AeadLibrary> make_aead(bool needs_openssl, KernelSet widest, bool can_use_aes) {
  return needs_openssl || !can_use_aes ? make_openssl() : make_ipsec_mb(widest);
}

// The compiler's run time also checks that the operating system saves the registers.
const shared_gcm::Cipher* shared_gcm::cipher_for(KernelSet widest) {
  const bool has_256 = has_aes() && __builtin_cpu_supports("vaes") &&
                       __builtin_cpu_supports("vpclmulqdq") && __builtin_cpu_supports("avx2") &&
                       __builtin_cpu_supports("bmi2");
  const bool has_512 = __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512vl") &&
                       __builtin_cpu_supports("avx512vbmi");
  if (!has_256 || widest < KernelSet::kAvx2) return nullptr;
  return has_512 && widest == KernelSet::kAvx512 ? &kAvx512Cipher : &kAvx2Cipher;
}

}  // namespace ringroad
