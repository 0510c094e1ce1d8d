#include "drivers/rss.h"

#include <optional>
#include <vector>

#include "drivers/device_calls.h"

namespace ringroad {
namespace {

// `matches` returns nothing if the driver cannot report the setting. gve cannot until it has a key.
template <typename Matches, typename Set>
bool enforce_setting(Matches matches, Set set) {
  if (matches().value_or(false)) return true;
  const int error = set();
  return matches().value_or(error == 0 || error == -ENOTSUP);
}

bool enforce_key(const Ethdev& device, const DevicePlan& plan) {
  std::vector<std::uint8_t> key;
  const auto call = [&](auto function) {
    rte_eth_rss_conf conf = plan.conf.rx_adv_conf.rss_conf;
    conf.rss_key = key.data();
    return function(device.id(), &conf);
  };
  return enforce_setting(
      [&]() -> std::optional<bool> {
        key.assign(plan.rss_key.size(), 0);
        if (call(device.calls().get_rss_key) != 0) return std::nullopt;
        return key == plan.rss_key;
      },
      [&] {
        key = plan.rss_key;
        return call(device.calls().set_rss_key);
      });
}

// The table names the queues in turn.
bool enforce_table(const Ethdev& device, std::uint16_t size, std::uint16_t queues) {
  constexpr std::size_t kGroup = RTE_ETH_RETA_GROUP_SIZE;
  std::vector<rte_eth_rss_reta_entry64> table((size + kGroup - 1) / kGroup);
  for (std::size_t i = 0; i < size; ++i) table[i / kGroup].mask |= std::uint64_t{1} << i % kGroup;
  const auto entry = [&](std::size_t i) -> auto& { return table[i / kGroup].reta[i % kGroup]; };
  return enforce_setting(
      [&]() -> std::optional<bool> {
        if (device.calls().get_rss_table(device.id(), table.data(), size) != 0) return std::nullopt;
        for (std::size_t i = 0; i < size; ++i) {
          if (entry(i) != i % queues) return false;
        }
        return true;
      },
      [&] {
        for (std::size_t i = 0; i < size; ++i) entry(i) = static_cast<std::uint16_t>(i % queues);
        return device.calls().set_rss_table(device.id(), table.data(), size);
      });
}

}  // namespace

bool enforce_rss(const Ethdev& device, const DevicePlan& plan) {
  if (plan.rss_key.empty()) return true;
  // mlx5 sizes its table when it is configured. A virtual function of the 82599 has none, and its
  // driver would read the key from registers that only the physical function has.
  rte_eth_dev_info info{};
  if (device.calls().get_info(device.id(), &info) != 0 || info.reta_size == 0) return true;
  const bool has_key = enforce_key(device, plan);
  return enforce_table(device, info.reta_size, plan.queues) && has_key;
}

}  // namespace ringroad
