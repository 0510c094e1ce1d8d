#include "tools/ringroad-gateway/jetstream/catalog.h"

#include "absl/strings/str_join.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kRecordBytesMax = 1 << 20;
// For the agents that serve a work queue. Its consumers have max_deliver.
constexpr std::uint32_t kJobAttemptsMax = 100;

}  // namespace

StreamPointer Stream::read(std::string_view name, std::string_view record, std::uint64_t revision) {
  const Json json = parse_object(record, kRecordBytesMax);
  Fields fields(json);
  Stream stream{.created = fields.text("created"),
                .topic = fields.text("topic"),
                .creator = fields.text("creator"),
                .revision = revision,
                .is_legacy = fields.is_set("config"),
                .legacy_first = fields.count("first"),
                .is_migrated = fields.is_set("config") || fields.flag("migrated")};
  const bool is_valid =
      !read_settings(fields.object(stream.is_legacy ? "config" : "settings"), stream.settings) &&
      stream.settings.name == name && is_pattern(stream.topic);
  return is_valid ? std::make_shared<Stream>(std::move(stream)) : nullptr;
}

Refusal Stream::denied() const {
  return {403, 10003, cat("/rights does not allow this client that on ", topic)};
}

Refusal not_owner(std::string_view consumer) {
  return {403, 10003,
          cat("this client does not own the consumer ", consumer,
              "; fix: use another name, or add the right to serve that name to /rights")};
}

ConsumerPointer ConsumerRecord::read(std::string_view path, std::string_view record,
                                     std::uint64_t revision) {
  const Json json = parse_object(record, kRecordBytesMax);
  Fields fields(json);
  ConsumerRecord consumer{.stream = std::string(take_until(path, '/')),
                          .name = std::string(path),
                          .created = fields.text("created"),
                          .owner = fields.text("owner"),
                          .revision = revision};
  if (fields.is_set("config")) consumer.legacy_progress = fields.object("progress");
  const Json settings = fields.object(consumer.is_legacy() ? "config" : "settings");
  const bool is_valid =
      !settings.empty() && is_asset_name(path) && !read_settings(settings, consumer.settings);
  return is_valid ? std::make_shared<ConsumerRecord>(std::move(consumer)) : nullptr;
}

Task<agent::Reply> declare(agent::Line& line, Engine& engine, const Stream& stream,
                           machine::IndexDeclaration declaration) {
  using machine::WhenFull;
  const StreamSettings& settings = stream.settings;
  const std::string name = stream.key(), key = cat(kStreamRecords, settings.name),
                    folder = cat(kConsumerRecords, settings.name, "/");
  Json json = {{"settings", settings.json},
               {"created", stream.created},
               {"topic", stream.topic},
               {"migrated", stream.is_migrated}};
  if (!stream.creator.empty()) json["creator"] = stream.creator;
  const std::string record = text_of(json),
                    subjects = declaration.removes ? "" : absl::StrJoin(settings.subjects, " ");
  declaration.record = {bytes_in(key), stream.revision, bytes_in(record),
                        declaration.record.folder_revision};
  declaration.folder = bytes_in(folder);
  machine::Keep& keep = declaration.keep;
  keep.is_queue = stream.is_queue();
  keep.when_full =
      keep.is_queue || settings.discards_new ? WhenFull::kRefuse : WhenFull::kDropOldest;
  keep.bytes_max =
      std::min(settings.bytes_max == 0 ? UINT64_MAX : settings.bytes_max, machine::kKeptBytesMax);
  if (keep.is_queue) keep.attempts_max = kJobAttemptsMax;
  machine::IndexRules& rules = declaration.rules = settings.rules;
  (keep.is_queue ? rules.job_age_max : keep.age_max) = settings.age_max;
  rules.drops_jobs = keep.is_queue && !settings.discards_new &&
                     (settings.bytes_max != 0 || rules.entries_max != 0);
  rules.allows_rollups |= stream.is_bucket();
  rules.mirrored_bytes_max = static_cast<std::uint32_t>(line.inline_bytes_max());
  for (const Nanos deadline = line.now() + kClusterTimeout; line.now() < deadline;) {
    declaration.time_ns = line.wall_clock().count;
    agent::Buffer value;
    machine::append_item(declaration, value);
    agent::append_bytes(bytes_in(subjects), value);
    if (value.size() > line.value_bytes_max())
      co_return bad_stream("the stream's subjects and metadata are too long");
    agent::Reply reply = co_await engine.send(
        {.kind = machine::Kind::kIndex,
         .flags = static_cast<std::uint16_t>(stream.is_legacy ? machine::kShared : 0),
         .key = bytes_in(name),
         .value = value});
    if (reply.ok()) co_return reply;
    if (rejection_in(reply.answer()) != machine::Rejection::kNoIndex) co_return refusal_of(reply);
    co_await engine.pause(kBackgroundPause);
  }
  co_return being_deleted();
}

// An agent's job has the queue's name as its subject. A consumer of all subjects gets it, too.
std::string filter_of(const Stream& stream, const ConsumerSettings& consumer) {
  const auto is_wanted = [&](const std::string& one) { return passes(consumer.filter, one); };
  const bool wants_all = std::ranges::all_of(stream.settings.subjects, is_wanted);
  if (consumer.filter.empty() || (wants_all && stream.is_bucket())) return "";
  std::string filter = wants_all && stream.is_queue() ? stream.topic : "";
  for (const std::string& pattern : consumer.filter)
    filter.append(filter.empty() ? "" : " ").append(pattern);
  return filter;
}

Task<agent::Reply> declare(Engine& engine, const Stream& stream, const ConsumerRecord& consumer,
                           machine::GroupDeclaration declaration) {
  const ConsumerSettings& settings = consumer.settings;
  const std::string name = stream.key(), key = cat(kConsumerRecords, consumer.path()),
                    filter = filter_of(stream, settings);
  Json json = {{"settings", settings.json}, {"created", consumer.created}};
  if (!consumer.owner.empty()) json["owner"] = consumer.owner;
  const std::string record = text_of(json);
  agent::Buffer timeouts, value;
  for (const Nanos one : std::span(settings.patiences)
                             .first(std::min(settings.patiences.size(), machine::kTimeoutsMax))) {
    machine::append_item(machine::PositionItem{static_cast<std::uint64_t>(one.count)}, timeouts);
  }
  declaration.record = {bytes_in(key), consumer.revision, bytes_in(record),
                        consumer.folder_revision};
  // Gateways report a use only four times in that period.
  declaration.rules = {
      .acks = settings.acks,
      .attempts_max =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(settings.deliveries_max, INT32_MAX)),
      .pending_max = std::max<std::uint64_t>(settings.pending_max, 1),
      .idle_max = std::min(settings.idle_max + settings.idle_max / 4, machine::kKeptTimeMax)};
  declaration.filter = bytes_in(filter);
  declaration.timeouts = timeouts;
  machine::append_item(declaration, value);
  return engine.ask({.kind = machine::Kind::kDeclareGroup,
                     .key = bytes_in(name),
                     .end = bytes_in(consumer.name),
                     .value = value});
}

}  // namespace ringroad::gateway
