// A port's settings for its device, within the limits that the driver reports. Pure.
#pragma once

#include <rte_ethdev.h>

#include <cstdint>
#include <vector>

namespace ringroad {

struct DeviceRequest {
  std::uint16_t queues = 1;        // in each direction
  std::uint32_t mtu = 1'500;       // the largest IP packet, bytes
  bool is_card = false;            // a NIC, or a virtual device that acts as one: it has offloads
  bool fill_udp_checksum = false;  // of packets sent, if it can
  bool has_vlan = false;
  std::uint16_t card_descriptors = 1'024;  // of each ring
};

struct DevicePlan {
  rte_eth_conf conf{};                // but for the address of rss_key
  std::vector<std::uint8_t> rss_key;  // of the length that the driver wants; empty: its own key
  std::uint16_t queues = 0;           // 0: the device has none
  std::uint32_t mtu = 0;              // the requested one, or the driver's limit when that is lower
  std::uint32_t mtu_max = 0;          // the driver's limit
  std::uint16_t receive_descriptors = 0, transmit_descriptors = 0;  // still to be adjusted
  std::uint16_t receive_burst = 0, transmit_burst = 0;              // packets a call, at most
  rte_eth_rxconf receive{};                                         // the driver's thresholds
  rte_eth_txconf transmit{};
  // The device can stop receiving without an event, and a restart does not take a cable's link
  // down.
  bool restarts_when_silent = false;

  // Turns RSS off.
  void stop_spreading() {
    conf.rxmode.mq_mode = RTE_ETH_MQ_RX_NONE;
    conf.rx_adv_conf = {};
    rss_key.clear();
  }
};

DevicePlan plan_device(const rte_eth_dev_info& info, const DeviceRequest& request);

}  // namespace ringroad
