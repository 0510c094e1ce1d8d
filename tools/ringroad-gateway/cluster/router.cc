#include "tools/ringroad-gateway/cluster/router.h"

#include <array>

#include "dataplane/client/agent/checks.h"
#include "dataplane/system/clock.h"

namespace ringroad::gateway {
namespace {

constexpr char kGatewaysTopic[] = "$RINGROAD.GATEWAYS";
// For a message to one gateway. Its subject need not be a name that the cluster takes.
constexpr char kDirectTopic[] = "$RINGROAD.DIRECT";
// Likewise, for the gateway that has the asking client. If it has not, it deals with the message.
constexpr char kReplyTopic[] = "$RINGROAD.REPLY";
constexpr std::size_t kPostsFullBytes = 4 << 20;
constexpr std::size_t kAskersMax = 65'536;
constexpr Nanos kAskersAge = seconds(3600);
constexpr std::size_t kBurst = 256, kBurstsAtOnce = 16;
// For a subscription to be announced. A client's flush() must also return without a leader.
constexpr Nanos kPongPatience = seconds(1);

bool has_word(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    if (take_until(words, ' ') == word) return true;
  }
  return false;
}

// FNV-1a: the same in every build.
std::uint64_t lot_of(std::string_view data) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : data.substr(0, 256))
    hash = (hash ^ static_cast<std::uint8_t>(c)) * 0x100000001b3;
  return hash ^ (hash >> 32);
}

// "_INBOX.a" of "_INBOX.a.b": all reply subjects of one client have it. Empty: it is no inbox.
std::string_view inbox_of(std::string_view subject) {
  if (!subject.starts_with(kInboxPrefix)) return {};
  return subject.substr(0, subject.find('.', kInboxPrefix.size()));
}

std::string_view asker_key_of(std::string_view reply) {
  return reply.starts_with(kInboxPrefix) ? inbox_of(reply) : reply;
}

// Gateways believe each other's events. So no client may call or serve their names.
bool is_gateway(std::string_view name) { return name.starts_with(kGatewayNamePrefix); }

// The library would read a name only as far as its first zero.
bool can_be_name(std::string_view subject) {
  return subject.size() <= 255 && subject.find('\0') == std::string_view::npos;
}

}  // namespace

Router::Router(Broker& broker, const Cluster& cluster, std::string address, Prng prng)
    : broker_(broker),
      cluster_(cluster),
      peers_(dist_agent_name(cluster.agent), std::move(address), prng) {
  dist_agent_want(cluster_.listener.get(), kGatewaysTopic, true);
  cluster_.loop.bell().attach(cluster_.listener);
}

void Router::on_interest(const Subscription& subscription, bool has_come) {
  const std::string_view pattern = subscription.pattern, group = subscription.group;
  cluster_.interest.change(pattern, group, has_come);
  cluster_.jetstream.bell().ring();
  has_new_interest_ |= has_come;
  if (!group.empty()) peers_.on_own_group(pattern, group, has_come);
  if (!group.empty() && has_come) new_group_since_ = std::min(new_group_since_, monotonic_now());
  // Each client has such a pattern, and the cluster keeps only 512 apart. Replies need none.
  const bool is_for_replies = !is_literal(pattern) && is_literal(inbox_of(pattern));
  if (is_for_replies || !can_be_name(pattern)) return;
  dist_agent_want(cluster_.listener.get(), std::string(pattern).c_str(), has_come);
  if (group.empty() || !is_literal(pattern) || pattern.starts_with(kInboxPrefix) ||
      is_gateway(pattern)) {
    return;
  }
  cluster_.services.put({.kind = has_come ? Letter::Kind::kServe : Letter::Kind::kRetire,
                         .message = {.subject = std::string(pattern)},
                         .client = subscription.client->id});
}

// Of the oldest subscription that publishers cannot know yet. kNever: there is none, or it is
// overdue. The gateway's later messages make their receivers catch up with the older ones.
Nanos Router::unannounced_since(Nanos now) {
  Nanos since = kNever;
  (void)agent::with_agent(agent::agent_of(cluster_.agent), [&](agent::Agent& self) {
    self.presence().spread_keys();
    since = self.presence().unwritten_since();
    if (since != kNever) self.presence().notify([&bell = cluster_.loop.bell()] { bell.ring(); });
    return DIST_AGENT_OK;
  });
  since = std::min(since, new_group_since_);
  return since <= now - kPongPatience ? kNever : since;
}

std::optional<Nanos> Router::hold_pong() {
  const Nanos now = monotonic_now();
  return unannounced_since(now) == kNever ? std::nullopt : std::optional(now);
}

Nanos Router::release_pongs() {
  const Nanos since = unannounced_since(monotonic_now());
  broker_.release_pongs(since);
  return broker_.holds_pongs() ? since + kPongPatience : kNever;
}

void Router::on_disconnect(const Client& client) {
  cluster_.services.put({.kind = Letter::Kind::kGone, .client = client.id});
}

// ---- from clients ----

bool Router::route(const Client& from, const InFlight& in_flight, const Message& message,
                   const Reach& reach) {
  const std::string_view subject = message.subject;
  const bool is_request = is_jetstream_request(subject);
  const auto letter = [&](Letter::Kind kind) {
    Letter made{.kind = kind,
                .message = OwnedMessage::of(message),
                .permissions = from.permissions,
                .client = from.id};
    if (kind == Letter::Kind::kMessage) {
      const std::size_t extra_bytes = !is_request                       ? 0
                                      : subject.starts_with("$JS.API.") ? InFlight::kRequestBytes
                                                                        : InFlight::kAckBytes;
      made.charge = in_flight.charge(made.size() + extra_bytes);
    }
    return made;
  };
  // Only gateways say that. It would take a delivery off the count, and end another's pull.
  if (subject.starts_with(kAckPrefix) && message.data.starts_with(kGoneVerdict)) return true;
  if (subject.starts_with(kAnswerPrefix) || is_request) {
    pass(subject.starts_with(kAnswerPrefix) ? cluster_.services : cluster_.jetstream,
         letter(Letter::Kind::kMessage));
    if (bool has_group = false; is_request && from.permissions.allow(Right::kPublish, subject)) {
      Reach watchers = reach;
      watchers.groups = false;
      spread(message, watchers, false, has_group);
    }
    return true;
  }
  const Capture* const capture = capture_of(subject);
  // A request to an agent is a call, also if a topic has its name.
  const bool is_event = capture == nullptr && !durable_topics_.empty() &&
                        durable_topics_.contains(subject) &&
                        (message.reply.empty() || (audience_of(subject) & DIST_AGENT_SERVED) == 0);
  const bool is_taken = capture != nullptr || is_event;
  if (is_taken) pass(cluster_.jetstream, letter(Letter::Kind::kMessage));
  bool has_group = false;
  const bool is_received =
      spread(message, reach, is_event || (is_taken && capture->is_topic), has_group);
  if (!message.reply.empty() && reach.groups && !is_taken && !has_group && !is_gateway(subject) &&
      (audience_of(subject) & DIST_AGENT_SERVED) != 0) {
    pass(cluster_.services, letter(Letter::Kind::kCall));
    return true;
  }
  // A request that gets "no responders" has failed, and must not be stored later.
  if (!is_sure_ && !is_taken && (message.reply.empty() || is_received)) {
    Letter unsure = letter(Letter::Kind::kUnsure);
    unsure.message.reply.clear();
    pass(cluster_.jetstream, std::move(unsure));
  }
  return is_taken || is_received;
}

// The subjects of streams do not overlap.
const Router::Capture* Router::capture_of(std::string_view subject) {
  if (capture_index_.is_empty()) return nullptr;
  const auto& found = capture_index_.match(subject);
  return found.empty() ? nullptr : found.front()->second.front();
}

// To subscribers and queue groups, wherever they are. `is_kept_there`: agents that follow the topic
// get the message from its stream, so only gateways get it live.
bool Router::spread(const Message& message, const Reach& reach, bool is_kept_there,
                    bool& has_group) {
  bool is_received = broker_.deliver(message, reach) > 0;
  has_group = !broker_.served_groups().empty();
  if (reach.groups && peers_.has_groups()) {
    for (const auto& [gateway, groups] :
         peers_.share_out(message.subject, broker_.served_groups())) {
      post(message, kDirectTopic, gateway, groups);
      is_received = has_group = true;
    }
  }
  if (!reach.subscribers) return is_received;
  // Gateways do not announce their clients' inboxes.
  const bool is_to_inbox = message.subject.starts_with(kInboxPrefix);
  const bool is_astray = is_to_inbox && !broker_.has_reached_inbox();
  if (const std::string* const asker = is_astray ? asker_of(message.subject) : nullptr) {
    post(message, is_gateway(*asker) ? kReplyTopic : message.subject, *asker);
    return true;
  }
  const bool is_followed = (audience_of(message.subject) & DIST_AGENT_FOLLOWED) != 0;
  // A reply to another prefix may overtake the news of its subscription. So the asking gateway gets
  // a copy of its own, and the live event names it as the one to leave out.
  if (const std::string* const asker =
          is_to_inbox || is_kept_there ? nullptr : asker_of(message.subject)) {
    post(message, kDirectTopic, *asker);
    if (is_followed) post(message, message.subject, {}, *asker);
    return is_received || is_followed;
  }
  if (is_astray || (is_followed && (is_to_inbox || is_kept_there))) post_to_gateways(message, {});
  if (is_followed && !is_kept_there) post(message, message.subject, {});
  return is_received || is_followed;
}

// Tells a consumer that its client has gone, so that another one gets the message.
void Router::return_delivery(const Message& message) {
  cluster_.jetstream.put({.message = {.subject = std::string(message.reply),
                                      .data = std::string(kGoneVerdict).append(message.subject)},
                          .permissions = {.grant = Rights::kEverything}});
}

std::uint32_t Router::audience_of(std::string_view subject) {
  if (subject != audience_subject_) {
    audience_subject_ = subject;
    audience_ =
        can_be_name(subject) ? dist_agent_audience(cluster_.agent, audience_subject_.c_str()) : 0;
  }
  return audience_;
}

const std::string* Router::asker_of(std::string_view subject) const {
  const std::string_view inbox = asker_key_of(subject);
  for (const Askers* const askers : {&askers_, &earlier_askers_}) {
    if (askers->empty() || inbox.empty()) continue;
    if (const auto found = askers->find(inbox); found != askers->end()) return &found->second;
  }
  return nullptr;
}

void Router::pass(Mailbox& mailbox, Letter letter) {
  mailbox.put(std::move(letter));
  used_queues_ |= &mailbox == &cluster_.services ? kToServices : kToJetStream;
}

Router::Queues Router::full_queues() const {
  return static_cast<Queues>((posts_bytes_ > kPostsFullBytes ? kToCluster : 0) |
                             (cluster_.services.is_full() ? kToServices : 0) |
                             (cluster_.jetstream.is_full() ? kToJetStream : 0));
}

// ---- to the cluster ----

void Router::post(const Message& message, std::string_view topic, std::string_view to,
                  std::string_view groups) {
  enqueue(topic, to, encode_envelope(message, topic, groups), message.data);
}

void Router::post_to_gateways(const Message& message, std::string_view except) {
  for (const std::string& gateway : peers_.names()) {
    if (gateway != except) post(message, kDirectTopic, gateway);
  }
}

void Router::enqueue(std::string_view topic, std::string_view to, std::string headers,
                     std::string_view data) {
  posts_.push_back({std::string(topic), std::string(to), std::move(headers), std::string(data)});
  posts_bytes_ += posts_.back().size();
  used_queues_ |= kToCluster;
}

Nanos Router::flush(Nanos now) {
  audience_subject_.clear();
  if (const std::string text = peers_.poll_announcement(now); !text.empty()) {
    enqueue(kGatewaysTopic, {}, {}, text);
    new_group_since_ = kNever;
  }
  // A push consumer may wait for the subscription. One ring serves all those of a pass.
  if (std::exchange(has_new_interest_, false)) cluster_.jetstream.bell().ring();
  used_queues_ = 0;
  while (!posts_.empty()) {
    std::array<dist_agent_post_t, kBurst> burst;
    const std::size_t count = std::min(posts_.size(), burst.size());
    for (std::size_t i = 0; i < count; ++i) {
      const Post& one = posts_[i];
      burst[i] = {.kind = DIST_AGENT_TOPIC,
                  .flags = DIST_AGENT_LIVE,
                  .name = one.topic.c_str(),
                  .to = one.to.empty() ? nullptr : one.to.c_str(),
                  .headers = bytes_of(one.headers),
                  .data = bytes_of(one.data)};
    }
    std::size_t taken = 0;
    const dist_agent_error_t error =
        dist_agent_post(cluster_.agent, burst.data(), count, nullptr, &taken);
    // A live message is sent at most once. One that the cluster does not take is lost.
    if (error != DIST_AGENT_OK && error != DIST_AGENT_FULL) taken = std::min(taken + 1, count);
    for (; taken > 0; --taken) {
      posts_bytes_ -= posts_.front().size();
      posts_.pop_front();
    }
    if (error == DIST_AGENT_FULL) return now + milliseconds(1);
  }
  if (std::exchange(has_left_letters_, false)) cluster_.loop.bell().ring();
  return peers_.announce_at();
}

void Router::say_farewell() { enqueue(kGatewaysTopic, {}, {}, {}); }

void Router::tick(Nanos now) {
  peers_.forget_silent(now);
  if (now - askers_since_ < kAskersAge) return;
  earlier_askers_ = std::exchange(askers_, {});
  askers_since_ = now;
}

// ---- from the cluster, and from the other threads ----

void Router::receive(Nanos now) {
  // A full mailbox stops the consumers, which would else read whole streams into the posts.
  has_left_letters_ = posts_bytes_ > kPostsFullBytes;
  if (!has_left_letters_) {
    for (const Letter& letter : cluster_.loop.take()) on_letter(letter);
  }
  for (std::size_t i = 0; i < kBurstsAtOnce; ++i) {
    std::array<const dist_agent_message_t*, kBurst> events;
    std::size_t count = 0;
    const dist_agent_error_t error =
        dist_agent_next_many(cluster_.listener.get(), 0, events.data(), events.size(), &count);
    if (error == DIST_AGENT_UNAVAILABLE) failure_ = dist_agent_last_error();
    if (error != DIST_AGENT_OK) return;
    for (const auto* const event : std::span(events).first(count)) on_event(*event, now);
    dist_agent_release_many(events.data(), count);
  }
  cluster_.loop.bell().ring();  // the rest, after the clients have had their turn
}

void Router::on_event(const dist_agent_message_t& event, Nanos now) {
  const std::string_view topic = event.name, sender = event.sender;
  if (topic == kGatewaysTopic) return peers_.read_announcement(sender, data_of(event), now);
  const bool is_of_gateway = is_gateway(sender);
  if (is_of_gateway && topic.starts_with(kInboxPrefix)) return;  // that copy is for agents
  const bool is_reply = is_of_gateway && topic == kReplyTopic;
  Envelope envelope = decode_envelope(headers_of(event));
  if (is_of_gateway && !topic.starts_with(kOwnPrefix) && !envelope.groups.empty() &&
      std::exchange(envelope.groups, {}) == dist_agent_name(cluster_.agent)) {
    return;
  }
  // An agent's rights were checked for the topic, so only a gateway may name another subject.
  const Message message{
      .subject = is_reply || (is_of_gateway && topic == kDirectTopic) ? envelope.subject : topic,
      .reply = is_of_gateway || envelope.reply.starts_with(kInboxPrefix) ? envelope.reply
                                                                         : std::string_view(),
      .headers = envelope.headers,
      .data = data_of(event),
      .shown = is_of_gateway ? envelope.shown : std::string_view(),
      .origin = envelope.origin};
  if (message.subject.starts_with(kOwnPrefix)) return;
  const std::function<bool(std::string_view)> takes_group = [&](std::string_view group) {
    return is_of_gateway ? has_word(envelope.groups, group)
                         : peers_.is_own_turn(topic, group, lot_of(message.data));
  };
  const Reach reach{.subscribers = !is_of_gateway || envelope.groups.empty(),
                    .takes_group = &takes_group};
  const bool is_received = broker_.deliver(message, reach) > 0;
  if (is_reply && message.reply.starts_with(kAckPrefix)) {
    if (!is_received) return_delivery(message);
  } else if (is_reply && message.subject.starts_with(kInboxPrefix) &&
             !broker_.has_reached_inbox()) {
    // A client here has passed another's request on, or the asking one has moved.
    post_to_gateways(message, sender);
  }
  if (!is_received || message.reply.empty() || message.reply.starts_with(kJetStreamPrefix)) return;
  if (askers_.size() == kAskersMax) earlier_askers_ = std::exchange(askers_, {});
  askers_.insert_or_assign(std::string(asker_key_of(message.reply)), sender);
}

void Router::on_letter(const Letter& letter) {
  const Message message = letter.message.view();
  if (letter.kind == Letter::Kind::kCaptures) {
    capture(message.data);
  } else if (letter.kind == Letter::Kind::kDurable) {
    durable_topics_.insert(letter.message.subject);
  } else if (letter.kind == Letter::Kind::kLive) {
    durable_topics_.erase(letter.message.subject);
  } else if (letter.kind == Letter::Kind::kLease) {
    sure_until_ = Nanos{static_cast<std::int64_t>(letter.client)};
  } else if (letter.kind == Letter::Kind::kEcho) {
    cluster_.jetstream.put({.kind = letter.kind});
  } else if (letter.kind == Letter::Kind::kQueues) {
    cluster_.services.put({.kind = letter.kind, .message = letter.message});
  } else if (letter.kind == Letter::Kind::kCall) {
    hand_to_groups(message);
  } else {
    const Capture* const stream =
        message.subject.starts_with(kEventPrefix) ? capture_of(message.subject) : nullptr;
    bool has_group = false;
    const bool is_received = spread(message, {}, stream != nullptr && stream->is_topic, has_group);
    if (!is_received && message.reply.starts_with(kAckPrefix)) return_delivery(message);
  }
}

void Router::hand_to_groups(const Message& request) {
  if (broker_.deliver(request, {.subscribers = false}) == 0) {
    cluster_.services.put({.message = {.subject = std::string(request.reply),
                                       .headers = std::string(kNoResponders)}});
  }
  for (const std::uint64_t client : broker_.served_clients()) {
    cluster_.services.put_quietly({.kind = Letter::Kind::kHanded,
                                   .message = {.subject = std::string(request.reply)},
                                   .client = client});
  }
}

void Router::capture(std::string_view lines) {
  capture_index_ = {};
  captures_.clear();
  while (!lines.empty()) {
    std::string_view topic = take_until(lines, '\n');
    const std::string_view subject = take_until(topic, ' ');
    captures_.push_back({.is_topic = subject == topic});
    capture_index_.add(subject, {}, captures_.back());
  }
}

}  // namespace ringroad::gateway
