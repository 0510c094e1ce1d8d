// Between a message of NATS and an entry of a stream.
//
// In the registry, a bucket's value is its data, so that programs can read and write it. A message
// with headers, such as the marker of a deletion, has a zero byte and the headers in front.
#pragma once

#include "consensus/agent/fetch.h"
#include "tools/ringroad-gateway/core/message.h"
#include "tools/ringroad-gateway/jetstream/settings.h"

namespace ringroad::gateway {

inline constexpr std::string_view kMessageIdHeader = "Nats-Msg-Id";

struct StoredMessage {
  // `stream` is the engine's name. The result points into both arguments.
  static StoredMessage of(const agent::StoredEntry& entry, std::string_view stream);

  std::string_view subject;
  std::string headers;
  std::string_view data;
};

// What precedes the message's data in the registry.
std::string mirror_head_of(const Message& message);
// The engine's idempotency key for a message id of any length.
std::string key_of_id(std::string_view id);
// As nats-server counts it.
std::uint32_t stored_bytes(const StreamSettings& stream, std::string_view subject,
                           std::string_view headers, std::size_t data_bytes);

}  // namespace ringroad::gateway
