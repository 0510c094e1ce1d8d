// The operations that a client of NATS sends. Each is a line, and PUB and HPUB have bytes behind
// it:
//
//   CONNECT json              SUB subject [group] id      PUB subject [reply] bytes
//   PING, PONG                UNSUB id [messages]         HPUB subject [reply] header_bytes bytes
#pragma once

#include <cstdint>
#include <string_view>

#include "tools/ringroad-gateway/core/message.h"

namespace ringroad::gateway {

// With the gateway's own lines they fit the headers of a post.
inline constexpr std::size_t kHeadersBytesMax = 48 * 1024;

// Refers to the input.
struct Operation {
  enum class Kind : std::uint8_t {
    kIncomplete,
    kWrong,
    kConnect,
    kPing,
    kPong,
    kPublish,
    kPublishWithHeaders,
    kSubscribe,
    kUnsubscribe
  };
  Kind kind = Kind::kIncomplete;
  std::size_t size = 0;   // that it takes of the input. Of an incomplete one: 0 if not known yet
  std::string_view text;  // CONNECT: its JSON. Wrong: the error as NATS words it, if it has one
  Message message;        // SUB: only the subject
  std::string_view group, id;
  std::uint64_t messages_max = 0;  // of UNSUB
};

// The first operation of the input.
Operation parse_operation(std::string_view input, std::size_t payload_bytes_max);

}  // namespace ringroad::gateway
