// All pages of a listing show the revision of the first one.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "dataplane/base/prng.h"
#include "tests/unit/machine/driven.h"
#include "tests/unit/machine/reading_client.h"

namespace ringroad::machine {
namespace {

struct Listing {
  // Reads one page. False: it was the last one.
  bool go_on(Driven& driven, std::uint32_t limit) {
    Request request = range(from, "", limit);
    request.flags = revision.value == 0 ? 0 : kAtRevision;
    request.revision = revision;
    const Told page = driven.ask(request);
    status = page.answer.status;
    revision = page.answer.revision;
    for (const KeyItem& item : page.keys) {
      EXPECT_TRUE(found.emplace(text_of(item.key), text_of(item.value)).second);
      from = successor(item.key);
    }
    return page.answer.more;
  }

  Keys expected = {}, found = {};
  std::string from = {};
  Revision revision = {};
  Status status = Status::kOk;
};

TEST(Listings, ShowOneRevisionEachWhileKeysComeChangeAndGo) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Prng prng(seed);
    Driven driven;
    Keys keys;
    std::vector<Listing> open;
    int finished = 0;
    for (int step = 0; step < 2000; ++step) {
      const std::string key = std::to_string(prng.below(60)), value = std::to_string(step);
      const bool deletes = prng.below(3) == 0;
      driven.apply(deletes ? erase(key) : put(key, value));
      keys[key] = value;
      if (deletes) keys.erase(key);
      driven.machine().tidy();
      if (prng.below(20) == 0) open.push_back({.expected = keys});
      std::erase_if(open, [&](Listing& one) {
        if ((one.revision.value != 0 && prng.below(4) != 0) ||
            one.go_on(driven, static_cast<std::uint32_t>(1 + seed % 5)))
          return false;
        EXPECT_EQ(one.found, one.expected) << "seed " << seed;
        ++finished;
        return true;
      });
    }
    EXPECT_GT(finished, 50);
  }
}

TEST(Listings, KeepOneVersionOfABusyKeyAndFreeItWhenTheyRest) {
  Driven driven;
  for (const char* key : {"a", "b", "c"}) driven.apply(put(key, "old"));
  Listing listing;
  ASSERT_TRUE(listing.go_on(driven, 1));
  for (int i = 0; i < 1000; ++i) driven.apply(put("b", "new"));
  const KeyVersions& versions = driven.machine().state().registry.versions();
  EXPECT_EQ(versions.map().size(), 1U);

  driven.machine().end_idle_listings();
  ASSERT_TRUE(listing.go_on(driven, 1));
  EXPECT_EQ(listing.found.at("b"), "old");
  driven.machine().end_idle_listings();
  driven.machine().end_idle_listings();
  driven.machine().tidy();
  EXPECT_EQ(versions.bytes(), 0U);
  EXPECT_FALSE(listing.go_on(driven, 1));
  EXPECT_EQ(listing.status, Status::kCompacted);
}

TEST(Listings, TheOldestEndsWhenVersionsOutgrowTheKeys) {
  Driven driven;
  const std::string large(1 << 20, 'v');
  driven.apply(put("a", ""));
  driven.apply(put("b", large));
  std::vector<Listing> listings(20);
  for (Listing& one : listings) {
    ASSERT_TRUE(one.go_on(driven, 1));
    driven.apply(put("b", large));
  }
  EXPECT_LT(driven.machine().state().registry.versions().bytes(), 12U << 20);
  listings.front().go_on(driven, 1);
  EXPECT_EQ(listings.front().status, Status::kCompacted);
  listings.back().go_on(driven, 1);
  EXPECT_EQ(listings.back().found.size(), 2U);
}

}  // namespace
}  // namespace ringroad::machine
