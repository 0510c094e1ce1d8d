// Plans how a network card changes between the kernel's driver and DPDK's. Refuses if that would
// cut the caller off, or cannot work. driverctl then does it, and its choice lasts over a reboot.
//
// `root` stands before /sys and /proc, so that a test can plant its own.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "drivers/card.h"

namespace ringroad::cli {

using CommandLine = std::vector<std::string>;

struct CardBinding {
  std::string address;
  CommandLine command;  // what does it; empty: there is nothing to do
  std::string text;     // how the card is bound then, for people
  Card card;            // as it is now
  std::string driver;   // that holds it for DPDK afterwards; empty: the kernel has it
  // What becomes of the recorded --yes-cut-me-off of a card that keeps its kernel driver.
  enum class Override : std::uint8_t { kKeep, kRecord, kRemove };
  Override cut_off = Override::kKeep;
  std::string caveats;  // the end of `text`: what the operator still has to know or do
};

// Without an IOMMU, a card that is bound for DPDK can reach all memory.
enum class WithoutIommu : std::uint8_t {
  kOnlyInGuests,  // virtual machines that have none to turn on
  kAllowed,
};

// How to bind the card on a machine that has no IOMMU.
std::string no_iommu_advice(const std::string& address);

// Refuses a card over which the default route or an SSH session runs, unless that
// `may_cut_off`. Refuses a member of the kernel's 802.3ad bond, which works only with the others.
absl::StatusOr<CardBinding> plan_bind(const std::string& device, bool may_cut_off,
                                      const std::string& root = "",
                                      WithoutIommu without_iommu = WithoutIommu::kOnlyInGuests);
// The same for any card. `device` is what the caller asked for: the card, or its bond.
absl::StatusOr<CardBinding> plan_card_bind(const Card& card, const std::string& device,
                                           bool may_cut_off, const std::string& root,
                                           WithoutIommu without_iommu);
absl::StatusOr<CardBinding> plan_unbind(const std::string& device, const std::string& root = "");

}  // namespace ringroad::cli
