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
      if (subject.starts_with(taken) && !subject.starts_with(kEventPrefix))
        return bad_stream(not_offered(cat("streams of ", taken, ">")));
    }
    const auto overlaps = [&](const std::string& other) { return overlap(subject, other); };
    if (std::ranges::count_if(settings.subjects, overlaps) > 1) {
      return bad_stream("duplicate subjects detected");
    }
  }
  return std::nullopt;
}

// The first setting that has a value, and is not known. Empty: there is none.
std::string unknown_setting(const Json& json,
                            const std::function<bool(const std::string&)>& is_known) {
  for (const auto& [name, value] : json.items()) {
    const bool is_default = value == "default" || value == "none" || value == time_text({});
    if (!is_known(name) && !is_default && Fields(json).is_set(name.c_str())) return name;
  }
  return "";
}

bool is_consumer_setting(const std::string& name) {
  return index_in(std::array{"ack_policy",      "ack_wait",        "backoff",
                             "deliver_group",   "deliver_policy",  "deliver_subject",
                             "description",     "direct",          "durable_name",
                             "filter_subject",  "filter_subjects", "flow_control",
                             "headers_only",    "idle_heartbeat",  "inactive_threshold",
                             "max_ack_pending", "max_batch",       "max_bytes",
                             "max_deliver",     "max_expires",     "max_waiting",
                             "mem_storage",     "metadata",        "name",
                             "num_replicas",    "opt_start_seq",   "opt_start_time",
                             "replay_policy",   "sample_freq"},
                  name)
      .has_value();
}

// With the defaults, as clients get it back.
Json shown_settings(Fields& fields, const StreamSettings& settings) {
  Json json = {{"name", settings.name},
               {"subjects", settings.subjects},
               {"retention", fields.text("retention", "limits")},
               {"max_age", settings.age_max.count},
               {"discard", settings.is_sealed ? "new" : fields.text("discard", "old")},
               {"storage", fields.text("storage", "file")},
               {"compression", fields.text("compression", "none")},
               {"consumer_limits", fields.object("consumer_limits")},
               {"num_replicas", std::max<std::int64_t>(fields.number("num_replicas"), 1)},
               {"duplicate_window", settings.duplicate_window.count},
               {"deny_delete", settings.denies_delete},
               {"deny_purge", settings.denies_purge},
               {"allow_rollup_hdrs", settings.rules.allows_rollups}};
  for (const char* const name :
       {"max_consumers", "max_msgs", "max_bytes", "max_msgs_per_subject", "max_msg_size"}) {
    json[name] = limit_of(fields.count(name));
  }
  for (const char* const name : {"allow_direct", "mirror_direct", "sealed"})
    json[name] = fields.flag(name);
  for (const char* const name : {"allow_msg_ttl", "discard_new_per_subject", "no_ack"}) {
    if (fields.flag(name)) json[name] = true;
  }
  for (const char* const name : {"metadata", "placement"}) {
    if (fields.is_set(name)) json[name] = fields.object(name);
  }
  if (fields.is_set("description")) json["description"] = fields.text("description");
  if (fields.count("first_seq") != 0) json["first_seq"] = settings.first_sequence;
  return json;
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
      {std::ranges::count(filter, "") > 0, 10139,
       "consumer filter in FilterSubjects cannot be empty"},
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
  if (settings.acks == ConsumerSettings::Acks::kNone && settings.deliver_subject.empty()) {
    return Refusal{400, 10084, "consumer in pull mode requires ack policy"};
  }
  if (settings.acks != ConsumerSettings::Acks::kExplicit) {
    return Refusal{400, 10098, "workqueue stream requires explicit ack"};
  }
  if (settings.start != ConsumerSettings::Start::kAll) {
    return Refusal{400, 10101, "consumer must be deliver all on workqueue stream"};
  }
  return std::nullopt;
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
  const bool is_sealed = fields.flag("sealed");
  settings = {.name = fields.text("name"),
              .subjects = fields.texts("subjects"),

              .bytes_max = fields.count("max_bytes"),
              .message_bytes_max = fields.count("max_msg_size"),
              .consumers_max = fields.count("max_consumers"),
              .age_max = Nanos(is_sealed ? 0 : fields.count("max_age")),
              .duplicate_window = Nanos(fields.count("duplicate_window")),
              .first_sequence = std::clamp<std::uint64_t>(fields.count("first_seq"), 1,
                                                          machine::kKeptBytesMax / 2),
              .rules = {.entries_max = fields.count("max_msgs"),
                        .subject_entries_max = fields.count("max_msgs_per_subject"),
                        .refuses_full_subject = fields.flag("discard_new_per_subject"),
                        .keeps_for_groups = fields.text("retention") == "interest",
                        .allows_rollups = fields.flag("allow_rollup_hdrs") && !is_sealed,
                        .is_sealed = is_sealed},
              .denies_purge = fields.flag("deny_purge") || is_sealed,
              .denies_delete = fields.flag("deny_delete") || is_sealed,
              .discards_new = fields.text("discard") == "new" || is_sealed,
              .is_sealed = is_sealed,
              .allows_ttl = fields.flag("allow_msg_ttl"),
              .is_silent = fields.flag("no_ack"),
              .is_in_memory = fields.text("storage") == "memory"};
  if (settings.subjects.empty()) settings.subjects = {settings.name};
  const Nanos window_max = settings.age_max == Nanos{} ? kNever : settings.age_max;
  if (settings.duplicate_window == Nanos{}) {
    settings.duplicate_window = std::min(seconds(120), window_max);
  }
  const std::string retention = fields.text("retention", "limits");
  const std::string discard = fields.text("discard", "old");
  const std::string storage = fields.text("storage", "file");
  settings.json = shown_settings(fields, settings);
  if (!fields.are_right() || !index_in(std::array{"limits", "interest", "workqueue"}, retention) ||
      !index_in(std::array{"old", "new"}, discard) ||
      !index_in(std::array{"file", "memory"}, storage) ||
      !index_in(std::array{"none", "s2"}, fields.text("compression", "none"))) {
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
  if (settings.rules.refuses_full_subject &&
      (!settings.discards_new || settings.rules.subject_entries_max == 0)) {
    return bad_stream(
        "discard new per subject requires discard new policy and max msgs per subject");
  }
  if (settings.rules.allows_rollups && settings.denies_purge && settings.kind != Kind::kBucket) {
    return bad_stream("roll-ups require the purge permission");
  }
  const std::string lack =
      unknown_setting(json, [&](const std::string& name) { return settings.json.contains(name); });
  return lack.empty() ? fault_of_subjects(settings) : bad_stream(not_offered(lack));
}

// A stored stream may lack these settings, and programs create their streams at each start.
bool is_same_request(const StreamSettings& stream, const StreamSettings& asked) {
  Json one = stream.json, other = asked.json;
  for (const char* const name : {"compression", "placement", "consumer_limits"}) {
    if (!one[name].empty() && one[name] != "none") continue;
    one.erase(name);
    other.erase(name);
  }
  return one == other;
}

std::optional<Refusal> fault_of_change(const StreamSettings& from, const StreamSettings& to) {
  const char* const what = from.is_in_memory != to.is_in_memory      ? "change storage type"
                           : from.kind != to.kind                    ? "change retention policy"
                           : from.is_sealed && !to.is_sealed         ? "unseal a sealed stream"
                           : from.denies_delete && !to.denies_delete ? "cancel deny message deletes"
                           : from.denies_purge && !to.denies_purge   ? "cancel deny purge"
                           : from.allows_ttl && !to.allows_ttl       ? "disable message TTLs"
                                                                     : nullptr;
  if (what == nullptr) return std::nullopt;
  return bad_stream(cat("stream configuration update can not ", what));
}

std::optional<Refusal> read_settings(const Json& json, ConsumerSettings& settings) {
  Fields fields(json);
  const std::string ack_policy = fields.text("ack_policy", "none");
  const auto acks = index_in(std::array{"none", "all", "explicit"}, ack_policy);
  if (!acks) return invalid_json();
  settings = {.json = json,
              .acks = static_cast<ConsumerSettings::Acks>(*acks),
              .filter = fields.texts("filter_subjects"),
              .deliver_subject = fields.text("deliver_subject"),
              .deliver_group = fields.text("deliver_group"),
              .deliveries_max = fields.count("max_deliver"),
              .pending_max = std::min(fields.count("max_ack_pending"), machine::kGroupPendingMax),
              .pulls_max = std::min<std::uint64_t>(fields.count("max_waiting"), 65'536),
              .batch_max = fields.count("max_batch"),
              .pull_bytes_max = fields.count("max_bytes"),
              .heartbeat = Nanos(fields.count("idle_heartbeat")),
              .idle_max = Nanos(fields.count("inactive_threshold")),
              .pull_time_max = Nanos(fields.count("max_expires")),
              .has_flow_control = fields.flag("flow_control"),
              .is_headers_only = fields.flag("headers_only")};
  const std::string sampled = fields.text("sample_freq");
  (void)parse_count(std::string_view(sampled).substr(0, sampled.find('%')),
                    settings.sampled_percent);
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
    if (settings.pending_max == 0) settings.pending_max = machine::kGroupPendingMax;
  }
  if (settings.pulls_max != 0) full["max_waiting"] = settings.pulls_max;
  if (settings.deliver_subject.empty() && settings.pulls_max == 0) {
    full["max_waiting"] = settings.pulls_max = 512;
  }
  if (fields.text("durable_name").empty() && settings.idle_max == Nanos{}) {
    full["inactive_threshold"] = (settings.idle_max = seconds(5)).count;
  }
  if (!fields.are_right()) return invalid_json();
  if (!std::ranges::all_of(settings.filter, is_pattern)) return bad_consumer("invalid subject");
  if (full["replay_policy"] != "instant") return bad_consumer(not_offered("replay_policy"));
  return std::nullopt;
}

std::optional<Refusal> read_settings(Json json, const StreamSettings& stream,
                                     ConsumerSettings& settings) {
  if (!json.is_object()) return invalid_json();
  const std::string lack = unknown_setting(json, is_consumer_setting);
  if (!lack.empty()) return bad_consumer(not_offered(lack));
  const Json limits = Fields(stream.json).object("consumer_limits");
  for (const auto& [name, number] :
       {std::pair{"max_ack_pending", 10121}, std::pair{"inactive_threshold", 10153}}) {
    const std::uint64_t limit = Fields(limits).count(name), asked = Fields(json).count(name);
    if (limit != 0 && asked == 0) json[name] = limit;
    if (limit != 0 && asked > limit)
      return Refusal{400, number, cat("consumer ", name, " exceeds system limit of ", limit)};
  }
  if (auto refusal = read_settings(json, settings)) return refusal;
  if (settings.patiences.size() > machine::kTimeoutsMax)
    return bad_consumer(not_offered("over 1024 backoff values"));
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
