// raft_step: what the Raft core itself costs. Cores only, in one thread: N nodes hand each other
// their messages directly, a write is durable as soon as it is asked for, applying does nothing.
// The leader is given a batch whenever all before it is committed; every payload is copied into
// each node's log, as it is from the wire.
//
// Prints one JSON object: entries a second, and the number of allocations for each. These are calls
// of operator new and chunks for payloads. Memory that grows only at first has grown before the
// counting begins.
#include <memory>
#include <vector>

#include "consensus/core/raft.h"
#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"
#include "tests/sim/operator_new.h"
#include "tests/unit/consensus/ready_loop.h"

namespace {

using namespace ringroad;
using namespace ringroad::raft;

std::uint64_t allocations = 0;

class Cores {
 public:
  Cores(std::uint16_t count, std::uint64_t kept_entries) : kept_entries_(kept_entries) {
    Restored restored;
    for (std::uint16_t i = 1; i <= count; ++i) restored.snapshot.conf.voters.insert(NodeId{i});
    for (std::uint16_t i = 1; i <= count; ++i) {
      Config config;
      config.id = NodeId{i};
      nodes_.push_back(std::make_unique<Raft>(config, restored, Prng{i}, now_));
    }
    leader().campaign();
    settle();
  }

  Raft& leader() { return *nodes_.front(); }
  std::uint64_t applied() { return leader().log().applied().value; }
  bool propose(std::span<const Entry> batch) { return leader().propose(batch) == StepResult::kOk; }

  // Until nobody has anything left to do.
  void settle() {
    raft::test::settle(
        nodes_, [](auto& node) -> Raft& { return *node; },
        [this](auto& node) {
          loop_.carry_out(
              *node, node->ready(),
              [this](const Message& m) { (void)nodes_[m.to.value - 1]->step(m); },
              [](const Entry&) {});
        });
  }

  // Runs heartbeats and other timers, and compacts the logs.
  void pass_time() {
    now_ = now_ + milliseconds(1);
    for (auto& node : nodes_) {
      node->tick(now_);
      const Log& log = node->log();
      if (log.applied().value > log.compacted().value + 2 * kept_entries_) {
        node->compact(Index{log.applied().value - kept_entries_});
      }
    }
  }

  std::uint64_t chunk_allocations() {
    std::uint64_t sum = 0;
    for (auto& node : nodes_) sum += node->arena().allocations();
    return sum;
  }

 private:
  std::uint64_t kept_entries_;
  Nanos now_ = seconds(1);
  std::vector<std::unique_ptr<Raft>> nodes_;
  raft::test::ReadyLoop loop_;
};

}  // namespace

int main(int argc, char** argv) {
  std::uint16_t nodes = 3;
  std::uint32_t size = 256, batch = 256, kept = 0;
  double run_seconds = 1;
  args::App app{"Entries a second through Raft cores, without network and disk"};
  app.add_option("--nodes", nodes, "1 to 64")->check(args::range(1, 64))->capture_default_str();
  app.add_option("--size", size, "payload bytes of an entry")->capture_default_str();
  app.add_option("--batch", batch, "entries proposed at a time")
      ->check(args::range(1, 65'536))
      ->capture_default_str();
  app.add_option("--kept", kept, "entries a log keeps behind what is applied")
      ->capture_default_str();
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  ringroad::sim::on_operator_new([](std::size_t) { ++allocations; });
  Cores cores{nodes, kept};
  const std::vector<std::byte> payload(std::size_t{size} * batch, std::byte{0x5a});
  std::vector<Entry> entries(batch);
  for (std::uint32_t i = 0; i < batch; ++i) {
    entries[i].data = payload.data() + std::size_t{size} * i;
    entries[i].size_bytes = size;
  }
  std::uint64_t refused = 0;
  const auto run = [&](std::uint32_t batches) {
    for (std::uint32_t i = 0; i < batches; ++i) {
      refused += cores.propose(entries) ? 0 : 1;
      cores.settle();
      cores.pass_time();
    }
  };
  run(200);
  const std::uint64_t applied_before = cores.applied();
  const std::uint64_t chunks_before = cores.chunk_allocations();
  std::uint64_t proposed = 0, allocated = 0;
  const perf::Cost cost = perf::microbenchmark(run_seconds, [&] {
    const std::uint64_t allocations_before = allocations;
    run(16);
    allocated += allocations - allocations_before;
    proposed += std::uint64_t{16} * batch;
  });
  allocated += cores.chunk_allocations() - chunks_before;
  const auto applied = static_cast<double>(cores.applied() - applied_before);
  perf::print_result({{"value", 16 * static_cast<double>(batch) / cost.seconds},
                      {"allocations_per_entry", static_cast<double>(allocated) / applied}});
  const bool is_whole = refused == 0 && applied == static_cast<double>(proposed);
  return is_whole ? 0 : perf::fail("some entries were refused, or not applied");
}
