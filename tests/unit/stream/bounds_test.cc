// Level 6 of the machine: no command does much work, and no holder uses up a table.
#include "consensus/machine/holder.h"
#include "consensus/machine/memory.h"
#include "dataplane/base/prng.h"
#include "gtest/gtest.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::machine {
namespace {

constexpr std::string_view kBucket = "t/$KV.b.>";

std::string numbered(std::string_view prefix, std::uint64_t number, std::string_view suffix = "") {
  return std::string(prefix).append(std::to_string(number)).append(suffix);
}

class Bounds : public testing::Test {
 protected:
  using SubjectOf = std::function<std::string(std::uint64_t)>;

  Bounds() { apply(raise_level(kLevelBounds.value)); }

  const State& state() { return driven_.machine().state(); }
  const Stream& stream(std::string_view name = "t/t") {
    return *state().streams.find(bytes_of(name));
  }
  std::uint64_t used(StateTable table) { return state().shares().used(table); }
  const GroupRecord& group(std::string_view name = "t/t") {
    return *state().streams.tables().groups.named(stream(name).id, bytes_of("g"));
  }

  Answer apply(const Request& request) {
    const std::uint64_t before = driven_.machine().work();
    const Answer answer = driven_.apply(request);
    work_ = driven_.machine().work() - before;
    total_work_ += work_;
    EXPECT_LE(work_, 4 * kStepWork) << "kind " << static_cast<int>(request.kind);
    return answer;
  }
  // Returns the number of readings.
  int finish(Nanos later = kClockStep) {
    int readings = 0;
    const Nanos now = state().clock + later;
    do {
      apply(clock_at(now));
    } while (++readings < 10'000 && driven_.machine().has_backlog());
    return readings;
  }
  void limit(std::uint32_t node, std::uint64_t bytes) {
    apply({.kind = Kind::kDescribeMember, .limit = node});
    apply({.kind = Kind::kLimitState, .after = bytes, .limit = node});
  }

  // Until one is refused; returns how many were taken. With a key window, the subject is the key.
  std::uint64_t post(std::string_view name, std::uint64_t count, const SubjectOf& subject_of,
                     PostItem item = {.terms = PostTerms{}}, std::string_view data = "value") {
    const std::string payload = mirrored_payload(1, {}, 0, "", bytes_of(data));
    item.payload = bytes_of(payload);
    for (std::uint64_t taken = 0;;) {
      OfStream made{{.kind = Kind::kPost, .key = bytes_of(name)}};
      for (std::uint64_t i = taken; i < count && made.value.size() < 60'000; ++i) {
        const std::string subject = subject_of(i);
        if (item.terms) item.terms->subject = bytes_of(subject);
        if (item.key_window != Nanos{}) item.key = bytes_of(subject);
        append_item(item, made.value);
      }
      const Answer answer = taken < count ? apply(made) : Answer{};
      if (answer.status != Status::kOk || answer.count == 0) return taken;
      taken += answer.count;
    }
  }
  static SubjectOf each(const std::string& prefix) {
    return [prefix](std::uint64_t i) { return numbered(prefix, i); };
  }
  static std::string conversation(std::uint64_t i) {
    return numbered("w.conv", i % 1000, i % 2000 < 1000 ? ".user" : ".model");
  }
  std::uint64_t deliver_all(std::string_view name = "t/t") {
    for (std::uint64_t count = 0;;) {
      const OfStream delivery = delivery_of(driven_, name, "g", kTakenMax);
      if (delivery.request.after == 0) return count;
      count += apply(delivery).count;
    }
  }
  int settle_fully(const Settlement& one, std::string_view name = "t/t") {
    const OfStream made =
        with_item({.kind = Kind::kAcknowledge, .key = bytes_of(name), .end = bytes_of("g")}, one);
    int commands = 1;
    while (apply(made).more && commands < 1000) ++commands;
    return commands;
  }
  // As if a larger member had written the data: nobody has a share of the memory.
  void exceed_limit() {
    const std::string value(50'000, 'v');
    for (int i = 0; i < 500; ++i) apply(put(numbered("k/", i), value));
    limit(1, kStateBytesMin);
    ASSERT_GT(used(StateTable::kMemory), with_reserve(state().shares().limit(StateTable::kMemory)));
  }
  void restart() {
    const std::uint64_t bytes = memory_bytes(state()), hash = driven_.hash();
    auto loaded = restored(snapshot_of(driven_.machine()));
    ASSERT_NE(loaded, nullptr);
    driven_ = Driven(std::move(loaded));
    EXPECT_EQ(memory_bytes(state()), bytes);
    EXPECT_EQ(driven_.hash(), hash);
  }

  Driven driven_;
  std::uint64_t work_ = 0;  // of the latest command
  // Members of two releases must stop at the same row. So some tests fix this sum, and a change of
  // it needs a new level.
  std::uint64_t total_work_ = 0;
};

// ---- work ----

TEST_F(Bounds, AWildcardCostsTheSameHoweverManyMessagesThereAre) {
  apply(index_of("t/t"));
  for (std::uint64_t each = 10; each <= 100; each *= 10) {
    post("t/t", each * 2000 - stream().last, conversation);
    for (const auto& [filter, subjects] :
         {std::pair{"w.conv7.*", 2U}, {"*.conv7.user", 1U}, {"w.conv1.> w.conv9.model", 3U}}) {
      EXPECT_FALSE(apply(group_of("t/t", "g", {.filter = bytes_of(filter)})).more);
      EXPECT_LT(work_, 200U) << filter;
      EXPECT_EQ(group().remaining, each * subjects);
      EXPECT_EQ(deliver_all(), each * subjects);
      EXPECT_LT(work_, 300 * each * subjects);
      apply({.kind = Kind::kRemoveStream, .key = bytes_of("t/t"), .end = bytes_of("g")});
    }
  }
  EXPECT_EQ(total_work_, 4'827'008U);
}

TEST_F(Bounds, AScanFindsExactlyWhatPassesItsFilter) {
  constexpr std::array<std::string_view, 9> kParts = {"a", "b", "ab", "a-", "a/",
                                                      "",  "*", "*",  ">"};
  Prng prng(1);
  const auto draw = [&](std::size_t parts) {
    std::string name(kParts[prng.below(parts)]);
    for (auto more = prng.below(4); more > 0 || name.empty(); more -= more > 0 ? 1 : 0)
      name.append(".").append(kParts[prng.below(parts)]);
    return name;
  };
  std::vector<std::string> subjects(3000);
  for (std::string& subject : subjects) subject = prng.below(8) == 0 ? draw(7) : "common.x.y.z.w";
  apply(index_of("t/t"));
  post("t/t", subjects.size(), [&](std::uint64_t i) { return subjects[i]; });
  for (int round = 0; round < 2000; ++round) {
    const std::string filter = draw(9).append(" ").append(prng.below(3) == 0 ? draw(9) : "");
    const bool is_backwards = prng.below(2) == 0;
    Scan scan{1 + prng.below(subjects.size()), is_backwards ? 0 : subjects.size() + 1,
              is_backwards};
    std::vector<std::uint64_t> expected, found;
    for (auto at = scan.position; at != scan.end; is_backwards ? --at : ++at) {
      if (passes(bytes_of(filter), bytes_of(subjects[at - 1]))) expected.push_back(at);
    }
    for (; !scan.is_done(); scan.budget = kScanBudget) {
      state().work().begin(prng.below(2000));
      state().streams.tables().entries.scan(stream().id, bytes_of(filter), scan,
                                            [&](auto at, auto&) {
                                              found.push_back(at);
                                              return true;
                                            });
    }
    ASSERT_EQ(found, expected) << filter;
  }
}

TEST_F(Bounds, APurgeEndsWithoutItsClientAndKeepsItsCount) {
  apply(index_of("t/t"));
  post("t/t", 50'000, conversation);
  for (int i = 0; i < 200; ++i)
    apply(group_of("t/t", numbered("g", i), {.filter = bytes_of("w.>")}));
  Request purge{.kind = Kind::kErase,
                .key = bytes_of("t/t"),
                .revision = Revision{49'990},
                .position = LogPosition{1}};
  const Answer first = apply(purge);
  ASSERT_TRUE(first.more);
  restart();
  EXPECT_LT(finish(), 60);
  EXPECT_EQ(check_index(state(), "t/t"), 10U);
  purge.position.value = first.value;
  EXPECT_EQ(first.count + apply(purge).count, 49'990U);
  EXPECT_EQ(state().streams.tables().tasks.map().size(), 0U);
  EXPECT_EQ(total_work_, 3'396'192U);
}

TEST_F(Bounds, ABucketIsImportedAndRemovedInSteps) {
  for (int i = 0; i < 20'000; ++i) apply(put(numbered("nats/kv/b/", i), "old"));
  const OfStream bucket =
      index_of(kBucket, {.rules = {.subject_entries_max = 1, .mirrored_bytes_max = 99}});
  apply(bucket);
  EXPECT_EQ(post(kBucket, 1, each("$KV.b.")), 0U);
  apply(put("nats/kv/b/1", "new"));
  apply(erase("nats/kv/b/10"));
  restart();
  finish();
  EXPECT_EQ(check_index(state(), kBucket), 19'999U);
  for (const int key : {1, 777}) {
    EXPECT_EQ(state().streams.tables().entries.next_of(stream(kBucket).id,
                                                       bytes_of(numbered("$KV.b.", key))),
              driven_.ask(get(numbered("nats/kv/b/", key))).keys.at(0).modified.value);
  }
  apply(index_of(kBucket, {.removes = true}));
  EXPECT_EQ(rejection_in(apply(bucket)), Rejection::kNoIndex);
  apply(put("nats/kv/b/9", "later"));
  restart();
  finish();
  apply(bucket);
  EXPECT_EQ(check_index(state(), kBucket), 1U);
  EXPECT_EQ(driven_.value_of("nats/kv/b/9"), "later");
  EXPECT_EQ(total_work_, 4'036'348U);
}

TEST_F(Bounds, AnImportKeepsANewValueWhoseOldEntryExpires) {
  for (int i = 0; i < 5000; ++i) apply(put(numbered("nats/kv/b/", i), "old"));
  apply(index_of(kBucket));
  while (stream(kBucket).entries() == 0) apply(clock_at(kClockStep));
  apply(erase("nats/kv/b/0"));
  apply(put("nats/kv/b/0", "new"));
  finish(seconds(9));
  EXPECT_EQ(driven_.value_of("nats/kv/b/0"), "new");
  EXPECT_EQ(check_index(state(), kBucket), 5000U);
}

TEST_F(Bounds, ALongTaskDelaysNoShortOne) {
  for (const auto& [name, count] : {std::pair{"t/long", 30'000U}, {"t/t", 2000U}}) {
    apply(index_of(name));
    post(name, count, conversation);
    apply({.kind = Kind::kErase,
           .key = bytes_of(name),
           .revision = Revision{count},
           .position = LogPosition{1}});
  }
  for (int i = 0; i < 4; ++i) apply(clock_at(kClockStep));
  EXPECT_EQ(stream().entries(), 0U);
  EXPECT_GT(stream("t/long").entries(), 0U);
}

TEST_F(Bounds, ManyTimersOfOneKindDelayNoOtherKind) {
  apply(index_of("t/t"));
  apply(index_of("t/aged", {.keep = {.age_max = seconds(1)}}));
  apply(declare("q/q", kQueue));
  post("t/t", 30'000, each("a"),
       {.key_window = seconds(1), .terms = PostTerms{.time_to_live = seconds(1)}});
  post("t/aged", 30'000, conversation);
  post("q/q", 30'000, each(""), {.delay = seconds(1)});
  const LeaseId lease{apply(grant(seconds(1))).value};
  finish();
  apply(clock_at(seconds(5)));
  EXPECT_EQ(state().registry.leases().find(lease), nullptr);
  EXPECT_LT(std::max(stream().entries(), stream("t/aged").entries()), 30'000U);
  EXPECT_TRUE(state().streams.has_jobs_for(stream("q/q"), kNoLease, state().clock,
                                           state().registry.leases()));
  finish();
  apply(remove_stream("q/q"));
  finish();
  EXPECT_EQ(state().streams.tables().rows(), 0U);
  EXPECT_EQ(total_work_, 9'407'169U);
}

TEST_F(Bounds, AllQueuesGetTheirJobsBackFromADeadWorker) {
  const std::uint64_t dead = apply(grant(seconds(1))).value,
                      alive = apply(grant(seconds(99))).value;
  for (int i = 0; i < 5000; ++i) {
    const std::string name = numbered("q/", i);
    apply(declare(name, kQueue));
    post(name, i == 999 ? 16'000 : 1, each(""), {});
    while (apply(take(name, i % 10 == 9 ? dead : alive, kTakenMax)).count > 0) continue;
  }
  finish();
  EXPECT_LT(finish(seconds(2)), 200);
  EXPECT_EQ(used(StateTable::kRunningJobs), 4500U);
  EXPECT_EQ(total_work_, 7'429'720U);
}

TEST_F(Bounds, AGroupWithManyPendingJobsRetriesAcknowledgesAndGoesInSteps) {
  apply(index_of("q/q", {.keep = kQueue}));
  post("q/q", 40'000, conversation);
  apply(group_of("q/q", "g", {.rules = {.acks = Acks::kAll}}));
  EXPECT_EQ(deliver_all("q/q"), 40'000U);
  EXPECT_GT(settle_fully({.verdict = Verdict::kRetry}, "q/q"), 1);
  EXPECT_EQ(deliver_all("q/q"), 40'000U);
  EXPECT_GT(settle_fully({.position = 20'000}, "q/q"), 1);
  apply({.kind = Kind::kRemoveStream, .key = bytes_of("q/q"), .end = bytes_of("g")});
  restart();
  finish();
  apply(group_of("q/q", "g"));
  EXPECT_EQ(deliver_all("q/q"), 20'000U);
  EXPECT_EQ(total_work_, 9'335'892U);
}

TEST_F(Bounds, TheLargeEntriesOfARemovedStreamGoInSteps) {
  apply(declare("t/t"));
  OfStream large = publish("t/t", {entry_of("")});
  large.request.end = bytes_of("s/a");
  for (int i = 0; i < 5000; ++i) {
    for (const OfStream& step : {declare("s/a"), publish("s/a", {entry_of("piece")}), large})
      apply(step);
  }
  EXPECT_EQ(state().shares().used_by(stream().id.value, StateTable::kStreams), 5000U);
  apply(remove_stream("t/t"));
  restart();
  finish();
  EXPECT_TRUE(state().shares().holders().empty());
  EXPECT_EQ(total_work_, 1'830'663U);
}

TEST_F(Bounds, AShorterWindowAppliesToStoredKeys) {
  apply(index_of("t/t"));
  const PostItem keyed{.key_window = seconds(3600), .terms = PostTerms{}};
  post("t/t", 20'000, each("old"), keyed);
  finish(seconds(20));
  post("t/t", 1, each("new"), keyed);
  apply({.kind = Kind::kShortenKeyWindow, .key = bytes_of("t/t"), .time = seconds(10)});
  finish();
  finish(seconds(9));
  EXPECT_EQ(state().streams.tables().keys.map().size(), 1U);
  finish(seconds(2));
  EXPECT_EQ(used(StateTable::kMessageIdBytes), 0U);
  EXPECT_EQ(total_work_, 2'395'336U);
}

TEST_F(Bounds, AWatcherGetsAValueThatWasReplacedAfterItsOffer) {
  apply(index_of("t/t", {.rules = {.subject_entries_max = 1}}));
  apply(group_of("t/t", "g", {.rules = {.acks = Acks::kNone}}));
  post("t/t", 1, each("a"));
  const OfStream first = delivery_of(driven_, "t/t", "g", 9);
  post("t/t", 1, each("a"));
  EXPECT_EQ(apply(first).count, 1U);
  EXPECT_EQ(deliver_all(), 1U);
}

// ---- memory and shares ----

TEST_F(Bounds, ASnapshotHasEachSubjectOnce) {
  apply(index_of("t/t"));
  post("t/t", 70'000, [](std::uint64_t i) {
    return i % 69'999 == 0 ? "far" : numbered(std::string(1000, 's'), i % 8);
  });
  const std::uint64_t hash = driven_.hash();
  SnapshotWriter writer(driven_.machine().state());
  apply(index_of("t/t", {.rules = {.entries_max = 1}}));
  finish();
  const std::vector<std::byte> bytes = written(writer);
  EXPECT_LT(bytes.size(), 70'000U * 11);
  const auto loaded = restored(bytes);
  ASSERT_NE(loaded, nullptr);
  EXPECT_EQ(hash_of(*loaded), hash);
  int steps = 1;
  while (!discard_some(*loaded)) ++steps;
  EXPECT_GT(steps, 10);
  EXPECT_TRUE(loaded->shares().holders().empty());
}

TEST_F(Bounds, WhateverFillsTheMemoryOthersGoOnAndDeletingFreesIt) {
  limit(1, 4 * kStateBytesMin);
  limit(2, kStateBytesMin);
  const PostItem keyed{.key_window = seconds(3600), .terms = PostTerms{}};
  const std::vector<std::pair<std::string_view, PostItem>> kinds = {
      {"t/subjects", {.terms = PostTerms{}}},
      {kBucket, {.terms = PostTerms{}}},
      {"t/ids", keyed},
      {"t/ttls", {.terms = PostTerms{.time_to_live = seconds(3600)}}},
      {"q/delays", {.delay = seconds(3600)}}};
  const std::string prefix = "$KV.b." + std::string(200, 'x');
  for (const auto& [name, item] : kinds) {
    SCOPED_TRACE(name);
    apply(index_of(name, {.keep = item.terms ? Keep{} : kQueue}));
    EXPECT_LT(post(name, 1'000'000, each(prefix), item), 1'000'000U);
    EXPECT_EQ(state().shares().refused(), StateTable::kMemory);
    EXPECT_LE(state_bytes_needed(state()), kStateBytesMin);
    apply(index_of("t/t"));
    EXPECT_EQ(post("t/t", 100, each("a"), keyed), 100U);
    EXPECT_EQ(apply(put("other/key", name)).status, Status::kOk);
    const std::string record = std::string(kConsumerKeys).append(name);
    EXPECT_EQ(apply(group_of(name, "g", {.record = {bytes_of(record), 0, bytes_of("{}")}})).status,
              Status::kOk);
    if (name == kBucket) {
      EXPECT_EQ(post(name, 10, each(prefix), {.terms = PostTerms{.size_bytes = 9}}, ""), 10U);
    }
    for (const auto one : {name, std::string_view("t/t")}) apply(index_of(one, {.removes = true}));
    finish();
    EXPECT_LT(used(StateTable::kMemory), 1000U);
  }
  EXPECT_EQ(total_work_, 22'540'390U);
}

TEST_F(Bounds, AFullQueueGivesOutJobsButItsRetriesLeaveTheReserve) {
  limit(1, kStateBytesMin);
  const std::uint64_t lease = apply(grant(seconds(99))).value;
  apply(declare("q/q", kQueue));
  post("q/q", 1'000'000, each(""), {.delay = seconds(3600)});
  post("q/q", 5000, each(""), {});
  std::uint64_t failed = 0;
  for (Taken job; (job = Taken::of(apply(take("q/q", lease)))).count > 0; ++failed)
    apply(settle("q/q", stream("q/q").id.value, lease, {job.first, 1, Verdict::kFailed}));
  EXPECT_EQ(failed, kTakenMax + 1);
}

TEST_F(Bounds, AllPartsTogetherFitTheLimit) {
  limit(1, kStateBytesMin);
  const std::string value(2000, 'v');
  apply(index_of("t/t"));
  post("t/t", 20'000, conversation);
  apply(group_of("t/t", "g"));
  EXPECT_LT(deliver_all(), 20'000U);
  for (int i = 0; i < 20'000; ++i) {
    for (const char* prefix : {"", "ringroad/", "nats/consumers/"})
      apply(put(numbered(prefix, i, "/"), value));
    apply({.kind = Kind::kAppend, .value = bytes_of(value)});
    apply(declare(numbered("d/", i)));
  }
  EXPECT_GT(memory_bytes(state()), kStateBytesMin / 8 * 7);
  EXPECT_LE(memory_bytes(state()), kStateBytesMin);
}

TEST_F(Bounds, DataAboveANewLimitStaysAndCanBeReadAndDeleted) {
  const std::string value(50'000, 'v');
  apply(index_of("t/t"));
  post("t/t", 10, each("a"));
  for (int i = 0; i < 700; ++i) {
    apply(put(numbered("k/", i), value));
    if (i < 100) apply({.kind = Kind::kAppend, .value = bytes_of(value)});
  }
  limit(1, kStateBytesMin);
  restart();
  EXPECT_GT(state_bytes_needed(state()), kStateBytesMin);
  EXPECT_EQ(last_in_log(state()).value - compacted_in_log(state()).value, 100U);
  EXPECT_EQ(apply(put("k/new", "")).status, Status::kNoRoom);
  EXPECT_EQ(apply(put("ringroad/agents/name/a", "")).status, Status::kOk);
  apply(group_of("t/t", "g", {.record = {bytes_of("nats/consumers/t/g"), 0, bytes_of("{}")}}));
  EXPECT_EQ(deliver_all(), 10U);
  for (int i = 0; i < 500; ++i) apply(erase(numbered("k/", i)));
  EXPECT_EQ(apply(put("k/new", "")).status, Status::kOk);
}

TEST_F(Bounds, AboveTheLimitAFullTopicStillKeepsAllButASixteenth) {
  std::vector<std::pair<std::string, std::vector<std::uint64_t>>> topics;  // with sums of sizes
  const auto publish_next = [&](const std::string& name, std::vector<std::uint64_t>& sums) {
    const std::string payload = entry_of(std::string(sums.size() % 1500 < 100 ? 3000 : 50, 'x'));
    sums.push_back(sums.back() + payload.size());
    return apply(publish(name, {payload})).status;
  };
  for (const std::uint64_t bytes_max : {20'000U, 65'536U, 200'000U, 1'000'000U}) {
    topics.push_back({numbered("t/", bytes_max), {0}});
    auto& [name, sums] = topics.back();
    apply(declare(name, {.bytes_max = bytes_max}));
    while (stream(name).first == 1) publish_next(name, sums);
  }
  exceed_limit();
  const std::uint64_t before = used(StateTable::kMemory);
  for (auto& [name, sums] : topics) {
    const std::uint64_t bytes_max = stream(name).keep.bytes_max;
    for (int i = 0; i < 20'000; ++i) {
      ASSERT_EQ(publish_next(name, sums), Status::kOk) << name << " at " << i;
      ASSERT_GE(sums.back() - sums[stream(name).first - 1], bytes_max - bytes_max / 16 - 4096)
          << name << " at " << i;
    }
  }
  EXPECT_LE(used(StateTable::kMemory), before);
}

TEST_F(Bounds, AboveTheLimitATopicThatNeedsMoreSpansIsRefusedButDeadLettersAreNot) {
  for (const char* name : {"t/t", "d/q"}) apply(declare(name, {.bytes_max = 1'000'000}));
  exceed_limit();
  const std::uint64_t before = used(StateTable::kMemory);
  const std::string data(1000, 'x');
  EXPECT_LT(post("t/t", 2000, each(""), {}, data), 2000U);
  EXPECT_EQ(state().shares().refused(), StateTable::kMemory);
  EXPECT_EQ(stream().first, 1U);
  EXPECT_EQ(used(StateTable::kMemory), before);
  EXPECT_EQ(post("d/q", 2000, each(""), {}, data), 2000U);
  EXPECT_LE(stream("d/q").spans.size(), 32U);
}

TEST_F(Bounds, AboveTheLimitWritesThatReplaceAsMuchStillWork) {
  const PostItem timed{.terms = PostTerms{.time_to_live = seconds(99)}};
  const PostItem rollup{.terms = PostTerms{.rollup = Rollup::kSubject}};
  apply(index_of(kBucket, {.rules = {.subject_entries_max = 1, .mirrored_bytes_max = 99}}));
  apply(index_of("t/$KV.h.>", {.rules = {.subject_entries_max = 2, .mirrored_bytes_max = 99}}));
  apply(index_of("t/capped", {.rules = {.entries_max = 100}}));
  apply(index_of("t/t", {.rules = {.allows_rollups = true}}));
  post(kBucket, 100, each("$KV.b."));
  post("t/$KV.h.>", 1, each("$KV.h."));
  post("t/capped", 100, each("a"), timed);
  post("t/t", 100, each("a"));
  exceed_limit();
  const std::uint64_t before = used(StateTable::kMemory);

  EXPECT_EQ(post(kBucket, 101, each("$KV.b."), {.terms = PostTerms{}}, "newer"), 100U);
  EXPECT_EQ(driven_.value_of("nats/kv/b/7"), "newer");
  EXPECT_EQ(apply(put("nats/kv/b/7", "later")).status, Status::kOk);
  EXPECT_EQ(post("t/capped", 1000, each("b"), timed), 1000U);
  EXPECT_EQ(post("t/t", 101, each("a"), rollup), 100U);
  EXPECT_EQ(post("t/t", 1, each("b"), {.terms = PostTerms{.rollup = Rollup::kAll}}), 1U);

  // These would add a larger value, an entry, an expiry and a longer subject.
  EXPECT_EQ(apply(put("nats/kv/b/7", std::string(99, 'v'))).status, Status::kNoRoom);
  EXPECT_EQ(apply(put("nats/kv/h/0", "later")).status, Status::kNoRoom);
  EXPECT_EQ(post(kBucket, 1, each("$KV.b."), timed), 0U);
  EXPECT_EQ(post("t/capped", 1, each(std::string(99, 'c'))), 0U);
  EXPECT_LE(used(StateTable::kMemory), before);
}

TEST_F(Bounds, AFullBucketRefusesOnlyItsOwnPuts) {
  driven_ = Driven(Limits{.registry_bytes_max = 8 << 20});
  apply(raise_level(kLevelBounds.value));
  apply(index_of(kBucket));
  EXPECT_EQ(post(kBucket, 1000, each("$KV.b."), {.terms = PostTerms{}}, std::string(60'000, 'v')),
            133U);
  EXPECT_EQ(
      apply(group_of(kBucket, "g", {.record = {bytes_of("nats/consumers/b/g"), 0, bytes_of("{}")}}))
          .status,
      Status::kOk);
  apply(index_of("t/$KV.c.>", {.record = {bytes_of("nats/streams/c"), 0, bytes_of("{}")}}));
  EXPECT_EQ(post("t/$KV.c.>", 100, each("$KV.c.")), 100U);
}

TEST(Shares, FiftyGreedyHoldersLeaveSomeToTheNext) {
  constexpr std::uint64_t kLimit = 1'000'000;
  std::uint64_t used = 0;
  for (int holder = 0; holder <= 50; ++holder) {
    std::uint64_t own = 0;
    for (; is_within_share(own, used, kLimit); ++used) ++own;
    EXPECT_GE(own, holder == 0 ? kLimit : 50);
  }
  EXPECT_LT(used, with_reserve(kLimit));
}

TEST_F(Bounds, OneProgramsStreamsLeaveSomeToAnother) {
  const auto declare_as = [&](std::uint32_t program) {
    const ClientId session{
        apply({.kind = Kind::kOpenSession, .time = with_holder(seconds(9), {NodeId{1}, program})})
            .value};
    for (std::uint64_t made = 0;; ++made) {
      const std::string name = numbered(numbered("t/", program, "."), made);
      OfStream request = declare(name);
      request.request.session = session;
      request.request.answered.value = made;
      request.request.number.value = made + 1;
      if (apply(request).status != Status::kOk) return made;
    }
  };
  EXPECT_EQ(declare_as(1), kStreamsMax);
  EXPECT_GT(declare_as(2), kStreamsMax / 20);
  restart();
  EXPECT_GT(declare_as(3), kStreamsMax / 100);
}

}  // namespace
}  // namespace ringroad::machine
