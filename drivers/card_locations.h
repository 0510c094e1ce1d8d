// The NUMA nodes of a configuration's cards, for the CPU plan. No DPDK, slow path only.
#pragma once

#include <span>
#include <string>
#include <vector>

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

}  // namespace ringroad
