#include "drivers/udp/routes.h"

#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <span>

#include "dataplane/system/text.h"
#include "drivers/udp/socket.h"

namespace ringroad::udp_port {
namespace {

// As "ip route get TO from FROM". 0: there is no route, or `to` is not another host.
unsigned interface_toward(const IpAddress& to, const IpAddress& from) {
  const std::size_t size = to.is_ipv4() ? 4 : 16;
  struct {
    nlmsghdr header;
    rtmsg route;
    std::array<std::byte, 1'024> attributes;
  } message{};
  message.header = {NLMSG_LENGTH(sizeof(rtmsg)), RTM_GETROUTE, NLM_F_REQUEST, 0, 0};
  message.route.rtm_family = to.is_ipv4() ? AF_INET : AF_INET6;
  message.route.rtm_dst_len = message.route.rtm_src_len = static_cast<std::uint8_t>(size * 8);
  std::byte* at = message.attributes.data();
  for (const auto& [type, address] : {std::pair{RTA_DST, to}, std::pair{RTA_SRC, from}}) {
    const rtattr head{static_cast<std::uint16_t>(RTA_LENGTH(size)),
                      static_cast<std::uint16_t>(type)};
    std::memcpy(at, &head, sizeof head);
    std::memcpy(at + sizeof head, std::span(address.bytes).last(size).data(), size);
    at += head.rta_len;
    message.header.nlmsg_len += head.rta_len;
  }
  const FileDescriptor kernel{::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE)};
  if (::send(kernel.get(), &message, message.header.nlmsg_len, 0) < 0) return 0;
  auto left = ::recv(kernel.get(), &message, sizeof message, 0) -
              static_cast<ssize_t>(NLMSG_LENGTH(sizeof(rtmsg)));
  if (left < 0 || message.header.nlmsg_type != RTM_NEWROUTE ||
      message.route.rtm_type != RTN_UNICAST)
    return 0;
  unsigned interface = 0;
  for (const rtattr* one = RTM_RTA(&message.route); RTA_OK(one, left); one = RTA_NEXT(one, left)) {
    if (one->rta_type == RTA_OIF) std::memcpy(&interface, RTA_DATA(one), sizeof interface);
  }
  return interface;
}

absl::Status check_pair(const IpAddress& first, const IpAddress& second) {
  const IpNetwork subnet = interface_of(first).network;
  if (!subnet.has_address() || !subnet.contains(second)) return absl::OkStatus();
  // Any neighbour shows it. Of these, one is neither this host nor a broadcast address.
  for (std::uint8_t bits = 1; bits < 8; ++bits) {
    IpAddress neighbour = first;
    neighbour.bytes.back() ^= bits;
    const unsigned interface = interface_toward(neighbour, first);
    if (interface == 0 || !subnet.contains(neighbour)) continue;
    if (interface != interface_toward(neighbour, second)) break;
    std::array<char, IF_NAMESIZE> name{};
    ::if_indextoname(interface, name.data());
    return absl::FailedPreconditionError(
        cat("/ports/1/address: ", to_string(second), " is in one subnet with ", to_string(first),
            ", so the kernel sends both udp ports' packets through ", name.data(),
            ", and the second port could not take over; fix: give it a subnet of its own, or route "
            "by source address (ip rule), or use one udp port on a bond"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status check_separate_routes(const NodeConfig& config) {
  absl::Status status;
  if (std::ranges::count(config.ports, PortKind::kUdp, &PortConfig::kind) < 2) return status;
  for (const IpEndpoint& first : config.endpoints_of(0)) {
    status.Update(check_pair(first.address, config.endpoints_of(1).front().address));
  }
  return status;
}

}  // namespace ringroad::udp_port
