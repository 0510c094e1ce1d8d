// Finds out whether the host itself depends on a card: for its default route, or for an SSH
// session. Everything that can take a card asks here first. No DPDK, slow path only.
//
// `root` stands before /sys, /proc and /etc, so that a test can plant its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "drivers/card_checks.h"

namespace ringroad {

struct HostTraffic {
  std::string text;      // "0000:3b:00.0 (eth0) carries the default route"; empty: there is none
  bool has_ssh = false;  // the caller's session, or any connection to port 22
  bool has_active_default_route = false;  // with the lowest metric; of IPv4, if there is one

  bool exists() const { return !text.empty(); }
};

// Both include what runs over VLANs, bonds and bridges on top.
HostTraffic host_traffic_of(const Card& card, const std::string& root = "");
HostTraffic host_traffic_of(const std::string& interface, const std::string& root = "");

enum class CutOff : std::uint8_t {
  kAny,
  // Only an SSH session, or the active default route. A node uses this, so that it still starts on
  // a spare card to which a router has announced a default route of IPv6.
  kLockout,
};

// For a card that keeps its kernel driver: the host's traffic that a node would take away. None
// for other cards, which binding has checked, and once the override is recorded.
std::optional<CardFault> find_cut_off(const Card& card, CutOff which, const std::string& root = "");

// `port bind --yes-cut-me-off` writes this file for such a card.
std::string cut_off_override_file(const Card& card);

}  // namespace ringroad
