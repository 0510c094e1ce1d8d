// The NUMA nodes and speeds of a configuration's cards, for the CPU plan. No DPDK, slow path only.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "dataplane/system/interface_speed.h"
#include "drivers/card.h"
#include "hugepages/cpu_plan.h"

namespace ringroad {

// Leaves out cards that are missing or belong to no NUMA node. `root` stands before /sys.
inline std::vector<CardLocation> locate_cards(std::span<const PortConfig> ports,
                                              const std::string& root = "") {
  std::vector<CardLocation> locations;
  for (const PortConfig& port : ports) {
    for (const std::string& name : port.pci_cards()) {
      const Card card = find_card(name, root).value_or(Card{});
      if (card.numa_node) locations.push_back({card.address, *card.numa_node});
    }
  }
  return locations;
}

// In bits a second; 0 if it is not known.
inline std::uint64_t line_rate_of(const PortConfig& port, const std::string& root = "") {
  if (port.kind != PortKind::kNic) return interface_speed(port.interface, root);
  if (port.speed_mbps) return *port.speed_mbps * std::uint64_t{1'000'000} * port.device_count();
  std::uint64_t sum = 0;
  for (const std::string& name : port.pci_cards()) {
    const auto card = find_card(name, root);
    if (!card.ok()) continue;
    const std::uint64_t speed = card_speed(*card, root);
    sum += speed != 0 ? speed : card_speed_max(*card, root);
  }
  return sum;
}

}  // namespace ringroad
