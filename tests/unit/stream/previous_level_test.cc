// What this release's libraries write at the previous level gets its guarantees after the rise.
#include "consensus/replica/previous_level.h"

#include <gtest/gtest.h>

#include "tests/unit/stream/index_commands.h"

namespace ringroad::machine {
namespace {

class PreviousLevel : public testing::Test {
 protected:
  PreviousLevel() { driven_.apply(raise_level(kLevelPrevious.value)); }

  std::vector<std::byte> adapted(const Request& request) {
    const auto older = consensus::for_previous_level(driven_.machine().state(), request);
    return older.empty() ? encoded(request) : older;
  }
  static Request entering(std::string_view stream, std::uint16_t flags = 0) {
    return {.kind = Kind::kSeek,
            .flags = static_cast<std::uint16_t>(kIfAbsent | flags),
            .key = bytes_of(stream),
            .end = bytes_of("audit"),
            .position = LogPosition{100}};
  }
  Status fill(std::string_view stream) {
    return driven_.apply(publish(stream, {entry_of(std::string(600, 'e'))})).status;
  }
  const Stream& stream(std::string_view name) {
    return *driven_.machine().state().streams.find(bytes_of(name));
  }

  Driven driven_;
};

TEST_F(PreviousLevel, ASubscriptionIsAKeyUntilTheLevelRises) {
  driven_.apply(declare("t/talk.old"));
  EXPECT_EQ(driven_.apply(entering("t/talk.*", kOfRange)).status, Status::kBadRequest);
  EXPECT_EQ(driven_.apply(adapted(entering("t/talk.*", kOfRange))).status, Status::kOk);
  const auto late = adapted(entering("t/late.*", kOfRange));
  for (const char* const topic : {"t/talk.seen", "t/talk.unseen"}) driven_.apply(declare(topic));
  for (const char* const topic : {"t/talk.old", "t/talk.seen"}) fill(topic);
  EXPECT_EQ(driven_.apply(adapted(entering("t/talk.old"))).value, 2U);
  EXPECT_EQ(driven_.apply(adapted(entering("t/talk.seen"))).value, 1U);

  driven_.apply(raise_level(kLevelKnown.value));
  EXPECT_EQ(driven_.apply(late).status, Status::kOk);
  EXPECT_TRUE(driven_.ask(range("", "")).keys.empty());
  for (const char* const topic : {"t/talk.new", "t/late.new"}) driven_.apply(declare(topic));
  for (const char* const topic : {"t/talk.unseen", "t/talk.new", "t/late.new"})
    EXPECT_EQ(stream(topic).followers.size(), 1U) << topic;
}

TEST_F(PreviousLevel, DefaultTopicsAndAllDeadLettersStopDroppingWhenTheLevelRises) {
  Keep usual = kUsualTopic;
  usual.bytes_max = 1000;
  driven_.apply(declare("t/usual", usual));
  for (const char* const name : {"t/drops", "d/work"})
    driven_.apply(declare(name, {.bytes_max = 1000}));
  for (const char* const name : {"t/usual", "t/drops", "d/work"}) {
    if (name[0] == 't') driven_.apply(entering(name));
    EXPECT_EQ(fill(name), Status::kOk);
    EXPECT_EQ(fill(name), Status::kOk);
  }
  driven_.apply(raise_level(kLevelKnown.value));
  EXPECT_EQ(fill("t/usual"), Status::kNoRoom);
  EXPECT_EQ(fill("d/work"), Status::kNoRoom);
  EXPECT_EQ(fill("t/drops"), Status::kOk);
}

TEST_F(PreviousLevel, AStreamThatWasIndexedBeforeStaysSharedByBothApis) {
  driven_.apply(declare("t/shared"));
  driven_.apply(index_of("t/shared"));
  driven_.apply(raise_level(kLevelKnown.value));
  EXPECT_EQ(driven_.apply(configure("t/shared", {.bytes_max = 5}, kSetsBytes)).status, Status::kOk);
  EXPECT_EQ(driven_.apply(index_of("t/shared", {.keep = {.bytes_max = 7}})).status, Status::kOk);
  EXPECT_EQ(stream("t/shared").keep.bytes_max, 7U);
}

}  // namespace
}  // namespace ringroad::machine
