// The requests about streams: $JS.API.INFO, STREAM.> and DIRECT.GET.>.
#include "absl/strings/escaping.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kStreamsMax = 10'000, kSubjectsShownMax = 100'000;

// Each change of a work queue's gateway costs its jobs in work an attempt. max_deliver comes first.
constexpr std::uint32_t kJobAttemptsMax = 100;

Refusal other_name() { return {400, 10056, "stream name in subject does not match request"}; }
Refusal purge_failed(std::string why) { return {500, 10110, std::move(why)}; }

Filter filter_of(const std::string& pattern) {
  return pattern.empty() ? Filter{} : Filter{pattern};
}

}  // namespace

JetStream::Answer JetStream::account_info(Request& request) {
  std::size_t consumers = 0;
  const std::vector<Stream*> streams = streams_for(request);
  for (const Stream* const stream : streams) consumers += stream->consumers.size();
  std::uint64_t bytes = 0;
  for (const Stream* const stream : streams) {
    if (stream->settings.kind == Kind::kBucket) {
      bytes += stream->store->state().bytes;
    } else if (const auto described = describe(agent_, stream->agent_kind(), stream->topic)) {
      bytes += described->bytes;
    }
  }
  return Json{{"memory", 0},
              {"storage", bytes},
              {"streams", streams.size()},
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

// ---- making and changing ----

JetStream::Answer JetStream::create_stream(Request& request) {
  Stream stream{.created = time_text(wall_clock_now())};
  if (const auto refusal = read_settings(request.json, stream.settings)) return refusal->json();
  if (stream.settings.name != request.stream) return other_name().json();
  stream.topic = stream.settings.first_topic();
  if (Stream* const old = find_stream(request.stream)) {
    if (!old->lets_see(request.letter.permissions)) return denied(*old).json();
    if (old->settings.json != stream.settings.json) {
      return Refusal{400, 10058, "stream name already in use with a different configuration"}
          .json();
    }
    if (old->lets_manage(request.letter.permissions)) {  // an agent may have removed its topic
      stream.topic = old->topic;
      if (const auto refusal = declare(stream)) return refusal->json();
    }
    return info_of(*old, true);
  }
  if (streams_.size() >= kStreamsMax) {
    return Refusal{400, 10027, "maximum number of streams reached"}.json();
  }
  return write_stream(request, stream);
}

JetStream::Answer JetStream::update_stream(Request& request) {
  const Stream* const old = find_stream(request.stream);
  if (old == nullptr) return no_stream().json();
  if (!old->lets_manage(request.letter.permissions)) return denied(*old).json();
  Stream stream{
      .created = old->created, .topic = old->topic, .first = old->first, .revision = old->revision};
  if (const auto refusal = read_settings(request.json, stream.settings)) return refusal->json();
  if (stream.settings.name != request.stream) return other_name().json();
  const bool has_other_kind = stream.settings.kind != old->settings.kind;
  if (has_other_kind || stream.settings.json["storage"] != old->settings.json["storage"]) {
    const char* const what = has_other_kind ? "retention policy" : "storage type";
    return Refusal{500, 10052, cat("stream configuration update can not change ", what)}.json();
  }
  // What max_msgs has hidden stays so under a higher limit.
  if (old->settings.messages_max != 0) {
    if (!old->store->catch_up()) return unavailable().json();
    stream.first = std::max(stream.first, old->store->state().first);
  }
  return write_stream(request, stream);
}

// `stream` is not yet among the streams.
JetStream::Answer JetStream::write_stream(const Request& request, Stream& stream) {
  const StreamSettings& settings = stream.settings;
  const Permissions& may = request.letter.permissions;
  if (!stream.lets_manage(may)) return denied(stream).json();
  for (const std::string& subject : settings.subjects) {
    if (settings.kind != Kind::kBucket && !may.allow(Right::kFollow, subject)) {
      return Refusal{403, 10003, cat("/rights does not let this client follow ", subject)}.json();
    }
    for (const auto& [name, other] : streams_) {
      const auto overlaps = [&](const std::string& one) { return overlap(subject, one); };
      if (name != settings.name &&
          (other.topic == stream.topic || std::ranges::any_of(other.settings.subjects, overlaps))) {
        return Refusal{400, 10065, "subjects overlap with an existing stream"}.json();
      }
    }
  }
  if (const auto refusal = declare(stream)) return refusal->json();
  const Records::Written written = save(stream);
  // Another gateway was faster, perhaps with the same wish.
  if (!written.ok() && written.error != DIST_REGISTRY_COMPARE_FAILED) return unavailable().json();
  if (!catch_up()) return unavailable().json();
  Stream* const made = find_stream(settings.name);
  if (made == nullptr || made->settings.json != settings.json) return unavailable().json();
  return info_of(*made, true);
}

// Gives the stream's topic or queue its limits. What the stream does not ask for stays as it is.
std::optional<Refusal> JetStream::declare(const Stream& stream) {
  const StreamSettings& settings = stream.settings;
  if (settings.kind == Kind::kBucket) return std::nullopt;
  const auto described = describe(agent_, stream.agent_kind(), stream.topic);
  if (!described) return Refusal{500, 10049, dist_agent_last_error()};
  dist_agent_keep_t keep{};
  const bool is_there = described->keep.bytes_max != 0, is_queue = settings.kind == Kind::kQueue;
  // Clients send back the num_replicas that they were shown, though they never asked for it.
  const Stream* const old = is_there ? find_stream(settings.name) : nullptr;
  if (old == nullptr ? settings.copies != 0
                     : old->settings.json["num_replicas"] != settings.json["num_replicas"]) {
    keep.copies = settings.copies == 0 ? DIST_AGENT_ALL_COPIES : settings.copies;
  }
  if (!is_there && is_queue) keep.attempts_max = kJobAttemptsMax;
  keep.bytes_max = settings.bytes_max == 0 ? UINT64_MAX : settings.bytes_max;
  keep.age_max_ms = static_cast<std::uint64_t>(settings.age_max.count + 999'999) / 1'000'000;
  if (keep.age_max_ms == 0) keep.age_max_ms = DIST_AGENT_NO_AGE;
  keep.when_full = is_queue ? DIST_AGENT_REFUSE : DIST_AGENT_DROP_OLDEST;
  if (dist_agent_declare(agent_, stream.agent_kind(), stream.topic.c_str(), &keep,
                         kClusterPatienceMs) == DIST_AGENT_OK) {
    return std::nullopt;
  }
  return Refusal{500, 10049, dist_agent_last_error()};
}

Records::Written JetStream::save(const Stream& stream) {
  const Json record = {{"config", stream.settings.json},
                       {"created", stream.created},
                       {"topic", stream.topic},
                       {"first", stream.first}};
  return records_.put("streams/" + stream.settings.name, text_of(record), stream.revision);
}

// The topic goes first: if this is cut short, the stream can still be deleted again.
JetStream::Answer JetStream::delete_stream(Request& request) {
  const Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return no_stream().json();
  if (!stream->lets_manage(request.letter.permissions)) return denied(*stream).json();
  if (stream->settings.kind == Kind::kBucket) {
    if (!records_.remove_below("kv/" + request.stream.substr(3)).ok()) return unavailable().json();
  } else {
    const dist_agent_error_t error = dist_agent_remove(
        agent_, stream->agent_kind(), stream->topic.c_str(), nullptr, kClusterPatienceMs);
    if (error != DIST_AGENT_OK && error != DIST_AGENT_NOT_FOUND) {
      return Refusal{500, 10050, dist_agent_last_error()}.json();
    }
  }
  if (!records_.remove_below("consumers/" + request.stream).ok() ||
      records_.remove("streams/" + request.stream).error < 0 || !catch_up()) {
    return unavailable().json();
  }
  return Json{{"success", true}};
}

JetStream::Answer JetStream::purge_stream(Request& request) {
  Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return no_stream().json();
  if (!stream->lets_manage(request.letter.permissions)) return denied(*stream).json();
  Fields fields(request.json);
  const Filter filter = filter_of(fields.text("filter"));
  const std::uint64_t before = fields.count("seq"), keep = fields.count("keep");
  if (!fields.are_right() || (before != 0 && keep != 0)) return bad_request().json();
  if (stream->settings.denies_purge) return purge_failed("stream purge not permitted").json();
  if (stream->settings.kind == Kind::kBucket && before == 0) {
    return purge_bucket(*stream, filter, keep);
  }
  if (stream->settings.kind != Kind::kTopic || !filter.empty()) {
    return purge_failed(not_offered("purges of work queues, or by subject")).json();
  }
  Store& store = *stream->store;
  if (!store.catch_up()) return unavailable().json();
  const std::uint64_t had = *store.count(0), behind = store.last() + 1;
  const std::uint64_t first = before != 0 ? std::min(before, behind) : behind - std::min(keep, had);
  const std::uint64_t purged = had - *store.count(first - 1);
  const Stream changed{.settings = stream->settings,
                       .created = stream->created,
                       .topic = stream->topic,
                       .first = std::max(first, stream->first),
                       .revision = stream->revision};
  if (!save(changed).ok() || !catch_up()) return unavailable().json();
  return Json{{"success", true}, {"purged", purged}};
}

JetStream::Answer JetStream::purge_bucket(Stream& stream, const Filter& filter,
                                          std::uint64_t keep) {
  std::vector<std::pair<std::string, std::uint64_t>> keys;
  stream.store->visit(0, [&](std::uint64_t sequence, std::string_view subject) {
    if (passes(filter, subject)) keys.emplace_back(key_of(stream, subject), sequence);
    return true;
  });
  keys.resize(keys.size() - std::min(keep, keys.size()));
  std::size_t purged = 0;
  for (const auto& [key, revision] : keys) {
    const Records::Written written = records_.remove(key, revision);
    if (written.error < 0) return unavailable().json();
    purged += written.ok();
  }
  return Json{{"success", true}, {"purged", purged}};
}

JetStream::Answer JetStream::delete_message(Request& request) {
  if (find_stream(request.stream) == nullptr) return no_stream().json();
  return Refusal{500, 10057, not_offered("deletion of single messages")}.json();
}

// ---- looking ----

// `may_be_brief`: it does not wait until a long topic is read.
Json JetStream::info_of(Stream& stream, bool may_be_brief) {
  std::optional<StoreState> brief;
  if (may_be_brief && stream.settings.kind == Kind::kTopic) {
    brief = stream.topic_store().glance();
    if (!brief && !stream.topic_store().is_followed()) rest_unused_stream();
  }
  if (!brief && !stream.store->catch_up()) return unavailable().json();
  const StoreState state = brief ? *brief : stream.store->state();
  return {{"config", stream.settings.json},
          {"created", stream.created},
          {"state",
           {{"messages", state.messages},
            {"bytes", state.bytes},
            {"first_seq", state.first},
            {"first_ts", time_text(state.first_time)},
            {"last_seq", state.last},
            {"last_ts", time_text(state.last_time)},
            {"num_subjects", state.subjects},
            {"consumer_count", stream.consumers.size()}}}};
}

JetStream::Answer JetStream::stream_info(Request& request) {
  Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return no_stream().json();
  const Permissions& may = request.letter.permissions;
  if (!stream->lets_see(may)) return denied(*stream).json();
  Json info = info_of(*stream, false);
  const Filter filter = filter_of(Fields(request.json).text("subjects_filter"));
  if (filter.empty() || info.contains("error")) return info;
  if (!stream->lets_read(may)) return denied(*stream).json();
  if (stream->settings.kind == Kind::kQueue) {
    return bad_request(not_offered("the subjects of a work queue")).json();
  }
  std::map<std::string, std::uint64_t> counts;
  stream->store->visit(0, [&](std::uint64_t, std::string_view subject) {
    if (passes(filter, subject)) ++counts[std::string(subject)];
    return counts.size() <= kSubjectsShownMax;
  });
  if (counts.size() > kSubjectsShownMax) {
    return Refusal{500, 10117, "subject details would exceed maximum allowed"}.json();
  }
  info.update({{"total", counts.size()}, {"offset", 0}, {"limit", kSubjectsShownMax}});
  if (!counts.empty()) info["state"]["subjects"] = counts;
  return info;
}

std::vector<JetStream::Stream*> JetStream::streams_for(const Request& request) {
  const std::string subject = Fields(request.json).text("subject", ">");
  const Permissions& may = request.letter.permissions;
  const auto overlaps = [&](const std::string& one) { return overlap(subject, one); };
  std::vector<Stream*> found;
  for (auto& [name, stream] : streams_) {
    if (stream.lets_see(may) && std::ranges::any_of(stream.settings.subjects, overlaps)) {
      found.push_back(&stream);
    }
  }
  return found;
}

JetStream::Answer JetStream::stream_names(Request& request) {
  const std::vector<Stream*> all = streams_for(request);
  return page_of(request, "streams", all.size(),
                 [&](std::size_t i) { return Json(all[i]->settings.name); });
}

JetStream::Answer JetStream::list_streams(Request& request) {
  const std::vector<Stream*> all = streams_for(request);
  return page_of(request, "streams", all.size(),
                 [&](std::size_t i) { return info_of(*all[i], true); });
}

// ---- single messages ----

const Entry* JetStream::find_entry(Request& request, Refusal& refusal) {
  const auto fail = [&](Refusal why) { return refusal = std::move(why), nullptr; };
  Fields fields(request.json);
  const std::string last_of = fields.text("last_by_subj", std::string(request.rest));
  const Filter next_of = filter_of(fields.text("next_by_subj"));
  std::uint64_t sequence = fields.count("seq");
  if (!fields.are_right() || last_of.empty() == (sequence == 0 && next_of.empty())) {
    return fail(bad_request());
  }
  Stream* stream = find_stream(request.stream);
  const bool is_key =
      stream != nullptr && stream->settings.kind == Kind::kBucket && is_literal(last_of);
  if (is_key && passes(stream->settings.subjects, last_of)) {  // it takes no write to catch up
    const Records::Written found = records_.look_up(key_of(*stream, last_of));
    if (found.error < 0 || !records_.await(found.revision)) return fail(unavailable());
    sequence = found.revision;
    apply_changes();
  } else if (!catch_up()) {
    return fail(unavailable());
  }
  stream = find_stream(request.stream);
  if (stream == nullptr) return fail(no_stream());
  if (!stream->lets_read(request.letter.permissions)) return fail(denied(*stream));
  if (stream->settings.kind == Kind::kQueue) {
    return fail(bad_request(not_offered("single messages of a work queue")));
  }
  Store& store = *stream->store;
  if (!store.catch_up()) return fail(unavailable());
  if (is_literal(last_of)) {
    if (!is_key || sequence != 0) sequence = store.last_of(last_of);
  } else if (!last_of.empty() || !next_of.empty()) {
    const Filter filter = last_of.empty() ? next_of : Filter{last_of};
    store.visit(std::max<std::uint64_t>(std::exchange(sequence, 0), 1) - 1,
                [&](std::uint64_t one, std::string_view subject) {
                  if (passes(filter, subject)) sequence = one;
                  return sequence == 0 || !last_of.empty();
                });
  }
  if (const Entry* const entry = store.get(sequence)) return entry;
  return fail(store.has(sequence) ? unavailable() : Refusal{404, 10037, "no message found"});
}

JetStream::Answer JetStream::get_message(Request& request) {
  Refusal refusal;
  const Entry* const entry = find_entry(request, refusal);
  if (entry == nullptr) return refusal.json();
  Json message = {
      {"subject", entry->subject}, {"seq", entry->sequence}, {"time", time_text(entry->time)}};
  if (!entry->headers.empty()) message["hdrs"] = absl::Base64Escape(entry->headers);
  if (!entry->data.empty()) message["data"] = absl::Base64Escape(entry->data);
  return Json{{"message", std::move(message)}};
}

JetStream::Answer JetStream::get_directly(Request& request) {
  Refusal refusal;
  OwnedMessage message;
  if (const Entry* const entry = find_entry(request, refusal)) {
    message = {.headers = entry->headers, .data = entry->data};
    add_header(message.headers, "Nats-Stream", request.stream);
    add_header(message.headers, "Nats-Subject", entry->subject);
    add_header(message.headers, "Nats-Sequence", cat(entry->sequence));
    add_header(message.headers, "Nats-Time-Stamp", time_text(entry->time));
  } else if (refusal.number == no_stream().number || refusal.status == 503) {
    message.headers = kNoResponders;
  } else {
    message.headers = status_headers(refusal.status == 404 ? "404 Message Not Found"
                                                           : cat("408 ", refusal.description));
  }
  send(request.reply_to(), std::move(message));
  return std::nullopt;
}

}  // namespace ringroad::gateway
