// Fuzzes a link's receiving side with plain frames: see fuzzed_link.h.
#include "tests/fuzz/frame/fuzzed_link.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ringroad::fuzz::FuzzedLink link(size % 2 == 1 ? ringroad::kFeatures : ringroad::kFeatureRuns);
  ringroad::fuzz::feed_frames(link, {data, size});
  return 0;
}
