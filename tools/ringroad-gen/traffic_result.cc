#include "tools/ringroad-gen/traffic_result.h"

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gen/measured_limits.h"

namespace ringroad::gen {
namespace {

std::string nodes_text(const RunFacts& facts) {
  const auto ids = absl::StrJoin(
      facts.to, ", ", [](std::string* out, NodeId node) { absl::StrAppend(out, node.value); });
  const char* noun = facts.to.size() == 1 ? "node " : "nodes ";
  return absl::StrCat(facts.broadcast ? "broadcast to " : "", noun, ids);
}

std::string sizes_text(const SizeMix& sizes) {
  if (sizes.parts().size() == 1) return absl::StrCat(with_commas(sizes.smallest()), " B");
  return absl::StrCat(absl::StrJoin(sizes.parts(), ",",
                                    [](std::string* out, const SizeMix::Part& part) {
                                      absl::StrAppend(out, part.bytes, ":", part.weight);
                                    }),
                      absl::StrFormat(" B (mean %.0f)", sizes.mean()));
}

std::string verification_text(const Summary& total, const RunFacts& facts) {
  if (!total.by_receiver) return "by outcomes; no generator receives there to verify payloads";
  if (facts.mode == Mode::kPingpong) return "stamps verified";
  constexpr const char* kVerified[] = {"payloads not looked at", "stamps verified",
                                       "every byte verified where the receiver does too"};
  return kVerified[static_cast<std::size_t>(facts.verify)];
}

Figures latency_figures(const Summary& total) {
  constexpr const char* kMeasured[] = {"", "(one way, same clock, from intended send time)  {}",
                                       "(from intended send time until its outcome was back)  {}",
                                       "(round trip)  {}"};
  Figures figures = {{"latency_ns", percentiles(total.latency),
                      kMeasured[static_cast<std::size_t>(total.latency_kind)], Unit::kPercentiles}};
  if (total.latency.count() == 0) {
    figures.push_back({"", "nothing came back that could be timed", "not known: {}"});
  }
  return figures;
}

Figures limit_figures(const Summary& total, const RunFacts& facts) {
  const double limit = std::max(facts.limit_msgs_per_s, 0.0);
  Figures figures = {
      {"limit/msgs_per_s", known(limit), "this medium carries {} msg/s of this size on one core",
       Unit::kPerSecond},
      {"limit/source", known(facts.limit_source), "measured with: {}"},
      {"limit/used", limit > 0 ? ResultJson(total.messages_per_s() / limit) : ResultJson(),
       "used {}", Unit::kShare},
      {"limit/generator_limited", total.generator_limit != GeneratorLimit::kNone}};
  if (facts.mode != Mode::kRun || limit > 0) return figures;
  if (facts.limit_unknown.empty() && is_installed()) {
    figures.push_back({"", "--limit-msgs", "unknown for this medium and size; give it as {}"});
  } else if (facts.limit_unknown.empty()) {
    figures.push_back({"", Limits::row_name(facts.sizes.largest()),
                       "unknown for this medium and size; measure with perf/run --json --only {} "
                       "> FILE, then give it as --limits FILE or --limit-msgs"});
  } else {
    figures.push_back({"", facts.limit_unknown, "unknown: {}"});
  }
  return figures;
}

std::string generator_remark(const Summary& total, const RunFacts& facts) {
  switch (total.generator_limit) {
    case GeneratorLimit::kNone:
      return {};
    case GeneratorLimit::kLate:
      return absl::StrFormat(
          "generator-limited: %s of %s messages (%.1f %%) left over %s late, up to %s, though the "
          "node had refused none",
          with_commas(total.late), with_commas(total.payloads),
          100 * static_cast<double>(total.late) / static_cast<double>(total.payloads),
          time_text(static_cast<std::uint64_t>(TrafficSource::kLateAfter.count)),
          time_text(total.late_ns_max));
    case GeneratorLimit::kTooSlow:
      return absl::StrFormat(
          "generator-limited: %s msg/s of the %s offered left (%.1f %% less), though the node "
          "refused next to nothing",
          rate_text(total.payloads_per_s), rate_text(static_cast<double>(facts.rate_per_s)),
          100 * (1 - total.payloads_per_s / static_cast<double>(facts.rate_per_s)));
    case GeneratorLimit::kIdle:
      return "generator-limited: the node took everything at once; it could do more";
  }
  return {};
}

// Warnings that a reader of the figures must know.
std::vector<std::string> traffic_remarks(const Summary& total, const RunFacts& facts) {
  std::vector<std::string> remarks;
  if (total.generator_limit != GeneratorLimit::kNone) {
    remarks.push_back(generator_remark(total, facts));
  }
  if (total.by_receiver && total.reports_missing && facts.mode == Mode::kRun) {
    remarks.emplace_back("incomplete: not every receiver gave its final count");
  }
  if (total.unresolved > 0 && facts.mode == Mode::kRun) {
    remarks.push_back(
        cat("incomplete: ", with_commas(total.unresolved), " messages have no outcome"));
  }
  if (total.not_sent + total.unknown > 0) {
    remarks.push_back(cat("link down: ", with_commas(total.not_sent), " messages never left, ",
                          with_commas(total.unknown),
                          " may have arrived; see how long the links are up: ringroad link show"));
  }
  if (total.no_receiver > 0) {
    remarks.push_back(
        cat("no receiver: ", with_commas(total.no_receiver),
            " messages found nothing bound to their type; start there: ringroad gen sink"));
  }
  return remarks;
}

}  // namespace

std::string traffic_heading(const RunFacts& facts) {
  std::string what = cat("node ", facts.self.value);
  if (facts.mode == Mode::kSink) {
    what += " receives, reports to senders and answers pings";
  } else {
    what += cat(facts.mode == Mode::kPingpong ? " <-> " : " -> ", nodes_text(facts), "   ",
                sizes_text(facts.sizes));
  }
  if (facts.mode == Mode::kRun) {
    what += facts.rate_per_s == 0
                ? "   as fast as possible"
                : cat("   ", rate_text(static_cast<double>(facts.rate_per_s)), " msg/s offered");
  }
  return heading_text(what, facts, traffic_progress(0, {}));
}

Figures traffic_progress(std::uint64_t second, const Summary& interval) {
  return with_latency(
      {{"", second, "s"},
       {"", per_second(interval.sent, interval.duration_s), "sent/s", Unit::kPerSecond},
       {"", interval.messages_per_s(), "recv/s", Unit::kPerSecond},
       {"", interval.goodput_bits_per_s(), "Gb/s", Unit::kBitsPerSecond},
       {"", interval.lost, "lost"}},
      interval.latency);
}

Result traffic_result(const Summary& total, const RunFacts& facts) {
  Result result{.facts = facts, .remarks = traffic_remarks(total, facts), .latency = total.latency};
  result.lines = {
      {"total",
       {{"sent", total.sent, "{} sent"},
        {"received", total.received, "{} received"},
        {"lost", total.lost, "{} lost"},
        {"duplicated", total.duplicated, "{} duplicated"},
        {"reordered", total.reordered, "{} reordered"},
        {"corrupted", total.corrupted, cat("{} corrupt (", verification_text(total, facts), ")")}}},
      {"rate",
       {{"msgs_per_s", total.messages_per_s(), "{} msg/s", Unit::kPerSecond},
        {"goodput_bits_per_s", total.goodput_bits_per_s(), "{} Gb/s of payload",
         Unit::kBitsPerSecond},
        {"duration_s", total.duration_s, "over {} s", Unit::kSeconds},
        {"cpu_share", total.cpu_share, "{} of a CPU", Unit::kShare}}},
      {"latency", latency_figures(total)},
      {"limit", limit_figures(total, facts)}};
  const bool is_mix = facts.sizes.parts().size() > 1;
  result.details = {
      {"size_bytes", is_mix ? ResultJson(facts.sizes.mean()) : ResultJson(facts.sizes.smallest())},
      {"environment/broadcast", facts.broadcast},
      {"environment/offered_msgs_per_s", facts.rate_per_s},
      {"environment/verify", name_of(facts.verify)},
      {"environment/counted_by", total.by_receiver ? "receiver" : "outcomes"},
      {"environment/latency_kind", name_of(total.latency_kind)}};
  return result;
}

}  // namespace ringroad::gen
