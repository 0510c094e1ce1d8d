#include "tools/ringroad/cards/rebinding.h"

#include <vector>

#include "dataplane/system/text.h"
#include "drivers/kernel_interface.h"
#include "tools/ringroad/cards/card_records.h"

namespace ringroad::cli {
namespace {

absl::Status run_all(const std::vector<CommandLine>& commands, const RunCommand& run) {
  for (const CommandLine& command : commands) {
    if (absl::Status status = run(command); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// udev renames a new interface, and a network manager may configure it. Not every machine has udev.
void await_interfaces(const RunCommand& run) { run({"udevadm", "settle"}).IgnoreError(); }

absl::Status with_outcome(const absl::Status& failure, const std::string& name,
                          const absl::Status& undone) {
  return {failure.code(), undone.ok()
                              ? cat(failure.message(), "; ", name, " is as it was before")
                              : cat(failure.message(), "; putting ", name, " back failed too (",
                                    undone.message(), "); fix: sudo ringroad port unbind ", name)};
}

// The interfaces end with the kernel's driver, and come back without addresses.
std::vector<CommandLine> plan_addresses(const Card& card, const std::string& root) {
  std::vector<CommandLine> commands;
  if (!root.empty()) return commands;  // planted interfaces have none
  for (const std::string& interface : card.interfaces) {
    const std::vector<std::string> addresses = interface_addresses(interface);
    for (const std::string& address : addresses) {
      commands.push_back({"ip", "address", "replace", address, "dev", interface});
    }
    if (!addresses.empty()) commands.push_back({"ip", "link", "set", "dev", interface, "up"});
  }
  return commands;
}

// When the new driver refuses a card, driverctl leaves it without any.
absl::Status put_back(const Card& before, const std::vector<CommandLine>& addresses,
                      const RunCommand& run, const std::string& root) {
  const Card now = find_card(before.address, root).value_or(before);
  if (before.is_free_for_dpdk()) {
    return now.driver == before.driver
               ? absl::OkStatus()
               : run({"driverctl", "set-override", before.address, before.driver});
  }
  const CommandLine unset = {"driverctl", "unset-override", before.address};
  if (before.driver.empty()) {
    run(unset).IgnoreError();  // it fails for want of a driver, after it has removed the override
  } else if (now.driver != before.driver) {
    if (absl::Status status = run(unset); !status.ok()) return status;
    await_interfaces(run);
    if (absl::Status status = run_all(addresses, run); !status.ok()) return status;
  }
  return record_binding({.address = now.address, .card = now}, root);
}

absl::Status take(const BondBinding& binding, const RunCommand& run, const std::string& root) {
  absl::Status status =
      binding.bond.is_recorded ? absl::OkStatus() : record_bond(binding.bond, root);
  if (status.ok()) status = run_all(binding.before, run);
  for (const CardBinding& member : binding.members) {
    if (status.ok()) status = rebind(member, run, root);
  }
  return status.ok() ? run_all(binding.after, run) : status;
}

// Gives back as much as it can. After a failure the record stays, for the next attempt.
absl::Status give_back(const BondBinding& binding, const RunCommand& run, const std::string& root) {
  if (!binding.bond.is_recorded) return absl::OkStatus();
  absl::Status status;
  for (const CardBinding& member : binding.members) status.Update(rebind(member, run, root));
  await_interfaces(run);
  status.Update(run_all(plan_refill(binding.bond, root), run));  // by the names that they have now
  if (status.ok()) forget_bond(binding.bond.name, root);
  return status;
}

}  // namespace

absl::Status rebind(const CardBinding& binding, const RunCommand& run, const std::string& root) {
  if (binding.driver.empty()) {
    const absl::Status status = binding.command.empty() ? absl::OkStatus() : run(binding.command);
    return status.ok() ? record_binding(binding, root) : status;
  }
  const std::vector<CommandLine> addresses = plan_addresses(binding.card, root);
  absl::Status status = record_binding(binding, root);
  if (binding.command.empty()) return status;
  if (status.ok()) status = run(binding.command);
  if (status.ok()) return status;
  return with_outcome(status, binding.address, put_back(binding.card, addresses, run, root));
}

absl::Status rebind(const BondBinding& binding, const RunCommand& run, const std::string& root) {
  if (!binding.goes_to_dpdk) return give_back(binding, run, root);
  absl::Status status = take(binding, run, root);
  if (status.ok() || binding.bond.is_recorded) return status;  // a node may use its other members
  const KernelBond bond = find_bond(binding.bond.name, root).value_or(binding.bond);
  return with_outcome(status, bond.name, give_back(plan_bond_unbind(bond, root), run, root));
}

}  // namespace ringroad::cli
