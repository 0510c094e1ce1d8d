// The calls by which a port drives its ethdev, as a table: DPDK's own, or those of a test, which
// then stand for a device with odd limits. Bursts are not in it: DPDK keeps each device's functions
// for them in rte_eth_fp_ops, where a test puts its own too.
#pragma once

#include <rte_ethdev.h>

#include <cstdint>

#include "drivers/interface_counters.h"

namespace ringroad {

// Closes a device and takes it off its bus; `name` is the bus's.
int detach_device(std::uint16_t id, const char* name);
// Makes a device on its bus again, with the arguments it had, and finds its id. 0 or a negative
// errno. -ENODEV: it is not there, or not bound yet.
int attach_device(const char* name, const char* arguments, std::uint16_t* id);

struct DeviceCalls {
  decltype(&rte_eth_dev_info_get) get_info = rte_eth_dev_info_get;
  decltype(&rte_eth_macaddr_get) get_mac = rte_eth_macaddr_get;
  decltype(&rte_eth_dev_default_mac_addr_set) set_mac = rte_eth_dev_default_mac_addr_set;
  decltype(&rte_eth_dev_socket_id) get_numa_node = rte_eth_dev_socket_id;
  decltype(&rte_eth_dev_configure) configure = rte_eth_dev_configure;
  decltype(&rte_eth_dev_get_mtu) get_mtu = rte_eth_dev_get_mtu;
  decltype(&rte_eth_dev_set_mtu) set_mtu = rte_eth_dev_set_mtu;
  decltype(&rte_eth_dev_adjust_nb_rx_tx_desc) adjust_descriptors = rte_eth_dev_adjust_nb_rx_tx_desc;
  decltype(&rte_eth_rx_queue_setup) set_up_receive = rte_eth_rx_queue_setup;
  decltype(&rte_eth_tx_queue_setup) set_up_transmit = rte_eth_tx_queue_setup;
  decltype(&rte_eth_promiscuous_enable) enable_promiscuous = rte_eth_promiscuous_enable;
  decltype(&rte_eth_promiscuous_disable) disable_promiscuous = rte_eth_promiscuous_disable;
  decltype(&rte_eth_allmulticast_enable) enable_multicast = rte_eth_allmulticast_enable;
  decltype(&rte_eth_dev_set_mc_addr_list) set_groups = rte_eth_dev_set_mc_addr_list;
  decltype(&rte_eth_dev_vlan_filter) filter_vlan = rte_eth_dev_vlan_filter;
  decltype(&rte_eth_dev_rss_hash_conf_get) get_rss_key = rte_eth_dev_rss_hash_conf_get;
  decltype(&rte_eth_dev_rss_hash_update) set_rss_key = rte_eth_dev_rss_hash_update;
  decltype(&rte_eth_dev_rss_reta_query) get_rss_table = rte_eth_dev_rss_reta_query;
  decltype(&rte_eth_dev_rss_reta_update) set_rss_table = rte_eth_dev_rss_reta_update;
  decltype(&rte_eth_fec_set) set_fec = rte_eth_fec_set;
  decltype(&rte_eth_dev_flow_ctrl_get) get_pause = rte_eth_dev_flow_ctrl_get;
  decltype(&rte_eth_dev_flow_ctrl_set) set_pause = rte_eth_dev_flow_ctrl_set;
  decltype(&rte_eth_link_get_nowait) get_link = rte_eth_link_get_nowait;
  decltype(&rte_eth_stats_get) get_statistics = rte_eth_stats_get;
  decltype(&rte_eth_stats_reset) reset_statistics = rte_eth_stats_reset;
  decltype(&rte_eth_dev_get_name_by_port) get_name = rte_eth_dev_get_name_by_port;
  decltype(&rte_eth_dev_fw_version_get) get_firmware = rte_eth_dev_fw_version_get;
  decltype(&rte_eth_xstats_get_names) get_counter_names = rte_eth_xstats_get_names;
  decltype(&rte_eth_xstats_get) get_counters = rte_eth_xstats_get;
  decltype(&read_interface_counters) get_interface_counters = read_interface_counters;
  decltype(&rte_eth_dev_callback_register) add_callback = rte_eth_dev_callback_register;
  decltype(&rte_eth_dev_callback_unregister) remove_callback = rte_eth_dev_callback_unregister;
  decltype(&rte_eth_dev_start) start = rte_eth_dev_start;
  decltype(&rte_eth_dev_stop) stop = rte_eth_dev_stop;
  decltype(&rte_eth_dev_reset) reset = rte_eth_dev_reset;
  decltype(&detach_device) detach = detach_device;
  decltype(&attach_device) attach = attach_device;
  decltype(&rte_eth_dev_close) close = rte_eth_dev_close;
};

inline constexpr DeviceCalls kDpdkCalls{};

}  // namespace ringroad
