// Watches a running device: its link, its counters, and whether it has stalled without an event.
#include <array>
#include <utility>

#include "dataplane/system/clock.h"
#include "drivers/device_calls.h"
#include "drivers/ethdev_port.h"
#include "drivers/kernel_interface.h"
#include "drivers/port_kinds.h"

namespace ringroad {

// With a link interrupt, DPDK answers from memory. Without one it asks the card, and gve may wait
// 20 ms for that. So the mender's thread asks.
bool EthdevPort::is_link_polled() const {
  return options_.is_card && plan_.conf.intr_conf.lsc == 0 && !is_virtual_device(options_.device);
}

rte_eth_link EthdevPort::ask_for_link() const {
  rte_eth_link answer{};
  return device_->calls().get_link(device_->id(), &answer) == 0 ? answer : rte_eth_link{};
}

rte_eth_link EthdevPort::link() const {
  return is_link_polled() ? card_link_.load(std::memory_order_relaxed) : ask_for_link();
}

bool EthdevPort::read_link() const {
  if (!options_.interface.empty()) return is_interface_running(options_.interface);
  return link().link_status == RTE_ETH_LINK_UP;
}

// 0: a virtual device's speed means nothing.
std::uint64_t EthdevPort::read_speed() const {
  if (!options_.is_card || is_virtual_device(options_.device)) return 0;
  const std::uint32_t megabits = link().link_speed;
  return megabits == RTE_ETH_SPEED_NUM_UNKNOWN ? 0 : megabits * 1'000'000ull;
}

// The reason to restart the card, or null. i40e and ice send no event when the kernel resets their
// chip through another port, or when they stop a queue. A virtual device only waits for its peer.
const char* EthdevPort::find_stall(Nanos now) {
  if (!options_.is_card || is_virtual_device(options_.device)) return nullptr;
  const bool is_quiet = is_silent(now);
  if (is_quiet && plan_.restarts_when_silent) return "it receives nothing";
  const char* stall = is_quiet ? "it sends nothing" : nullptr;
  // A switch that keeps sending pause frames looks the same. So restarts become rare.
  const bool may_restart = now >= stalled_at_ + stall_pause_;
  if (!may_restart && !plan_.restarts_when_silent) silence_ = {};
  for (EthdevQueue& queue : queues_) {
    if (queue.stays_full(link_up_ && may_restart, now)) stall = "a transmit ring stays full";
  }
  if (stall == nullptr || !may_restart) return nullptr;
  constexpr Nanos kPauseMin = seconds(10), kPauseMax = seconds(600);
  const bool is_repeated = now - stalled_at_ < kPauseMax * 2;
  stall_pause_ = std::clamp(is_repeated ? stall_pause_ * 2 : Nanos{}, kPauseMin, kPauseMax);
  stalled_at_ = now;
  return stall;
}

// Queue 0 is this lcore's own. The card's count covers the other queues.
bool EthdevPort::is_silent(Nanos now) {
  const PortStatistics own = queues_.front().statistics();
  const std::uint64_t others =
      queue_count() > 1 ? card_received_.load(std::memory_order_relaxed) : 0;
  std::uint64_t progress = own.packets_received + others;
  if (!plan_.restarts_when_silent) {
    // A restart takes the link down, so it needs more evidence: the card's own count of sent
    // packets has stopped, too. An idle node would take minutes to fill the ring.
    const std::uint64_t sent = card_sent_.load(std::memory_order_relaxed);
    if (!link_up_ || sent == 0) {
      silence_ = {};
      return false;
    }
    progress += sent;
  }
  return silence_.wants_restart(own.packets_sent + own.send_ring_full, progress, link_up_, now);
}

PortStatistics EthdevPort::statistics() const {
  PortStatistics sum = before_mending_;
  sum.add(queues_.front().statistics());
  sum.link_changes = link_changes_;
  if (mending_ == Mending::kNo && device_->is_attached()) sum.add(device_statistics());
  return sum;
}

// On the mender's thread.
void EthdevPort::poll_card() {
  if (!options_.is_card || !is_device_running_) return;
  member_states_.store(device_->member_states(), std::memory_order_relaxed);
  if (is_link_polled()) card_link_.store(ask_for_link(), std::memory_order_relaxed);
  std::vector<std::uint16_t> cards;
  for (const Ethdev* const one : device_->cards()) cards.push_back(one->id());
  card_reader_.maybe_read(device_->calls(), cards, monotonic_now());
  rte_eth_stats card{};
  if (device_->calls().get_statistics(device_->id(), &card) != 0) return;
  if (card.ipackets > std::exchange(card_received_last_, card.ipackets)) {
    card_received_.fetch_add(1, std::memory_order_relaxed);
  }
  card_sent_.store(card.opackets, std::memory_order_relaxed);
  card_lost_.store(card.rx_nombuf + card.imissed, std::memory_order_relaxed);
  card_malformed_.store(card.ierrors, std::memory_order_relaxed);
}

// Counters that only the device has.
PortStatistics EthdevPort::device_statistics() const {
  PortStatistics counts;
  if (options_.is_card) {
    counts.received_no_buffer = card_lost_.load(std::memory_order_relaxed);
    counts.received_malformed = card_malformed_.load(std::memory_order_relaxed);
    return counts;
  }
  rte_eth_stats device{};
  if (device_->calls().get_statistics(device_->id(), &device) != 0) return counts;
  counts.received_no_buffer = device.rx_nombuf;
  if (options_.kind == "tap") counts.received_too_long = device.ierrors;
  return counts;
}

}  // namespace ringroad
