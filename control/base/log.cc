#include "control/base/log.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/time/time.h"
#include "control/base/disk_thread.h"
#include "dataplane/config/names.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"
#include "spdlog/details/null_mutex.h"
#include "spdlog/sinks/base_sink.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

// By LogLevel. sd-daemon(3): a line that begins with <n> has syslog's priority n.
constexpr const char* kJournalPriorities[] = {"<7>", "<7>", "<6>", "<4>", "<3>"};

// On one line and valid UTF-8, for any value: JSON's escapes serve both formats.
std::string dumped(const auto& value) {
  return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

bool is_bare(std::string_view text) {
  if (text.empty()) return false;
  for (const char c : text) {
    if (c <= ' ' || c == '"' || c == '=' || c == '\\' || c >= 0x7f) return false;
  }
  return true;
}

std::string logfmt_value(const Json& value) {
  if (value.is_string() && is_bare(value.get_ref<const std::string&>())) {
    return value.get<std::string>();
  }
  return dumped(value);
}

// Standard error may be a file on a disk that hangs. Lines beyond the thread's queue are dropped.
class StderrSink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    std::string text(message.payload.data(), message.payload.size());
    (void)thread_.run([line = std::move(text) + "\n"] {
      (void)std::fwrite(line.data(), 1, line.size(), stderr);
    });
  }
  void flush_() override {}

 private:
  DiskThread thread_;
};

}  // namespace

Log::Log(spdlog::sink_ptr sink, const Options& options)
    : logger_("control", std::move(sink)), options_(options) {
  logger_.set_pattern("%v");
  logger_.flush_on(spdlog::level::info);
}

std::unique_ptr<Log> Log::to_stderr(const ControlConfig& config) {
  return std::make_unique<Log>(
      std::make_shared<StderrSink>(),
      Options{.level = config.log_level,
              .format = config.log_format,
              .journald_prefixes = std::getenv("JOURNAL_STREAM") != nullptr});
}

void Log::write(LogLevel level, std::string_view message, Fields fields) {
  if (level < options_.level) return;
  const Nanos now = wall_clock_now();
  if (level >= LogLevel::kInfo) remember(now, level, message, fields);
  const std::string time = absl::FormatTime("%Y-%m-%dT%H:%M:%E3S%Ez",
                                            absl::FromUnixNanos(now.count), absl::LocalTimeZone());
  std::string line = options_.journald_prefixes ? kJournalPriorities[static_cast<int>(level)] : "";
  if (options_.format == LogFormat::kJson) {
    nlohmann::ordered_json all = {{"time", time}, {"level", level}, {"msg", std::string(message)}};
    for (const LogField& field : fields) all[std::string(field.key)] = field.value;
    line += dumped(all);
  } else {
    line +=
        cat("time=", time, " level=", word_of(level), " msg=", dumped(Json(std::string(message))));
    for (const LogField& field : fields) {
      line += cat(" ", field.key, "=", logfmt_value(field.value));
    }
  }
  logger_.log(spdlog::level::info, spdlog::string_view_t(line.data(), line.size()));
}

void Log::remember(Nanos now, LogLevel level, std::string_view message, Fields fields) {
  Json line = {{"time", static_cast<double>(now.count) / 1e9},
               {"level", level},
               {"message", std::string(message)},
               {"fields", Json::object()}};
  for (const LogField& field : fields) line["fields"][std::string(field.key)] = field.value;
  if (recent_.size() == kRecentMax) recent_.pop_front();
  recent_.push_back(std::move(line));
}

}  // namespace ringroad::control
