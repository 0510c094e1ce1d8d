#include "tools/ringroad-gen/qualify_result.h"

#include <map>

#include "absl/strings/str_format.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "drivers/card_signals.h"

namespace ringroad::gen {
namespace {

double bits_of(std::uint64_t per_s, std::uint32_t bytes) {
  return static_cast<double>(per_s) * bytes * 8;
}

Figure used_figure(std::uint64_t per_s, double limit) {
  return {"", known(limit > 0 ? static_cast<double>(per_s) / limit : 0), "used", Unit::kShare};
}

// "3.1us 9.4us", or null.
ResultJson load_cell(const SizeFinding& size, std::uint32_t percent) {
  const auto load = std::ranges::find(size.loads, percent, &LoadFinding::percent);
  if (load == size.loads.end() || load->latency.count() == 0) return nullptr;
  return cat(time_text(load->latency.quantile(0.5)), " ", time_text(load->latency.quantile(0.99)));
}

Figures size_row(const SizeFinding& size, double limit) {
  ResultJson loads = ResultJson::array();
  for (const LoadFinding& load : size.loads) {
    loads.push_back({{"percent", load.percent},
                     {"msgs_per_s", load.rate_per_s},
                     {"latency_kind", name_of(load.latency_kind)},
                     {"latency_ns", percentiles(load.latency)}});
  }
  const bool may_be_longer = size.burst_messages > 0 && !size.burst_is_bounded;
  return {
      {"size_bytes", size.bytes, "B"},
      {"msgs_per_s", size.msgs_per_s, "msg/s", Unit::kPerSecond},
      {"goodput_bits_per_s", bits_of(size.msgs_per_s, size.bytes), "Gb/s", Unit::kBitsPerSecond},
      {"limit_msgs_per_s", known(limit), "limit", Unit::kPerSecond},
      used_figure(size.msgs_per_s, limit),
      {"", load_cell(size, 10), "at 10 % load"},
      {"", load_cell(size, 50), "at 50 % load"},
      {"", load_cell(size, 90), "at 90 % load"},
      {"", cat(with_commas(size.burst_messages), may_be_longer ? " or more" : ""), "burst"},
      {"loads", loads},
      {"burst_messages", size.burst_messages},
      {"burst_is_bounded", size.burst_is_bounded}};
}

Figures frame_row(const SizeFinding& frame, double limit) {
  return {{"frame_bytes", frame.frame_bytes, "frame B"},
          {"size_bytes", frame.bytes},
          {"frames_per_s", frame.msgs_per_s, "frames/s", Unit::kPerSecond},
          {"", bits_of(frame.msgs_per_s, frame.frame_bytes), "Gb/s", Unit::kBitsPerSecond},
          {"limit_frames_per_s", known(limit), "limit", Unit::kPerSecond},
          used_figure(frame.msgs_per_s, limit)};
}

Figures soak_figures(const std::optional<SoakFinding>& soak) {
  if (!soak) return {{"soak", nullptr}};
  const Summary& s = soak->result.summary;
  return {{"soak/carried", soak->end == TrialEnd::kCarried},
          {"", name_of(soak->end), "{}"},
          {"soak/duration_s", s.duration_s, "{} s", Unit::kSeconds},
          {"soak/msgs_per_s", soak->trial.rate_per_s, "{} msg/s", Unit::kPerSecond},
          {"soak/size_bytes", soak->trial.bytes, "{} B each"},
          {"soak/sent", s.sent, "{} messages"},
          {"soak/received", s.received},
          {"soak/frames_lost", soak->result.frames_lost, "{} frames sent again"},
          {"soak/latency_ns", percentiles(s.latency), "{}", Unit::kPercentiles}};
}

// Lines for people, and the card as JSON. A driver's text is only ever a value, never a format.
ResultJson add_card(const CardReading& card, std::vector<Result::Line>& lines) {
  lines.push_back({"card",
                   {{"", card.device, "{}"},
                    {"", card.driver, "{}"},
                    {"", known(card.firmware), "firmware {}"}}});
  ResultJson counters = ResultJson::object(), diagnoses = ResultJson::array();
  std::map<const CardSignal*, std::vector<std::string>> signals;
  for (const CardCounter& counter : card.counters) {
    counters[counter.name] = counter.value;
    lines.push_back({"", {{"", cat(counter.name, " +", with_commas(counter.value)), "{}"}}});
    if (const CardSignal* signal = signal_of(counter.name)) signals[signal].push_back(counter.name);
  }
  for (const auto& [signal, names] : signals) {
    diagnoses.push_back(cat(signal->cause, " (", join(names, ", "), "); fix: ", signal->fix));
    lines.push_back({"warning", {{"", diagnoses.back(), "{}"}}});
  }
  return {{"port", card.port},     {"device", card.device},
          {"driver", card.driver}, {"firmware", known(card.firmware)},
          {"counters", counters},  {"warnings", diagnoses}};
}

void add_cards(const QualifyFacts& facts, Result& result) {
  std::vector<Result::Line> lines;
  ResultJson cards;
  if (facts.cards.ok()) {
    cards = ResultJson::array();
    for (const CardReading& card : *facts.cards) cards.push_back(add_card(card, lines));
  } else {
    lines.push_back({"card", {{"", message_of(facts.cards.status()), "counters not known: {}"}}});
  }
  result.lines.insert(result.lines.end() - 1, lines.begin(), lines.end());  // before the verdict
  result.details.push_back({"cards", cards});
}

}  // namespace

double QualifyFacts::limit_of(std::uint32_t bytes) const {
  const double wire = wire_msgs_per_s(link, bytes);
  return wire > 0 || !link.is_shared_memory ? wire : measured.memif_msgs_per_s(bytes);
}

std::string QualifyFacts::limit_text() const {
  if (link.bits_per_s > 0) {
    return absl::StrFormat("what a link of %g Gb/s carries at MTU %s",
                           static_cast<double>(link.bits_per_s) * 1e-9, with_commas(link.mtu));
  }
  if (link.is_shared_memory && measured.have_file()) {
    return absl::StrCat("what perf/run measured of shared memory, in ", measured.path());
  }
  if (link.is_shared_memory) {
    return "unknown: shared memory has no link speed; --limits FILE takes what the source tree's "
           "perf/run measured";
  }
  return "unknown: the link's speed was not found; name it, like --link-speed 25G";
}

std::string qualify_heading(const QualifyFacts& facts) {
  return heading_text(cat("node ", facts.run.self.value, " -> node ", facts.peer().value),
                      facts.run, trial_progress({}, {}, {}));
}

Figures trial_progress(Nanos elapsed, const Trial& trial, const TrialResult& result) {
  const ResultJson latency = percentiles(result.summary.latency);
  return {{"", elapsed.count / seconds(1).count, "s"},
          {"", trial.bytes, "B"},
          {"", name_of(trial.kind), "trial"},
          {"", known(trial.frame_bytes), "frame B"},
          {"", known(trial.messages), "messages"},
          {"", known(trial.rate_per_s), "offer/s", Unit::kPerSecond},
          {"", known(result.summary.messages_per_s()), "recv/s", Unit::kPerSecond},
          {"", latency.at("p50"), "p50", Unit::kNanos},
          {"", latency.at("p99"), "p99", Unit::kNanos},
          {"", name_of(judge(trial, result)), "verdict"}};
}

Result qualify_result(const Qualification& found, const QualifyFacts& facts,
                      const std::vector<std::string>& faults, double duration_s) {
  Result::List sizes{"sizes", "without loss; latency as p50 and p99"};
  for (const SizeFinding& size : found.sizes()) {
    sizes.rows.push_back(size_row(size, facts.limit_of(size.bytes)));
  }
  Result::List frames{"frames", "without loss, one message in each frame"};
  for (const SizeFinding& frame : found.frames()) {
    frames.rows.push_back(frame_row(frame, wire_frames_per_s(facts.link, frame.frame_bytes)));
  }
  Result result{.facts = facts.run, .lists = {sizes, frames}};
  const char* const untried =
      "not tried by size: that takes --inline, and comes after all messages";
  result.lines = {
      {"frames", {{"", untried, frames.rows.empty() ? "{}" : ""}}},
      {"limit", {{"environment/limit", facts.limit_text(), "{}"}}},
      {"link",
       {{"link/downs", found.link_downs(), "went down " + plural(found.link_downs(), "time")}}},
      {"soak", soak_figures(found.soak())},
      {faults.empty() ? "pass" : "fail",
       {{"trials", found.trials(), plural(found.trials(), "trial")},
        {"duration_s", duration_s, "{} s", Unit::kSeconds}}}};
  for (const std::string& fault : faults) result.remarks.push_back("  " + fault);
  result.details = {{"passed", faults.empty()},
                    {"faults", faults},
                    {"node", facts.run.self.value},
                    {"peer", facts.peer().value},
                    {"medium", facts.run.medium},
                    {"link/bits_per_s", known(static_cast<double>(facts.link.bits_per_s))},
                    {"link/mtu", facts.link.mtu}};
  add_cards(facts, result);
  return result;
}

}  // namespace ringroad::gen
