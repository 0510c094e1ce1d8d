// The protocol between a node outside consensus and the member that serves its programs.
//
// A connection is a byte stream of records in each direction. Messages carry slices of it, so small
// records share a message and a large one spans several. Links keep the order. A gap in the offsets
// means that a link was reset, and ends the connection. All numbers are little-endian.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "consensus/core/node_set.h"

namespace ringroad::forward {

using Bytes = std::span<const std::byte>;

inline constexpr std::uint32_t kMessageBytesMin = 4096;
// A compare-and-swap of two values of 1 MiB fits.
inline constexpr std::uint32_t kRecordBytesMax = (2 << 20) + 8192;
// Links do not report when they have room again, so a refused send is retried after this time.
inline constexpr Nanos kSendRetry = microseconds(200);

enum class Health : std::uint8_t {
  kNoMember,
  kDegraded,  // without a leader, behind or drained: used only if no member is ready
  kReady,
};

// A member's history, as in machine::ClusterRecord. It is the payload of an offer.
struct History {
  std::uint64_t id = 0;           // 0: not known
  std::uint64_t number_base = 0;  // higher after each restore

  bool operator==(const History&) const = default;
};

struct Header {
  enum class Type : std::uint8_t {
    kProbe,  // answered by kOffer
    kOffer,
    kRequests,
    kPing,  // as kRequests, and answered at once by kReplies
    kReplies,
    kReset,  // the member does not know this connection
  };
  static constexpr std::uint16_t kFront = 0x0300;  // no other message of consensus begins so

  std::uint16_t front = kFront;
  Type type = Type::kProbe;
  Health health = Health::kNoMember;
  std::uint32_t message_bytes_max = kMessageBytesMin;  // that the sender accepts
  std::uint64_t connection = 0;
  std::uint64_t offset = 0;   // of the payload in its stream
  std::uint64_t applied = 0;  // the member's log index
};
static_assert(sizeof(Header) == 32);

struct Message {
  Header header;
  Bytes payload;
};
// Nothing: it is malformed, or belongs to another protocol.
std::optional<Message> decode(Bytes bytes);

// Sends the two parts as one message. False: the link has no room now.
using Send = std::function<bool(NodeId to, Bytes head, Bytes rest)>;

template <typename Plain>
Bytes raw_bytes(const Plain& value) {
  return std::as_bytes(std::span(&value, 1));
}

struct Record {
  enum class Type : std::uint8_t {
    kRequest,  // the body is as in registry_protocol.h
    kReply,    // likewise
    kName,     // of a program, before its first request
    kGone,     // the programs before `generation` have ended
  };

  Type type = Type::kRequest;
  std::uint8_t share = 0;     // a consensus::Share
  std::uint16_t program = 0;  // its index on its node
  std::uint32_t generation = 0;
  std::uint32_t body_bytes = 0;
};
static_assert(sizeof(Record) == 12);

// One end of a connection.
class Channel {
 public:
  Channel(NodeId peer, std::uint64_t id, std::uint32_t message_bytes_max)
      : peer_(peer), id_(id), message_bytes_max_(message_bytes_max) {}

  NodeId peer() const { return peer_; }
  std::uint64_t id() const { return id_; }
  std::size_t unsent_bytes() const { return unsent_bytes_; }
  bool has_unsent() const { return unsent_bytes() > 0 || owes_message_; }

  // Queues a record whose body is the two parts.
  void write(Record record, Bytes head, Bytes rest = {});
  // The next flush sends a message even without records.
  void force_message() { owes_message_ = true; }
  // Breaks the stream: the caller has to end the connection.
  void drop_unsent() {
    out_.assign(1, {});
    unsent_bytes_ = 0;
  }
  // Sends as much as the link takes.
  void flush(Header header, const Send& send);

  // Calls `on_record(record, body)` for each record that is now complete; that may call write().
  // False: the stream is broken, or `on_record` returned false.
  template <typename OnRecord>
  [[nodiscard]] bool receive(const Message& message, OnRecord on_record) {
    if (message.header.offset != received_) return false;
    received_ += message.payload.size();
    in_.append_range(message.payload);
    Bytes rest = in_;
    for (Record record; rest.size() >= sizeof record;) {
      std::memcpy(&record, rest.data(), sizeof record);
      if (record.body_bytes > kRecordBytesMax) return false;
      if (rest.size() - sizeof record < record.body_bytes) break;
      if (!on_record(record, rest.subspan(sizeof record, record.body_bytes))) return false;
      rest = rest.subspan(sizeof record + record.body_bytes);
    }
    in_.erase(in_.begin(), in_.end() - std::ssize(rest));
    return true;
  }

 private:
  NodeId peer_;
  std::uint64_t id_;
  std::uint32_t message_bytes_max_;
  std::vector<std::byte> in_;
  std::deque<std::vector<std::byte>> out_{1};  // a message each; the last one is being filled
  std::size_t unsent_bytes_ = 0;
  std::uint64_t sent_ = 0, received_ = 0;  // offsets
  bool owes_message_ = false;
};

}  // namespace ringroad::forward
