#include "tools/ringroad/cards/card_records.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_replace.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/host_traffic.h"

namespace ringroad::cli {
namespace {

// Readable by the nodes' user, whatever root's umask is.
absl::Status make_public_folder(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (!error) std::filesystem::permissions(path, std::filesystem::perms{0755}, error);
  return absl::ErrnoToStatus(error.value(), path);
}

absl::Status record_name(const std::string& interface, const std::string& root) {
  const auto card = find_card(interface, root);
  if (!card.ok()) return card.status();
  if (auto made = make_public_folder(root + kCardNamesFolder); !made.ok()) return made;
  const std::string path = cat(root, kCardNamesFolder, "/", interface);
  std::error_code error;
  std::filesystem::remove(path, error);
  std::filesystem::create_symlink(cat(card->address, "@", card->port), path, error);
  return absl::ErrnoToStatus(error.value(), path);
}

// Without the condition, a repeated event of udev would take the card from its running node.
std::string drop_in_for(const CardBinding& binding) {
  return cat(
      "# Written by \"ringroad port bind\": bind the card each time it appears.\n"
      "[Service]\n"
      "RemainAfterExit=no\n"
      "ExecCondition=/bin/sh -c '! readlink /sys/bus/pci/devices/",
      binding.address, "/driver | grep -qE \"vfio|uio\"'\n");
}

constexpr char kNodeDropIns[] = "/etc/systemd/system/ringroad-dataplane@.service.d";

std::string bond_drop_in(const std::string& name) {
  return cat(kNodeDropIns, "/bond-", name, ".conf");
}

// At each boot, the network configuration gives the bond its addresses again, and those members
// that keep their kernel driver.
std::string drop_in_for(const KernelBond& bond) {
  std::error_code ignored;
  const std::string program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  return cat(
      "# Written by \"ringroad port bind\": take the bond from the kernel again after a reboot.\n"
      "[Service]\n"
      "ExecStartPre=-+\"",
      absl::StrReplaceAll(program, {{"%", "%%"}}), "\" port bind ", bond.name, "\n");
}

}  // namespace

absl::Status record_bond(const KernelBond& bond, const std::string& root) {
  absl::Status status = make_public_folder(root + kCardNamesFolder);
  status.Update(make_public_folder(root + kNodeDropIns));
  if (!status.ok()) return status;
  return replace_files({{root + bond_record_file(bond.name), bond_record_text(bond), 0644},
                        {root + bond_drop_in(bond.name), drop_in_for(bond), 0644}});
}

void forget_bond(const std::string& name, const std::string& root) {
  std::error_code ignored;  // the folder may hold others' files
  std::filesystem::remove(root + bond_drop_in(name), ignored);
  std::filesystem::remove(root + kNodeDropIns, ignored);
  std::filesystem::remove(root + bond_record_file(name), ignored);
}

absl::Status record_binding(const CardBinding& binding, const std::string& root) {
  const std::string folder =
      cat(root, "/etc/systemd/system/driverctl@pci-", binding.address, ".service.d");
  const std::string drop_in = folder + "/ringroad.conf";
  const std::string override_file = root + cut_off_override_file(binding.card);
  if (binding.cut_off == CardBinding::Override::kRecord) {
    if (auto made = make_public_folder(root + kCardNamesFolder); !made.ok()) return made;
    return replace_files({{override_file, "ringroad port bind --yes-cut-me-off\n", 0644}});
  }
  if (binding.cut_off == CardBinding::Override::kRemove) {
    std::error_code error;
    if (std::filesystem::exists(override_file, error))
      std::filesystem::remove(override_file, error);
    if (error) return absl::ErrnoToStatus(error.value(), override_file);
  }
  if (binding.driver.empty()) {
    std::error_code ignored;  // none of them does harm, and the folder may hold others' files
    for (const std::string& name : binding.card.former_interfaces) {
      std::filesystem::remove(cat(root, kCardNamesFolder, "/", name), ignored);
    }
    std::filesystem::remove(drop_in, ignored);
    std::filesystem::remove(folder, ignored);
    return absl::OkStatus();
  }
  absl::Status status = make_public_folder(folder);
  for (const std::string& name : binding.card.interfaces) status.Update(record_name(name, root));
  if (!status.ok()) return status;
  return replace_files({{drop_in, drop_in_for(binding), 0644}});
}

}  // namespace ringroad::cli
