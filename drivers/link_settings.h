// Speed, forward error correction and pause frames of a card, to match a switch port. Slow path.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/ethdev.h"

namespace ringroad {

// As in PortConfig. What is not set stays the driver's choice.
struct LinkSettings {
  std::optional<std::uint32_t> speed_mbps;
  bool negotiates = true;
  std::optional<std::string> fec;
  std::optional<bool> pause_frames;
};

// For rte_eth_conf::link_speeds.
std::uint32_t link_speeds_of(const LinkSettings& settings);

// Call it after each start, since a reset clears them. Returns a sentence for each setting that is
// not in force. `driver` is DPDK's name.
std::vector<std::string> apply_link_settings(const Ethdev& device, std::string_view driver,
                                             const LinkSettings& settings);

}  // namespace ringroad
