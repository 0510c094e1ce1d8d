#include "drivers/card_reader.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "drivers/card_signals.h"
#include "drivers/device_calls.h"

namespace ringroad {
namespace {

// A driver's text may come from the card's flash, and ends up in terminals, JSON and labels.
std::string driver_text(const char* text) {
  std::string plain(text, ::strnlen(text, CardReading::kTextBytesMax));
  std::ranges::replace_if(plain, [](char c) { return c < ' ' || c > '~'; }, '?');
  return plain;
}

std::string firmware_of(const DeviceCalls& calls, std::uint16_t device) {
  std::array<char, 256> version{};
  if (calls.get_firmware(device, version.data(), version.size()) != 0) return "";
  return driver_text(version.data());
}

// Nothing if the driver fails, or if the number of its counters changes meanwhile.
std::optional<std::vector<CardCounter>> counters_of(const DeviceCalls& calls, std::uint16_t device,
                                                    unsigned interface_index) {
  const int count = calls.get_counter_names(device, nullptr, 0);
  if (count < 0) return std::nullopt;
  const auto size = static_cast<unsigned>(count);
  std::vector<rte_eth_xstat_name> names(size);
  std::vector<rte_eth_xstat> values(size);
  if (calls.get_counter_names(device, names.data(), size) != count ||
      calls.get_counters(device, values.data(), size) != count) {
    return std::nullopt;
  }
  std::vector<CardCounter> counters;
  for (const rte_eth_xstat& one : values) {
    if (one.id < size) counters.push_back({driver_text(names[one.id].name), one.value});
  }
  if (interface_index == 0) return counters;
  // DPDK's mlx5 does not count pause frames, but the kernel's driver stays on the card and does.
  std::vector<CardCounter> of_kernel = calls.get_interface_counters(interface_index);
  std::erase_if(of_kernel, [](const CardCounter& one) { return signal_of(one.name) == nullptr; });
  counters.insert(counters.end(), of_kernel.begin(), of_kernel.end());
  return counters;
}

// Lower ranks stay if there are too many. Counters of one queue are named like rx_q3_bytes.
int rank_of(const CardCounter& counter) {
  if (signal_of(counter.name) != nullptr) return 0;
  const std::string& name = counter.name;
  const bool is_of_queue = (name.starts_with("rx_q") || name.starts_with("tx_q")) &&
                           absl::ascii_isdigit(static_cast<unsigned char>(name[4]));
  return is_of_queue ? 2 : 1;
}

void keep_counters(std::vector<CardCounter> counters, CardReading& card) {
  // Prometheus refuses a scrape that has one series twice.
  std::set<std::string> seen;
  std::erase_if(counters, [&seen](const CardCounter& counter) {
    return !seen.insert(counter.name).second || counter.value == 0;
  });
  std::ranges::stable_sort(counters, {}, rank_of);
  const std::size_t kept = std::min(counters.size(), CardReading::kCountersMax);
  card.omitted = static_cast<std::uint32_t>(counters.size() - kept);
  counters.resize(kept);
  card.counters = std::move(counters);
}

}  // namespace

void CardReader::maybe_read(const DeviceCalls& calls, std::span<const std::uint16_t> devices,
                            Nanos now) {
  if (has_read_ && now - read_at_ < kInterval) return;
  std::vector<CardReading> cards;
  for (const std::uint16_t device : devices) {
    rte_eth_dev_info info{};
    std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
    if (calls.get_info(device, &info) != 0 || calls.get_name(device, name.data()) != 0) continue;
    // It is no card, and its driver reads the counters from memory that is gone with its peer.
    if (std::string_view(info.driver_name) == "net_vhost") continue;
    CardReading card{.device = driver_text(name.data())};
    const auto before = std::ranges::find(latest_, card.device, &CardReading::device);
    if (before != latest_.end()) card = *before;
    if (!has_read_ || before == latest_.end()) {
      card.driver = driver_text(info.driver_name);
      card.firmware = firmware_of(calls, device);
    }
    if (auto counters = counters_of(calls, device, info.if_index))
      keep_counters(*std::move(counters), card);
    cards.push_back(std::move(card));
  }
  has_read_ = true;
  read_at_ = now;
  const std::lock_guard lock(mutex_);
  latest_ = std::move(cards);
}

void CardReader::add_to(std::vector<CardReading>& cards) const {
  const std::lock_guard lock(mutex_);
  cards.insert(cards.end(), latest_.begin(), latest_.end());
}

}  // namespace ringroad
