#include "drivers/device_plan.h"

#include <rte_version.h>

#include <algorithm>
#include <string_view>

#include "dataplane/net/lane_port.h"
#include "drivers/frame_bytes.h"

namespace ringroad {
namespace {

// Descriptors of virtual devices. tap keeps one buffer of the pool for each receive descriptor.
constexpr std::uint16_t kVirtualReceive = 64, kVirtualTransmit = 512;
// The memory plan has buffers for as many, in each direction.
constexpr std::uint16_t kDescriptorsMost = 1'024;

std::uint32_t largest_mtu(const rte_eth_dev_info& info, bool is_card) {
  const std::uint32_t headers = std::min(info.max_rx_pktlen, kEthernetBytesMax);
  const std::uint32_t by_length =
      info.max_rx_pktlen == UINT32_MAX ? UINT32_MAX : info.max_rx_pktlen - headers;
  // A card that reports an MTU may count other headers than we do.
  const bool is_reported = info.max_mtu != 0 && info.max_mtu != UINT16_MAX;
  if (is_card && is_reported) return info.max_mtu;
  return std::min<std::uint32_t>(info.max_mtu, by_length);
}

std::uint16_t descriptors_of(const rte_eth_dev_portconf& preferred, std::uint16_t otherwise) {
  return std::min(preferred.ring_size != 0 ? preferred.ring_size : otherwise, kDescriptorsMost);
}

std::uint16_t burst_of(const rte_eth_dev_portconf& preferred) {
  constexpr std::uint16_t kAny = UINT16_MAX;
  return preferred.burst_size != 0 ? preferred.burst_size : kAny;
}

// Packets spread over the queues by their UDP ports, which senders choose for that (lane_port.h).
void spread(const rte_eth_dev_info& info, DevicePlan& plan) {
  const std::uint64_t kinds =
      info.flow_type_rss_offloads & (RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP);
  if (plan.queues < 2 || kinds == 0) return;
  plan.conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
  plan.conf.rx_adv_conf.rss_conf.rss_hf = kinds;
  plan.conf.rx_adv_conf.rss_conf.rss_key_len = info.hash_key_size;
  for (std::size_t i = 0; i < info.hash_key_size; ++i) {
    plan.rss_key.push_back(kSpreadingKey[i % kSpreadingKey.size()]);
  }
}

// Where drivers do not behave as they report.
void work_around(std::string_view driver, DevicePlan& plan) {
  // Their link interrupts can get lost. Others must keep theirs: without it, ena never reports a
  // link.
  if (driver == "net_e1000_em" || driver == "net_vmxnet3") plan.conf.intr_conf.lsc = 0;
  // Otherwise one full queue stalls the others.
  if (plan.queues > 1 && (driver == "net_ixgbe" || driver == "net_e1000_igb"))
    plan.receive.rx_drop_en = 1;
  if (driver == "net_gve") {
    // It has no tx_prepare, which would write the pseudo-header's sum.
    plan.conf.txmode.offloads = 0;
    // It reports the device's MTU, but cannot chain buffers.
    if (RTE_VERSION < RTE_VERSION_NUM(23, 3, 0, 0)) {
      plan.mtu_max = std::min<std::uint32_t>(plan.mtu_max, RTE_ETHER_MTU);
      plan.conf.rxmode.mtu = plan.mtu = std::min(plan.mtu, plan.mtu_max);
    }
  }
  // A virtual function may miss the reset of its physical one. ena sends no event for a fault that
  // it finds in a burst.
  plan.restarts_when_silent = driver.ends_with("vf") || driver == "net_ena";
}

}  // namespace

DevicePlan plan_device(const rte_eth_dev_info& info, const DeviceRequest& request) {
  DevicePlan plan;
  plan.queues = std::min({request.queues, info.max_rx_queues, info.max_tx_queues});
  plan.mtu_max = largest_mtu(info, request.is_card);
  plan.mtu = std::min(request.mtu, plan.mtu_max);
  plan.conf.rxmode.mtu = plan.mtu;
  // Not a card's preferred size: i40e, ixgbe and mlx5 prefer 256, which holds 126 us of 25 Gb/s.
  plan.receive_descriptors = request.is_card
                                 ? request.card_descriptors
                                 : descriptors_of(info.default_rxportconf, kVirtualReceive);
  plan.transmit_descriptors = request.is_card
                                  ? request.card_descriptors
                                  : descriptors_of(info.default_txportconf, kVirtualTransmit);
  plan.receive_burst = burst_of(info.default_rxportconf);
  plan.transmit_burst = burst_of(info.default_txportconf);
  plan.receive = info.default_rxconf;
  plan.transmit = info.default_txconf;
  // Check IPv4 headers only: our UDP packets have no checksum there, which some cards call wrong.
  std::uint64_t offloads = request.is_card ? RTE_ETH_RX_OFFLOAD_IPV4_CKSUM : 0;
  if (request.has_vlan) offloads |= RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
  plan.conf.rxmode.offloads = info.rx_offload_capa & offloads;
  const std::uint64_t filled = request.fill_udp_checksum ? RTE_ETH_TX_OFFLOAD_UDP_CKSUM : 0;
  plan.conf.txmode.offloads = info.tx_offload_capa & filled;
  // Interrupts that a driver does not have are an error to ask for.
  const std::uint32_t flags = request.is_card && info.dev_flags != nullptr ? *info.dev_flags : 0;
  plan.conf.intr_conf.lsc = (flags & RTE_ETH_DEV_INTR_LSC) != 0;
  plan.conf.intr_conf.rmv = (flags & RTE_ETH_DEV_INTR_RMV) != 0;
  spread(info, plan);
  work_around(info.driver_name, plan);
  return plan;
}

}  // namespace ringroad
