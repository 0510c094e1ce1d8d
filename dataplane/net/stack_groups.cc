// The groups that the stack listens to, as switches and routers are told (RFC 3376, RFC 3810), and
// the datagrams that leave for control. Those that arrive are read in stack.cc.
//
// A datagram waits in a place of its own until the MAC of its next hop is known. Its header is then
// built, and it leaves by poll_packet().
#include <algorithm>
#include <array>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/net/checksum.h"
#include "dataplane/net/headers.h"
#include "dataplane/net/packet_writer.h"
#include "dataplane/net/stack.h"

namespace ringroad {
namespace {

// The first report of a group may be lost (RFC 3376, section 8.11).
constexpr Nanos kRepeatAfter = seconds(1);
// However often routers ask.
constexpr Nanos kAnswerAfterMin = milliseconds(100);
// RFC 3376, section 8.12, and RFC 3810, section 9.12.
constexpr Nanos kOldVersionFor = seconds(260);
// After that the neighbours have been asked three times: see neighbour_cache.h.
constexpr Nanos kDatagramPatience = seconds(2);
constexpr Nanos kLookEvery = milliseconds(5);

}  // namespace

// ---- groups ----

bool Stack::is_our_group(const MacAddress& mac) const {
  if (mac.bytes[0] == 0x33 && mac.bytes[1] == 0x33) return has_ipv6();
  return listens_ && has_ipv4() &&
         (mac == mac_of_group(kDiscoveryGroup) || mac == mac_of_group(kAllHosts));
}

std::vector<MacAddress> Stack::groups() const {
  const std::array<IpAddress, 3> own = mld_groups();
  std::vector<MacAddress> macs;
  for (const IpAddress& group :
       {IpAddress{kAllHosts}, kDiscoveryGroup, kAllNodes, own[0], own[1], own[2]}) {
    if (group.is_ipv4() ? !has_ipv4() : !has_ipv6()) continue;
    macs.push_back(mac_of_group(group));  // at start
  }
  // Both addresses of IPv6 may have the same one.
  std::ranges::sort(macs);
  const auto rest = std::ranges::unique(macs);
  macs.erase(rest.begin(), rest.end());
  return macs;
}

void Stack::listen(bool on, Nanos now) {
  if (on == listens_) return;
  listens_ = on;
  if (config_.is_behind_kernel) return;
  announcements_due_ &= ~(kIgmpReport | kMldLeave | kIgmpLeave | kMldThird);
  if (on) {
    announcements_due_ |= group_reports();
    report_by(now + kRepeatAfter);
  } else {
    announcements_due_ |= (has_ipv6() ? kMldLeave : 0) | (has_ipv4() ? kIgmpLeave : 0);
  }
}

// Neighbour discovery has groups, too.
std::uint32_t Stack::group_reports() const {
  return (has_ipv6() ? kMldReport : 0) | (listens_ && has_ipv4() ? kIgmpReport : 0);
}

void Stack::report_by(Nanos time) {
  next_report_ = std::min(next_report_, time);
  next_due_ = std::min(next_due_, time);
}

// Hosts answer spread over the time that the query gives them. Chance would do it; the MAC does.
Inbound Stack::on_group_query(const std::optional<GroupQuery>& query, Nanos& old_until, Nanos now) {
  if (!query) return drop(DropReason::kGroupMessage);
  if (query->is_old) old_until = now + kOldVersionFor;
  const Nanos delay = query->answer_within * config_.mac.bytes.back() / 256;
  report_by(now + std::max(delay, kAnswerAfterMin));
  return handled();
}

// A query comes from a neighbour, behind hop-by-hop options (RFC 3810, sections 5 and 6.2).
Inbound Stack::on_mld(const Ipv6Packet& packet, Nanos now) {
  constexpr std::size_t kUnit = 8;
  if (packet.body.size() < kUnit) return drop(DropReason::kIpv6Extension);
  const std::size_t option_bytes = kUnit + kUnit * std::to_integer<std::size_t>(packet.body[1]);
  if (packet.body[0] != std::byte{ipv6::kProtocolIcmp} ||
      packet.body.size() < option_bytes + icmp::kBytes) {
    return drop(DropReason::kIpv6Extension);
  }
  const auto message = packet.body.subspan(option_bytes);
  if (transport_checksum(packet.source, packet.destination, ipv6::kProtocolIcmp, message) != 0) {
    return drop(DropReason::kIcmpChecksum);
  }
  if (packet.hop_limit != 1 || !packet.source.is_link_local()) {
    return drop(DropReason::kGroupMessage);
  }
  return on_group_query(read_mld_query(message), mld1_until_, now);
}

// The groups of neighbour discovery, and last that of the discovery of nodes.
std::array<IpAddress, 3> Stack::mld_groups() const {
  return {solicited_node_group(config_.ipv6.address), solicited_node_group(link_local_),
          kDiscoveryGroupIpv6};
}

std::size_t Stack::write_group_news(std::span<std::byte> out, std::uint32_t what, Nanos now) {
  const bool leaves = (what & (kMldLeave | kIgmpLeave)) != 0;
  const GroupNews news = leaves ? GroupNews::kLeaves : GroupNews::kListens;
  if (!leaves) report_by(now + kReportEvery);
  if ((what & (kIgmpReport | kIgmpLeave)) != 0) {
    return write_igmp_packet(out, news, now < igmp2_until_);
  }
  const std::array<IpAddress, 3> all = mld_groups();
  const bool is_mld1 = now < mld1_until_;
  if (leaves) return write_mld_packet(out, std::span(all).last(1), news, is_mld1);
  if (!is_mld1) return write_mld_packet(out, std::span(all).first(listens_ ? 3 : 2), news, false);
  // A message has one group: RFC 3810, section 8.2.1.
  if (what == kMldReport) announcements_due_ |= kMldSecond | (listens_ ? kMldThird : 0);
  const std::size_t index = what == kMldReport ? 0 : what == kMldSecond ? 1 : 2;
  return write_mld_packet(out, std::span(all).subspan(index, 1), news, true);
}

// Switches that snoop keep a group's packets from who never reported that it listens (RFC 4541).
// The destinations are those of RFC 3810, section 5.2.14, and of RFC 2710, section 8.
std::size_t Stack::write_mld_packet(std::span<std::byte> out, std::span<const IpAddress> groups,
                                    GroupNews news, bool is_mld1) const {
  // The extension that makes routers look: RFC 2711, and two bytes to fill it.
  constexpr std::array<std::uint8_t, 8> kRouterAlert = {ipv6::kProtocolIcmp, 0, 5, 2, 0, 0, 1, 0};
  const IpAddress& to = !is_mld1                     ? kReportReaders
                        : news == GroupNews::kLeaves ? kAllRouters6
                                                     : groups.front();
  const std::size_t bytes = is_mld1 ? mld::kBytes1 : mld_report_bytes(groups.size());
  const std::size_t ipv6_at =
      write_ethernet(out, mac_of_group(to), config_.mac, ethernet::kTypeIpv6, config_.vlan_id);
  write_ipv6(out.subspan(ipv6_at), link_local_, to, ipv6::kHopByHop, kRouterAlert.size() + bytes,
             1);
  const std::size_t message_at = ipv6_at + ipv6::kBytes + kRouterAlert.size();
  std::ranges::copy(std::as_bytes(std::span(kRouterAlert)), &out[ipv6_at + ipv6::kBytes]);
  const auto message = out.subspan(message_at, bytes);
  if (is_mld1) {
    write_mld1(message, groups.front(), news);
  } else {
    write_mld_report(message, groups, news);
  }
  store_be(&message[icmp::kChecksum],
           transport_checksum(link_local_, to, ipv6::kProtocolIcmp, message));
  return message_at + bytes;
}

// The destinations are those of RFC 3376, section 4.2.14, and of RFC 2236, section 9.
std::size_t Stack::write_igmp_packet(std::span<std::byte> out, GroupNews news,
                                     bool is_igmp2) const {
  constexpr std::uint32_t kRouterAlert = 0x94040000;  // an option: RFC 2113
  constexpr std::size_t kHeaderBytes = ipv4::kBytes + sizeof kRouterAlert;
  const Ipv4Address group = kDiscoveryGroup.ipv4();
  const Ipv4Address to = !is_igmp2                    ? kIgmpReaders
                         : news == GroupNews::kLeaves ? kAllRouters
                                                      : group;
  std::ranges::fill(out.first(ethernet::kPacketBytesMin), std::byte{});
  const std::size_t ipv4_at =
      write_ethernet(out, mac_of_group(to), config_.mac, ethernet::kTypeIpv4, config_.vlan_id);
  const auto packet = out.subspan(ipv4_at);
  const std::size_t bytes =
      kHeaderBytes + write_igmp(packet.subspan(kHeaderBytes), group, news, is_igmp2);
  write_ipv4(packet, config_.address, to, ipv4::kProtocolIgmp, bytes);
  packet[ipv4::kVersionAndWords] = std::byte{0x40 | kHeaderBytes / 4};
  packet[ipv4::kTimeToLive] = std::byte{1};
  store_be(&packet[ipv4::kBytes], kRouterAlert);
  store_be<std::uint16_t>(&packet[ipv4::kChecksum], 0);
  store_be(&packet[ipv4::kChecksum], internet_checksum(packet.first(kHeaderBytes)));
  return std::max(ipv4_at + bytes, ethernet::kPacketBytesMin);
}

// ---- datagrams ----

bool Stack::send_datagram(const IpAddress& to, std::uint16_t port,
                          std::span<const std::byte> payload, Nanos now) {
  RR_CHECK(!payload.empty() && payload.size() <= kDatagramBytesMax);
  const auto place = std::ranges::find(datagrams_, Datagram::State::kFree, &Datagram::state);
  if (place == datagrams_.end()) return false;
  place->to = destination(to, port, kDiscoveryPort);
  if (payload.size() > payload_bytes_max(place->to)) {
    drop(DropReason::kDatagramLength);
    return true;
  }
  place->expires = now + kDatagramPatience;
  place->size = payload.size();
  std::ranges::copy(payload, place->bytes.begin());
  find_way(*place, now);
  return true;
}

void Stack::find_way(Datagram& datagram, Nanos now) {
  const IpAddress& address = datagram.to.address();
  const bool is_to_group =
      (address == kDiscoveryGroup && has_ipv4()) || (address == kDiscoveryGroupIpv6 && has_ipv6());
  Route route = Route::kReady;
  if (is_to_group) {
    build_header(datagram.to, mac_of_group(address));
    datagram.to.generation_ = neighbours_.generation();
  } else {
    route = find_route(datagram.to, now, NeighbourCache::Use::kTransient);
  }
  if (route == Route::kReady) {
    datagram.state = Datagram::State::kReady;
    ++datagrams_ready_;
  } else if (route == Route::kResolving && now < datagram.expires) {
    datagram.state = Datagram::State::kResolving;
    next_due_ = std::min(next_due_, now + kLookEvery);
  } else {
    datagram.state = Datagram::State::kFree;
    drop(DropReason::kDatagramNoWay);
  }
}

std::size_t Stack::write_datagram(std::span<std::byte> out) {
  const auto datagram = std::ranges::find(datagrams_, Datagram::State::kReady, &Datagram::state);
  RR_CHECK(datagram != datagrams_.end());  // datagrams_ready_ counts them
  const std::size_t headers = datagram->to.headroom_bytes();
  const std::size_t bytes = headers + datagram->size;
  std::ranges::copy(std::span(datagram->bytes).first(datagram->size), &out[headers]);
  encapsulate(datagram->to, out.data(), datagram->size);
  const auto udp_at = headers - udp::kBytes;
  if (!config_.fill_udp_checksum) {
    fill_checksum(datagram->to, out.subspan(udp_at, bytes - udp_at));
  }
  datagram->state = Datagram::State::kFree;
  --datagrams_ready_;
  const std::size_t packet_bytes = std::max(bytes, ethernet::kPacketBytesMin);
  std::ranges::fill(out.subspan(bytes, packet_bytes - bytes), std::byte{});
  return packet_bytes;
}

void Stack::on_due(Nanos now) {
  if (now >= next_report_) {
    announcements_due_ |= group_reports();
    next_report_ = now + kReportEvery;
  }
  next_due_ = next_report_;
  for (Datagram& datagram : datagrams_) {
    if (datagram.state == Datagram::State::kResolving) find_way(datagram, now);
  }
}

}  // namespace ringroad
