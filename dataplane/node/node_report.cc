#include "dataplane/node/node_report.h"

#include <functional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "dataplane/core/consensus_metrics.h"
#include "dataplane/core/link_metrics.h"
#include "dataplane/node/drops.h"
#include "dataplane/node/node_metrics.h"

namespace ringroad {
namespace {

std::string text_of(std::uint64_t value) { return absl::StrCat(value); }
std::string text_of(bool value) { return value ? "1" : "0"; }
std::string text_of(double value) { return absl::StrFormat("%.3f", value); }
std::string text_of(Nanos value) { return text_of(static_cast<double>(value.count) * 1e-9); }
std::string text_of(const LatencyHistogram& nanoseconds) {
  return absl::StrFormat("p99 %.6f", static_cast<double>(nanoseconds.quantile(0.99)) * 1e-9);
}

class Lines {
 public:
  void heading(const std::string& text) { text_ += text + "\n"; }
  void count(const std::string& name, std::uint64_t value) {
    if (value != 0) line(name, text_of(value));
  }
  // Names are those of /metrics in words, without `prefix`. Histograms show their 99th percentile.
  template <typename Counts>
  void metrics(absl::string_view prefix, std::span<const Metric<Counts>> metrics,
               const Counts& counts) {
    const Counts zero{};
    for (const Metric<Counts>& metric : metrics) {
      for (const auto& series : metric.series()) {
        const auto text = [&](const Counts& from) {
          return std::visit([&](auto value) { return text_of(std::invoke(value, from)); },
                            series.value);
        };
        if (text(counts) == text(zero)) continue;
        std::string name(absl::StripSuffix(absl::StripPrefix(metric.name(), prefix), "_total"));
        if (metric.label() != nullptr) absl::StrAppend(&name, ": ", series.label_value);
        if (metric.second_label() != nullptr) absl::StrAppend(&name, " ", series.second_value);
        line(absl::StrReplaceAll(name, {{"_", " "}}), text(counts));
      }
    }
  }
  std::string take() { return std::move(text_); }

 private:
  void line(const std::string& name, const std::string& value) {
    absl::StrAppendFormat(&text_, "  %-34s %15s\n", name, value);
  }

  std::string text_;
};

void add_node(const NodeReport& report, Lines& lines) {
  lines.heading(report.is_any_port_up() ? "node  port up" : "node  port down");
  lines.metrics("dist_", traffic_metrics(), report);
  const std::vector<Drop> drops = drops_of(report);
  for (const Drop& drop : drops) {
    lines.count(absl::StrCat(layer_name(drop.layer), " dropped: ", drop.reason), drop.count);
  }
  lines.metrics("dist_", loop_metrics(), report);
}

void add_link(const NodeReport::LinkRow& row, Lines& lines) {
  const LinkStatistics& link = row.statistics;
  lines.heading(absl::StrFormat("link to node %d  %s   round trip %.1f us", row.peer.value,
                                link_state_name(row.state),
                                static_cast<double>(link.smoothed_rtt.count) / 1000));
  lines.metrics("dist_link_", link_metrics(), link);
}

}  // namespace

const char* link_state_name(LinkState state) {
  switch (state) {
    case LinkState::kConnecting:
      return "connecting";
    case LinkState::kUp:
      return "up";
    case LinkState::kClosed:
      return "closed";
  }
  return "?";
}

std::string_view cipher_name(LinkCipher cipher) {
  switch (cipher) {
    case LinkCipher::kUnknown:
      break;
    case LinkCipher::kPlain:
      return "plain";
    case LinkCipher::kAes256Gcm:
      return suite_name(AeadSuite::kAes256Gcm);
    case LinkCipher::kChaCha20Poly1305:
      return suite_name(AeadSuite::kChaCha20Poly1305);
    case LinkCipher::kAes256GcmRandomNonce:
      return suite_name(AeadSuite::kAes256GcmRandomNonce);
  }
  return "";
}

bool NodeReport::are_ports_up() const {
  return port_count != 0 && std::ranges::all_of(present_ports(), &PortRow::is_up);
}

bool NodeReport::is_any_port_up() const {
  return std::ranges::any_of(present_ports(), &PortRow::is_up);
}

Nanos NodeReport::ports_since() const {
  Nanos latest;
  for (const PortRow& port : present_ports()) latest = std::max(latest, port.since);
  return latest;
}

PortStatistics NodeReport::sum_of_ports() const {
  PortStatistics sum;
  for (const PortRow& port : present_ports()) sum.add(port.statistics);
  return sum;
}

LoopReport NodeReport::sum_of_loops() const {
  LoopReport sum;
  for (const LoopReport& loop : present_loops()) sum.add(loop);
  return sum;
}

LinkStatistics NodeReport::sum_of_links() const {
  LinkStatistics sum;
  for (const LinkRow& link : present_links()) sum.add(link.statistics);
  sum.add(links[present_links().size()].statistics);  // of removed links
  return sum;
}

std::string describe(const NodeReport& report) {
  Lines lines;
  add_node(report, lines);
  for (std::size_t i = 0; i < report.link_count; ++i) add_link(report.links[i], lines);
  if (report.consensus.is_here) {
    lines.heading("consensus");
    lines.metrics("dist_raft_", consensus_metrics(), report.consensus);
  }
  if (report.consensus.is_here && report.consensus.byzantine.is_on) {
    lines.heading("Byzantine mode");
    lines.metrics("dist_byzantine_", byzantine_metrics(), report.consensus.byzantine);
  }
  return lines.take();
}

}  // namespace ringroad
