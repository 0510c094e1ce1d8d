// The addresses that the kernel has, and whether those of a udp port are among them.
#include <algorithm>

#include "absl/strings/str_replace.h"
#include "dataplane/base/hex.h"
#include "dataplane/net/address.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {
namespace {

// A leaf "|-- 127.0.0.0" is followed by its routes, such as "/8 host LOCAL".
std::vector<IpNetwork> local_networks4(const std::vector<std::string>& lines) {
  std::vector<IpNetwork> local;
  std::optional<IpAddress> leaf;
  for (const std::string& line : lines) {
    const auto words = split_words(line);
    if (words.size() == 2 && words[0] == "|--") leaf = parse_ip(words[1]);
    if (!leaf || words.size() != 3 || words[1] != "host" || words[2] == "BROADCAST") continue;
    const std::uint64_t length = parse_number(words[0].substr(1)).value_or(32);
    local.push_back({.address = *leaf, .prefix_length = static_cast<std::uint8_t>(length)});
  }
  return local;
}

// Each line begins with the 32 digits of an address.
std::vector<IpNetwork> local_networks6(const std::vector<std::string>& lines) {
  std::vector<IpNetwork> local;
  for (const std::string& line : lines) {
    IpAddress address;
    const std::string bytes = bytes_of_hex(line.substr(0, 2 * address.bytes.size()));
    if (bytes.size() != address.bytes.size()) continue;
    std::ranges::copy(bytes, address.bytes.begin());
    local.push_back({.address = address, .prefix_length = 128});
  }
  return local;
}

// Of the family of `like`. Nothing if the kernel's table cannot be read.
std::optional<std::vector<IpNetwork>> local_networks(const Machine& machine,
                                                     const IpAddress& like) {
  const auto table = machine.read(like.is_ipv4() ? "/proc/net/fib_trie" : "/proc/net/if_inet6");
  if (!table) return std::nullopt;
  const std::vector<std::string> lines = split_lines(*table);
  return like.is_ipv4() ? local_networks4(lines) : local_networks6(lines);
}

// Those that other machines may reach, each once.
std::vector<std::string> usable_addresses(const std::vector<IpNetwork>& local) {
  std::vector<std::string> usable;
  for (const IpNetwork& network : local) {
    const std::string text = to_string(network.address);
    if (text.starts_with("127.") || text == "::1" || network.address.is_link_local()) continue;
    if (std::ranges::find(usable, text) == usable.end()) usable.push_back(text);
  }
  return usable;
}

// A deployment with a udp port is a node of init or join, whose tool changes the address itself.
std::string address_fix(const Machine& machine, const std::string& pointer,
                        const std::string& address) {
  std::string restart = machine.restart_command(control::Restart::kDataplane);
  const std::string ending =
      cat(" restart ", machine.config()->local_node.node_id.value, " dataplane");
  const std::string change = " restart --address " + address;
  if (pointer == "/local_node/bind_address" &&
      absl::StrReplaceAll({{ending, change}, {" restart dataplane", change}}, &restart) != 0) {
    return restart;
  }
  return cat("set ", pointer, " to ", address, ", then: ", restart);
}

}  // namespace

std::optional<bool> kernel_has(const Machine& machine, const IpAddress& address) {
  const auto local = local_networks(machine, address);
  if (!local) return std::nullopt;
  return std::ranges::any_of(*local, [&](const IpNetwork& one) { return one.contains(address); });
}

bool say_missing_address(const Machine& machine, const IpAddress& address,
                         const std::string& pointer, Findings& findings) {
  if (kernel_has(machine, address).value_or(true)) return false;
  const std::vector<std::string> usable =
      usable_addresses(local_networks(machine, address).value_or(std::vector<IpNetwork>{}));
  findings.wrong(cat("this host does not have ", to_string(address), " (", pointer,
                     "), so the udp port cannot work; it has ",
                     usable.empty() ? "no address of that family" : join(usable, ", ")),
                 address_fix(machine, pointer, usable.size() == 1 ? usable.front() : "IP"));
  return true;
}

}  // namespace ringroad::cli
