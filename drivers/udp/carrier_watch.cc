#include "drivers/udp/carrier_watch.h"

#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

#include "drivers/kernel_interface.h"
#include "drivers/udp/socket.h"

namespace ringroad::udp_port {

absl::Status CarrierWatch::start(std::span<const IpEndpoint> local) {
  stop();
  for (const IpEndpoint& endpoint : local) {
    if (interface_of(endpoint.address).name.empty()) return absl::OkStatus();
    addresses_.push_back(endpoint.address);
  }
  events_ = FileDescriptor{::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE)};
  stop_ = FileDescriptor{::eventfd(0, EFD_CLOEXEC)};
  sockaddr_nl groups{};
  groups.nl_family = AF_NETLINK;
  groups.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
  if (!events_.valid() || !stop_.valid() ||
      ::bind(events_.get(), reinterpret_cast<const sockaddr*>(&groups), sizeof groups) != 0) {
    return absl::ErrnoToStatus(errno, "its changes cannot be watched");
  }
  has_carrier_ = read_carrier();
  // The thread inherits this mask, so the process's signals never go to it.
  sigset_t all, before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, &before);
  thread_ = std::thread([this] { run(); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return absl::OkStatus();
}

void CarrierWatch::stop() {
  if (thread_.joinable()) {
    (void)::eventfd_write(stop_.get(), 1);
    thread_.join();
  }
  events_ = FileDescriptor{};
  stop_ = FileDescriptor{};
  addresses_.clear();
  has_carrier_ = true;
}

// Looks the interfaces up again, since an address may move to a new one, as with a tunnel.
bool CarrierWatch::read_carrier() const {
  return std::ranges::any_of(addresses_, [](const IpAddress& address) {
    return is_interface_running(interface_of(address).name);
  });
}

// An event only says when to look. So it does not matter if the kernel cuts or drops some.
void CarrierWatch::run() {
  ::pthread_setname_np(::pthread_self(), "rr-carrier");
  std::array<pollfd, 2> waits{{{stop_.get(), POLLIN, 0}, {events_.get(), POLLIN, 0}}};
  while (::poll(waits.data(), waits.size(), -1) < 0 || waits[0].revents == 0) {
    char ignored = 0;
    while (::recv(events_.get(), &ignored, 1, MSG_DONTWAIT) > 0) {
    }
    const bool has_carrier = read_carrier();
    if (has_carrier_.exchange(has_carrier) != has_carrier) ++changes_;
  }
}

}  // namespace ringroad::udp_port
