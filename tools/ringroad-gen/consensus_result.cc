#include "tools/ringroad-gen/consensus_result.h"

#include "absl/strings/str_format.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"

namespace ringroad::gen {
namespace {

std::string load_text(const ConsensusLoad& load) {
  std::string text = absl::StrFormat("%s B values, %d clients x %d requests",
                                     with_commas(load.size), load.clients, load.depth);
  if (load.batch > 1) absl::StrAppend(&text, ", ", load.batch, " at a time");
  absl::StrAppend(&text,
                  load.rate_per_s == 0
                      ? ", closed loop"
                      : ", open loop at " + rate_text(static_cast<double>(load.rate_per_s)) + "/s");
  if (load.read_percent > 0) {
    absl::StrAppend(&text, ", ", load.read_percent, " % ", name_of(load.reads), " reads");
  }
  return text;
}

// Of writes and reads.
Histogram all_latency(const ConsensusSnapshot& snapshot) {
  Histogram all = snapshot.write_latency;
  all.add(snapshot.read_latency);
  return all;
}

// How attempts ended. People see those that were not answered.
Figures outcome_figures(const ConsensusCounters& counters) {
  Figures figures;
  for (std::size_t i = 0; i < counters.outcomes.size(); ++i) {
    const std::string name{name_of(host::RegistryOutcome(i))};
    const bool is_shown = i > 0 && counters.outcomes[i] > 0;
    figures.push_back(
        {"consensus/outcomes/" + name, counters.outcomes[i], is_shown ? "{} " + name : ""});
  }
  return figures;
}

Figures consensus_details(const Result& result, const ConsensusCounters& c,
                          const ConsensusFacts& facts, double seconds) {
  const ConsensusLoad& load = facts.load;
  return {{"size_bytes", load.size},
          {"lost", c.unanswered + c.refused + c.missing},
          {"duplicated", 0},
          {"reordered", 0},
          {"corrupted", c.wrong},
          {"goodput_bits_per_s", per_second(c.answered * load.size * 8, seconds)},
          {"latency_ns", percentiles(result.latency)},
          {"limit/msgs_per_s", nullptr},
          {"limit/source", nullptr},
          {"limit/used", nullptr},
          {"limit/generator_limited", false},
          {"environment/broadcast", false},
          {"environment/offered_msgs_per_s", load.rate_per_s},
          {"environment/verify", name_of(Verify::kStamp)},
          {"environment/counted_by", "receiver"},
          {"environment/latency_kind", name_of(LatencyKind::kRoundTrip)},
          {"consensus/nodes", facts.embedded},
          {"consensus/folder", facts.folder},
          {"consensus/clients", load.clients},
          {"consensus/depth", load.depth},
          {"consensus/batch", load.batch},
          {"consensus/read_percent", load.read_percent},
          {"consensus/reads", name_of(load.reads)},
          {"consensus/spread", load.spreads},
          {"consensus/compressible", load.is_compressible}};
}

}  // namespace

std::string consensus_heading(const ConsensusFacts& facts) {
  const std::string where =
      facts.embedded > 0
          ? cat("consensus of ", facts.embedded, " nodes in this process, logs in ", facts.folder)
          : cat("consensus through node ", facts.run.self.value);
  return heading_text(cat(where, "   ", load_text(facts.load)), facts.run,
                      consensus_progress(0, {}, {}));
}

Figures consensus_progress(std::uint64_t second, const ConsensusSnapshot& before,
                           const ConsensusSnapshot& now) {
  const double seconds = seconds_between(before.at, now.at);
  const ConsensusCounters &old = before.counters, &c = now.counters;
  return with_latency(
      {{"", second, "s"},
       {"", per_second(c.writes - old.writes, seconds), "writes/s", Unit::kPerSecond},
       {"", per_second(c.reads - old.reads, seconds), "reads/s", Unit::kPerSecond},
       {"", c.repeated - old.repeated, "repeated"},
       {"", known(now.leader.value), "leader"}},
      all_latency(now).since(all_latency(before)));
}

Result consensus_result(const ConsensusSnapshot& total, const ConsensusFacts& facts,
                        double cpu_share) {
  const ConsensusCounters& c = total.counters;
  const double seconds = seconds_between(
      total.measured_from, total.measured_until != Nanos{} ? total.measured_until : total.at);
  Result result{.facts = facts.run, .latency = all_latency(total)};
  result.lines = {
      {"total",
       {{"sent", c.asked, "{} asked"},
        {"received", c.answered, "{} answered"},
        {"consensus/repeated", c.repeated, "{} repeated"},
        {"", c.unanswered, "{} given up"},
        {"", c.refused, "{} refused"},
        {"consensus/reads_wrong", c.wrong, "{} reads wrong"}}},
      {"rate",
       {{"msgs_per_s", per_second(c.answered, seconds), "{} ops/s", Unit::kPerSecond},
        {"consensus/writes_per_s", per_second(c.writes, seconds), "{} writes", Unit::kPerSecond},
        {"consensus/reads_per_s", per_second(c.reads, seconds), "{} reads", Unit::kPerSecond},
        {"duration_s", seconds, "over {} s", Unit::kSeconds},
        {"cpu_share", cpu_share, facts.embedded > 0 ? "{} of a CPU for all nodes" : "{} of a CPU",
         Unit::kShare}}},
      {"write",
       {{"consensus/write_latency_ns", percentiles(total.write_latency), "{}",
         Unit::kPercentiles}}},
      {"read",
       {{"consensus/read_latency_ns", percentiles(total.read_latency), "{}", Unit::kPercentiles}}},
      {"kept",
       {{"consensus/keys_checked", c.checked, "{} keys read back at the end"},
        {"consensus/keys_missing", c.missing,
         c.missing == 0 ? "each as last acknowledged" : "{} NOT as acknowledged"}}},
      {"repeated because:", outcome_figures(c)}};
  if (c.late > 0) {
    result.remarks.push_back(
        cat("late: at ", with_commas(c.late),
            " looks all places were taken when a request was due; its latency counts from then; "
            "fix: more --clients or --depth, or a lower --rate"));
  }
  result.details = consensus_details(result, c, facts, seconds);
  return result;
}

}  // namespace ringroad::gen
