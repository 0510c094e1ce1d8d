#include "tools/ringroad/cards/card_binding.h"

#include <rte_version.h>

#include <algorithm>

#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/card_checks.h"
#include "drivers/host_traffic.h"
#include "drivers/kernel_bond.h"

namespace ringroad::cli {
namespace {

constexpr char kDpdkDriver[] = "vfio-pci";
constexpr bool kCanEnaPoll = RTE_VERSION >= RTE_VERSION_NUM(24, 11, 0, 0);

// Firmware announces an IOMMU in one of these tables, even if the kernel leaves it off.
bool is_guest_without_iommu(const std::string& root) {
  const auto is_iommu = [](const std::string& name) {
    return name == "DMAR" || name == "IVRS" || name == "VIOT";
  };
  const std::string cpus = read_file(root + "/proc/cpuinfo", 16'384).value_or("");
  return cpus.find(" hypervisor") != std::string::npos &&
         std::ranges::none_of(names_in(root + "/sys/firmware/acpi/tables"), is_iommu);
}

Card with_driver(Card card, const std::string& driver) {
  card.driver = driver;
  return card;
}

// Only vfio-pci uses an IOMMU. Debian's kernels lack its no-IOMMU mode. igb_uio is not part of the
// kernel, so it gets only the cards that need it.
std::string driver_for(const Card& card, const std::string& root) {
  if (card.has_iommu || card.may_lack_iommu) return kDpdkDriver;
  const bool needs_igb_uio =
      find_driver_fault(with_driver(card, "uio_pci_generic"), /*does_ena_poll=*/false, root) &&
      !names_in(root + "/sys/module/igb_uio").empty();
  return card.driver == "igb_uio" || needs_igb_uio ? "igb_uio" : "uio_pci_generic";
}

// What the operator has to know or do once the card has that driver.
std::string caveats_of(const Card& card, const std::string& root) {
  std::string text;
  if (!card.group_blockers.empty()) {
    text = cat("; but ", card.group_blockers_text());
  } else if (const auto fault = find_machine_fault(card, "", root)) {
    text = cat("; but ", fault->cause, "; fix: ", fault->fix);
  }
  if (!card.takes_physical_addresses()) return text;
  return cat(
      text,
      "\nThere is no IOMMU: the card can reach all memory, and its node needs hugepages and root."
      "\nUnder systemd, add the drop-in of tools/manual/hardware.md.");
}

// A card that keeps its kernel driver. Binding only records the override, for the node to find.
absl::StatusOr<CardBinding> plan_sharing(const Card& card, bool may_cut_off,
                                         const std::string& root) {
  if (const auto fault = find_cut_off(card, CutOff::kAny, root); fault && !may_cut_off) {
    return absl::FailedPreconditionError(cat(fault->cause, "; fix: ", fault->fix));
  }
  return CardBinding{
      .address = card.address,
      .text = cat("keeps its driver ", card.driver, ", which DPDK works beside: it is ready"),
      .card = card,
      .cut_off = may_cut_off ? CardBinding::Override::kRecord : CardBinding::Override::kKeep};
}

}  // namespace

std::string no_iommu_advice(const std::string& address) {
  return cat("sudo ringroad port bind --no-iommu ", address);
}

absl::StatusOr<CardBinding> plan_bind(const std::string& device, bool may_cut_off,
                                      const std::string& root, WithoutIommu without_iommu) {
  const auto card = find_card(device, root);
  if (!card.ok()) return card.status();
  if (const std::string bond = lacp_bond_of(*card, root); !bond.empty() && !card->is_bifurcated()) {
    return absl::FailedPreconditionError(cat(
        card->address, " is a member of ", bond, ", and its switch port expects LACP; fix: bind ",
        bond, " instead, or take the card out of the bond and of the switch's group"));
  }
  return plan_card_bind(*card, card->address, may_cut_off, root, without_iommu);
}

absl::StatusOr<CardBinding> plan_card_bind(const Card& card, const std::string& device,
                                           bool may_cut_off, const std::string& root,
                                           WithoutIommu without_iommu) {
  if (card.is_bifurcated()) return plan_sharing(card, may_cut_off, root);
  const std::string driver = driver_for(card, root);
  const Card bound = with_driver(card, driver);
  CardBinding binding{
      .address = card.address, .card = card, .driver = driver, .caveats = caveats_of(bound, root)};
  if (card.driver == driver) {
    binding.text = cat("is bound to ", driver, " already", binding.caveats);
    return binding;
  }
  if (const auto fault = find_driver_fault(bound, kCanEnaPoll, root)) {
    return absl::FailedPreconditionError(
        cat(card.address, " has no IOMMU group, and ", fault->cause, "; fix: ", fault->fix));
  }
  const bool is_on_uio = card.is_free_for_dpdk() && card.driver != kDpdkDriver;
  if (driver != kDpdkDriver && !is_on_uio && without_iommu != WithoutIommu::kAllowed &&
      !is_guest_without_iommu(root)) {
    return absl::FailedPreconditionError(
        cat(card.address, " has no IOMMU group, without which ", kDpdkDriver,
            " does not take it; fix: ", kIommuMend,
            ". Where the machine has no IOMMU, the card may reach all memory instead: ",
            no_iommu_advice(device)));
  }
  if (const HostTraffic traffic = host_traffic_of(card, root); traffic.exists() && !may_cut_off) {
    return absl::FailedPreconditionError(
        cat(traffic.text, ", which binding would cut; fix: another card, or --yes-cut-me-off"));
  }
  binding.command = {"driverctl", "set-override", card.address, driver};
  binding.text =
      cat("is bound to ", driver, ", and will be after a reboot; undo: sudo ringroad port unbind ",
          card.address, binding.caveats);
  return binding;
}

absl::StatusOr<CardBinding> plan_unbind(const std::string& device, const std::string& root) {
  const auto card = find_card(device, root);
  if (!card.ok()) return card.status();
  const bool is_kernels = card->is_bifurcated() || !card->is_free_for_dpdk();
  if (is_kernels && !card->driver.empty()) {
    return CardBinding{.address = card->address,
                       .text = cat("has the kernel's driver ", card->driver, " already"),
                       .card = *card,
                       .cut_off = CardBinding::Override::kRemove};
  }
  return CardBinding{card->address,
                     {"driverctl", "unset-override", card->address},
                     "has the kernel's driver again",
                     *card};
}

}  // namespace ringroad::cli
