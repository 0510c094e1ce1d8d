// What replicas tell each other beside Raft's messages. Little-endian:
//
//   0 and 2, 2: no message of Raft or of the Byzantine mode begins so
//   type 1, zero 1, level 4, stream 8, first 8, last 8, then items as in an answer to `read log`
//
// A node of an earlier release drops it, and counts it as undecodable.
#pragma once

#include <optional>
#include <vector>

#include "consensus/machine/stream_items.h"

namespace ringroad::stream {

struct PeerMessage {
  enum class Type : std::uint8_t {
    kHello,    // `level` is the highest that the sender knows. It wants a kWelcome
    kWelcome,  // likewise
    kFetch,    // the sender lacks entries from `first` to `last`
    kEntries,  // those from `first` on; none if the sender lacks them too
    kNoRoom,   // the sender's disk has only `first` bytes free
  };
  static constexpr std::uint16_t kFront = 0x0200;
  static constexpr std::size_t kHeadBytes = 32;

  Type type = Type::kHello;
  machine::Level level = machine::kLevelKnown;
  machine::StreamId stream = {};
  std::uint64_t first = 0, last = 0;
  machine::Bytes items = {};
};

template <typename C, Coded<PeerMessage> M>
void code(C& c, M& m) {
  std::uint16_t front = PeerMessage::kFront;
  c.number(front);
  code_enum(c, m.type, 5);
  c.zeros(1);
  code_id(c, m.level);
  code_id(c, m.stream);
  c.number(m.first);
  c.number(m.last);
  if constexpr (C::kReads) {
    c.require(front == PeerMessage::kFront && m.first <= machine::kKeptBytesMax &&
              m.last <= machine::kKeptBytesMax);
    m.items = c.rest();
  } else {
    c.bytes(m.items);
  }
}

inline std::vector<std::byte> encode(const PeerMessage& message) {
  std::vector<std::byte> bytes;
  machine::append_item(message, bytes);
  return bytes;
}

// Nothing if it is of another kind, or malformed. The items point into `bytes`.
inline std::optional<PeerMessage> decode(machine::Bytes bytes) {
  if (bytes.empty() || bytes[0] != std::byte{}) return std::nullopt;
  Reader reader(bytes);
  PeerMessage message;
  code(reader, message);
  return reader.wrong() == Wrong::kNothing ? std::optional(message) : std::nullopt;
}

}  // namespace ringroad::stream
