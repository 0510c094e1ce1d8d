#include "drivers/nic_port.h"

#include <rte_log.h>
#include <rte_memory.h>

#include <utility>
#include <vector>

#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"
#include "drivers/bond.h"
#include "drivers/card.h"
#include "drivers/card_checks.h"
#include "drivers/ethdev.h"
#include "drivers/ethdev_port.h"
#include "drivers/vhost_socket.h"

namespace ringroad {
namespace {

Ethdev::Which port_on(const Card& card) {
  return {.interface = card.interface, .index = card.port};
}

// For a bound card of which EAL has made no device.
CardFault explain_failed_probe(const Card& card) {
  const std::string arguments = card_arguments(card.address);
  if (auto fault = find_machine_fault(card, arguments)) return *fault;
  if (auto fault = find_access_fault(card)) return *fault;
  if (auto fault = find_memlock_fault(card, rte_eal_get_physmem_size(), "/proc/self"))
    return *fault;
  if (lacks_driver(card.address)) {
    return {cat("the installed DPDK has no driver for it (", card.model, ")"),
            cat("install all drivers (", Advice().install_drivers(),
                "), or use a port of kind af_packet")};
  }
  const std::string memory =
      cat("if it lacks memory, reserve more hugepages (", Advice().reserve_hugepages(512), ")");
  if (arguments.empty()) {
    return {"its driver refuses it", cat("see the driver's message above; ", memory)};
  }
  return {cat("its driver refuses it, with the arguments \"", printable(arguments), "\""),
          "see the driver's message above, and check the port's driver_arguments and /eal_extra"};
}

absl::StatusOr<std::unique_ptr<Ethdev>> open_card(const absl::StatusOr<Card>& card) {
  if (!card.ok()) return card.status();
  if (absl::Status bound = check_binding(*card); !bound.ok()) return bound;
  auto device = Ethdev::find(card->address, port_on(*card));
  if (!absl::IsUnavailable(device.status())) return device;
  const CardFault fault = explain_failed_probe(*card);
  return absl::FailedPreconditionError(cat(fault.cause, "; fix: ", fault.fix));
}

absl::StatusOr<std::unique_ptr<Ethdev>> open_virtual_card(const std::string& name) {
  auto device = Ethdev::find(name, {});
  if (!device.ok()) return device;
  if (absl::Status freed = free_vhost_socket(name, (*device)->arguments()); !freed.ok())
    return freed;
  return device;
}

struct OpenedDevice {
  std::string name;
  std::unique_ptr<Ethdev> device;  // not attached if there is a fault
  absl::Status fault;
  bool has_interrupts = false;
};

OpenedDevice open_device(const std::string& wanted, const PortConfig& config) {
  const auto found = find_card(wanted);
  const Card card = found.ok() ? *found : missing_card(wanted);
  const std::string& name = card.address.empty() ? wanted : card.address;
  auto device = config.is_pci_card() ? open_card(found) : open_virtual_card(name);
  if (device.ok()) return {name, *std::move(device), absl::OkStatus(), card.driver == "vfio-pci"};
  return {name, Ethdev::absent(name, port_on(card), config.driver_arguments.value_or("")),
          device.status()};
}

// One member is enough.
OpenedDevice open_bond(const PortConfig& config) {
  std::vector<std::unique_ptr<Ethdev>> members;
  absl::Status first_fault;
  for (const std::string& name : config.pci_cards()) {
    OpenedDevice member = open_device(name, config);
    members.push_back(std::move(member.device));
    if (member.fault.ok()) continue;
    const std::string text = cat("member ", member.name, ": ", message_of(member.fault));
    first_fault.Update(absl::Status(member.fault.code(), text));
    rte_log(RTE_LOG_WARNING, RTE_LOGTYPE_USER1, "port nic %s: %s\n", config.device.c_str(),
            text.c_str());
  }
  auto bond = std::make_unique<Bond>(std::move(members));
  const absl::Status fault = bond->cards().empty() ? first_fault : bond->assemble();
  return {config.device, std::move(bond), fault};
}

}  // namespace

absl::StatusOr<std::unique_ptr<Port>> make_nic_port(const PortConfig& config, MacAddress mac,
                                                    const QueuePools& pool, std::uint16_t queues,
                                                    WithoutCard without_card) {
  const bool is_pci = config.is_pci_card();
  auto [name, device, fault, has_interrupts] =
      config.members ? open_bond(config) : open_device(config.device, config);
  const bool may_wait = is_pci && without_card == WithoutCard::kWait;
  std::string absence = fault.ok() ? "" : cat("port nic ", name, ": ", message_of(fault));
  if (!fault.ok() && !may_wait) return absl::Status(fault.code(), absence);
  // Virtual cards leave the checksum to the receiver's driver, and filter no VLANs.
  return EthdevPort::create(std::move(device),
                            {.kind = "nic",
                             .device = name,
                             .mtu = config.mtu,
                             .queues = queues,
                             .is_card = true,
                             .fill_udp_checksum = is_pci && config.udp_checksum.value_or(false),
                             .mac = mac,
                             .use_device_mac = !config.mac,
                             .pool = pool,
                             .vlan = is_pci ? config.vlan : std::nullopt,
                             .absence = std::move(absence),
                             .may_wait = may_wait,
                             .wants_interrupts = config.is_waited_on && has_interrupts,
                             .card_descriptors = config.ring_slots,
                             .link = {.speed_mbps = config.speed_mbps,
                                      .negotiates = config.autonegotiation.value_or(true),
                                      .fec = config.fec,
                                      .pause_frames = config.pause_frames}});
}

}  // namespace ringroad
