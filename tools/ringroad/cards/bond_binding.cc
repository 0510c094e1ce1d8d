#include "tools/ringroad/cards/bond_binding.h"

#include <algorithm>
#include <optional>

#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/bond_members.h"
#include "drivers/host_traffic.h"

namespace ringroad::cli {
namespace {

bool kernel_has(const KernelBond& bond, const std::string& root) {
  return !names_in(cat(root, "/sys/class/net/", bond.name, "/bonding")).empty();
}

// The interface of the card's port, or the one that it had. Empty: none.
std::string interface_of(const Card& card, const std::string& root) {
  const auto& names = card.interfaces.empty() ? card.former_interfaces : card.interfaces;
  const auto own = std::ranges::find_if(names, [&](const std::string& name) {
    return names.size() == 1 || find_card(name, root).value_or(card).port == card.port;
  });
  return own == names.end() ? "" : *own;
}

CommandLine set_link(const std::string& interface, const CommandLine& settings) {
  CommandLine command = {"ip", "link", "set", "dev", interface};
  command.append_range(settings);
  return command;
}

absl::Status refusal(const KernelBond& bond, const std::string& cause,
                     std::string_view other = "") {
  return absl::FailedPreconditionError(cat(cause, "; fix: use a udp port on ", bond.name, other));
}

absl::Status check_bond(const KernelBond& bond, bool may_cut_off, const std::string& root) {
  if (bond.mode != kLacpMode) {
    return refusal(bond,
                   cat(bond.name, " has the mode ", bond.mode,
                       ", and a port of kind nic supports only ", kLacpMode, " (LACP)"),
                   ", or give the node its cards as two ports");
  }
  if (bond.members.empty()) {
    return absl::FailedPreconditionError(
        cat(bond.name, " has no members; fix: sudo ip link set dev INTERFACE master ", bond.name));
  }
  if (bond.members.size() > kBondMembersMax) {
    return refusal(bond, cat(bond.name, " has ", bond.members.size(),
                             " members, and a port takes at most ", kBondMembersMax));
  }
  if (bond.is_recorded) return absl::OkStatus();  // its routes lead nowhere
  for (const std::string& member : bond.members) {
    if (!find_card(member, root).ok())
      return refusal(bond, cat(member, ", a member of ", bond.name, ", is not on a PCI card"));
  }
  if (const HostTraffic traffic = host_traffic_of(bond.name, root);
      traffic.exists() && !may_cut_off) {
    return refusal(bond, cat(traffic.text, ", which binding would cut"), ", or --yes-cut-me-off");
  }
  return absl::OkStatus();
}

// Ports of one card often share an IOMMU group, and they go together.
void forget_other_members(const KernelBond& bond, Card& card) {
  std::erase_if(card.group_blockers, [&](const Card::GroupBlocker& blocker) {
    return std::ranges::any_of(bond.members, [&](const std::string& member) {
      return blocker.name.starts_with(member.substr(0, member.find('@')));
    });
  });
}

}  // namespace

std::vector<CommandLine> BondBinding::commands() const {
  std::vector<CommandLine> all = before;
  for (const CardBinding& member : members) {
    if (!member.command.empty()) all.push_back(member.command);
  }
  all.append_range(after);
  return all;
}

bool BondBinding::is_done() const {
  return bond.is_recorded == goes_to_dpdk && before.empty() &&
         std::ranges::all_of(members, [](const CardBinding& one) { return one.command.empty(); });
}

absl::StatusOr<BondBinding> plan_bond_bind(const KernelBond& bond, bool may_cut_off,
                                           const std::string& root, WithoutIommu without_iommu) {
  if (absl::Status status = check_bond(bond, may_cut_off, root); !status.ok()) return status;
  BondBinding binding{.bond = bond, .goes_to_dpdk = true};
  for (const std::string& name : bond.members) {
    auto card = find_card(name, root);
    if (!card.ok()) continue;  // it has gone since the bond was taken
    forget_other_members(bond, *card);
    auto member = plan_card_bind(*card, bond.name, may_cut_off, root, without_iommu);
    if (!member.ok()) return member.status();
    binding.members.push_back(*std::move(member));
    if (lacp_bond_of(*card, root).empty()) continue;
    binding.before.push_back(set_link(interface_of(*card, root), {"nomaster"}));
    // That takes the interface down, and the kernel's driver keeps the link of such a card.
    if (card->is_bifurcated())
      binding.before.push_back(set_link(interface_of(*card, root), {"up"}));
  }
  // Last, so that a failure leaves them. The kernel would answer ARP for them on other interfaces.
  if (kernel_has(bond, root)) {
    binding.after.push_back({"ip", "address", "flush", "dev", bond.name, "scope", "global"});
  }
  const auto with_caveats = std::ranges::find_if(
      binding.members, [](const CardBinding& member) { return !member.caveats.empty(); });
  binding.text = cat("(", join(bond.members, ", "), ") is bound to DPDK",
                     binding.is_done() ? " already"
                                       : cat(", and will be after a reboot; undo: sudo ringroad "
                                             "port unbind ",
                                             bond.name),
                     with_caveats == binding.members.end() ? "" : with_caveats->caveats);
  return binding;
}

BondBinding plan_bond_unbind(const KernelBond& bond, const std::string& root) {
  if (!bond.is_recorded) return {.bond = bond, .text = "is the kernel's already"};
  BondBinding binding{
      .bond = bond, .after = plan_refill(bond, root), .text = "is the kernel's again"};
  for (const std::string& name : bond.members) {
    if (auto member = plan_unbind(name, root); member.ok())
      binding.members.push_back(*std::move(member));
  }
  return binding;
}

std::vector<CommandLine> plan_refill(const KernelBond& bond, const std::string& root) {
  std::vector<CommandLine> commands;
  if (!kernel_has(bond, root)) {
    commands.push_back({"ip", "link", "add", "name", bond.name, "mtu", bond.mtu, "type", "bond",
                        "mode", bond.mode});
    commands.back().append_range(bond.options);
  }
  for (const std::string& name : bond.members) {
    const Card card = find_card(name, root).value_or(Card{});
    const std::string interface = interface_of(card, root);
    if (interface.empty() || !lacp_bond_of(card, root).empty()) continue;
    commands.push_back(set_link(interface, {"down"}));
    commands.push_back(set_link(interface, {"master", bond.name}));
  }
  // The bond would keep the address of its first member.
  if (!commands.empty()) commands.push_back(set_link(bond.name, {"address", bond.mac, "up"}));
  return commands;
}

}  // namespace ringroad::cli
