#include "drivers/host_traffic.h"

#include <arpa/inet.h>
#include <ifaddrs.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <set>
#include <string_view>
#include <system_error>

#include "dataplane/system/file.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

constexpr std::size_t kProcBytesMax = 4 << 20;

using AddressBytes = std::vector<std::uint8_t>;  // 4 or 16, as on the wire

struct RouteRow {
  AddressBytes network;
  std::size_t bits = 0;
  std::string interface;
  std::uint64_t metric = 0;
};

struct SshSession {
  AddressBytes client, server;  // empty: not known
};

// 0 when it is no number.
std::uint32_t parse_hex(std::string_view text) {
  std::uint32_t value = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, value, 16).ptr == end ? value : 0;
}

// The kernel prints an IPv4 address as the number that its bytes are on this machine.
AddressBytes ipv4_bytes(std::string_view hex) {
  const std::uint32_t value = parse_hex(hex);
  AddressBytes bytes(sizeof value);
  std::memcpy(bytes.data(), &value, sizeof value);
  return bytes;
}

AddressBytes ipv6_bytes(std::string_view hex) {
  AddressBytes bytes;
  for (std::size_t i = 0; i + 2 <= hex.size(); i += 2) {
    bytes.push_back(static_cast<std::uint8_t>(parse_hex(hex.substr(i, 2))));
  }
  return bytes;
}

std::vector<std::string> file_lines(const std::string& path) {
  return split_lines(read_file(path, kProcBytesMax).value_or(""));
}

// Routes of both families. The columns are those of the kernel's route.c and ip6_fib.c.
std::vector<RouteRow> read_routes(const std::string& root) {
  constexpr std::uint32_t kUp = 1, kReject = 0x200;  // RTF_*
  const auto is_used = [](std::string_view flags) {
    return (parse_hex(flags) & (kUp | kReject)) == kUp;
  };
  std::vector<RouteRow> routes;
  for (const std::string& line : file_lines(root + "/proc/net/route")) {
    const auto words = split_words(line);
    if (words.size() < 8 || !is_used(words[3])) continue;  // the heading too
    routes.push_back({.network = ipv4_bytes(words[1]),
                      .bits = static_cast<std::size_t>(std::popcount(parse_hex(words[7]))),
                      .interface = std::string(words[0]),
                      .metric = parse_number(words[6]).value_or(0)});
  }
  for (const std::string& line : file_lines(root + "/proc/net/ipv6_route")) {
    const auto words = split_words(line);
    if (words.size() < 10 || words[0].size() != 32 || !is_used(words[8])) continue;
    routes.push_back({.network = ipv6_bytes(words[0]),
                      .bits = parse_hex(words[1]),
                      .interface = std::string(words[9]),
                      .metric = parse_hex(words[5])});
  }
  return routes;
}

bool is_in(const AddressBytes& address, const RouteRow& route) {
  if (address.size() != route.network.size() || route.bits > 8 * address.size()) return false;
  for (std::size_t bit = 0; bit < route.bits; ++bit) {
    const int difference = address[bit / 8] ^ route.network[bit / 8];
    if ((difference >> (7 - bit % 8) & 1) != 0) return false;
  }
  return true;
}

// The interface, and what it lies on: the card's under a VLAN, a bond or a bridge.
void add_with_lower(const std::string& interface, const std::string& root,
                    std::set<std::string>& all) {
  constexpr std::string_view kLower = "lower_";
  if (!all.insert(interface).second) return;
  // Open vSwitch does not show which card is under which bridge. So any virtual interface
  // without a type counts as lying on all of them.
  const std::string type =
      read_file(cat(root, "/sys/class/net/", interface, "/uevent"), 256).value_or("");
  const bool has_type =
      type.find("DEVTYPE=") != type.npos && type.find("=openvswitch") == type.npos;
  if (!has_type && interface != "lo" && !card_under(interface, root))
    add_with_lower("ovs-system", root, all);
  for (const std::string& name : names_in(root + "/sys/class/net/" + interface)) {
    if (name.starts_with(kLower)) add_with_lower(name.substr(kLower.size()), root, all);
  }
}

// The interfaces on the card, and on its virtual functions (SR-IOV), which end with the kernel's
// driver.
std::vector<std::string> interfaces_with(const Card& card, const std::string& root) {
  std::vector<std::string> interfaces = card.interfaces;
  const std::string folder = root + "/sys/bus/pci/devices/" + card.address + "/";
  for (const std::string& name : names_in(folder)) {
    if (!name.starts_with("virtfn")) continue;
    std::error_code error;
    const auto address = std::filesystem::read_symlink(folder + name, error).filename().string();
    const auto function = find_card(address, root);
    if (!function.ok()) continue;
    interfaces.insert(interfaces.end(), function->interfaces.begin(), function->interfaces.end());
  }
  return interfaces;
}

// The caller's SSH_CONNECTION: the client's address and port, then the server's. sudo takes the
// variable away, so that it is looked for in the processes above this one too.
std::string ssh_connection(const std::string& root) {
  constexpr int kProcessesMax = 64;
  constexpr std::string_view kVariable = "SSH_CONNECTION=", kParent = "PPid:";
  std::string process = "self";
  for (int i = 0; i < kProcessesMax; ++i) {
    const std::string folder = cat(root, "/proc/", process);
    // One variable behind the other, each with a NUL at its end.
    const std::string variables =
        std::string(1, '\0') + read_file(folder + "/environ", kProcBytesMax).value_or("");
    const std::size_t at = variables.find(std::string(1, '\0') + std::string(kVariable));
    if (at != std::string::npos) {
      const std::size_t begin = at + 1 + kVariable.size();
      return variables.substr(begin, variables.find('\0', begin) - begin);
    }
    process.clear();
    for (const std::string& line : file_lines(folder + "/status")) {
      if (line.starts_with(kParent)) process = split_words(line).back();
    }
    if (process.empty() || process == "0") break;
  }
  return {};
}

// Empty if it is none.
AddressBytes parse_address(std::string_view with_zone) {
  const std::string text(with_zone.substr(0, with_zone.find('%')));
  AddressBytes bytes(16);
  if (inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) return bytes;
  bytes.resize(inet_pton(AF_INET, text.c_str(), bytes.data()) == 1 ? 4 : 0);
  return bytes;
}

// The interfaces by which packets to the address may leave: those of the closest routes, and of
// these the ones with the lowest metric.
std::set<std::string> ways_to(const AddressBytes& address, const std::vector<RouteRow>& routes) {
  std::set<std::string> ways;
  std::pair<std::size_t, std::uint64_t> best;
  for (const RouteRow& route : routes) {
    const std::pair rank{route.bits, ~route.metric};
    if (!is_in(address, route) || rank < best) continue;
    if (rank > best) ways.clear();
    best = rank;
    ways.insert(route.interface);
  }
  return ways;
}

// The interfaces of this machine that have the address.
std::set<std::string> owners_of(const AddressBytes& address) {
  std::set<std::string> owners;
  ifaddrs* list = nullptr;
  if (address.empty() || ::getifaddrs(&list) != 0) return owners;
  const bool is_ipv4 = address.size() == 4;
  const std::size_t offset =
      is_ipv4 ? offsetof(sockaddr_in, sin_addr) : offsetof(sockaddr_in6, sin6_addr);
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != (is_ipv4 ? AF_INET : AF_INET6))
      continue;
    const auto* const bytes = reinterpret_cast<const std::uint8_t*>(one->ifa_addr) + offset;
    const std::string_view label = one->ifa_name;  // "eth0:1"
    if (std::equal(address.begin(), address.end(), bytes))
      owners.emplace(label.substr(0, label.find(':')));
  }
  ::freeifaddrs(list);
  return owners;
}

bool runs_over(const std::set<std::string>& ways, const std::vector<std::string>& interfaces,
               const std::string& root) {
  std::set<std::string> all;
  for (const std::string& way : ways) add_with_lower(way, root, all);
  return std::ranges::any_of(interfaces, [&](const std::string& own) { return all.contains(own); });
}

// Of "0107A8C0:0016".
AddressBytes socket_address(std::string_view word) {
  const AddressBytes mapped = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};  // RFC 4291, 2.5.5.2
  const std::string_view hex = word.substr(0, word.find(':'));
  AddressBytes address;
  if (hex.size() != 8 && hex.size() != 32) return address;
  for (std::size_t at = 0; at < hex.size(); at += 8) {
    if (address == mapped) address.clear();
    for (const std::uint8_t byte : ipv4_bytes(hex.substr(at, 8))) address.push_back(byte);
  }
  return address;
}

// The established connections to port 22. A process under systemd or tmux has no variable that
// names its user's session. The columns are those of the kernel's proc_net_tcp.rst.
std::vector<SshSession> sessions_of_sshd(const std::string& root) {
  std::vector<SshSession> sessions;
  for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    for (const std::string& line : file_lines(root + table)) {
      const auto words = split_words(line);
      if (words.size() < 4 || !words[1].ends_with(":0016") || words[3] != "01") continue;
      sessions.push_back({.client = socket_address(words[2]), .server = socket_address(words[1])});
    }
  }
  return sessions;
}

HostTraffic traffic_over(const std::string& name, const std::vector<std::string>& interfaces,
                         const std::string& root) {
  const std::vector<RouteRow> routes = read_routes(root);
  // With policy routing or a VRF, only the session's own address shows its card.
  const auto carries = [&](const SshSession& session) {
    return session.client != session.server &&
           (runs_over(ways_to(session.client, routes), interfaces, root) ||
            (root.empty() && runs_over(owners_of(session.server), interfaces, root)));
  };
  const std::string connection = ssh_connection(root);
  auto words = split_words(connection);
  words.resize(4);
  const bool has_caller =
      carries({.client = parse_address(words[0]), .server = parse_address(words[2])});

  std::vector<RouteRow> defaults = routes;
  std::erase_if(defaults, [](const RouteRow& route) { return route.bits != 0; });
  // A default route with a higher metric carries nothing. DHCP gives one to a cloud's spare cards.
  const std::set<std::string> of_ipv4 = ways_to(AddressBytes(4), defaults);
  std::set<std::string> all = ways_to(AddressBytes(16), defaults);
  const std::set<std::string> active = of_ipv4.empty() ? all : of_ipv4;
  all.insert_range(of_ipv4);

  HostTraffic traffic{.has_ssh = has_caller || std::ranges::any_of(sessions_of_sshd(root), carries),
                      .has_active_default_route = runs_over(active, interfaces, root)};
  std::vector<std::string> uses;
  if (runs_over(all, interfaces, root)) uses.emplace_back("the default route");
  if (traffic.has_ssh) uses.emplace_back(has_caller ? "your SSH session" : "an SSH session");
  if (!uses.empty()) traffic.text = cat(name, " carries ", join_and(uses));
  return traffic;
}

// A node takes only its own port of a card that keeps its kernel driver.
std::vector<std::string> interfaces_of_port(const Card& card, const std::string& root) {
  std::vector<std::string> own = card.interfaces;
  std::erase_if(own, [&](const std::string& name) {
    return find_card(name, root).value_or(card).port != card.port;
  });
  return own.empty() ? card.interfaces : own;
}

}  // namespace

HostTraffic host_traffic_of(const Card& card, const std::string& root) {
  const std::vector<std::string> interfaces =
      card.is_bifurcated() ? interfaces_of_port(card, root) : interfaces_with(card, root);
  return traffic_over(cat(card.address, " (", join(interfaces, ", "), ")"), interfaces, root);
}

HostTraffic host_traffic_of(const std::string& interface, const std::string& root) {
  return traffic_over(interface, {interface}, root);
}

std::string cut_off_override_file(const Card& card) {
  return cat(kCardNamesFolder, "/cut-off-", card.name_with_port());
}

std::optional<CardFault> find_cut_off(const Card& card, CutOff which, const std::string& root) {
  if (!card.is_bifurcated() || read_file(root + cut_off_override_file(card), 1))
    return std::nullopt;
  const HostTraffic traffic = host_traffic_of(card, root);
  const bool locks_out = traffic.has_ssh || traffic.has_active_default_route;
  if (which == CutOff::kAny ? !traffic.exists() : !locks_out) return std::nullopt;
  return CardFault{cat(traffic.text, ", which a node on this card would cut"),
                   cat("use another card, a virtual function or a udp port    or: sudo ringroad "
                       "port bind --yes-cut-me-off ",
                       card.name_with_port())};
}

}  // namespace ringroad
