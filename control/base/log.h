// The control process's log: one line an event, to stderr, as logfmt or JSON.
//
//   time=2026-03-01T12:00:00.123+0000 level=info msg="link is up" node=2
//   {"time":"2026-03-01T12:00:00.123+0000","level":"info","msg":"link is up","node":2}
//
// Under systemd each line begins with its priority, "<6>", which journald takes off. Level and
// format may change while it is used. One thread's.
#pragma once

#include <bit>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

#include "dataplane/config/config.h"
#include "nlohmann/json.hpp"
#include "spdlog/logger.h"

namespace ringroad::control {

// "key=value", the value a text or a number.
struct LogField {
  std::string_view key;
  nlohmann::json value;
};

// Whether this event of a counted kind is told: the first, and then ever fewer, so that callers
// cannot fill the log. Counts have them all.
inline bool is_worth_a_line(std::uint64_t count) { return std::has_single_bit(count); }

class Log {
 public:
  struct Options {
    LogLevel level = LogLevel::kInfo;
    LogFormat format = LogFormat::kLogfmt;
    bool journald_prefixes = false;
  };
  Log(spdlog::sink_ptr sink, const Options& options);

  // To stderr; with journald's prefixes when stderr leads there ($JOURNAL_STREAM).
  static std::unique_ptr<Log> to_stderr(const ControlConfig& config);

  void set_level(LogLevel level) { options_.level = level; }
  void set_format(LogFormat format) { options_.format = format; }

  // The latest lines, the oldest first, without those of level debug. Each is an object: time in
  // seconds since 1970, level, message, fields.
  static constexpr std::size_t kRecentMax = 50;
  const std::deque<nlohmann::json>& recent() const { return recent_; }

  using Fields = std::initializer_list<LogField>;
  void write(LogLevel level, std::string_view message, Fields fields = {});
  void debug(std::string_view message, Fields fields = {}) {
    write(LogLevel::kDebug, message, fields);
  }
  void info(std::string_view message, Fields fields = {}) {
    write(LogLevel::kInfo, message, fields);
  }
  void warning(std::string_view message, Fields fields = {}) {
    write(LogLevel::kWarning, message, fields);
  }
  void error(std::string_view message, Fields fields = {}) {
    write(LogLevel::kError, message, fields);
  }

 private:
  void remember(Nanos now, LogLevel level, std::string_view message, Fields fields);

  spdlog::logger logger_;
  Options options_;
  std::deque<nlohmann::json> recent_;
};

// Logs a fault that may come again and again, with its reason. The log outlives it, and `text`.
inline auto telling(Log& log, const char* text) {
  return [&log, text, count = std::uint64_t{0}](const std::string& reason) mutable {
    if (is_worth_a_line(++count)) log.warning(text, {{"reason", reason}, {"times", count}});
  };
}

}  // namespace ringroad::control
