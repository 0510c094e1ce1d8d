// A long file: a first start, a restart and a replaced device share each step of the set-up.
#include "drivers/ethdev_port.h"

#include <rte_errno.h>
#include <rte_log.h>
#include <rte_timer.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/clock.h"
#include "drivers/card.h"
#include "drivers/device_calls.h"
#include "drivers/kernel_interface.h"
#include "drivers/rss.h"
#include "drivers/xdp_port.h"

namespace ringroad {
namespace {

constexpr Nanos kLinkInterval = milliseconds(100);
constexpr Nanos kQueueInterval = milliseconds(1);

// True once an interval; `last` is when it was so. Time that went backwards counts as passed.
bool is_due(Nanos now, Nanos interval, Nanos& last) {
  if (now >= last && last >= Nanos{} && now - last < interval) return false;
  last = now;
  return true;
}

std::string advice_for(int error) {
  if (error != -ENOMEM) return "see the driver's message above";
  return absl::StrCat("the driver needs more memory on the card's NUMA node (",
                      Advice().reserve_hugepages(512), "), or more /memory/buffers");
}

// ena's watchdog is one of DPDK's timers, which run only when an lcore asks. It lands on the main
// lcore, also when the mender's thread starts the device.
void run_driver_timers() {
  if (rte_lcore_id() != LCORE_ID_ANY) (void)rte_timer_manage();  // fails if no driver has timers
}

}  // namespace

absl::StatusOr<std::unique_ptr<EthdevPort>> EthdevPort::create(std::unique_ptr<Ethdev> device,
                                                               Options options) {
  std::unique_ptr<EthdevPort> made(new EthdevPort(std::move(device), std::move(options)));
  if (absl::Status status = made->probe(); !status.ok()) return status;
  return made;
}

EthdevPort::EthdevPort(std::unique_ptr<Ethdev> device, Options options)
    : device_(std::move(device)), options_(std::move(options)) {}

EthdevPort::~EthdevPort() { stop(); }

absl::Status EthdevPort::failed(const std::string& step, int error, const std::string& mend) const {
  return absl::FailedPreconditionError(
      absl::StrCat("port ", options_.kind, " ", options_.interface, options_.device, ": ", step,
                   ": ", rte_strerror(error < 0 ? -error : error), "; ", mend));
}

// On the mender's thread, next to the driver's own lines. Once for each outage.
void EthdevPort::log_once(const std::string& text) {
  if (logged_.insert(text).second)
    rte_log(RTE_LOG_WARNING, RTE_LOGTYPE_USER1, "%s\n", text.c_str());
}

// Once, however often the device is started.
void EthdevPort::fall_short(const std::string& what) {
  if (absl::StrContains(capabilities_.shortfall, what)) return;
  // Other threads read the capabilities while the mender works.
  if (mender_.is_this_thread())
    return log_once(absl::StrCat("port nic ", options_.device, ": ", what));
  absl::StrAppend(&capabilities_.shortfall, capabilities_.shortfall.empty() ? "" : "; ", what);
}

// Cards refuse it to a virtual function that the host does not trust.
void EthdevPort::refuse(const std::string& what, int error, const std::string& effect) {
  fall_short(absl::StrCat(what, ": the driver refuses it (", rte_strerror(-error), "), and ",
                          effect,
                          "; for a virtual function, have the host run: ip link set dev PORT vf "
                          "NUMBER trust on"));
}

int EthdevPort::make_plan(const DeviceRequest& request, rte_eth_dev_info& info) {
  const int error = device_->calls().get_info(device_->id(), &info);
  if (error == 0) plan_ = plan_device(info, request);
  return error;
}

// For a card that came back, which may be another model. False if it cannot do what the node
// already relies on. Links find out a smaller MTU by themselves.
bool EthdevPort::plan_again() {
  rte_eth_dev_info info{};
  const DeviceRequest request{.queues = queue_count(),
                              .mtu = capabilities_.mtu,
                              .is_card = true,
                              .fill_udp_checksum = capabilities_.fills_udp_checksum,
                              .has_vlan = options_.vlan.has_value(),
                              .card_descriptors = options_.card_descriptors};
  return make_plan(request, info) == 0 && plan_.queues == queue_count() &&
         (plan_.conf.txmode.offloads != 0) == request.fill_udp_checksum;
}

// The node needs the port's capabilities before the card is there. Every card has these.
void EthdevPort::assume_card() {
  queues_.emplace_back(0);
  capabilities_ = {.kind = options_.kind,
                   .driver = "no card yet",
                   .mtu = options_.mtu,
                   .card_ring_packets = options_.card_descriptors,
                   .absence = options_.absence};
  if (options_.queues > 1) {
    fall_short(absl::StrCat(options_.queues,
                            " queues: a card that comes later gets one, until the node restarts"));
  }
}

absl::Status EthdevPort::probe() {
  if (!device_->is_attached()) {
    assume_card();
    return absl::OkStatus();
  }
  rte_eth_dev_info info{};
  const DeviceRequest request{.queues = options_.queues,
                              .mtu = options_.mtu,
                              .is_card = options_.is_card,
                              .fill_udp_checksum = options_.fill_udp_checksum,
                              .has_vlan = options_.vlan.has_value(),
                              .card_descriptors = options_.card_descriptors};
  if (const int error = make_plan(request, info); error != 0) {
    return failed("asking for capabilities", error, "choose another kind of port");
  }
  if (plan_.queues == 0) return failed("it has no queues", ENODEV, "choose another device");
  if (options_.kind == "af_xdp") {
    auto pool = make_xdp_pool(options_.interface, *options_.pool.of(0));
    if (!pool.ok()) return pool.status();
    xdp_pool_ = *std::move(pool);
  }
  for (std::uint16_t i = 0; i < plan_.queues; ++i) queues_.emplace_back(i);
  capabilities_.kind = options_.kind;
  capabilities_.driver = info.driver_name;
  capabilities_.checksum_offload =
      (plan_.conf.rxmode.offloads & RTE_ETH_RX_OFFLOAD_IPV4_CKSUM) != 0;
  capabilities_.fills_udp_checksum = plan_.conf.txmode.offloads != 0;
  // Behind virtio is a program of the host's, which copies each packet.
  capabilities_.is_read_by_core = capabilities_.driver.starts_with("net_virtio");
  // These report a lone packet at the next tick of a timer, also when they are polled: see
  // i40e_calc_itr_interval() in DPDK, and rx_low_latency in its guide to ice.
  constexpr std::array kHolding = {"net_i40e", "net_iavf", "net_ice"};
  if (std::ranges::contains(kHolding, capabilities_.driver))
    capabilities_.card_hold = microseconds(32);
  // These two carry more than their drivers say (ethdev_queue.h, factory.cc).
  const bool carries_more = options_.kind == "tap" || options_.kind == "af_packet";
  capabilities_.mtu = carries_more ? options_.mtu : plan_.mtu;
  if (capabilities_.mtu < options_.mtu) {
    fall_short(absl::StrCat("mtu ", options_.mtu, ": the device takes ", plan_.mtu, " at most"));
  }
  if (plan_.queues < options_.queues) {
    fall_short(absl::StrCat(options_.queues, " queues: the device has ", plan_.queues));
  }
  return choose_mac();
}

absl::Status EthdevPort::choose_mac() {
  if (!options_.use_device_mac) {
    promiscuous_ = !options_.is_card && !options_.interface.empty();
    return absl::OkStatus();
  }
  rte_ether_addr own{};
  if (const int error = device_->calls().get_mac(device_->id(), &own); error != 0) {
    return failed("asking for its MAC address", error, "give the port a mac");
  }
  std::copy_n(own.addr_bytes, options_.mac.bytes.size(), options_.mac.bytes.begin());
  return absl::OkStatus();
}

absl::Status EthdevPort::configure() {
  std::uint16_t own_mtu = 0;
  if (options_.is_card) (void)device_->calls().get_mtu(device_->id(), &own_mtu);
  if (absl::Status status = configure_device(); !status.ok()) return status;
  if (options_.is_card) {
    if (absl::Status status = agree_on_mtu(own_mtu); !status.ok()) return status;
  }
  return set_up_queues();
}

// Some drivers refuse to spread packets as they report that they can. Then one queue gets them all.
absl::Status EthdevPort::configure_device() {
  int error = try_to_configure();
  if (error != 0 && plan_.conf.rxmode.mq_mode == RTE_ETH_MQ_RX_RSS) {
    DevicePlan spreading = plan_;
    plan_.stop_spreading();
    error = try_to_configure();
    if (error == 0) {
      fall_short("RSS: the driver refuses it, and one queue receives all packets");
    } else {
      plan_ = std::move(spreading);  // it was not that: a later attempt may succeed
    }
  }
  if (error == 0) return absl::OkStatus();
  return failed(absl::StrCat("configuring queues (", plan_.queues, ") and mtu ", plan_.mtu), error,
                advice_for(error));
}

int EthdevPort::try_to_configure() {
  rte_eth_conf conf = plan_.conf;
  if (!plan_.rss_key.empty()) conf.rx_adv_conf.rss_conf.rss_key = plan_.rss_key.data();
  conf.link_speeds = link_speeds_of(options_.link);
  conf.intr_conf.rxq = options_.kind == "tap" || options_.wants_interrupts;
  return device_->calls().configure(device_->id(), plan_.queues, plan_.queues, &conf);
}

// Cards are told their MTU by a call of its own. One that refuses it keeps `own`, which it had
// before. Drivers without the call have it from their configuration.
absl::Status EthdevPort::agree_on_mtu(std::uint16_t own) {
  const int error = device_->calls().set_mtu(device_->id(), static_cast<std::uint16_t>(plan_.mtu));
  if (error == 0 || error == -ENOTSUP || plan_.mtu <= own) return absl::OkStatus();
  if (own == 0) {
    return failed(absl::StrCat("setting mtu ", capabilities_.mtu), error, "choose another mtu");
  }
  fall_short(absl::StrCat("mtu ", capabilities_.mtu, ": the driver refuses it (",
                          rte_strerror(-error), ") and keeps ", own));
  plan_.mtu = plan_.conf.rxmode.mtu = own;
  if (!started_) capabilities_.mtu = own;
  return configure_device();
}

absl::Status EthdevPort::set_up_queues() {
  const DeviceCalls& calls = device_->calls();
  const std::uint16_t device = device_->id();
  std::uint16_t receive = plan_.receive_descriptors, transmit = plan_.transmit_descriptors;
  if (const int error = calls.adjust_descriptors(device, &receive, &transmit); error != 0) {
    return failed("sizing its queues", error, "choose another kind of port");
  }
  // A full ring of these two holds the sender back, and their descriptors are not its size.
  const bool is_virtual =
      capabilities_.driver == "net_vhost" || capabilities_.driver == "net_virtio_user";
  if (options_.is_card && !is_virtual && !started_) capabilities_.card_ring_packets = receive;
  // The default stands for "as far as the card allows".
  const std::uint16_t wanted = options_.card_descriptors, got = std::min(receive, transmit);
  if (wanted > Options{}.card_descriptors && got < wanted) {
    fall_short(absl::StrCat("ring_slots ", wanted, ": the device takes ", got, " at most"));
  }
  const auto socket = static_cast<unsigned>(calls.get_numa_node(device));
  for (std::uint16_t i = 0; i < plan_.queues; ++i) {
    rte_mempool* const pool = xdp_pool_ != nullptr ? xdp_pool_.get() : options_.pool.of(i);
    int error = calls.set_up_receive(device, i, receive, socket, &plan_.receive, pool);
    if (error == 0) error = calls.set_up_transmit(device, i, transmit, socket, &plan_.transmit);
    if (error != 0) {
      return failed(
          absl::StrCat("setting up its queues (", receive, " and ", transmit, " descriptors)"),
          error, advice_for(error));
    }
  }
  return absl::OkStatus();
}

// Receive interrupts change how a card receives while it is polled: ixgbe holds them back for
// 500 us, and a masked queue of iavf may report packets only in groups. So only the drivers that
// tests/vm runs get them. Those may still refuse to start with them.
absl::Status EthdevPort::start_device() {
  constexpr std::array kTested = {"net_virtio", "net_vmxnet3", "net_e1000_igb"};
  if (std::ranges::count(kTested, capabilities_.driver) == 0) options_.wants_interrupts = false;
  absl::Status status = try_to_start();
  if (status.ok() || !options_.wants_interrupts) return status;
  options_.wants_interrupts = false;
  status = try_to_start();
  options_.wants_interrupts = !status.ok();  // then they were not the cause
  return status;
}

absl::Status EthdevPort::try_to_start() {
  if (absl::Status status = configure(); !status.ok()) return status;
  if (options_.is_card) take_mac();
  const DeviceCalls& calls = device_->calls();
  if (const int error = calls.start(device_->id()); error != 0) {
    return failed(
        "starting", error,
        advice_for(error) +
            (options_.link.speed_mbps ? ", and check that the card supports speed_mbps" : ""));
  }
  // A driver without this mode sees every packet anyway.
  if (promiscuous_) (void)calls.enable_promiscuous(device_->id());
  is_device_running_ = true;
  if (!options_.is_card) return absl::OkStatus();
  let_groups_in();
  let_vlan_in();
  apply_card_settings();
  if (is_link_polled()) card_link_.store(ask_for_link(), std::memory_order_relaxed);
  return absl::OkStatus();
}

void EthdevPort::apply_card_settings() {
  for (const Ethdev* card : device_->cards()) {
    for (const std::string& refusal :
         apply_link_settings(*card, capabilities_.driver, options_.link)) {
      fall_short(refusal);
    }
    if (enforce_rss(*card, plan_)) continue;
    fall_short("RSS: the card keeps its own key or table, so io lcores pass packets to each other");
  }
}

// vmxnet3 and ixgbe's virtual functions take only a power of two, and do not report that.
absl::Status EthdevPort::start_with_fewer_queues(const absl::Status& refusal) {
  const DevicePlan refused = plan_;
  while (plan_.queues > 1) {
    plan_.queues = std::bit_floor(static_cast<std::uint16_t>(plan_.queues - 1));
    if (plan_.queues == 1) plan_.stop_spreading();
    if (!start_device().ok()) continue;
    fall_short(
        absl::StrCat(refused.queues, " queues: the driver refuses them, and takes ", plan_.queues));
    while (queues_.size() > plan_.queues) queues_.pop_back();
    return absl::OkStatus();
  }
  plan_ = refused;
  return refusal;
}

// virtio and virtual functions drop the packets of every VLAN that they were not told.
void EthdevPort::let_vlan_in() {
  if (!options_.vlan || (plan_.conf.rxmode.offloads & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) == 0) return;
  const int error = device_->calls().filter_vlan(device_->id(), *options_.vlan, 1);
  if (error == 0 || error == -ENOTSUP) return;
  refuse(absl::StrCat("vlan ", *options_.vlan), error, "its packets may not arrive");
}

// Before the start, since some cards take no other address while they run. One that refuses a
// configured address is asked for all packets. Hosts may agree to that and give a function none.
void EthdevPort::take_mac() {
  const DeviceCalls& calls = device_->calls();
  rte_ether_addr wanted{}, own{};
  std::ranges::copy(options_.mac.bytes, wanted.addr_bytes);
  if (calls.get_mac(device_->id(), &own) == 0 && rte_is_same_ether_addr(&own, &wanted) != 0) return;
  const int error = calls.set_mac(device_->id(), &wanted);
  promiscuous_ = error != 0;
  if (error == 0 || error == -ENOTSUP) return;
  refuse(absl::StrCat("mac ", to_string(options_.mac)), error, "packets to it may not arrive");
}

// A host may also agree to let all groups in, and not do it for a function that it does not trust.
// So the card gets the list in any case.
void EthdevPort::let_groups_in() {
  const DeviceCalls& calls = device_->calls();
  const int all_error = calls.enable_multicast(device_->id());
  if (groups_.empty()) return;
  std::vector<rte_ether_addr> list(groups_.size());
  for (std::size_t i = 0; i < groups_.size(); ++i) {
    std::ranges::copy(groups_[i].bytes, list[i].addr_bytes);
  }
  const int error =
      calls.set_groups(device_->id(), list.data(), static_cast<std::uint32_t>(list.size()));
  // A driver without both calls sees every packet anyway.
  const int refusal = error == -ENOTSUP ? all_error : error;
  if (refusal == 0 || refusal == -ENOTSUP) return;
  refuse("multicast", refusal, "neighbours of IPv6 and other nodes may not be found");
}

void EthdevPort::join(std::span<const MacAddress> groups) {
  if (!options_.is_card) return;
  const std::lock_guard lock(device_mutex_);
  groups_.assign(groups.begin(), groups.end());
  if (is_device_running_) let_groups_in();
}

absl::Status EthdevPort::start_without_card() {
  options_.wants_interrupts = false;  // loops take their descriptors only at the start
  started_ = are_queues_fixed_ = true;
  mending_ = Mending::kRunning;
  is_removed_ = true;
  if (absl::Status status = start_mender(); !status.ok()) return status;
  mender_.begin();
  return absl::OkStatus();
}

absl::Status EthdevPort::start() {
  if (!device_->is_attached() && !options_.absence.empty()) return start_without_card();
  if (!device_->is_attached() && !device_->attach()) {
    return failed("it was removed", ENODEV, "put it back, or choose another device");
  }
  const auto buses = follows_interface() ? lock_buses() : decltype(lock_buses()){};
  const NewSocket xdp_socket(AF_XDP);
  absl::Status status = start_device();
  if (options_.kind == "af_xdp") options_.socket = xdp_socket.find();
  if (!status.ok() && !are_queues_fixed_) status = start_with_fewer_queues(status);
  if (!status.ok() && options_.may_wait) {
    capabilities_.absence = std::string(status.message());
    return start_without_card();
  }
  if (!status.ok()) return status;
  started_ = are_queues_fixed_ = true;
  status = prepare_interface();
  if (status.ok()) status = open_queues();
  if (status.ok() && follows_interface()) status = start_mender();
  if (status.ok() && options_.is_card) status = watch_card();
  if (!status.ok()) {
    stop();
    return status;
  }
  link_up_ = read_link();
  capabilities_.link_bits_per_s = read_speed();
  return absl::OkStatus();
}

absl::Status EthdevPort::watch_card() {
  if (const int error = events_.watch(device_->id(), device_->calls()); error != 0) {
    return failed("watching for its events", error, "give the node more memory");
  }
  return start_mender();
}

absl::Status EthdevPort::start_mender() {
  if (const int error = mender_.start(); error != 0) {
    return failed(
        "making its thread", error,
        absl::StrCat("raise the limit on threads (", Advice().raise(Advice::Limit::kThreads), ")"));
  }
  return absl::OkStatus();
}

absl::Status EthdevPort::open_queues() {
  for (EthdevQueue& queue : queues_) {
    if (options_.wants_interrupts || queue.had_interrupt()) {
      queue.watch_interrupt(device_->id(), is_masking_);
    }
    queue.open(device_->id(), {.mtu = plan_.mtu_max,
                               .receive_burst = plan_.receive_burst,
                               .transmit_burst = plan_.transmit_burst,
                               .fills_udp_checksum = capabilities_.fills_udp_checksum,
                               .is_read_by_core = capabilities_.is_read_by_core,
                               .has_vlan = options_.vlan.has_value(),
                               .copy_pool = xdp_pool_ != nullptr ? options_.pool.of(0) : nullptr});
    const int error = options_.kind == "tap" ? queue.watch_tap() : queue.watch(options_.socket);
    if (error != 0) {
      return failed("watching its queue", error,
                    absl::StrCat("raise the limit on open files (",
                                 Advice().raise(Advice::Limit::kFiles), ")"));
    }
  }
  capabilities_.has_descriptor = queues_.front().wait_descriptor() >= 0;
  return absl::OkStatus();
}

void EthdevPort::stop() {
  if (!started_) return;
  mender_.stop();
  events_.unwatch();
  mending_ = Mending::kNo;
  started_ = link_up_ = is_device_running_ = false;
  multicast_.reset();
  for (EthdevQueue& queue : queues_) {
    queue.close();
    queue.free_ahead();
    // The driver leaves its ring, with its packets, to the next device of that name.
    if (options_.kind == "ring") queue.drain();
  }
  if (!device_->is_attached()) return;
  // The interface outlives an af_packet port, and with it the mode.
  if (promiscuous_) (void)device_->calls().disable_promiscuous(device_->id());
  (void)device_->calls().stop(device_->id());
}

std::uint32_t EthdevPort::service(Nanos now) {
  if (!started_) return 0;
  if (mending_ != Mending::kNo) return follow_mender();
  const bool is_time = is_due(now, kLinkInterval, link_read_at_);
  if (is_time && options_.is_card) run_driver_timers();
  std::uint32_t events = events_.take();
  stall_ = is_time ? find_stall(now) : nullptr;
  if (stall_ != nullptr) events |= DeviceEvents::kReset;
  if (device_->take_removal() || (is_time && has_lost_interface()))
    events |= DeviceEvents::kRemoved;
  if ((events & (DeviceEvents::kReset | DeviceEvents::kRemoved)) != 0) {
    leave_device((events & DeviceEvents::kRemoved) != 0);
    return 1;
  }
  bool look = is_time || events != 0;
  if (is_due(now, kQueueInterval, queues_looked_at_)) {
    device_->send_own_packets();
    for (EthdevQueue& queue : queues_) look |= queue.notice_loss();
  }
  if (!look) return 0;
  // A new interface of a lost tap's name is not ours.
  const bool up = std::ranges::none_of(queues_, &EthdevQueue::is_lost) && read_link();
  if (!up && device_->ends_with_its_link()) {
    leave_device(/*is_removed=*/true);
    return 1;
  }
  // A bond changes its speed while it is up.
  if (up == link_up_ && (!up || read_speed() == capabilities_.link_bits_per_s)) return 0;
  note_link(up);
  return 1;
}

// Many cards know their speed only once they have a link, which is seconds after the start.
void EthdevPort::note_link(bool up) {
  if (up != link_up_) ++link_changes_;
  link_up_ = up;
  if (up) capabilities_.link_bits_per_s = read_speed();
}

void EthdevPort::leave_device(bool is_removed) {
  before_mending_.add(device_statistics());
  is_removed_ = is_removed;
  mending_ = Mending::kLeaving;
  for (EthdevQueue& queue : queues_) queue.close();
  note_link(false);
}

std::uint32_t EthdevPort::follow_mender() {
  if (mending_ == Mending::kLeaving) {
    if (!std::ranges::all_of(queues_, &EthdevQueue::is_quiet)) return 0;
    mending_ = Mending::kRunning;
    mender_.begin();
    return 1;
  }
  if (!mender_.poll_done()) return 0;
  mending_ = Mending::kNo;
  open_queues().IgnoreError();  // a queue that cannot be watched is polled by the clock
  note_link(read_link());
  return 1;
}

// On the mender's thread: one attempt. A failed step is tried again.
bool EthdevPort::mend() {
  const DeviceCalls& calls = device_->calls();
  if (monotonic_now() < next_start_) return false;
  if (stall_ != nullptr)
    log_once(absl::StrCat("port nic ", options_.device, ": restarting it: ", stall_));
  is_removed_ |= device_->take_removal();
  is_device_running_ = false;
  if (device_->is_attached()) (void)calls.stop(device_->id());  // DPDK closes only what is stopped
  if (!is_removed_) {
    const int error = calls.reset(device_->id());
    // Without a reset of its own, stopping and configuring it has to do.
    is_removed_ = error != 0 && error != -ENOTSUP;
  }
  if (is_removed_) {
    events_.unwatch();
    device_->detach();
    member_states_.store({}, std::memory_order_relaxed);
    (void)device_->take_removal();  // the kernel has it back
    if (!device_->attach()) return false;
    if (!plan_again()) {
      log_once(absl::StrCat("port nic ", options_.device,
                            ": it lacks queues or the checksum offload now; restart the node"));
      next_start_ = monotonic_now() + seconds(5);
      return false;
    }
    is_removed_ = false;
    if (events_.watch(device_->id(), calls) != 0) return false;
  }
  (void)events_.take();  // those that led here
  if (const absl::Status status = start_device(); !status.ok()) {
    is_removed_ = device_->ends_with_its_link();
    if (is_removed_) return false;
    log_once(std::string(status.message()));
    next_start_ = monotonic_now() + seconds(1);
    return false;
  }
  logged_.clear();
  (void)calls.reset_statistics(device_->id());
  card_reader_.on_restart();
  poll_card();
  return true;
}

}  // namespace ringroad
