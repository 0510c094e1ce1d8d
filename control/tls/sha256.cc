#include "control/tls/sha256.h"

#include <openssl/evp.h>

#include <array>

#include "dataplane/base/check.h"
#include "dataplane/base/hex.h"

namespace ringroad::control {

std::string sha256_hex(std::string_view bytes) {
  std::array<unsigned char, 32> hash{};
  unsigned size = 0;
  RR_CHECK(EVP_Digest(bytes.data(), bytes.size(), hash.data(), &size, EVP_sha256(), nullptr) == 1);
  return hex_of(hash);
}

}  // namespace ringroad::control
