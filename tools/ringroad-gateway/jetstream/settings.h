// The configurations of streams and consumers, as JetStream's JSON has them, and its errors.
#pragma once

#include <optional>

#include "dataplane/base/ids.h"
#include "tools/ringroad-gateway/jetstream/json.h"

namespace ringroad::gateway {

// Clients tell errors apart by `number`. They are those of nats-server.
struct Refusal {
  int status = 0, number = 0;
  std::string description;

  Json json() const {
    return {{"error", {{"code", status}, {"err_code", number}, {"description", description}}}};
  }
};
inline Refusal bad_request(std::string why = "bad request") { return {400, 10003, std::move(why)}; }
inline Refusal invalid_json() { return {400, 10025, "invalid JSON"}; }
inline Refusal no_stream() { return {404, 10059, "stream not found"}; }
inline Refusal no_consumer() { return {404, 10014, "consumer not found"}; }
inline Refusal unavailable() { return {503, 10008, "JetStream system temporarily unavailable"}; }
// `what` is something that JetStream has and the gateway has not.
inline std::string not_offered(std::string_view what) {
  return "ringroad-gateway does not offer " + std::string(what);
}

// Patterns. Without any, all subjects pass.
using Filter = std::vector<std::string>;
bool passes(const Filter& filter, std::string_view subject);

struct StreamSettings {
  enum class Kind : std::uint8_t { kTopic, kQueue, kBucket };

  Json json;  // with its defaults
  Kind kind = Kind::kTopic;
  std::string name;
  std::vector<std::string> subjects;
  // 0: no limit.
  std::uint64_t messages_max = 0, bytes_max = 0, message_bytes_max = 0, consumers_max = 0;
  Nanos age_max, duplicate_window;
  std::uint32_t copies = 0;  // as num_replicas asks; 0: it does not
  bool denies_purge = false;

  // The name of its topic or queue: its only subject if that is literal, else its own. Of a bucket:
  // its pattern, which /rights knows it by.
  std::string first_topic() const;
};
std::optional<Refusal> read_settings(const Json& json, StreamSettings& settings);

struct ConsumerSettings {
  enum class Start : std::uint8_t { kAll, kLast, kNew, kSequence, kTime, kLastPerSubject };
  enum class Acks : std::uint8_t { kNone, kAll, kExplicit };

  Json json;  // with its defaults
  Start start = Start::kAll;
  std::uint64_t start_sequence = 0;
  Nanos start_time;
  Acks acks = Acks::kNone;
  Filter filter;
  std::string deliver_subject;  // empty: it is pulled
  std::vector<Nanos>
      patiences;  // for each delivery's acknowledgement; the last one for all further
  // 0: no limit, or none.
  std::uint64_t deliveries_max = 0, pending_max = 0, pulls_max = 0, batch_max = 0;
  std::uint64_t pull_bytes_max = 0;
  Nanos heartbeat, idle_max, pull_time_max;
  bool has_flow_control = false, is_headers_only = false;
};
std::optional<Refusal> read_settings(const Json& json, const StreamSettings& stream,
                                     ConsumerSettings& settings);
// Why a consumer cannot change so. None: it can.
std::optional<Refusal> fault_of_change(const ConsumerSettings& from, const ConsumerSettings& to);

// Of a stream or a consumer.
bool is_asset_name(std::string_view name);
// RFC 3339, of nanoseconds since 1970. 0 is Go's zero time.
std::string time_text(Nanos time);

}  // namespace ringroad::gateway
