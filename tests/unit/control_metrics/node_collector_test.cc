// How /metrics depends on the state of a node. texts_test.cc compares all names and values.
#include "control/metrics/node_collector.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <regex>
#include <set>

#include "absl/strings/str_split.h"
#include "dataplane/base/prng.h"
#include "dataplane/core/consensus_metrics.h"
#include "tests/unit/control_metrics/sample_snapshot.h"

namespace ringroad::control {
namespace {

std::vector<std::string> lines_of(const MetricsSnapshot& snapshot) {
  return absl::StrSplit(exposition(snapshot), '\n', absl::SkipEmpty());
}

bool has_line(const std::vector<std::string>& lines, const std::string& line) {
  return std::ranges::find(lines, line) != lines.end();
}

std::set<std::string> family_names(const MetricsSnapshot& snapshot) {
  std::set<std::string> names;
  for (const auto& family : collect(snapshot)) names.insert(family.name);
  return names;
}

// The series of the family `name`, "name{labels} value".
std::vector<std::string> series_of(const MetricsSnapshot& snapshot, const std::string& name) {
  std::vector<std::string> series = lines_of(snapshot);
  std::erase_if(series, [&](const std::string& line) { return !line.starts_with(name + "{"); });
  return series;
}

TEST(NodeCollector, HasNoConsensusFamiliesWithoutConsensus) {
  const auto snapshot = sample_snapshot();
  const std::set<std::string> with = family_names(*snapshot);
  snapshot->report.consensus.is_here = false;
  EXPECT_EQ(family_names(*snapshot).size(),
            with.size() - consensus_metrics().size() - byzantine_metrics().size() - 7)
      << "three are about agreement, and four about tables";
  EXPECT_FALSE(family_names(*snapshot).contains(consensus_metrics().front().name()));
}

TEST(NodeCollector, HasNoByzantineFamiliesUnderRaft) {
  const auto snapshot = sample_snapshot();
  const std::set<std::string> with = family_names(*snapshot);
  snapshot->report.consensus.byzantine = {};
  EXPECT_EQ(family_names(*snapshot).size(), with.size() - byzantine_metrics().size());
  EXPECT_FALSE(family_names(*snapshot).contains("dist_byzantine_accused_members"));
  EXPECT_TRUE(has_line(lines_of(*snapshot), R"(dist_raft_commit_lag_entries{node="1"} 10)"));
}

TEST(NodeCollector, ListsEveryReasonOfADropOnceEvenAtZero) {
  MetricsSnapshot snapshot;
  snapshot.attached = snapshot.has_report = true;
  std::set<std::string> seen;
  std::size_t count = 0;
  for (const std::string& line : lines_of(snapshot)) {
    if (!line.starts_with("dist_drops_total{")) continue;
    EXPECT_TRUE(line.ends_with("} 0")) << line;
    seen.insert(line);
    ++count;
  }
  const auto stack = static_cast<std::size_t>(DropReason::kCount) - 1;
  const auto frame = static_cast<std::size_t>(FrameError::kCount) - 1;
  EXPECT_EQ(count, 3 + stack + frame + 2 + 3);
  EXPECT_EQ(seen.size(), count);
  for (const std::string& line : seen) EXPECT_EQ(line.find("unknown"), std::string::npos) << line;
}

TEST(NodeCollector, HasOnlyTheControlProcesssFamiliesWithoutADataplane) {
  auto snapshot = sample_snapshot();
  FamilyList control(snapshot->node);
  add_control_families(*snapshot, control);
  std::set<std::string> names;
  for (const auto& family : control.take()) names.insert(family.name);
  EXPECT_LT(names.size(), family_names(*snapshot).size());
  snapshot->attached = false;
  EXPECT_EQ(family_names(*snapshot), names);
  snapshot->attached = true;
  snapshot->has_report = false;
  EXPECT_EQ(family_names(*snapshot), names);
}

TEST(NodeCollector, ForgetsALinkWhosePeerWasRemovedButNotInTheSums) {
  auto snapshot = sample_snapshot();
  const auto count_of_peers = [&] {
    return std::ranges::count_if(lines_of(*snapshot), [](const std::string& line) {
      return line.find(R"(,peer=")") != std::string::npos;
    });
  };
  const auto sums = [&] {
    std::vector<std::string> series = series_of(*snapshot, "dist_messages_total");
    std::ranges::copy(series_of(*snapshot, "dist_drops_total"), std::back_inserter(series));
    std::ranges::copy(series_of(*snapshot, "dist_waits_total"), std::back_inserter(series));
    return series;
  };
  EXPECT_GT(count_of_peers(), 100);
  const auto sums_before = sums();
  EXPECT_GT(sums_before.size(), 10u);
  snapshot->report.link_count = 0;
  snapshot->report.links[0].peer = {};  // the other link never had anything to count
  snapshot->balance.members = 0;
  EXPECT_EQ(count_of_peers(), 0);
  EXPECT_EQ(sums(), sums_before);
}

TEST(NodeCollector, SumsPortsAndLoops) {
  auto snapshot = sample_snapshot();
  NodeReport& report = snapshot->report;
  report.port_count = report.loop_count = 2;
  report.ports[1] = {.is_up = false,
                     .statistics = {.packets_sent = 1'000, .send_ring_full = 2'000}};
  report.loops[1] = {.passes = 3'000, .run_ns = 100'000'000'000};
  const auto lines = lines_of(*snapshot);
  for (const char* line :
       {R"(dist_port_up{node="1"} 0)", R"(dist_port_packets_total{node="1",type="sent"} 1052)",
        R"(dist_waits_total{node="1",reason="port_send_ring_full"} 2058)",
        R"(dist_lcore_passes_total{node="1"} 4000)", R"(dist_lcore_busy_ratio{node="1"} 0.125)"}) {
    EXPECT_TRUE(has_line(lines, line)) << line;
  }
}

TEST(NodeCollector, HasNoRoundTripBeforeOneWasMeasured) {
  const auto snapshot = sample_snapshot();  // only the link to node 2 has one
  EXPECT_THAT(series_of(*snapshot, "dist_link_smoothed_round_trip_seconds"),
              testing::ElementsAre(testing::HasSubstr(R"(peer="2"} 1.2e-05)")));
  EXPECT_THAT(series_of(*snapshot, "dist_link_smallest_round_trip_seconds"),
              testing::ElementsAre(testing::HasSubstr(R"(peer="2"} 9e-06)")));
}

TEST(NodeCollector, ReadsNoFurtherThanItsTablesWhateverTheCounts) {
  auto snapshot = full_snapshot();
  const std::size_t most = lines_of(*snapshot).size();
  snapshot->report.link_count = ~std::uint64_t{0};
  snapshot->applications.count = ~std::uint64_t{0};
  snapshot->report.started = snapshot->report.time + seconds(1);
  const auto lines = lines_of(*snapshot);
  EXPECT_LT(lines.size(), most + 100);
  EXPECT_TRUE(has_line(lines, R"(dist_dataplane_uptime_seconds{node="1"} 0)"));
}

TEST(NodeCollector, StaysBelowElevenThousandSeriesWithAllLinksProgramsAndStreams) {
  const auto lines = lines_of(*full_snapshot());
  const auto series =
      std::ranges::count_if(lines, [](const std::string& line) { return line[0] != '#'; });
  EXPECT_GT(series, 4'000);
  EXPECT_LT(series, 11'000);
  EXPECT_EQ(std::set<std::string>(lines.begin(), lines.end()).size(), lines.size());
}

TEST(NodeCollector, EscapesWhatAConfigurationMayCallANode) {
  auto snapshot = sample_snapshot();
  snapshot->zone = "a\"b\\c\nd";
  EXPECT_TRUE(
      has_line(lines_of(*snapshot),
               R"(dist_node_info{node="1",cluster="demo",name="node-1",zone="a\"b\\c\nd"} 1)"));
}

TEST(NodeCollector, HoldsToTheCustomsOfNames) {
  const std::regex name("dist_[a-z]+(_[a-z]+)*");
  for (const auto& family : collect(*full_snapshot())) {
    EXPECT_TRUE(std::regex_match(family.name, name)) << family.name;
    EXPECT_EQ(family.name.ends_with("_total"), family.type == prometheus::MetricType::Counter)
        << family.name;
    EXPECT_TRUE(family.help.ends_with(".")) << family.name;
    EXPECT_FALSE(family.metric.empty()) << family.name;
  }
}

// ---- the histogram's edges ----

prometheus::ClientMetric::Histogram told(const LatencyHistogram& histogram) {
  FamilyList families(NodeId{1});
  families.histogram("dist_test_seconds", "A test.");
  families.add(histogram, {});
  return families.take().front().metric.front().histogram;
}

TEST(RoundTripHistogram, CountsEachValueAtExactlyTheEdgesThatAreNotBelowIt) {
  Prng prng(7);
  std::vector<std::uint64_t> values = {0, 1, 254, 255, 256, 257, 511, 512};
  for (std::uint32_t bits = 3; bits < 40; ++bits) {
    const std::uint64_t power = std::uint64_t{1} << bits;
    for (const std::uint64_t value : {power - 1, power, power + 1, power + prng.next() % power}) {
      values.push_back(value);
    }
  }
  LatencyHistogram histogram;
  for (const std::uint64_t value : values) histogram.record(value);
  const auto result = told(histogram);
  ASSERT_EQ(result.bucket.size(), kEdges);
  for (const auto& bucket : result.bucket) {
    const auto below = std::ranges::count_if(values, [&](std::uint64_t value) {
      return static_cast<double>(value) / 1e9 <= bucket.upper_bound;
    });
    EXPECT_EQ(bucket.cumulative_count, static_cast<std::uint64_t>(below)) << bucket.upper_bound;
  }
  EXPECT_EQ(result.sample_count, values.size());
  EXPECT_DOUBLE_EQ(result.bucket.front().upper_bound, 255e-9);
  EXPECT_DOUBLE_EQ(result.bucket.back().upper_bound, 34.359738367);
}

TEST(RoundTripHistogram, TellsTheSumInSeconds) {
  LatencyHistogram histogram;
  histogram.record(1'500'000'000, 2);
  EXPECT_DOUBLE_EQ(told(histogram).sample_sum, 3.0);
}

TEST(RoundTripHistogram, CountsWhatIsLongerThanItKnowsBelowInfinityOnly) {
  LatencyHistogram histogram;
  histogram.record(std::uint64_t{1} << 50);
  const auto result = told(histogram);
  EXPECT_EQ(result.bucket.back().cumulative_count, 0u);
  EXPECT_EQ(result.sample_count, 1u);
}

}  // namespace
}  // namespace ringroad::control
