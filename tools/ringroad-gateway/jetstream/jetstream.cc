// JetStream's thread, the table of its requests, and its copy of the records.
#include "tools/ringroad-gateway/jetstream/jetstream.h"

#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kPageItems = 256, kRecordBytesMax = 1 << 20;

absl::StatusOr<RegistryHandle> open_registry(const dist_net_options_t& node) {
  dist_registry_t* registry = nullptr;
  if (dist_registry_open(&node, &registry) == DIST_NET_SUCCESS) return RegistryHandle(registry);
  return absl::UnavailableError(dist_net_last_error());
}

bool take_prefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

}  // namespace

absl::StatusOr<std::unique_ptr<JetStreamThread>> JetStreamThread::start(
    dist_agent_t* agent, const dist_net_options_t& node, Mailbox& loop, Interest& interest) {
  auto asking = open_registry(node), watching = open_registry(node);
  if (!asking.ok()) return asking.status();
  if (!watching.ok()) return watching.status();
  auto made =
      std::make_unique<JetStream>(agent, *std::move(asking), *std::move(watching), loop, interest);
  if (absl::Status status = made->start(); !status.ok()) return status;
  return std::unique_ptr<JetStreamThread>(std::move(made));
}

JetStream::JetStream(dist_agent_t* agent, RegistryHandle asking, RegistryHandle watching,
                     Mailbox& loop, Interest& interest)
    : agent_(agent),
      own_name_(dist_agent_name(agent)),
      loop_(loop),
      interest_(interest),
      records_(std::move(asking), std::move(watching), mailbox_.bell()) {}

absl::Status JetStream::start() {
  dist_agent_source_t *receipts = nullptr, *calls = nullptr;
  const bool has_sources =
      dist_agent_receipts(agent_, kClusterPatienceMs, &receipts) == DIST_AGENT_OK &&
      dist_agent_serve(agent_, nullptr, 0, kClusterPatienceMs, &calls) == DIST_AGENT_OK;
  receipts_.reset(receipts);
  calls_.reset(calls);
  if (!has_sources) return absl::UnavailableError(dist_agent_last_error());
  mailbox_.bell().attach(receipts_);
  mailbox_.bell().attach(calls_);
  catch_up();  // if it fails, the records come later
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  return absl::OkStatus();
}

void JetStream::run(const std::stop_token& stop) {
  const std::stop_callback wake(stop, [this] { mailbox_.bell().ring(); });
  for (Nanos wake_at, tick_at; !stop.stop_requested();) {
    const Nanos left = std::max(std::min(wake_at, tick_at) - monotonic_now(), Nanos{});
    mailbox_.bell().wait(static_cast<int>((left.count + 999'999) / 1'000'000));
    apply_changes();
    poll_stores();
    for (const Letter& letter : mailbox_.take()) on_letter(letter);
    take_receipts(0);
    take_passed(monotonic_now());
    if (const Nanos now = monotonic_now(); now >= tick_at) {
      tick(now);
      tick_at = monotonic_now() + seconds(1);
    }
    wake_at = poll_consumers(monotonic_now());
  }
  for (auto& [name, stream] : streams_) {
    for (auto& [consumer, record] : stream.consumers) {
      if (record.is_unsaved && has_quorum(monotonic_now())) save(stream, consumer, record);
    }
  }
}

void JetStream::tick(Nanos now) {
  if (!has_quorum(now)) return;  // each step would wait in vain
  for (auto& [name, stream] : streams_) {
    if (stream.settings.kind != Kind::kBucket) stream.store->tick(now);
    stream.ids.forget_before(wall_clock_now() - stream.settings.duplicate_window);
    tend_consumers(stream, now);
  }
  for (const auto& [name, bucket] : buckets_) bucket->tick(now);
  std::erase_if(buckets_, [](const auto& one) {
    return one.second.use_count() == 1 && one.second->is_empty();
  });
}

// ---- requests ----

void JetStream::on_letter(const Letter& letter) {
  std::string_view subject = letter.message.subject;
  if (!take_prefix(subject, kJetStreamPrefix)) return publish(letter);
  if (take_prefix(subject, "API.")) return on_api(letter, subject);
  on_feedback(letter, subject);
}

void JetStream::on_api(const Letter& letter, std::string_view subject) {
  struct Method {
    std::string_view subject;  // up to the names
    const char* type;          // of its answer; null: it has no JSON, and need not catch up
    Answer (JetStream::*handle)(Request&);
    bool reads = false;  // the stream's messages, at this gateway
  };
  static constexpr Method kMethods[] = {
      {"CONSUMER.MSG.NEXT.", nullptr, &JetStream::pull},
      {"DIRECT.GET.", nullptr, &JetStream::get_directly, true},
      {"INFO", "account_info", &JetStream::account_info},
      {"STREAM.CREATE.", "stream_create", &JetStream::create_stream},
      {"STREAM.UPDATE.", "stream_update", &JetStream::update_stream, true},
      {"STREAM.INFO.", "stream_info", &JetStream::stream_info, true},
      {"STREAM.NAMES", "stream_names", &JetStream::stream_names},
      {"STREAM.LIST", "stream_list", &JetStream::list_streams},
      {"STREAM.DELETE.", "stream_delete", &JetStream::delete_stream},
      {"STREAM.PURGE.", "stream_purge", &JetStream::purge_stream, true},
      {"STREAM.MSG.GET.", "stream_msg_get", &JetStream::get_message, true},
      {"STREAM.MSG.DELETE.", "stream_msg_delete", &JetStream::delete_message},
      {"CONSUMER.CREATE.", "consumer_create", &JetStream::create_consumer, true},
      {"CONSUMER.DURABLE.CREATE.", "consumer_create", &JetStream::create_consumer, true},
      {"CONSUMER.INFO.", "consumer_info", &JetStream::consumer_info},
      {"CONSUMER.NAMES.", "consumer_names", &JetStream::consumer_names},
      {"CONSUMER.LIST.", "consumer_list", &JetStream::list_consumers, true},
      {"CONSUMER.DELETE.", "consumer_delete", &JetStream::delete_consumer},
  };
  Request request{.letter = letter};
  if (letter.message.reply.empty()) return;
  const auto method = std::ranges::find_if(
      kMethods, [&](const Method& one) { return take_prefix(subject, one.subject); });
  if (method == std::end(kMethods)) {
    return answer(request.reply_to(), bad_request(not_offered(letter.message.subject)).json());
  }
  request.stream = take_part(subject);
  if (method->subject.starts_with("CONSUMER.")) request.consumer = take_part(subject);
  request.rest = subject;
  if (Stream* const stream = method->reads ? find_stream(request.stream) : nullptr) {
    if (stream->lets_see(letter.permissions) && holds_back(*stream, letter)) return;
  }
  request.json = parse_object(letter.message.data);
  if (method->type == nullptr) return void((this->*method->handle)(request));
  Answer json = request.json.is_null() ? invalid_json().json()
                : !catch_up()          ? unavailable().json()
                                       : (this->*method->handle)(request);
  if (!json) return;
  (*json)["type"] = cat("io.nats.jetstream.api.v1.", method->type, "_response");
  answer(request.reply_to(), *json);
}

Json JetStream::page_of(const Request& request, const char* member, std::size_t total,
                        const std::function<Json(std::size_t)>& item) {
  const std::size_t offset = std::min(Fields(request.json).count("offset"), total);
  Json items = Json::array();
  for (std::size_t i = offset; i < std::min(total, offset + kPageItems); ++i) {
    items.push_back(item(i));
    if (items.back().contains("error")) return items.back();
  }
  return {{"total", total}, {"offset", offset}, {"limit", kPageItems}, {member, std::move(items)}};
}

Refusal JetStream::denied(const Stream& stream) {
  return {403, 10003, cat("/rights does not allow this client that on ", stream.topic)};
}

void JetStream::answer(const ReplyTo& to, const Json& json) { send(to, {.data = text_of(json)}); }

void JetStream::send(const ReplyTo& to, OwnedMessage message) {
  if (to.subject.empty()) return;
  message.subject = to.subject;
  // A consumer outlives the rights of the client that made it.
  if (std::string_view rest = message.reply;
      to.subject.starts_with(kInboxPrefix) && take_prefix(rest, kAckPrefix)) {
    if (const Stream* const stream = find_stream(take_part(rest))) message.origin = stream->topic;
  }
  loop_.put({.message = std::move(message), .gateway = to.gateway});
}

// The news of a subscription at another gateway may be slower than its pull.
bool JetStream::hears_pull(const ReplyTo& to) {
  if (to.gateway.empty()) return interest_.matches(to.subject);
  return (dist_agent_audience(agent_, to.gateway.c_str()) & DIST_AGENT_SERVED) != 0;
}

// ---- the records ----

JetStream::Stream* JetStream::find_stream(std::string_view name) {
  const auto found = streams_.find(name);
  return found == streams_.end() ? nullptr : &found->second;
}

bool JetStream::catch_up() {
  const bool is_current = has_quorum(monotonic_now()) && records_.catch_up();
  apply_changes();
  return is_current;
}

// Any program may write the registry, so a record is input like any other.
void JetStream::apply_changes() {
  bool have_streams_changed = false;
  for (const Records::Change& change : records_.take_changes()) {
    std::string_view path = change.key;
    if (take_prefix(path, "kv/")) {
      apply_key(path, change);
    } else if (take_prefix(path, "consumers/")) {
      apply_consumer(path, change);
    } else if (take_prefix(path, "streams/")) {
      apply_stream(std::string(path), change);
      have_streams_changed = true;
    }
  }
  if (have_streams_changed) tell_captures();
}

void JetStream::apply_stream(const std::string& name, const Records::Change& change) {
  const Json json = change.value ? parse_object(*change.value, kRecordBytesMax) : Json();
  Fields fields(json);
  StreamSettings settings;
  const bool is_there = !read_settings(fields.object("config"), settings) &&
                        settings.name == name && is_pattern(fields.text("topic"));
  if (Stream* const old = find_stream(name)) {
    if (change.revision <= old->revision) return;
    if (!is_there || old->created != fields.text("created") ||
        old->settings.kind != settings.kind) {
      for (auto& [consumer, record] : old->consumers) {
        stop_running(*old, record, "409 Consumer Deleted");
      }
      for (Letter& letter : old->waiting) mailbox_.put(std::move(letter));
      streams_.erase(name);
    }
  }
  if (!is_there) return;
  Stream& stream = streams_[name];
  stream.settings = std::move(settings);
  stream.first = fields.count("first");
  stream.revision = change.revision;
  if (stream.store == nullptr) {
    stream.created = fields.text("created");
    stream.topic = fields.text("topic");
    Bell& bell = mailbox_.bell();
    switch (stream.settings.kind) {
      case Kind::kTopic:
        stream.store = std::make_shared<TopicStore>(agent_, stream.topic, bell, stream.ids);
        break;
      case Kind::kQueue:
        stream.store = std::make_shared<QueueStore>(agent_, stream.topic, bell);
        break;
      case Kind::kBucket:
        stream.store = bucket(name.substr(3));
        break;
    }
  }
  if (stream.settings.kind == Kind::kTopic) {
    stream.topic_store().limit(stream.first, stream.settings.messages_max);
  }
}

void JetStream::apply_consumer(std::string_view path, const Records::Change& change) {
  Stream* const stream = find_stream(take_until(path, '/'));
  if (stream == nullptr || !is_asset_name(path)) return;
  const auto at = stream->consumers.try_emplace(std::string(path)).first;
  ConsumerRecord& record = at->second;
  if (change.revision <= record.revision) return;
  const Json json = change.value ? parse_object(*change.value, kRecordBytesMax) : Json();
  Fields fields(json);
  ConsumerSettings settings;
  if (!json.is_object() || read_settings(fields.object("config"), stream->settings, settings)) {
    stop_running(*stream, record, "409 Consumer Deleted");
    stream->consumers.erase(at);
    return;
  }
  if (fields.text("owner") != own_name_ || fields.text("created") != record.created) {
    stop_running(*stream, record, "409 Leadership Change");
  }
  if (record.running != nullptr) record.running->change(settings);
  record.settings = std::move(settings);
  record.created = fields.text("created");
  record.owner = fields.text("owner");
  record.is_vacant = fields.flag("vacant");
  record.progress = fields.object("progress");
  record.revision = change.revision;
}

std::shared_ptr<BucketStore> JetStream::bucket(const std::string& name) {
  std::shared_ptr<BucketStore>& store = buckets_[name];
  if (store == nullptr) store = std::make_shared<BucketStore>();
  return store;
}

void JetStream::apply_key(std::string_view path, const Records::Change& change) {
  const std::string name(take_until(path, '/'));
  std::string subject = cat("$KV.", name, ".", path);
  if (!is_literal(subject)) return;
  if (change.value) {
    bucket(name)->put(std::move(subject), *change.value, change.revision, wall_clock_now());
  } else if (find_stream("KV_" + name) != nullptr) {
    bucket(name)->erase(subject, change.revision, wall_clock_now());
  } else {
    bucket(name)->forget(subject);
  }
}

void JetStream::tell_captures() {
  std::string lines, queues;
  subjects_ = {};
  captures_.clear();
  for (auto& [name, stream] : streams_) {
    if (stream.settings.kind == Kind::kQueue) queues += stream.topic + "\n";
    for (const std::string& subject : stream.settings.subjects) {
      subjects_.add(subject, {}, captures_.emplace_back(Capture{&stream}));
      lines += cat(subject, " ", stream.settings.kind == Kind::kTopic ? stream.topic : "", "\n");
    }
  }
  loop_.put({.kind = Letter::Kind::kCaptures, .message = {.data = std::move(lines)}});
  loop_.put({.kind = Letter::Kind::kQueues, .message = {.data = std::move(queues)}});
}

}  // namespace ringroad::gateway
