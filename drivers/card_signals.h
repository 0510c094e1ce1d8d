// Which of a card's counters mean pause frames or a cloud's throttling, and what to do about it.
// Plain data without DPDK.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace ringroad {

struct CardSignal {
  bool is_throttling = false;  // otherwise pause frames
  const char* cause = "";
  const char* fix = "";
  std::array<std::string_view, 7> counters = {};  // '#' stands for a digit
};

// The names are DPDK's, and for mlx5 those of the kernel. XON frames only end a pause. ena's
// linklocal_allowance_exceeded concerns DNS and the metadata service, not the peers.
inline constexpr std::array kCardSignals = {
    CardSignal{.cause = "the switch stops the card's sending with pause frames",
               .fix = "find the congested port on the switch, or turn flow control off there",
               .counters = {"rx_xoff_packets",                        // i40e, ice, igb
                            "rx_flow_control_xoff_packets",           // ixgbe
                            "rx_priority#_xoff_packets",              // i40e, ixgbe
                            "rx_pause_frames", "rx_pfc_frames",       // bnxt
                            "rx_pause_ctrl_phy", "rx_prio#_pause"}},  // mlx5
    CardSignal{
        .cause = "the card sends pause frames, because packets arrive faster than the node "
                 "takes them",
        .fix = "give the node more io lcores, or turn flow control off on the card",
        .counters = {"tx_xoff_packets", "tx_flow_control_xoff_packets", "tx_priority#_xoff_packets",
                     "tx_pause_frames", "tx_pfc_frames", "tx_pause_ctrl_phy", "tx_prio#_pause"}},
    CardSignal{.is_throttling = true,
               .cause = "the cloud delays or drops packets above the machine's bandwidth limit",
               .fix = "send less, or use a machine type with more bandwidth",
               .counters = {"bw_in_allowance_exceeded", "bw_out_allowance_exceeded"}},  // ena
    CardSignal{.is_throttling = true,
               .cause = "the cloud delays or drops packets above the machine's packet rate limit",
               .fix = "raise the port's mtu, or use a larger machine type",
               .counters = {"pps_allowance_exceeded"}},
    CardSignal{.is_throttling = true,
               .cause = "the cloud drops packets above the machine's limit of tracked connections",
               .fix = "open fewer connections on this machine, or use a larger machine type",
               .counters = {"conntrack_allowance_exceeded"}},
};

// What a rise of this counter means. Null: neither pause frames nor throttling.
constexpr const CardSignal* signal_of(std::string_view counter) {
  const auto matches = [counter](std::string_view pattern) {
    return !pattern.empty() && std::ranges::equal(pattern, counter, [](char wanted, char given) {
      return wanted == '#' ? given >= '0' && given <= '9' : wanted == given;
    });
  };
  for (const CardSignal& signal : kCardSignals) {
    if (std::ranges::any_of(signal.counters, matches)) return &signal;
  }
  return nullptr;
}

}  // namespace ringroad
