// A device with odd limits, in place of a card and its driver: a table of functions that a port
// calls instead of DPDK's. It refuses what goes beyond its limits, as drivers do, and counts bursts
// that do, or that come while it is stopped. What is sent comes back. It reports events when told
// to, and may be pulled out and put back. One at a time in a process.
#pragma once

#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <vector>

#include "dataplane/base/check.h"
#include "drivers/device_calls.h"

namespace ringroad {

class OddDevice {
 public:
  // Nobody else's, as long as a test makes few devices.
  static constexpr std::uint16_t kId = RTE_MAX_ETHPORTS - 1;
  static constexpr std::uint16_t kFreeThreshold = 13;

  struct Limits {
    std::uint16_t queues = 1;
    std::uint16_t descriptors = 64;
    std::uint16_t burst = 32;
    std::uint16_t multiple = 1;  // of packets that it looks for, as vector code does
    std::uint16_t mtu = 1'500;
    std::uint8_t key_bytes = 52;
    std::uint64_t receive_offloads = 0, transmit_offloads = 0;
    int set_mtu_error = 0, spread_error = 0;
    int configure_error = 0, start_error = 0, reset_error = 0;
    int mac_error = 0, promiscuous_error = -ENOTSUP, multicast_error = -ENOTSUP,
        groups_error = -ENOTSUP;
    const char* driver = "net_odd";
    std::uint32_t flags = RTE_ETH_DEV_INTR_LSC;
    int vlan_error = 0;
    bool starts_only_powers_of_two = false;  // of queues
    void (*on_start)() = nullptr;
    int fec_error = 0, rss_error = 0;
  };

  explicit OddDevice(const Limits& device_limits) : limits(device_limits) {
    RR_CHECK(current_ == nullptr);
    current_ = this;
    auto& bursts = rte_eth_fp_ops[kId];
    saved_receive_ = bursts.rx_pkt_burst;
    saved_transmit_ = bursts.tx_pkt_burst;
    saved_prepare_ = bursts.tx_pkt_prepare;
    saved_receive_queues_ = bursts.rxq;
    saved_transmit_queues_ = bursts.txq;
    bursts.rx_pkt_burst = [](void*, rte_mbuf** packets, std::uint16_t count) {
      return current_->give(packets, count);
    };
    bursts.tx_pkt_burst = [](void*, rte_mbuf** packets, std::uint16_t count) {
      return current_->take(packets, count);
    };
    bursts.tx_pkt_prepare = [](void*, rte_mbuf**, std::uint16_t count) { return count; };
    bursts.rxq = bursts.txq = {queues_, burst_callbacks_};
  }
  ~OddDevice() {
    for (rte_mbuf* const packet : wire) rte_pktmbuf_free(packet);
    auto& bursts = rte_eth_fp_ops[kId];
    bursts.rx_pkt_burst = saved_receive_;
    bursts.tx_pkt_burst = saved_transmit_;
    bursts.tx_pkt_prepare = saved_prepare_;
    bursts.rxq = saved_receive_queues_;
    bursts.txq = saved_transmit_queues_;
    current_ = nullptr;
  }
  OddDevice(const OddDevice&) = delete;
  OddDevice& operator=(const OddDevice&) = delete;

  // As the driver's interrupt thread does.
  void report_event(rte_eth_event_type event) {
    const std::lock_guard lock(callbacks_mutex_);
    if (const auto at = callbacks_.find(event); at != callbacks_.end()) {
      at->second.function(kId, event, at->second.argument, nullptr);
    }
  }

  static const DeviceCalls& calls() {
    static const DeviceCalls kTable = make_calls();
    return kTable;
  }

  Limits limits;
  std::deque<rte_mbuf*> wire;  // sent, and to be received
  rte_eth_conf conf{};         // as it was configured last
  std::uint16_t own_mtu = 1'500;
  std::atomic<bool> has_link = true, is_started = false, is_there = true;
  std::atomic<unsigned> resets = 0, starts = 0, detachments = 0;
  std::atomic<std::uint64_t> missed = 0;         // packets that it had no room for
  std::atomic<unsigned> questions_by_lcore = 0;  // that many cards answer slowly
  unsigned bursts_too_long = 0, bursts_while_stopped = 0;
  rte_ether_addr mac = {{0x02, 0, 0, 0, 0, 0x0d}};
  std::vector<rte_ether_addr> groups;
  std::atomic<unsigned> promiscuous_calls = 0;
  std::atomic<std::uint16_t> vlan = 0;  // in its filter, which a stop clears
  std::uint16_t queues_configured = 0;
  std::uint16_t receive_descriptors = 0, transmit_descriptors = 0;
  std::atomic<std::uint64_t> sent = 0;  // as the card counts them
  std::atomic<std::uint32_t> fec = 0;
  rte_eth_fc_conf pause{.high_water = 77};
  std::vector<std::uint8_t> rss_key;  // like gve, it ignores the configured one
  rte_eth_rss_reta_entry64 rss_table{};

 private:
  static DeviceCalls make_calls() {
    DeviceCalls table;
    table.get_info = [](std::uint16_t, rte_eth_dev_info* info) { return current_->report(*info); };
    table.get_mac = [](std::uint16_t, rte_ether_addr* mac) {
      *mac = current_->mac;
      return 0;
    };
    table.set_mac = [](std::uint16_t, rte_ether_addr* mac) {
      if (current_->limits.mac_error == 0) current_->mac = *mac;
      return current_->limits.mac_error;
    };
    table.set_groups = [](std::uint16_t, rte_ether_addr* list, std::uint32_t count) {
      if (current_->limits.groups_error == 0) current_->groups.assign(list, list + count);
      return current_->limits.groups_error;
    };
    table.get_numa_node = [](std::uint16_t) { return 0; };
    table.configure = [](std::uint16_t, std::uint16_t receive, std::uint16_t transmit,
                         const rte_eth_conf* wanted) {
      return current_->configure(receive, transmit, *wanted);
    };
    table.get_mtu = [](std::uint16_t, std::uint16_t* mtu) {
      *mtu = current_->own_mtu;
      return 0;
    };
    table.set_mtu = [](std::uint16_t, std::uint16_t) { return current_->limits.set_mtu_error; };
    table.adjust_descriptors = [](std::uint16_t, std::uint16_t* receive, std::uint16_t* transmit) {
      current_->receive_descriptors = *receive = std::min(*receive, current_->limits.descriptors);
      current_->transmit_descriptors = *transmit =
          std::min(*transmit, current_->limits.descriptors);
      return 0;
    };
    table.set_up_receive = [](std::uint16_t, std::uint16_t queue, std::uint16_t count, unsigned,
                              const rte_eth_rxconf* wanted, rte_mempool*) {
      return current_->fits(queue, count) && wanted->rx_free_thresh == kFreeThreshold ? 0 : -EINVAL;
    };
    table.set_up_transmit = [](std::uint16_t, std::uint16_t queue, std::uint16_t count, unsigned,
                               const rte_eth_txconf* wanted) {
      return current_->fits(queue, count) && wanted->tx_free_thresh == kFreeThreshold ? 0 : -EINVAL;
    };
    table.disable_promiscuous = [](std::uint16_t) { return 0; };
    table.enable_promiscuous = [](std::uint16_t) {
      ++current_->promiscuous_calls;
      return current_->limits.promiscuous_error;
    };
    table.enable_multicast = [](std::uint16_t) { return current_->limits.multicast_error; };
    table.filter_vlan = [](std::uint16_t, std::uint16_t id, int) {
      if ((current_->conf.rxmode.offloads & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) == 0) return -ENOSYS;
      if (current_->limits.vlan_error == 0) current_->vlan = id;
      return current_->limits.vlan_error;
    };
    table.get_link = [](std::uint16_t, rte_eth_link* link) {
      const bool asks_card = current_->conf.intr_conf.lsc == 0;
      if (asks_card && std::this_thread::get_id() == current_->thread_)
        ++current_->questions_by_lcore;
      link->link_status = current_->has_link;
      link->link_speed = current_->has_link ? RTE_ETH_SPEED_NUM_25G : RTE_ETH_SPEED_NUM_NONE;
      return 0;
    };
    table.get_statistics = [](std::uint16_t, rte_eth_stats* counts) {
      if (std::this_thread::get_id() == current_->thread_) ++current_->questions_by_lcore;
      counts->imissed = current_->missed;
      counts->opackets = current_->sent;
      return 0;
    };
    table.start = [](std::uint16_t) {
      if (current_->limits.starts_only_powers_of_two &&
          !std::has_single_bit(current_->queues_configured))
        return -1;
      if (current_->limits.on_start != nullptr) current_->limits.on_start();
      current_->is_started = current_->limits.start_error == 0;
      ++current_->starts;
      return current_->limits.start_error;
    };
    table.stop = [](std::uint16_t) {
      current_->is_started = false;
      current_->vlan = 0;
      return 0;
    };
    table.close = [](std::uint16_t) { return 0; };
    add_events(table);
    add_settings(table);
    add_counters(table);
    return table;
  }

  // Its only extended statistic is `missed`.
  static void add_counters(DeviceCalls& table) {
    table.get_name = [](std::uint16_t, char* name) {
      std::snprintf(name, RTE_ETH_NAME_MAX_LEN, "0000:3b:00.0");
      return 0;
    };
    table.get_firmware = [](std::uint16_t, char* version, std::size_t size) {
      std::snprintf(version, size, "1.%u", current_->resets.load());
      return 0;
    };
    table.get_counter_names = [](std::uint16_t, rte_eth_xstat_name* names, unsigned size) {
      if (size != 0) *names = {"rx_missed_errors"};
      return 1;
    };
    table.get_counters = [](std::uint16_t, rte_eth_xstat* values, unsigned) {
      if (std::this_thread::get_id() == current_->thread_) ++current_->questions_by_lcore;
      *values = {.id = 0, .value = current_->missed};
      return 1;
    };
  }

  static void add_settings(DeviceCalls& table) {
    table.set_fec = [](std::uint16_t, std::uint32_t modes) {
      current_->fec = modes;
      return current_->limits.fec_error;
    };
    table.get_pause = [](std::uint16_t, rte_eth_fc_conf* settings) {
      *settings = current_->pause;
      return 0;
    };
    table.set_pause = [](std::uint16_t, rte_eth_fc_conf* settings) {
      current_->pause = *settings;
      return 0;
    };
    table.get_rss_key = [](std::uint16_t, rte_eth_rss_conf* rss) {
      std::ranges::copy(current_->rss_key, rss->rss_key);
      return current_->rss_key.empty() ? -ENOTSUP : 0;
    };
    table.set_rss_key = [](std::uint16_t, rte_eth_rss_conf* rss) {
      current_->rss_key.assign(rss->rss_key, rss->rss_key + rss->rss_key_len);
      return 0;
    };
    table.get_rss_table = [](std::uint16_t, rte_eth_rss_reta_entry64* queues, std::uint16_t) {
      std::ranges::copy(current_->rss_table.reta, queues->reta);
      return 0;
    };
    table.set_rss_table = [](std::uint16_t, rte_eth_rss_reta_entry64* queues, std::uint16_t) {
      if (current_->limits.rss_error == 0) current_->rss_table = *queues;
      return current_->limits.rss_error;
    };
  }

  static void add_events(DeviceCalls& table) {
    table.reset_statistics = [](std::uint16_t) { return 0; };
    table.add_callback = [](std::uint16_t, rte_eth_event_type event, rte_eth_dev_cb_fn function,
                            void* argument) {
      const std::lock_guard lock(current_->callbacks_mutex_);
      current_->callbacks_[event] = {function, argument};
      return 0;
    };
    table.remove_callback = [](std::uint16_t, rte_eth_event_type event, rte_eth_dev_cb_fn, void*) {
      const std::lock_guard lock(current_->callbacks_mutex_);
      current_->callbacks_.erase(event);
      return 0;
    };
    table.reset = [](std::uint16_t) {
      ++current_->resets;
      return current_->is_started ? -EBUSY : current_->limits.reset_error;
    };
    table.detach = [](std::uint16_t, const char*) {
      ++current_->detachments;
      return current_->is_started ? -EINVAL : 0;
    };
    table.attach = [](const char*, const char*, std::uint16_t* id) {
      *id = kId;
      return current_->is_there ? 0 : -ENODEV;
    };
  }

  int report(rte_eth_dev_info& info) const {
    info = {};
    info.driver_name = limits.driver;
    info.dev_flags = &limits.flags;
    info.max_rx_queues = info.max_tx_queues = limits.queues;
    info.max_mtu = limits.mtu;
    info.max_rx_pktlen = limits.mtu + 14u;  // without a VLAN tag
    info.reta_size = RTE_ETH_RETA_GROUP_SIZE;
    info.default_rxportconf.ring_size = info.default_txportconf.ring_size = 256;
    info.hash_key_size = limits.key_bytes;
    info.flow_type_rss_offloads = RTE_ETH_RSS_NONFRAG_IPV4_UDP;
    info.rx_offload_capa = limits.receive_offloads;
    info.tx_offload_capa = limits.transmit_offloads;
    info.default_rxportconf.burst_size = info.default_txportconf.burst_size = limits.burst;
    info.default_rxconf.rx_free_thresh = info.default_txconf.tx_free_thresh = kFreeThreshold;
    return 0;
  }

  int configure(std::uint16_t receive, std::uint16_t transmit, const rte_eth_conf& wanted) {
    const rte_eth_rss_conf& rss = wanted.rx_adv_conf.rss_conf;
    const bool is_spread = wanted.rxmode.mq_mode == RTE_ETH_MQ_RX_RSS;
    if (limits.configure_error != 0) return limits.configure_error;
    if (receive > limits.queues || transmit > limits.queues) return -EINVAL;
    if (wanted.rxmode.mtu > limits.mtu) return -EINVAL;
    if ((wanted.rxmode.offloads & ~limits.receive_offloads) != 0) return -EINVAL;
    if ((wanted.txmode.offloads & ~limits.transmit_offloads) != 0) return -EINVAL;
    if (is_spread && (rss.rss_key == nullptr || rss.rss_key_len != limits.key_bytes)) {
      return -EINVAL;
    }
    if (is_spread && limits.spread_error != 0) return limits.spread_error;
    conf = wanted;
    queues_configured = receive;
    return 0;
  }

  bool fits(std::uint16_t queue, std::uint16_t count) const {
    return queue < limits.queues && count != 0 && count <= limits.descriptors;
  }

  void check_burst(std::uint16_t count) {
    if (count > limits.burst) ++bursts_too_long;
    if (!is_started) ++bursts_while_stopped;
  }

  std::uint16_t give(rte_mbuf** packets, std::uint16_t count) {
    check_burst(count);
    count = static_cast<std::uint16_t>(count - count % limits.multiple);
    std::uint16_t given = 0;
    for (; given < std::min(count, limits.burst) && !wire.empty(); ++given) {
      packets[given] = wire.front();
      wire.pop_front();
    }
    return given;
  }

  std::uint16_t take(rte_mbuf** packets, std::uint16_t count) {
    check_burst(count);
    const std::size_t room = limits.descriptors - wire.size();  // it never holds more
    const auto taken =
        static_cast<std::uint16_t>(std::min<std::size_t>({count, limits.burst, room}));
    wire.insert(wire.end(), packets, packets + taken);
    return taken;
  }

  struct Callback {
    rte_eth_dev_cb_fn function = nullptr;
    void* argument = nullptr;
  };

  static inline OddDevice* current_ = nullptr;
  const std::thread::id thread_ = std::this_thread::get_id();  // an lcore's
  std::mutex callbacks_mutex_;
  std::map<rte_eth_event_type, Callback> callbacks_;
  void* queues_[4] = {this, this, this, this};
  void* burst_callbacks_[4] = {};
  eth_rx_burst_t saved_receive_ = nullptr;
  eth_tx_burst_t saved_transmit_ = nullptr;
  eth_tx_prep_t saved_prepare_ = nullptr;
  rte_ethdev_qdata saved_receive_queues_{}, saved_transmit_queues_{};
};

}  // namespace ringroad
