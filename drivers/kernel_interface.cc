#include "drivers/kernel_interface.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/capability.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstring>
#include <span>

#include "absl/strings/str_cat.h"
#include "dataplane/system/file.h"

namespace ringroad {
namespace {

// Runs one interface request; returns 0 or the error.
int request(unsigned long code, const std::string& name, ifreq* argument) {
  const FileDescriptor socket{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  if (!socket.valid()) return errno;
  name.copy(argument->ifr_name, IFNAMSIZ - 1);
  return ::ioctl(socket.get(), code, argument) == 0 ? 0 : errno;
}

// `address` is of IPv4 or IPv6.
std::span<const std::uint8_t> bytes_of(const sockaddr* address) {
  const auto* const all = reinterpret_cast<const std::uint8_t*>(address);
  return address->sa_family == AF_INET
             ? std::span(all + offsetof(sockaddr_in, sin_addr), sizeof(in_addr))
             : std::span(all + offsetof(sockaddr_in6, sin6_addr), sizeof(in6_addr));
}

}  // namespace

bool is_interface_name(const std::string& name) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  };
  return !name.empty() && name.size() < IFNAMSIZ && name != "." && name != ".." &&
         std::all_of(name.begin(), name.end(), allowed);
}

bool interface_exists(const std::string& name) { return ::if_nametoindex(name.c_str()) != 0; }

std::string interface_names() {
  std::string names;
  struct if_nameindex* all = ::if_nameindex();
  if (all == nullptr) return names;
  for (struct if_nameindex* one = all; one->if_index != 0; ++one) {
    absl::StrAppend(&names, names.empty() ? "" : ", ", one->if_name);
  }
  ::if_freenameindex(all);
  return names;
}

bool is_interface_running(const std::string& name) {
  ifreq argument{};
  if (request(SIOCGIFFLAGS, name, &argument) != 0) return false;
  return (argument.ifr_flags & (IFF_UP | IFF_RUNNING)) == (IFF_UP | IFF_RUNNING);
}

std::vector<std::string> interface_addresses(const std::string& name) {
  std::vector<std::string> addresses;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return addresses;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr == nullptr ? AF_UNSPEC : one->ifa_addr->sa_family;
    if (one->ifa_name != name || (family != AF_INET && family != AF_INET6)) continue;
    std::array<char, INET6_ADDRSTRLEN> text{};
    (void)::inet_ntop(family, bytes_of(one->ifa_addr).data(), text.data(), text.size());
    int bits = 0;
    for (const std::uint8_t byte : bytes_of(one->ifa_netmask)) bits += std::popcount(byte);
    std::string address = absl::StrCat(text.data(), "/", bits);
    if (!address.starts_with("fe80:")) addresses.push_back(std::move(address));
  }
  ::freeifaddrs(list);
  return addresses;
}

std::uint32_t interface_mtu(const std::string& name) {
  ifreq argument{};
  return request(SIOCGIFMTU, name, &argument) == 0 ? argument.ifr_mtu : 0;
}

absl::Status set_interface_mtu(const std::string& name, std::uint32_t mtu) {
  if (interface_mtu(name) == mtu) return absl::OkStatus();
  ifreq argument{};
  argument.ifr_mtu = static_cast<int>(mtu);
  const int error = request(SIOCSIFMTU, name, &argument);
  if (error == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("interface \"", name, "\": mtu ", mtu, " refused: ", std::strerror(error),
                   error == EPERM ? "; run as root or with CAP_NET_ADMIN"
                                  : "; choose an mtu that the interface takes (ip -d link show)"));
}

// The socket is of no protocol, so that it receives nothing itself.
FileDescriptor let_multicast_in(const std::string& name) {
  FileDescriptor member{::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  packet_mreq membership{};
  membership.mr_ifindex = static_cast<int>(::if_nametoindex(name.c_str()));
  membership.mr_type = PACKET_MR_ALLMULTI;
  if (::setsockopt(member.get(), SOL_PACKET, PACKET_ADD_MEMBERSHIP, &membership,
                   sizeof membership) != 0) {
    member.reset();
  }
  return member;
}

bool has_lost_its_interface(int socket) {
  sockaddr_ll address{};
  socklen_t size = sizeof address;
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size) == 0)
    return address.sll_family == AF_PACKET && address.sll_ifindex < 0;
  // An AF_XDP socket has no name. This call only asks it to send what is in its ring.
  return errno == EOPNOTSUPP && ::send(socket, nullptr, 0, MSG_DONTWAIT) < 0 && errno == ENXIO;
}

std::vector<int> NewSocket::list() const {
  std::vector<int> found;
  for (const std::string& name : names_in("/proc/self/fd")) {
    const int descriptor = std::stoi(name);
    const auto option = [descriptor](int which) {
      int value = -1;
      socklen_t size = sizeof value;
      (void)::getsockopt(descriptor, SOL_SOCKET, which, &value, &size);
      return value;
    };
    if (option(SO_DOMAIN) == family_ && option(SO_TYPE) == SOCK_RAW) found.push_back(descriptor);
  }
  return found;
}

int NewSocket::find() const {
  std::vector<int> now = list();
  std::erase_if(now, [this](int one) { return std::ranges::count(before_, one) != 0; });
  return now.size() == 1 ? now.front() : -1;
}

bool has_capability(unsigned bit) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3]{};
  if (::syscall(SYS_capget, &header, data) != 0) return ::geteuid() == 0;
  return (data[bit / 32].effective >> (bit % 32) & 1) != 0;
}

}  // namespace ringroad
