// The messages of one priority on their way out: a ring from the oldest unresolved one to the
// newest offered, with the peer's credits. Owned by a link.
//
//   base ........ next ........ tail
//   | sent, unresolved | queued |
//
// Message `next` may be partly sent: its first offset_next bytes. What was lost is a bit a message,
// or an entry of the lost-fragment ring: bounded, each thing once, oldest first.
//
// A fragment that was lost may go again in parts, when frames have become shorter. Its bounds stay:
// a part never reaches into the next fragment, which the peer may have. So whatever arrives first,
// all that is sent fits together.
// Invariant: base <= next <= tail <= base + capacity. Invariant: a lost bit is set only for an
// unresolved message below `next`. Invariant: payload is null once a message was cancelled.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "dataplane/base/ids.h"
#include "dataplane/core/bit_ring.h"
#include "dataplane/core/frame.h"
#include "dataplane/core/message_queue.h"

namespace ringroad {

struct LostFragment {
  std::uint64_t sequence = 0;
  std::uint32_t offset = 0, length = 0;
};

class SendStream {
 public:
  // `lost_fragments_max`: twice the fragments that the packets in flight can hold. New ones are
  // sent only when none waits to be repeated. What adds to them otherwise asks may_add_fragment():
  // so they never overflow.
  SendStream(std::uint32_t capacity, std::uint32_t lost_fragments_max,
             TableMemory* memory = nullptr)
      : resolved_(capacity, memory),
        lost_(capacity, memory),
        mask_(capacity - 1),
        fragments_mask_(lost_fragments_max - 1),
        messages_(capacity, memory),
        fragments_(lost_fragments_max, memory) {
    RR_CHECK(std::has_single_bit(lost_fragments_max));
  }

  std::uint64_t base = 0;
  std::uint64_t next = 0;
  std::uint64_t tail = 0;
  std::uint32_t offset_next = 0;
  std::uint64_t message_limit = 0;  // credits, absolute
  std::uint64_t byte_limit = 0;
  std::uint64_t bytes_charged = 0;  // payload of every message whose sending began
  std::uint64_t last_packet = 0;    // the latest that carried something of it
  std::uint64_t cut_end = 0;        // see note_cut()
  std::uint32_t cut_bytes = 0;
  // The peer's endpoint does not read and the peer has no room left for what waits for it: until
  // something moves, one frame goes at each retry_time.
  bool is_held_back = false;
  Nanos retry_time = kNever;

  const MessageQueue& messages() const { return messages_; }
  OutboundMessage message(std::uint64_t sequence) const { return messages_.at(sequence); }
  std::uint32_t length(std::uint64_t sequence) const { return messages_.traits(sequence).length; }
  bool is_full() const { return tail - base > mask_; }
  std::uint32_t unresolved() const { return static_cast<std::uint32_t>(tail - base); }

  bool has_message_credit() const { return next < message_limit; }
  bool has_byte_credit() const {
    return offset_next > 0 || bytes_charged + length(next) <= byte_limit;
  }
  bool can_send_new() const { return next < tail && has_message_credit() && has_byte_credit(); }
  bool has_lost() const { return lost_count_ > 0 || fragments_head_ != fragments_tail_; }

  // Whether there are queued messages, with at least `bytes` that have not left.
  bool has_unsent(std::uint64_t bytes) const {
    std::uint64_t queued = 0;
    for (std::uint64_t at = next; at < tail; ++at) {
      queued += length(at);
      if (queued >= bytes + offset_next) return true;
    }
    return false;
  }

  // True when it had left, in whole or in part.
  bool was_sent(std::uint64_t sequence) const {
    return sequence < next || (sequence == next && offset_next > 0);
  }
  bool is_resolved(std::uint64_t sequence) const {
    return sequence < base || resolved_.test(sequence);
  }
  // The first ended message in [from, end), or `end`.
  std::uint64_t first_resolved(std::uint64_t from, std::uint64_t end) const {
    return resolved_.find_set(from, end);
  }
  // The first that has not ended, or `end`. A peer may name ended ones as often as it likes.
  std::uint64_t first_unresolved(std::uint64_t from, std::uint64_t end) const {
    return resolved_.find_clear(std::max(from, base), end);
  }
  // There is room for it.
  void push(const OutboundMessage& message) { messages_.push(tail++, message); }
  // More of a burst, as far as there is room: see MessageQueue. Returns how many.
  template <typename Accepts>
  std::size_t push_burst(std::span<const OutboundMessage> messages, Accepts accepts) {
    const std::size_t room = mask_ + 1 - (tail - base);
    const std::size_t count =
        messages_.push_burst(tail, messages.first(std::min(messages.size(), room)), accepts);
    tail += count;
    return count;
  }
  // Its place in order stays. It keeps the length that was charged for.
  void cancel(std::uint64_t sequence) {
    messages_.cancel(sequence, was_sent(sequence) ? length(sequence) : 0, tail);
  }
  // Marks sent messages [from, end), none of them ended before, ended, and frees what it can of the
  // ring.
  void resolve(std::uint64_t from, std::uint64_t end) {
    for (std::uint64_t at = from; lost_count_ > 0 && at < end; ++at) unmark_lost(at);
    if (from == base) {
      base = end;
      while (base < next && resolved_.test(base)) resolved_.clear(base++);
      messages_.release(from, base, tail);
    } else {
      resolved_.set_range(from, end - from);
    }
  }

  // False when it has ended, or is marked already.
  bool mark_lost(std::uint64_t sequence) {
    if (is_resolved(sequence) || lost_.test(sequence)) return false;
    lost_.set(sequence);
    lost_low_ = lost_count_ == 0 ? sequence : std::min(lost_low_, sequence);
    ++lost_count_;
    return true;
  }
  void unmark_lost(std::uint64_t sequence) {
    if (!lost_.test(sequence)) return;
    lost_.clear(sequence);
    --lost_count_;
  }
  // The oldest message to be sent again, or `next`.
  std::uint64_t first_lost() {
    if (lost_count_ == 0) return next;
    lost_low_ = lost_.find_set(std::max(lost_low_, base), next);
    return lost_low_;
  }
  // One past the lost ones side by side from `first` on, which is lost.
  std::uint64_t lost_end(std::uint64_t first) const { return lost_.find_clear(first, next); }

  void push_lost_fragment(LostFragment fragment) {
    RR_CHECK(fragments_tail_ - fragments_head_ <= fragments_mask_);
    // In the order of messages, which is mostly the order of loss: the peer may have room for
    // nothing but its next message.
    std::uint64_t at = fragments_tail_++;
    for (; at != fragments_head_; --at) {
      const LostFragment& before = fragments_[(at - 1) & fragments_mask_];
      if (before.sequence < fragment.sequence) break;
      if (before.sequence == fragment.sequence && before.offset <= fragment.offset) break;
      fragments_[at & fragments_mask_] = before;
    }
    fragments_[at & fragments_mask_] = fragment;
  }
  // The next fragment worth sending again, or null. Those of ended messages are discarded.
  const LostFragment* first_lost_fragment() {
    for (; fragments_head_ != fragments_tail_; ++fragments_head_) {
      const LostFragment& fragment = fragments_[fragments_head_ & fragments_mask_];
      if (!is_resolved(fragment.sequence) && !messages_.traits(fragment.sequence).is_cancelled()) {
        return &fragment;
      }
    }
    return nullptr;
  }
  // The first `bytes` of it leave.
  void take_lost_fragment(std::uint32_t bytes) {
    LostFragment& fragment = fragments_[fragments_head_ & fragments_mask_];
    fragment.offset += bytes;
    fragment.length -= bytes;
    if (fragment.length == 0) ++fragments_head_;
  }
  // Whether there is a place for one more: a message that can no longer go whole, or a part in
  // flight besides the rest that waits. All `in_flight` packets may yet be lost.
  bool may_add_fragment(std::uint32_t in_flight) const {
    return fragments_tail_ - fragments_head_ + std::uint64_t{in_flight} * kFrameFragmentsMax <=
           fragments_mask_;
  }

  // Messages up to `end` go in fragments of `bytes`, where both ends had agreed on longer ones.
  void note_cut(std::uint64_t end, std::uint32_t bytes) {
    cut_bytes = has_cut() ? std::min(cut_bytes, bytes) : bytes;
    cut_end = std::max(cut_end, end);
  }
  // Whether such a message has not ended.
  bool has_cut() const { return base < cut_end; }

  void reset() {
    base = next = tail = 0;
    offset_next = cut_bytes = 0;
    message_limit = byte_limit = bytes_charged = last_packet = cut_end = 0;
    is_held_back = false;
    retry_time = kNever;
    messages_.reset();
    resolved_.clear_all();
    lost_.clear_all();
    lost_count_ = 0;
    lost_low_ = 0;
    fragments_head_ = fragments_tail_ = 0;
  }

 private:
  BitRing resolved_;
  BitRing lost_;
  std::uint64_t mask_;
  std::uint64_t fragments_mask_;
  MessageQueue messages_;
  Table<LostFragment> fragments_;
  std::uint64_t lost_low_ = 0;
  std::uint32_t lost_count_ = 0;
  std::uint64_t fragments_head_ = 0;
  std::uint64_t fragments_tail_ = 0;
};

}  // namespace ringroad
