// Flow control by credit: what the two ends of a flow tell each other.
//
// A flow is the messages of one type and priority from one node to another, or to itself. The
// receiving node grants credit for it, and reserves that much space in each program that gets the
// type. So a message that is sent can always be delivered, and never holds up its link. Messages
// without credit wait at their sender.
//
// The receiver speaks in CreditRecords, as QUIC does in MAX_STREAM_DATA (RFC 9000, section 4.1).
// Each has the flow's whole state, so it may be lost, repeated or late. The sender speaks in Notes,
// which travel in order with the flow's messages. A flow is open from its first note to its last.
//
// A message of a flow that is not open uses its link's starter credit, for which every program
// keeps some space. So light traffic needs no flow, and a first message no round trip.
//
// Order. A program's messages leave in order, until the receiver says that a flow has to wait. Then
// a message may pass earlier ones if it goes to none of their receivers, which each record names. A
// program that binds a type meanwhile might get both, in the wrong order. So it joins the flow only
// behind the messages that were passed: see kRecordReroute.
#pragma once

#include <algorithm>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/credit_record.h"
#include "dataplane/core/inbox.h"
#include "dataplane/core/message.h"

namespace ringroad::flow {

// Open flows from one node to another. A program whose messages wait in half of them can start no
// further one, and its later messages to that node wait too.
inline constexpr std::uint32_t kLinkFlowsMax = 512;

// CreditRecord::flags.
inline constexpr std::uint8_t kRecordWait = 1;     // a receiver has no space: others may pass
inline constexpr std::uint8_t kRecordStopped = 2;  // and it has stopped releasing messages
inline constexpr std::uint8_t kRecordRecall = 4;   // another flow needs the unused credit
// Not all of `receivers` get the flow yet, or there are none. The sender finishes the messages that
// were passed, or that it had asked for if there are none, and then sends kNoteRerouted.
inline constexpr std::uint8_t kRecordReroute = 8;
inline constexpr std::uint8_t kRecordOfStarter = 16;

// Note::flags.
inline constexpr std::uint8_t kNoteReturns = 1;   // the unused credit
inline constexpr std::uint8_t kNoteCloses = 2;    // with kNoteReturns
inline constexpr std::uint8_t kNoteRerouted = 4;  // likewise; as told in Note::epoch
inline constexpr std::uint8_t kNoteOfStarter = 8;
// With kNoteOfStarter: nothing waits at this priority, and nothing will pass until told again.
inline constexpr std::uint8_t kNoteCalm = 16;

// The payload of a message with kMarkNote, which has the flow's type and priority. Little-endian.
struct Note {
  std::uint32_t number = 0;  // counts a link's notes
  std::uint8_t flags = 0;
  std::uint8_t block_order = 0;  // of the longest of the next messages
  std::uint16_t weight = 0;      // the programs that wait, in parts of kWholeSender
  Amount used;                   // of all credit so far, also by messages that were cancelled
  Amount demand;                 // what waits for credit
  std::uint32_t epoch = 0;
};
static_assert(sizeof(Note) == 28);

// A program that waits in several flows counts in each with a part.
inline constexpr std::uint16_t kWholeSender = 64;

// For fair shares, a message counts by its bytes, and at least as this. That is the space which a
// default arena has for each message of a full queue.
inline constexpr std::uint32_t kShareBytesMin = 4'096;

// For counters that wrap.
constexpr bool is_before(std::uint32_t a, std::uint32_t b) {
  return static_cast<std::int32_t>(a - b) < 0;
}
// What is left of a limit; 0 beyond it.
constexpr Amount left_of(Amount limit, Amount used) {
  return {is_before(limit.messages, used.messages) ? 0 : limit.messages - used.messages,
          is_before(limit.bytes, used.bytes) ? 0 : limit.bytes - used.bytes};
}

constexpr std::uint64_t bit_of(NodeId node) { return std::uint64_t{1} << (node.value - 1); }

struct FlowKey {
  NodeId node;  // the other end
  Priority priority;
  MessageType type;

  // Its top 16 bits are 0.
  constexpr std::uint64_t word() const {
    return std::uint64_t{node.value} << 40 | std::uint64_t{priority.value} << 32 | type.value;
  }
  static constexpr NodeId node_of(std::uint64_t word) {
    return NodeId{static_cast<std::uint8_t>(word >> 40)};
  }
};

// The cost of the first of `count` messages, as far as they fit into `credit` and into blocks of
// `block_max` bytes.
constexpr Amount cost_within(Amount credit, std::uint32_t block_max, std::uint32_t count,
                             std::uint32_t length) {
  const std::uint32_t block = block_bytes_of(length);
  if (block > block_max) return {};
  count = std::min({count, credit.messages, credit.bytes >> std::countr_zero(block)});
  return {count, count * block};
}
template <std::invocable<std::size_t> LengthOf>
Amount cost_within(Amount credit, std::uint32_t block_max, std::size_t count, LengthOf length_of) {
  Amount cost;
  while (cost.messages < count) {
    const std::uint32_t length = length_of(cost.messages);
    std::uint32_t end = cost.messages + 1;
    while (end < count && length_of(end) == length) ++end;
    cost += cost_within(credit - cost, block_max, end - cost.messages, length);
    if (cost.messages != end) break;
  }
  return cost;
}
inline Amount cost_within(Amount credit, std::uint32_t block_max, const InboundBurst& burst) {
  const auto count = static_cast<std::uint32_t>(burst.payloads.size());
  if (burst.same_length != 0) return cost_within(credit, block_max, count, burst.same_length);
  return cost_within(credit, block_max, count, [&burst](std::size_t i) { return burst.length(i); });
}
inline constexpr Amount kAnyCredit{1U << 30, 1U << 30};

}  // namespace ringroad::flow
