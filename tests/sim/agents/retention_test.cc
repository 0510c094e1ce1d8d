// What topics keep for their readers, and what readers are told of entries that are gone.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dataplane/base/text_bytes.h"
#include "tests/sim/agents/world.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::agent {
namespace {

using machine::Keep;
using testing::HasSubstr;

constexpr std::uint64_t kLimit = 64 << 10;

Keep limited(Keep keep) {
  keep.bytes_max = kLimit;
  return keep;
}

struct Seen {
  std::uint64_t events = 0, missed = 0;
  bool operator==(const Seen&) const = default;
};

void PrintTo(const Seen& seen, std::ostream* out) {
  *out << seen.events << " events, " << seen.missed << " missed";
}

struct Case {
  bool is_group, is_indexed;
};

class Retention : public testing::TestWithParam<Case> {
 protected:
  void declare(const Keep& keep, const std::string& stream = "t/news") {
    Buffer value;
    ASSERT_TRUE(writer_.line().ask(declaration(stream, keep, true, value), world_.soon()).ok());
    if (!GetParam().is_indexed) return;
    const machine::IndexDeclaration guest{.settings = 0};
    ASSERT_TRUE(consensus::is_ok(world_.cluster.told(1, machine::index_of(stream, guest))));
  }
  // Returns how many were stored.
  std::uint64_t publish(std::size_t count, const std::string& topic = "news",
                        std::size_t bytes = 1000) {
    const std::string text(bytes, 'e');
    const std::vector events(count, dist_agent_bytes_t{text.data(), text.size()});
    dist_agent_written_t written{};
    error_ = agent::publish(writer_, topic, events, 2000, written);
    return written.count;
  }
  void remove(const std::string& stream = "t/news") {
    ASSERT_TRUE(consensus::is_ok(world_.cluster.told(1, machine::remove_stream(stream))));
  }

  void open(const std::string& pattern = "news", const char* name = "audit") {
    reader_ = &world_.open("reader" + std::to_string(++runs_), 2);
    const dist_agent_follow_t how{DIST_AGENT_TOPIC, DIST_AGENT_FROM_NOW, 0, name};
    ASSERT_EQ(is_group(name) ? consume(*reader_, pattern, how, 8, world_.soon(), source_)
                             : follow(*reader_, pattern, how, world_.soon(), source_),
              DIST_AGENT_OK);
    acknowledges_ = is_group(name);
  }
  Seen read(Nanos quiet = seconds(1)) {
    Seen seen;
    for (MessagePointer event; source_->next(world_.now() + quiet, event) == DIST_AGENT_OK;) {
      ++seen.events;
      seen.missed += event->missed;
      if (acknowledges_) source_->answer(*event, Note::Type::kReply, {});
      source_->on_release(*event);
    }
    return seen;
  }
  // One run of a reader that reads all that it gets, and is killed.
  Seen run(const std::string& pattern = "news") {
    open(pattern);
    const Seen seen = read();
    World::halt(*reader_);
    return seen;
  }
  void TearDown() override {
    machine::Machine& live = const_cast<machine::Machine&>(world_.cluster.any(1).machine());
    if (world_.cluster.any(1).is_saving()) return;
    const auto state = machine::restored(machine::snapshot_of(live));
    ASSERT_NE(state, nullptr);
    EXPECT_EQ(hash_of(*state), hash_of(live.state()));
  }
  static bool is_group(const char* name) { return name != nullptr && GetParam().is_group; }

  World world_;
  Agent& writer_ = world_.open("writer");
  Agent* reader_ = nullptr;
  std::shared_ptr<Source> source_;
  dist_agent_error_t error_ = DIST_AGENT_OK;
  bool acknowledges_ = false;
  int runs_ = 0;
};

TEST_P(Retention, AFullTopicRefusesThePublisherAndNamesItsReader) {
  declare(limited(machine::kUsualTopic));
  EXPECT_EQ(run(), Seen{});
  const Nanos begun_at = world_.now();
  const std::uint64_t stored = publish(200);
  EXPECT_EQ(error_, DIST_AGENT_FULL);
  EXPECT_THAT(last_error(), HasSubstr("ringroad topic remove news --follower audit"));
  EXPECT_GT(world_.now() - begun_at, seconds(1));
  EXPECT_GT(stored, 55U);
  EXPECT_EQ(run(), (Seen{stored, 0}));
  EXPECT_EQ(publish(50), 50U);
  EXPECT_EQ(run(), (Seen{50, 0}));
}

TEST_P(Retention, ATopicWithoutNamedReadersKeepsItsNewestEvents) {
  declare(limited(machine::kUsualTopic));
  EXPECT_EQ(publish(200), 200U);
  EXPECT_LE(world_.index().find(bytes_in("t/news"))->bytes, kLimit);
}

TEST_P(Retention, AnEventAboveTheLimitIsRefusedAndDropsNothing) {
  declare(limited({}));
  EXPECT_EQ(publish(1), 1U);
  EXPECT_EQ(publish(1, "news", 2 * kLimit), 0U);
  EXPECT_EQ(error_, DIST_AGENT_TOO_LARGE);
  EXPECT_THAT(last_error(), HasSubstr("limit of 65536 bytes"));
  EXPECT_EQ(world_.index().find(bytes_in("t/news"))->entries(), 1U);
}

TEST_P(Retention, ReadersLearnOnceOfWhatADropOrAnAgeHasTaken) {
  Keep aged = machine::kUsualTopic;
  aged.age_max = seconds(5);
  for (const Keep& keep : {limited({}), aged}) {
    declare(keep);
    EXPECT_EQ(run(), Seen{});
    EXPECT_EQ(publish(200), 200U);
    world_.run_for(seconds(6));
    EXPECT_EQ(publish(1), 1U);
    const Seen seen = run();
    EXPECT_GT(seen.missed, 100U);
    EXPECT_EQ(seen.events + seen.missed, 201U);
    EXPECT_EQ(publish(1), 1U);
    EXPECT_EQ(run(), (Seen{1, 0}));
    remove();
  }
}

TEST_P(Retention, AGapIsReportedAgainIfItsReaderDies) {
  declare(limited({}));
  EXPECT_EQ(run(), Seen{});
  EXPECT_EQ(publish(200), 200U);
  open();
  MessagePointer first;
  ASSERT_EQ(source_->next(world_.soon(), first), DIST_AGENT_OK);
  World::halt(*reader_);
  open();
  const Seen seen = read(seconds(15));
  EXPECT_EQ(seen.missed, first->missed);
  EXPECT_EQ(seen.events + seen.missed, 200U);
}

TEST_P(Retention, ATopicThatIsMadeAgainIsReadFromItsStartWithTheGapBefore) {
  declare(machine::kUsualTopic);
  EXPECT_EQ(run(), Seen{});
  EXPECT_EQ(publish(7), 7U);
  remove();
  EXPECT_EQ(publish(1), 0U);
  EXPECT_EQ(error_, DIST_AGENT_NOT_FOUND);
  declare(machine::kUsualTopic);
  EXPECT_EQ(publish(100), 100U);
  EXPECT_EQ(run(), (Seen{100, 7}));
  EXPECT_EQ(publish(1), 1U);
  EXPECT_EQ(run(), (Seen{1, 0}));
}

INSTANTIATE_TEST_SUITE_P(Readers, Retention,
                         testing::Values(Case{false, false}, Case{true, false}, Case{false, true},
                                         Case{true, true}));

using FollowerRetention = Retention;

TEST_P(FollowerRetention, AHaltedFollowerLearnsWhatWentWithARemovedTopic) {
  for (const char* const name : {static_cast<const char*>(nullptr), "audit"}) {
    for (const char* const pattern : {"news", "*"}) {
      declare(machine::kUsualTopic);
      open(pattern, name);
      EXPECT_EQ(publish(3), 3U);
      EXPECT_EQ(read(), (Seen{3, 0}));
      World::halt(*reader_);
      world_.run_for(seconds(6));  // its waiting read ends
      EXPECT_EQ(publish(7), 7U);
      remove();
      declare(machine::kUsualTopic);
      EXPECT_EQ(publish(2), 2U);
      World::halt(*reader_, false);
      EXPECT_EQ(read(seconds(2)), (Seen{2, 7})) << pattern;
      source_->close();
      remove();
    }
  }
}

TEST_P(FollowerRetention, ANewTopicKeepsItsEventsForThePatternsAbsentFollower) {
  EXPECT_EQ(run("talk.*"), Seen{});
  declare(limited(machine::kUsualTopic), "t/talk.1");
  declare(machine::kUsualTopic, "t/talk.2");
  const std::uint64_t stored = publish(200, "talk.1");
  EXPECT_EQ(error_, DIST_AGENT_FULL);
  EXPECT_EQ(publish(5, "talk.2"), 5U);
  remove("t/talk.2");
  EXPECT_EQ(run("talk.*"), (Seen{stored, 5}));

  declare(machine::kUsualTopic, "t/talk.3");
  publish(1, "talk.3");
  remove("t/talk.3");
  ASSERT_TRUE(consensus::is_ok(world_.cluster.told(
      1, {.kind = Kind::kRemoveStream, .key = bytes_in("t/talk.*"), .end = bytes_in("audit")})));
  declare(machine::kUsualTopic, "t/talk.3");
  world_.run_for(seconds(1));
  EXPECT_EQ(world_.index().followers(), 0U);
}

INSTANTIATE_TEST_SUITE_P(Followers, FollowerRetention, testing::Values(Case{false, false}));

}  // namespace
}  // namespace ringroad::agent
