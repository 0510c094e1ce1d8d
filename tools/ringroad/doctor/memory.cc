// Checks memory: hugepages against the node's needs, and how much may be locked. The choice between
// hugepages and plain memory is hugepages/memory.h's; here it is only judged.
#include "hugepages/memory.h"

#include "drivers/card_checks.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {
namespace {

// A node that is given CPUs and pages of its own, as one with a NIC is.
bool is_dedicated(const NodeConfig& config) {
  return config.cpu.idle_of_io() == IdlePolicy::kPoll || config.memory.mode == MemoryMode::kHuge;
}

// A running node has its pages already: they are in use, not lacking.
bool is_running(const Machine& machine) {
  return machine.status_number("/buffers_total").value_or(0) > 0;
}

std::string reserve_mend(const Machine& machine, const std::vector<MemoryDemand>& demands) {
  std::uint64_t bytes = 0;
  for (const MemoryDemand& demand : demands) bytes = std::max(bytes, demand.bytes);
  return machine.advice().reserve_hugepages(bytes >> 20);
}

// False if each card of the node can have `bytes` of locked memory.
bool say_card_memlock(const Machine& machine, std::uint64_t bytes, Findings& findings) {
  for (const PortConfig& port : machine.config()->ports) {
    for (const std::string& name : port.pci_cards()) {
      const Card card = find_card(name, machine.real("")).value_or(Card{});
      const auto fault =
          find_memlock_fault(card, bytes, machine.process_folder(), machine.real(""));
      if (!fault) continue;
      findings.wrong(fault->cause, fault->fix);
      return true;
    }
  }
  return false;
}

}  // namespace

void check_hugepages(const Machine& machine, Findings& findings) {
  const auto offer = read_memory_offer(machine.real(""));
  if (!offer.ok()) {
    return findings.warning(std::string(offer.status().message()),
                            machine.advice().as_root("mount -t proc proc /proc"));
  }
  std::uint64_t free = 0, total = 0;
  for (const NodePages& pages : offer->pages) {
    free += pages.free;
    total += pages.total;
  }
  const std::string pages_text =
      total == 0 ? "there are no hugepages"
                 : cat(with_commas(free), " of ", plural(total, "hugepage"), " of 2 MB free");
  const auto plan = machine.memory_plan();
  if (!plan) {
    if (total > 0) return findings.ok(pages_text);
    return findings.warning("no hugepages: no-huge mode, about 25 % fewer frames a second",
                            machine.advice().reserve_hugepages(512));
  }
  if (is_running(machine)) return findings.ok("the node has its memory; ", pages_text);
  if (!check_budget(*plan).ok()) {
    return findings.wrong("/memory/budget_mb is too small for this configuration",
                          cat("set it to at least ", plan->budget.bytes_min >> 20));
  }
  const auto demands = memory_demands(*plan);
  const auto choice = choose_memory_mode(machine.config()->memory.mode, demands, *offer);
  if (!choice.ok()) {
    const auto [text, mend] = part_mend(message_of(choice.status()));
    return findings.wrong(text, mend);
  }
  if (choice->mode == MemoryMode::kHuge) return findings.ok(choice->reason);
  if (machine.config()->memory.mode == MemoryMode::kNone) {
    return findings.ok(choice->reason, ", as asked; ", megabytes(plan->buffer_bytes()),
                       " of plain memory");
  }
  findings.warning(cat("no-huge mode, about 25 % fewer frames a second: ", pages_text),
                   reserve_mend(machine, demands));
}

void check_memlock(const Machine& machine, Findings& findings) {
  const auto bytes = memlock_limit(machine.process_folder(), machine.real(""));
  if (bytes == UINT64_MAX) return findings.ok("any amount may be locked");
  if (!bytes) {
    return findings.ok("not readable here: no limits in ", machine.process_folder(), "/limits");
  }
  const std::string text = cat(megabytes(*bytes), " may be locked");
  const auto plan = machine.memory_plan();
  if (!plan || *bytes >= plan->buffer_bytes()) return findings.ok(text);
  if (say_card_memlock(machine, plan->buffer_bytes(), findings)) return;
  if (std::ranges::any_of(machine.config()->ports, &PortConfig::is_pci_card)) {
    return findings.ok(text + "; that limits only unprivileged nodes with a card behind an IOMMU");
  }
  if (!is_dedicated(*machine.config())) {
    return findings.ok(text + "; ports of the kernel or of shared memory need no more");
  }
  findings.warning(
      cat(text, ", packet buffers take ", megabytes(plan->buffer_bytes()),
          ": not enough for a NIC behind VFIO"),
      machine.advice().is_in_container()
          ? machine.advice().raise(Advice::Limit::kLockedMemory)
          : "sudo prlimit --pid $$ --memlock=unlimited    in this shell; the systemd units "
            "do it");
}

}  // namespace ringroad::cli
