// A bond of the kernel, as /sys shows it, or as `port bind` recorded it before it took the members.
// No DPDK, slow path only.
//
// `root` stands before /sys and /etc, so that a test can plant its own.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/card.h"
#include "drivers/card_checks.h"

namespace ringroad {

inline constexpr std::string_view kLacpMode = "802.3ad";

struct KernelBond {
  std::string name;
  std::string mode;  // "802.3ad", "active-backup", ...
  std::string mac;
  std::string mtu;
  // As a port's `members` names them. An interface that is on no PCI card has its own name.
  std::vector<std::string> members;
  std::vector<std::string> options;  // for `ip link add NAME type bond`: "miimon", "100", ...
  bool is_recorded = false;          // `port bind` has taken it
};

// The record comes first, since the kernel's bond has lost its members by then.
std::optional<KernelBond> find_bond(const std::string& name, const std::string& root = "");
std::vector<KernelBond> list_bonds(const std::string& root = "");  // by ascending name

// Where `port bind` keeps the record, and its text.
std::string bond_record_file(const std::string& name);
std::string bond_record_text(const KernelBond& bond);

// The name of the kernel's 802.3ad bond that has the card now; empty: none.
std::string lacp_bond_of(const Card& card, const std::string& root = "");

// For a member of a port: the kernel's bond still has it, and would speak LACP on it too. That can
// happen only to a card that keeps its kernel driver.
std::optional<CardFault> find_member_fault(const Card& card, const std::string& root = "");

}  // namespace ringroad
