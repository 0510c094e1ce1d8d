#include "tools/ringroad-gateway/jetstream/settings.h"

#include <array>

#include "absl/time/time.h"
#include "dataplane/base/gateway_name.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/core/permissions.h"

namespace ringroad::gateway {
namespace {

using Kind = StreamSettings::Kind;
using Start = ConsumerSettings::Start;

// A consumer holds each in memory, whatever it asks for.
constexpr std::uint64_t kPendingMax = 1'000'000;

Refusal bad_stream(std::string why) { return {500, 10052, std::move(why)}; }
Refusal bad_consumer(std::string why) { return {500, 10012, std::move(why)}; }

// JetStream writes "no limit" as -1.
Json limit_of(std::uint64_t limit) { return limit == 0 ? Json(-1) : Json(limit); }

template <std::size_t kCount>
std::optional<std::size_t> index_in(const std::array<const char*, kCount>& words,
                                    const std::string& word) {
  const auto found = std::ranges::find(words, word);
  if (found == words.end()) return std::nullopt;
  return found - words.begin();
}

std::optional<Refusal> fault_of_subjects(const StreamSettings& settings) {
  for (const std::string& subject : settings.subjects) {
    // The library would read a topic's name up to a zero, and the rights were checked for all of
    // it.
    if (!is_pattern(subject) || subject.find('\0') != subject.npos) {
      return bad_stream("invalid subject");
    }
    if (overlap(subject, "$JS.API.>")) return bad_stream("subjects overlap with jetstream api");
    for (const std::string_view taken :
         {kJetStreamPrefix, kOwnPrefix, kAnswerPrefix, kGatewayNamePrefix}) {
      if (subject.starts_with(taken))
        return bad_stream(not_offered(cat("streams of ", taken, ">")));
    }
    const auto overlaps = [&](const std::string& other) { return overlap(subject, other); };
    if (std::ranges::count_if(settings.subjects, overlaps) > 1) {
      return bad_stream("duplicate subjects detected");
    }
  }
  return std::nullopt;
}

// What the stream asks for and the cluster cannot do. Empty: nothing.
std::string lack_of(Fields& fields, const StreamSettings& settings) {
  for (const char* const name :
       {"mirror", "sources", "republish", "subject_transform", "sealed", "no_ack", "first_seq",
        "template_owner", "discard_new_per_subject", "allow_msg_ttl", "allow_msg_counter",
        "allow_atomic", "allow_batched", "allow_msg_schedules", "subject_delete_marker_ttl"}) {
    if (fields.is_set(name)) return name;
  }
  const bool is_counted = settings.messages_max != 0, is_aged = settings.age_max != Nanos{};
  if (settings.kind == Kind::kBucket) {
    if (fields.number("max_msgs_per_subject") != 1) return "buckets with a history";
    if (is_aged) return "buckets with a time to live";
    return is_counted || settings.bytes_max != 0 ? "buckets with a size of their own" : "";
  }
  if (fields.text("retention") == "interest") return "retention by interest";
  if (fields.count("max_msgs_per_subject") != 0) return "max_msgs_per_subject";
  if (fields.flag("allow_rollup_hdrs")) return "allow_rollup_hdrs";
  const bool discards_new = fields.text("discard") == "new";
  if (settings.kind == Kind::kTopic) {
    const bool is_limited = is_counted || settings.bytes_max != 0;
    return discards_new && is_limited ? "discard \"new\" but for work queues" : "";
  }
  if (is_counted || is_aged) return "work queues with max_msgs or max_age";
  return settings.bytes_max != 0 && !discards_new ? "work queues that discard old jobs" : "";
}

std::optional<Refusal> read_start(Fields& fields, ConsumerSettings& settings) {
  const auto start = index_in(
      std::array{"all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"},
      fields.text("deliver_policy", "all"));
  if (!start) return invalid_json();
  settings.start = static_cast<Start>(*start);
  settings.start_sequence = fields.count("opt_start_seq");
  const std::string time = fields.text("opt_start_time");
  absl::Time since = absl::UnixEpoch();
  if (!time.empty() && !absl::ParseTime(absl::RFC3339_full, time, &since, nullptr)) {
    return invalid_json();
  }
  settings.start_time = Nanos{absl::ToUnixNanos(since)};
  if ((settings.start == Start::kSequence) != (settings.start_sequence != 0) ||
      (settings.start == Start::kTime) == time.empty()) {
    return Refusal{400, 10094, "consumer delivery policy does not fit its start sequence or time"};
  }
  return std::nullopt;
}

std::optional<Refusal> fault_of_delivery(const ConsumerSettings& settings,
                                         const StreamSettings& stream) {
  const std::string& subject = settings.deliver_subject;
  if (subject.empty()) {
    if (settings.heartbeat != Nanos{}) {
      return Refusal{400, 10088, "consumer idle heartbeat requires a push based consumer"};
    }
    if (!settings.has_flow_control) return std::nullopt;
    return Refusal{400, 10089, "consumer flow control requires a push based consumer"};
  }
  if (!is_literal(subject)) return Refusal{400, 10079, "consumer deliver subject has wildcards"};
  if (passes(stream.subjects, subject)) {
    return Refusal{400, 10081, "consumer deliver subject forms a cycle"};
  }
  if (settings.heartbeat != Nanos{} && settings.heartbeat < milliseconds(100)) {
    return Refusal{400, 10083, "consumer idle heartbeat needs to be >= 100ms"};
  }
  if (!settings.has_flow_control || settings.heartbeat != Nanos{}) return std::nullopt;
  return Refusal{400, 10108, "consumer with flow control also needs heartbeats"};
}

// What contradicts itself. `settings` is without its defaults.
std::optional<Refusal> fault_of_limits(Fields& fields, const ConsumerSettings& settings) {
  const bool is_pushed = !settings.deliver_subject.empty();
  const Filter& filter = settings.filter;
  const auto overlaps_another = [&](const std::string& one) {
    return std::ranges::count_if(filter, [&](const auto& other) { return overlap(one, other); }) >
           1;
  };
  const struct {
    bool holds;
    int number;
    const char* description;
  } faults[] = {
      {settings.deliveries_max != 0 && settings.patiences.size() > settings.deliveries_max, 10116,
       "max deliver is required to be > length of backoff values"},
      {is_pushed && settings.pulls_max != 0, 10080,
       "consumer in push mode can not set max waiting"},
      {is_pushed && settings.acks == ConsumerSettings::Acks::kNone && settings.pending_max != 0,
       10082, "consumer requires ack policy for max ack pending"},
      {!is_pushed && fields.number("max_waiting") < 0, 10087,
       "consumer max waiting needs to be positive"},
      {!is_pushed && fields.number("max_batch") < 0, 10114,
       "consumer max request batch needs to be > 0"},
      {!is_pushed && fields.is_set("max_expires") && settings.pull_time_max < milliseconds(1),
       10115, "consumer max request expires needs to be >= 1ms"},
      {fields.is_set("filter_subject") && filter.size() > 1, 10136,
       "consumer cannot have both FilterSubject and FilterSubjects specified"},
      {std::ranges::any_of(filter, overlaps_another), 10138,
       "consumer subject filters cannot overlap"},
      {settings.start == Start::kLastPerSubject && filter.empty(), 10094,
       "consumer delivery policy is deliver last per subject, but optional filter subject is not "
       "set"}};
  for (const auto& fault : faults) {
    if (fault.holds) return Refusal{400, fault.number, fault.description};
  }
  return std::nullopt;
}

std::optional<Refusal> fault_in_queue(const ConsumerSettings& settings) {
  if (settings.acks != ConsumerSettings::Acks::kExplicit) {
    return Refusal{400, 10098, "workqueue stream requires explicit ack"};
  }
  if (settings.start != ConsumerSettings::Start::kAll) {
    return Refusal{400, 10101, "consumer must be deliver all on workqueue stream"};
  }
  if (settings.filter.empty()) return std::nullopt;
  return bad_consumer(not_offered("filters on work queues"));
}

}  // namespace

bool passes(const Filter& filter, std::string_view subject) {
  return filter.empty() ||
         std::ranges::any_of(filter, [&](const std::string& one) { return matches(one, subject); });
}

bool is_asset_name(std::string_view name) {
  return !name.empty() && name.size() <= 255 && printable(name) == name &&
         name.find_first_of(" .*>/\\") == std::string_view::npos;
}

std::string time_text(Nanos time) {
  if (time == Nanos{}) return "0001-01-01T00:00:00Z";
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ", absl::FromUnixNanos(time.count),
                          absl::UTCTimeZone());
}

std::string StreamSettings::first_topic() const {
  const bool is_its_subject = kind == Kind::kBucket || is_literal(subjects.front());
  return subjects.size() == 1 && is_its_subject ? subjects.front() : name;
}

std::optional<Refusal> read_settings(const Json& json, StreamSettings& settings) {
  Fields fields(json);
  settings = {.name = fields.text("name"),
              .subjects = fields.texts("subjects"),
              .messages_max = fields.count("max_msgs"),
              .bytes_max = fields.count("max_bytes"),
              .message_bytes_max = fields.count("max_msg_size"),
              .consumers_max = fields.count("max_consumers"),
              .age_max = Nanos(fields.count("max_age")),
              .duplicate_window = Nanos(fields.count("duplicate_window")),
              .denies_purge = fields.flag("deny_purge")};
  if (settings.subjects.empty()) settings.subjects = {settings.name};
  const Nanos window_max = settings.age_max == Nanos{} ? kNever : settings.age_max;
  if (settings.duplicate_window == Nanos{}) {
    settings.duplicate_window = std::min(seconds(120), window_max);
  }
  const std::string retention = fields.text("retention", "limits");
  const std::string discard = fields.text("discard", "old");
  const std::string storage = fields.text("storage", "file");
  settings.json = {{"name", settings.name},
                   {"subjects", settings.subjects},
                   {"retention", retention},
                   {"max_consumers", limit_of(settings.consumers_max)},
                   {"max_msgs", limit_of(settings.messages_max)},
                   {"max_bytes", limit_of(settings.bytes_max)},
                   {"max_age", settings.age_max.count},
                   {"max_msgs_per_subject", limit_of(fields.count("max_msgs_per_subject"))},
                   {"max_msg_size", limit_of(settings.message_bytes_max)},
                   {"discard", discard},
                   {"storage", storage},
                   {"num_replicas", std::max<std::int64_t>(fields.number("num_replicas"), 1)},
                   {"duplicate_window", settings.duplicate_window.count}};
  for (const char* const name : {"allow_direct", "mirror_direct", "sealed", "deny_delete",
                                 "deny_purge", "allow_rollup_hdrs"}) {
    settings.json[name] = fields.flag(name);
  }
  if (fields.is_set("description")) settings.json["description"] = fields.text("description");
  if (fields.is_set("metadata")) settings.json["metadata"] = fields.object("metadata");
  if (!fields.are_right() || !index_in(std::array{"limits", "interest", "workqueue"}, retention) ||
      !index_in(std::array{"old", "new"}, discard) ||
      !index_in(std::array{"file", "memory"}, storage)) {
    return invalid_json();
  }
  if (!is_asset_name(settings.name)) {
    return bad_stream("stream name is required and can not contain '.', '*', '>'");
  }
  if (fields.number("max_age") < 0 || fields.number("duplicate_window") < 0) {
    return bad_stream("duplicates window can not be negative");
  }
  if (window_max < milliseconds(100)) return bad_stream("max age needs to be >= 100ms");
  if (settings.duplicate_window > window_max) {
    return bad_stream("duplicates window can not be larger then max age");
  }
  const std::int64_t replicas = fields.number("num_replicas");
  if (replicas < 0) return Refusal{400, 10133, "replicas count cannot be negative"};
  if (replicas > 5) return bad_stream("maximum replicas is 5");
  settings.copies = replicas == 0 ? 0 : static_cast<std::uint32_t>(replicas | 1);
  if (retention == "workqueue") settings.kind = Kind::kQueue;
  if (settings.name.starts_with("KV_") &&
      settings.subjects == Filter{cat("$KV.", settings.name.substr(3), ".>")}) {
    settings.kind = Kind::kBucket;
  }
  const std::string lack = lack_of(fields, settings);
  return lack.empty() ? fault_of_subjects(settings) : bad_stream(not_offered(lack));
}

std::optional<Refusal> read_settings(const Json& json, const StreamSettings& stream,
                                     ConsumerSettings& settings) {
  Fields fields(json);
  const std::string ack_policy = fields.text("ack_policy", "none");
  const auto acks = index_in(std::array{"none", "all", "explicit"}, ack_policy);
  if (!acks) return invalid_json();
  settings = {.json = json,
              .acks = static_cast<ConsumerSettings::Acks>(*acks),
              .filter = fields.texts("filter_subjects"),
              .deliver_subject = fields.text("deliver_subject"),
              .deliveries_max = fields.count("max_deliver"),
              .pending_max = std::min(fields.count("max_ack_pending"), kPendingMax),
              .pulls_max = std::min<std::uint64_t>(fields.count("max_waiting"), 65'536),
              .batch_max = fields.count("max_batch"),
              .pull_bytes_max = fields.count("max_bytes"),
              .heartbeat = Nanos(fields.count("idle_heartbeat")),
              .idle_max = Nanos(fields.count("inactive_threshold")),
              .pull_time_max = Nanos(fields.count("max_expires")),
              .has_flow_control = fields.flag("flow_control"),
              .is_headers_only = fields.flag("headers_only")};
  if (auto refusal = read_start(fields, settings)) return refusal;
  if (fields.is_set("filter_subject")) settings.filter.push_back(fields.text("filter_subject"));
  for (const std::int64_t one : fields.numbers("backoff")) settings.patiences.emplace_back(one);
  if (auto refusal = fault_of_limits(fields, settings)) return refusal;
  if (settings.patiences.empty()) {
    settings.patiences = {fields.count("ack_wait") ? Nanos(fields.count("ack_wait")) : seconds(30)};
  }
  Json& full = settings.json;
  full["deliver_policy"] = fields.text("deliver_policy", "all");
  full["ack_policy"] = ack_policy;
  full["max_deliver"] = limit_of(settings.deliveries_max);
  full["replay_policy"] = fields.text("replay_policy", "instant");
  full["num_replicas"] = fields.count("num_replicas");
  if (settings.acks != ConsumerSettings::Acks::kNone) {
    full["ack_wait"] = settings.patiences.front().count;
    if (fields.number("max_ack_pending") == 0)
      full["max_ack_pending"] = settings.pending_max = 1000;
    if (settings.pending_max == 0) settings.pending_max = kPendingMax;
  }
  if (settings.deliver_subject.empty() && settings.pulls_max == 0) {
    full["max_waiting"] = settings.pulls_max = 512;
  }
  if (fields.text("durable_name").empty() && settings.idle_max == Nanos{}) {
    full["inactive_threshold"] = (settings.idle_max = seconds(5)).count;
  }
  if (!fields.are_right()) return invalid_json();
  if (!std::ranges::all_of(settings.filter, is_pattern)) return bad_consumer("invalid subject");
  for (const char* const name : {"rate_limit_bps", "pause_until", "priority_groups"}) {
    if (fields.is_set(name)) return bad_consumer(not_offered(name));
  }
  if (full["replay_policy"] != "instant") return bad_consumer(not_offered("replay_policy"));
  const auto is_wanted = [&](const std::string& one) { return passes(settings.filter, one); };
  // A topic may have had other subjects, or get more.
  if (stream.kind != Kind::kTopic && std::ranges::all_of(stream.subjects, is_wanted)) {
    settings.filter.clear();
  }
  if (auto refusal = fault_of_delivery(settings, stream)) return refusal;
  return stream.kind == Kind::kQueue ? fault_in_queue(settings) : std::nullopt;
}

std::optional<Refusal> fault_of_change(const ConsumerSettings& from, const ConsumerSettings& to) {
  const char* const what = from.start != to.start                         ? "deliver policy"
                           : from.start_sequence != to.start_sequence     ? "start sequence"
                           : from.start_time != to.start_time             ? "start time"
                           : from.acks != to.acks                         ? "ack policy"
                           : from.heartbeat != to.heartbeat               ? "heart beats"
                           : from.has_flow_control != to.has_flow_control ? "flow control"
                           : from.deliver_subject.empty() != to.deliver_subject.empty()
                               ? "push or pull"
                           : from.pulls_max != to.pulls_max ? "max waiting"
                                                            : nullptr;
  if (what == nullptr) return std::nullopt;
  return bad_consumer(cat(what, " can not be updated"));
}

}  // namespace ringroad::gateway
