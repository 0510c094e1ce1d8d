#include "tools/ringroad/cards/card_binding.h"

#include <algorithm>

#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/card_checks.h"
#include "drivers/host_traffic.h"

namespace ringroad::cli {
namespace {

constexpr char kDpdkDriver[] = "vfio-pci";

// Firmware announces an IOMMU in one of these tables, even if the kernel leaves it off.
bool is_guest_without_iommu(const std::string& root) {
  const auto is_iommu = [](const std::string& name) {
    return name == "DMAR" || name == "IVRS" || name == "VIOT";
  };
  const std::string cpus = read_file(root + "/proc/cpuinfo", 16'384).value_or("");
  return cpus.find(" hypervisor") != std::string::npos &&
         std::ranges::none_of(names_in(root + "/sys/firmware/acpi/tables"), is_iommu);
}

// Only vfio-pci uses an IOMMU. Debian's kernels lack its no-IOMMU mode. Empty: none is allowed.
std::string driver_for(const Card& card, WithoutIommu without_iommu, const std::string& root) {
  if (card.has_iommu || card.may_lack_iommu) return kDpdkDriver;
  if (card.is_free_for_dpdk() && card.driver != kDpdkDriver) return card.driver;
  const bool is_allowed = without_iommu == WithoutIommu::kAllowed || is_guest_without_iommu(root);
  return is_allowed ? "uio_pci_generic" : "";
}

// What the operator has to know or do once the card has that driver.
std::string caveats_of(Card card, const std::string& driver, const std::string& root) {
  card.driver = driver;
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
  if (card->is_bifurcated()) return plan_sharing(*card, may_cut_off, root);
  const std::string driver = driver_for(*card, without_iommu, root);
  if (driver.empty()) {
    return absl::FailedPreconditionError(
        cat(card->address, " has no IOMMU group, without which ", kDpdkDriver,
            " does not take it; fix: ", kIommuMend,
            ". Where the machine has no IOMMU, the card may reach all memory instead: ",
            no_iommu_advice(card->address)));
  }
  const std::string but = caveats_of(*card, driver, root);
  if (card->driver == driver) {
    return CardBinding{
        card->address, {}, cat("is bound to ", driver, " already", but), *card, driver};
  }
  if (const HostTraffic traffic = host_traffic_of(*card, root); traffic.exists() && !may_cut_off) {
    return absl::FailedPreconditionError(
        cat(traffic.text, ", which binding would cut; fix: another card, or --yes-cut-me-off"));
  }
  return CardBinding{card->address,
                     {"driverctl", "set-override", card->address, driver},
                     cat("is bound to ", driver,
                         ", and will be after a reboot; undo: sudo "
                         "ringroad port unbind ",
                         card->address, but),
                     *card,
                     driver};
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
