// Makes ports of kind nic, and explains why a card cannot be used. For factory.cc; EAL must be up.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "drivers/port.h"

struct rte_mempool;

namespace ringroad {

// What becomes of a port whose PCI card is missing, not bound, or refused by its driver.
enum class WithoutCard : std::uint8_t {
  kFail,
  kWait,  // it starts without a link, and takes the card once that works
};

// Not started yet. `mac` is the configured address, or else the one to use without a card.
absl::StatusOr<std::unique_ptr<Port>> make_nic_port(const PortConfig& config, MacAddress mac,
                                                    const QueuePools& pool, std::uint16_t queues,
                                                    WithoutCard without_card);

}  // namespace ringroad
