#include "drivers/kernel_bond.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <system_error>

#include "dataplane/system/advice.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/kernel_interface.h"

namespace ringroad {
namespace {

constexpr std::string_view kRecordPrefix = "bond-";
constexpr std::size_t kFileBytesMax = 4'096;

std::vector<std::string> words_of(std::string_view line) {
  const std::vector<std::string_view> words = split_words(line);
  return {words.begin(), words.end()};
}

std::vector<std::string> words_in(const std::string& path) {
  const std::vector<std::string> lines = split_lines(read_file(path, kFileBytesMax).value_or(""));
  return lines.empty() ? lines : words_of(lines.front());
}

// The kernel writes a choice as its name and its number: "802.3ad 4".
std::string first_word_in(const std::string& path) {
  const std::vector<std::string> words = words_in(path);
  return words.empty() ? "" : words.front();
}

std::string member_name(const std::string& interface, const std::string& root) {
  const auto card = find_card(interface, root);
  return card.ok() ? card->name_with_port() : interface;
}

std::optional<KernelBond> read_from_kernel(const std::string& name, const std::string& root) {
  const std::string folder = cat(root, "/sys/class/net/", name, "/");
  KernelBond bond{.name = name,
                  .mode = first_word_in(folder + "bonding/mode"),
                  .mac = first_word_in(folder + "address"),
                  .mtu = first_word_in(folder + "mtu")};
  if (bond.mode.empty()) return std::nullopt;
  for (const std::string& interface : words_in(folder + "bonding/slaves")) {
    bond.members.push_back(member_name(interface, root));
  }
  for (const char* option : {"miimon", "updelay", "downdelay", "lacp_rate", "xmit_hash_policy",
                             "ad_select", "min_links"}) {
    const std::string value = first_word_in(cat(folder, "bonding/", option));
    if (!value.empty()) bond.options.insert(bond.options.end(), {option, value});
  }
  return bond;
}

// Each line has a key and its words.
std::optional<KernelBond> read_record(const std::string& name, const std::string& root) {
  const auto text = read_file(root + bond_record_file(name), kFileBytesMax);
  KernelBond bond{.name = name, .mode = std::string(kLacpMode), .is_recorded = true};
  for (const std::string& line : split_lines(text.value_or(""))) {
    const std::vector<std::string> words = words_of(line);
    if (words.size() < 2) continue;
    if (words[0] == "mac") bond.mac = words[1];
    if (words[0] == "mtu") bond.mtu = words[1];
    if (words[0] == "members") bond.members.assign(words.begin() + 1, words.end());
    if (words[0] == "options") bond.options.assign(words.begin() + 1, words.end());
  }
  return bond.members.empty() ? std::nullopt : std::optional(bond);
}

}  // namespace

std::optional<KernelBond> find_bond(const std::string& name, const std::string& root) {
  if (!is_interface_name(name)) return std::nullopt;
  return read_record(name, root).or_else([&] { return read_from_kernel(name, root); });
}

std::vector<KernelBond> list_bonds(const std::string& root) {
  std::set<std::string> names;
  names.insert_range(names_in(root + "/sys/class/net"));
  for (const std::string& file : names_in(root + kCardNamesFolder)) {
    if (file.starts_with(kRecordPrefix)) names.insert(file.substr(kRecordPrefix.size()));
  }
  std::vector<KernelBond> bonds;
  for (const std::string& name : names) {
    if (auto bond = find_bond(name, root)) bonds.push_back(*std::move(bond));
  }
  return bonds;
}

std::string bond_record_file(const std::string& name) {
  return cat(kCardNamesFolder, "/", kRecordPrefix, name);
}

std::string bond_record_text(const KernelBond& bond) {
  return cat("mac ", bond.mac, "\nmtu ", bond.mtu, "\nmembers ", join(bond.members, " "),
             "\noptions ", join(bond.options, " "), "\n");
}

std::string lacp_bond_of(const Card& card, const std::string& root) {
  for (const std::string& interface : card.interfaces) {
    std::error_code none;
    const std::string master =
        std::filesystem::read_symlink(cat(root, "/sys/class/net/", interface, "/master"), none)
            .filename();
    const auto bond = master.empty() ? std::nullopt : read_from_kernel(master, root);
    if (bond && bond->mode == kLacpMode) return master;
  }
  return "";
}

std::optional<CardFault> find_member_fault(const Card& card, const std::string& root) {
  const std::string bond = lacp_bond_of(card, root);
  if (bond.empty()) return std::nullopt;
  return CardFault{cat(card.address, " is still a member of the kernel's bond ", bond),
                   Advice(root).bind_card(bond)};
}

}  // namespace ringroad
