// Network cards made of files and links under a root, as the kernel lays them out in /sys.
#pragma once

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace ringroad {

class PlantedCards {
 public:
  explicit PlantedCards(std::string root) : root_(std::move(root)) {}

  const std::string& root() const { return root_; }

  // `driver` is bound to the card, `interface` stands on it; empty: none.
  void plant_card(const std::string& address, const std::string& driver,
                  const std::string& interface) const {
    const std::string device = "/sys/devices/pci0000:00/" + address;
    std::filesystem::create_directories(root_ + device + "/iommu_group");
    plant(device + "/class", "0x020000\n");
    plant_link("/sys/bus/pci/devices/" + address, "../../../devices/pci0000:00/" + address);
    if (!driver.empty()) plant_link(device + "/driver", "../../../bus/pci/drivers/" + driver);
    if (interface.empty()) return;
    plant_link(device + "/net/" + interface + "/device", "../../../" + address);
    plant_link("/sys/class/net/" + interface,
               "../../devices/pci0000:00/" + address + "/net/" + interface);
  }
  // `mode` as the kernel writes it: "802.3ad 4". `members` are interfaces.
  void plant_bond(const std::string& name, const std::string& mode,
                  const std::vector<std::string>& members) const {
    const std::string folder = "/sys/class/net/" + name;
    std::string list;
    for (const std::string& member : members) {
      list += member + " ";
      plant_link("/sys/class/net/" + member + "/master", root_ + folder);
    }
    plant(folder + "/address", "52:54:00:00:00:01\n");
    plant(folder + "/mtu", "9000\n");
    plant(folder + "/bonding/mode", mode + "\n");
    plant(folder + "/bonding/slaves", list + "\n");
    plant(folder + "/bonding/miimon", "100\n");
    plant(folder + "/bonding/lacp_rate", "fast 1\n");
  }
  // Puts another device into the card's IOMMU group.
  void plant_neighbour(const std::string& address, const std::string& other) const {
    plant("/sys/devices/pci0000:00/" + address + "/iommu_group/devices/" + other, "");
  }
  void plant(const std::string& path, const std::string& text) const {
    make_folder_of(path);
    std::ofstream(root_ + path, std::ios::binary) << text;
  }
  void plant_link(const std::string& path, const std::string& target) const {
    make_folder_of(path);
    std::filesystem::remove(root_ + path);
    std::filesystem::create_symlink(target, root_ + path);
  }

 private:
  void make_folder_of(const std::string& path) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
  }

  std::string root_;
};

}  // namespace ringroad
