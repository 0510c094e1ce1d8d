// The configurations of streams and consumers, as JetStream's JSON has them.
#pragma once

#include <optional>

#include "consensus/machine/index_items.h"
#include "tools/ringroad-gateway/jetstream/refusal.h"

namespace ringroad::gateway {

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
  std::uint64_t bytes_max = 0, message_bytes_max = 0, consumers_max = 0;
  Nanos age_max, duplicate_window;
  std::uint32_t copies = 0;  // as num_replicas asks; 0: it does not
  std::uint64_t first_sequence = 1;
  machine::IndexRules rules;
  bool denies_purge = false, denies_delete = false, discards_new = false, is_sealed = false;
  bool allows_ttl = false, is_silent = false, is_in_memory = false;

  // The name of its topic or queue: its only subject if that is literal, else its own. Of a bucket:
  // its pattern, which /rights knows it by.
  std::string first_topic() const;
};
std::optional<Refusal> read_settings(const Json& json, StreamSettings& settings);
// Whether creating `asked` finds a migrated stream as it wants it.
bool is_same_request(const StreamSettings& stream, const StreamSettings& asked);
// Why a stream cannot change so. None: it can.
std::optional<Refusal> fault_of_change(const StreamSettings& from, const StreamSettings& to);

struct ConsumerSettings {
  enum class Start : std::uint8_t { kAll, kLast, kNew, kSequence, kTime, kLastPerSubject };
  using Acks = machine::Acks;

  Json json;  // with its defaults
  Start start = Start::kAll;
  std::uint64_t start_sequence = 0;
  Nanos start_time;
  Acks acks = Acks::kNone;
  Filter filter;
  std::string deliver_subject;  // empty: it is pulled
  std::string deliver_group;
  std::vector<Nanos>
      patiences;  // for each delivery's acknowledgement; the last one for all further
  // 0: no limit, or none.
  std::uint64_t deliveries_max = 0, pending_max = 0, pulls_max = 0, batch_max = 0;
  std::uint64_t pull_bytes_max = 0;
  std::uint64_t sampled_percent = 0;  // of the acknowledgements
  Nanos heartbeat, idle_max, pull_time_max;
  bool has_flow_control = false, is_headers_only = false;
};
// Of a record.
std::optional<Refusal> read_settings(const Json& json, ConsumerSettings& settings);
// Of a request, which also has to fit its stream.
std::optional<Refusal> read_settings(Json json, const StreamSettings& stream,
                                     ConsumerSettings& settings);
// Why a consumer cannot change so. None: it can.
std::optional<Refusal> fault_of_change(const ConsumerSettings& from, const ConsumerSettings& to);

// Of a stream or a consumer.
bool is_asset_name(std::string_view name);
// RFC 3339, of nanoseconds since 1970. 0 is Go's zero time.
std::string time_text(Nanos time);

}  // namespace ringroad::gateway
