// How looks at the list of streams become figures and series.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "consensus/client/registry_client.h"
#include "control/metrics/node_collector.h"
#include "control/streams/stream_table.h"
#include "tests/unit/control_metrics/sample_snapshot.h"

namespace ringroad::control {
namespace {

// A stream as consensus lists it. Its name begins with the letter of its kind.
struct ToldStream {
  std::string name;
  std::uint64_t first = 1, last = 0, waiting = 0, in_work = 0;
  Nanos oldest_age = {};
  std::string slowest = {};
};

StreamFigures look_at(StreamTable& table, int second, const std::vector<ToldStream>& streams) {
  table.begin(seconds(1'000 + second));
  for (const ToldStream& told : streams) {
    machine::StreamItem item;
    item.keep.is_queue = told.name[0] == 'q' || told.name[0] == 'i';
    item.first = told.first;
    item.last = told.last;
    item.bytes = 10 * (told.last + 1 - told.first);
    item.waiting = told.waiting;
    item.in_work = told.in_work;
    item.oldest_age = told.oldest_age;
    item.followers = told.slowest.empty() ? 0 : 1;
    item.name = bytes_in(told.name);
    item.slowest = bytes_in(told.slowest);
    table.add(item);
  }
  return table.finish();
}

ListedStream look_at_one(StreamTable& table, int second, const ToldStream& stream) {
  return look_at(table, second, {stream}).listed.at(0);
}

TEST(StreamTable, TakesRatesFromTwoLooks) {
  StreamTable table;
  EXPECT_EQ(look_at_one(table, 0, {.name = "q/a", .last = 50, .waiting = 50}).appended_per_second,
            0);
  const ListedStream queue =
      look_at_one(table, 2, {.name = "q/a", .first = 5, .last = 70, .waiting = 54, .in_work = 6});
  EXPECT_EQ(queue.entries, 60u);
  EXPECT_EQ(queue.done, 10u);
  EXPECT_EQ(queue.appended_per_second, 10);
  EXPECT_EQ(queue.done_per_second, 5);
}

TEST(StreamTable, CountsOnWhenAStreamIsRemovedOrMadeAnew) {
  StreamTable table;
  const auto appended = [&](int second, const std::vector<ToldStream>& streams) {
    return look_at(table, second, streams).kinds[0].appended;
  };
  EXPECT_EQ(appended(0, {{.name = "t/a", .last = 500}}), 0u);
  EXPECT_EQ(appended(1, {{.name = "t/a", .last = 510}, {.name = "t/b", .last = 5}}), 15u);
  table.begin(seconds(1'002));  // a look that fails
  EXPECT_EQ(appended(3, {{.name = "t/a", .last = 2}}), 17u);
}

TEST(StreamTable, TellsForHowLongNobodyTookAJob) {
  StreamTable table;
  const auto untaken = [&](int second, std::uint64_t waiting, std::uint64_t in_work) {
    return look_at_one(table, second,
                       {.name = "q/a", .last = 9, .waiting = waiting, .in_work = in_work})
        .untaken_for;
  };
  EXPECT_EQ(untaken(0, 9, 0), Nanos{});
  EXPECT_EQ(untaken(7, 9, 0), seconds(7));
  EXPECT_EQ(untaken(8, 8, 0), Nanos{}) << "one was done between two looks";
  EXPECT_EQ(untaken(9, 8, 0), seconds(1));
  EXPECT_EQ(untaken(10, 7, 1), Nanos{});
  EXPECT_EQ(untaken(99, 7, 1), Nanos{}) << "a long job is in work";
  EXPECT_EQ(untaken(100, 0, 0), Nanos{});
  EXPECT_EQ(untaken(199, 0, 0), Nanos{}) << "nothing waits";
}

TEST(StreamTable, LetsAnEntryAgeWhileTheClustersClockStands) {
  StreamTable table;
  const auto age = [&](int second, std::uint64_t first, int told) {
    return look_at_one(table, second,
                       {.name = "t/a", .first = first, .last = 2, .oldest_age = seconds(told)})
        .oldest_age;
  };
  EXPECT_EQ(age(0, 1, 4), seconds(4));
  EXPECT_EQ(age(60, 1, 4), seconds(64));
  EXPECT_EQ(age(61, 2, 3), seconds(3));
  EXPECT_EQ(age(62, 3, 0), Nanos{});
}

TEST(StreamTable, ListsTheStreamsOfEachKindThatMatterMostAndCountsAll) {
  StreamTable table;
  std::vector<ToldStream> streams = {{.name = "q/stuck", .last = 1, .waiting = 1},
                                     {.name = "r/17", .last = 3},
                                     {.name = "t/news", .last = 1}};
  for (std::uint64_t i = 1; i <= 1'000; ++i) {
    const std::uint64_t jobs = i * 37 % 1'001;  // 1 to 1,000, in no order
    streams.push_back(
        {.name = "q/" + std::to_string(jobs), .last = jobs + 1, .waiting = jobs, .in_work = 1});
  }
  look_at(table, 0, streams);
  const StreamFigures figures = look_at(table, 1, streams);
  std::vector<std::string> names, expected = {"news", "1000"};
  for (const ListedStream& stream : figures.listed) names.push_back(stream.name);
  for (std::size_t jobs = 1'002 - kListedOfKindMax; jobs < 1'000; ++jobs) {
    expected.push_back(std::to_string(jobs));
  }
  expected.emplace_back("stuck");
  EXPECT_EQ(names, expected);
  EXPECT_EQ(figures.count(), 1'003u);
  EXPECT_EQ(figures.kinds[1].waiting, 500'501u);
}

TEST(StreamTable, CountsKeptResultsApartFromTheirQueue) {
  StreamTable table;
  const StreamFigures figures =
      look_at(table, 0, {{.name = "e/a", .last = 7}, {.name = "q/a", .first = 8, .last = 7}});
  const ListedStream& results = figures.listed.at(1);
  EXPECT_STREQ(name_of(results.kind), "results");
  EXPECT_EQ(results.name, "a");
  EXPECT_EQ(results.bytes, 70u);
  EXPECT_EQ(figures.kinds[static_cast<std::size_t>(StreamKind::kQueue)].streams, 1u);
  EXPECT_EQ(figures.kinds[static_cast<std::size_t>(StreamKind::kOther)].streams, 0u);
}

TEST(StreamFamilies, NoNameSpoilsAScrape) {
  StreamTable table;
  const auto snapshot = sample_snapshot();
  snapshot->streams = look_at(table, 0,
                              {{.name = "t/a\"b\\ü", .last = 1},
                               {.name = "t/\xff\n", .last = 2, .waiting = 1, .slowest = "\xfe"}});
  EXPECT_THAT(exposition(*snapshot),
              testing::AllOf(testing::HasSubstr(R"(kind="topic",stream="a\"b\\ü"} 1)"),
                             testing::HasSubstr(R"(stream="hex ff0a",follower="hex fe"} 1)")));
}

TEST(StreamFamilies, AreAbsentWithoutStreams) {
  const auto snapshot = sample_snapshot();
  snapshot->streams = {};
  EXPECT_THAT(
      exposition(*snapshot),
      testing::Not(testing::ContainsRegex("dist_stream_|dist_streams[ {]|dist_streams_bytes")));
}

}  // namespace
}  // namespace ringroad::control
