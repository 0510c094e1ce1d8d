#include "consensus/machine/snapshot_map.h"

#include <functional>

#include "dataplane/base/prng.h"
#include "gtest/gtest.h"

namespace ringroad::machine {
namespace {

TEST(SnapshotMap, EachReadingGivesItsMomentWhileKeysChangeComeAndGo) {
  using Pairs = std::vector<std::pair<int, int>>;
  struct Comparison {
    bool is_open = false;
    Pairs expected, seen;
  };
  int completed = 0;
  for (const unsigned keys : {1U, 8U, 500U}) {
    Prng prng(keys);
    SnapshotMap<int, int, std::less<>> map;
    std::array<Comparison, kReadings> readings;
    for (int step = 1; step <= 10'000; ++step) {
      const auto key = static_cast<int>(prng.below(keys));
      if (const auto at = map.find(key); at == map.end()) {
        map.insert(map.lower_bound(key), key, step);
      } else if (prng.below(2) == 0) {
        map.erase(at);
      } else {
        map.change(at) = step;
      }
      map.tidy(2);

      const std::size_t number = prng.below(kReadings);
      Comparison& reading = readings[number];
      const auto take = [&](int read_key, int value) {
        if (prng.below(4) == 0) return false;
        reading.seen.emplace_back(read_key, value);
        return true;
      };
      if (!reading.is_open) {
        reading = {true, Pairs(map.begin(), std::as_const(map).end()), {}};
        map.freeze(number);
      } else if (!map.read(number, 3, take)) {
        ASSERT_EQ(reading.seen, reading.expected) << keys << " keys, step " << step;
        ++completed;
        reading.is_open = false;
      } else {
        reading.is_open = prng.below(1000) != 0;
      }
      if (!reading.is_open) map.thaw(number);
    }
  }
  EXPECT_GT(completed, 1000);
}

}  // namespace
}  // namespace ringroad::machine
