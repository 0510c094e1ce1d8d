// The part of EthdevPort for ports on an interface of the kernel. The socket of af_packet and
// af_xdp is of no use once its interface is deleted. The port then makes a new device, as soon as
// an interface of that name runs.
#include <net/if.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dataplane/system/clock.h"
#include "drivers/device_calls.h"
#include "drivers/ethdev_port.h"
#include "drivers/kernel_interface.h"
#include "drivers/xdp_port.h"

namespace ringroad {
namespace {

// 0 if the descriptor is not open.
ino_t inode_of(int descriptor) {
  struct stat status{};
  return ::fstat(descriptor, &status) == 0 ? status.st_ino : 0;
}

}  // namespace

// A tap's interface is the port's own, and ends with its device.
bool EthdevPort::follows_interface() const {
  return !options_.interface.empty() && options_.kind != "tap";
}

// An interface may return under its old index, as from another network namespace. Then only the
// socket shows that it was away.
bool EthdevPort::has_lost_interface() const {
  return follows_interface() && (::if_nametoindex(options_.interface.c_str()) != interface_index_ ||
                                 has_lost_its_interface(options_.socket));
}

absl::Status EthdevPort::prepare_interface() {
  if (options_.interface.empty()) return absl::OkStatus();
  interface_index_ = ::if_nametoindex(options_.interface.c_str());
  // The drivers don't ask for it. A tap gets all that the kernel sends.
  if (follows_interface()) multicast_ = let_multicast_in(options_.interface);
  return set_interface_mtu(options_.interface, capabilities_.mtu);
}

// On the mender's thread: one attempt.
bool EthdevPort::reopen_interface() {
  if (device_->is_attached()) close_socket();
  if (monotonic_now() < next_start_ || !is_interface_running(options_.interface)) return false;
  if (const absl::Status status = open_socket(); !status.ok()) {
    log_once(std::string(status.message()));
    next_start_ = monotonic_now() + seconds(1);
    return false;
  }
  logged_.clear();
  return true;
}

void EthdevPort::close_socket() {
  const auto buses = lock_buses();
  const ino_t socket = inode_of(options_.socket);
  (void)device_->calls().stop(device_->id());
  device_->detach();
  // af_xdp's driver in DPDK 22.11 leaves it open, and with it the pool locked in memory once more.
  if (socket != 0 && inode_of(options_.socket) == socket) ::close(options_.socket);
  options_.socket = -1;
  multicast_.reset();
  if (xdp_pool_ != nullptr) refill_xdp_pool(*xdp_pool_);
}

absl::Status EthdevPort::open_socket() {
  const bool is_xdp = xdp_pool_ != nullptr;
  absl::Status status = is_xdp ? check_xdp_interface(options_.interface) : absl::OkStatus();
  if (status.ok()) status = prepare_interface();
  if (!status.ok()) return status;
  const auto buses = lock_buses();
  const NewSocket socket(is_xdp ? AF_XDP : AF_PACKET);
  if (!device_->attach()) return failed("opening it again", EIO, "see the driver's message above");
  // Peers know the node by the MAC address that it has had so far.
  rte_ether_addr own{};
  promiscuous_ = device_->calls().get_mac(device_->id(), &own) != 0 ||
                 !std::ranges::equal(own.addr_bytes, options_.mac.bytes);
  status = start_device();
  options_.socket = socket.find();
  return status;
}

}  // namespace ringroad
