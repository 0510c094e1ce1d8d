// The requests about streams: $JS.API.INFO, STREAM.> and DIRECT.GET.>.
#include "absl/strings/escaping.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"
#include "tools/ringroad-gateway/jetstream/migration.h"
#include "tools/ringroad-gateway/jetstream/stored_message.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kStreamsMax = 10'000, kDetailsMax = 100'000;
// The stream's only copy may be away, and an info should come all the same.
constexpr Nanos kFirstTimeTimeout = seconds(1);

Refusal other_name() { return {400, 10056, "stream name in subject does not match request"}; }
Refusal no_message() { return {404, 10037, "no message found"}; }
Json success() { return {{"success", true}}; }

Json account_of(std::uint64_t bytes, std::size_t streams, std::size_t consumers) {
  return Json{{"memory", 0},
              {"storage", bytes},
              {"streams", streams},
              {"consumers", consumers},
              {"api", {{"total", 0}, {"errors", 0}}},
              {"limits",
               {{"max_memory", -1},
                {"max_storage", -1},
                {"max_streams", kStreamsMax},
                {"max_consumers", -1},
                {"max_ack_pending", -1},
                {"memory_max_stream_bytes", -1},
                {"storage_max_stream_bytes", -1},
                {"max_bytes_required", false}}}};
}

Json state_of(const machine::IndexItem& index, std::uint64_t first_time_ns, std::size_t consumers) {
  Json state = {{"messages", index.entries},
                {"bytes", index.bytes},
                {"first_seq", index.last == 0 ? 0 : index.first},
                {"first_ts", time_text(Nanos(first_time_ns))},
                {"last_seq", index.last},
                {"last_ts", time_text(Nanos(index.last_time_ns))},
                {"num_subjects", index.subjects},
                {"consumer_count", consumers}};
  if (const std::uint64_t deleted = index.last + 1 - index.first - index.entries)
    state["num_deleted"] = deleted;
  return state;
}

// Adds a page of the subjects that match to `info`.
Task<> add_subjects(Engine& engine, std::string stream, std::string pattern, std::uint64_t offset,
                    Json& info) {
  std::uint64_t total = 0;
  std::string after;
  for (bool more = true; more;) {
    agent::Buffer search;
    machine::append_item(machine::SubjectSearch{bytes_in(pattern), bytes_in(after)}, search);
    const agent::Reply reply = co_await engine.ask(
        {.kind = machine::Kind::kListSubjects, .key = bytes_in(stream), .value = search});
    machine::AnswerReader reader = reply.reader();
    for (machine::LogItem item; reader.take(item);) {
      after = text_in(item.payload);
      total += item.position.value == 0 ? 0 : 1;
      if (item.position.value == 0 || total <= offset || total > offset + kDetailsMax) continue;
      info["state"]["subjects"][after] = item.position.value;
    }
    more = reader.answer().more;
  }
  info.update({{"total", total}, {"offset", offset}, {"limit", kDetailsMax}});
  co_return Done{};
}

Task<> add_deleted(Engine& engine, std::string stream, Json& info) {
  machine::PositionItem first, last;
  for (std::uint64_t from = 1, count = 0; from != 0;) {
    const agent::Reply reply = co_await engine.ask({.kind = machine::Kind::kDescribeIndex,
                                                    .key = bytes_in(stream),
                                                    .position = machine::LogPosition{from}});
    machine::AnswerReader reader = reply.reader();
    if (machine::IndexItem index; !reader.take(index)) co_return unavailable();
    while (reader.take(first) && reader.take(last)) {
      for (from = first.position; from <= last.position; ++from) {
        if (++count > kDetailsMax)
          co_return bad_request(not_offered("details of over 100000 deletions"));
        info["state"]["deleted"].push_back(from);
      }
    }
    if (!reader.answer().more) from = 0;
  }
  co_return Done{};
}

// Members have no tags. As in nats-server, a placement means nothing to a cluster of one.
Task<> check_placement(Engine& engine, const StreamSettings& settings, bool sets_copies,
                       StreamPointer old) {
  const auto placement_of = [](const StreamSettings& one) {
    return Fields(one.json).object("placement");
  };
  const Json placement = placement_of(settings);
  const bool is_placed = (old == nullptr || placement != placement_of(old->settings)) &&
                         (Fields(placement).is_set("tags") || Fields(placement).is_set("cluster"));
  const std::uint64_t replicas = sets_copies ? Fields(settings.json).count("num_replicas") : 1;
  if (replicas <= 1 && !is_placed) co_return Done{};
  const std::uint64_t members = co_await engine.count_members();
  if (members == 1 && replicas > 1)
    co_return Refusal{500, 10074, "replicas > 1 not supported in non-clustered mode"};
  const std::string lack = is_placed && members > 1 ? "members have no tags or cluster names"
                           : members != 0 && members < replicas
                               ? cat("the cluster has ", members, " members")
                               : "";
  if (lack.empty()) co_return Done{};
  co_return Refusal{400, 10005, cat("no suitable peers for placement: ", lack)};
}

}  // namespace

Task<Json> JetStream::account_info(Request& request) {
  std::set<std::string, std::less<>> keys;
  std::uint64_t bytes = 0, consumers = 0;
  for (const StreamPointer& stream : streams_for(request)) {
    keys.insert(stream->key());
    consumers += consumers_of(stream->settings.name).size();
  }
  for (auto next = keys.begin(); next != keys.end();) {
    const std::string end = agent::end_of(next->substr(0, 2));
    const agent::Reply reply = co_await engine_.ask(
        {.kind = machine::Kind::kListStreams, .key = bytes_in(*next), .end = bytes_in(end)});
    machine::AnswerReader reader = reply.reader();
    for (machine::StreamItem item; reader.take(item); next = keys.upper_bound(text_in(item.name))) {
      bytes += keys.contains(text_in(item.name)) ? item.bytes : 0;
    }
    if (!reader.answer().more) next = keys.lower_bound(end);
  }
  co_return account_of(bytes, keys.size(), consumers);
}

// ---- making and changing ----

// Its usual topic may belong to a stream that has other subjects. Empty: its name is none.
std::string JetStream::free_topic(Stream stream) const {
  const auto is_taken = [&](const auto& other) { return other.second->topic == stream.topic; };
  stream.topic = stream.settings.first_topic();
  for (int i = 1;; ++i) {
    const bool is_name = agent::fault_of_name(stream.topic, stream.is_bucket()).empty();
    if (is_name && (stream.is_bucket() || std::ranges::none_of(streams_, is_taken)))
      return stream.topic;
    if (stream.is_bucket() || (!is_name && i > 1)) return "";
    stream.topic = i == 1 ? stream.settings.name : cat(stream.settings.name, ".", i);
  }
}

Task<Json> JetStream::create_stream(Request& request) {
  Stream stream{.created = time_text(line_.wall_clock()),
                .creator = request.letter.permissions.identity,
                .revision = stream_records_.revision_of(request.stream_name)};
  if (const auto refusal = read_settings(request.json, stream.settings)) co_return *refusal;
  if (stream.settings.name != request.stream_name) co_return other_name();
  if (stream.settings.is_sealed)
    co_return bad_stream("stream configuration for create can not be sealed");
  if (const StreamPointer old = find_stream(request.stream_name)) {
    if (!old->lets_see(request.letter.permissions)) co_return old->denied();
    if (old->is_migrated ? !is_same_request(old->settings, stream.settings)
                         : old->settings.json != stream.settings.json)
      co_return Refusal{400, 10058, "stream name already in use with a different configuration"};
    co_await engine_.await_publishers();
    co_return co_await info_of(old, false);
  }
  const auto is_own = [&](const auto& other) { return other.second->creator == stream.creator; };
  if (!has_space(kStreamsMax, streams_.size(), std::ranges::count_if(streams_, is_own)))
    co_return Refusal{400, 10027, "maximum number of streams reached"};
  stream.topic = free_topic(stream);
  if (stream.topic.empty()) co_return bad_stream("the stream's name is too long, or no UTF-8");
  co_return co_await write_stream(request, stream, stream.settings.copies != 0);
}

Task<Json> JetStream::update_stream(Request& request) {
  const StreamSettings& old = request.stream->settings;
  Stream stream = *request.stream;
  if (const auto refusal = read_settings(request.json, stream.settings)) co_return *refusal;
  if (stream.settings.name != request.stream_name) co_return other_name();
  if (const auto refusal = fault_of_change(old, stream.settings)) co_return *refusal;
  // Retention by interest would drop what these still need.
  if (std::ranges::any_of(consumers_of(old.name), &ConsumerRecord::is_legacy)) co_return outdated();
  // Clients send back the num_replicas that they were shown, though they never asked for it.
  const bool sets_copies = old.json["num_replicas"] != stream.settings.json["num_replicas"];
  Json info = co_await write_stream(request, stream, sets_copies);
  // Also for a repeated update: the first attempt may have ended after it wrote the record.
  const Nanos window = stream.settings.duplicate_window;
  if (window > Nanos{} && (window < old.duplicate_window || old.json == stream.settings.json))
    co_await engine_.shorten_key_window(stream.key(), window);
  co_return info;
}

Task<Json> JetStream::write_stream(Request& request, Stream stream, bool sets_copies) {
  const StreamSettings& settings = stream.settings;
  const Permissions& may = request.letter.permissions;
  if (!stream.lets_manage(may)) co_return stream.denied();
  if (stream.is_bucket() && stream.revision == 0 && settings.json["retention"] == "workqueue")
    co_return bad_stream(not_offered("a bucket that is a work queue"));
  // A stored stream may have it, and clients send a stream's settings back with each update.
  const auto has_mirror_direct = [](const Stream* one) {
    return one != nullptr && Fields(one->settings.json).is_set("mirror_direct");
  };
  if (has_mirror_direct(&stream) && !has_mirror_direct(request.stream.get()))
    co_return bad_stream(not_offered("mirror_direct"));
  for (const std::string& subject : settings.subjects) {
    if (!stream.is_bucket() && !may.allow(Right::kFollow, subject)) {
      co_return Refusal{403, 10003, cat("/rights does not let this client follow ", subject)};
    }
    // Such a stream can make the publishes of others fail.
    if (!stream.is_bucket() && (stream.is_queue() || settings.discards_new || settings.is_sealed) &&
        !may.allow(stream.write_right(), subject)) {
      co_return Refusal{403, 10003, cat("/rights does not let this client write to ", subject)};
    }
    const auto overlaps = [&](const std::string& one) { return overlap(subject, one); };
    for (const auto& [name, other] : streams_) {
      if (name != settings.name && std::ranges::any_of(other->settings.subjects, overlaps)) {
        co_return Refusal{400, 10065, "subjects overlap with an existing stream"};
      }
    }
  }
  const std::uint64_t checked_revision = stream_records_.next_revision();
  co_await check_placement(engine_, settings, sets_copies, request.stream);
  machine::IndexDeclaration declaration{
      .record = {.folder_revision = checked_revision},
      .settings = machine::kSetsWhenFull | machine::kSetsBytes | machine::kSetsAge,
      .first = settings.first_sequence};
  // Clients ask for one replica of a bucket or an object store by default.
  if (sets_copies && !stream.is_bucket() && !settings.subjects.front().starts_with("$O.")) {
    declaration.keep.copies = static_cast<std::uint8_t>(settings.copies);
    declaration.settings |= machine::kSetsCopies;
  }
  co_await declare(line_, engine_, stream, declaration);
  co_await catch_up();
  co_await engine_.await_publishers();
  const StreamPointer written = std::make_shared<Stream>(stream);
  co_return co_await info_of(written, false);
}

Task<Json> JetStream::delete_stream(Request& request) {
  co_await declare(line_, engine_, *request.stream, {.removes = true});
  co_await catch_up();
  co_return success();
}

Task<Json> JetStream::purge_stream(Request& request) {
  Fields fields(request.json);
  const std::string key = request.stream->key(), filter = fields.text("filter");
  std::uint64_t end = fields.count("seq");
  const std::uint64_t keep = fields.count("keep");
  if (!fields.are_right() || (end != 0 && keep != 0) || (!filter.empty() && !is_pattern(filter)))
    co_return bad_request();
  if (request.stream->settings.is_sealed) co_return sealed();
  if (request.stream->settings.denies_purge)
    co_return Refusal{500, 10110, "stream purge not permitted"};
  if (keep != 0) {
    const Engine::Search search{
        .skip = static_cast<std::uint32_t>(std::min<std::uint64_t>(keep - 1, UINT32_MAX))};
    const agent::StoredEntry first_kept = co_await engine_.find(key, filter, search);
    end = std::max<std::uint64_t>(first_kept.position, 1);
  } else if (end == 0) {
    const StreamState state = co_await engine_.describe(key);
    end = state.index.last + 1;
  }
  const std::uint64_t purged = co_await engine_.erase(key, filter, 1, end - 1);
  Json answer = success();
  answer["purged"] = purged;
  co_return answer;
}

Task<Json> JetStream::delete_message(Request& request) {
  const std::uint64_t sequence = Fields(request.json).count("seq");
  if (request.stream->settings.is_sealed) co_return sealed();
  if (request.stream->settings.denies_delete)
    co_return Refusal{500, 10057, "message delete not permitted"};
  const std::uint64_t first = std::max<std::uint64_t>(sequence, 1);
  const std::uint16_t flags = Fields(request.json).flag("no_erase") ? 0 : machine::kFromFiles;
  const std::uint64_t count =
      co_await engine_.erase(request.stream->key(), std::string(), first, sequence, flags);
  if (count > 0) co_return success();
  const StreamState state = co_await engine_.describe(request.stream->key());
  if (sequence < state.index.first || sequence > state.index.last)
    co_return Refusal{500, 10057, "no message found"};
  co_return Refusal{400, 10043, cat("sequence ", sequence, " not found")};
}

// ---- looking ----

// Without `needs_index` it does not wait for a backfill, and the subjects may be too few.
Task<Json> JetStream::info_of(StreamPointer stream, bool needs_index) {
  const StreamState state = co_await engine_.describe(stream->key());
  if (state.index.backfill_end != 0) {
    if (needs_index) co_return outdated();
    migration_of(stream->settings.name, false);
  }
  agent::Fetch fetch{.stream = stream->key(), .id = state.id, .wants_data = false};
  if (state.index.entries > 0) fetch.ranges.emplace_back(state.index.first, state.index.first);
  auto first = engine_.fetch(fetch, kFirstTimeTimeout + line_.write_time());
  co_await first.refusal();
  first.value().resize(1);
  Json info;
  info["config"] = stream->settings.json;
  info["created"] = stream->created;
  info["state"] = state_of(state.index, first.value().front().time_ns,
                           consumers_of(stream->settings.name).size());
  info["ts"] = time_text(line_.wall_clock());
  co_return info;
}

Task<Json> JetStream::stream_info(Request& request) {
  Fields fields(request.json);
  const std::string key = request.stream->key(), pattern = fields.text("subjects_filter");
  Json info = co_await info_of(request.stream, true);
  if (fields.flag("deleted_details")) co_await add_deleted(engine_, key, info);
  if (pattern.empty()) co_return info;
  if (!request.stream->lets_read(request.letter.permissions)) co_return request.stream->denied();
  if (!is_pattern(pattern)) co_return bad_request();
  co_await add_subjects(engine_, key, pattern, fields.count("offset"), info);
  co_return info;
}

std::vector<StreamPointer> JetStream::streams_for(const Request& request) const {
  const std::string subject = Fields(request.json).text("subject", ">");
  const auto overlaps = [&](const std::string& one) { return overlap(subject, one); };
  std::vector<StreamPointer> found;
  for (const auto& [name, stream] : streams_) {
    if (stream->lets_see(request.letter.permissions) &&
        std::ranges::any_of(stream->settings.subjects, overlaps))
      found.push_back(stream);
  }
  return found;
}

Task<Json> JetStream::stream_names(Request& request) {
  std::vector<StreamPointer> all = streams_for(request);
  Json page = page_of(request, "streams", all);
  for (const StreamPointer& stream : all) page["streams"].push_back(stream->settings.name);
  co_return page;
}

Task<Json> JetStream::list_streams(Request& request) {
  std::vector<StreamPointer> all = streams_for(request);
  Json page = page_of(request, "streams", all);
  std::deque<Task<Json>> infos;
  for (const StreamPointer& stream : all) infos.push_back(info_of(stream, false));
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::optional<Refusal> refusal = co_await infos[i].refusal();
    if (refusal && !refusal->is_outdated) co_return *refusal;
    if (refusal) {
      co_await await_migration(all[i]->settings.name);
      Json info = co_await info_of(all[i], false);
      infos[i].value() = std::move(info);
    }
    page["streams"].push_back(std::move(infos[i].value()));
  }
  co_return page;
}

// ---- single messages ----

Task<agent::StoredEntry> JetStream::find_message(Request& request) {
  Fields fields(request.json);
  const std::string last_of = fields.text("last_by_subj", std::string(request.rest));
  const std::string filter = fields.text("next_by_subj", last_of);
  const std::uint64_t sequence = fields.count("seq");
  const bool is_forwards = sequence != 0 || fields.is_set("next_by_subj");
  if (!fields.are_right() || last_of.empty() != is_forwards) co_return bad_request();
  if (fields.is_set("batch") || fields.is_set("start_time"))
    co_return bad_request(not_offered("batch and start_time"));
  if (!filter.empty() && !is_pattern(filter)) co_return no_message();
  const Engine::Search search{is_forwards ? std::max<std::uint64_t>(sequence, 1) : kStreamEnd,
                              !is_forwards, true};
  // A large message can be replaced while it is read.
  for (std::uint64_t lost = 0;;) {
    agent::StoredEntry entry = co_await engine_.find(request.stream->key(), filter, search);
    if (entry.position == 0 || entry.position == lost ||
        (filter.empty() && entry.position != sequence))
      co_return no_message();
    if (!entry.is_lost) co_return entry;
    lost = entry.position;
  }
}

Task<Json> JetStream::get_message(Request& request) {
  const agent::StoredEntry entry = co_await find_message(request);
  const std::string key = request.stream->key();
  const StoredMessage stored = StoredMessage::of(entry, key);
  Json answer;
  Json& message = answer["message"];
  message["subject"] = stored.subject;
  message["seq"] = entry.position;
  message["time"] = time_text(Nanos(entry.time_ns));
  if (!stored.headers.empty()) message["hdrs"] = absl::Base64Escape(stored.headers);
  if (!stored.data.empty())
    message["data"] = absl::Base64Escape({stored.data.data(), stored.data.size()});
  co_return answer;
}

Task<Json> JetStream::get_directly(Request& request) {
  const agent::StoredEntry entry = co_await find_message(request);
  const std::string key = request.stream->key();
  StoredMessage stored = StoredMessage::of(entry, key);
  add_header(stored.headers, "Nats-Stream", request.stream_name);
  add_header(stored.headers, "Nats-Subject", stored.subject);
  add_header(stored.headers, "Nats-Sequence", cat(entry.position));
  add_header(stored.headers, "Nats-Time-Stamp", time_text(Nanos(entry.time_ns)));
  outlet_.send(request.letter.message.reply,
               {.headers = std::move(stored.headers), .data = std::string(stored.data)});
  co_return Json();
}

}  // namespace ringroad::gateway
