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

// What stops every process: a shared IOMMU group, missing firmware, a locked-down kernel, or a
// driver that does not work on uio. `arguments` contains the card's driver arguments.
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
