// The requests about consumers, their acknowledgements, and which gateway runs each.
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/core/peers.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

// After a gateway has died, what was acknowledged within this time may be delivered again.
constexpr Nanos kSaveInterval = milliseconds(200);
constexpr Nanos kOwnerPatience = seconds(3);
constexpr std::size_t kConsumersMax = 10'000, kPassedMax = 65'536, kPassedBytesMax = 64 << 20;

std::string record_key(const std::string& stream, const std::string& consumer) {
  return cat("consumers/", stream, "/", consumer);
}

}  // namespace

// ---- requests ----

JetStream::Answer JetStream::create_consumer(Request& request) {
  Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return no_stream().json();
  const Permissions& may = request.letter.permissions;
  if (!stream->lets_read(may)) return denied(*stream).json();
  Fields fields(request.json);
  const Json config = fields.object("config");
  const std::string action = fields.text("action");
  ConsumerSettings settings;
  if (const auto refusal = read_settings(config, stream->settings, settings))
    return refusal->json();
  const std::string& target = settings.deliver_subject;
  if (!target.empty() && !may.allow_answers_to(target)) {
    return Refusal{403, 10003, cat("/rights does not let this client publish and call ", target)}
        .json();
  }
  const std::string named = Fields(config).text("durable_name", Fields(config).text("name"));
  if (!named.empty() && !request.consumer.empty() && named != request.consumer) {
    return Refusal{400, 10017, "consumer name in subject does not match durable name in request"}
        .json();
  }
  if (request.consumer.empty()) {
    request.consumer = named.empty() ? cat(absl::Hex(random_seed())) : named;
  }
  if (!is_asset_name(request.consumer)) {
    return Refusal{400, 10103, "consumer durable name can not contain '.', '*', '>'"}.json();
  }
  settings.json["name"] = request.consumer;
  const auto old = stream->consumers.find(request.consumer);
  if (old == stream->consumers.end()) {
    if (action == "update") return Refusal{400, 10149, "consumer does not exist"}.json();
    return make_consumer(request, *stream, std::move(settings));
  }
  if (old->second.settings.json == settings.json) return consumer_info(request);
  if (action == "create") return Refusal{400, 10148, "consumer already exists"}.json();
  if (const auto refusal = fault_of_change(old->second.settings, settings)) return refusal->json();
  std::optional<Refusal> refusal;
  ConsumerRecord* const record = reach(request, refusal);
  if (record == nullptr) return refusal ? Answer(refusal->json()) : std::nullopt;
  std::swap(record->settings, settings);
  if (!save(*stream, request.consumer, *record)) {
    record->settings = std::move(settings);
    return unavailable().json();
  }
  record->running->change(record->settings);
  return info_of(*stream, request.consumer, *record);
}

JetStream::Answer JetStream::make_consumer(const Request& request, Stream& stream,
                                           ConsumerSettings settings) {
  const std::uint64_t limit = stream.settings.consumers_max;
  if (stream.consumers.size() >= (limit == 0 ? kConsumersMax : std::min(limit, kConsumersMax))) {
    return Refusal{400, 10026, "maximum consumers limit reached"}.json();
  }
  if (stream.settings.kind == Kind::kQueue && !stream.consumers.empty()) {
    return Refusal{400, 10099, "multiple non-filtered consumers not allowed on workqueue stream"}
        .json();
  }
  ConsumerRecord record{.settings = settings,
                        .created = time_text(wall_clock_now()),
                        .running = std::make_unique<Consumer>(
                            request.stream, request.consumer, std::move(settings), *stream.store,
                            static_cast<Outlet&>(*this), monotonic_now())};
  if (!stream.store->catch_up() || !record.running->begin()) return unavailable().json();
  if (!save(stream, request.consumer, record)) {
    record.revision = records_.look_up(record_key(request.stream, request.consumer)).revision;
    if (record.revision > records_.caught_up_to()) {  // another worker has just made it
      mailbox_.put(request.letter);
      return std::nullopt;
    }
    // An earlier record is none that a gateway takes. It may be left from a deleted stream.
    if (record.revision == 0 || !save(stream, request.consumer, record))
      return unavailable().json();
  }
  return info_of(stream, request.consumer, stream.consumers[request.consumer] = std::move(record));
}

Json JetStream::info_of(Stream& stream, const std::string& name, ConsumerRecord& record) {
  if (!stream.store->catch_up()) return unavailable().json();
  Json info;
  if (record.running != nullptr) {
    info = record.running->state();
  } else {
    Consumer saved(stream.settings.name, name, record.settings, *stream.store, *this, {});
    saved.resume(record.progress, {});
    info = saved.state();
  }
  info.update({{"stream_name", stream.settings.name},
               {"name", name},
               {"created", record.created},
               {"config", record.settings.json}});
  return info;
}

JetStream::Answer JetStream::consumer_info(Request& request) {
  std::optional<Refusal> refusal;
  ConsumerRecord* const record = reach(request, refusal);
  if (record == nullptr) return refusal ? Answer(refusal->json()) : std::nullopt;
  return info_of(*find_stream(request.stream), request.consumer, *record);
}

JetStream::Answer JetStream::consumer_names(Request& request) {
  return page_of_consumers(request, false);
}

JetStream::Answer JetStream::list_consumers(Request& request) {
  return page_of_consumers(request, true);
}

Json JetStream::page_of_consumers(const Request& request, bool is_detailed) {
  Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return no_stream().json();
  if (!stream->lets_read(request.letter.permissions)) return denied(*stream).json();
  return page_of(request, "consumers", stream->consumers.size(), [&](std::size_t i) {
    auto& [name, record] = *std::next(stream->consumers.begin(), static_cast<long>(i));
    return is_detailed ? info_of(*stream, name, record) : Json(name);
  });
}

JetStream::Answer JetStream::delete_consumer(Request& request) {
  const Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return no_stream().json();
  if (!stream->lets_read(request.letter.permissions)) return denied(*stream).json();
  if (!stream->consumers.contains(request.consumer)) return no_consumer().json();
  if (records_.remove(record_key(request.stream, request.consumer)).error < 0 || !catch_up()) {
    return unavailable().json();
  }
  return Json{{"success", true}};
}

JetStream::Answer JetStream::pull(Request& request) {
  const bool is_hasty = Fields(request.json).flag("no_wait");
  const Stream* const known = find_stream(request.stream);
  if (known == nullptr || !known->consumers.contains(request.consumer) ||
      (is_hasty && known->settings.kind == Kind::kBucket)) {
    catch_up();
  }
  std::optional<Refusal> refusal;
  if (ConsumerRecord* const record = reach(request, refusal)) {
    // "No messages" must be true of all that was kept before.
    Stream& stream = *find_stream(request.stream);
    if (is_hasty && stream.settings.kind == Kind::kQueue) stream.queue_store().await_job();
    if (is_hasty && stream.settings.kind == Kind::kTopic) (void)stream.store->catch_up();
    record->running->on_pull(request.reply_to(), request.letter.message.data, monotonic_now());
  } else if (refusal) {
    send(request.reply_to(),
         {.headers = refusal->status == 403 ? status_headers("403 " + refusal->description)
                                            : std::string(kNoResponders)});
  }
  return std::nullopt;
}

// ACK.stream.consumer.deliveries.sequence..., or FC.stream.consumer...
void JetStream::on_feedback(const Letter& letter, std::string_view subject) {
  const std::string_view kind = take_part(subject);
  Request request{.letter = letter};
  request.stream = take_part(subject);
  request.consumer = take_part(subject);
  take_part(subject);
  std::uint64_t sequence = 0;
  std::optional<Refusal> refusal = bad_request();
  ConsumerRecord* record = nullptr;
  if (kind == "FC" || (kind == "ACK" && parse_count(take_part(subject), sequence))) {
    record = reach(request, refusal);
  }
  if (record == nullptr) {
    if (refusal) send(request.reply_to(), {.headers = std::string(kNoResponders)});
    return;
  }
  if (kind == "FC") return record->running->on_flow_answer();
  const std::string_view verdict = letter.message.data;
  record->running->on_acknowledgement(sequence, verdict, monotonic_now());
  if (letter.message.reply.empty()) return;
  if (verdict.starts_with("+NXT")) {
    record->running->on_pull(request.reply_to(), verdict.substr(std::min(verdict.size(), 5UL)),
                             monotonic_now());
  } else if (record->confirmations.size() < kPassedMax) {
    record->confirmations.push_back(request.reply_to());
  }
}

// ---- owners ----

// The request's consumer, running here. Null without a refusal: its owner has got the request.
JetStream::ConsumerRecord* JetStream::reach(const Request& request,
                                            std::optional<Refusal>& refusal) {
  const auto fail = [&](std::optional<Refusal> why) { return refusal = std::move(why), nullptr; };
  Stream* const stream = find_stream(request.stream);
  if (stream == nullptr) return fail(no_stream());
  if (!stream->lets_read(request.letter.permissions)) return fail(denied(*stream));
  const auto found = stream->consumers.find(request.consumer);
  if (found == stream->consumers.end()) return fail(no_consumer());
  ConsumerRecord& record = found->second;
  if (record.running != nullptr) return &record;
  // A request is passed on once. If the owner has changed meanwhile, it changes back.
  if (record.owner != own_name_ && record.owner != silent_owner_ &&
      request.letter.gateway.empty() && pass_on(request.letter, record.owner)) {
    return fail(std::nullopt);
  }
  if (holds_back(*stream, request.letter)) return fail(std::nullopt);
  if (take_over(*stream, request.consumer, record)) return &record;
  // Another gateway was faster.
  const Records::Written now = records_.look_up(record_key(request.stream, request.consumer));
  if (!now.ok() || now.revision == record.revision || !records_.await(now.revision)) {
    return fail(unavailable());
  }
  mailbox_.put(request.letter);
  return fail(std::nullopt);
}

bool JetStream::take_over(Stream& stream, const std::string& name, ConsumerRecord& record) {
  if (!has_quorum(monotonic_now()) || !stream.store->catch_up()) return false;
  const Nanos now = monotonic_now();
  record.running = std::make_unique<Consumer>(stream.settings.name, name, record.settings,
                                              *stream.store, static_cast<Outlet&>(*this), now);
  record.running->resume(record.progress, now);
  if (!save(stream, name, record)) record.running.reset();
  return record.running != nullptr;
}

void JetStream::stop_running(Stream& stream, ConsumerRecord& record, std::string_view status) {
  if (record.running == nullptr) return;
  record.running->dismiss(status);
  record.running.reset();
  record.is_unsaved = false;
  for (const ReplyTo& to : std::exchange(record.confirmations, {})) {
    send(to, {.headers = std::string(kNoResponders)});
  }
  if (stream.settings.kind == Kind::kQueue) stream.queue_store().release();
}

bool JetStream::save(const Stream& stream, const std::string& name, ConsumerRecord& record) {
  Json progress = record.running->progress();
  const bool is_vacant = record.running->lacks_subscriber();
  const Json json = {{"config", record.settings.json},
                     {"created", record.created},
                     {"owner", own_name_},
                     {"vacant", is_vacant},
                     {"progress", progress}};
  const Records::Written written =
      records_.put(record_key(stream.settings.name, name), text_of(json), record.revision);
  record.saved_at = monotonic_now();
  if (!written.ok()) return false;
  record.owner = own_name_;
  record.is_vacant = is_vacant;
  record.progress = std::move(progress);
  record.revision = written.revision;
  record.is_unsaved = false;
  for (const ReplyTo& to : std::exchange(record.confirmations, {})) send(to, {});
  return true;
}

// The call's data are the subject, the reply subject, and the request's data, with line feeds
// between them.
bool JetStream::pass_on(const Letter& letter, const std::string& owner) {
  if (passed_.size() >= kPassedMax || passed_bytes_ > kPassedBytesMax) return false;
  const OwnedMessage& message = letter.message;
  const std::string data = cat(message.subject, "\n", message.reply, "\n", message.data);
  dist_agent_source_t* replies = nullptr;
  if (dist_agent_begin_call(agent_, owner.c_str(), data.data(), data.size(),
                            kOwnerPatience.count / 1'000'000, &replies) != DIST_AGENT_OK) {
    return false;
  }
  passed_.push_back({letter, owner, Source(replies), monotonic_now() + kOwnerPatience});
  passed_bytes_ += letter.size();
  mailbox_.bell().attach(passed_.back().replies);
  return true;
}

void JetStream::take_passed(Nanos now) {
  while (const Arrival call = next_of(calls_)) {
    if (!std::string_view(call->sender).starts_with(kGatewayNamePrefix)) continue;
    std::string_view data = data_of(*call);
    // The other gateway has checked the client's rights.
    Letter letter{.gateway = call->sender, .permissions = {.grant = Rights::kEverything}};
    letter.message.subject = take_until(data, '\n');
    letter.message.reply = take_until(data, '\n');
    letter.message.data = data;
    dist_agent_finish(call.get(), "", 0);
    if (letter.message.subject.starts_with(kJetStreamPrefix)) on_letter(letter);
  }
  for (Passed& passed : std::exchange(passed_, {})) {
    const dist_agent_message_t* taken = nullptr;
    const dist_agent_error_t error = dist_agent_next(passed.replies.get(), 0, &taken);
    const Arrival reply(taken);
    if (error == DIST_AGENT_TIMEOUT && now < passed.deadline) {
      passed_.push_back(std::move(passed));
      continue;
    }
    passed_bytes_ -= passed.letter.size();
    if (reply == nullptr || reply->kind != DIST_AGENT_REPLY) {
      silent_owner_ = passed.owner;
      on_letter(passed.letter);
      silent_owner_.clear();
    }
  }
}

// ---- running them ----

Nanos JetStream::poll_consumers(Nanos now) {
  Nanos next = passed_.empty() ? kNever : passed_.front().deadline;
  for (auto& [stream_name, stream] : streams_) {
    for (auto& [name, record] : stream.consumers) {
      if (record.running == nullptr) continue;
      next = std::min(next, record.running->poll(now));
      record.is_unsaved |= record.running->has_progressed();
      if (!record.is_unsaved && record.confirmations.empty()) continue;
      const bool is_due = now - record.saved_at >= kSaveInterval || !record.confirmations.empty();
      if (is_due && has_quorum(now) && save(stream, name, record)) continue;
      next = std::min(next, std::max(record.saved_at + kSaveInterval, now + milliseconds(10)));
    }
  }
  return next;
}

// Nobody asks for a consumer that pushes, or that nobody uses any more. So it is taken over
// unasked.
void JetStream::tend_consumers(Stream& stream, Nanos now) {
  for (auto& [name, record] : stream.consumers) {
    if (record.running != nullptr) {
      record.is_unsaved |= record.is_vacant != record.running->lacks_subscriber();
      if (record.running->is_abandoned(now)) {
        records_.remove(record_key(stream.settings.name, name), record.revision);
      }
      continue;
    }
    const bool is_orphan =
        (dist_agent_audience(agent_, record.owner.c_str()) & DIST_AGENT_SERVED) == 0;
    const bool is_wanted_here = hears_push(record.settings.deliver_subject);
    if ((is_wanted_here && (is_orphan || record.is_vacant)) ||
        (is_orphan && record.settings.idle_max != Nanos{})) {
      if (!is_loading(stream)) take_over(stream, name, record);
    }
  }
}

}  // namespace ringroad::gateway
