// topic list, publish, follow, declare, remove: events for all who follow them.
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/streams.h"
#include "tools/ringroad/commands/agents.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

json fetch_topics(const Session& session, const Agent& agent) {
  json topics = json::array();
  for (const StreamInfo& topic : agent.streams(DIST_AGENT_TOPIC, timeout_of(session))) {
    const bool has_events = topic.first <= topic.last, has_followers = topic.followers != 0;
    topics.push_back(stream_json(topic, DIST_AGENT_TOPIC));
    topics.back().update({{"events", has_events ? topic.last - topic.first + 1 : 0},
                          {"first", has_events ? json(topic.first) : json()},
                          {"last", has_events ? json(topic.last) : json()},
                          {"followers", topic.followers},
                          {"slowest", has_followers ? json(topic.slowest) : json()},
                          {"behind", has_followers ? json(topic.waiting) : json()}});
  }
  return {{"schema_version", 1}, {"topics", topics}};
}

std::string limit_text(std::optional<double> bytes) {
  return bytes >= static_cast<double>(DIST_AGENT_NO_SIZE) ? "none" : bytes_text(bytes);
}

std::string draw_topics(const json& answer, const Look& look) {
  const Table table = table_of(list_of(answer, "topics"),
                               {{{"TOPIC", false, 12}, field("name")},
                                {{"EVENTS", true}, field("events", figure_text)},
                                {{"FIRST", true, 0, true}, field("first", figure_text)},
                                {{"LAST", true, 0, true}, field("last", figure_text)},
                                {{"SIZE", true}, field("bytes", bytes_text)},
                                {{"LIMIT", true}, field("bytes_max", limit_text)},
                                {{"OLDEST", true}, field("oldest_age_seconds", age_text)},
                                {{"AGE-MAX", true, 0, true}, field("age_max_seconds", age_text)},
                                {{"FULL", false, 0, true}, field("when_full")},
                                {{"COPIES", true, 0, true}, field("copies", figure_text)},
                                {{"FOLLOWERS", true, 0, true}, field("followers", figure_text)},
                                {{"SLOWEST", false, 7}, field("slowest")},
                                {{"BEHIND", true}, field("behind", figure_text)}});
  return table.is_empty() ? "no topic keeps events; next: ringroad topic declare --help\n"
                          : table.text(look);
}

absl::StatusOr<ExitCode> list_topics(Session& session, const Given&) {
  return show_as_agent(
      session, [&](const Agent& agent) { return fetch_topics(session, agent); }, draw_topics);
}

// Reads all input first, so that nothing is published if it has several events.
absl::Status publish_one_if_last(const Session& session, const Agent& agent,
                                 const std::string& topic, std::uint64_t last, EntryReader& reader,
                                 Written& total) {
  const auto event = only_entry(agent, reader, "--if-last", "event");
  if (!event.ok()) return event.status();
  try {
    total = {1, agent.topic(topic).publish_if_last(last, *event, timeout_of(session))};
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_NOT_LAST) throw;
    return with_text(status_of(error),
                     cat(error.what(), "; fix: read up to there, then --if-last ", error.last()));
  }
  return absl::OkStatus();
}

absl::StatusOr<ExitCode> publish_events(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "TOPIC");
  const std::uint64_t last = given.whole("--if-last", 0, 1'000'000'000'000'000, 0);
  const WriteOptions options = write_options_of(session, given);
  if (options.key && given.has("--if-last"))
    throw WrongValue{"give --if-last or --idempotency-key, not both"};
  EntryReader reader(session, given);
  const AgentPlan plan{.name = typed_name(given, "--name"), .is_tool = !reader.reads_lines()};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    reader.tell_terminal();
    Written total{};
    if (options.key) {
      const auto event = only_entry(agent, reader, "--idempotency-key", "event");
      if (!event.ok()) return event.status();
      total = agent.topic(name).publish_with(*event, options);
    } else if (given.has("--if-last")) {
      const auto status = publish_one_if_last(session, agent, name, last, reader, total);
      if (!status.ok()) return status;
    }
    while (!reader.is_at_end()) {
      const auto status = write_batch(agent, reader, total, [&](const auto& events) {
        return agent.topic(name).publish_all(events, timeout_of(session));
      });
      if (!status.ok()) return with_count(status, total.count, "event", "published");
    }
    const bool is_kept = total.first != 0;
    const std::string where =
        total.count == 0
            ? (is_kept ? cat(": position ", with_commas(total.first), " has that key") : "")
        : is_kept ? cat(", from position ", with_commas(total.first))
                  : ", which keeps nothing: for those who follow now";
    return session.print(
        {{"schema_version", 1},
         {"name", name},
         {"count", total.count},
         {"first", is_kept ? json(total.first) : json()}},
        cat("published ", plural(total.count, "event"), " to ", printable(name), where, "\n"));
  });
}

Since since_of(const Given& given) {
  if (given.has("--since")) {
    if (given.has("--from")) throw WrongValue{"--from and --since: leave out one of the two"};
    const Duration ago = duration_of(given.seconds("--since", 0, 1e8, 0));
    return Since::time(std::chrono::system_clock::now() - ago);
  }
  const std::string& from = given.text("--from");
  if (!given.has("--from")) return given.has("--kept") ? Since::beginning() : Since::now();
  if (from == "beginning") return Since::beginning();
  if (from == "now") return Since::now();
  const std::size_t mark = from.find('@');
  const auto position = parse_number(from.substr(0, mark));
  const auto history = parse_number(mark == from.npos ? "0" : from.substr(mark + 1));
  if (position && *position != 0 && history) return Since::position(*position, *history);
  throw WrongValue{
      cat("--from: \"", printable(from), "\" is not beginning, now, or a position from 1 on")};
}

absl::StatusOr<ExitCode> follow_topic(Session& session, const Given& given) {
  const std::string& pattern = typed_name(given, "TOPIC");
  const FollowOptions options{.since = since_of(given),
                              .follower = typed_name(given, "--follower"),
                              .timeout = timeout_of(session)};
  const bool is_copy = given.has("--kept");
  if (is_copy && (given.has("--follower") || given.has("--since") ||
                  given.text("--from") == "now" || pattern.find_first_of("*>") != pattern.npos)) {
    throw WrongValue{
        "--kept reads one topic, from its beginning or a position; use --for SECONDS with a "
        "pattern, --since or --follower"};
  }
  const EntryPrinter printer(session, given);
  Until until(given);
  const AgentPlan plan{.is_tool = is_copy, .ends_with_reader = true, .is_endless = !is_copy};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    const auto kept =
        is_copy ? find_stream(session, agent, DIST_AGENT_TOPIC, pattern) : std::nullopt;
    if (is_copy && !kept) {
      return absl::NotFoundError(
          cat(printable(pattern), ": no such topic keeps events; next: ringroad topic list"));
    }
    return print_events(session, agent, pattern, options, printer, until, kept);
  });
}

absl::StatusOr<ExitCode> declare_topic(Session& session, const Given& given) {
  return declare_stream(session, given, DIST_AGENT_TOPIC, typed_name(given, "TOPIC"));
}

absl::StatusOr<ExitCode> remove_topic(Session& session, const Given& given) {
  const std::string& name = typed_name(given, "TOPIC");
  const std::string& follower = typed_name(given, "--follower");
  return run_agent(session, {}, [&](const Agent& agent) {
    if (follower.empty()) {
      agent.remove(DIST_AGENT_TOPIC, name, timeout_of(session));
    } else {
      agent.remove_follower(DIST_AGENT_TOPIC, name, follower, timeout_of(session));
    }
    const std::string what = follower.empty() ? "" : cat("follower ", printable(follower), " of ");
    return session.print({{"schema_version", 1},
                          {"name", name},
                          {"follower", follower.empty() ? json() : json(follower)}},
                         cat("removed ", what, "topic ", printable(name), "\n"));
  });
}

}  // namespace

std::vector<Command> topic_commands() {
  const Argument topic{"TOPIC", "the topic's name, with dots between parts: news.sport"};
  return {
      {.path = "topic list",
       .summary = "Lists the durable topics and their slowest followers.",
       .details = "SLOWEST is the named follower with the most unread events, and BEHIND is their "
                  "number. Undeclared topics store nothing and are not listed.",
       .examples = {{"ringroad topic list", "all durable topics"},
                    {"ringroad topic list -o wide --watch", "with positions and limits, live"}},
       .run = list_topics,
       .is_view = true},
      {.path = "topic publish",
       .summary = "Publishes events from arguments, files, or lines of standard input.",
       .details = "For a declared topic, the events are durable on a majority when the command "
                  "exits. Other topics deliver them to current followers and store nothing. If an "
                  "event is too large, the command stops and reports how many it has published.",
       .arguments = {topic, text_argument("event")},
       .options = joined({input_options("event"),
                          key_options("event"),
                          {{"--if-last",
                            "publish one event only if this is still the topic's last position; "
                            "otherwise exit with 1",
                            "POSITION"}}}),
       .examples = {{"ringroad topic publish news 'it rains'", "one event"},
                    {"tail -f app.log | ringroad topic publish logs.app",
                     "each line as it arrives"},
                    {"ringroad topic publish pictures -f a.png -f b.png", "two files"}},
       .run = publish_events},
      {.path = "topic follow",
       .summary = "Prints the events of topics as they arrive, one per line.",
       .details = "With -o wide, each line starts with the topic, position and sender. Missed "
                  "events are reported on stderr. A named follower resumes at its saved position, "
                  "so --from and --since apply only to its first run. The position advances once "
                  "the line is written and, for a pipe, read. Exits with 6 if --for expires with "
                  "no events, or fewer than --count.",
       .arguments = {{"TOPIC", "a name or pattern; * matches one part, > all remaining parts"}},
       .options =
           joined({{{"--from", "beginning, now (default), or POSITION[@HISTORY]", "WHERE"},
                    {"--since", "start this far in the past: 90, 10m, 24h", "SECONDS"},
                    {"--follower", "save the position in the cluster under this name", "NAME"},
                    {"--kept", "print one topic's stored events, then exit"}},
                   until_options(),
                   output_options()}),
       .examples = {{"ringroad topic follow 'news.>' -o wide", "all news from now on"},
                    {"ringroad topic follow news --kept > news.txt", "export the stored events"},
                    {"ringroad topic follow news --follower mail --from beginning -j",
                     "as JSON; the next run resumes where this one stopped"}},
       .run = follow_topic},
      {.path = "topic declare",
       .summary = "Makes a topic durable, or changes its limits.",
       .details =
           "Omitted limits are unchanged. By default, a full topic drops only events that no "
           "named follower or group still needs, and otherwise publishers wait. With drop, "
           "it drops the oldest events in any case. With wait or refuse, it drops nothing "
           "before a named follower has read it, and publishers wait or fail immediately. "
           "The ordered log, ringroad.log, takes only --size.",
       .arguments = {topic},
       .options = {{"--size", "maximum size: 500K, 64M, 2G, or any (default: any)", "BYTES"},
                   {"--age", "maximum age of events: 90, 10m, 24h; 0: no limit (default: 0)",
                    "SECONDS"},
                   {"--when-full",
                    "keep_unread, drop, wait or refuse (default: keep_unread)",
                    "WHAT",
                    Source::kNothing,
                    {"keep_unread", "drop", "wait", "refuse"}},
                   copies_option()},
       .examples = {{"ringroad topic declare news", "keep all events"},
                    {"ringroad topic declare logs.app --size 64M --age 24h",
                     "keep one day of events, up to 64 MB"}},
       .run = declare_topic},
      {.path = "topic remove",
       .summary = "Removes a topic with its events, or one follower's position.",
       .details = "The events are deleted permanently. The topic then stores nothing until it is "
                  "declared again.",
       .arguments = {topic},
       .options = {{"--follower", "remove only this follower's position", "NAME"}},
       .examples = {{"ringroad topic remove news", "the topic and all its events"},
                    {"ringroad topic remove news --follower mail",
                     "remove a follower that is blocking publishers"}},
       .run = remove_topic},
  };
}

}  // namespace ringroad::cli
