// A batch of puts has the effect of its puts, whatever the order of their keys.
#include <gtest/gtest.h>

#include "consensus/machine/batch_items.h"
#include "dataplane/base/prng.h"
#include "tests/unit/machine/driven.h"

namespace ringroad::machine {
namespace {

std::vector<std::string> keys_and_versions(Driven& driven) {
  std::vector<std::string> all;
  const Told told = driven.ask(range("", ""));
  all.reserve(told.keys.size());
  for (const KeyItem& item : told.keys) {
    all.push_back(text_of(item.key) + "=" + text_of(item.value) + "@" +
                  std::to_string(item.version));
  }
  return all;
}

TEST(PutBatch, EqualsItsPutsForRisingRepeatedAndFallingKeys) {
  Prng prng(1);
  Driven batched, single;
  batched.apply(raise_level(kLevelKnown.value));
  for (int round = 0; round < 30; ++round) {
    std::vector<std::byte> row;
    std::uint64_t number = 110 + prng.below(600);
    for (int i = 0; i < 40; ++i) {
      number = number + prng.below(5) - 1;
      const std::string key = std::to_string(number), value = std::to_string(prng.next());
      append_item(PutItem{{}, bytes_of(key), bytes_of(value)}, row);
      single.apply(put(key, value));
    }
    ASSERT_EQ(batched.apply({.kind = Kind::kPutBatch, .value = row}).count, 40U);
    ASSERT_EQ(keys_and_versions(batched), keys_and_versions(single));
  }
}

}  // namespace
}  // namespace ringroad::machine
