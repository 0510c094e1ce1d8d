#include "dataplane/lanes/program_inbox.h"

#include <algorithm>

#include "dataplane/base/check.h"

namespace ringroad {
namespace {

rte_mbuf* packet_of(std::uintptr_t handle) { return reinterpret_cast<rte_mbuf*>(handle); }

}  // namespace

// ---- long messages ----

// Reserved and not written: few places are ever used.
LongMessages::LongMessages(std::uint32_t pieces_max) {
  const auto reserve = [pieces_max](Place& place) {
    place.pieces.reserve(pieces_max);
    place.frames.reserve(pieces_max);
  };
  std::ranges::for_each(own_, reserve);
  std::ranges::for_each(shared_, reserve);
}

LongMessages::Place* LongMessages::take(const InboundMessage& message, std::uint16_t program) {
  const auto is_free = [](const Place& place) {
    return !place.is_taken.load(std::memory_order_acquire);
  };
  Place* place = &own_[program];
  if (!is_free(*place)) {
    place = std::ranges::find_if(shared_, is_free);
    if (place == shared_.end()) return nullptr;
  }
  RR_CHECK(message.pieces.size() <= place->pieces.capacity());
  place->pieces.assign(message.pieces.begin(), message.pieces.end());
  place->frames.clear();
  for (std::size_t i = 0; i < message.pieces.size(); ++i) {
    place->frames.push_back(packet_of(message.frames[i]));  // has room
    rte_mbuf_refcnt_update(place->frames.back(), 1);
  }
  place->is_taken.store(true, std::memory_order_relaxed);
  return place;
}

void LongMessages::free(Place& place) {
  for (rte_mbuf* frame : place.frames) rte_pktmbuf_free(frame);
  place.is_taken.store(false, std::memory_order_release);
}

// ---- any other lcore ----

// As many entries as there are, up to `wanted`, side by side from `first` on.
std::uint32_t ProgramInbox::reserve(std::uint32_t wanted, std::uint64_t& first) {
  if (frames_.load(std::memory_order_relaxed) >= frames_max_.load(std::memory_order_relaxed)) {
    return 0;
  }
  first = tail_.load(std::memory_order_relaxed);
  for (;;) {
    const std::uint64_t head = head_.load(std::memory_order_acquire);
    if (head > first) {  // `first` was read long ago
      first = tail_.load(std::memory_order_relaxed);
      continue;
    }
    const auto room =
        static_cast<std::uint32_t>(kEntries - std::min<std::uint64_t>(first - head, kEntries));
    const std::uint32_t count = std::min(wanted, room);
    if (count == 0) return 0;
    if (tail_.compare_exchange_weak(first, first + count, std::memory_order_acq_rel)) return count;
  }
}

std::size_t ProgramInbox::put(const InboundBurst& burst) {
  std::uint64_t first = 0;
  const std::uint32_t count = reserve(static_cast<std::uint32_t>(burst.payloads.size()), first);
  if (count == 0) return 0;
  rte_mbuf* const frame = packet_of(burst.frame);
  rte_mbuf_refcnt_update(frame, 1);
  frames_.fetch_add(1, std::memory_order_relaxed);
  for (std::uint32_t i = 0; i < count; ++i) {
    Entry& one = entry(first + i);
    one.data = burst.payloads[i].data();
    one.length = static_cast<std::uint32_t>(burst.payloads[i].size());
    one.frame = i + 1 == count ? frame : nullptr;
    one.place = nullptr;
    one.type = burst.type;
    one.from = burst.from;
    one.priority = burst.priority;
    one.ready.store(first + i + 1, std::memory_order_release);
  }
  return count;
}

DeliverResult ProgramInbox::put(const InboundMessage& message, LongMessages& long_messages,
                                std::uint16_t program) {
  if (message.pieces.size() == 1) {
    const InboundBurst burst{message.from, message.type, message.priority, message.pieces,
                             message.frames[0]};
    return put(burst) == 1 ? DeliverResult::kDelivered : DeliverResult::kBusy;
  }
  LongMessages::Place* const place = long_messages.take(message, program);
  if (place == nullptr) return DeliverResult::kBusy;
  std::uint64_t number = 0;
  if (reserve(1, number) == 0) {
    LongMessages::free(*place);
    return DeliverResult::kBusy;
  }
  frames_.fetch_add(static_cast<std::uint32_t>(place->frames.size()), std::memory_order_relaxed);
  Entry& one = entry(number);
  one.length = message.length;
  one.frame = nullptr;
  one.place = place;
  one.type = message.type;
  one.from = message.from;
  one.priority = message.priority;
  one.ready.store(number + 1, std::memory_order_release);
  return DeliverResult::kDelivered;
}

// ---- lcore 0 ----

ProgramInbox::~ProgramInbox() {
  for (std::uint64_t head = head_.load(std::memory_order_relaxed); is_ready(head); ++head) {
    drop(head, 1);
  }
}

// Stops at a message that its lcore has not written yet, and leaves those that come meanwhile.
bool ProgramInbox::deliver() {
  std::uint64_t head = head_.load(std::memory_order_relaxed);
  const std::uint64_t tail = tail_.load(std::memory_order_acquire);
  is_busy_ = false;
  while (head < tail && is_ready(head)) {
    std::size_t count = deliver_burst(head);
    if (count == 0) {
      is_busy_ = !deliver_one(entry(head));
      if (is_busy_) return false;
      count = 1;
    }
    drop(head, count);
    head += count;
    delivered_ += static_cast<std::uint32_t>(count);
  }
  return head >= tail;
}

// Delivers the messages from `first` on that are alike, together. Returns how many the program
// took.
std::size_t ProgramInbox::deliver_burst(std::uint64_t first) {
  const Entry& one = entry(first);
  if (one.place != nullptr) return 0;
  std::array<std::span<const std::byte>, kBurst> payloads;
  std::size_t count = 0;
  for (; count < kBurst && is_ready(first + count); ++count) {
    const Entry& next = entry(first + count);
    if (next.place != nullptr || next.from != one.from || next.type != one.type ||
        next.priority != one.priority) {
      break;
    }
    payloads[count] = {next.data, next.length};
  }
  if (count < 2) return 0;
  return program_.on_messages({one.from, one.type, one.priority, std::span(payloads).first(count)});
}

// False: the program is busy.
bool ProgramInbox::deliver_one(Entry& first) {
  const std::span<const std::byte> piece{first.data, first.length};
  std::span<const std::span<const std::byte>> pieces{&piece, 1};
  if (first.place != nullptr) pieces = first.place->pieces;
  const DeliverResult result =
      program_.on_message({first.from, first.type, first.priority, first.length, pieces});
  return result != DeliverResult::kBusy;
}

void ProgramInbox::drop(std::uint64_t first, std::size_t count) {
  std::size_t frames = 0;
  for (std::size_t i = 0; i < count; ++i) {
    Entry& one = entry(first + i);
    if (one.frame != nullptr) {
      rte_pktmbuf_free(one.frame);
      ++frames;
    }
    if (one.place != nullptr) {
      frames += one.place->frames.size();
      LongMessages::free(*one.place);
    }
  }
  frames_.fetch_sub(static_cast<std::uint32_t>(frames), std::memory_order_relaxed);
  head_.store(first + count, std::memory_order_release);
}

}  // namespace ringroad
