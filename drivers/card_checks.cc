#include "drivers/card_checks.h"

#include <fcntl.h>
#include <linux/capability.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "dataplane/system/advice.h"
#include "dataplane/system/file.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

constexpr std::uint16_t kIntel = 0x8086, kAmazon = 0x1d0f;

// The first word after `label` in a table of /proc; empty if there is none.
std::string word_after(const std::string& path, std::string_view label) {
  for (const std::string& line : split_lines(read_file(path, 16'384).value_or(""))) {
    if (!line.starts_with(label)) continue;
    const auto words = split_words(std::string_view(line).substr(label.size()));
    if (!words.empty()) return std::string(words.front());
  }
  return "";
}

// The physical functions of Intel's 800 series. 0x1889 is their virtual function.
bool is_ice(const Card& card) {
  constexpr std::array<std::pair<std::uint16_t, std::uint16_t>, 8> kRanges = {{{0x124c, 0x124f},
                                                                               {0x12d1, 0x12de},
                                                                               {0x151d, 0x151d},
                                                                               {0x1591, 0x1593},
                                                                               {0x1599, 0x159b},
                                                                               {0x1888, 0x1888},
                                                                               {0x188a, 0x189a},
                                                                               {0x579c, 0x579f}}};
  return card.vendor_id == kIntel && std::ranges::any_of(kRanges, [&](const auto& range) {
           return card.device_id >= range.first && card.device_id <= range.second;
         });
}

// The X710, XL710, XXV710 and X722 for which Linux has quirk_broken_intx_masking().
bool cannot_mask_interrupt(const Card& card) {
  const std::uint16_t id = card.device_id;
  return card.vendor_id == kIntel &&
         (id == 0x1572 || id == 0x1574 || (id >= 0x1580 && id <= 0x158b && id != 0x1582) ||
          (id >= 0x37d0 && id <= 0x37d2));
}

// The driver takes ice.pkg, or ice-SERIAL.pkg. Debian's DPDK cannot read compressed ones.
bool has_ice_package(const std::string& root) {
  for (const char* firmware : {"/lib/firmware/updates", "/lib/firmware"}) {
    const std::string folder = cat(root, firmware, "/intel/ice/ddp/");
    for (const std::string& name : names_in(folder)) {
      const bool has_serial = name.size() == sizeof "ice-0123456789abcdef.pkg" - 1 &&
                              name.starts_with("ice-") && name.ends_with(".pkg");
      if ((name == "ice.pkg" || has_serial) && read_file(folder + name, 1)) return true;
    }
  }
  return false;
}

bool is_locked_down(const std::string& root) {
  const auto modes = read_file(root + "/sys/kernel/security/lockdown", 256);
  return modes && modes->find("[none]") == std::string::npos;
}

// The file by which DPDK reaches the card; empty if it is not known.
std::string device_file_of(const Card& card, const std::string& root) {
  if (card.driver == "vfio-pci" && card.iommu_group) {
    return cat("/dev/vfio/", card.has_iommu ? "" : "noiommu-", *card.iommu_group);
  }
  const auto uio = names_in(cat(root, "/sys/bus/pci/devices/", card.address, "/uio"));
  return uio.empty() ? "" : "/dev/" + uio.front();
}

bool is_open_here(const std::string& path) {
  return std::ranges::any_of(names_in("/proc/self/fd"), [&](const std::string& descriptor) {
    std::error_code ignored;
    return std::filesystem::read_symlink("/proc/self/fd/" + descriptor, ignored) == path;
  });
}

}  // namespace

std::optional<CardFault> find_driver_fault(const Card& card, bool does_ena_poll,
                                           const std::string& root) {
  if (card.driver == "vfio-pci" || card.is_bifurcated()) return std::nullopt;
  if (is_locked_down(root)) {
    return CardFault{cat("the kernel is locked down, and lets no program map ", card.address,
                         " through ", card.driver),
                     "turn Secure Boot off, or use a machine with an IOMMU"};
  }
  if (card.driver != "uio_pci_generic") return std::nullopt;
  constexpr char kUseIgbUio[] =
      "    or: sudo apt install dpdk-kmods-dkms && sudo modprobe igb_uio, and bind it again";
  if (cannot_mask_interrupt(card)) {
    return CardFault{cat("uio_pci_generic refuses ", card.address,
                         ", because Intel's 700 series cannot mask its legacy interrupt"),
                     cat(kIommuMend, kUseIgbUio)};
  }
  if (card.vendor_id == kAmazon && !does_ena_poll) {
    return CardFault{cat(card.address, " (ena) gets no interrupts through uio_pci_generic"),
                     cat("with DPDK 24.11 or later, set the port's driver_arguments to "
                         "\"control_path_poll_interval=500\"",
                         kUseIgbUio)};
  }
  return std::nullopt;
}

std::optional<CardFault> find_machine_fault(const Card& card, std::string_view arguments,
                                            const std::string& root) {
  const auto has_argument = [&](std::string_view key) { return arguments.find(key) != key.npos; };
  if (card.driver == "vfio-pci" && !card.group_blockers.empty()) {
    return CardFault{cat(card.group_blockers.front().name, " is in the IOMMU group of ",
                         card.address, ": DPDK gets the card once that is free, too"),
                     card.group_blockers.front().mend};
  }
  if (is_ice(card) && !has_ice_package(root) && !has_argument("safe-mode-support=1")) {
    return CardFault{
        cat("the driver of ", card.address,
            " needs the firmware file /lib/firmware/intel/ice/ddp/ice.pkg, uncompressed"),
        cat(Advice(root).is_in_container()
                ? "mount the host's /lib/firmware into the container"
                : "install firmware-intel-misc (Debian 12: firmware-misc-nonfree) from "
                  "non-free-firmware",
            "    or set the port's driver_arguments to \"safe-mode-support=1\"")};
  }
  return find_driver_fault(card, has_argument("control_path_poll_interval"), root);
}

std::optional<CardFault> find_access_fault(const Card& card, const std::string& root) {
  const std::string file = device_file_of(card, root);
  if (file.empty() || is_open_here(file)) return std::nullopt;
  const FileDescriptor opened(::open(cat(root, file).c_str(), O_RDWR | O_CLOEXEC));
  if (opened.valid()) return std::nullopt;
  const int error = errno;
  if (error == EBUSY) {
    return CardFault{
        cat("another process drives this card, or one of its IOMMU group (", file, " is busy)"),
        cat("stop that process; this names it: sudo fuser -v ", file)};
  }
  return CardFault{
      cat(file, " cannot be opened: ", std::strerror(error)),
      Advice(root).is_in_container()
          ? cat("give the container ", file, ", and its user the right to it")
      : card.takes_physical_addresses()
          ? "run it as root; under systemd, add the drop-in of tools/manual/hardware.md"
          : cat("run it as root, or as a member of the file's group: ls -l ", file)};
}

std::optional<std::uint64_t> memlock_limit(const std::string& process, const std::string& root) {
  const std::string limit = word_after(cat(root, process, "/limits"), "Max locked memory");
  return limit == "unlimited" ? UINT64_MAX : parse_number(limit);
}

std::optional<CardFault> find_memlock_fault(const Card& card, std::uint64_t bytes,
                                            const std::string& process, const std::string& root) {
  // Only memory that the kernel maps for the card counts toward the limit.
  if (card.takes_physical_addresses()) return std::nullopt;
  const std::uint64_t limit = memlock_limit(process, root).value_or(UINT64_MAX);
  const std::uint64_t capabilities =
      parse_number(word_after(cat(root, process, "/status"), "CapEff:"), 16).value_or(0);
  if (limit >= bytes || (capabilities >> CAP_IPC_LOCK & 1) != 0) return std::nullopt;
  const Advice advice(root);
  return CardFault{cat("the memlock limit is ", megabytes(limit), ", and ", card.address, " needs ",
                       megabytes(bytes), " of locked memory for DMA"),
                   advice.is_in_container()
                       ? advice.raise(Advice::Limit::kLockedMemory)
                       : "sudo prlimit --pid $$ --memlock=unlimited    in this shell; the systemd "
                         "units do it"};
}

}  // namespace ringroad
