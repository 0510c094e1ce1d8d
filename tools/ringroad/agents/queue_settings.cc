#include "tools/ringroad/agents/queue_settings.h"

#include <charconv>
#include <utility>

#include "dataplane/system/text.h"
#include "tools/ringroad/agents/agent_run.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

constexpr double kRateMin = 1e-6, kRateMax = 1e6, kSettingSecondsMax = 365 * 86'400;
constexpr std::pair<std::string_view, double> kRateUnits[] = {{"/s", 1}, {"/m", 60}, {"/h", 3'600}};

double typed_rate(const std::string& typed) {
  double count = -1;
  const char* const end = typed.data() + typed.size();
  const std::string_view unit(std::from_chars(typed.data(), end, count).ptr, end);
  for (const auto& [name, seconds] : kRateUnits) {
    if (!unit.empty() && unit != name) continue;
    const double rate = count / seconds;
    if (rate == 0 || (rate >= kRateMin && rate <= kRateMax)) return rate;
    break;
  }
  throw WrongValue{cat("--rate: \"", printable(typed),
                       "\" is not a rate from 0.000001/s to 1000000/s; write 10/s, 600/m or "
                       "100/h, or 0 for no limit")};
}

}  // namespace

std::vector<Option> queue_setting_options() {
  return {
      {"--rate",
       "attempts that may start, over all workers: 10/s, 600/m, 100/h; 0: no limit (default: 0)",
       "RATE"},
      {"--backoff", "the delay after a job's first failure, which then doubles (default: 1)",
       "SECONDS"},
      {"--backoff-max", "the longest such delay (default: 64)", "SECONDS"},
      {"--keep-results", "how long queue result finds a result; 0: keep none (default: 1h)",
       "SECONDS"}};
}

QueueChanges typed_queue_changes(const Given& given) {
  const auto time = [&](const char* option, double least) -> std::optional<Duration> {
    if (!given.has(option)) return std::nullopt;
    return duration_of(given.seconds(option, least, kSettingSecondsMax, 0));
  };
  return {
      .rate = given.has("--rate") ? std::optional(typed_rate(given.text("--rate"))) : std::nullopt,
      .backoff = time("--backoff", 0.001),
      .backoff_max = time("--backoff-max", 0.001),
      .keep_results = time("--keep-results", 0)};
}

nlohmann::json queue_settings_json(const QueueSettings& settings) {
  return {
      {"paused", settings.is_paused},
      {"rate_per_second", settings.rate == 0 ? nlohmann::json() : nlohmann::json(settings.rate)},
      {"backoff_seconds", seconds_of(settings.backoff)},
      {"backoff_max_seconds", seconds_of(settings.backoff_max)},
      {"keep_results_seconds", seconds_of(settings.keep_results)}};
}

std::string queue_settings_text(const QueueSettings& settings) {
  return cat(
      settings.is_paused ? "paused; " : "",
      settings.rate == 0 ? "no rate limit" : "rate limit " + rate_limit_text(settings.rate),
      "; backoff ", span_text(settings.backoff),
      settings.backoff_max > settings.backoff ? " to " + span_text(settings.backoff_max) : "",
      "; results are ",
      settings.keep_results == Duration{} ? "not kept"
                                          : "kept for " + span_text(settings.keep_results));
}

std::string rate_limit_text(double per_second) {
  constexpr double kNearlyOne = 0.999'999;  // the cluster rounds the interval to nanoseconds
  for (const auto& [name, seconds] : kRateUnits) {
    if (per_second * seconds >= kNearlyOne) return cat(per_second * seconds, name);
  }
  return cat(per_second * 3'600, "/h");
}

std::string span_text(Duration time) {
  return time.count() % 1'000 == 0 ? age_text(seconds_of(time)) : cat(seconds_of(time), " s");
}

std::uint64_t dead_letter_count(const StreamInfo& letters) {
  return letters.last + 1 - letters.first - letters.deleted;
}

}  // namespace ringroad::cli
