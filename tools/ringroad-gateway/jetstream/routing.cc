// The gateway's copy of which subjects are stored, under a lease (consensus/agent/route_lease.h):
// the subjects of the streams' records, and the agents' durable topics.
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

using machine::RouteChange;

constexpr std::size_t kUnsureBytesMax = 16 << 20;
constexpr std::size_t kRedeclarationsAtOnce = 64;

// What a post to an agents' topic needs of a stream.
StreamPointer stand_in_for(const std::string& topic) {
  Stream stream{.topic = topic, .is_of_agents = true};
  stream.settings.name = topic;
  stream.settings.duplicate_window = agent::WriteOptions{}.key_window;
  return std::make_shared<Stream>(std::move(stream));
}

}  // namespace

StreamPointer JetStream::stream_for(const std::string& subject) {
  if (const auto& found = subjects_.match(subject); !found.empty())
    return found.front()->second.front()->stream;
  const auto topic = topics_.find(subject);
  if (topic == topics_.end()) return nullptr;
  if (topic->second == nullptr) topic->second = stand_in_for(subject);
  return topic->second;
}

// ---- the copy ----

void JetStream::on_routes(const std::vector<RouteChange>& changes, std::function<void(bool)> done) {
  start(report_to(std::move(done), apply_routes(changes)));
}

Task<> JetStream::report_to(std::function<void(bool)> done, Task<> task) {
  const std::optional<Refusal> refusal = co_await task.refusal();
  done(!refusal);
  co_return Done{};
}

Task<> JetStream::apply_routes(std::vector<RouteChange> changes) {
  const auto has = [&changes](RouteChange::Kind kind) {
    return std::ranges::count(changes, kind, &RouteChange::kind) > 0;
  };
  if (has(RouteChange::Kind::kUnknown) || has(RouteChange::Kind::kSubjects)) co_await catch_up();
  if (has(RouteChange::Kind::kUnknown)) co_await list_topics();
  for (const RouteChange& change : changes) {
    if (change.kind == RouteChange::Kind::kTopicDeclared) set_topic(change.names, true);
    if (change.kind == RouteChange::Kind::kTopicRemoved) set_topic(change.names, false);
  }
  if (changes.empty()) co_return Done{};
  store_unsure();
  // The router has the new copy when it returns this letter.
  Future<Done> returned;
  on_echo_ = returned.setter();
  outlet_.put({.kind = Letter::Kind::kEcho});
  co_await returned;
  co_return Done{};
}

// The list also has the streams that were created before the cluster knew of subjects.
Task<> JetStream::list_topics() {
  std::map<std::string, StreamPointer> by_key;
  for (const auto& [name, stream] : streams_) by_key[stream->key()] = stream;
  std::set<std::string> listed;
  for (const dist_agent_stream_t kind : {DIST_AGENT_TOPIC, DIST_AGENT_QUEUE}) {
    std::string from = agent::stream_name(kind, "");
    const std::string end = agent::end_of(from);
    for (bool more = true; more;) {
      const agent::Reply reply = co_await engine_.send({.kind = machine::Kind::kListStreams,
                                                        .flags = machine::kOfAgents,
                                                        .key = bytes_in(from),
                                                        .end = bytes_in(end)});
      // From a member of the previous release, or in the Byzantine mode.
      if (reply.error == DIST_REGISTRY_BAD_REQUEST || reply.error == DIST_REGISTRY_UNSUPPORTED)
        co_return Done{};
      if (!reply.ok()) co_return refusal_of(reply);
      machine::AnswerReader reader = reply.reader();
      if (!machine::rules_of(machine::Level{reader.next().skip}).stores_by_subject)
        co_return Done{};
      for (machine::StreamItem item; reader.take(item); from = machine::successor(item.name)) {
        const std::string key(text_in(item.name));
        if (const auto own = by_key.find(key); own != by_key.end()) {
          to_redeclare_.insert(own->second->settings.name);
        } else if (kind == DIST_AGENT_TOPIC) {
          listed.insert(key.substr(2));
        }
      }
      more = reader.answer().more;
    }
  }
  for (const auto& [topic, stream] : std::map(topics_)) set_topic(topic, listed.contains(topic));
  for (const std::string& topic : listed) set_topic(topic, true);
  redeclare_some();
  co_return Done{};
}

void JetStream::set_topic(const std::string& topic, bool is_durable) {
  if (is_durable ? !topics_.try_emplace(topic).second : topics_.erase(topic) == 0) return;
  outlet_.put({.kind = is_durable ? Letter::Kind::kDurable : Letter::Kind::kLive,
               .message = {.subject = topic}});
}

void JetStream::redeclare_some() {
  for (std::size_t i = 0; i < kRedeclarationsAtOnce && !to_redeclare_.empty(); ++i)
    start(redeclare(find_stream(to_redeclare_.extract(to_redeclare_.begin()).value())));
}

// Gives the cluster the stream's subjects. After a conflict, another gateway has done that.
Task<> JetStream::redeclare(StreamPointer stream) {
  if (stream == nullptr || stream->is_legacy) co_return Done{};
  Task<agent::Reply> declared =
      declare(line_, engine_, *stream, {.settings = 0, .first = stream->settings.first_sequence});
  const std::optional<Refusal> refusal = co_await declared.refusal();
  if (refusal && !refusal->is_conflict && refusal->is_temporary())
    to_redeclare_.insert(stream->settings.name);
  co_return Done{};
}

// ---- messages that came while the lease had run out ----

void JetStream::on_renewed() {
  const Nanos until = route_lease_.valid_until();
  outlet_.put({.kind = Letter::Kind::kLease, .client = static_cast<std::uint64_t>(until.count)});
  if (std::exchange(consumer_shares_.lease, route_lease_.lease()) != route_lease_.lease()) {
    for (auto& [path, consumer] : running_) consumer.wake();
  }
  if (line_.now() >= until) return;
  answered_at_ = std::max(answered_at(), until - agent::kRouteLeaseTime);
  read_at(answered_at() + agent::kRouteLeaseTime / 2);
  unsure_.clear();
  unsure_bytes_ = 0;
}

// Without renewals, which are writes, a read tells whether the node has a quorum.
void JetStream::read_at(Nanos time) {
  line_.cancel(read_timer_);
  read_timer_ = line_.at(time, [this] {
    start(catch_up());
    read_at(line_.now() + agent::kRouteLeaseTime / 3);
  });
}

void JetStream::leave() {
  line_.count(host::Loss::kFailedPublishes, unsure_.size());
  route_lease_.stop();
}

void JetStream::on_unsure(Letter letter) {
  if (stream_for(letter.message.subject) != nullptr) return publish({.letter = std::move(letter)});
  if (line_.now() < route_lease_.valid_until()) return;
  if (unsure_bytes_ > kUnsureBytesMax) return line_.count(host::Loss::kFailedPublishes, 1);
  unsure_bytes_ += letter.size();
  unsure_.push_back(std::move(letter));
}

// Before the router learns of new subjects, so that later messages do not pass these.
void JetStream::store_unsure() {
  unsure_bytes_ = 0;
  for (Letter& letter : std::exchange(unsure_, {})) on_unsure(std::move(letter));
  flush();
}

}  // namespace ringroad::gateway
