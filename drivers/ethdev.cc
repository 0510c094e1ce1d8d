#include "drivers/ethdev.h"

#include <net/if.h>
#include <rte_alarm.h>
#include <rte_bus_vdev.h>
#include <rte_dev.h>
#include <rte_devargs.h>
#include <rte_errno.h>
#include <rte_ethdev.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/clock.h"
#include "drivers/card.h"
#include "drivers/device_calls.h"
#include "drivers/host_traffic.h"
#include "drivers/vhost_socket.h"

namespace ringroad {
namespace {

// The first of "net_null0", "net_null1", ... that no other device of this process has.
std::string free_name(const std::string& driver) {
  for (unsigned n = 0;; ++n) {
    std::string name = absl::StrCat(driver, n);
    std::uint16_t id = 0;
    if (rte_eth_dev_get_port_by_name(name.c_str(), &id) != 0) return name;
  }
}

bool has_driver(const std::string& name) {
  rte_devargs device{};
  const bool is_known = rte_devargs_parse(&device, name.c_str()) == 0;
  std::free(device.data);
  return is_known;
}

// Cards of mlx4, cxgbe and nfp may have several ports behind one address.
bool find_id(const std::string& name, const Ethdev::Which& which, std::uint16_t& found) {
  const auto lock = lock_buses();
  const unsigned interface = which.interface.empty() ? 0 : if_nametoindex(which.interface.c_str());
  std::uint32_t index = 0;
  bool is_found = false;
  for (std::uint16_t id = 0; id < RTE_MAX_ETHPORTS; ++id) {
    rte_eth_dev_info info{};
    if (rte_eth_dev_is_valid_port(id) == 0 || rte_eth_dev_info_get(id, &info) != 0) continue;
    if (info.device == nullptr || name != rte_dev_name(info.device)) continue;
    const bool is_its = interface != 0 && info.if_index == interface;
    if (!is_its && index++ != which.index) continue;
    found = id;
    is_found = true;
    if (is_its) break;
  }
  // The kernel may number ports over several addresses.
  if (!is_found && !which.interface.empty()) return find_id(name, {}, found);
  return is_found;
}

std::string arguments_of(std::uint16_t id) {
  const auto lock = lock_buses();
  rte_eth_dev_info info{};
  if (rte_eth_dev_info_get(id, &info) != 0 || info.device == nullptr) return {};
  const rte_devargs* const given = rte_dev_devargs(info.device);
  return given != nullptr && given->args != nullptr ? given->args : "";
}

const char* bus_of(const char* name) { return is_virtual_device(name) ? "vdev" : "pci"; }

bool can_be_attached(const char* name, const char* arguments) {
  if (is_virtual_device(name)) {
    return !connects_once(name, arguments) || is_vhost_peer_there(arguments);
  }
  const auto card = find_card(name);
  return card.ok() && card->is_free_for_dpdk();
}

// When its peer goes, net_virtio_user leaves work to an alarm. The device must outlive it.
void await_alarms() {
  constexpr std::uint64_t kMicroseconds = 10'000;  // what was put off earlier is done by then
  std::atomic<bool> has_passed{false};
  const auto pass = [](void* flag) { static_cast<std::atomic<bool>*>(flag)->store(true); };
  if (rte_eal_alarm_set(kMicroseconds, pass, &has_passed) != 0) return;
  while (!has_passed.load()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

// vfio-pci asks for a card before it goes, and DPDK hands that on to functions by the card's name.
// This one stays there as long as the process, and so does what it sets: DPDK 22.11 takes those of
// other cards off with it.
std::atomic<bool>* watch_for_removal(const std::string& name) {
  auto is_wanted = std::make_unique<std::atomic<bool>>(false);
  const auto note = [](const char* /*name*/, rte_dev_event_type event, void* flag) {
    if (event == RTE_DEV_EVENT_REMOVE) static_cast<std::atomic<bool>*>(flag)->store(true);
  };
  const int error = rte_dev_event_callback_register(name.c_str(), note, is_wanted.get());
  return error == 0 ? is_wanted.release() : nullptr;
}

}  // namespace

std::unique_lock<std::recursive_mutex> lock_buses() {
  static std::recursive_mutex mutex;
  return std::unique_lock(mutex);
}

std::string card_arguments(const std::string& address) {
  const auto lock = lock_buses();
  const rte_devargs* given = nullptr;
  while ((given = rte_devargs_next("pci", given)) != nullptr) {
    if (address == given->name && given->args != nullptr) return given->args;
  }
  return "";
}

bool lacks_driver(const std::string& address) {
  const auto lock = lock_buses();
  return rte_eal_hotplug_add("pci", address.c_str(), card_arguments(address).c_str()) == -ENOTSUP;
}

int detach_device(std::uint16_t id, const char* name) {
  if (is_virtual_device(name)) await_alarms();
  const auto lock = lock_buses();
  (void)rte_eth_dev_close(id);
  return rte_eal_hotplug_remove(bus_of(name), name);
}

int attach_device(const char* name, const char* arguments, std::uint16_t* id) {
  // EAL would log an error for each attempt until the device is there.
  if (!can_be_attached(name, arguments)) return -ENODEV;
  const auto lock = lock_buses();
  if (const int error = rte_eal_hotplug_add(bus_of(name), name, arguments);
      error != 0 && error != -EEXIST) {  // another port of the card has done it
    return error == -ENODEV ? -EIO : error;
  }
  return find_id(name, {}, *id) ? 0 : -ENODEV;
}

Ethdev::Ethdev(std::string name, std::string arguments, std::uint16_t id, const DeviceCalls& calls,
               bool is_made_here)
    : name_(std::move(name)),
      arguments_(std::move(arguments)),
      ends_with_its_link_(connects_once(name_, arguments_)),
      id_(id),
      calls_(calls),
      is_made_here_(is_made_here),
      removal_(is_virtual_device(name_) ? nullptr : watch_for_removal(name_)) {}

absl::StatusOr<std::unique_ptr<Ethdev>> Ethdev::make_virtual(const std::string& driver,
                                                             const std::string& arguments) {
  const auto lock = lock_buses();
  std::string name = free_name(driver);
  if (!has_driver(name)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the installed DPDK has no driver ", driver, "; install it (",
                     Advice().install_driver(driver), "), or choose another kind of port"));
  }
  const int error = rte_vdev_init(name.c_str(), arguments.c_str());
  std::uint16_t id = 0;
  if (error != 0 || rte_eth_dev_get_port_by_name(name.c_str(), &id) != 0) {
    if (error == 0) rte_vdev_uninit(name.c_str());
    return absl::FailedPreconditionError(absl::StrCat(
        "DPDK device \"", name, ",", arguments, "\" cannot be made: ",
        rte_strerror(error < 0 ? -error : ENODEV), "; see the driver's message above"));
  }
  return std::unique_ptr<Ethdev>(
      new Ethdev(std::move(name), arguments, id, kDpdkCalls, /*is_made_here=*/true));
}

absl::StatusOr<std::unique_ptr<Ethdev>> Ethdev::find(const std::string& name, const Which& which) {
  std::uint16_t id = 0;
  if (find_id(name, which, id)) {
    std::unique_ptr<Ethdev> device(
        new Ethdev(name, arguments_of(id), id, kDpdkCalls, /*is_made_here=*/false));
    device->which_ = which;
    return device;
  }
  if (which.index != 0 && find_id(name, {}, id)) {
    return absl::NotFoundError(absl::StrCat("it has no port ", which.index,
                                            ", counted from 0; leave \"@", which.index, "\" out"));
  }
  if (is_virtual_device(name)) {
    return absl::NotFoundError(
        "DPDK has made no such device; see the driver's message above, and --vdev in /eal_extra. "
        "A net_virtio_user is made once the other end listens: start that first");
  }
  return absl::UnavailableError("DPDK could not probe it");
}

std::unique_ptr<Ethdev> Ethdev::absent(const std::string& name, const Which& which,
                                       const std::string& arguments) {
  const std::string of_eal = card_arguments(name);
  std::unique_ptr<Ethdev> device(new Ethdev(name, of_eal.empty() ? arguments : of_eal,
                                            RTE_MAX_ETHPORTS, kDpdkCalls, /*is_made_here=*/false));
  device->which_ = which;
  device->is_attached_ = false;
  return device;
}

std::unique_ptr<Ethdev> Ethdev::stand_in(std::uint16_t id, const DeviceCalls& calls) {
  return std::unique_ptr<Ethdev>(new Ethdev("stand-in", "", id, calls, /*is_made_here=*/false));
}

Ethdev::~Ethdev() {
  if (is_attached_ && name_.starts_with("net_virtio_user")) await_alarms();
  const auto lock = lock_buses();
  if (is_attached_) (void)calls_.close(id_);
  if (is_made_here_) rte_vdev_uninit(name_.c_str());
}

void Ethdev::detach() {
  if (is_attached_) (void)calls_.detach(id_, name_.c_str());
  is_attached_ = false;
}

bool Ethdev::attach() {
  if (is_attached_) return true;
  if (monotonic_now() < next_probe_) return false;
  if (const auto card = find_card(name_); card.ok() && card->address != name_) {
    name_ = card->address;  // so far, only its interface's name was known
    which_ = {.interface = card->interface, .index = card->port};
    removal_ = watch_for_removal(name_);
  }
  if (const auto card = find_card(absl::StrCat(name_, "@", which_.index)); card.ok()) {
    if (const auto fault = find_cut_off(*card, CutOff::kLockout)) {
      rte_log(RTE_LOG_WARNING, RTE_LOGTYPE_USER1, "port nic: %s; fix: %s\n", fault->cause.c_str(),
              fault->fix.c_str());
      next_probe_ = monotonic_now() + seconds(60);
      return false;
    }
  }
  const int error = calls_.attach(name_.c_str(), arguments_.c_str(), &id_);
  // Each failed probe of a card writes several lines to the log.
  if (error != 0 && error != -ENODEV && !is_virtual_device(name_))
    next_probe_ = monotonic_now() + seconds(5);
  is_attached_ = error == 0;
  const bool is_first = which_.index == 0 && which_.interface.empty();
  if (is_attached_ && !is_first) is_attached_ = find_id(name_, which_, id_);
  return is_attached_;
}

}  // namespace ringroad
