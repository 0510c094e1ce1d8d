// The metric families of one scrape. A family begins with its name and help text, and takes all
// values until the next one begins. Every series has the node's id as its first label.
//
// Label values come from fixed tables and small numbers. Only the names of a few streams and of the
// tables' largest holders come from programs, and a limited number of names from the cards'
// drivers. So the number of series has a bound.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "dataplane/base/histogram.h"
#include "dataplane/base/ids.h"
#include "dataplane/core/metric.h"
#include "prometheus/metric_family.h"

namespace ringroad::control {

using Labels = std::vector<std::pair<const char*, std::string>>;

double in_seconds(Nanos nanos);
double in_seconds(std::uint64_t nanoseconds);

// Counters of one link, program or other part of a node, and the labels that tell it from others.
template <typename Counts>
struct Labelled {
  const Counts* counts;
  Labels labels;
};

class FamilyList {
  template <typename Counts>
  using Table = std::type_identity_t<std::span<const Metric<Counts>>>;

 public:
  explicit FamilyList(NodeId node) : node_(std::to_string(node.value)) {}

  // All metrics of a table, of one struct or of several.
  template <typename Counts>
  void add_metrics(Table<Counts> metrics, const Counts& counts) {
    add_metrics(metrics, std::vector<Labelled<Counts>>{{&counts, {}}});
  }
  template <typename Counts>
  void add_metrics(Table<Counts> metrics, const std::vector<Labelled<Counts>>& sources);

  // `name` ends in _total for a counter. Both texts are copied.
  void counter(const char* name, const char* help);
  void gauge(const char* name, const char* help);
  void histogram(const char* name, const char* help);

  // To the family begun last: a value of a counter or gauge, in base units.
  void add(double value, const Labels& labels = {});
  void add(std::uint64_t value, const Labels& labels = {}) {
    add(static_cast<double>(value), labels);
  }
  void add(bool value, const Labels& labels = {}) { add(value ? 1.0 : 0.0, labels); }
  void add(Nanos value, const Labels& labels = {}) { add(in_seconds(value), labels); }
  // A histogram of nanoseconds; /metrics has it in seconds.
  void add(const LatencyHistogram& nanoseconds, const Labels& labels);

  std::vector<prometheus::MetricFamily> take() { return std::move(families_); }

 private:
  void begin(const char* name, const char* help, MetricType type);
  prometheus::ClientMetric& append(const Labels& labels);

  std::string node_;
  std::vector<prometheus::MetricFamily> families_;
};

template <typename Counts>
void FamilyList::add_metrics(Table<Counts> metrics, const std::vector<Labelled<Counts>>& sources) {
  for (const Metric<Counts>& metric : metrics) {
    begin(metric.name(), metric.help(), metric.type());
    for (const Labelled<Counts>& source : sources) {
      for (const auto& series : metric.series()) {
        Labels labels = source.labels;
        if (metric.label() != nullptr) labels.emplace_back(metric.label(), series.label_value);
        if (metric.second_label() != nullptr) {
          labels.emplace_back(metric.second_label(), series.second_value);
        }
        std::visit([&](auto value) { add(std::invoke(value, *source.counts), labels); },
                   series.value);
      }
    }
  }
}

// "udp checksum" as a label's value: udp_checksum.
std::string label_value(std::string_view words);

// The edges of a latency histogram in /metrics: one an octave, from 255 ns to 34.4 s. Each is the
// highest value of the last bucket below a power of two. Values are whole nanoseconds, and edges
// are inclusive like Prometheus' `le`, so the counts are exact. The last octave has no edge, since
// its last bucket also holds all longer times.
inline constexpr std::uint32_t kFirstEdgeBits = 8;
inline constexpr std::uint32_t kLastEdgeBits = LatencyHistogram::kValueBits - 1;
inline constexpr std::size_t kEdges = kLastEdgeBits - kFirstEdgeBits + 1;

}  // namespace ringroad::control
