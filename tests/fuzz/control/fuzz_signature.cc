// A signature, as anybody can put it under a beacon. The input is one, and also says which bits of
// a true one are flipped. Neither ever names another node.
#include "control/tls/signature.h"
#include "tests/fuzz/control/two_credentials.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  using namespace ringroad::control;
  static const Both kBoth = make_credentials();
  static const std::string kHonest = *make_signature(*kBoth[1], "data");
  const std::string input(reinterpret_cast<const char*>(data), size);
  std::string changed = kHonest;
  for (std::size_t i = 0; i < size && i < changed.size(); ++i) changed[i] ^= input[i];
  for (const std::string& signature : {input, changed}) {
    const auto signer = check_signature(*kBoth[0], "demo", NodeId{1}, "data", signature);
    RR_CHECK(signer.ok() ? *signer == NodeId{2} : signature != kHonest);
  }
  return 0;
}
