// A message on its way out and on its way in, and its possible outcomes. Shared by links, by the
// applications' channel and by roles that live on an io lcore (the inline generator, consensus).
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "dataplane/base/ids.h"

namespace ringroad {

// How a message ended. A sender that asked gets it once.
enum class Outcome : std::uint16_t {
  kDelivered = 1,   // in the ring of the application bound to its type
  kNotSent = 2,     // delivered to nobody: the link went down before, or its sender was detached
  kNoReceiver = 3,  // arrived; nothing over there is bound to its type
  kUnknown = 4,     // the link died with it in flight: delivered once, or not at all
};

// The result of an offer to send. Everything but kAccepted leaves the message with the caller.
enum class SendResult : std::uint8_t {
  kAccepted,
  kQueueFull,     // this node's queue for (peer, priority) holds all it may
  kNotConnected,  // the link is not up
  kTooLarge,      // over the configured maximum, ours or the peer's
  kNoSuchNode,    // no such peer is configured
  kBadPriority,   // not 0..7, or 0 from an application
  kDenied,        // a call or live event that /rights does not allow
};

// Why the link cannot send right now, for WOULD_BLOCK to name.
enum class Backpressure : std::uint8_t {
  kNone,
  // The peer granted no more messages at this priority, has no room for those that were sent, or
  // leaves those that arrived: its application is slow.
  kMessageCredit,
  kByteCredit,  // likewise, in bytes
  kFlight,      // the link has all the frames it may have unacknowledged
};

// The space that a message takes in an arena, and so what it costs of a quota or of credit.
constexpr std::uint32_t block_bytes_of(std::uint32_t length) {
  return length <= 64 ? 64 : std::bit_ceil(length);
}

// A payload lies in no more pieces than this.
inline constexpr std::size_t kMessagePiecesMax = 512;

// Marks of a message on its way.
inline constexpr std::uint8_t kMarkCancelled = 1;  // keeps its place in order, delivers none
// A sender's note about a flow's credit (dataplane/flow/credit.h). It is for no program.
inline constexpr std::uint8_t kMarkNote = 8;

// A message to be sent. The payload must stay readable and unchanged until on_outcome() has told
// the owner the outcome, even if the program did not ask for one.
struct OutboundMessage {
  NodeId to;
  std::uint16_t piece_count = 0;  // 0: the payload is one, at `payload`; else it is in `pieces`
  MessageType type;
  Priority priority;
  std::uint8_t marks = 0;   // kMark...; kMarkCancelled is set by the link: see Link::forget_owner
  std::uint16_t owner = 0;  // index of the Endpoint that is told the outcome
  std::uint32_t length = 0;
  // `length` bytes in all, owned, like the array of pieces, by the owner. It is one pointer, so
  // that a message is cheap to copy.
  union {
    const std::byte* payload = nullptr;
    const std::span<const std::byte>* pieces;
  };
  std::uint64_t token = 0;  // the owner's name for it

  bool is_cancelled() const { return (marks & kMarkCancelled) != 0; }
};
static_assert(sizeof(OutboundMessage) == 32, "two of a burst are a cache line");

// A flow is what one sender has for one peer at one priority. Its messages arrive in order.
inline bool are_of_one_flow(const OutboundMessage& a, const OutboundMessage& b) {
  return ((a.owner ^ b.owner) | (a.priority.value ^ b.priority.value) |
          (a.to.value ^ b.to.value)) == 0;
}
// Calls visit(flow) for the messages of each flow that stand side by side.
template <typename Visit>
void for_each_flow(std::span<const OutboundMessage> messages, Visit&& visit) {
  while (!messages.empty()) {
    std::size_t count = 1;
    while (count < messages.size() && are_of_one_flow(messages[count], messages.front())) ++count;
    visit(messages.first(count));
    messages = messages.subspan(count);
  }
}

// A whole, verified message as it arrived. `pieces` are its payload in order (one unless it came in
// fragments); they and this object live only during the call that hands them over.
struct InboundMessage {
  NodeId from;
  MessageType type;
  Priority priority;
  std::uint32_t length = 0;
  std::span<const std::span<const std::byte>> pieces;

  // Copies the payload to `out`, which has room for `length` bytes.
  void copy_to(std::byte* out) const {
    for (const auto piece : pieces) {
      std::memcpy(out, piece.data(), piece.size());
      out += piece.size();
    }
  }
};

// Whole, verified messages that differ in nothing but their payloads, in order. They live only
// during the call that hands them over.
struct InboundBurst {
  NodeId from;
  MessageType type;
  Priority priority;
  std::span<const std::span<const std::byte>> payloads;
  // Empty, or one for each payload: the rest of a message that continued in the next frame.
  std::span<const std::span<const std::byte>> rests;
  std::uint32_t same_length = 0;  // of each message; 0: they may differ

  std::uint32_t length(std::size_t index) const {
    return static_cast<std::uint32_t>(payloads[index].size() +
                                      (rests.empty() ? 0 : rests[index].size()));
  }
  InboundBurst first(std::size_t count) const {
    return {
        from,       type, priority, payloads.first(count), rests.first(rests.empty() ? 0 : count),
        same_length};
  }
  // One of them. It points to `pieces`.
  InboundMessage message(std::size_t index,
                         std::array<std::span<const std::byte>, 2>& pieces) const {
    pieces = {payloads[index], rests.empty() ? std::span<const std::byte>{} : rests[index]};
    return {from, type, priority, length(index),
            std::span(pieces).first(pieces[1].empty() ? 1 : 2)};
  }
};

enum class DeliverResult : std::uint16_t {
  kDelivered,
  kNoReceiver,
  kBusy,  // the receiver's ring is full: keep it and try again after it has drained
};

}  // namespace ringroad
