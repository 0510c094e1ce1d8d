// Makes a configured port, and describes its capabilities. Used at start only; EAL must be up.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "dataplane/kernels/kernels.h"
#include "drivers/card.h"
#include "drivers/nic_port.h"
#include "drivers/port.h"

struct rte_mempool;

namespace ringroad {

// Not started yet. `index` counts this node's ports; `node` gives the port its MAC address unless
// the configuration does or the device's own is taken (nic, af_packet, af_xdp). Errors name port,
// value and mend.
// `kernels` copy what memif receives, and outlive the port. Cards have `queues`, or as many as they
// can. So have memif and udp, which binds the `local` endpoints. Other kinds have one.
absl::StatusOr<std::unique_ptr<Port>> make_port(const PortConfig& config, std::uint32_t index,
                                                NodeId node, const QueuePools& pools,
                                                const Kernels* kernels = nullptr,
                                                std::uint16_t queues = 1,
                                                WithoutCard without_card = WithoutCard::kFail,
                                                std::vector<IpEndpoint> local = {});

// An error that names `port` when the pool's buffers are too small for frames of that MTU.
absl::Status check_buffers(const std::string& port, std::uint32_t mtu, rte_mempool* pool);

// A card for each of the pci_cards() of one node's ports, for EAL's arguments; needs no EAL. One
// that is missing has no driver. An error when no port is left, because the cards are missing or
// not bound, and for a card that the kernel's bond still has or whose use would lock the operator
// out.
absl::StatusOr<std::vector<Card>> cards_of(std::span<const PortConfig> ports);

// The MAC address of a port without one of its own: 02:52:52, the port's index, the node's id.
MacAddress default_mac(std::uint32_t index, NodeId node);

// One line a property, "  mtu        9000 bytes" and so on, beginning with the kind.
std::string print_capabilities(const Port& port);

}  // namespace ringroad
