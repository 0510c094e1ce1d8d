// Compares the texts that people and Prometheus read with files of the repository: /metrics, the
// tables of the metrics page, and what ringroad-dataplane prints on SIGUSR1. To change them, run
// this program with RINGROAD_REWRITE=1 in its environment, then review the difference.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "control/metrics/node_collector.h"
#include "dataplane/core/consensus_metrics.h"
#include "tests/source_file.h"
#include "tests/unit/control_metrics/sample_snapshot.h"

namespace ringroad::control {
namespace {

std::string read(const std::string& path) {
  std::ifstream file(source_file(path));
  EXPECT_TRUE(file.good()) << path;
  return {std::istreambuf_iterator<char>(file), {}};
}

void expect_file(const std::string& path, const std::string& text) {
  if (std::getenv("RINGROAD_REWRITE") != nullptr) {
    std::ofstream(source_file(path)) << text;
  }
  EXPECT_EQ(read(path), text) << "if that is right: RINGROAD_REWRITE=1 control-metrics-test";
}

// "type: `sent`, `received`"; without the values where they are many or belong to one node.
std::string labels_text(const prometheus::MetricFamily& family) {
  constexpr std::size_t kValuesMax = 8;
  std::vector<std::pair<std::string, std::vector<std::string>>> labels;
  for (const auto& metric : family.metric) {
    labels.resize(metric.label.size());
    for (std::size_t i = 0; i < labels.size(); ++i) {
      auto& [name, values] = labels[i];
      name = metric.label[i].name;
      const std::string value = absl::StrCat("`", metric.label[i].value, "`");
      if (std::ranges::find(values, value) == values.end()) values.push_back(value);
    }
  }
  std::vector<std::string> texts;
  for (const auto& [name, values] : std::span(labels).subspan(1)) {  // all have `node`
    const bool has_list = values.size() > 1 && values.size() <= kValuesMax;
    texts.push_back(has_list ? absl::StrCat(name, ": ", absl::StrJoin(values, ", ")) : name);
  }
  return absl::StrJoin(texts, "; ");
}

std::string rows_text(const std::vector<prometheus::MetricFamily>& families) {
  std::string text;
  for (const auto& family : families) {
    const char* const type = family.type == prometheus::MetricType::Counter ? "counter"
                             : family.type == prometheus::MetricType::Gauge ? "gauge"
                                                                            : "histogram";
    absl::StrAppend(&text, "| `", family.name, "` | ", type, " | ", labels_text(family), " | ",
                    family.help, " |\n");
  }
  return text;
}

// Types and help stand on the page, and promtool judges them end to end.
TEST(MetricsTexts, TheSeriesOfTheSampleAreTheFile) {
  const std::string scrape = exposition(*sample_snapshot());
  std::string series;
  for (const absl::string_view line : absl::StrSplit(scrape, '\n', absl::SkipEmpty())) {
    if (line.front() != '#') absl::StrAppend(&series, line, "\n");
  }
  expect_file("tests/unit/control_metrics/metrics.txt", series);
}

TEST(MetricsTexts, TheDataplanePrintsTheSampleAsTheFileHasIt) {
  expect_file("tests/unit/control_metrics/dataplane.txt", describe(sample_snapshot()->report));
}

TEST(MetricsTexts, ThePageHasARowForEachMetric) {
  const auto snapshot = full_snapshot();
  const NodeReport& report = snapshot->report;
  FamilyList control(NodeId{1}), node(NodeId{1}), links(NodeId{1}), programs(NodeId{1}),
      consensus(NodeId{1}), streams(NodeId{1}), byzantine(NodeId{1});
  add_control_families(*snapshot, control);
  add_node_families(report, node);
  add_card_families(snapshot->cards, node);
  add_link_families(report, links);
  add_application_families(snapshot->applications, programs);
  consensus.add_metrics(consensus_metrics(), report.consensus);
  add_agreement_families(report.consensus.agreement, consensus);
  add_table_families(report.consensus, consensus);
  add_stream_families(snapshot->streams, streams);
  byzantine.add_metrics(byzantine_metrics(), report.consensus.byzantine);

  const std::string path = "tools/manual/metrics.md";
  std::string page = read(path);
  std::size_t rows_count = 0;
  for (const auto& [heading, families] : {std::pair{"The control process", control.take()},
                                          {"The node", node.take()},
                                          {"Links", links.take()},
                                          {"Programs", programs.take()},
                                          {"Consensus", consensus.take()},
                                          {"Streams", streams.take()},
                                          {"The Byzantine mode", byzantine.take()}}) {
    const std::size_t section = page.find(absl::StrCat("\n## ", heading, "\n"));
    ASSERT_NE(section, std::string::npos) << heading;
    const std::string line = "|---|---|---|---|\n";
    const std::size_t from = page.find(line, section) + line.size();
    page.replace(from, page.find("\n\n", from) + 1 - from, rows_text(families));
    rows_count += families.size();
  }
  EXPECT_EQ(rows_count, collect(*snapshot).size()) << "a table is missing";
  expect_file(path, page);
}

}  // namespace
}  // namespace ringroad::control
