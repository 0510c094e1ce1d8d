// All that a gateway reads from outside. The input has parts with a form feed between them. Each is
// what one of three clients sends, and also an envelope, an announcement, a greeting, a
// configuration, a value of a bucket, and a request to a consumer.
#include "consensus/machine/payload.h"
#include "dataplane/base/check.h"
#include "tests/unit/tools/gateway/lone_broker.h"
#include "tools/ringroad-gateway/core/peers.h"
#include "tools/ringroad-gateway/jetstream/consumer.h"
#include "tools/ringroad-gateway/jetstream/stored_message.h"
#include "tools/ringroad-gateway/server/greeting.h"

namespace ringroad::gateway {
namespace {

using Parts = std::vector<std::string_view>;

// Returns all that the clients hear, if their bytes come in pieces of that size.
std::string talk(const Parts& parts, std::size_t step) {
  test::LoneBroker lone({.payload_bytes_max = 20'000, .pending_bytes_max = 40'000});
  for (int i = 0; i < 3; ++i) lone.add();
  for (std::size_t i = 0; i < parts.size(); ++i) {
    for (std::size_t at = 0; at < parts[i].size(); at += step) {
      lone.broker.receive(lone.clients[i % 3], parts[i].substr(at, step));
      RR_CHECK(lone.clients[i % 3].partial.size() <= kLineBytesMax + 20'002);
    }
  }
  std::string heard;
  for (Client& client : lone.clients) {
    heard += lone.heard_by(client);
    lone.broker.evict(client);
  }
  RR_CHECK(lone.patterns == 0 && lone.broker.pool().used_bytes() == 0);
  return heard;
}

void read_from_the_cluster(const Parts& parts) {
  Peers peers("ringroad-gateway.1", "one:1", Prng(1));
  for (const std::string_view part : parts) {
    const Envelope envelope = decode_envelope(part);
    for (const std::string_view subject : {envelope.subject, envelope.shown, envelope.reply}) {
      RR_CHECK(subject.empty() || is_word(subject));
    }
    header_of(envelope.headers, "Nats-Msg-Id");
    peers.read_announcement("ringroad-gateway.2", part, {});
    peers.share_out("a.b", {});
  }
  peers.forget_silent(seconds(60));
  RR_CHECK(!peers.has_groups());
}

// The first part configures a stream, and the second its consumer.
void consume(const Parts& parts) {
  StreamSettings stream, again;
  if (read_settings(parse_object(parts[0]), stream)) return;
  RR_CHECK(!read_settings(stream.json, again) && again.json == stream.json);
  ConsumerSettings settings;
  if (parts.size() < 2 || read_settings(parse_object(parts[1]), stream, settings)) return;
  for (const std::string_view part : parts) {
    Pull pull;
    RR_CHECK(!pull.read(part, settings, {}).empty() || pull.messages > 0);
  }
}

void read_stored(std::string_view text) {
  agent::StoredEntry entry{.results = machine::kMirroredValue,
                           .data = mirror_head_of({.data = text}).append(text)};
  RR_CHECK(StoredMessage::of(entry, "t/b").data == text);
  entry.headers = entry.data = text;
  RR_CHECK(is_word(StoredMessage::of(entry, "t/b").subject));
  RR_CHECK(parse_duration(text).value_or(Nanos{}) >= Nanos{});
  Stream::read("S", text, 1);
  ConsumerRecord::read("S/c", text, 1);
  const auto verdict = read_verdict(1, 1, text);
  RR_CHECK(!verdict || (verdict->delay >= Nanos{} && verdict->delay <= machine::kKeptTimeMax));
}

}  // namespace
}  // namespace ringroad::gateway

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad::gateway;
  Parts parts;
  for (std::string_view rest(reinterpret_cast<const char*>(data), size); !rest.empty();) {
    parts.push_back(take_until(rest, '\f'));
  }
  if (parts.empty()) return 0;
  RR_CHECK(talk(parts, size) == talk(parts, 3));
  read_from_the_cluster(parts);
  parse_connect(parts[0]);
  consume(parts);
  std::ranges::for_each(parts, read_stored);
  return 0;
}
