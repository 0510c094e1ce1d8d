// Fuzzes a link's receiving side with frames that are encrypted with the right keys: see
// fuzzed_link.h.
#include "dataplane/aead/libraries.h"
#include "tests/fuzz/frame/fuzzed_link.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const auto kLibrary = ringroad::make_ipsec_mb();
  ringroad::fuzz::FuzzedLink link(size % 2 == 1 ? ringroad::kFeatures : ringroad::kFeatureRuns,
                                  kLibrary.get());
  ringroad::fuzz::feed_frames(link, {data, size});
  return 0;
}
