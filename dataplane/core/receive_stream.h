// The messages of one priority on their way in: the next one, those that arrived early, the peer's
// credit, and the outcomes to report to it. Owned by a link.
//
// Early messages sit in a ring of slots indexed by sequence, each naming a span of a held frame or
// a list of pieces. Outcomes are three bits a message: `to_report` (in no packet in flight),
// `unconfirmed` (the peer may not know), `refused` (not delivered). Invariant: every arrived
// sequence is below message_limit <= expected + window, and below confirmed + outcome window. So no
// ring overwrites an entry that is still needed.
#pragma once

#include <algorithm>
#include <cstdint>
#include <variant>

#include "dataplane/core/bit_ring.h"
#include "dataplane/core/message.h"
#include "dataplane/core/reassembly.h"
#include "dataplane/core/window_size.h"

namespace ringroad {

struct WholeMessage {
  const std::byte* data = nullptr;
  std::uint32_t frame = 0;  // the held frame `data` lies in
};
struct CancelledMessage {};

struct ReceiveSlot {
  // The next member lies in its padding.
  [[no_unique_address]] std::variant<WholeMessage, PieceList, CancelledMessage> content;
  std::uint16_t flags = 0;  // of its record
  std::uint32_t type = 0;
  std::uint32_t length = 0;  // of a cancelled one: the bytes it was charged for
};
static_assert(sizeof(ReceiveSlot) == 32);

class ReceiveStream {
 public:
  // The window in bytes is between the two given here.
  ReceiveStream(std::uint32_t window_messages, std::uint64_t window_bytes,
                std::uint64_t window_bytes_max, TableMemory* memory = nullptr)
      : window_messages_(window_messages),
        present_(window_messages, memory),
        to_report_(outcome_window(), memory),
        unconfirmed_(outcome_window(), memory),
        refused_(outcome_window(), memory),
        slots_(window_messages, memory),
        window_(window_bytes, window_bytes_max) {}

  std::uint64_t expected = 0;        // the next to deliver
  std::uint64_t bytes_consumed = 0;  // payload of all before it
  std::uint64_t message_limit = 0;   // granted
  std::uint64_t byte_limit = 0;

  std::uint64_t window_bytes() const { return window_.bytes(); }
  void widen_window() { window_.widen(bytes_consumed); }
  void set_long_path(bool is_long) { window_.set_long_path(is_long); }

  // Before a frame that came after a silence.
  void mark() { mark_ = {expected, bytes_consumed, slot_count_ == 0}; }
  // Whether that frame had a message of this stream: see WindowSize.
  bool note_silence(Nanos silence, Nanos now) {
    std::uint64_t length = 0;
    if (expected != mark_.expected) {
      length = (bytes_consumed - mark_.bytes) / (expected - mark_.expected);
    } else if (has_slot(expected)) {
      length = slot(expected).length;
    } else {
      return false;
    }
    if (mark_.is_whole) window_.on_message(mark_.bytes, length, silence, now);
    return true;
  }

  bool has_slot(std::uint64_t sequence) const { return present_.test(sequence); }
  bool has_slots() const { return slot_count_ > 0; }
  ReceiveSlot& slot(std::uint64_t sequence) { return slots_[sequence & (window_messages_ - 1)]; }
  ReceiveSlot& make_slot(std::uint64_t sequence, const ReceiveSlot& as) {
    present_.set(sequence);
    ++slot_count_;
    return slot(sequence) = as;
  }
  void free_slot(std::uint64_t sequence) {
    present_.clear(sequence);
    --slot_count_;
  }
  bool is_complete(std::uint64_t sequence) {
    if (!present_.test(sequence)) return false;
    const ReceiveSlot& s = slot(sequence);
    const auto* pieces = std::get_if<PieceList>(&s.content);
    return pieces == nullptr || pieces->received == s.length;
  }

  // Raises the grant; false when it would move by less than a quarter of a window. Most messages
  // raise none, so that part is kept out of their way.
  bool raise_limits() {
    if (next_message_limit() < message_limit + std::max(1u, window_messages_ / 4) &&
        bytes_consumed + window_.bytes() < byte_limit + window_.bytes() / 4) {
      return false;
    }
    grant();
    return true;
  }

  // Messages [first, first + count) have just ended.
  void add_outcomes(std::uint64_t first, std::uint32_t count, Outcome outcome) {
    const bool refused = outcome != Outcome::kDelivered;
    has_refused_ = has_refused_ || refused;
    if (count == 1 && !has_refused_) {  // as in a quick exchange
      to_report_.set(first);
      return unconfirmed_.set(first);
    }
    to_report_.set_range(first, count);
    unconfirmed_.set_range(first, count);
    if (refused) {
      refused_.set_range(first, count);
    } else if (has_refused_) {
      refused_.clear_range(first, count);
    }
  }
  // Takes the oldest run of equal outcomes to report: {first, count}, count 0 when there is none.
  // `end` bounds it: no outcome at or above it has been added.
  std::uint32_t take_outcomes(std::uint64_t end, std::uint64_t& first, Outcome& outcome) {
    report_low_ = to_report_.find_set(std::max(report_low_, confirmed_), end);
    if (report_low_ == end) return 0;
    first = report_low_;
    const bool is_refused = refused_.test(first);
    outcome = is_refused ? Outcome::kNoReceiver : Outcome::kDelivered;
    std::uint64_t last = to_report_.find_clear(first, end);
    last = is_refused ? refused_.find_clear(first, last) : refused_.find_set(first, last);
    to_report_.clear_range(first, last - first);
    report_low_ = last;
    return static_cast<std::uint32_t>(last - first);
  }
  // The packet that reported [first, first + count) was acknowledged.
  void confirm_outcomes(std::uint64_t first, std::uint32_t count) {
    clip(first, count);
    if (count == 0) return;
    unconfirmed_.clear_range(first, count);
    // One confirmation is enough, also if they were reported twice.
    to_report_.clear_range(first, count);
    confirmed_ = unconfirmed_.find_set(confirmed_, expected);
  }
  // Whether the peer knows how all messages before `expected` ended.
  bool has_told_all() const { return confirmed_ == expected; }
  // The packet was lost: report again what is not confirmed. Returns whether there is any.
  bool repeat_outcomes(std::uint64_t first, std::uint32_t count) {
    clip(first, count);
    bool any = false;
    for (std::uint64_t i = first; i < first + count; ++i) {
      if (!unconfirmed_.test(i)) continue;
      to_report_.set(i);
      any = true;
    }
    if (any) report_low_ = std::min(report_low_, first);
    return any;
  }

  void reset() {
    expected = bytes_consumed = message_limit = byte_limit = 0;
    confirmed_ = report_low_ = 0;
    slot_count_ = 0;
    has_refused_ = false;
    window_.reset();
    present_.clear_all();
    to_report_.clear_all();
    unconfirmed_.clear_all();
    refused_.clear_all();
  }

 private:
  std::uint64_t next_message_limit() const {
    return std::min(expected + window_messages_, confirmed_ + outcome_window());
  }
  [[gnu::noinline]] void grant() {
    window_.maybe_shrink(bytes_consumed);
    message_limit = std::max(message_limit, next_message_limit());
    byte_limit = std::max(byte_limit, bytes_consumed + window_.bytes());
    window_.on_grant(byte_limit);
  }
  // One window of messages is under way while the outcomes of the previous one are confirmed.
  std::uint32_t outcome_window() const { return std::max(64u, window_messages_ * 2); }

  void clip(std::uint64_t& first, std::uint32_t& count) const {
    if (first >= confirmed_) return;
    const std::uint64_t gone = std::min<std::uint64_t>(count, confirmed_ - first);
    first += gone;
    count -= static_cast<std::uint32_t>(gone);
  }

  std::uint32_t window_messages_;
  BitRing present_;
  BitRing to_report_;
  BitRing unconfirmed_;
  BitRing refused_;
  Table<ReceiveSlot> slots_;
  std::uint32_t slot_count_ = 0;
  bool has_refused_ = false;      // in this session; until then, refused_ takes no memory
  std::uint64_t confirmed_ = 0;   // every outcome below it is known to the peer
  std::uint64_t report_low_ = 0;  // no to_report bit is set below it
  WindowSize window_;             // late: most of it is read once a grant
  struct {
    std::uint64_t expected, bytes;
    bool is_whole;  // nothing was early or in pieces
  } mark_{};
};

}  // namespace ringroad
