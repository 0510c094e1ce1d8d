#include "tools/ringroad/agents/streams.h"

#include "dataplane/base/agent_names.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/queue_settings.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::size_t kLinesBytes = 64 * 1024;
constexpr double kYearSeconds = 365 * 86'400;
constexpr Duration kQuietTurn{1'000};  // without an event, before a look whether any is left

const char* word_of(dist_agent_full_t when_full) {
  if (when_full == DIST_AGENT_KEEP_UNREAD) return "keep_unread";
  if (when_full == DIST_AGENT_WAIT) return "wait";
  return when_full == DIST_AGENT_REFUSE ? "refuse" : "drop";
}

// Throws a WrongValue.
Keep typed_limits(const Given& given) {
  Keep keep;
  keep.bytes_max = given.text("--size") == "any"
                       ? DIST_AGENT_NO_SIZE
                       : given.whole("--size", 1, 1'000'000'000'000'000, 0);
  keep.age_max = duration_of(given.seconds("--age", 0, 3 * kYearSeconds, 0));
  if (given.has("--age") && keep.age_max.count() == 0) keep.age_max = ringroad::kForever;
  keep.attempts_max = static_cast<std::uint32_t>(given.whole("--attempts", 1, 1'000, 0));
  keep.patience = duration_of(given.seconds("--patience", 0.001, 7 * 86'400, 0));
  for (const auto when_full :
       {DIST_AGENT_DROP_OLDEST, DIST_AGENT_WAIT, DIST_AGENT_REFUSE, DIST_AGENT_KEEP_UNREAD}) {
    if (given.text("--when-full") == word_of(when_full)) keep.when_full = when_full;
  }
  if (given.has("--copies")) {
    const bool is_all = given.text("--copies") == "all";
    keep.copies = is_all ? DIST_AGENT_ALL_COPIES
                         : static_cast<std::uint32_t>(given.whole("--copies", 1, 5, 0));
  }
  return keep;
}

json limits_json(const Keep& keep, bool is_topic) {
  json limits = {{"bytes_max", keep.bytes_max}, {"when_full", word_of(keep.when_full)}};
  limits["copies"] = keep.copies == 0 ? json() : json(keep.copies);
  if (is_topic) {
    limits["age_max_seconds"] = keep.age_max.count() == 0 ? json() : json(seconds_of(keep.age_max));
  } else {
    limits["attempts_max"] = keep.attempts_max;
    limits["patience_seconds"] = seconds_of(keep.patience);
  }
  return limits;
}

std::string limits_text(const Keep& keep, bool is_topic) {
  const std::string text =
      cat(keep.bytes_max == DIST_AGENT_NO_SIZE
              ? "keeps any size"
              : cat("keeps up to ", bytes_text(static_cast<double>(keep.bytes_max))),
          keep.age_max.count() == 0 ? "" : cat(" for ", span_text(keep.age_max)),
          keep.copies == 0 ? "" : cat(" on ", plural(keep.copies, "member")),
          "; when full: ", word_of(keep.when_full));
  if (is_topic) return text;
  return cat(text, "; ", plural(keep.attempts_max, "attempt"), " of ", span_text(keep.patience));
}

// A follower cannot tell deleted dead letters from dropped or lost ones.
std::string gap_text(dist_agent_stream_t kind, std::uint64_t count, bool is_lost) {
  if (kind == DIST_AGENT_DEAD_LETTERS)
    return cat("skipped ", plural(count, "dead letter"), ", deleted or no longer kept");
  return is_lost ? cat(plural(count, "event"), " lost; next: ringroad cluster losses")
                 : cat("missed ", plural(count, "event"));
}

// The stream's last position stays when its last dead letter is deleted.
bool has_dead_letter(const Agent& agent, const std::string& queue, std::uint64_t first,
                     std::uint64_t last, Duration timeout) {
  const auto letters = Queue(agent, queue, timeout)
                           .jobs({.after = first - 1, .limit = 1, .kind = DIST_AGENT_DEAD_LETTERS});
  return !letters.empty() && letters.front().position <= last;
}

}  // namespace

std::vector<Option> joined(std::initializer_list<std::vector<Option>> lists) {
  std::vector<Option> all;
  for (const auto& list : lists) all.insert(all.end(), list.begin(), list.end());
  return all;
}

std::optional<StreamInfo> find_stream(Session& session, const Agent& agent,
                                      dist_agent_stream_t kind, const std::string& name) {
  for (StreamInfo& stream : agent.streams(kind, timeout_of(session))) {
    if (stream.name == name) return std::move(stream);
  }
  return std::nullopt;
}

json stream_json(const StreamInfo& stream, dist_agent_stream_t kind) {
  const bool has_entries = stream.first <= stream.last;
  json row = {{"name", stream.name},
              {"bytes", stream.bytes},
              {"oldest_age_seconds", has_entries ? json(seconds_of(stream.oldest_age)) : json()}};
  row.update(limits_json(stream.keep, kind == DIST_AGENT_TOPIC));
  if (kind == DIST_AGENT_QUEUE) row.update(queue_settings_json(stream.queue));
  return row;
}

absl::StatusOr<ExitCode> show_as_agent(
    Session& session, const std::function<json(const Agent&)>& fetch,
    const std::function<std::string(const json&, const Look&)>& draw) {
  const bool is_watching = session.settings.watch_seconds.has_value();
  return run_agent(session, {.is_tool = !is_watching, .is_endless = is_watching, .is_lazy = true},
                   [&](const Agent& agent) {
                     const auto ask = [&](Session&) -> absl::StatusOr<json> {
                       try {
                         return fetch(agent);
                       } catch (const Error& error) {
                         return status_of(error);
                       }
                     };
                     return show(session, {.fetch = ask, .draw = draw});
                   });
}

Option copies_option() {
  return {"--copies",
          "how many members store it on disk: 1, 3, 5 or all (default: all)",
          "N",
          Source::kNothing,
          {"1", "3", "5", "all"}};
}

absl::StatusOr<ExitCode> declare_stream(Session& session, const Given& given,
                                        dist_agent_stream_t kind, const std::string& name) {
  const Keep keep = typed_limits(given);
  const QueueChanges changes = typed_queue_changes(given);
  if (!changes.empty() && kind != DIST_AGENT_QUEUE)
    throw WrongValue{"an inbox has no rate limit, backoff or results; leave those options out"};
  return run_agent(session, {}, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    // First, so that nothing changes in a cluster that does not support it.
    if (!changes.empty()) Queue(agent, name, timeout_of(session)).configure(changes);
    agent.declare(kind, name, keep, timeout_of(session));
    const bool is_topic = kind == DIST_AGENT_TOPIC;
    if (is_topic && name == kOrderedLogTopic) {
      return session.print(
          {{"schema_version", 1}, {"name", name}, {"bytes_max", keep.bytes_max}},
          cat(name, " ",
              limits_text({.bytes_max = keep.bytes_max, .when_full = DIST_AGENT_DROP_OLDEST}, true),
              "\n"));
    }
    const auto after = find_stream(session, agent, kind, name);
    if (!after) return absl::AbortedError(cat(printable(name), ": removed meanwhile"));
    json answer = {{"schema_version", 1}, {"name", name}};
    answer.update(limits_json(after->keep, is_topic));
    if (kind == DIST_AGENT_QUEUE) answer.update(queue_settings_json(after->queue));
    return session.print(
        answer, cat(printable(name), " ", limits_text(after->keep, is_topic), "\n",
                    changes.empty() ? "" : cat("  ", queue_settings_text(after->queue), "\n")));
  });
}

std::vector<Option> key_options(const std::string& entry) {
  return {{"--idempotency-key",
           cat("identifies one ", entry, "; a retry with the same key stores nothing"), "KEY"},
          {"--key-window", "how long that key is remembered (default: 10m)", "SECONDS"}};
}

WriteOptions write_options_of(const Session& session, const Given& given) {
  constexpr double kYear = 365 * 86'400;
  const bool has_key = given.has("--idempotency-key");
  if (!has_key && given.has("--key-window"))
    throw WrongValue{"--key-window needs --idempotency-key"};
  return {.key = has_key ? std::optional(given.text("--idempotency-key")) : std::nullopt,
          .key_window = duration_of(given.seconds("--key-window", 0.001, kYear, 0)),
          .delay = duration_of(given.seconds("--delay", 0, kYear, 0)),
          .timeout = timeout_of(session)};
}

absl::StatusOr<std::string> only_entry(const Agent& agent, EntryReader& reader,
                                       std::string_view option, std::string_view entry) {
  std::vector<std::string> entries;
  while (!reader.is_at_end() && entries.size() < 2) {
    auto more = reader.next(agent.data_bytes_max());
    if (!more.ok()) return more.status();
    for (std::string& one : *more) entries.push_back(std::move(one));
  }
  if (entries.size() == 1) return std::move(entries[0]);
  return absl::InvalidArgumentError(
      cat(option, " is for one ", entry, "; give one word, line or file"));
}

absl::Status write_batch(const Agent& agent, EntryReader& reader, Written& total,
                         const std::function<Written(const std::vector<std::string>&)>& write) {
  const auto entries = reader.next(agent.data_bytes_max());
  if (!entries.ok()) return entries.status();
  Written written{};
  absl::Status status;
  try {
    written = write(*entries);
  } catch (const Error& error) {
    written = error.written();
    status = status_of(error);
  }
  if (total.count == 0) total.first = written.first;
  total.count += written.count;
  return status;
}

absl::Status with_count(const absl::Status& status, std::uint64_t count, std::string_view noun,
                        std::string_view verb) {
  // A write that has no answer may have been done.
  const bool is_open =
      absl::IsDeadlineExceeded(status) || absl::IsCancelled(status) || absl::IsUnavailable(status);
  if (count == 0 && !is_open) return status;
  return with_text(status, cat(message_of(status), "\n  ", verb,
                               " before that: ", is_open ? "at least " : "", plural(count, noun)));
}

ExitCode print_events(Session& session, const Agent& agent, const std::string& pattern,
                      const FollowOptions& options, const EntryPrinter& printer, Until& until,
                      const std::optional<StreamInfo>& kept) {
  const auto has_more = [&](const std::optional<StreamInfo>& now) {
    return now && std::max(now->first, options.since.at) <= std::min(now->last, kept->last);
  };
  if (kept && !has_more(kept)) {
    // Only a follower learns that the position is of another history.
    if (options.since.history != 0)
      (void)agent.topic(pattern).follow({.since = options.since, .timeout = options.timeout});
    return ExitCode::kOk;
  }
  // It outlives the source. So an event that was not handed over does not count as read.
  std::optional<Message> event;
  const ringroad::Source source = agent.topic(pattern).follow(options);
  if (!kept) session.tell(cat("follows ", printable(pattern), "; ctrl-C ends it"));
  std::string lines;  // of events that have come at once; they share a write
  const auto flush = [&] { session.out.write(std::exchange(lines, {})); };
  std::uint64_t skipped = 0;  // behind the latest event, and told
  std::uint64_t next = kept ? std::max(kept->first, options.since.at) : 0;
  for (bool is_last = false; !is_last && !until.is_over(session);) {
    event = until.next(session, source, lines.empty() ? kQuietTurn : Duration::zero());
    if (!event) {
      if (const std::uint64_t now = source.skipped(); lines.empty() && now > skipped) {
        session.tell(cat(printable(pattern), ": ",
                         gap_text(options.kind, now - std::exchange(skipped, now), true)));
        if (kept && next + skipped > kept->last) break;
      }
      // The rest may have been dropped meanwhile.
      const bool is_quiet = kept && lines.empty() && !until.is_over(session);
      is_last =
          is_quiet && !(options.kind == DIST_AGENT_DEAD_LETTERS
                            ? has_dead_letter(agent, pattern, next, kept->last, options.timeout)
                            : has_more(find_stream(session, agent, options.kind, pattern)));
      flush();
      continue;
    }
    const bool opens_copy = kept && until.count == 0 &&
                            options.since.from == DIST_AGENT_FROM_BEGINNING &&
                            event->position() <= kept->first;
    skipped = 0;
    next = event->position() + 1;
    if (event->missed() != 0 && !opens_copy) {
      flush();
      session.tell(
          cat(printable(event->name()), ": ", gap_text(options.kind, event->missed(), false)));
    }
    if (options.follower.empty()) {
      lines += printer.line_of(*event);
      if (lines.size() >= kLinesBytes) flush();
    } else if (!printer.hand_over(*event, until.deadline)) {
      break;
    }
    ++until.count;
    is_last = kept && event->position() >= kept->last;
    event.reset();
  }
  flush();
  return until.exit_code();
}

}  // namespace ringroad::cli
