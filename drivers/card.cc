#include "drivers/card.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <filesystem>
#include <system_error>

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

}  // namespace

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
             " is in its IOMMU group: DPDK gets the card once that is free, too; mend: ",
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

absl::StatusOr<Card> find_card(const std::string& device, const std::string& root) {
  Card card;
  const auto address = parse_pci_address(without_port(device, card.port));
  const auto found = address ? address : card_under(device, root);
  std::vector<std::string> interfaces = names_in(root + "/sys/class/net");
  std::erase_if(interfaces, [&](const std::string& name) { return !card_under(name, root); });
  const std::string folder = found ? folder_of(*found, root) : "";
  if (found) card.driver = driver_of(folder);
  if (!found || !(is_network_controller(folder) || card.is_free_for_dpdk())) {
    return absl::NotFoundError(
        cat("\"", printable(device),
            "\" is no network card of this machine; name a PCI address (lspci -D), or an interface "
            "on a card (",
            interfaces.empty() ? "there is none" : join(interfaces, ", "), ")"));
  }
  std::error_code error;
  card.address = *found;
  // In no-IOMMU mode vfio makes a group, and calls it so.
  const bool goes_without =
      read_attribute(folder + "/iommu_group/name").starts_with("vfio-noiommu");
  card.has_iommu = !goes_without && fs::exists(folder + "/iommu_group", error);
  card.may_lack_iommu =
      goes_without ||
      read_attribute(root + "/sys/module/vfio/parameters/enable_unsafe_noiommu_mode")
          .starts_with("Y");
  if (card.has_iommu) card.group_blockers = group_blockers_of(card.address, root);
  if (!address) {
    card.interface = device;
    const std::string port = read_attribute(root + "/sys/class/net/" + device + "/dev_port");
    std::from_chars(port.data(), port.data() + port.size(), card.port);
  }
  for (const std::string& interface : interfaces) {
    if (card_under(interface, root) == found) card.interfaces.push_back(interface);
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

absl::Status check_binding(const Card& card) {
  if (card.is_free_for_dpdk()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      cat(card.address, " is bound to ",
          card.driver.empty() ? "no driver" : cat("the kernel's driver ", card.driver),
          ", and DPDK cannot drive it; mend: ", Advice().bind_card(card.address)));
}

bool is_virtual_device(std::string_view device) { return device.starts_with("net_"); }

}  // namespace ringroad
