// Backlogs: the program's messages that wait in the node for a receiver without space. Its library
// sees how long they are, and takes no more for a flow whose backlog is full.
#include <algorithm>
#include <array>

#include "dataplane/host/application.h"

namespace ringroad::host {
namespace {

// A backlog is full when it has this part of what the others leave of half the program's messages,
// or bytes. So many full ones together still leave room for the receivers that read.
constexpr std::uint32_t kPartsOfMessages = 8, kPartsOfBytes = 4;

std::uint32_t share_of(std::uint32_t all, std::uint32_t of_others, std::uint32_t parts) {
  return std::max(1U, (all / 2 - std::min(all / 2, of_others)) / parts);
}

}  // namespace

void Application::on_backlog(const Backlog& backlog) {
  end_rest();
  have_backlogs_changed_ = true;
  const auto found = std::ranges::find_if(
      backlogs_, [&](const Backlog& other) { return other.is_of_flow(backlog); });
  if (found == backlogs_.end()) {
    // Each has a unit, unless a relay reports the end of one late.
    if (backlog.amount.messages == 0 || backlogs_.size() == kTransmitUnits) return;
    backlogs_.push_back({backlog});  // has room
    add(counters_.messages_waited, backlog.amount.messages);
    return;
  }
  const std::uint32_t before = std::min(found->amount.messages, backlog.amount.messages);
  add(counters_.messages_waited, backlog.amount.messages - before);
  static_cast<Backlog&>(*found) = backlog;
  if (backlog.amount.messages == 0) backlogs_.erase(found);
}

bool Application::has_backlog(std::uint16_t node, std::uint8_t priority, std::uint32_t type) const {
  return std::ranges::any_of(backlogs_, [&](const Backlog& one) {
    return one.node.value == node && one.priority.value == priority && one.type.value == type;
  });
}

// A change may mean room for a sender that waits.
void Application::show_backlogs() {
  have_backlogs_changed_ = false;
  state_changed_ = true;
  std::array<Amount, kNodesMax + 1> by_node{};
  Amount all;
  for (const Backlog& backlog : backlogs_) {
    by_node[backlog.node.value] += backlog.amount;
    all += backlog.amount;
  }
  ChannelControl& shown = control();
  for (std::size_t node = 1; node <= kNodesMax; ++node) {
    shown.waiting[node].messages.store(by_node[node].messages, std::memory_order_relaxed);
    shown.waiting[node].bytes.store(by_node[node].bytes, std::memory_order_relaxed);
  }
  std::uint32_t count = 0;
  for (FlowBacklog& backlog : backlogs_) {
    const Amount own = backlog.amount, others = all - own;
    const Amount most{share_of(kTransmitUnits, others.messages, kPartsOfMessages),
                      share_of(geometry_.transmit_arena_bytes, others.bytes, kPartsOfBytes)};
    const bool is_above = own.messages >= most.messages || own.bytes >= most.bytes;
    const bool is_below = own.messages <= most.messages / 2 && own.bytes <= most.bytes / 2;
    backlog.is_full = is_above || (backlog.is_full && !is_below);
    if (!backlog.is_full || count == kFullFlowsMax) continue;
    const std::uint64_t flow =
        full_flow(backlog.node.value, backlog.priority.value, backlog.type.value);
    shown.full[count++].store(flow | (backlog.is_stopped ? kFlowStopped : 0),
                              std::memory_order_relaxed);
  }
  shown.verdict.backlogs.store(backlogs_.empty() ? 0 : count + 1, std::memory_order_release);
}

}  // namespace ringroad::host
