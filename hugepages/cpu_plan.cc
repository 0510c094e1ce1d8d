// A greedy choice. Configured CPUs come first, so that no other role takes them. Then each role
// takes the CPU with the lowest cost. cost_of() is the whole policy.
#include "hugepages/cpu_plan.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

bool is_loop(CpuRole role) { return role == CpuRole::kIo || role == CpuRole::kConsensus; }

CoreKind wanted_kind(CpuRole role) {
  return is_loop(role) ? CoreKind::kPerformance : CoreKind::kEfficiency;
}

// The key that keeps loops of this role from sleeping; null for a role that sleeps.
const char* polling_key(const CpuConfig& config, CpuRole role) {
  if (role == CpuRole::kIo && config.idle_of_io() == IdlePolicy::kPoll) {
    return config.io_idle ? "/cpu/io_idle" : "/cpu/idle";
  }
  if (role == CpuRole::kConsensus && config.idle_of_consensus() == IdlePolicy::kPoll) {
    return config.consensus_idle ? "/cpu/consensus_idle" : "/cpu/idle";
  }
  return nullptr;
}

bool polls(const CpuConfig& config, CpuRole role) { return polling_key(config, role) != nullptr; }

// Once the io loops are pinned, so is every role. Consensus may be pinned alone.
bool is_pinned(const CpuConfig& config, CpuRole role) {
  if (polls(config, CpuRole::kIo) || !config.io.empty()) return true;
  return role == CpuRole::kConsensus && (config.consensus || polls(config, role));
}

// Those of `allowed` that the io loops may get without being named.
std::vector<std::uint32_t> cpus_for_io(const Topology& topology,
                                       std::span<const std::uint32_t> allowed,
                                       const CpuConfig& config) {
  if (polls(config, CpuRole::kIo)) return {allowed.begin(), allowed.end()};
  return avoiding(allowed, topology.isolated);
}

// The first card's NUMA node, if a CPU there is allowed.
std::optional<std::uint32_t> usable_card_node(const Topology& topology,
                                              std::span<const std::uint32_t> allowed,
                                              std::span<const CardLocation> cards) {
  if (cards.empty()) return std::nullopt;
  for (const std::uint32_t id : allowed) {
    const Cpu* const cpu = topology.find(id);
    if (cpu != nullptr && cpu->numa_node == cards.front().numa_node) return cpu->numa_node;
  }
  return std::nullopt;
}

class Planner {
 public:
  Planner(const Topology& topology, std::span<const std::uint32_t> allowed, const CpuConfig& config,
          std::span<const CardLocation> cards)
      : topology_(topology),
        config_(config),
        allowed_(allowed.begin(), allowed.end()),
        card_node_(usable_card_node(topology, cpus_for_io(topology, allowed, config), cards)) {
    for (const Cpu& cpu : topology.cpus) {
      if (allowed_.contains(cpu.id)) candidates_.push_back(&cpu);
    }
  }

  bool has_candidates() const { return !candidates_.empty(); }

  // Takes the CPU the configuration names at `pointer`.
  absl::Status place_at(CpuRole role, std::uint32_t index, std::uint32_t id,
                        const std::string& pointer) {
    const Cpu* cpu = topology_.find(id);
    if (cpu == nullptr) {
      return absl::InvalidArgumentError(
          absl::StrCat(pointer, ": ", id, " is not a CPU of this machine, which has ",
                       ranges_text(topology_.ids()), "; choose one of ", list_candidates()));
    }
    if (!allowed_.contains(id)) {
      return absl::InvalidArgumentError(absl::StrCat(
          pointer, ": CPU ", id, " is not allowed to this process, whose affinity mask has ",
          list_candidates(), "; choose one of these, or widen the mask (taskset, cgroup cpuset)"));
    }
    place(role, index, *cpu);
    return absl::OkStatus();
  }

  void place_anywhere(CpuRole role, std::uint32_t index) {
    if (!home_node_) home_node_ = card_node_.value_or(roomiest_node());
    const auto best = std::min_element(
        candidates_.begin(), candidates_.end(),
        [&](const Cpu* a, const Cpu* b) { return cost_of(role, *a) < cost_of(role, *b); });
    place(role, index, **best);
  }

  std::vector<Placement> take_placements() {
    std::ranges::sort(placements_, {}, [](const auto& p) { return std::pair{p.role, p.index}; });
    return std::move(placements_);
  }

 private:
  // Lower is better; the first that differs decides. See the rules in the header.
  using Cost = std::array<std::uint32_t, 10>;
  Cost cost_of(CpuRole role, const Cpu& cpu) const {
    std::uint32_t io_here = 0, here = 0, on_core = 0;
    for (const Placement& p : placements_) {
      here += p.cpu == cpu.id ? 1 : 0;
      io_here += p.cpu == cpu.id && p.role == CpuRole::kIo ? 1 : 0;
      on_core += topology_.find(p.cpu)->core == cpu.core ? 1 : 0;
    }
    const bool is_isolated = std::ranges::binary_search(topology_.isolated, cpu.id);
    return {is_isolated && !polls(config_, role) ? 1U : 0U,
            here == 0 ? 0U : 1U + io_here,
            here,
            role == CpuRole::kIo && card_node_ && cpu.numa_node != card_node_ ? 1U : 0U,
            cpu.kind == wanted_kind(role) ? 0U : 1U,
            on_core,
            is_isolated ? 0U : 1U,
            cpu.numa_node == home_node_ ? 0U : 1U,
            is_loop(role) ? housekeeping(cpu) : 0U,
            cpu.id};
  }

  // 2 for CPU 0, 1 for its SMT siblings, 0 for others.
  std::uint32_t housekeeping(const Cpu& cpu) const {
    const Cpu* first = topology_.find(0);
    if (first == nullptr || first->core != cpu.core) return 0;
    return cpu.id == 0 ? 2 : 1;
  }

  void place(CpuRole role, std::uint32_t index, const Cpu& cpu) {
    placements_.push_back(
        {role, index, cpu.id, cpu.numa_node, polls(config_, role), is_pinned(config_, role)});
    if (role == CpuRole::kIo && index == 0) home_node_ = cpu.numa_node;
  }

  // The node with the most allowed physical P-cores; the lowest-numbered of equals.
  std::uint32_t roomiest_node() const {
    std::map<std::uint32_t, std::set<std::uint32_t>> cores_by_node;
    for (const Cpu* cpu : candidates_) {
      auto& cores = cores_by_node[cpu->numa_node];
      if (cpu->kind == CoreKind::kPerformance) cores.insert(cpu->core);
    }
    return std::max_element(
               cores_by_node.begin(), cores_by_node.end(),
               [](const auto& a, const auto& b) { return a.second.size() < b.second.size(); })
        ->first;
  }

  std::string list_candidates() const {
    std::vector<std::uint32_t> ids;
    for (const Cpu* cpu : candidates_) ids.push_back(cpu->id);
    return ranges_text(ids);
  }

  const Topology& topology_;
  const CpuConfig& config_;
  std::set<std::uint32_t> allowed_;
  const std::optional<std::uint32_t> card_node_;
  std::vector<const Cpu*> candidates_;
  std::vector<Placement> placements_;
  std::optional<std::uint32_t> home_node_;
};

absl::Status check_counts(const CpuConfig& config) {
  if (config.io_lcores < 1 || config.io_lcores > kIoLcoresMax) {
    return absl::InvalidArgumentError(absl::StrCat("/cpu/io_lcores: ", config.io_lcores,
                                                   " is out of range; choose 1 to ", kIoLcoresMax));
  }
  if (config.io.size() > kIoLcoresMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("/cpu/io: names ", config.io.size(), " CPUs; name at most ", kIoLcoresMax));
  }
  // 1 is the default, and so says nothing against a longer list.
  if (!config.io.empty() && config.io_lcores != 1 && config.io_lcores != config.io.size()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "/cpu/io_lcores: ", config.io_lcores, " contradicts /cpu/io, which names ",
        plural(config.io.size(), "CPU"), "; make them agree, or leave out /cpu/io_lcores"));
  }
  return absl::OkStatus();
}

absl::Status place_all(Planner& planner, const CpuConfig& config, const CpuRoles& roles) {
  absl::Status placed;  // the first error
  for (std::uint32_t i = 0; i < config.io.size(); ++i) {
    placed.Update(planner.place_at(CpuRole::kIo, i, config.io[i], absl::StrCat("/cpu/io/", i)));
  }
  if (roles.consensus && config.consensus) {
    placed.Update(planner.place_at(CpuRole::kConsensus, 0, *config.consensus, "/cpu/consensus"));
  }
  if (roles.control && config.control) {
    placed.Update(planner.place_at(CpuRole::kControl, 0, *config.control, "/cpu/control"));
  }
  if (!placed.ok()) return placed;
  if (config.io.empty()) {
    for (std::uint32_t i = 0; i < config.io_lcores; ++i) planner.place_anywhere(CpuRole::kIo, i);
  }
  if (roles.consensus && !config.consensus) planner.place_anywhere(CpuRole::kConsensus, 0);
  if (roles.control && !config.control) planner.place_anywhere(CpuRole::kControl, 0);
  if (roles.background) planner.place_anywhere(CpuRole::kBackground, 0);
  return absl::OkStatus();
}

// Names every CPU with several roles, and warns of loops that would starve one another.
void note_sharing(const Topology& topology, const CpuConfig& config, CpuPlan& plan) {
  std::map<std::uint32_t, std::vector<std::string>> names_by_cpu;
  std::map<std::uint32_t, const char*> polling_keys;  // by CPU
  std::map<std::uint32_t, std::vector<std::string>> loops_by_core;
  std::map<std::uint32_t, std::set<std::uint32_t>> loop_cpus_by_core;
  for (const Placement& p : plan.placements) {
    names_by_cpu[p.cpu].push_back(placement_name(p));
    if (const char* key = polling_key(config, p.role)) polling_keys.emplace(p.cpu, key);
    if (!is_loop(p.role)) continue;
    const std::uint32_t core = topology.find(p.cpu)->core;
    loops_by_core[core].push_back(absl::StrCat(placement_name(p), " (CPU ", p.cpu, ")"));
    loop_cpus_by_core[core].insert(p.cpu);
  }
  for (const auto& [cpu, names] : names_by_cpu) {
    if (names.size() < 2) continue;
    plan.shared.push_back(absl::StrCat("CPU ", cpu, ": ", join_and(names),
                                       names.size() == 2 ? " share it" : " all share it"));
    if (const auto polling = polling_keys.find(cpu); polling != polling_keys.end()) {
      const char* key = polling->second;
      plan.starved.push_back(plan.shared.back());
      plan.warnings.push_back(absl::StrCat(
          "CPU ", cpu, ": ", key, " is \"poll\" and ", join_and(names), " share it: a loop that ",
          "never sleeps starves the others; set ", key, " to \"adaptive\", or give each its CPU"));
    }
  }
  for (const auto& [core, loops] : loops_by_core) {
    if (loop_cpus_by_core[core].size() < 2) continue;
    plan.warnings.push_back(
        absl::StrCat(join_and(loops),
                     " are SMT siblings: each gets about half a core; allow more "
                     "cores to this process"));
  }
}

// Warns of io loops whose packets cross between NUMA nodes. A second card is only a standby.
void note_distant_loops(const Topology& topology, CpuPlan& plan) {
  if (plan.cards.empty()) return;
  const CardLocation& card = plan.cards.front();
  std::vector<std::string> distant;
  for (const Placement& p : plan.placements) {
    if (p.role != CpuRole::kIo || p.numa_node == card.numa_node) continue;
    distant.push_back(cat(placement_name(p), " (CPU ", p.cpu, ")"));
  }
  if (distant.empty()) return;
  std::vector<std::uint32_t> near;
  for (const Cpu& cpu : topology.cpus) {
    if (cpu.numa_node == card.numa_node) near.push_back(cpu.id);
  }
  plan.warnings.push_back(cat(card.address, " is on NUMA node ", card.numa_node, ", but not ",
                              join_and(distant),
                              ": packets cross between nodes; run the io "
                              "lcores on CPUs ",
                              ranges_text(near)));
}

std::vector<std::uint32_t> floating_cpus(const Topology& topology,
                                         std::span<const std::uint32_t> allowed,
                                         const CpuPlan& plan) {
  const auto loops =
      static_cast<std::size_t>(std::ranges::count_if(plan.placements, [&](const Placement& p) {
        return is_loop(p.role) && std::ranges::binary_search(allowed, p.cpu);
      }));
  const std::uint32_t home = plan.placements.front().numa_node;
  std::vector<std::uint32_t> performance, near, all(allowed.begin(), allowed.end());
  for (const std::uint32_t id : all) {
    const Cpu* const cpu = topology.find(id);
    if (cpu == nullptr || cpu->numa_node != home) continue;
    near.push_back(id);
    if (cpu->kind == CoreKind::kPerformance) performance.push_back(id);
  }
  if (near.empty()) return all;
  if (!performance.empty() && performance.size() >= loops) return performance;
  // Consensus shares a CPU before an io loop may leave its card's NUMA node.
  const bool stays =
      !plan.cards.empty() && std::ranges::all_of(plan.placements, [&](const auto& p) {
        return p.role != CpuRole::kIo || p.numa_node == plan.cards.front().numa_node;
      });
  return near.size() >= loops || stays ? near : all;
}

std::vector<std::uint32_t> polling_cpus(const CpuPlan& plan) {
  std::set<std::uint32_t> cpus;
  for (const Placement& p : plan.placements) {
    if (p.polls) cpus.insert(p.cpu);
  }
  return {cpus.begin(), cpus.end()};
}

// The line rate that one io lcore keeps up with in one direction, for messages of 1 KB at MTU
// 1,500. The manual's page on sizing derives the values.
std::uint64_t io_lcore_bits_per_s(const SecurityConfig& security, CipherInstructions cpu) {
  constexpr std::uint64_t kGigabit = 1'000'000'000;
  if (!security.tls_enabled) return 13 * kGigabit;
  if (security.fips || security.suite != AeadSuite::kAes256Gcm) return 4 * kGigabit;
  if (!cpu.has_aes) return kGigabit;
  return (cpu.has_vaes ? 10 : 7) * kGigabit;
}

std::uint32_t suggest_io_lcores(const Topology& topology, std::span<const std::uint32_t> allowed,
                                std::uint64_t bits_per_s, std::uint64_t lcore_bits_per_s,
                                std::span<const CardLocation> cards) {
  const auto card_node = usable_card_node(topology, allowed, cards);
  std::set<std::uint32_t> cores;
  for (const std::uint32_t id : allowed) {
    const Cpu* const cpu = topology.find(id);
    if (cpu == nullptr || (card_node && cpu->numa_node != *card_node)) continue;
    if (cpu->kind == CoreKind::kPerformance) cores.insert(cpu->core);
  }
  const std::uint64_t wanted = (bits_per_s + lcore_bits_per_s - 1) / lcore_bits_per_s;
  const std::uint64_t most = std::max<std::uint64_t>(cores.size(), 2) - 1;
  return static_cast<std::uint32_t>(
      std::clamp<std::uint64_t>(wanted, 1, std::min<std::uint64_t>(most, kIoLcoresMax)));
}

}  // namespace

std::vector<std::uint32_t> cpus_for_node(const Topology& topology,
                                         std::span<const std::uint32_t> mask,
                                         std::span<const std::uint32_t> cpuset) {
  const bool is_inherited = std::ranges::equal(mask, avoiding(cpuset, topology.isolated));
  const auto cpus = is_inherited ? cpuset : mask;
  return {cpus.begin(), cpus.end()};
}

std::vector<std::uint32_t> cpus_for_node(const Topology& topology,
                                         std::span<const std::uint32_t> mask) {
  if (topology.isolated.empty()) return {mask.begin(), mask.end()};
  return cpus_for_node(topology, mask, obtainable_cpus(topology.ids()));
}

CpuConfig with_io_lcores(const NodeConfig& config, const Topology& topology,
                         std::span<const std::uint32_t> allowed, std::uint64_t bits_per_s,
                         CipherInstructions cpu, std::span<const CardLocation> cards) {
  CpuConfig chosen = config.cpu;
  if (config.dataplane.io_lcores == LcoreCount{} && chosen.io.empty() && chosen.io_lcores == 1) {
    chosen.io_lcores =
        suggest_io_lcores(topology, cpus_for_io(topology, allowed, chosen), bits_per_s,
                          io_lcore_bits_per_s(config.security, cpu), cards);
  }
  return chosen;
}

absl::StatusOr<CpuPlan> plan_cpus(const Topology& topology, std::span<const std::uint32_t> allowed,
                                  const CpuConfig& config, const CpuRoles& roles,
                                  std::span<const CardLocation> cards) {
  Planner planner(topology, allowed, config, cards);
  if (!planner.has_candidates()) {
    return absl::InvalidArgumentError(
        "/cpu: this process is allowed no CPU of this machine; widen its affinity mask (taskset, "
        "cgroup cpuset)");
  }
  if (absl::Status counts = check_counts(config); !counts.ok()) return counts;
  if (absl::Status placed = place_all(planner, config, roles); !placed.ok()) return placed;

  CpuPlan plan;
  plan.placements = planner.take_placements();
  for (const CardLocation& card : cards) {
    // EAL takes memory only on NUMA nodes that have a CPU.
    const bool has_cpu = std::ranges::count(topology.cpus, card.numa_node, &Cpu::numa_node) != 0;
    if (topology.numa_nodes > 1 && has_cpu) plan.cards.push_back(card);
  }
  const std::vector<std::uint32_t> ordinary = avoiding(allowed, topology.isolated);
  plan.floating_cpus = floating_cpus(topology, ordinary, plan);
  plan.other_cpus = avoiding(ordinary, polling_cpus(plan));
  note_sharing(topology, config, plan);
  note_distant_loops(topology, plan);
  return plan;
}

std::vector<std::uint32_t> CpuPlan::cpus_of(CpuRole role, std::uint32_t index) const {
  for (const Placement& p : placements) {
    if (p.role == role && p.index == index && p.is_pinned) return {p.cpu};
  }
  return is_loop(role) ? floating_cpus : other_cpus;
}

std::vector<std::uint32_t> cpus_to_isolate(const CpuPlan& plan) {
  if (!plan.starved.empty()) return {};
  std::vector<std::uint32_t> cpus = polling_cpus(plan);
  std::erase(cpus, 0U);
  return cpus;
}

std::string placement_name(const Placement& placement) {
  switch (placement.role) {
    case CpuRole::kIo:
      return absl::StrCat("io ", placement.index);
    case CpuRole::kConsensus:
      return "consensus";
    case CpuRole::kControl:
      return "control";
    case CpuRole::kBackground:
      return "log writer";
  }
  return "?";
}

std::string describe(const CpuPlan& plan, const Topology& topology) {
  std::string text;
  for (const Placement& p : plan.placements) {
    const Cpu* cpu = topology.find(p.cpu);
    absl::StrAppendFormat(&text, "%-10s  CPU %u", placement_name(p), p.cpu);
    if (cpu != nullptr) {
      absl::StrAppend(&text, "  (core ", cpu->core, cpu->thread > 0 ? ", SMT sibling" : "",
                      ", package ", cpu->package, ", NUMA node ", cpu->numa_node,
                      cpu->kind == CoreKind::kEfficiency ? ", E-core" : "",
                      std::ranges::binary_search(topology.isolated, p.cpu) ? ", isolated)" : ")");
    }
    text += '\n';
  }
  for (const CardLocation& card : plan.cards) {
    absl::StrAppend(&text, "card        ", card.address, "  (NUMA node ", card.numa_node, ")\n");
  }
  for (const std::string& line : plan.shared) absl::StrAppend(&text, "shared      ", line, "\n");
  for (const std::string& line : plan.warnings) absl::StrAppend(&text, "warning     ", line, "\n");
  return text;
}

}  // namespace ringroad
