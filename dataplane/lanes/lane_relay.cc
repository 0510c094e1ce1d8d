#include "dataplane/lanes/lane_relay.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "dataplane/base/check.h"

namespace ringroad {

LaneRelay::LaneRelay(Loop& home, Loop& lane, Sender& node)
    : home_(home), lane_(lane), node_(node), free_(kSlots) {
  std::iota(free_.rbegin(), free_.rend(), Slot{0});
  waiting_.reserve(kQueues);    // at start
  untold_.reserve(2 * kSlots);  // at start
}

// ---- the home lcore ----

std::uint32_t LaneRelay::send(std::span<const OutboundMessage> flow) {
  std::uint32_t& in_flight = in_flight_[queue_of(flow.front())];
  const auto left = static_cast<std::uint32_t>(free_.size());
  const std::uint32_t share = (left + in_flight + kShare - 1) / kShare;
  const std::uint32_t count =
      std::min({static_cast<std::uint32_t>(flow.size()), share - std::min(share, in_flight), left});
  for (const OutboundMessage& message : flow.first(count)) {
    messages_[free_.back()] = message;
    RR_CHECK(sent_.push(free_.back()));
    free_.pop_back();
  }
  in_flight += count;
  home_.count_crossed(count, 0);
  return count;
}

std::uint32_t LaneRelay::poll_home(std::span<Endpoint* const> programs) {
  std::uint32_t reported = 0;
  for (auto changed = backlogs_.peek(); !changed.empty(); changed = backlogs_.peek()) {
    for (const Backlog& backlog : changed) {
      if (Endpoint* const program = programs[backlog.owner]) program->on_backlog(backlog);
    }
    backlogs_.pop(changed.size());
    reported += static_cast<std::uint32_t>(changed.size());
  }
  for (auto ended = ended_.peek(); !ended.empty(); ended = ended_.peek()) {
    std::array<OutboundMessage, kBurst> burst;
    const Outcome outcome = ended.front().outcome;
    std::uint32_t count = 0;
    for (; count < std::min(ended.size(), kBurst) && ended[count].outcome == outcome; ++count) {
      burst[count] = messages_[ended[count].slot];
      --in_flight_[queue_of(burst[count])];
      free_.push_back(ended[count].slot);  // has room
    }
    ended_.pop(count);
    reported += count;
    for_each_flow(std::span(burst).first(count), [&](std::span<const OutboundMessage> flow) {
      programs[flow.front().owner]->on_outcomes(flow, outcome);
    });
  }
  if (sent_.publish()) lane_.wake();
  return reported;
}

// ---- the lane's lcore ----

std::uint32_t LaneRelay::poll_lane() {
  for (auto sent = sent_.peek(); !sent.empty(); sent = sent_.peek()) {
    for (const Slot slot : sent) {
      Queue& queue = queues_[queue_of(messages_[slot])];
      if (queue.first == kNoSlot) waiting_.push_back(&queue);  // has room
      append(queue, slot);
    }
    sent_.pop(sent.size());
  }
  const std::uint32_t offered = offer();
  const auto told = std::ranges::find_if_not(
      untold_, [this](const Backlog& backlog) { return backlogs_.push(backlog); });
  untold_.erase(untold_.begin(), told);
  const bool has_backlogs = backlogs_.publish();
  if (ended_.publish() || has_backlogs) home_.wake();
  return offered + static_cast<std::uint32_t>(untold_.size());
}

void LaneRelay::append(Queue& queue, Slot slot) {
  (queue.first == kNoSlot ? queue.first : next_[queue.last]) = slot;
  queue.last = slot;
  next_[slot] = kNoSlot;
}

std::uint32_t LaneRelay::offer() {
  if (waiting_.empty()) return 0;
  std::uint32_t offered = 0;
  for (Queue* const queue : waiting_) offered += offer(*queue);
  std::erase_if(waiting_, [](const Queue* queue) { return queue->first == kNoSlot; });
  return offered;
}

std::uint32_t LaneRelay::offer(Queue& queue) {
  const NodeId peer = messages_[queue.first].to;
  queue_bytes_[peer.value].store(node_.queue_bytes(peer), std::memory_order_relaxed);
  std::uint32_t offered = 0;
  std::array<OutboundMessage, kBurst> burst;
  while (queue.first != kNoSlot) {
    std::uint32_t count = 0;
    for (Slot slot = queue.first; slot != kNoSlot && count < kBurst; slot = next_[slot]) {
      burst[count] = messages_[slot];
      burst[count++].token = slot;
    }
    SendResult refusal = SendResult::kAccepted;
    std::uint32_t done = node_.send_burst(std::span(burst).first(count), refusal);
    // The link has gone down meanwhile, or the node is leaving.
    if (done < count && refusal != SendResult::kQueueFull) {
      on_outcome(burst[done++].token, Outcome::kNotSent);
    }
    if (done == 0) break;
    queue.first = next_[burst[done - 1].token];
    offered += done;
  }
  return offered;
}

void LaneRelay::on_outcome(std::uint64_t token, Outcome outcome) {
  RR_CHECK(token < kSlots && ended_.push({static_cast<Slot>(token), outcome}));
}

void LaneRelay::on_backlog(const Backlog& backlog) {
  std::erase_if(untold_, [&](const Backlog& earlier) { return earlier.is_of_flow(backlog); });
  untold_.push_back(backlog);  // has room
}

void LaneRelay::cancel(std::uint16_t owner) {
  for (Queue* const queue : waiting_) {
    for (Slot next = std::exchange(*queue, {}).first; next != kNoSlot;) {
      const Slot slot = std::exchange(next, next_[next]);
      if (messages_[slot].owner == owner) {
        on_outcome(slot, Outcome::kNotSent);
      } else {
        append(*queue, slot);
      }
    }
  }
  std::erase_if(waiting_, [](const Queue* queue) { return queue->first == kNoSlot; });
}

}  // namespace ringroad
