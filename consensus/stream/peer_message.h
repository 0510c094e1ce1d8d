// What replicas tell each other beside Raft's messages. Little-endian:
//
//   0 and 2, 2: no message of Raft or of the Byzantine mode begins so
//   type 1, zero 1, level 4, stream 8, first 8, last 8, token 8, since 8, then items as in an
//   answer to `read log`
#pragma once

#include <optional>
#include <vector>

#include "consensus/machine/stream_items.h"

namespace ringroad::stream {

struct PeerMessage {
  enum class Type : std::uint8_t {
    kHello,    // `level` is the highest that the sender knows. It wants a kWelcome
    kWelcome,  // likewise
    kFetch,    // the sender lacks entries from `first` to `last`, or seeks the first since a time
    kEntries,  // those from `first` on. `last` 0: the sender lacks them up to position `since`
    kNoRoom,   // the sender's disk has only `first` bytes free
    // In kKept and kSurvey, `since` is Placement::zones_digest().
    kKept,  // it has flushed its share of the entries up to index `first`, among the members `last`
    kLacks,     // as kEntries without items, and for certain. For a kFetch with the name as items
    kSurvey,    // is it whole at index `token`, among the members `last`? Node `first` is to leave
    kReport,    // on `token`: `first` entries to go; it cannot get `last`, of `stream` and others
    kHold,      // a backup runs: remove no file for now
    kCompare,   // `token` is the digest of its entries from `first` to `last`. Items: the name
    kDigest,    // the reply, likewise. It may end earlier; `last` 0: the sender lacks `first`
    kSlowDown,  // from the leader. `first` 1: its log is nearly full; 0: it no longer is
    kRenewed,   // from the leader. Items: the receiver's renewals that it has applied
  };
  // A kHello with this token asks for a kWelcome with the token, and with the bytes of state that
  // its sender can hold as `first`.
  static constexpr std::uint64_t kAsksForMemory = 1;
  static constexpr std::uint16_t kFront = 0x0200;
  static constexpr std::size_t kHeadBytes = 48;

  Type type = Type::kHello;
  machine::Level level = machine::kLevelKnown;
  machine::StreamId stream = {};
  std::uint64_t first = 0, last = 0;
  std::uint64_t token = 0;  // of a fetch for a reader, and of its reply
  std::uint64_t since_ns = 0;
  machine::Bytes items = {};

  // A greeting has no stamp (consensus/replica/history_stamp.h): it says nothing of a history.
  bool is_greeting() const { return type == Type::kHello || type == Type::kWelcome; }
};

template <typename C, Coded<PeerMessage> M>
void code(C& c, M& m) {
  std::uint16_t front = PeerMessage::kFront;
  c.number(front);
  code_enum(c, m.type, 14);
  c.zeros(1);
  code_id(c, m.level);
  code_id(c, m.stream);
  c.number(m.first);
  c.number(m.last);
  c.number(m.token);
  c.number(m.since_ns);
  if constexpr (C::kReads) {
    c.require(front == PeerMessage::kFront && m.first <= machine::kKeptBytesMax &&
              (m.last <= machine::kKeptBytesMax || m.type == PeerMessage::Type::kKept ||
               m.type == PeerMessage::Type::kSurvey));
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
