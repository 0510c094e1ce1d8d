// Indexed streams and consumer groups in the replicated machine.
#include "dataplane/base/prng.h"
#include "gtest/gtest.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::machine {
namespace {

class Subjects : public testing::Test {
 protected:
  Subjects() { driven_.apply(raise_level(4)); }

  const Stream& topic() { return *driven_.machine().state().streams.find(bytes_of("t/t")); }
  void pass(Nanos time) { driven_.apply(clock_at(driven_.machine().cluster_time() + time)); }

  // With `keys`, each entry has a key of 36 bytes. Returns the last answer.
  Answer post(std::string_view subject, std::uint64_t count, PostTerms terms = {},
              bool keys = false) {
    const std::string payload = entry_of("");
    terms.subject = bytes_of(subject);
    Answer answer;
    for (std::uint64_t i = 0; i < count;) {
      OfStream made{{.kind = Kind::kPost, .key = bytes_of("t/t")}};
      for (const std::uint64_t end = std::min(count, i + kScanMax); i < end; ++i) {
        std::string key = std::to_string(i);
        key.resize(keys ? 36 : 0);
        append_item(PostItem{bytes_of(payload), bytes_of(key), seconds(keys ? 120 : 0), {}, terms},
                    made.value);
      }
      answer = driven_.apply(made);
    }
    return answer;
  }

  Driven driven_;
};

// The upgrade frees the pieces of a job that has finished before an older one.
TEST(LevelFour, UpgradesEveryQueueWhileItDropsPieces) {
  for (std::size_t count = 1; count <= 30; ++count) {
    Driven driven;
    driven.apply(raise_level(2));
    driven.apply(grant(seconds(9999)));
    const Streams& streams = driven.machine().state().streams;
    for (std::size_t i = 0; i < count; ++i) {
      const std::string name = std::string("q/").append(std::to_string(i));
      OfStream large = publish(name, {entry_of("")});
      large.request.end = bytes_of("s/a");
      for (const OfStream& step : {declare(name, kQueue), publish(name, {entry_of("open")}),
                                   declare("s/a"), publish("s/a", {entry_of("piece")}), large}) {
        driven.apply(step);
      }
      driven.apply(take(name, 2, 2));
      driven.apply(settle(name, streams.find(bytes_of(name))->id.value, 2, {2, 1}));
    }
    ASSERT_EQ(streams.map().size(), 2 * count);
    driven.apply(raise_level(4));
    ASSERT_EQ(streams.map().size(), count);
    for (const auto& [name, queue] : streams.map()) {
      ASSERT_TRUE(queue.is_scheduled && queue.entries() == 1) << text_of(name.bytes());
    }
    ASSERT_NE(restored(snapshot_of(driven.machine())), nullptr);
  }
}

std::map<HolderId, Shares::Amounts> amounts_of(const State& state) {
  std::map<HolderId, Shares::Amounts> amounts;
  for (const auto& [holder, holding] : state.shares().holders()) amounts[holder] = holding.amounts;
  return amounts;
}

TEST_F(Subjects, RandomCommandsKeepTheCountsAndASnapshotContinuesAlike) {
  std::uint64_t entries = 0, deliveries = 0;
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    Prng prng(seed);
    Driven driven;
    // At level 6, tiny allowances leave most work to tasks.
    const bool is_bounded = seed > 150;
    const int shift = static_cast<int>(8 + seed % 5);
    driven.machine().state().work().shrink_allowances(shift);
    for (const Request& first : {raise_level(seed > 275   ? 7
                                             : is_bounded ? 6
                                                          : 4),
                                 grant(seconds(30)), grant(seconds(9999))})
      driven.apply(first);
    for (int round = 0; round < 20; ++round) {
      auto state = restored(snapshot_of(driven.machine()));
      ASSERT_NE(state, nullptr) << "seed " << seed;
      state->work().shrink_allowances(shift);
      ASSERT_EQ(amounts_of(*state), amounts_of(driven.machine().state())) << "seed " << seed;
      Driven twin(std::move(state));
      for (int step = 0; step < 50; ++step) {
        const auto command = random_index_command(
            driven, [&](unsigned count) { return static_cast<unsigned>(prng.below(count)); });
        const std::uint64_t lead = driven.machine().work() - twin.machine().work();
        const Answer answer = driven.apply(command);
        ASSERT_EQ(answer, twin.apply(command)) << "seed " << seed;
        ASSERT_EQ(driven.machine().work() - twin.machine().work(), lead) << "seed " << seed;
        deliveries += static_cast<Kind>(command[1]) == Kind::kDeliver ? answer.count : 0;
        for (const std::string_view name : kIndexedNames)
          entries += check_index(driven.machine().state(), name);
      }
      ASSERT_EQ(driven.hash(), twin.hash()) << "seed " << seed;
    }
  }
  EXPECT_GT(entries, 100'000U);
  EXPECT_GT(deliveries, 1000U);
}

TEST_F(Subjects, TheFirstOfThreeHundredThousandKeysOutlivesItsEntry) {
  driven_.apply(index_of("t/t", {.rules = {.entries_max = 5}}));
  post("a", 300'000, {}, true);
  EXPECT_EQ(post("a", 1, {}, true), (Answer{.value = 1}));
  EXPECT_EQ(topic().first, 299'996U);
}

TEST_F(Subjects, WorkBeyondOneCommandIsContinued) {
  driven_.apply(index_of("t/t", {.rules = {.allows_rollups = true}}));
  post("rare.x", 1);
  post("often", 2 * kScanBudget);
  post("rare.y", 1);
  EXPECT_TRUE(driven_.apply(group_of("t/t", "g", {.filter = bytes_of("rare.*")})).more);
  std::uint32_t delivered = 0;
  for (int i = 0; i < 8; ++i) delivered += driven_.apply(delivery_of(driven_, "t/t", "g", 9)).count;
  EXPECT_EQ(delivered, 2U);

  post("often", 1, {.rollup = Rollup::kSubject});
  EXPECT_GT(topic().entries(), 3U);
  for (int i = 0; i < 20; ++i) pass(kClockStep);
  EXPECT_EQ(check_index(driven_.machine().state(), "t/t"), 3U);

  post("often", 40'000);
  driven_.apply(index_of("t/t", {.rules = {.entries_max = 7}}));
  for (int i = 0; i < 20; ++i) pass(kClockStep);
  EXPECT_EQ(topic().entries(), 7U);
  driven_.apply(remove_stream("t/t"));
  pass(kClockStep);
  EXPECT_EQ(driven_.machine().state().streams.tables().rows(), 0U);
  EXPECT_EQ(driven_.machine().state().streams.tables().entries.counted_bytes(), 0U);
}

TEST_F(Subjects, OfTwoReadersWithTheSameOffersOneGetsThemUntilTheTimeout) {
  driven_.apply(index_of("t/t", {.rules = {.keeps_for_groups = true}}));
  driven_.apply(group_of("t/t", "g", {.rules = {.attempts_max = 2}}));
  post("a", 3);
  for (int attempt = 1; attempt <= 2; ++attempt) {
    const OfStream delivery = delivery_of(driven_, "t/t", "g", 9);
    EXPECT_EQ(driven_.apply(delivery).count, 3U);
    EXPECT_EQ(driven_.apply(delivery).count, 0U);
    pass(seconds(5));
    EXPECT_TRUE(delivery_of(driven_, "t/t", "g", 9).value.empty());
    EXPECT_EQ(topic().entries(), 3U);
    pass(kClockStep);
  }
  EXPECT_EQ(topic().entries(), 0U);
}

TEST_F(Subjects, ASpentEntryIsOfferedUntilAReaderHasReportedItAndIsThenSetAside) {
  driven_.apply(raise_level(7));
  driven_.apply(index_of("t/t", {.rules = {.keeps_for_groups = true}}));
  driven_.apply(group_of("t/t", "g", {.rules = {.attempts_max = 1}}));
  post("a", 1);
  driven_.apply(delivery_of(driven_, "t/t", "g", 9));
  for (int reader = 1; reader <= 2; ++reader) {  // the first one dies
    pass(seconds(6));
    const OfStream offered = delivery_of(driven_, "t/t", "g", 9);
    const OfStream reservation = with_item(offered.request, OfferItem{1, 0, false, false, true});
    EXPECT_EQ(driven_.apply(reservation).count, 1U);
    EXPECT_EQ(driven_.apply(reservation).count, 0U);
  }
  const Request settle{.kind = Kind::kAcknowledge, .key = bytes_of("t/t"), .end = bytes_of("g")};
  driven_.apply(with_item(settle, Settlement{1, 1, Verdict::kPassed}));
  driven_.apply(group_of("t/t", "g", {.filter = bytes_of("*")}));
  pass(seconds(6));
  EXPECT_TRUE(delivery_of(driven_, "t/t", "g", 9).value.empty());
  EXPECT_EQ(topic().entries(), 1U);
  EXPECT_NE(restored(snapshot_of(driven_.machine())), nullptr);
  driven_.apply(with_item(settle, Settlement{1, 1, Verdict::kDone}));
  EXPECT_EQ(topic().entries(), 0U);
  EXPECT_EQ(driven_.machine().state().streams.tables().pending.map().size(), 0U);
}

TEST_F(Subjects, RetentionForGroupsWaitsForANamedFollower) {
  driven_.apply(index_of("t/t", {.rules = {.keeps_for_groups = true}}));
  driven_.apply(seek("t/t", "reader", 1));
  post("a", 3);
  driven_.apply(seek("t/t", "reader", 3, topic().id.value));
  pass(kClockStep);
  EXPECT_EQ(topic().first, 3U);
}

TEST_F(Subjects, ASealedStreamTakesNothingFromAgents) {
  driven_.apply(index_of("t/t", {.rules = {.is_sealed = true}}));
  EXPECT_EQ(driven_.apply(publish("t/t", {entry_of("late")})).status, Status::kNoRoom);
}

TEST_F(Subjects, ABucketOfManyKeysKeepsTheirRevisions) {
  for (int i = 0; i < 50'000; ++i) {
    driven_.apply(put(std::string("nats/kv/b/").append(std::to_string(i)), "value"));
    driven_.apply(put("other", ""));
  }
  const StreamId id{next(driven_.machine().applied()).value};
  driven_.apply(index_of("t/$KV.b.>", {.rules = {.mirrored_bytes_max = 100}}));
  EXPECT_EQ(check_index(driven_.machine().state(), "t/$KV.b.>"), 50'000U);
  EXPECT_EQ(driven_.machine().state().streams.tables().entries.next_of(id, bytes_of("$KV.b.777")),
            driven_.ask(get("nats/kv/b/777")).keys.at(0).modified.value);
}

TEST_F(Subjects, EntriesGoAtTheirAgeAndNotBefore) {
  driven_.apply(index_of("t/t", {.keep = {.age_max = seconds(10)}}));
  post("a", 1);
  post("a", 1, {.time_to_live = seconds(5)});
  pass(seconds(5));
  post("a", 1);
  for (const std::uint64_t left : {2, 1, 0}) {
    EXPECT_EQ(topic().entries(), left + 1);
    pass(seconds(1));
    EXPECT_EQ(topic().entries(), left);
    pass(seconds(4));
  }
}

TEST_F(Subjects, ADeclarationWithAnOutdatedRecordChangesNothing) {
  const RecordWrite record{bytes_of("nats/streams/t"), 0, bytes_of("one")};
  driven_.apply(index_of("t/t", {.record = record}));
  EXPECT_EQ(rejection_in(driven_.apply(index_of("t/t", {.record = record, .removes = true}))),
            Rejection::kOtherRecord);
  EXPECT_TRUE(topic().is_indexed());
  EXPECT_EQ(driven_.value_of("nats/streams/t"), "one");
  driven_.apply(group_of("t/t", "g", {.record = {bytes_of("nats/g"), 0, bytes_of("two")}}));
  EXPECT_EQ(rejection_in(driven_.apply(group_of("t/t", "g"))), Rejection::kOtherRecord);
}

}  // namespace

}  // namespace ringroad::machine
