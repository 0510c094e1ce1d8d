// The table of JetStream's requests, the copy of the records, and when a stream is migrated.
#include "tools/ringroad-gateway/jetstream/jetstream.h"

#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/migration.h"
#include "tools/ringroad-gateway/log.h"

namespace ringroad::gateway {
namespace {

// Including the consumers' waiting reads. With their reserve and a session's window of writes, they
// stay below the 14,336 requests that a node holds for one program.
constexpr std::size_t kRequestsMax = 11'776;
constexpr std::size_t kPostsBytesMax = 32 << 20, kMigrationsAtOnce = 8;
constexpr int kAttemptsMax = 8;  // of a request that is outdated

// For a request whose answer is no JSON.
std::string status_of(const Refusal& refusal) {
  if (refusal.number == 10037) return status_headers("404 Message Not Found");
  if (refusal.status == 404 || refusal.status == 503) return std::string(kNoResponders);
  return status_headers(cat(refusal.status == 403 ? "403 " : "408 ", refusal.description));
}

}  // namespace

JetStream::JetStream(agent::Line& line, Outlet& outlet, std::string name)
    : line_(line),
      outlet_(outlet),
      name_(std::move(name)),
      stream_records_(line, std::string(kStreamRecords),
                      std::bind_front(&JetStream::on_stream_record, this),
                      [this] { on_current(); }),
      consumer_records_(line, std::string(kConsumerRecords),
                        std::bind_front(&JetStream::on_consumer_record, this),
                        [this] { on_current(); }),
      post_bytes_(kPostsBytesMax),
      requests_(kRequestsMax),
      last_job_(agent::kJobIdsFirst + line.draw() % agent::kJobIdsDrawn) {
  author_->is_shared = true;
  author_->on_written = std::bind_front(&JetStream::on_written, this);
  route_lease_.start(name_);
  read_at({});
}

void JetStream::start(Task<> task) {
  if (task.is_done()) return;
  tasks_.push_back(std::move(task));
  tidy_later();
}

void JetStream::sweep_tasks() {
  tasks_.remove_if([](const Task<>& task) { return task.is_done(); });
  tasks_after_sweep_ = tasks_.size();
}

void JetStream::tidy_later() {
  if (!std::exchange(is_tidy_due_, true)) line_.later(seconds(1), [this] { tidy(); });
}

// It repeats only while work is left. Each migration and redeclaration has a task.
void JetStream::tidy() {
  is_tidy_due_ = false;
  stop_unused();
  redeclare_some();
  for (auto& [name, migration] : migrations_) refuse_overdue(migration);
  if (may_have_legacy_) migrate_legacy();
  sweep_tasks();
  if (!tasks_.empty() || !to_redeclare_.empty()) tidy_later();
}

// ---- requests ----

const JetStream::Method* JetStream::find_method(std::string_view& subject) {
  constexpr auto kRead = &Stream::lets_read, kManage = &Stream::lets_manage;
  static constexpr Method kMethods[] = {
      {"ACK.", nullptr, &JetStream::acknowledge, kRead, true},
      {"FC.", nullptr, &JetStream::answer_flow, kRead, true},
      {"API.CONSUMER.MSG.NEXT.", nullptr, &JetStream::pull, kRead, true},
      {"API.DIRECT.GET.", nullptr, &JetStream::get_directly, kRead},
      {"API.INFO", "account_info", &JetStream::account_info},
      {"API.STREAM.CREATE.", "stream_create", &JetStream::create_stream},
      {"API.STREAM.UPDATE.", "stream_update", &JetStream::update_stream, kManage},
      {"API.STREAM.INFO.", "stream_info", &JetStream::stream_info, &Stream::lets_see},
      {"API.STREAM.NAMES", "stream_names", &JetStream::stream_names},
      {"API.STREAM.LIST", "stream_list", &JetStream::list_streams},
      {"API.STREAM.DELETE.", "stream_delete", &JetStream::delete_stream, kManage},
      {"API.STREAM.PURGE.", "stream_purge", &JetStream::purge_stream, kManage},
      {"API.STREAM.MSG.GET.", "stream_msg_get", &JetStream::get_message, kRead},
      {"API.STREAM.MSG.DELETE.", "stream_msg_delete", &JetStream::delete_message, kManage},
      {"API.CONSUMER.CREATE.", "consumer_create", &JetStream::create_consumer, kRead},
      {"API.CONSUMER.DURABLE.CREATE.", "consumer_create", &JetStream::create_consumer, kRead},
      {"API.CONSUMER.INFO.", "consumer_info", &JetStream::consumer_info, kRead, true},
      {"API.CONSUMER.NAMES.", "consumer_names", &JetStream::consumer_names, kRead},
      {"API.CONSUMER.LIST.", "consumer_list", &JetStream::list_consumers, kRead},
      {"API.CONSUMER.DELETE.", "consumer_delete", &JetStream::delete_consumer, kRead, true},
  };
  for (const Method& method : kMethods) {
    if (!subject.starts_with(method.subject)) continue;
    subject.remove_prefix(method.subject.size());
    return &method;
  }
  return nullptr;
}

JetStream::Lane JetStream::lane_of(const Letter& letter) {
  std::string_view subject = letter.message.subject;
  if (!is_jetstream_request(subject)) {
    const StreamPointer stream = stream_for(letter.message.subject);
    return {stream == nullptr ? "" : stream->settings.name};
  }
  subject.remove_prefix(kJetStreamPrefix.size());
  const Method* const method = find_method(subject);
  if (method == nullptr) return {};
  return {std::string(take_part(subject)), method->needs_consumer && method->type == nullptr};
}

bool JetStream::has_space_for(const Letter& letter, const Lane& lane) const {
  const bool is_request = is_jetstream_request(letter.message.subject);
  return is_request ? requests_.has_space_for(lane.stream, consumer_shares_.waiting_reads.used())
                    : post_bytes_.has_space_for(lane.stream);
}

void JetStream::on_letter(Letter letter) {
  if (letter.kind == Letter::Kind::kEcho) return on_echo_({});
  if (deferred_.empty() && post_bytes_.is_below_limit() &&
      requests_.is_below_limit(consumer_shares_.waiting_reads.used()))
    return admit(std::move(letter));
  Lane lane = lane_of(letter);
  // A request that reports the present state must not pass the messages before it.
  const std::string_view subject = letter.message.subject;
  if (subject.starts_with("$JS.API.CONSUMER.")) {
    const bool is_pull = subject.starts_with("$JS.API.CONSUMER.MSG.NEXT.");
    const Lane other{lane.stream, !is_pull};
    if (deferred_.contains(other) &&
        (!is_pull || parse_object(letter.message.data).contains("no_wait")))
      lane = other;
  }
  if (!deferred_.contains(lane) && has_space_for(letter, lane)) return admit(std::move(letter));
  InFlight::Charge pause = InFlight::pause(letter.charge);
  deferred_[lane].push_back({std::move(letter), std::move(pause)});
}

// The lanes take turns at being first.
void JetStream::poll() {
  if (tasks_.size() > 2 * tasks_after_sweep_) sweep_tasks();
  auto at = deferred_.upper_bound(last_admitted_);
  bool is_first = true;
  for (std::size_t left = deferred_.size(); left > 0; --left) {
    if (at == deferred_.end()) at = deferred_.begin();
    auto& [lane, queue] = *at;
    for (; !queue.empty() && has_space_for(queue.front().letter, lane); queue.pop_front()) {
      if (std::exchange(is_first, false)) last_admitted_ = lane;
      admit(std::move(queue.front().letter));
    }
    at = queue.empty() ? deferred_.erase(at) : std::next(at);
  }
}

void JetStream::admit(Letter letter) {
  if (letter.kind == Letter::Kind::kUnsure) return on_unsure(std::move(letter));
  if (!is_jetstream_request(letter.message.subject)) return publish({.letter = std::move(letter)});
  start(serve(std::move(letter)));
}

Task<> JetStream::serve(Letter received) {
  const Letter letter = std::move(received);  // a parameter would keep its charge until the sweep
  const std::string& reply = letter.message.reply;
  std::string_view subject =
      std::string_view(letter.message.subject).substr(kJetStreamPrefix.size());
  const bool is_api = subject.starts_with("API.");
  if (is_api && reply.empty()) co_return Done{};
  const Method* const method = find_method(subject);
  if (method == nullptr) {
    if (is_api)
      outlet_.send(reply,
                   {.data = text_of(bad_request(not_offered(letter.message.subject)).json())});
    if (!is_api) outlet_.send(reply, {.headers = std::string(kNoResponders)});
    co_return Done{};
  }
  Request request{.letter = letter, .stream_name = std::string(take_part(subject))};
  if (!is_api || method->subject.starts_with("API.CONSUMER."))
    request.consumer_name = take_part(subject);
  request.rest = subject;
  if (is_api) request.json = parse_object(letter.message.data);
  const Nanos deadline = is_api ? line_.now() + kClusterTimeout : Nanos{};
  const auto claim = requests_.claim(request.stream_name);
  std::optional<std::string> turn;
  for (int number = 1;;) {
    Task<Json> task = attempt(*method, request, number);
    const std::optional<Refusal> refusal = co_await task.refusal();
    if (refusal && refusal->is_conflict && !turn) {
      turn = request.consumer_name.empty() ? "" : request.stream_name;
      co_await await_turn(*turn);
    }
    if (refusal && (refusal->is_conflict ? line_.now() < deadline
                                         : refusal->is_outdated && ++number <= kAttemptsMax))
      continue;
    if (turn) end_turn(*turn);
    if (method->type != nullptr) {
      if (!refusal) warn_of_unused_settings(Fields(task.value()).object("config"));
      Json json = refusal ? refusal->json() : std::move(task.value());
      json["type"] = cat("io.nats.jetstream.api.v1.", method->type, "_response");
      outlet_.send(reply, {.data = text_of(json)});
    } else if (refusal) {
      outlet_.send(reply, {.headers = status_of(*refusal)});
    }
    co_return Done{};
  }
}

// Only one of many conflicting changes succeeds. Repeating all at once would take quadratic work.
Future<Done> JetStream::await_turn(const std::string& directory) {
  Future<Done> turn;
  if (const auto [at, is_free] = turns_.try_emplace(directory); is_free) {
    turn.setter()({});
  } else {
    at->second.emplace_back(turn.setter());
  }
  return turn;
}

void JetStream::end_turn(const std::string& directory) {
  auto& waiting = turns_.at(directory);
  if (waiting.empty()) {
    turns_.erase(directory);
    return;
  }
  line_.later({}, [set = std::move(waiting.front())] { set({}); });
  waiting.pop_front();
}

// They are not refused, because clients set them by default.
void JetStream::warn_of_unused_settings(const Json& config) {
  for (const char* const name : {"storage", "compression", "placement", "mem_storage", "direct"}) {
    if (Fields(config).is_set(name) && config[name] != "file" && config[name] != "none" &&
        warned_of_.insert(name).second) {
      log(cat("warning: a client uses JetStream's setting ", name, ", which has no effect here"));
    }
  }
}

// The frequent requests first go by the records that the gateway has.
Task<Json> JetStream::attempt(const Method& method, Request& request, int number) {
  if (method.type != nullptr && request.json.is_null()) co_return invalid_json();
  const auto post =
      request.json.is_null() ? last_posts_.end() : last_posts_.find(request.stream_name);
  if (post != last_posts_.end() && posts_.contains(post->second) &&
      (method.handle != &JetStream::pull || request.json.contains("no_wait"))) {
    Future<Done> written;
    after_posts_.emplace(post->second, written.setter());
    co_await written;
  }
  if (number > 2) co_await await_migration(request.stream_name);
  const bool is_current = method.type != nullptr || number > 1;
  if (is_current) co_await catch_up();
  if (method.is_allowed != nullptr) {
    request.stream = find_stream(request.stream_name);
    if (request.stream == nullptr) co_return is_current ? no_stream() : outdated();
    if (!((*request.stream).*method.is_allowed)(request.letter.permissions))
      co_return request.stream->denied();
    if (request.stream->is_legacy && method.handle != &JetStream::delete_stream)
      co_return outdated();
  }
  if (method.needs_consumer) {
    request.consumer = find_consumer(request.stream_name, request.consumer_name);
    if (request.consumer == nullptr) co_return is_current ? no_consumer() : outdated();
    if (request.consumer->is_legacy()) co_return outdated();
    if (!request.consumer->lets_use(*request.stream, request.letter.permissions))
      co_return is_current ? not_owner(request.consumer_name) : outdated();
  }
  Task<Json> handled = (this->*method.handle)(request);
  co_return co_await handled;
}

// ---- the records ----

Task<> JetStream::catch_up() {
  Future<bool> streams = stream_records_.catch_up(), consumers = consumer_records_.catch_up();
  const bool has_streams = co_await streams;
  const bool has_consumers = co_await consumers;
  if (!has_streams || !has_consumers) co_return unavailable();
  answered_at_ = line_.now();
  co_return Done{};
}

StreamPointer JetStream::find_stream(std::string_view name) const {
  const auto found = streams_.find(name);
  return found == streams_.end() ? nullptr : found->second;
}

ConsumerPointer JetStream::find_consumer(std::string_view stream, std::string_view name) const {
  const auto found = consumers_.find(std::string(stream).append("/").append(name));
  return found == consumers_.end() ? nullptr : found->second;
}

std::vector<ConsumerPointer> JetStream::consumers_of(const std::string& stream) const {
  std::vector<ConsumerPointer> found;
  for (auto at = consumers_.lower_bound(stream + "/");
       at != consumers_.end() && at->second->stream == stream; ++at) {
    found.push_back(at->second);
  }
  return found;
}

void JetStream::on_stream_record(const std::string& name, std::string_view value,
                                 std::uint64_t revision) {
  const StreamPointer old = find_stream(name), stream = Stream::read(name, value, revision);
  if (old == nullptr || stream == nullptr || stream->created != old->created) {
    for (const ConsumerPointer& consumer : consumers_of(name)) {
      changed_consumers_.insert(consumer->path());
      if (auto ended = running_.extract(consumer->path()))
        ended.mapped().dismiss("409 Consumer Deleted");
    }
  }
  streams_.erase(name);
  if (stream != nullptr) streams_[name] = stream;
  may_have_legacy_ |= stream != nullptr && stream->is_legacy;
  have_streams_changed_ = true;
}

void JetStream::on_consumer_record(const std::string& path, std::string_view value,
                                   std::uint64_t revision) {
  const ConsumerPointer consumer = ConsumerRecord::read(path, value, revision);
  if (const auto found = running_.find(path); found != running_.end()) {
    if (consumer != nullptr && consumer->created == consumers_.at(path)->created) {
      found->second.change(consumer);
    } else {
      running_.extract(found).mapped().dismiss("409 Consumer Deleted");
    }
  }
  if (const auto old = consumers_.extract(path))
    push_targets_.erase({old.mapped()->settings.deliver_subject, path});
  if (consumer == nullptr) return;
  consumers_[path] = consumer;
  may_have_legacy_ |= consumer->is_legacy();
  if (const std::string& target = consumer->settings.deliver_subject; !target.empty())
    push_targets_.emplace(target, path);
  changed_consumers_.insert(path);
}

void JetStream::on_current() {
  if (may_have_legacy_) tidy_later();
  for (const std::string& path : std::exchange(changed_consumers_, {})) wake_consumer(path);
  if (!std::exchange(have_streams_changed_, false)) return;
  std::string lines, queues;
  subjects_ = {};
  captures_.clear();
  for (const auto& [name, stream] : streams_) {
    if (stream->is_queue()) queues += stream->topic + "\n";
    for (const std::string& subject : stream->settings.subjects) {
      subjects_.add(subject, {}, captures_.emplace_back(Capture{stream}));
      lines +=
          cat(subject, " ", stream->is_queue() || stream->is_bucket() ? "" : stream->topic, "\n");
    }
  }
  store_unsure();
  outlet_.put({.kind = Letter::Kind::kCaptures, .message = {.data = std::move(lines)}});
  outlet_.put({.kind = Letter::Kind::kQueues, .message = {.data = std::move(queues)}});
}

// ---- migrations: one at a time for each stream ----

void JetStream::migrate_legacy() {
  may_have_legacy_ = false;
  const auto migrate_soon = [this](const std::string& stream) {
    if (!streams_.contains(stream)) return;
    may_have_legacy_ = true;
    if (migrations_.size() < kMigrationsAtOnce) migration_of(stream, false);
  };
  for (const auto& [name, stream] : streams_) {
    if (stream->is_legacy) migrate_soon(name);
  }
  for (const auto& [path, consumer] : consumers_) {
    if (consumer->is_legacy()) migrate_soon(consumer->stream);
  }
}

// Invariant: it cannot end before the cluster has answered.
JetStream::Migration& JetStream::migration_of(const std::string& stream, bool may_create) {
  const auto [at, is_new] = migrations_.try_emplace(stream);
  if (is_new) start(run_migration(stream, may_create));
  return at->second;
}

Task<> JetStream::migrate(std::string name, bool may_create) {
  co_await catch_up();
  const StreamPointer stream = find_stream(name);
  if (stream == nullptr) co_return Done{};
  co_await migrate_stream(line_, engine_, stream, may_create);
  const std::vector<ConsumerPointer> consumers = consumers_of(name);
  for (const ConsumerPointer& consumer : consumers) {
    // Outdated: another gateway was faster.
    const auto refusal = co_await migrate_consumer(engine_, stream, consumer).refusal();
    if (refusal && !refusal->is_outdated) co_return *refusal;
  }
  co_return co_await catch_up();
}

Task<> JetStream::run_migration(std::string stream, bool may_create) {
  std::optional<Refusal> refusal = outdated();
  for (int i = 0; i < kAttemptsMax && refusal && refusal->is_outdated; ++i) {
    refusal = co_await migrate(stream, may_create).refusal();
  }
  Migration ended = std::move(migrations_.extract(stream).mapped());
  for (Post& post : ended.posts) {
    if (refusal) {
      refuse(post, *refusal);
    } else {
      post.is_repeated = true;
      publish(std::move(post));
    }
  }
  flush();
  if (refusal && !may_create) refusal->is_outdated = true;  // those who wait may create it
  for (const OnEnd& waiter : ended.waiters) waiter(refusal);
  co_return Done{};
}

Task<> JetStream::await_migration(std::string stream) {
  Future<std::optional<Refusal>> ended;
  migration_of(stream, true).waiters.emplace_back(ended.setter());
  line_.later(kClusterTimeout, [set = ended.setter()] { set(being_indexed()); });
  const std::optional<Refusal> refusal = co_await ended;
  if (refusal) co_return *refusal;
  co_return Done{};
}

}  // namespace ringroad::gateway
