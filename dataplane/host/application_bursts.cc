// Bursts of messages between programs of this node. Such a message ends in the pass that takes it,
// so a burst needs no units. Messages that a burst does not take are handled one by
// one. Only that path refuses, parks and counts violations.
//
// Each step handles the whole burst before the next step begins. So the cache lines that it needs
// come from the other core together, and not one after the other.
#include <algorithm>

#include "dataplane/host/application.h"

namespace ringroad::host {

// The first descriptors, while there is something else to do.
void Application::ask_for_descriptors() {
  // The first look of a pass at the line that has all the program's indices.
  const ApplicationIndices& indices = control().application;
  (void)distance_.read([&] {
    return indices.transmit_tail.load(std::memory_order_acquire) + receiving_.return_tail();
  });
  const std::uint32_t tail = indices.transmit_tail.load(std::memory_order_acquire);
  if (tail == transmit_head_) return;
  __builtin_prefetch(&transmit_ring_[transmit_head_ % kTransmitRing]);
  __builtin_prefetch(&transmit_ring_[(transmit_head_ + kDescriptorsALine) % kTransmitRing]);
}

// Delivers the well-formed messages to this node, of one type and priority, at the ring's head.
// Returns how many it took.
std::uint32_t Application::take_local(std::uint32_t limit, Sender& sender) {
  const DescriptorWords first{&transmit_ring_[transmit_head_ % kTransmitRing]};
  const auto priority = static_cast<std::uint8_t>(first.options() & kTransmitPriority);
  if (first.to() != config_.self.value || priority == 0 || priority >= kPriorities ||
      (first.options() & ~kTransmitOptionsKnown) != 0 ||
      queues_[queue_index(first.to(), priority)].first != kNoUnit ||
      permit_for(first.type()) != nullptr) {
    return 0;
  }
  // Up to the ring's end, so that they lie side by side.
  const std::uint32_t at = transmit_head_ % kTransmitRing;
  limit = std::min({limit, kLocalBurst, kTransmitUnits - units_in_use(), kTransmitRing - at});
  if (!has_completion_room(limit)) return 0;
  const TransmitDescriptor* const shared = &transmit_ring_[at];
  for (std::uint32_t i = kDescriptorsALine; i < limit; i += kDescriptorsALine) {
    __builtin_prefetch(shared + i);
  }
  const std::uint32_t length_max = config_.message_bytes_max;
  auto& [payloads, runs] = local_;
  std::uint32_t count = 0, run_count = 0, next_token = ~0U, differences = 0;
  std::uint64_t bytes = 0;
  for (; count < limit; ++count) {
    const DescriptorWords next{shared + count};
    if (!next.is_like(first) || next.length() > length_max ||
        next.offset() > geometry_.transmit_arena_bytes - next.length()) {
      break;
    }
    if (next.token() != next_token) [[unlikely]]
      runs[run_count++] = {count, next.token()};
    next_token = next.token() + 1U;
    payloads[count] = {transmit_arena_ + next.offset(), next.length()};
    bytes += next.length();
    differences |= next.length() ^ first.length();
    __builtin_prefetch(payloads[count].data());
  }
  if (count == 0) return 0;
  const auto delivered = static_cast<std::uint32_t>(
      sender.deliver_local(config_.index, {.from = config_.self,
                                           .type = MessageType{first.type()},
                                           .priority = Priority{priority},
                                           .payloads = std::span{payloads}.first(count),
                                           .same_length = differences == 0 ? first.length() : 0}));
  for (std::uint32_t i = delivered; i < count; ++i) bytes -= payloads[i].size();
  complete_delivered(std::span{runs}.first(run_count), delivered);
  add(counters_.messages_taken, delivered);
  add(counters_.bytes_taken, bytes);
  add(counters_.outcomes[static_cast<std::size_t>(Outcome::kDelivered)], delivered);
  transmit_head_ += delivered;
  return delivered;
}

// One completion for each run of the first `count` messages.
void Application::complete_delivered(std::span<const TokenRun> runs, std::uint32_t count) {
  for (std::size_t i = 0; i < runs.size() && runs[i].begin < count; ++i) {
    const std::uint32_t end = i + 1 < runs.size() ? std::min(runs[i + 1].begin, count) : count;
    complete({runs[i].token, end - runs[i].begin, config_.self.value,
              static_cast<std::uint8_t>(Outcome::kDelivered), kCompletionFinal});
  }
}

}  // namespace ringroad::host
