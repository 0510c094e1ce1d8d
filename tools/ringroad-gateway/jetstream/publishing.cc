// Messages into streams. Their headers become the terms of a post, and the engine decides on them.
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"
#include "tools/ringroad-gateway/jetstream/stored_message.h"
#include "tools/ringroad-gateway/log.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kHeldBytesMax = 16 << 20;  // of one stream, during its migration

// What is no number is expected in vain.
std::uint64_t expectation(const Message& message, std::string_view header) {
  const auto text = header_of(message.headers, header);
  std::uint64_t number = 0;
  if (!text) return machine::kAnyPosition;
  return parse_count(*text, number) ? std::min(number, kStreamEnd) : kStreamEnd;
}

std::optional<Refusal> read_time_to_live(std::string_view text, const StreamSettings& stream,
                                         Nanos& time) {
  if (!stream.allows_ttl) return Refusal{400, 10166, "per-message TTL is disabled"};
  const std::optional<Nanos> asked = text == "never"        ? kNever
                                     : parse_duration(text) ? parse_duration(text)
                                                            : parse_duration(cat(text, "s"));
  if (!asked || (*asked != Nanos{} && *asked < seconds(1)))
    return Refusal{400, 10165, "invalid per-message TTL"};
  if (stream.age_max != Nanos{} && *asked > stream.age_max)
    return Refusal{400, 10165, not_offered("a TTL above the stream's max_age")};
  time = *asked == kNever ? Nanos{} : *asked;
  return std::nullopt;
}

std::optional<Refusal> read_terms(const Message& message, const StreamSettings& stream,
                                  machine::PostTerms& terms) {
  if (!is_literal(message.subject)) return bad_request("invalid subject");
  if (header_of(message.headers, "Nats-Expected-Stream").value_or(stream.name) != stream.name) {
    return Refusal{400, 10060, "expected stream does not match"};
  }
  if (stream.message_bytes_max != 0 &&
      message.headers.size() + message.data.size() > stream.message_bytes_max) {
    return Refusal{400, 10054, "message size exceeds maximum allowed"};
  }
  if (message.headers.empty()) return std::nullopt;
  for (const char* const name : {"Nats-Expected-Last-Subject-Sequence-Subject", "Nats-Batch-Id",
                                 "Nats-Incr", "Nats-Schedule"}) {
    if (header_of(message.headers, name).value_or(message.subject) != message.subject)
      return bad_request(not_offered(name));
  }
  terms.expected_last = expectation(message, "Nats-Expected-Last-Sequence");
  terms.expected_of_subject = expectation(message, "Nats-Expected-Last-Subject-Sequence");
  if (const auto rollup = header_of(message.headers, "Nats-Rollup")) {
    if (rollup != "sub" && rollup != "all") return Refusal{500, 10111, "rollup value invalid"};
    terms.rollup = rollup == "all" ? machine::Rollup::kAll : machine::Rollup::kSubject;
  }
  const auto time = header_of(message.headers, "Nats-TTL");
  return time ? read_time_to_live(*time, stream, terms.time_to_live) : std::nullopt;
}

bool has_conditions(const Message& message, const machine::PostTerms& terms) {
  return terms.expected_last != machine::kAnyPosition ||
         terms.expected_of_subject != machine::kAnyPosition ||
         terms.rollup != machine::Rollup::kNone ||
         header_of(message.headers, "Nats-Expected-Last-Msg-Id");
}

}  // namespace

void JetStream::publish(Post post) {
  post.stream = stream_for(post.letter.message.subject);
  if (post.stream == nullptr) {
    notify(post, std::nullopt);
    return outlet_.send(post.letter.message.reply, {.headers = std::string(kNoResponders)});
  }
  const Stream& stream = *post.stream;
  const Permissions& may = post.letter.permissions;
  if (stream.settings.is_silent) post.letter.message.reply.clear();
  if (!may.allow(stream.write_right(), post.letter.message.subject))
    return refuse(post, stream.denied());
  machine::PostTerms terms;
  if (const auto refusal = read_terms(post.letter.message.view(), stream.settings, terms))
    return refuse(post, *refusal);
  if (terms.rollup == machine::Rollup::kAll && !stream.lets_manage(may))
    return refuse(post, stream.denied());
  if (stream.is_of_agents) {
    if (!has_conditions(post.letter.message.view(), terms)) return append(std::move(post), terms);
    return refuse(post, bad_request("expectations and rollups need a stream on this topic"));
  }
  // It must not overtake those that wait.
  const auto migration = migrations_.find(stream.settings.name);
  if (stream.is_legacy || (migration != migrations_.end() && !migration->second.posts.empty()))
    return hold(std::move(post));
  append(std::move(post), terms);
}

void JetStream::append(Post post, machine::PostTerms terms) {
  const Stream& stream = *post.stream;
  const Message message = post.letter.message.view();
  const std::string headers =
      encode_envelope({.subject = message.subject, .headers = message.headers}, stream.topic);
  const std::string key =
      key_of_id(header_of(message.headers, kMessageIdHeader).value_or(post.key));
  const std::string expected_key =
      key_of_id(header_of(message.headers, "Nats-Expected-Last-Msg-Id").value_or(""));
  const std::string mirror_head = stream.is_bucket() ? mirror_head_of(message) : "";
  terms.subject = bytes_in(message.subject);
  terms.size_bytes =
      stored_bytes(stream.settings, message.subject, message.headers, message.data.size());
  terms.expected_key = bytes_in(expected_key);
  terms.mirror_head = bytes_in(mirror_head);
  const auto appender = appenders_.of(stream.key());
  appender->add(author_, {.head = {.time_ns = static_cast<std::uint64_t>(line_.wall_clock().count),
                                   .id = stream.is_queue() ? ++last_job_ : 0,
                                   .sender = bytes_in(name_)},
                          .headers = bytes_in(headers),
                          .data = bytes_in(message.data),
                          .token = ++last_token_,
                          .deadline = line_.now() + (appenders_.fits(message.size())
                                                         ? kClusterTimeout
                                                         : agent::Line::kPatience),
                          .options = {.key = key,
                                      .key_window = stream.settings.duplicate_window,
                                      .terms = stream.is_of_agents ? nullptr : &terms}});
  unflushed_.insert(appender);
  last_posts_[stream.settings.name] = last_token_;
  post.claim = post_bytes_.claim(stream.settings.name, post.letter.size());
  posts_.emplace(last_token_, std::move(post));
}

void JetStream::flush() {
  for (const auto& appender : std::exchange(unflushed_, {})) appender->go_on();
}

void JetStream::hold(Post post) {
  if (post.is_repeated) return refuse(post, unavailable());
  Migration& migration = migration_of(post.stream->settings.name, false);
  if (migration.posts_bytes > kHeldBytesMax) return refuse(post, being_indexed());
  migration.posts_bytes += post.letter.size();
  post.letter.charge.reset();  // a migration may last too long to pause the client
  post.claim.reset();
  post.held_at = line_.now();
  migration.posts.push_back(std::move(post));
}

// Their clients are about to give up, and to send them again.
void JetStream::refuse_overdue(Migration& migration) {
  std::erase_if(migration.posts, [&](const Post& post) {
    if ((post.letter.message.reply.empty() && !post.on_end) ||
        line_.now() - post.held_at < kClusterTimeout - seconds(1))
      return false;
    migration.posts_bytes -= post.letter.size();
    refuse(post, being_indexed());
    return true;
  });
}

void JetStream::on_written(const agent::Written& written) {
  using machine::Rejection;
  std::uint64_t sequence = written.first;
  const StreamPointer stream = posts_.at(written.tokens.front()).stream;
  const std::string head = cat(R"({"stream":)", text_of(stream->settings.name), R"(,"seq":)");
  for (const std::uint64_t token : written.tokens) {
    Post post = std::move(posts_.extract(token).mapped());
    if (written.error == DIST_AGENT_OK) {
      outlet_.send(
          post.letter.message.reply,
          {.data = cat(head, sequence++, written.is_duplicate ? R"(,"duplicate":true})" : "}")});
      notify(post, std::nullopt);
    } else if (!post.stream->is_of_agents && (written.rejection == Rejection::kNoIndex ||
                                              written.error == DIST_AGENT_NOT_FOUND)) {
      hold(std::move(post));
    } else if (written.rejection == Rejection::kOtherLastKey) {
      start(refuse_with_last_id(std::move(post)));
    } else if (written.rejection != Rejection::kNone) {
      refuse(post, refusal_of(written.rejection, written.first, written.why));
    } else {
      Refusal refusal{503, 10077, std::string(written.why)};
      refusal.is_timeout =
          written.error == DIST_AGENT_TIMEOUT || written.error == DIST_AGENT_UNAVAILABLE;
      refuse(post, refusal);
    }
    while (auto waiter = after_posts_.extract(token))
      line_.later({}, [set = waiter.mapped()] { set({}); });
  }
  const auto last = last_posts_.find(stream->settings.name);
  if (last != last_posts_.end() && !posts_.contains(last->second)) last_posts_.erase(last);
}

void JetStream::refuse(const Post& post, const Refusal& refusal) {
  if (post.letter.message.reply.empty() && !post.on_end)
    return line_.count(host::Loss::kFailedPublishes, 1);
  Json json = refusal.json();
  json.update({{"stream", post.stream->settings.name}, {"seq", 0}});
  outlet_.send(post.letter.message.reply, {.data = text_of(json)});
  notify(post, refusal);
}

// Later, because the caller may be inside an appender.
void JetStream::notify(const Post& post, std::optional<Refusal> refusal) {
  if (post.on_end)
    line_.later({}, [on_end = post.on_end, refusal = std::move(refusal)] { on_end(refusal); });
}

Task<> JetStream::refuse_with_last_id(Post refused) {
  const Post post = std::move(refused);  // a parameter would keep its charge until the sweep
  Task<StreamState> state = engine_.describe(post.stream->key());
  co_await state.refusal();
  Refusal refusal = refusal_of(machine::Rejection::kOtherLastKey, 0);
  refusal.description += state.value().last_key;
  refuse(post, refusal);
  co_return Done{};
}

// ---- advisories ----

// It ends at once unless a stream captures the subject. A stream that is full or sealed must not
// stop the consumer, so only a temporary refusal is passed on.
Task<> JetStream::advise(Advisory advisory) {
  if (const auto& found = subjects_.match(advisory.subject); !found.empty()) {
    const std::string stream = found.front()->second.front()->stream->settings.name;
    Future<std::optional<Refusal>> stored;
    publish({.letter = {.message = {.subject = advisory.subject, .data = advisory.json},
                        .permissions = {.grant = Rights::kEverything}},
             .key = advisory.id,
             .on_end = stored.setter()});
    flush();
    const std::optional<Refusal> refusal = co_await stored;
    if (refusal && refusal->is_temporary()) co_return *refusal;
    if (refusal && warned_of_.insert("stream " + stream).second)
      log(cat("warning: the stream ", stream, " refuses advisories: ", refusal->description));
  }
  outlet_.send(advisory.subject, {.data = std::move(advisory.json)});
  co_return Done{};
}

Task<> JetStream::advise_all(std::vector<Advisory> advisories, std::function<void(bool)> on_end) {
  std::deque<Task<>> tasks;
  for (Advisory& one : advisories) tasks.push_back(advise(std::move(one)));
  bool are_sent = true;
  for (Task<>& task : tasks) {
    const std::optional<Refusal> refusal = co_await task.refusal();
    are_sent = are_sent && !refusal;
  }
  std::exchange(on_end, {})(are_sent);
  co_return Done{};
}

}  // namespace ringroad::gateway
