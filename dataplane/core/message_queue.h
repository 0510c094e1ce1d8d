// Messages without an outcome yet, in a ring by sequence. Owned by a SendStream.
//
// Neighbours mostly differ in nothing but payload and token. The rest is stored once a run, so that
// a message takes 16 bytes: a burst is written and read again, and shares the first cache with the
// frames that it goes to.
//
// An empty ring begins at its front again, so a trickle of messages uses few of its pages.
//
// A run ends where the ring does, and after 64 messages at most.
// Invariant: the oldest message begins a run. So no newer one overwrites what an older one needs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "dataplane/core/bit_ring.h"
#include "dataplane/core/message.h"

namespace ringroad {

// The part that all messages of a run share: the first half of an OutboundMessage, with its layout.
struct MessageTraits {
  NodeId to;
  std::uint16_t piece_count = 0;
  MessageType type;
  Priority priority;
  std::uint8_t marks = 0;
  std::uint16_t owner = 0;
  std::uint32_t length = 0;

  bool is_cancelled() const { return (marks & kMarkCancelled) != 0; }
  bool is_note() const { return (marks & kMarkNote) != 0; }
};
// The part that differs: the second half.
struct MessageBody {
  const std::byte* payload;
  std::uint64_t token;
};
static_assert(sizeof(MessageTraits) == offsetof(OutboundMessage, payload) &&
              offsetof(MessageTraits, owner) == offsetof(OutboundMessage, owner) &&
              offsetof(MessageTraits, length) == offsetof(OutboundMessage, length));
static_assert(sizeof(MessageTraits) + sizeof(MessageBody) == sizeof(OutboundMessage));

// Traits as two words, which are compared fast.
struct Likeness {
  std::uint64_t front, back;

  // For a message to send. Reads field by field: the caller may have just written it, and a load
  // wider than those stores would wait until they have reached the cache.
  static Likeness of_new(const OutboundMessage& message) {
    return {message.to.value | std::uint64_t{message.piece_count} << 16 |
                std::uint64_t{message.type.value} << 32,
            message.priority.value | std::uint64_t{message.marks} << 8 |
                std::uint64_t{message.owner} << 16 | std::uint64_t{message.length} << 32};
  }
  // For traits, or a message that was written long enough ago.
  template <typename Message>
  static Likeness of(const Message& message) {
    const auto* const from = reinterpret_cast<const std::byte*>(&message);
    Likeness likeness;
    std::memcpy(&likeness.front, from, sizeof likeness.front);
    std::memcpy(&likeness.back, from + sizeof likeness.front, sizeof likeness.back);
    return likeness;
  }

  bool operator==(const Likeness& other) const {
    return ((front ^ other.front) | (back ^ other.back)) == 0;
  }
  // A record names no owner.
  bool shares_record(const Likeness& other) const {
    constexpr std::uint64_t kOwner = std::uint64_t{0xffff} << 16;
    return ((front ^ other.front) | ((back ^ other.back) & ~kOwner)) == 0;
  }
};
static_assert(sizeof(Likeness) == sizeof(MessageTraits));

class MessageQueue {
 public:
  // `capacity` is a power of two.
  explicit MessageQueue(std::uint32_t capacity, TableMemory* memory = nullptr)
      : begins_(capacity, memory),
        mask_(capacity - 1),
        run_mask_(std::min(capacity, 64u) - 1),
        bodies_(capacity, memory),
        traits_(capacity, memory) {}

  const MessageTraits& traits(std::uint64_t sequence) const {
    const bool begins = begins_.test(sequence);  // mostly, where messages differ
    return traits_[place(begins ? sequence : begins_.last_set(sequence))];
  }
  const MessageBody& body(std::uint64_t sequence) const { return bodies_[place(sequence)]; }
  // Whether a message may go in one record with the one before it, whose likeness is given.
  bool shares_record(std::uint64_t sequence, const Likeness& before) const {
    return !begins_.test(sequence) || before.shares_record(Likeness::of(traits_[place(sequence)]));
  }
  OutboundMessage at(std::uint64_t sequence) const {
    OutboundMessage message;
    join(Likeness::of(traits(sequence)), bodies_[place(sequence)], message);
    return message;
  }
  // Message `first` and those behind it in its run, up to `end`.
  std::span<const MessageBody> run(std::uint64_t first, std::uint64_t end) const {
    return {&bodies_[place(first)], std::min(begins_.next_set(first), end) - first};
  }
  struct Copied {
    std::size_t count = 0;
    std::size_t notes = 0;  // among them
    bool is_one_flow = true;
  };
  // Copies messages [from, end), but not the cancelled ones.
  Copied copy(std::uint64_t from, std::uint64_t end, std::span<OutboundMessage> to) const {
    Copied copied;
    while (from < end) {
      const MessageTraits& common = traits(from);
      const std::span<const MessageBody> bodies = run(from, end);
      from += bodies.size();
      if (common.is_cancelled()) continue;
      if (common.is_note()) copied.notes += bodies.size();
      const std::size_t first = copied.count;
      const Likeness likeness = Likeness::of(common);  // in registers
#pragma GCC unroll 4
      for (const MessageBody& body : bodies) join(likeness, body, to[copied.count++]);
      copied.is_one_flow = copied.is_one_flow && are_of_one_flow(to[first], to[0]);
    }
    return copied;
  }

  // Adds the message behind the newest one.
  void push(std::uint64_t sequence, const OutboundMessage& message) {
    const Likeness likeness = Likeness::of_new(message);
    if (likeness != newest_ || (sequence & run_mask_) == 0) {
      newest_ = likeness;
      open_run(sequence, likeness);
    }
    bodies_[place(sequence)] = {message.payload, message.token};
  }
  // Adds the first of `messages`, for which there is room, that were written long enough ago.
  // Messages that are unlike the one before are added if accepts(message). Returns how many.
  template <typename Accepts>
  std::size_t push_burst(std::uint64_t sequence, std::span<const OutboundMessage> messages,
                         Accepts accepts) {
    const OutboundMessage* next = messages.data();
    const OutboundMessage* const end = next + messages.size();
    MessageBody* const bodies = bodies_.data();
    const std::uint64_t origin = origin_, mask = mask_, run_mask = run_mask_;
    Likeness newest = newest_;
    while (next != end) {
      MessageBody* to = &bodies[(sequence - origin) & mask];
      const OutboundMessage* const run = next;
      const OutboundMessage* const run_end =
          next + std::min(static_cast<std::uint64_t>(end - next), -sequence & run_mask);
#pragma GCC unroll 4
      for (; next != run_end; ++next) {
        if (Likeness::of(*next) != newest) break;
        std::memcpy(to++, reinterpret_cast<const std::byte*>(next) + sizeof newest, sizeof *to);
      }
      sequence += static_cast<std::uint64_t>(next - run);
      if (next == end || next->is_cancelled() || !accepts(*next)) break;
      newest = Likeness::of(*next);
      open_run(sequence, newest);
      bodies[(sequence++ - origin) & mask] = {next->payload, next->token};
      ++next;
    }
    newest_ = newest;
    return static_cast<std::size_t>(next - messages.data());
  }

  // Messages [from, base) are over. `tail`: behind the newest.
  void release(std::uint64_t from, std::uint64_t base, std::uint64_t tail) {
    if (base < tail) {
      begin_run(base);
    } else {
      newest_ = kNone;
      origin_ = base & ~run_mask_;
    }
    begins_.clear_range(from, base - from);
  }
  // Leaves no payload, and the `length` that was charged for.
  void cancel(std::uint64_t sequence, std::uint32_t length, std::uint64_t tail) {
    if (sequence + 1 < tail) {
      begin_run(sequence + 1);
    } else {
      newest_ = kNone;
    }
    begin_run(sequence);
    MessageTraits& own = traits_[place(sequence)];
    own.marks |= kMarkCancelled;
    own.piece_count = 0;
    own.length = length;
    bodies_[place(sequence)] = {};
  }
  void reset() {
    begins_.clear_all();
    origin_ = 0;
    newest_ = kNone;
  }

 private:
  static constexpr Likeness kNone{0, 0xff};  // of no message: its priority is too high

  std::size_t place(std::uint64_t sequence) const { return (sequence - origin_) & mask_; }
  // Half by half, as both have long been in the cache.
  static void join(const Likeness& traits, const MessageBody& body, OutboundMessage& message) {
    auto* const to = reinterpret_cast<std::byte*>(&message);
    std::memcpy(to, &traits, sizeof traits);
    std::memcpy(to + sizeof traits, &body, sizeof body);
  }
  void open_run(std::uint64_t sequence, const Likeness& likeness) {
    std::memcpy(static_cast<void*>(&traits_[place(sequence)]), &likeness, sizeof likeness);
    begins_.set(sequence);
  }
  void begin_run(std::uint64_t sequence) {
    if (begins_.test(sequence)) return;
    traits_[place(sequence)] = traits(sequence);
    begins_.set(sequence);
  }

  BitRing begins_;  // messages that begin a run, with its traits in their place
  const std::uint64_t mask_;
  const std::uint64_t run_mask_;
  std::uint64_t origin_ = 0;  // a sequence that has the first place
  Likeness newest_ = kNone;   // that the next message may join
  Table<MessageBody> bodies_;
  Table<MessageTraits> traits_;
};

}  // namespace ringroad
