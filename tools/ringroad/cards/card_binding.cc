#include "tools/ringroad/cards/card_binding.h"

#include <arpa/inet.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <optional>
#include <set>
#include <string_view>
#include <system_error>

#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/card_checks.h"

namespace ringroad::cli {
namespace {

constexpr char kDpdkDriver[] = "vfio-pci";
constexpr std::size_t kProcBytesMax = 4 << 20;

using AddressBytes = std::vector<std::uint8_t>;  // 4 or 16, as on the wire

struct RouteRow {
  AddressBytes network;
  std::size_t bits = 0;
  std::string interface;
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
                      .interface = std::string(words[0])});
  }
  for (const std::string& line : file_lines(root + "/proc/net/ipv6_route")) {
    const auto words = split_words(line);
    if (words.size() < 10 || words[0].size() != 32 || !is_used(words[8])) continue;
    routes.push_back({.network = ipv6_bytes(words[0]),
                      .bits = parse_hex(words[1]),
                      .interface = std::string(words[9])});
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

// The address that the caller's SSH session comes from. sudo takes the variable away, so that it is
// looked for in the processes above this one too.
std::string ssh_client(const std::string& root) {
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
      return variables.substr(begin,
                              variables.find_first_of(std::string_view(" %\0", 3), begin) - begin);
    }
    process.clear();
    for (const std::string& line : file_lines(folder + "/status")) {
      if (line.starts_with(kParent)) process = split_words(line).back();
    }
    if (process.empty() || process == "0") break;
  }
  return {};
}

std::optional<AddressBytes> parse_address(const std::string& text) {
  AddressBytes bytes(16);
  if (inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) return bytes;
  bytes.resize(4);
  if (inet_pton(AF_INET, text.c_str(), bytes.data()) == 1) return bytes;
  return std::nullopt;
}

// The interfaces by which packets to the address may leave: those of the closest routes.
std::set<std::string> ways_to(const AddressBytes& address, const std::vector<RouteRow>& routes) {
  std::set<std::string> ways;
  std::size_t closest = 0;
  for (const RouteRow& route : routes) {
    if (!is_in(address, route) || route.bits < closest) continue;
    if (route.bits > closest) ways.clear();
    closest = route.bits;
    ways.insert(route.interface);
  }
  return ways;
}

bool runs_over(const std::set<std::string>& ways, const std::vector<std::string>& interfaces,
               const std::string& root) {
  std::set<std::string> all;
  for (const std::string& way : ways) add_with_lower(way, root, all);
  return std::ranges::any_of(interfaces, [&](const std::string& own) { return all.contains(own); });
}

// "the default route", "your SSH session"
std::vector<std::string> uses_of(const std::vector<std::string>& interfaces,
                                 const std::string& root) {
  const std::vector<RouteRow> routes = read_routes(root);
  std::set<std::string> by_default;
  for (const RouteRow& route : routes) {
    if (route.bits == 0) by_default.insert(route.interface);
  }
  std::vector<std::string> uses;
  if (runs_over(by_default, interfaces, root)) uses.emplace_back("the default route");
  const auto client = parse_address(ssh_client(root));
  if (client && runs_over(ways_to(*client, routes), interfaces, root)) {
    uses.emplace_back("your SSH session");
  }
  return uses;
}

// Firmware announces an IOMMU in one of these tables, even if the kernel leaves it off.
bool is_guest_without_iommu(const std::string& root) {
  const auto is_iommu = [](const std::string& name) {
    return name == "DMAR" || name == "IVRS" || name == "VIOT";
  };
  const std::string cpus = read_file(root + "/proc/cpuinfo", 16'384).value_or("");
  return cpus.find(" hypervisor") != std::string::npos &&
         std::ranges::none_of(names_in(root + "/sys/firmware/acpi/tables"), is_iommu);
}

// Only vfio-pci uses an IOMMU. Debian's kernels lack its no-IOMMU mode. Empty: none is allowed.
std::string driver_for(const Card& card, WithoutIommu without_iommu, const std::string& root) {
  if (card.has_iommu || card.may_lack_iommu) return kDpdkDriver;
  if (card.is_free_for_dpdk() && card.driver != kDpdkDriver) return card.driver;
  const bool is_allowed = without_iommu == WithoutIommu::kAllowed || is_guest_without_iommu(root);
  return is_allowed ? "uio_pci_generic" : "";
}

// What the operator has to know or do once the card has that driver.
std::string caveats_of(Card card, const std::string& driver, const std::string& root) {
  card.driver = driver;
  std::string text;
  if (!card.group_blockers.empty()) {
    text = cat("; but ", card.group_blockers_text());
  } else if (const auto fault = find_machine_fault(card, "", root)) {
    text = cat("; but ", fault->cause, "; mend: ", fault->fix);
  }
  if (!card.takes_physical_addresses()) return text;
  return cat(
      text,
      "\nThere is no IOMMU: the card can reach all memory, and its node needs hugepages and root."
      "\nUnder systemd, add the drop-in of tools/manual/hardware.md.");
}

}  // namespace

std::string no_iommu_advice(const std::string& address) {
  return cat("sudo ringroad port bind --no-iommu ", address);
}

absl::StatusOr<CardBinding> plan_bind(const std::string& device, bool may_cut_off,
                                      const std::string& root, WithoutIommu without_iommu) {
  const auto card = find_card(device, root);
  if (!card.ok()) return card.status();
  if (card->is_bifurcated()) {
    return CardBinding{
        card->address,
        {},
        cat("keeps its driver ", card->driver, ", which DPDK works beside: it is ready"),
        *card};
  }
  const std::string driver = driver_for(*card, without_iommu, root);
  if (driver.empty()) {
    return absl::FailedPreconditionError(
        cat(card->address, " has no IOMMU group, without which ", kDpdkDriver,
            " does not take it; mend: ", kIommuMend,
            ". Where the machine has no IOMMU, the card may reach all memory instead: ",
            no_iommu_advice(card->address)));
  }
  const std::string but = caveats_of(*card, driver, root);
  if (card->driver == driver) {
    return CardBinding{
        card->address, {}, cat("is bound to ", driver, " already", but), *card, driver};
  }
  const std::vector<std::string> interfaces = interfaces_with(*card, root);
  const std::vector<std::string> uses = uses_of(interfaces, root);
  if (!uses.empty() && !may_cut_off) {
    return absl::FailedPreconditionError(
        cat(card->address, " (", join(interfaces, ", "), ") carries ", join_and(uses),
            ", which binding would cut; mend: another card, or --yes-cut-me-off"));
  }
  return CardBinding{card->address,
                     {"driverctl", "set-override", card->address, driver},
                     cat("is bound to ", driver,
                         ", and will be after a reboot; undo: sudo "
                         "ringroad port unbind ",
                         card->address, but),
                     *card,
                     driver};
}

absl::StatusOr<CardBinding> plan_unbind(const std::string& device, const std::string& root) {
  const auto card = find_card(device, root);
  if (!card.ok()) return card.status();
  const bool is_kernels = card->is_bifurcated() || !card->is_free_for_dpdk();
  if (is_kernels && !card->driver.empty()) {
    return CardBinding{
        card->address, {}, cat("has the kernel's driver ", card->driver, " already"), *card};
  }
  return CardBinding{card->address,
                     {"driverctl", "unset-override", card->address},
                     "has the kernel's driver again",
                     *card};
}

}  // namespace ringroad::cli
