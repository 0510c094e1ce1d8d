// crc_and_load: the least that finding something by a 16-byte key costs: DPDK's rte_hash_crc of the
// key, and a load from a table that fits the second-level cache and not the first. Each key depends
// on the load before it. Prints nanoseconds.
#include <rte_hash_crc.h>

#include <cstring>
#include <vector>

#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"

int main(int argc, char** argv) {
  using namespace ringroad;
  constexpr std::size_t kEntries = 64 * 1024;  // a power of two: finding the place is no division
  double run_seconds = 1;
  int cpu = 0;
  args::App app{"Nanoseconds for a hash of 16 bytes and a load"};
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  app.add_option("--cpu", cpu, "where to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  perf::pin_to(cpu);

  std::vector<std::uint32_t> table(kEntries);
  for (std::size_t i = 0; i < kEntries; ++i) table[i] = static_cast<std::uint32_t>(i * 7);
  std::uint64_t key[2] = {1, 2};
  const perf::Cost cost = perf::microbenchmark(run_seconds, [&] {
    for (int i = 0; i < 1'024; ++i) {
      const std::uint32_t hash = rte_hash_crc(key, sizeof key, 0);
      key[0] += table[hash % kEntries];
    }
    perf::keep(key);
  });
  perf::print_result({{"value", cost.cpu_seconds * 1e9 / 1'024}});
  return 0;
}
