#include "tools/ringroad-gateway/jetstream/migration.h"

#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/stored_message.h"

namespace ringroad::gateway {
namespace {

constexpr std::uint64_t kPageEntries = 2048;

Task<std::vector<agent::StoredEntry>> read_heads(Engine& engine, const Stream& stream,
                                                 const StreamState& state, std::uint64_t first,
                                                 std::uint64_t count) {
  return engine.fetch({.stream = stream.key(),
                       .id = state.id,
                       .ranges = {{first, first + count - 1}},
                       .wants_data = false},
                      agent::Line::kPatience);
}

// The values of the commands for these entries.
std::vector<agent::Buffer> backfill_of(const std::vector<agent::StoredEntry>& entries,
                                       const Stream& stream, const agent::Line& line) {
  std::vector<agent::Buffer> values(1);
  const std::string name = stream.key();
  const auto now = static_cast<std::uint64_t>(line.wall_clock().count);
  for (const agent::StoredEntry& entry : entries) {
    const StoredMessage message = StoredMessage::of(entry, name);
    const std::string key = key_of_id(header_of(message.headers, kMessageIdHeader).value_or(""));
    const Nanos age = std::min(Nanos(now - std::min(entry.time_ns, now)), machine::kKeptTimeMax);
    if (values.back().size() + message.subject.size() > line.inline_bytes_max())
      values.emplace_back();
    machine::append_item(
        machine::BackfillItem{
            entry.position,
            stored_bytes(stream.settings, message.subject, message.headers, entry.data_bytes), age,
            std::max(stream.settings.duplicate_window - age, Nanos{}), bytes_in(message.subject),
            bytes_in(key)},
        values.back());
  }
  return values;
}

// A legacy consumer's state.
struct Progress {
  explicit Progress(const Json& json) {
    Fields fields(json);
    delivered = fields.count("delivered");
    lasts_end = fields.count("lasts_end");
    const std::vector<std::int64_t> all = fields.numbers("pending");
    for (std::size_t i = 0; i + 2 < all.size(); i += 3) {
      const auto position = static_cast<std::uint64_t>(all[i]);
      machine::append_item(machine::PendingItem{position, std::max<std::uint64_t>(all[i + 1], 1),
                                                static_cast<std::uint32_t>(all[i + 2])},
                           pending);
    }
  }
  Progress() = default;

  std::uint64_t delivered = 0, lasts_end = 0;
  agent::Buffer pending;
};

// A work queue has its state in its jobs. A consumer of an earlier topic begins anew.
Task<Progress> progress_of(Engine& engine, StreamPointer stream, ConsumerPointer consumer) {
  if (!consumer->is_legacy() || stream->is_queue()) co_return Progress();
  const StreamState state = co_await engine.describe(stream->key());
  Progress progress(consumer->legacy_progress);
  if (stream->is_bucket()) co_return progress;
  Fields fields(consumer->legacy_progress);
  const std::uint64_t highest = fields.count("highest"), time_ns = fields.count("highest_time");
  if (highest > state.index.last) co_return Progress();
  if (highest == 0 || time_ns == 0) co_return progress;
  const std::vector<agent::StoredEntry> found =
      co_await read_heads(engine, *stream, state, highest, 1);
  if (!found.empty() && !found.front().is_lost && found.front().time_ns != time_ns)
    co_return Progress();
  co_return progress;
}

// A new bucket has no index until it has imported the registry's keys.
Task<> await_import(agent::Line& line, Engine& engine, std::string bucket) {
  for (const Nanos deadline = line.now() + agent::Line::kPatience; line.now() < deadline;) {
    const agent::Reply reply =
        co_await engine.send({.kind = machine::Kind::kDescribeIndex, .key = bytes_in(bucket)});
    if (rejection_in(reply.answer()) != machine::Rejection::kNoIndex) break;
    co_await engine.pause(kBackgroundPause);
  }
  co_return Done{};
}

}  // namespace

Task<> migrate_stream(agent::Line& line, Engine& engine, StreamPointer stream, bool may_create) {
  const std::string name = stream->key();
  const agent::Reply found =
      co_await engine.send({.kind = machine::Kind::kDescribeIndex, .key = bytes_in(name)});
  const bool is_missing = found.error == DIST_REGISTRY_NOT_FOUND;
  if (!found.ok() && !refusal_of(found).is_outdated) co_return refusal_of(found);
  if (is_missing && !may_create && !stream->is_legacy)
    co_return Refusal{503, 10077, cat(agent::stream_words(name), ": there is none")};
  if (!found.ok() || stream->is_legacy) {
    std::uint64_t first = is_missing ? stream->settings.first_sequence : stream->legacy_first;
    // Revisions keep growing.
    if (stream->is_legacy && stream->is_bucket()) first = found.answer().revision.value + 1;
    first = std::clamp<std::uint64_t>(first, 1, kStreamEnd / 2);
    co_await declare(line, engine, *stream, {.settings = 0, .first = first});
    if (stream->is_bucket()) co_await await_import(line, engine, name);
  }
  const StreamState state = co_await engine.describe(name);
  for (std::uint64_t at = state.index.backfill_from; at != 0;) {
    const std::vector<agent::StoredEntry> entries =
        co_await read_heads(engine, *stream, state, at, kPageEntries);
    const std::vector<agent::Buffer> values = backfill_of(entries, *stream, line);
    for (const agent::Buffer& value : values) {
      const agent::Reply reply = co_await engine.ask({.kind = machine::Kind::kBackfill,
                                                      .key = bytes_in(name),
                                                      .value = value,
                                                      .after = state.id.value});
      at = reply.answer().value;
    }
  }
  co_return Done{};
}

Task<> migrate_consumer(Engine& engine, StreamPointer stream, ConsumerPointer consumer) {
  if (!consumer->is_legacy()) {
    const auto refusal = co_await engine.describe_group(stream->key(), consumer->name).refusal();
    if (!refusal) co_return Done{};
    if (!refusal->is_outdated) co_return *refusal;
  }
  const Progress progress = co_await progress_of(engine, stream, consumer);
  const machine::GroupDeclaration declaration{
      .start = progress.delivered + 1,
      .lasts_end = progress.lasts_end,
      .deliveries = Fields(consumer->legacy_progress).count("deliveries"),
      .pending = progress.pending};
  co_await declare(engine, *stream, *consumer, declaration);
  co_return Done{};
}

}  // namespace ringroad::gateway
