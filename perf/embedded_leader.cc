// embedded_leader: how long a cluster commits nothing when its leader goes, in an embedded cluster
// (whole nodes, real frames, links and logs, one process) at the default timers.
//
//   failover  the leader is killed, again and again; each time from the kill to the first commit of
//             something that was asked after it. Open loop, 2,000 writes a second.
//   transfer  leadership is handed over under a closed loop's load, once the logs have grown; each
//             time the longest gap between two commits from the order until the new leader has
//             committed a thousand.
//
// Before each the cluster is whole and caught up again. At the end all keys are read back: a lost
// write fails the run. Prints one JSON object: p50, p99 and the longest, in ns.
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "consensus/lcore/consensus_lcore.h"
#include "consensus/lcore/embedded_cluster.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/temporary_folder.h"
#include "perf/program.h"
#include "tests/pmd/eal_start.h"
#include "tools/ringroad-gen/consensus_role.h"

namespace {

using namespace ringroad;

struct Failed {
  std::string why;
};

template <typename Condition>
void await(Condition condition, const std::string& what, Nanos patience = seconds(20)) {
  const Nanos until = monotonic_now() + patience;
  while (!condition()) {
    if (monotonic_now() > until) throw Failed{what + " did not happen in time"};
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

class Bench {
 public:
  Bench(const gen::ConsensusLoad& load, ConsensusMode mode, const std::string& folder)
      : role_(load) {
    consensus::EmbeddedOptions options;
    options.nodes = load.nodes.size();
    options.directory = folder;
    options.config.consensus.mode = mode;
    options.program = &role_;
    options.seed = load.seed;
    auto cluster = consensus::EmbeddedCluster::create(options);
    if (!cluster.ok()) throw Failed{std::string{cluster.status().message()}};
    cluster_ = *std::move(cluster);
    await([&] { return read().counters.answered > 100; }, "a first write");
  }

  Nanos fail_over() {
    await([&] { return is_whole(); }, "that all nodes are there and caught up");
    NodeId leader;  // in the Byzantine mode there is none between two turns
    await([&] { return (leader = cluster_->leader()) != kNoNode; }, "a leader");
    const Nanos at = watch();
    cluster_->kill(leader);
    cluster_->loop().call([&] { role_.on_node_gone(leader); });
    await([&] { return seen().resumed.has_value(); }, "a commit after the leader's death");
    const Nanos took = *seen().resumed - at;
    if (auto status = cluster_->restart(leader); !status.ok()) {
      throw Failed{std::string{status.message()}};
    }
    cluster_->loop().call([&] { role_.on_node_back(leader); });
    return took;
  }

  Nanos hand_over() {
    await([&] { return is_whole(); }, "that all nodes are there and caught up");
    const NodeId leader = cluster_->leader();
    const NodeId next{static_cast<std::uint16_t>(leader.value % cluster_->size() + 1)};
    watch();
    cluster_->transfer_leader(leader, next);
    await([&] { return cluster_->leader() == next; }, "the new leader");
    await([&] { return seen().resumed.has_value(); }, "a commit by it");
    const std::uint64_t enough = read().counters.answered + 1'000;
    await([&] { return read().counters.answered >= enough; }, "a thousand commits by it");
    return seen().longest_gap;
  }

  // Until logs have grown as far as they do, into memory that is new until then; on a slow disk,
  // for as long as a person waits.
  void warm_up() {
    constexpr std::uint64_t kWrites = 1'000'000;
    const Nanos enough = monotonic_now() + seconds(30);
    await([&] { return read().counters.answered > kWrites || monotonic_now() > enough; },
          "the warm-up", seconds(60));
  }

  void finish() {
    role_.stop();
    await([&] { return role_.done(); }, "the end of the load", seconds(60));
    const gen::ConsensusCounters counters = read().counters;
    if (!role_.failure().empty()) throw Failed{role_.failure()};
    if (counters.checked == 0 || counters.missing + counters.wrong > 0) {
      throw Failed{"writes that were acknowledged are lost"};
    }
  }

 private:
  gen::ConsensusSnapshot read() {
    gen::ConsensusSnapshot snapshot;
    cluster_->loop().call([&] { role_.snapshot(snapshot); });
    return snapshot;
  }
  Nanos watch() {
    Nanos at;
    cluster_->loop().call([&] {
      at = monotonic_now();
      role_.begin_watch(at);
    });
    return at;
  }
  gen::CommitWatch seen() {
    gen::CommitWatch watch;
    cluster_->loop().call([&] { watch = role_.watch(); });
    return watch;
  }
  // All follow one leader, which commits, and are not far behind.
  bool is_whole() {
    const NodeId leader = cluster_->leader();
    if (leader == kNoNode) return false;
    const ConsensusCounts there = cluster_->counts(leader);
    for (std::size_t i = 1; i <= cluster_->size(); ++i) {
      const ConsensusCounts here = cluster_->counts(NodeId{static_cast<std::uint16_t>(i)});
      if (here.leader != leader || here.behind_for > Nanos{}) return false;
      if (here.applied_index + 1'000 < there.applied_index) return false;
    }
    return true;
  }

  gen::ConsensusRole role_;
  std::unique_ptr<consensus::EmbeddedCluster> cluster_;
};

int run(bool is_failover, ConsensusMode mode, std::uint32_t times, std::uint16_t nodes,
        const std::string& folder, std::uint64_t seed) {
  gen::ConsensusLoad load;
  for (std::uint16_t i = 1; i <= nodes; ++i) load.nodes.emplace_back(i);
  load.clients = is_failover ? 8 : 4;
  load.depth = is_failover ? 256 : 32;
  load.rate_per_s = is_failover ? 2'000 : 0;
  load.duration = seconds(3'600);                    // until it is told to stop
  load.spreads = mode == ConsensusMode::kByzantine;  // its leaders take turns
  load.clock = monotonic_now;
  load.seed = seed;
  std::vector<double> took;
  try {
    Bench bench(load, mode, folder);
    if (!is_failover) bench.warm_up();
    for (std::uint32_t i = 0; i < times; ++i) {
      const Nanos gap = is_failover ? bench.fail_over() : bench.hand_over();
      took.push_back(static_cast<double>(gap.count));
      if ((i + 1) % 50 == 0) std::fprintf(stderr, "%u of %u\n", i + 1, times);
    }
    bench.finish();
  } catch (const Failed& failed) {
    return perf::fail("after " + std::to_string(took.size()) + " times: " + failed.why);
  }
  perf::print_result({{"p50_ns", perf::quantile(took, 0.5)},
                      {"p99_ns", perf::quantile(took, 0.99)},
                      {"max_ns", perf::quantile(took, 1)}});
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  std::string folder = std::filesystem::temp_directory_path().string();
  std::uint32_t times = 0;
  std::uint16_t nodes = 3;
  std::uint64_t seed = 1;
  args::App app{"How long a cluster commits nothing when its leader is killed, or hands over"};
  app.require_subcommand(1);
  auto* failover = app.add_subcommand("failover", "kill the leader");
  auto* transfer = app.add_subcommand("transfer", "hand leadership over");
  bool is_byzantine = false;
  failover->add_flag("--byzantine", is_byzantine, "in that mode; it takes --nodes 4 or more");
  for (args::App* command : {failover, transfer}) {
    command->add_option("--times", times, "how often (default: 200 kills, 100 transfers)");
    command->add_option("--nodes", nodes, "of the cluster")
        ->check(args::range(3, 9))
        ->capture_default_str();
    command->add_option("--folder", folder, "for the logs")->capture_default_str();
    command->add_option("--seed", seed, "of nodes and load")->capture_default_str();
  }
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  if (times == 0) times = failover->parsed() ? 200 : 100;
  const std::string memory = std::to_string(256 * nodes);
  if (!start_eal(argv[0], {"--no-huge", "-m", memory})) return 1;
  const TemporaryFolder own(folder);
  if (own.path().empty()) return perf::fail("no directory can be made in " + folder);
  const int code =
      run(failover->parsed(), is_byzantine ? ConsensusMode::kByzantine : ConsensusMode::kRaft,
          times, nodes, own.path(), seed);
  rte_eal_cleanup();
  return code;
}
