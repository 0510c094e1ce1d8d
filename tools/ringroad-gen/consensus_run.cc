#include "tools/ringroad-gen/consensus_run.h"

#include <iostream>
#include <optional>

#include "consensus/lcore/embedded_cluster.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/process/runtime.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/temporary_folder.h"
#include "tools/ringroad-gen/application_driver.h"
#include "tools/ringroad-gen/complaint.h"
#include "tools/ringroad-gen/consensus_result.h"
#include "tools/ringroad-gen/session.h"

namespace ringroad::gen {
namespace {

ConsensusLoad load_of(const Options& options, std::vector<NodeId> nodes) {
  ConsensusLoad load = options.consensus.load;
  load.nodes = std::move(nodes);
  load.size = options.sizes.smallest();
  load.rate_per_s = options.rate_per_s;
  load.warmup = options.warmup;
  load.duration = options.duration;
  load.seed = options.seed != 0 ? options.seed
                                : static_cast<std::uint64_t>(monotonic_now().count) ^
                                      std::uint64_t{read_machine().boot_id};
  load.clock = monotonic_now;
  return load;
}

class ConsensusSession final : public Session {
 public:
  ConsensusSession(ConsensusRole& role, ConsensusFacts facts, const Options& options,
                   std::function<void()> stop_traffic)
      : Session(role, options, std::move(stop_traffic)), role_(role), facts_(std::move(facts)) {}

 private:
  std::string heading() const override { return consensus_heading(facts_); }
  bool read() override { return role_.read(now_); }
  bool has_begun() const override { return now_.phase != ConsensusPhase::kOpening; }

  Figures take_line(std::uint64_t second) override {
    const ConsensusSnapshot before = std::exchange(before_, now_);
    if (now_.phase > ConsensusPhase::kMeasuring) return {};
    return consensus_progress(second, before, now_);
  }

  int conclude(double cpu_share) override {
    role_.snapshot(now_);
    const std::string& failure = role_.failure();
    if (!failure.empty()) {
      complain(failure);
    } else if (has_timed_out()) {
      complain(
          "no leader answered within --connect-timeout; look at: ringroad raft status, and whether "
          "a majority of the nodes is up (ringroad cluster status)");
    }
    if (now_.measured_from != Nanos{} && !tell(consensus_result(now_, facts_, cpu_share))) {
      return kExitFailed;
    }
    const ConsensusCounters& c = now_.counters;
    if (!failure.empty()) return c.refused > 0 ? kExitFailed : kExitUnreachable;
    if (has_timed_out()) return kExitUnreachable;
    if (c.wrong + c.missing > 0) return kExitUnverified;
    return c.unanswered > 0 ? kExitTimedOut : kExitOk;
  }

  ConsensusRole& role_;
  ConsensusFacts facts_;
  ConsensusSnapshot before_, now_;
};

int run_embedded(const Options& options) {
  std::optional<TemporaryFolder> temporary;
  consensus::EmbeddedOptions embedded;
  embedded.nodes = options.consensus.embedded;
  embedded.directory = options.consensus.folder;
  if (embedded.directory.empty()) {
    embedded.directory = temporary.emplace().path();
    if (embedded.directory.empty()) {
      return fail(kExitFailed,
                  absl::ErrnoToStatus(errno, "--folder: no temporary one can be made"));
    }
  }
  embedded.starts_eal = true;
  embedded.spin_us = options.spin_us;
  embedded.config.memory.mode = MemoryMode::kNone;
  embedded.config.consensus.flush_interval_us = options.consensus.flush_interval_us;
  std::vector<NodeId> nodes;
  for (std::size_t i = 1; i <= embedded.nodes; ++i) {
    nodes.emplace_back(static_cast<std::uint16_t>(i));
  }
  ConsensusFacts facts{.run = {.mode = Mode::kConsensus,
                               .is_inline = true,
                               .machine = read_machine(),  // before EAL pins this thread to one CPU
                               .medium = "rte_rings in one process, MTU 9000"},
                       .load = load_of(options, std::move(nodes)),
                       .embedded = embedded.nodes,
                       .folder = embedded.directory};
  const auto kernels = kernels_for(embedded.config);
  if (!kernels.ok()) return fail(kExitUsage, kernels.status());
  facts.run.machine.kernels = kernel_set_name((*kernels)->set);
  ConsensusRole role{facts.load};
  embedded.program = &role;
  embedded.seed = facts.load.seed;
  auto cluster = consensus::EmbeddedCluster::create(embedded);
  if (!cluster.ok()) return fail(kExitFailed, cluster.status());
  for (const auto& [node, text] : (*cluster)->take_events()) {
    if (text.starts_with("WARNING")) std::cerr << "node " << node.value << "   " << text << "\n";
  }
  std::atomic<bool> is_over{false};
  ConsensusSession session{role, std::move(facts), options, [&is_over] {
                             is_over = true;
                             is_over.notify_one();
                           }};
  session.start();
  is_over.wait(false);
  cluster->reset();
  return session.finish(absl::OkStatus());
}

int run_on_node(const Options& options) {
  const auto host = attach_to(options.node, options.spin_us);
  if (!host.ok()) return fail(exit_code_of(host.status()), host.status());
  const Surroundings& node = (*host)->node();
  ConsensusFacts facts{.run = {.mode = Mode::kConsensus,
                               .self = node.self,
                               .machine = read_machine(),
                               .medium = node.medium},
                       .load = load_of(options, {node.self})};
  facts.run.machine.kernels = node.kernels;
  facts.load.message_bytes_max = node.message_bytes_max;
  ConsensusRole role{facts.load};
  ConsensusSession session{role, std::move(facts), options, [&host] { (*host)->stop(); }};
  session.start();
  return session.finish((*host)->run(role));
}

}  // namespace

int run_consensus(const Options& options) {
  return options.consensus.embedded > 0 ? run_embedded(options) : run_on_node(options);
}

}  // namespace ringroad::gen
