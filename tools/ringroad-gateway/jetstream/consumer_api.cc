// The requests about consumers, and their acknowledgements.
#include "consensus/replica/needed_right.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

Json state_of(const machine::GroupItem& group, std::size_t pulls) {
  const auto sequences = [](std::uint64_t of_consumer, std::uint64_t of_stream) {
    return Json{{"consumer_seq", of_consumer}, {"stream_seq", of_stream}};
  };
  Json state = {{"delivered", sequences(group.deliveries, group.delivered)},
                {"ack_floor", sequences(group.floor_number, group.floor_position)},
                {"num_ack_pending", group.pending},
                {"num_redelivered", group.repeated},
                {"num_waiting", pulls},
                {"num_pending", group.remaining}};
  if (group.has_subscriber) state["push_bound"] = true;
  return state;
}

// Each job of a work queue is for one consumer.
std::optional<Refusal> fault_among(const std::vector<ConsumerPointer>& all,
                                   const ConsumerRecord& consumer) {
  const Filter& filter = consumer.settings.filter;
  for (const ConsumerPointer& other : all) {
    if (other->name == consumer.name) continue;
    if (filter.empty())
      return Refusal{400, 10099, "multiple non-filtered consumers not allowed on workqueue stream"};
    const Filter& others = other->settings.filter;
    if (others.empty() || std::ranges::find_first_of(filter, others, overlap) != filter.end()) {
      return Refusal{400, 10100, "filtered consumer not unique on workqueue stream"};
    }
  }
  return std::nullopt;
}

// Whether agents have a follower or group of that name, which a new consumer would take over. A
// consumer that another gateway has just created counts, too.
Task<bool> is_name_in_use(Engine& engine, std::string stream, std::string name) {
  const std::string key = consensus::owner_key_of(stream, name);
  const machine::Request get{.kind = machine::Kind::kGet, .key = bytes_in(key)};
  const machine::Request describe{
      .kind = machine::Kind::kDescribeGroup, .key = bytes_in(stream), .end = bytes_in(name)};
  Future<agent::Reply> owner = engine.send(get), group = engine.send(describe);
  const agent::Reply of_owner = co_await owner;
  const agent::Reply of_group = co_await group;
  if (of_owner.ok() || of_group.ok()) co_return true;
  if (of_owner.error != DIST_REGISTRY_NOT_FOUND) co_return refusal_of(of_owner);
  if (of_group.error != DIST_REGISTRY_NOT_FOUND) co_return refusal_of(of_group);
  co_return false;
}

}  // namespace

// ---- making and changing ----

Task<Json> JetStream::create_consumer(Request& request) {
  Fields fields(request.json);
  const Json config = fields.object("config");
  const std::string action = fields.text("action");
  const auto consumer = std::make_shared<ConsumerRecord>();
  ConsumerSettings& settings = consumer->settings;
  if (const auto refusal = read_settings(config, request.stream->settings, settings))
    co_return *refusal;
  const std::string& target = settings.deliver_subject;
  if (!target.empty() && !request.letter.permissions.allow_answers_to(target)) {
    co_return Refusal{403, 10003,
                      cat("/rights does not let this client publish and call ", target)};
  }
  std::string& name = request.consumer_name;
  const std::string named = Fields(config).text("durable_name", Fields(config).text("name"));
  if (!named.empty() && !name.empty() && named != name) {
    co_return Refusal{400, 10017,
                      "consumer name in subject does not match durable name in request"};
  }
  if (name.empty()) name = named.empty() ? cat(absl::Hex(line_.draw())) : named;
  if (!is_asset_name(name))
    co_return Refusal{400, 10103, "consumer durable name can not contain '.', '*', '>'"};
  settings.json["name"] = consumer->name = name;
  consumer->stream = request.stream_name;
  consumer->revision = consumer_records_.revision_of(consumer->path());

  const ConsumerPointer old = find_consumer(consumer->stream, name);
  if (old == nullptr && action == "update")
    co_return Refusal{400, 10149, "consumer does not exist"};
  if (old != nullptr && old->is_legacy()) co_return outdated();
  const Permissions& may = request.letter.permissions;
  const bool may_use_any = request.stream->lets_use_any(may, name);
  if (old != nullptr && !old->lets_use(*request.stream, may)) co_return not_owner(name);
  // One without an owner belongs to the first client that changes it with no other right.
  const bool keeps_owner = old != nullptr && (may_use_any || !old->owner.empty());
  consumer->owner = keeps_owner ? old->owner : may.identity;
  if (old == nullptr && !may_use_any) {
    const bool is_in_use = co_await is_name_in_use(engine_, request.stream->key(), name);
    if (is_in_use) {
      co_await catch_up();
      co_return find_consumer(consumer->stream, name) == nullptr ? not_owner(name) : outdated();
    }
  }
  if (old != nullptr && old->settings.json == settings.json)
    co_return co_await info_of(request.stream, old);
  if (old != nullptr && action == "create")
    co_return Refusal{400, 10148, "consumer already exists"};
  if (request.stream->is_queue()) {
    if (const auto refusal = fault_among(consumers_of(consumer->stream), *consumer))
      co_return *refusal;
  }
  if (request.stream->is_queue() || request.stream->settings.consumers_max != 0) {
    consumer->folder_revision = consumer_records_.next_revision();
  }
  consumer->created = old != nullptr ? old->created : time_text(line_.wall_clock());
  // Clients take the first num_pending for the number of messages that were there.
  const auto unanswered = unanswered_.insert(consumer->path());
  Task<Json> written = old == nullptr ? make_consumer(request.stream, consumer)
                                      : update_consumer(request.stream, old, consumer);
  const std::optional<Refusal> refusal = co_await written.refusal();
  co_await catch_up().refusal();
  unanswered_.erase(unanswered);
  wake_consumer(consumer->path());
  if (refusal) co_return *refusal;
  co_return std::move(written.value());
}

Task<Json> JetStream::make_consumer(StreamPointer stream, ConsumerPointer consumer) {
  using Start = ConsumerSettings::Start;
  const ConsumerSettings& settings = consumer->settings;
  const std::uint64_t limit = stream->settings.consumers_max;
  if (limit != 0 && consumers_of(consumer->stream).size() >= limit)
    co_return refusal_of(machine::Rejection::kGroupsFull, 0);
  const std::string key = stream->key();
  machine::GroupDeclaration declaration;
  if (settings.start == Start::kNew) declaration.start = kStreamEnd;
  if (settings.start == Start::kSequence) declaration.start = settings.start_sequence;
  if (settings.start == Start::kLastPerSubject) declaration.lasts_end = kStreamEnd;
  if (settings.start == Start::kLast) {
    const agent::StoredEntry last = co_await engine_.find(key, filter_of(*stream, settings), {});
    declaration.start = std::max<std::uint64_t>(last.position, 1);
  }
  if (settings.start == Start::kTime && settings.start_time > Nanos{}) {
    const agent::Reply reply = co_await engine_.ask({.kind = machine::Kind::kReadStream,
                                                     .key = bytes_in(key),
                                                     .position = machine::LogPosition{1},
                                                     .time = settings.start_time});
    declaration.start = reply.reader().next().number;
  }
  co_await declare(engine_, *stream, *consumer, declaration);
  co_return co_await info_of(stream, consumer);
}

// A new subscriber first gets what the former one has left open.
Task<Json> JetStream::update_consumer(StreamPointer stream, ConsumerPointer old,
                                      ConsumerPointer consumer) {
  if (const auto refusal = fault_of_change(old->settings, consumer->settings)) co_return *refusal;
  if (old->settings.deliver_subject != consumer->settings.deliver_subject) {
    running(*stream, old);
    const Json info = co_await info_of(stream, old);
    if (info.contains("push_bound")) co_return Refusal{400, 10013, "consumer name already in use"};
    const std::string key = stream->key();
    agent::Buffer all;
    machine::append_item(machine::Settlement{.verdict = machine::Verdict::kRetry}, all);
    for (bool more = true; more;) {
      const agent::Reply reply = co_await engine_.ask({.kind = machine::Kind::kAcknowledge,
                                                       .key = bytes_in(key),
                                                       .end = bytes_in(old->name),
                                                       .value = all});
      more = reply.answer().more && reply.answer().count == 0;
    }
  }
  co_await declare(engine_, *stream, *consumer, {});
  co_return co_await info_of(stream, consumer);
}

Task<Json> JetStream::delete_consumer(Request& request) {
  if (request.consumer->owner.empty() &&
      !request.stream->lets_use_any(request.letter.permissions, request.consumer_name)) {
    co_return not_owner(request.consumer_name);
  }
  const std::string key = request.stream->key();
  co_await running(*request.stream, request.consumer).flush();
  co_await engine_.ask({.kind = machine::Kind::kRemoveStream,
                        .key = bytes_in(key),
                        .end = bytes_in(request.consumer_name)});
  co_await catch_up();
  Json answer;
  answer["success"] = true;
  co_return answer;
}

// ---- looking ----

Task<Json> JetStream::info_of(StreamPointer stream, ConsumerPointer consumer) {
  const std::string path = consumer->path();
  maybe_push(consumer);
  if (running_.contains(path)) co_await running_.at(path).flush();
  const machine::GroupItem group = co_await engine_.describe_group(stream->key(), consumer->name);
  Json info = state_of(group, running_.contains(path) ? running_.at(path).pull_count() : 0);
  info["stream_name"] = consumer->stream;
  info["name"] = consumer->name;
  info["created"] = consumer->created;
  info["config"] = consumer->settings.json;
  info["ts"] = time_text(line_.wall_clock());
  co_return info;
}

Task<Json> JetStream::consumer_info(Request& request) {
  return info_of(request.stream, request.consumer);
}

Task<Json> JetStream::consumer_names(Request& request) {
  std::vector<ConsumerPointer> all = consumers_of(request.stream_name);
  Json page = page_of(request, "consumers", all);
  for (const ConsumerPointer& consumer : all) page["consumers"].push_back(consumer->name);
  co_return page;
}

Task<Json> JetStream::list_consumers(Request& request) {
  std::vector<ConsumerPointer> all = consumers_of(request.stream_name);
  // The delivery subject would let the client take the messages.
  std::erase_if(all, [&request](const ConsumerPointer& one) {
    return !one->lets_use(*request.stream, request.letter.permissions);
  });
  Json page = page_of(request, "consumers", all);
  std::deque<Task<Json>> infos;
  for (const ConsumerPointer& consumer : all) infos.push_back(info_of(request.stream, consumer));
  for (Task<Json>& one : infos) {
    Json info = co_await one;
    page["consumers"].push_back(std::move(info));
  }
  co_return page;
}

// ---- serving them ----

// Invariant: it is the consumer's present record.
Consumer& JetStream::running(const Stream& stream, const ConsumerPointer& consumer) {
  const std::string path = consumer->path();
  if (const auto found = running_.find(path); found != running_.end()) return found->second;
  const auto on_missing = [this, name = consumer->stream] { migration_of(name, false); };
  const auto on_advisories = [this](std::vector<Advisory> all, std::function<void(bool)> on_end) {
    start(advise_all(std::move(all), std::move(on_end)));
  };
  on_unused(path);
  return running_
      .try_emplace(
          path, line_, appenders_, name_, outlet_, consumer_shares_, stream, consumer, on_missing,
          [this, path] { on_unused(path); }, on_advisories)
      .first->second;
}

// It stays for a moment, since the next pull usually follows at once.
void JetStream::on_unused(const std::string& path) {
  unused_.insert(path);
  tidy_later();
}

void JetStream::stop_unused() {
  for (const std::string& path : std::exchange(unused_, {})) {
    const auto found = running_.find(path);
    if (found == running_.end() || found->second.has_clients()) continue;
    found->second.is_busy() ? on_unused(path) : void(running_.erase(found));
  }
}

void JetStream::maybe_push(const ConsumerPointer& consumer) {
  const ConsumerSettings& settings = consumer->settings;
  if (settings.deliver_subject.empty() || consumer->is_legacy() ||
      !outlet_.hears_push(settings.deliver_subject, settings.deliver_group) ||
      unanswered_.contains(consumer->path()) ||
      find_consumer(consumer->stream, consumer->name) != consumer) {
    return;
  }
  if (const StreamPointer stream = find_stream(consumer->stream)) running(*stream, consumer).wake();
}

void JetStream::wake_consumer(const std::string& path) {
  if (const auto found = running_.find(path); found != running_.end()) return found->second.wake();
  if (const auto found = consumers_.find(path); found != consumers_.end())
    maybe_push(found->second);
}

// A pull consumer checks its pulls' subscriptions by itself.
void JetStream::on_interest(const std::string& pattern) {
  for (auto at = push_targets_.lower_bound({pattern, ""});
       at != push_targets_.end() && at->first == pattern; ++at) {
    wake_consumer(at->second);
  }
}

void JetStream::dismiss(std::string_view status) {
  for (auto& [lane, queue] : std::exchange(deferred_, {})) {
    for (Deferred& one : queue) admit(std::move(one.letter));
  }
  flush();
  for (auto& [path, consumer] : running_) consumer.dismiss(status);
  running_.clear();
  // The subscribers of push consumers stay if the cluster comes back in time.
  line_.later(seconds(1), [this] {
    for (const auto& [target, path] : push_targets_) wake_consumer(path);
  });
}

Task<Json> JetStream::pull(Request& request) {
  const OwnedMessage& message = request.letter.message;
  running(*request.stream, request.consumer)
      .on_pull(message.reply, message.data, request.letter.client);
  co_return Json();
}

// The subject goes on with the attempt and the sequence.
Task<Json> JetStream::acknowledge(Request& request) {
  const OwnedMessage& message = request.letter.message;
  std::string_view rest = request.rest;
  DeliveryId id;
  if (!parse_count(take_part(rest), id.deliveries) ||
      !parse_count(take_part(rest), id.stream_sequence))
    co_return no_consumer();
  (void)parse_count(take_part(rest), id.consumer_sequence);
  // Some clients compose this subject themselves, with a made-up time.
  constexpr std::uint64_t kTimeNsMin = 1'000'000'000'000'000;
  if (!parse_count(take_part(rest), id.time_ns) || id.time_ns < kTimeNsMin) id.time_ns = 0;
  // The advisory goes first: if the gateway dies in between, the message is delivered again.
  if (message.data.starts_with(kTermVerdict) && id.stream_sequence != 0 &&
      request.consumer->settings.acks != machine::Acks::kNone) {
    Task<> advised = advise(Advisory::of_termination(
        *request.consumer, id, std::string_view(message.data).substr(kTermVerdict.size()),
        line_.wall_clock()));
    const std::optional<Refusal> refusal = co_await advised.refusal();
    if (refusal) co_return Json();  // some clients take any answer for a confirmation
    const ConsumerPointer present = find_consumer(request.stream_name, request.consumer_name);
    if (present == nullptr || present->created != request.consumer->created)
      co_return no_consumer();
    request.consumer = present;
  }
  if (const std::uint64_t percent = request.consumer->settings.sampled_percent;
      percent != 0 && line_.draw() % 100 < percent) {
    const auto settlement = read_verdict(id.stream_sequence, 0, message.data);
    if (settlement && settlement->verdict == machine::Verdict::kDone)
      start(advise(Advisory::of_acknowledgement(*request.consumer, id, line_.wall_clock())));
  }
  running(*request.stream, request.consumer)
      .on_acknowledgement(id.stream_sequence, static_cast<std::uint32_t>(id.deliveries), id.time_ns,
                          message.data, message.reply, request.letter.client);
  co_return Json();
}

Task<Json> JetStream::answer_flow(Request& request) {
  running(*request.stream, request.consumer).on_flow_answer();
  co_return Json();
}

}  // namespace ringroad::gateway
