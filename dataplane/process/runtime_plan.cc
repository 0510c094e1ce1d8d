#include "dataplane/process/runtime_plan.h"

#include <linux/capability.h>
#include <rte_hypervisor.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "dataplane/aead/fips.h"
#include "dataplane/aead/libraries.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/secret_memory.h"
#include "dataplane/system/text.h"
#include "drivers/card.h"
#include "drivers/card_locations.h"
#include "drivers/factory.h"
#include "hugepages/eal.h"

namespace ringroad {
namespace {

const char* describe(IdlePolicy idle) {
  return idle == IdlePolicy::kPoll ? "poll: never sleeps; for a dedicated CPU"
                                   : "adaptive: sleeps when idle, until it is woken";
}

// Linux tells them only to processes with CAP_SYS_ADMIN (proc_pid_pagemap(5)).
bool may_know_physical_addresses() {
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3]{};
  if (::syscall(SYS_capget, &header, sets) != 0) return true;  // EAL finds out
  return (sets[0].effective & (1u << CAP_SYS_ADMIN)) != 0;
}

// The PCI cards of all nodes in the process.
struct EalCards {
  std::vector<std::string> devices;  // addresses, with their driver arguments
  std::optional<Card> untranslated;  // one that takes physical addresses
};

absl::Status add_cards(const NodeConfig& node, EalCards& all, RuntimePlan& plan) {
  const auto cards = cards_of(node.ports);
  if (!cards.ok()) return cards.status();
  auto next = cards->begin();
  for (const PortConfig& port : node.ports) {
    for (const std::string& name : port.pci_cards()) {
      const Card& card = *next++;
      if (!card.is_free_for_dpdk()) {
        plan.cpus.warnings.push_back(cat(name, " is missing or not bound: the node starts ",
                                         port.members ? "without it" : "on its other port",
                                         "; see ringroad port list"));
      } else if (card.takes_physical_addresses()) {
        all.untranslated = card;
      }
      if (card.address.empty()) continue;
      std::string device = card.address;
      if (port.driver_arguments) device += "," + *port.driver_arguments;
      const bool is_chosen =
          absl::StrContains(device + join(node.eal_extra, " "), "support-multi-driver");
      if (!is_chosen && shares_i40e_with_kernel(card)) device += ",support-multi-driver=1";
      all.devices.push_back(device);
    }
  }
  return absl::OkStatus();
}

// An error when no card of a node can be driven. With too little memory, the plan says so and has
// no arguments.
absl::Status plan_eal(const NodeConfig& config, std::span<const NodeConfig> others,
                      std::span<const MemoryDemand> demands, RuntimePlan& plan) {
  EalCards cards;
  absl::Status found = add_cards(config, cards, plan);
  for (const NodeConfig& other : others) found.Update(add_cards(other, cards, plan));
  if (!found.ok()) return found;
  if (const auto& card = cards.untranslated) {
    if (!may_know_physical_addresses()) {
      return absl::PermissionDeniedError(absl::StrCat(
          "port nic: no IOMMU translates for ", card->address,
          ", which therefore needs root's rights (CAP_SYS_ADMIN); fix: ",
          card->has_iommu ? Advice().bind_card(card->address)
          : Advice().is_in_container()
              ? "start the container as root, with the capability SYS_ADMIN"
              : "run it as root; under systemd, add the drop-in of tools/manual/hardware.md"));
    }
    if (plan.mode.mode != MemoryMode::kHuge) {
      plan.lack = absl::FailedPreconditionError(
          absl::StrCat("port nic: no IOMMU translates for ", card->address,
                       ", which therefore needs hugepages; ", plan.mode.reason));
      return absl::OkStatus();
    }
  }
  std::vector<std::string> extra =
      netvsc_arguments(rte_hypervisor_get() == RTE_HYPERVISOR_HYPERV, config.eal_extra);
  extra.insert(extra.end(), config.eal_extra.begin(), config.eal_extra.end());
  plan.eal_arguments = derive_eal_arguments(plan.cpus, plan.mode.mode, demands, extra,
                                            cards.devices, cards.untranslated.has_value());
  return absl::OkStatus();
}

void count_lanes(const NodeConfig& config, RuntimePlan& plan) {
  const std::uint32_t planned = plan.io_lcores();
  const bool is_asked = config.dataplane.io_lcores.has_value();
  plan.lanes = lanes_in(config, plan.cpus);
  if (plan.lanes == planned) return;
  plan.cpus.warnings.push_back(
      cat("only ", plan.lanes, " of these ", planned, " io lcores will run; set ",
          is_asked ? "/limits/lanes_max" : "/dataplane/io_lcores", " to ", planned));
}

}  // namespace

absl::StatusOr<const Kernels*> kernels_for(const NodeConfig& config, const std::string& file) {
  const KernelsRequest request = kernels_request(config.dataplane.kernels);
  const bool is_in_file = request.source != kKernelsVariable && !file.empty();
  return choose_kernels(request.wanted,
                        is_in_file ? absl::StrCat(file, ": ", request.source) : request.source);
}

absl::StatusOr<RuntimePlan> plan_runtime(const NodeConfig& given,
                                         std::span<const NodeConfig> others) {
  RuntimePlan plan;
  NodeConfig config = given;
  auto kernels = kernels_for(config);
  if (!kernels.ok()) return kernels.status();
  plan.kernels = *kernels;
  auto topology = read_topology();
  if (!topology.ok()) return topology.status();
  plan.topology = *std::move(topology);
  const auto mask = allowed_cpus();
  if (!mask.ok()) return mask.status();
  const std::vector<std::uint32_t> allowed = cpus_for_node(plan.topology, *mask);
  const std::vector<CardLocation> cards = locate_cards(config.ports);
  config.cpu = with_io_lcores(
      config, plan.topology, allowed, line_rate_of(config.ports.front()),
      {.has_aes = has_aes(), .has_vaes = __builtin_cpu_supports("vaes") != 0}, cards);
  // Nodes that share a process share its one io lcore.
  if (!others.empty()) config.cpu.io_lcores = 1;
  const auto takes_part = [](const NodeConfig& node) { return !node.consensus.directory.empty(); };
  const bool has_consensus = takes_part(config) || std::ranges::any_of(others, takes_part);
  auto cpus =
      plan_cpus(plan.topology, allowed, config.cpu,
                {.consensus = has_consensus, .control = true, .background = has_consensus}, cards);
  if (!cpus.ok()) return cpus.status();
  plan.cpus = *std::move(cpus);
  count_lanes(config, plan);
  auto offer = read_memory_offer();
  if (!offer.ok()) return offer.status();
  plan.machine_bytes = offer->total_bytes / (1 + others.size());
  plan.memory = plan_memory(config, plan.cpus, plan.machine_bytes);
  plan.lack = check_budget(plan.memory);
  if (!plan.lack.ok()) return plan;
  std::vector<MemoryDemand> demands = memory_demands(plan.memory);
  for (const NodeConfig& other : others) {
    for (const MemoryDemand& more : memory_demands(plan_memory(other, plan.cpus)))
      add_demand(more, demands);
  }
  auto mode = choose_memory_mode(config.memory.mode, demands, *offer);
  if (!mode.ok()) {
    plan.lack = mode.status();
    return plan;
  }
  plan.mode = *std::move(mode);
  if (auto status = plan_eal(config, others, demands, plan); !status.ok()) return status;
  return plan;
}

std::uint32_t RuntimePlan::io_lcores() const {
  return static_cast<std::uint32_t>(
      std::ranges::count(cpus.placements, CpuRole::kIo, &Placement::role));
}

std::string describe(const RuntimePlan& plan, const NodeConfig& config) {
  std::string text = absl::StrCat("machine  ", describe(plan.topology), "\n");
  if (plan.cpus.floats()) {
    const bool pins_consensus = std::ranges::any_of(plan.cpus.placements, &Placement::is_pinned);
    absl::StrAppend(&text, "CPUs     loops", pins_consensus ? " but consensus" : "",
                    " float over CPUs ", absl::StrJoin(plan.cpus.floating_cpus, ","),
                    ", which they share with every process there, and sleep when idle\n"
                    "         (adaptive); name /cpu/io to pin them, or use \"idle\": \"poll\":\n");
  }
  absl::StrAppend(&text, describe(plan.cpus, plan.topology));
  absl::StrAppend(&text, "memory   ", plan.lack.ok() ? plan.mode.reason : "there is not enough",
                  "\n", describe(plan.memory));
  absl::StrAppend(&text, "kernels  ",
                  describe(*plan.kernels, kernels_request(config.dataplane.kernels)), "\n");
  absl::StrAppend(&text, "idle     io ", describe(config.cpu.idle_of_io()), "\n");
  if (std::ranges::count(plan.cpus.placements, CpuRole::kConsensus, &Placement::role) > 0) {
    absl::StrAppend(&text, "         consensus ", describe(config.cpu.idle_of_consensus()), "\n");
  }
  return text;
}

absl::Status check_fips(const NodeConfig& config) {
  const std::string fault = config.security.fips ? use_fips_alone() : "";
  if (fault.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("/security/tls/fips: ", fault));
}

std::string describe_security(const NodeConfig& config) {
  if (!config.security.tls_enabled) {
    return "WARNING  plain: frames are NOT encrypted (/security/tls/enabled is false)\n";
  }
  std::string text = "security frames are encrypted, once control processes have agreed on keys\n";
  if (config.security.fips && config.security.suite != AeadSuite::kAes256GcmRandomNonce) {
    absl::StrAppend(&text,
                    "WARNING  nonces are counted outside the FIPS provider; fix: set "
                    "/security/tls/suite to \"",
                    std::string(suite_name(AeadSuite::kAes256GcmRandomNonce)), "\" on all nodes\n");
  }
  if (!can_protect_more()) {
    absl::StrAppend(&text,
                    "WARNING  secrets may reach the swap disk: no more memory can be locked; fix: ",
                    Advice().raise(Advice::Limit::kLockedMemory), "\n");
  }
  return text;
}

}  // namespace ringroad
