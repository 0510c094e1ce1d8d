#include "drivers/card.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_format.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/file.h"
#include "dataplane/system/interface_speed.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

namespace fs = std::filesystem;

constexpr std::array<std::string_view, 3> kBifurcated = {"mlx5_core", "mlx4_core", "mana"};
constexpr std::string_view kVfio = "vfio-pci";
constexpr std::array<std::string_view, 3> kForDpdk = {kVfio, "igb_uio", "uio_pci_generic"};

std::string name_of_link(const std::string& path) {
  std::error_code error;
  return fs::read_symlink(path, error).filename().string();  // empty when there is none
}

std::string folder_of(const std::string& address, const std::string& root) {
  return cat(root, "/sys/bus/pci/devices/", address);
}

// Its first line, and all that the kernel writes there.
std::string read_attribute(const std::string& path) { return read_file(path, 64).value_or(""); }

std::string driver_of(const std::string& folder) { return name_of_link(folder + "/driver"); }

// PCI's code for network controllers begins so. Some cards have another: they are taken once they
// are bound for DPDK.
bool is_network_controller(const std::string& folder) {
  return read_attribute(folder + "/class").starts_with("0x02");
}

// The kernel lets a group's devices go together. Bridges and its own stand-ins do no harm there.
std::vector<Card::GroupBlocker> group_blockers_of(const std::string& address,
                                                  const std::string& root) {
  std::vector<Card::GroupBlocker> group_blockers;
  for (const std::string& other : names_in(folder_of(address, root) + "/iommu_group/devices")) {
    const std::string folder = folder_of(other, root), driver = driver_of(folder);
    const bool is_harmless = driver.empty() || driver.find("vfio") != driver.npos ||
                             driver == "pci-stub" || driver == "pcieport" ||
                             read_attribute(folder + "/class").starts_with("0x0604");
    if (other == address || is_harmless) continue;
    group_blockers.push_back(
        {.name = cat(other, " (", driver, ")"),
         .mend = is_network_controller(folder)
                     ? Advice().bind_card(other)
                     : Advice().on_host(cat("sudo driverctl set-override ", other, " vfio-pci"))});
  }
  return group_blockers;
}

// "0000:3b:00.0@1" without its end, whose number becomes `port`. Any other text stays as it is.
std::string_view without_port(std::string_view device, std::uint32_t& port) {
  const std::size_t at = device.rfind('@');
  if (at == device.npos || !parse_pci_address(device.substr(0, at))) return device;
  const char* const end = device.data() + device.size();
  const auto read = std::from_chars(device.data() + at + 1, end, port);
  return read.ec == std::errc{} && read.ptr == end ? device.substr(0, at) : device;
}

// In each direction, less what the link's encoding takes; 0: not known.
double pcie_bits_per_s(const std::string& folder) {
  const std::string speed = read_attribute(folder + "/current_link_speed");  // "8.0 GT/s PCIe"
  const std::string width = read_attribute(folder + "/current_link_width");
  double gigatransfers = 0;
  unsigned lanes = 0;
  std::from_chars(speed.data(), speed.data() + speed.size(), gigatransfers);
  std::from_chars(width.data(), width.data() + width.size(), lanes);
  return gigatransfers * 1e9 * lanes * (gigatransfers < 8 ? 8.0 / 10 : 128.0 / 130);
}

// "3\n", or "0x8086\n". None for anything else, such as the NUMA node "-1".
std::optional<std::uint32_t> number_in(std::string_view text) {
  const bool is_hex = text.starts_with("0x");
  if (is_hex) text.remove_prefix(2);
  std::uint32_t value = 0;
  const auto read =
      std::from_chars(text.data(), text.data() + text.size(), value, is_hex ? 16 : 10);
  return read.ec == std::errc{} ? std::optional(value) : std::nullopt;
}

// Fills in the ids, the model, the NUMA node and the IOMMU group.
void read_identity(const std::string& root, Card& card) {
  const std::string folder = folder_of(card.address, root);
  const auto read_id = [&](const char* name) {
    return static_cast<std::uint16_t>(number_in(read_attribute(folder + name)).value_or(0));
  };
  card.vendor_id = read_id("/vendor");
  card.device_id = read_id("/device");
  card.numa_node = number_in(read_attribute(folder + "/numa_node"));
  card.iommu_group = number_in(name_of_link(folder + "/iommu_group"));
  card.model = absl::StrFormat("%04x:%04x", card.vendor_id, card.device_id);
  constexpr std::string_view kModel = "E:ID_MODEL_FROM_DATABASE=";
  const auto properties = read_file(cat(root, "/run/udev/data/+pci:", card.address), 16'384);
  for (const std::string& line : split_lines(properties.value_or(""))) {
    if (line.starts_with(kModel)) card.model = printable(line.substr(kModel.size()));
  }
}

}  // namespace

std::string Card::name_with_port() const {
  return port != 0 && interfaces.size() > 1 ? cat(address, "@", port) : address;
}

bool Card::is_bifurcated() const { return std::ranges::count(kBifurcated, driver) != 0; }
bool Card::is_free_for_dpdk() const {
  return is_bifurcated() || std::ranges::count(kForDpdk, driver) != 0;
}

bool Card::takes_physical_addresses() const {
  return !is_bifurcated() && (driver != kVfio || !has_iommu);
}

std::string Card::group_blockers_text() const {
  if (group_blockers.empty() || is_bifurcated()) return "";
  return cat(group_blockers.front().name,
             " is in its IOMMU group: DPDK gets the card once that is free, too; fix: ",
             group_blockers.front().mend);
}

std::optional<std::string> parse_pci_address(std::string_view text) {
  constexpr std::string_view kShape = "0000:00:00.0", kShort = "00:00.0";
  std::string address = text.size() == kShort.size() ? cat("0000:", text) : std::string(text);
  if (address.size() != kShape.size()) return std::nullopt;
  for (std::size_t i = 0; i < address.size(); ++i) {
    const auto c = static_cast<unsigned char>(address[i]);
    if (kShape[i] == '0' ? std::isxdigit(c) == 0 : address[i] != kShape[i]) return std::nullopt;
    address[i] = static_cast<char>(std::tolower(c));
  }
  return address;
}

// The interface's device may be one on the card: "/sys/devices/pci0000:00/0000:00:03.0/virtio0".
std::optional<std::string> card_under(const std::string& interface, const std::string& root) {
  if (interface.empty() || interface.find('/') != std::string::npos) return std::nullopt;
  std::error_code error;
  const fs::path device = fs::canonical(root + "/sys/class/net/" + interface + "/device", error);
  std::optional<std::string> last;
  if (error) return last;
  for (const fs::path& part : device) {
    if (auto address = parse_pci_address(part.string())) last = std::move(address);
  }
  return last;
}

bool is_netvsc(const std::string& interface, const std::string& root) {
  return driver_of(cat(root, "/sys/class/net/", interface, "/device")) == "hv_netvsc";
}

Card missing_card(const std::string& device, const std::string& root) {
  Card card;
  const std::string recorded = name_of_link(cat(root, kCardNamesFolder, "/", device));
  const std::string& name = recorded.empty() ? device : recorded;
  card.address = parse_pci_address(without_port(name, card.port)).value_or("");
  if (!recorded.empty()) card.interface = device;
  return card;
}

std::vector<Card> list_cards(const std::string& root) {
  std::vector<Card> cards;
  for (const std::string& address : names_in(root + "/sys/bus/pci/devices")) {
    if (!is_network_controller(folder_of(address, root))) continue;
    if (auto card = find_card(address, root); card.ok()) cards.push_back(*std::move(card));
  }
  return cards;
}

absl::StatusOr<Card> find_card(const std::string& device, const std::string& root) {
  if (is_netvsc(device, root)) {
    return absl::NotFoundError(
        cat("\"", printable(device),
            "\" is a synthetic interface of Hyper-V or Azure (netvsc), which ports of kind nic do "
            "not support; use a port of kind af_packet on it"));
  }
  if (!names_in(cat(root, "/sys/class/net/", device, "/bonding")).empty()) {
    return absl::NotFoundError(cat("\"", printable(device),
                                   "\" is a bond; list its cards in the port's members, as "
                                   "ringroad port list shows them"));
  }
  const auto under_interface = card_under(device, root);
  Card card = under_interface ? Card{.address = *under_interface} : missing_card(device, root);
  std::vector<std::string> interfaces = names_in(root + "/sys/class/net");
  std::erase_if(interfaces, [&](const std::string& name) { return !card_under(name, root); });
  const std::string folder = folder_of(card.address, root);
  card.driver = driver_of(folder);
  if (!is_network_controller(folder) && !card.is_free_for_dpdk()) {
    return absl::NotFoundError(
        cat("\"", printable(device),
            "\" is no network card of this machine; name a PCI address (lspci -D), or an "
            "interface on a card (",
            interfaces.empty() ? "there is none" : join(interfaces, ", "), ")"));
  }
  std::error_code error;
  read_identity(root, card);
  // In no-IOMMU mode vfio makes a group, and calls it so.
  const bool goes_without =
      read_attribute(folder + "/iommu_group/name").starts_with("vfio-noiommu");
  card.has_iommu = !goes_without && fs::exists(folder + "/iommu_group", error);
  card.may_lack_iommu =
      goes_without ||
      read_attribute(root + "/sys/module/vfio/parameters/enable_unsafe_noiommu_mode")
          .starts_with("Y");
  if (card.has_iommu) card.group_blockers = group_blockers_of(card.address, root);
  if (under_interface) {
    card.interface = device;
    const std::string port = read_attribute(root + "/sys/class/net/" + device + "/dev_port");
    std::from_chars(port.data(), port.data() + port.size(), card.port);
  }
  for (const std::string& interface : interfaces) {
    if (card_under(interface, root) == card.address) card.interfaces.push_back(interface);
  }
  for (const std::string& name : names_in(root + kCardNamesFolder)) {
    if (missing_card(name, root).address == card.address) card.former_interfaces.push_back(name);
  }
  return card;
}

std::uint64_t card_speed(const Card& card, const std::string& root) {
  std::uint64_t speed = 0;
  for (const std::string& name : card.interfaces) {
    speed = std::max(speed, interface_speed(name, root));
  }
  return speed;
}

std::uint64_t card_speed_max(const Card& card, const std::string& root) {
  constexpr std::array<std::uint64_t, 7> kEthernets = {400, 200, 100, 50, 40, 25, 10};  // Gb/s
  const double most = pcie_bits_per_s(folder_of(card.address, root));
  for (const std::uint64_t gigabits : kEthernets) {
    const std::uint64_t bits = gigabits * 1'000'000'000;
    if (static_cast<double>(bits) <= most) return bits;
  }
  return 0;
}

bool shares_i40e_with_kernel(const Card& card, const std::string& root) {
  const std::string chip = card.address.substr(0, card.address.rfind('.')) + ".";
  return std::ranges::any_of(names_in(root + "/sys/bus/pci/devices"),
                             [&](const std::string& other) {
                               return other != card.address && other.starts_with(chip) &&
                                      driver_of(folder_of(other, root)) == "i40e";
                             });
}

absl::Status check_binding(const Card& card) {
  if (card.is_free_for_dpdk()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      cat(card.address, " is bound to ",
          card.driver.empty() ? "no driver" : cat("the kernel's driver ", card.driver),
          ", and DPDK cannot drive it; fix: ", Advice().bind_card(card.address)));
}

}  // namespace ringroad
