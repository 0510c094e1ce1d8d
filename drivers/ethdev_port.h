// A port over one DPDK ethdev. Counts, sizes and offloads follow what the driver reports
// (device_plan.h). If the driver does less than was asked for, capabilities().shortfall says so.
//
// A card that asks for a reset gets one, and one that was removed is started again when it is back.
// Until then the port has no link and carries nothing, and service() still returns at once. A
// thread of the port's own does the work (device_mender.h), once every queue's lcore has left the
// device. So each queue has to be polled.
//
// The link's state comes from the kernel's interface where there is one, ten times a second. When a
// tap's interface is deleted the link goes down, and stays down until a new start. af_packet and
// af_xdp treat a deleted interface like a removed card (ethdev_port_interface.cc).
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/system/file_descriptor.h"
#include "drivers/card_reader.h"
#include "drivers/device_events.h"
#include "drivers/device_mender.h"
#include "drivers/device_plan.h"
#include "drivers/ethdev.h"
#include "drivers/ethdev_queue.h"
#include "drivers/link_settings.h"
#include "drivers/port.h"
#include "drivers/silence_watch.h"
#include "hugepages/mempool.h"

struct rte_mempool;

namespace ringroad {

class EthdevPort final : public Port {
 public:
  struct Options {
    std::string kind;       // as in port_kinds.h
    std::string interface;  // the kernel's interface behind it, or empty
    std::string device;     // a card's name, for errors
    std::uint32_t mtu = 1'500;
    std::uint16_t queues = 1;  // the device may have fewer: see queue_count()
    bool is_card = false;      // see device_plan.h
    bool fill_udp_checksum = false;
    MacAddress mac;               // ours
    bool use_device_mac = false;  // take the device's own instead
    QueuePools pool;
    std::optional<std::uint16_t> vlan;  // that a card has to let in
    // Why the device is not attached. Such a port starts without a link, and has one queue.
    std::string absence;
    bool may_wait = false;                   // for a card that does not start, instead of failing
    bool wants_interrupts = false;           // of a card's receive queues
    int socket = -1;                         // of af_packet's or af_xdp's driver, to wait on
    std::uint16_t card_descriptors = 1'024;  // of each ring
    LinkSettings link;
  };

  // Errors name port, value and mend.
  static absl::StatusOr<std::unique_ptr<EthdevPort>> create(std::unique_ptr<Ethdev> device,
                                                            Options options);
  ~EthdevPort() override;
  EthdevPort(const EthdevPort&) = delete;
  EthdevPort& operator=(const EthdevPort&) = delete;

  absl::Status start() override;
  void stop() override;
  void join(std::span<const MacAddress> groups) override;
  std::uint16_t queue_count() const override { return static_cast<std::uint16_t>(queues_.size()); }
  PortQueue& queue(std::uint16_t index) override { return queues_[index]; }
  std::uint32_t service(Nanos now) override;
  bool is_link_up() const override { return link_up_; }
  MemberStates member_states() const override { return member_states_.load(); }
  MacAddress mac() const override { return options_.mac; }
  const PortCapabilities& capabilities() const override { return capabilities_; }
  PortStatistics statistics() const override;
  void add_cards(std::vector<CardReading>& cards) const override { card_reader_.add_to(cards); }

 private:
  EthdevPort(std::unique_ptr<Ethdev> device, Options options);
  absl::Status probe();
  void assume_card();
  int make_plan(const DeviceRequest& request, rte_eth_dev_info& info);
  bool plan_again();
  absl::Status choose_mac();
  absl::Status start_without_card();
  absl::Status start_with_fewer_queues(const absl::Status& refusal);
  absl::Status start_device();
  absl::Status try_to_start();
  void let_vlan_in();
  void take_mac();
  void let_groups_in();
  absl::Status configure();
  absl::Status configure_device();
  int try_to_configure();
  absl::Status agree_on_mtu(std::uint16_t own);
  absl::Status set_up_queues();
  absl::Status watch_card();
  absl::Status start_mender();
  absl::Status open_queues();
  absl::Status failed(const std::string& step, int error, const std::string& mend) const;
  void log_once(const std::string& text);
  void fall_short(const std::string& what);
  void refuse(const std::string& what, int error, const std::string& effect);
  void leave_device(bool is_removed);
  std::uint32_t follow_mender();
  bool mend();
  bool follows_interface() const;
  bool has_lost_interface() const;
  absl::Status prepare_interface();
  bool reopen_interface();
  void close_socket();
  absl::Status open_socket();
  void apply_card_settings();
  const char* find_stall(Nanos now);
  bool is_silent(Nanos now);
  void poll_card();
  bool is_link_polled() const;
  rte_eth_link ask_for_link() const;
  rte_eth_link link() const;
  PortStatistics device_statistics() const;
  void note_link(bool up);
  bool read_link() const;
  std::uint64_t read_speed() const;

  Mempool xdp_pool_;  // see xdp_port.h; it outlives the device. Null for other kinds
  const std::unique_ptr<Ethdev> device_;
  Options options_;
  std::deque<EthdevQueue> queues_;
  PortCapabilities capabilities_;
  DevicePlan plan_;
  std::atomic_flag is_masking_;  // see EthdevQueue::watch_interrupt()
  bool promiscuous_ = false;
  std::vector<MacAddress> groups_;  // see join()
  FileDescriptor multicast_;        // open while the kernel's interface lets it in
  unsigned interface_index_ = 0;    // of the interface that the device was started on
  bool started_ = false;
  bool are_queues_fixed_ = false;  // from the first start on, lcores may refer to them
  // Whether the device is being mended: first every lcore leaves it, then it is the mender's.
  enum class Mending : std::uint8_t { kNo, kLeaving, kRunning };
  Mending mending_ = Mending::kNo;
  bool is_removed_ = false;        // the mender's while it runs
  const char* stall_ = nullptr;    // likewise: why it is restarted, if it did not ask for that
  Nanos next_start_;               // likewise: after a start that failed
  std::set<std::string> logged_;   // likewise
  PortStatistics before_mending_;  // what the device had counted then
  bool link_up_ = false;
  Nanos link_read_at_{-1};
  Nanos queues_looked_at_{-1};
  std::uint64_t link_changes_ = 0;
  DeviceEvents events_;
  // Some cards take a millisecond to tell them: so the mender's thread asks.
  std::atomic<std::uint64_t> card_lost_{0}, card_malformed_{0};
  std::atomic<std::uint64_t> card_received_{0};  // grows whenever the card has received packets
  std::uint64_t card_received_last_ = 0;         // the card's own count, which a restart clears
  std::atomic<std::uint64_t> card_sent_{0};      // by the card's own count
  std::atomic<rte_eth_link> card_link_{};        // see is_link_polled()
  CardReader card_reader_;
  std::atomic<MemberStates> member_states_{};
  SilenceWatch silence_;
  Nanos stalled_at_, stall_pause_;  // the latest restart for a stall, and the time until another
  // Held by the mender's thread while it uses the device, and by join(). Drivers take one command
  // at a time. No polling lcore waits for it.
  std::mutex device_mutex_;
  bool is_device_running_ = false;
  DeviceMender mender_{[this] {
                         const std::lock_guard lock(device_mutex_);
                         return follows_interface() ? reopen_interface() : mend();
                       },
                       [this] {
                         const std::lock_guard lock(device_mutex_);
                         poll_card();
                       }};
};

}  // namespace ringroad
