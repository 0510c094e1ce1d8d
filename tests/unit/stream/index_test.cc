// The rules of streams in the replicated state: what is kept, and who gets a job.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>

#include "consensus/replica/room.h"
#include "dataplane/base/prng.h"
#include "tests/unit/stream/requests.h"

namespace ringroad::machine {
namespace {

class StreamIndex : public testing::Test {
 protected:
  StreamIndex() { EXPECT_EQ(driven_.apply(raise_level(2)).status, Status::kOk); }
  void TearDown() override {
    const auto again = restored(snapshot_of(driven_.machine(), 100), 100);
    ASSERT_NE(again, nullptr);
    EXPECT_EQ(hash_of(*again), driven_.hash());
  }

  Answer apply(const Request& request) { return driven_.apply(request); }
  Answer add(std::string_view name, std::size_t count, std::size_t bytes = 100) {
    return apply(publish(name, std::vector(count, std::string(bytes, 'x'))));
  }
  const Stream* find(std::string_view name) {
    return driven_.machine().state().streams.find(bytes_of(name));
  }
  std::uint64_t worker() { return apply(grant(seconds(1000))).value; }
  Taken taken(std::uint64_t lease, std::uint32_t limit = 1) {
    return Taken::of(apply(take("q", lease, limit)));
  }
  std::uint32_t settled(std::uint64_t lease, const Settlement& job) {
    return apply(settle("q", find("q")->id.value, lease, job)).count;
  }

  Driven driven_;
};

TEST(Levels, TheFirstLevelRefusesStreamsAndKeepsItsSnapshot) {
  Driven first;
  const std::size_t bytes = snapshot_of(first.machine()).size();
  EXPECT_EQ(first.apply(declare("t")).status, Status::kUnsupported);
  EXPECT_EQ(bytes, 184U) << "header and trailer at level 1";
  first.apply(raise_level(2));
  EXPECT_EQ(first.apply(declare("t")).status, Status::kOk);
}

// What a program is told of a request that finds no room.
std::string refusal_of(Driven& driven, const Request& request) {
  if (driven.apply(request).status != Status::kNoRoom) return "";
  return consensus::describe_full(driven.machine().state().streams, request);
}

TEST(StreamLimits, OneStreamTooManyIsRefusedByItsLimit) {
  Driven driven;
  driven.apply(raise_level(2));
  for (std::uint64_t i = 0; i < kStreamsMax; ++i) driven.apply(declare(std::to_string(i)));
  EXPECT_THAT(refusal_of(driven, declare("t")),
              testing::HasSubstr("100000 streams of at most 100000"));
  driven.apply(remove_stream("0"));
  EXPECT_EQ(driven.apply(declare("t")).status, Status::kOk);
}

TEST(StreamLimits, OneNamedFollowerTooManyIsRefusedByItsLimit) {
  Driven driven;
  driven.apply(raise_level(2));
  for (std::uint64_t i = 0; i < kFollowersMax; ++i) {
    const std::string topic = std::to_string(i / 100);
    if (i % 100 == 0) driven.apply(declare(topic));
    driven.apply(seek(topic, std::to_string(i % 100), 1));
  }
  EXPECT_THAT(refusal_of(driven, seek("0", "more", 1)), testing::HasSubstr("1000000 of 1000000"));
  driven.apply(remove_stream("1"));
  EXPECT_EQ(driven.apply(seek("0", "more", 1)).status, Status::kOk);
}

TEST_F(StreamIndex, ATopicKeepsNearlyItsLimitAndNoMore) {
  apply(declare("t", {.bytes_max = 16'000}));
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(add("t", 7).value, 7U * static_cast<unsigned>(i) + 1);
    EXPECT_LE(find("t")->bytes, 16'000U);
    EXPECT_EQ(find("t")->bytes, (find("t")->last + 1 - find("t")->first) * 100);
  }
  EXPECT_GE(find("t")->bytes, 15'000U);
  EXPECT_LE(find("t")->spans.size(), 17U);
}

TEST_F(StreamIndex, ASmallerLimitKeepsTheNewestEntriesThatFit) {
  apply(raise_level(3));
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Prng chance(seed);
    apply(remove_stream("t"));
    apply(declare("t"));
    std::vector<std::uint64_t> sizes;
    for (int run = 0; run < 30; ++run) {
      const std::size_t bytes = 8 + chance.below(std::uint64_t{8} << chance.below(14));
      sizes.insert(sizes.end(),
                   add("t", 1 + chance.below(std::min(4000UL, 200'000 / bytes)), bytes).count,
                   bytes);
    }
    EXPECT_LT(find("t")->spans.size(), 300U);
    const std::uint64_t limit = 100'000 + chance.below(find("t")->bytes - 100'000);
    apply(configure("t", {.bytes_max = limit}, kSetsBytes));
    const auto first = sizes.begin() + static_cast<std::ptrdiff_t>(find("t")->first - 1);
    const std::uint64_t kept = std::accumulate(first, sizes.end(), std::uint64_t{0});
    EXPECT_EQ(find("t")->bytes, kept);
    EXPECT_LE(kept, limit);
    EXPECT_GT(kept + first[-1], limit - limit / 16) << "seed " << seed;
  }
  apply(configure("t", {.bytes_max = 1}, kSetsBytes));
  EXPECT_EQ(find("t")->first, find("t")->last) << "the newest one stays";
}

TEST_F(StreamIndex, ASmallerLimitCutsASpanOfLevelTwo) {
  apply(declare("t"));
  add("t", 3000);
  apply(raise_level(3));
  apply(declare("t", {.bytes_max = 250'000}));
  EXPECT_EQ(find("t")->first, 501U);
  add("t", 10);
  EXPECT_EQ(find("t")->first, 511U);
}

TEST_F(StreamIndex, ASettingThatIsLeftOutStays) {
  Keep keep{
      .when_full = WhenFull::kWait, .copies = 1, .bytes_max = 10ULL << 30, .age_max = seconds(9)};
  apply(declare("t", keep));
  apply(declare("q", kQueue));
  EXPECT_EQ(apply(configure("t", {.copies = 3}, kSetsCopies)).status, Status::kUnsupported);
  apply(raise_level(3));
  apply(configure("t", {.copies = 3}, kSetsCopies));
  keep.copies = 3;
  EXPECT_TRUE(find("t")->keep == keep);
  EXPECT_EQ(apply(configure("q", keep, kSetsAge)).status, Status::kCompareFailed);
}

TEST_F(StreamIndex, AnAgeWaitsForTheFollowersOfATopicThatWaits) {
  apply(declare("t", {.when_full = WhenFull::kWait, .age_max = seconds(16)}));
  apply(seek("t", "slow", 1));
  add("t", 3);
  apply(raise_level(3));
  apply(clock_at(seconds(100)));
  EXPECT_EQ(find("t")->first, 1U);
  apply(seek("t", "slow", 4, find("t")->id.value));
  apply(clock_at(seconds(101)));
  EXPECT_EQ(find("t")->first, 4U);
}

TEST_F(StreamIndex, EachLostEntryCountsOnceAndAJobThatIsDoneDoesNot) {
  apply(raise_level(3));
  apply(declare("q", kQueue));
  add("q", 20);
  const std::uint64_t lease = worker();
  taken(lease, 3);
  settled(lease, {.position = 2, .attempt = 1});
  const auto lose = [&](std::uint64_t first, std::uint64_t last) {
    apply(record_loss("q", find("q")->id, first, last));
    return driven_.machine().state().streams.lost_entries();
  };
  EXPECT_EQ(lose(1, 5), 4U);
  EXPECT_EQ(lose(9, 9), 5U);
  EXPECT_EQ(lose(3, 10), 9U);
  EXPECT_EQ(apply(accept_losses("q")).value, 9U);
  EXPECT_EQ(lose(1, 10), 0U);
  EXPECT_EQ(lose(19, 99), 2U);
  EXPECT_EQ(find("q")->lost, (LostRanges{{10, 1}, {20, 19}}));
}

TEST_F(StreamIndex, EntriesGoByAgeNotBeforeAndATemporaryStreamWithThem) {
  apply(declare("t", {.age_max = seconds(16)}));
  apply(declare("r", {.is_temporary = true, .age_max = seconds(16)}));
  add("t", 3);
  apply(clock_at(seconds(10)));
  add("t", 2);
  apply(clock_at(seconds(15)));
  EXPECT_EQ(find("t")->first, 1U);
  EXPECT_NE(find("r"), nullptr);
  apply(clock_at(seconds(16)));
  EXPECT_EQ(find("t")->first, 4U);
  EXPECT_EQ(find("r"), nullptr);
  apply(clock_at(seconds(26)));
  EXPECT_EQ(find("t")->first, 6U);
  EXPECT_FALSE(driven_.machine().state().streams.needs_clock());
}

TEST_F(StreamIndex, ATopicThatWaitsDropsOnlyWhatAllNamedFollowersHaveRead) {
  apply(declare("t", {.when_full = WhenFull::kWait, .bytes_max = 1600}));
  const Answer some = add("t", 20);
  EXPECT_EQ(some.count, 16U);
  EXPECT_TRUE(some.more);
  EXPECT_EQ(add("t", 1).status, Status::kNoRoom);
  apply(seek("t", "quick", 17));
  apply(seek("t", "slow", 1));
  EXPECT_EQ(add("t", 1).status, Status::kNoRoom);
  apply(seek("t", "slow", 4, find("t")->id.value));
  EXPECT_EQ(add("t", 20).count, 3U);
  EXPECT_EQ(apply(seek("t", "slow", 1)).value, 4U) << "its position comes before the wish";
}

TEST_F(StreamIndex, AJobComesAgainWhenItsWorkerIsGoneRefusesOrIsLate) {
  apply(declare("q", kQueue));
  add("q", 1);
  const std::uint64_t first = worker(), second = worker();
  EXPECT_EQ(taken(first).attempt, 1U);
  EXPECT_EQ(taken(second).count, 0U);
  apply(of_lease(Kind::kRevokeLease, first));
  apply(clock_at(seconds(1)));
  EXPECT_EQ(taken(second).attempt, 2U);
  EXPECT_EQ(settled(first, {1, 1, Verdict::kFailed}), 0U) << "only its holder gives it back";
  EXPECT_EQ(settled(second, {1, 2, Verdict::kFailed}), 1U);
  EXPECT_EQ(taken(second).attempt, 3U);
  EXPECT_EQ(settled(second, {1, 3, Verdict::kUntried}), 1U);
  EXPECT_EQ(taken(second).attempt, 3U);
  apply(clock_at(seconds(30)));
  EXPECT_EQ(taken(second).count, 0U);
  apply(clock_at(seconds(31)));
  EXPECT_EQ(taken(second).attempt, 4U);
}

TEST_F(StreamIndex, AJobHasOneResultAndFreesItsRoom) {
  apply(declare("q", kQueue));
  apply(declare("r"));
  add("q", 2);
  const std::uint64_t lease = worker();
  EXPECT_EQ(taken(lease, 5).count, 2U);
  const std::string result = entry_of("done");
  for (const std::uint64_t position : {2U, 2U, 1U, 1U}) {
    settled(lease, {position, 1, Verdict::kDone, bytes_of("r"), bytes_of(result)});
  }
  EXPECT_EQ(find("r")->last, 2U);
  EXPECT_EQ(find("q")->first, 3U);
  EXPECT_EQ(find("q")->bytes, 0U);
}

TEST_F(StreamIndex, TheLastAttemptIsTakenAloneAndTheNextIsForTheDeadLetters) {
  Keep keep = kQueue;
  keep.attempts_max = 2;
  apply(declare("q", keep));
  add("q", 3);
  const std::uint64_t lease = worker();
  EXPECT_EQ(taken(lease, 3).count, 3U);
  for (const std::uint32_t attempt : {2U, 3U, 3U}) {
    apply(clock_at(driven_.machine().cluster_time() + seconds(30)));
    const Taken again = taken(lease, 3);
    EXPECT_EQ(std::tuple(again.first, again.count, again.attempt), std::tuple(1U, 1U, attempt));
  }
}

TEST_F(StreamIndex, AWorkerOfARemovedQueueSettlesNothingInItsSuccessor) {
  apply(declare("q", kQueue));
  const std::uint64_t lease = worker(), old = find("q")->id.value;
  apply(remove_stream("q"));
  apply(declare("q", kQueue));
  add("q", 1);
  taken(lease);
  EXPECT_EQ(apply(settle("q", old, lease, {1, 1, Verdict::kDone})).status, Status::kNotFound);
}

TEST_F(StreamIndex, ALeadersPutFailsOnceItsKeyWasMadeAnew) {
  Request guarded = put("plan", "a");
  guarded.kind = Kind::kPutWhile;
  guarded.end = bytes_of("leader");
  guarded.revision = apply(put("leader", "me")).revision;
  EXPECT_EQ(apply(guarded).status, Status::kOk);
  apply(erase("leader"));
  apply(put("leader", "me"));
  EXPECT_EQ(apply(guarded).status, Status::kCompareFailed);
}

TEST_F(StreamIndex, ASnapshotHasNoPayloadsAndIsOfItsBeginning) {
  apply(declare("t"));
  for (int i = 0; i < 50; ++i) add("t", 50, 1000);
  const std::uint64_t hash = driven_.hash();
  SnapshotWriter writer(driven_.machine().state());
  add("t", 1);
  apply(declare("u"));
  const auto bytes = written(writer);
  EXPECT_LT(bytes.size(), 1000U);
  EXPECT_EQ(hash_of(*restored(bytes)), hash);
}

TEST_F(StreamIndex, AnEntryTakesOverItsPiecesWhichCountAndGoWithIt) {
  apply(declare("t", {.copies = 3, .bytes_max = 1000}));
  const auto add_large = [&](bool is_staged) {
    if (is_staged) apply(declare("s/1", {.is_temporary = true, .age_max = seconds(9)}));
    add("s/1", 3);
    OfStream entry = publish("t", {entry_of("")});
    entry.request.end = bytes_of("s/1");
    return apply(entry).status;
  };
  const auto pieces_of = [&](std::uint64_t position, std::uint64_t owner) {
    Request read = read_stream("t", 1);
    read.revision = Revision{position};
    read.after = owner;
    return driven_.ask(read).answer.count;
  };
  const std::uint64_t id = find("t")->id.value;
  EXPECT_EQ(add_large(false), Status::kCompacted);
  EXPECT_EQ(add_large(true), Status::kOk);
  apply(clock_at(seconds(100)));
  EXPECT_EQ(find("t")->bytes, 308U);
  EXPECT_EQ(pieces_of(1, id), 3U);
  EXPECT_EQ(pieces_of(1, id + 1), 0U) << "not those of an earlier stream with the name";
  for (int i = 0; i < 4; ++i) add_large(true);
  EXPECT_EQ(pieces_of(2, id), 0U);
  const Streams::Map& all = driven_.machine().state().streams.map();
  EXPECT_EQ(all.size(), 4U);
  apply(declare("t", {.copies = 1}));
  for (const auto& [name, stream] : all) EXPECT_EQ(stream.keep.copies, 1);
  EXPECT_EQ(apply(declare("p/0")).status, Status::kBadRequest);
  const std::uint64_t before = find("t")->bytes;
  add_large(true);
  EXPECT_EQ(find("t")->bytes - before, 65'536U + 8) << "so it keeps 16,384 of them at most";
  apply(remove_stream("t"));
  EXPECT_EQ(all.size(), 0U);
}

TEST_F(StreamIndex, AWorkerThatAsksForTimeKeepsItsJob) {
  apply(declare("q", kQueue));
  add("q", 1);
  const std::uint64_t slow = worker(), other = worker();
  taken(slow);
  apply(clock_at(seconds(20)));
  EXPECT_EQ(settled(other, {1, 1, Verdict::kWorking}), 0U);
  EXPECT_EQ(settled(slow, {1, 1, Verdict::kWorking}), 1U);
  apply(clock_at(seconds(49)));
  EXPECT_EQ(taken(other).count, 0U);
  apply(clock_at(seconds(50)));
  EXPECT_EQ(taken(other).attempt, 2U);
}

}  // namespace
}  // namespace ringroad::machine
