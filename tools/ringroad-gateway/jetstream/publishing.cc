// Messages into streams. Those for topics and queues are posted, and answered when their receipts
// come, so many share a round of consensus. Those for buckets are written one by one.
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

constexpr std::string_view kExpectedLast = "Nats-Expected-Last-Sequence",
                           kExpectedOfSubject = "Nats-Expected-Last-Subject-Sequence",
                           kExpectedId = "Nats-Expected-Last-Msg-Id";
constexpr std::size_t kUnkeptMax = 16'384;

Refusal wrong_last(std::uint64_t last) { return {400, 10071, cat("wrong last sequence: ", last)}; }
Refusal too_large() { return {400, 10054, "message size exceeds maximum allowed"}; }
Refusal not_stored(std::string why) { return {503, 10077, std::move(why)}; }

// What is no number is expected in vain.
std::optional<std::uint64_t> expectation(const Message& message, std::string_view header) {
  const auto text = header_of(message.headers, header);
  std::uint64_t number = 0;
  if (!text) return std::nullopt;
  return parse_count(*text, number) ? number : UINT64_MAX;
}

// Whether the gateway must know the stream's messages to take it.
bool looks_back(const Message& message) {
  return header_of(message.headers, kMessageIdHeader) || header_of(message.headers, kExpectedId) ||
         header_of(message.headers, kExpectedOfSubject);
}

OwnedMessage kept_at(const std::string& stream, std::uint64_t sequence, bool is_repeated = false) {
  return {.data = cat(R"({"stream":)", text_of(stream), R"(,"seq":)", sequence,
                      is_repeated ? R"(,"duplicate":true})" : "}")};
}

OwnedMessage refused(const std::string& stream, const Refusal& refusal) {
  Json json = refusal.json();
  json.update({{"stream", stream}, {"seq", 0}});
  return {.data = text_of(json)};
}

}  // namespace

void JetStream::publish(const Letter& letter) {
  const Message message = letter.message.view();
  const ReplyTo to{letter.message.reply};
  const auto& found = subjects_.match(message.subject);
  if (found.empty()) return send(to, {.headers = std::string(kNoResponders)});
  Stream& stream = *found.front()->second.front()->stream;
  const StreamSettings& settings = stream.settings;
  std::optional<Refusal> refusal;
  if (!letter.permissions.allow(settings.kind == Kind::kQueue ? Right::kCall : Right::kPublish,
                                message.subject)) {
    refusal = denied(stream);
  } else if (!is_literal(message.subject)) {
    refusal = bad_request("invalid subject");
  } else if (header_of(message.headers, "Nats-Expected-Stream").value_or(settings.name) !=
             settings.name) {
    refusal = {400, 10060, "expected stream does not match"};
  } else if (settings.message_bytes_max != 0 &&
             message.headers.size() + message.data.size() > settings.message_bytes_max) {
    refusal = too_large();
  } else if (header_of(message.headers, "Nats-TTL")) {
    refusal = {400, 10166, "per-message TTL is disabled"};
  } else if ((stream.has_waiting_posts || looks_back(message)) && holds_back(stream, letter)) {
    stream.has_waiting_posts = true;  // the next ones must not overtake it
  } else {
    refusal = settings.kind == Kind::kBucket ? put_key(stream, letter) : append(stream, letter);
  }
  if (refusal) send(to, refused(settings.name, *refusal));
}

std::string JetStream::key_of(const Stream& bucket, std::string_view subject) {
  const std::string_view name = std::string_view(bucket.settings.name).substr(3);
  return cat("kv/", name, "/", subject.substr(std::string_view("$KV..").size() + name.size()));
}

std::optional<Refusal> JetStream::put_key(Stream& stream, const Letter& letter) {
  const Message message = letter.message.view();
  if (expectation(message, kExpectedLast) || header_of(message.headers, kExpectedId) ||
      header_of(message.headers, "Nats-Rollup") == "all") {
    return bad_request(not_offered("conditions and rollups of a whole bucket"));
  }
  if (!has_quorum(monotonic_now())) return unavailable();
  const std::string key = key_of(stream, message.subject);
  const std::optional<std::uint64_t> expected = expectation(message, kExpectedOfSubject);
  const Records::Written written = records_.put(key, encode_value(message), expected);
  if (written.error == DIST_REGISTRY_TOO_LARGE) return too_large();
  if (written.error == DIST_REGISTRY_COMPARE_FAILED || written.error == DIST_REGISTRY_NOT_FOUND) {
    return wrong_last(records_.look_up(key).revision);
  }
  if (!written.ok()) return not_stored(dist_registry_strerror(written.error));
  send({letter.message.reply}, kept_at(stream.settings.name, written.revision));
  return std::nullopt;
}

// Answers a message that the stream has had, now or when the first one is kept.
bool JetStream::is_repeated(Stream& stream, const std::string& id, const ReplyTo& to) {
  if (const auto first = stream.unkept_ids.find(id); first != stream.unkept_ids.end()) {
    if (first->second.size() < kUnkeptMax) first->second.push_back(to);
    return true;
  }
  const std::uint64_t sequence =
      stream.ids.find(id, wall_clock_now() - stream.settings.duplicate_window);
  if (sequence != 0) send(to, kept_at(stream.settings.name, sequence, true));
  return sequence != 0;
}

// The conditions that the cluster does not know. They hold as long as the topic ends where it does.
std::optional<Refusal> JetStream::check_last(Stream& stream, const Message& message) {
  if (stream.settings.kind == Kind::kQueue) {
    return bad_request(not_offered("these conditions in a work queue"));
  }
  while (stream.unkept > 0) take_receipts(kClusterPatienceMs);
  Store& store = *stream.store;
  if (!store.catch_up()) return unavailable();
  if (expectation(message, kExpectedLast).value_or(store.last()) != store.last()) {
    return wrong_last(store.last());
  }
  const std::uint64_t of_subject = store.last_of(message.subject);
  if (expectation(message, kExpectedOfSubject).value_or(of_subject) != of_subject) {
    return wrong_last(of_subject);
  }
  const auto expected_id = header_of(message.headers, kExpectedId);
  if (!expected_id) return std::nullopt;
  const Entry* const last = store.get(store.last());
  const std::string_view id =
      last == nullptr ? "" : header_of(last->headers, kMessageIdHeader).value_or("");
  if (id == *expected_id) return std::nullopt;
  return Refusal{400, 10070, cat("wrong last msg ID: ", id)};
}

std::optional<Refusal> JetStream::append(Stream& stream, const Letter& letter) {
  const Message message = letter.message.view();
  if (header_of(message.headers, "Nats-Rollup")) return Refusal{500, 10111, "rollup not permitted"};
  Unkept unkept{.stream = stream.settings.name,
                .created = stream.created,
                .id = std::string(header_of(message.headers, kMessageIdHeader).value_or("")),
                .reply_to = {letter.message.reply}};
  if (!unkept.id.empty()) {
    // The client may come from another gateway, which has kept the message and could not say so.
    if (stream.unkept_ids.empty() && stream.settings.kind == Kind::kTopic &&
        !stream.store->catch_up()) {
      return unavailable();
    }
    stream.store->poll();
    if (is_repeated(stream, unkept.id, unkept.reply_to)) return std::nullopt;
  }
  std::optional<std::uint64_t> last = expectation(message, kExpectedLast);
  if (expectation(message, kExpectedOfSubject) || header_of(message.headers, kExpectedId)) {
    if (auto refusal = check_last(stream, message)) return refusal;
    last = stream.store->last();
    unkept.again = letter;
  }
  const std::string headers =
      encode_envelope({.subject = message.subject, .headers = message.headers}, stream.topic);
  const dist_agent_post_t post{.kind = stream.agent_kind(),
                               .flags = last ? DIST_AGENT_IF_LAST : 0,
                               .name = stream.topic.c_str(),
                               .headers = bytes_of(headers),
                               .data = bytes_of(message.data),
                               .last = last.value_or(0),
                               .token = ++last_token_};
  while (unkept_.size() >= kUnkeptMax) take_receipts(kClusterPatienceMs);
  const Nanos deadline = monotonic_now() + milliseconds(kClusterPatienceMs);
  for (std::size_t taken = 0;; take_receipts(1)) {
    const dist_agent_error_t error = dist_agent_post(agent_, &post, 1, receipts_.get(), &taken);
    if (taken == 1) break;
    if (error != DIST_AGENT_FULL || monotonic_now() >= deadline) {
      return not_stored(dist_agent_last_error());
    }
  }
  if (!unkept.id.empty()) stream.unkept_ids[unkept.id];
  ++stream.unkept;
  unkept_[post.token] = std::move(unkept);
  return std::nullopt;
}

// Waits only for the first.
void JetStream::take_receipts(int timeout_ms) {
  while (const Arrival receipt = next_of(receipts_, std::exchange(timeout_ms, 0))) {
    on_receipt(*receipt);
  }
}

void JetStream::on_receipt(const dist_agent_message_t& receipt) {
  auto node = unkept_.extract(receipt.id);
  if (node.empty()) return;
  Unkept& unkept = node.mapped();
  Stream* const stream = find_stream(unkept.stream);
  std::vector<ReplyTo> repeaters;
  if (stream != nullptr && stream->created == unkept.created) {
    --stream->unkept;
    if (auto waiting = stream->unkept_ids.extract(unkept.id)) repeaters = waiting.mapped();
    if (!unkept.id.empty() && receipt.error == DIST_AGENT_OK) {
      stream->ids.add(unkept.id, receipt.position, wall_clock_now());
    }
  }
  if (receipt.error == DIST_AGENT_OK) {
    send(unkept.reply_to, kept_at(unkept.stream, receipt.position));
    for (const ReplyTo& to : repeaters) send(to, kept_at(unkept.stream, receipt.position, true));
    return;
  }
  const Refusal refusal = receipt.error == DIST_AGENT_NOT_LAST
                              ? wrong_last(receipt.position)
                              : not_stored(std::string(data_of(receipt)));
  if (receipt.error == DIST_AGENT_NOT_LAST && unkept.again) {
    mailbox_.put(*std::move(unkept.again));
  } else {
    repeaters.push_back(unkept.reply_to);
  }
  for (const ReplyTo& to : repeaters) send(to, refused(unkept.stream, refusal));
}

}  // namespace ringroad::gateway
