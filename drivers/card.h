// A network card of this machine, as the kernel shows it under /sys: which one a name means, and
// whether DPDK may drive it. Without DPDK, so that tools can ask too. Slow path only.
//
// `root` stands before /sys, so that a test can plant its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "drivers/port_kinds.h"

namespace ringroad {

// Binding a card removes its interfaces. `port bind` keeps their names here, each as a symbolic
// link to the card's address, so that configurations may go on using them.
inline constexpr char kCardNamesFolder[] = "/etc/ringroad-cards";

struct Card {
  std::string address;                         // on the PCI bus: "0000:3b:00.0"
  std::string driver;                          // of the kernel, bound to it: "i40e"; empty: none
  std::vector<std::string> interfaces;         // of the kernel, on the card; ascending
  std::vector<std::string> former_interfaces;  // before it was bound; ascending
  std::uint16_t vendor_id = 0, device_id = 0;
  std::string model;  // from udev's database, or else the ids: "8086:1572"
  std::optional<std::uint32_t> numa_node, iommu_group;
  // Some cards have several ports behind one address. This one is meant, counted from 0, or that of
  // the interface by which the card was named.
  std::uint32_t port = 0;
  std::string interface;
  bool has_iommu = false;  // that translates the card's addresses
  // Without one, vfio-pci takes cards only if the kernel is told so ("no-IOMMU mode"): such a card
  // reaches all memory.
  bool may_lack_iommu = false;
  // Other devices of its IOMMU group that drivers of the kernel hold. DPDK gets the card when all
  // of them are free.
  struct GroupBlocker {
    std::string name;  // "0000:3b:00.1 (i40e)"
    std::string mend;  // the command that frees it
  };
  std::vector<GroupBlocker> group_blockers;

  std::string name_with_port() const;  // its address, with "@1" only where that is needed
  // DPDK works beside the kernel's driver (mlx5, mlx4, mana), which stays: nothing is to be bound.
  bool is_bifurcated() const;
  bool is_free_for_dpdk() const;
  // Whether nobody translates its addresses: DPDK then needs hugepages, and root.
  bool takes_physical_addresses() const;
  // "0000:3b:00.1 (i40e) is in its IOMMU group, ...", with the mend; empty: nothing holds it back.
  std::string group_blockers_text() const;
};

// "3b:00.0" and "0000:3B:00.0" as "0000:3b:00.0"; none when it is no address.
std::optional<std::string> parse_pci_address(std::string_view text);

// `device`: an address on the PCI bus, or the name of an interface that is or was on a card. Behind
// an address, "@1" means the second port there. A disk or any other device of that bus is no card.
// Errors name it and the mend.
absl::StatusOr<Card> find_card(const std::string& device, const std::string& root = "");

// All network controllers on the PCI bus, by ascending address.
std::vector<Card> list_cards(const std::string& root = "");

// The address and port that `device` means while its card is missing. The address is empty if
// `device` is an interface that `port bind` has not recorded.
Card missing_card(const std::string& device, const std::string& root = "");

// Whether the interface is a synthetic one of Hyper-V, which ports of kind nic do not support.
bool is_netvsc(const std::string& interface, const std::string& root = "");

// The card's speed in bits a second, as the kernel tells it of the interfaces on it. 0: not known,
// as under vfio-pci, where it has none.
std::uint64_t card_speed(const Card& card, const std::string& root = "");
// The fastest Ethernet that its PCIe link keeps up with; 0: not known.
std::uint64_t card_speed_max(const Card& card, const std::string& root = "");

// Whether the kernel's i40e drives another port of the card's chip. DPDK's driver must then leave
// the chip's global registers alone ("Support multiple driver" in DPDK's i40e guide).
bool shares_i40e_with_kernel(const Card& card, const std::string& root = "");

// The address of the card under an interface; none when it is virtual.
std::optional<std::string> card_under(const std::string& interface, const std::string& root = "");

// An error when DPDK cannot drive the card as it is now, with the mend.
absl::Status check_binding(const Card& card);

}  // namespace ringroad
