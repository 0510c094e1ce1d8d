// Finds out why DPDK cannot drive a card that is bound for it. A failed start and `ringroad doctor`
// share these checks. No DPDK, slow path only.
//
// `root` stands before /sys, /proc, /dev and /lib, so that a test can plant its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "drivers/card.h"

namespace ringroad {

struct CardFault {
  std::string cause;
  std::string fix;
};

inline constexpr char kIommuMend[] =
    "enable VT-d or AMD-Vi in the firmware, and start the kernel with intel_iommu=on or "
    "amd_iommu=on";

// Why the card cannot work with the kernel driver that it names, which it need not have yet.
// `does_ena_poll`: DPDK's ena driver runs without interrupts.
std::optional<CardFault> find_driver_fault(const Card& card, bool does_ena_poll,
                                           const std::string& root = "");

// What stops every process: a shared IOMMU group, missing firmware, or find_driver_fault().
// `arguments` contains the card's driver arguments.
std::optional<CardFault> find_machine_fault(const Card& card, std::string_view arguments,
                                            const std::string& root = "");

// What stops the calling process: it may not open the card's device, or another process has it.
std::optional<CardFault> find_access_fault(const Card& card, const std::string& root = "");

// Whether `process` ("/proc/self") may lock too little for a card that maps `bytes` for DMA.
std::optional<CardFault> find_memlock_fault(const Card& card, std::uint64_t bytes,
                                            const std::string& process,
                                            const std::string& root = "");

// The soft limit on locked memory of `process`, in bytes; UINT64_MAX: unlimited. None: unreadable.
std::optional<std::uint64_t> memlock_limit(const std::string& process,
                                           const std::string& root = "");

}  // namespace ringroad
