// bounce: two threads on two CPUs hand a cache line there and back: the floor under any round trip
// between them. Prints the round trip's p50 in nanoseconds, measured with the TSC, and the share of
// the time in round trips above 250 us. In that time the machine had taken a CPU away, and all
// programs on it were late.
#include <x86intrin.h>

#include <atomic>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "dataplane/base/histogram.h"
#include "dataplane/system/command_line.h"
#include "perf/program.h"

namespace {

using namespace ringroad;

constexpr double kHeldUpNs = 250'000;

// The line: odd numbers are for the echo, even ones come back; 0 ends it.
struct alignas(128) Line {
  std::atomic<std::uint64_t> turn{2};
};

// Waits until the line holds something else than `last`. A hung or descheduled partner only delays.
std::uint64_t await_change(const Line& line, std::uint64_t last) {
  for (;;) {
    const std::uint64_t turn = line.turn.load(std::memory_order_acquire);
    if (turn != last) return turn;
    _mm_pause();
  }
}

void echo(Line& line, int cpu) {
  perf::pin_to(cpu);
  for (std::uint64_t last = 2;;) {
    const std::uint64_t turn = await_change(line, last);
    if (turn == 0) return;
    last = turn + 1;
    line.turn.store(last, std::memory_order_release);
  }
}

}  // namespace

int main(int argc, char** argv) {
  int cpu_a = 0, cpu_b = 1;
  double seconds = 1;
  args::App app{"two threads bounce a cache line: nanoseconds there and back"};
  app.add_option("--cpu-a", cpu_a);
  app.add_option("--cpu-b", cpu_b);
  app.add_option("--seconds", seconds)->check(args::range(0.01, 60.0));
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  if (cpu_a == cpu_b) {
    return perf::fail("--cpu-a and --cpu-b must differ: on one CPU nothing bounces");
  }

  Line line;
  std::thread partner(echo, std::ref(line), cpu_b);
  perf::pin_to(cpu_a);
  const auto cycles = std::make_unique<Histogram>();
  std::vector<std::uint64_t> slow;  // round trips that may have been held up
  const std::uint64_t start_cycles = __rdtsc();
  std::uint64_t last = 2;
  const double took_s = perf::run_for(seconds, [&] {
    for (int i = 0; i < 256; ++i) {
      const std::uint64_t sent = __rdtsc();
      line.turn.store(last + 1, std::memory_order_release);
      last = await_change(line, last + 1);
      const std::uint64_t took = __rdtsc() - sent;
      cycles->record(took);
      if (took > 100'000) slow.push_back(took);
    }
  });
  const auto all_cycles = static_cast<double>(__rdtsc() - start_cycles);
  const double ns_per_cycle = took_s * 1e9 / all_cycles;
  line.turn.store(0, std::memory_order_release);
  partner.join();

  double held_up_cycles = 0;
  for (const std::uint64_t took : slow) {
    if (static_cast<double>(took) * ns_per_cycle > kHeldUpNs) {
      held_up_cycles += static_cast<double>(took);
    }
  }
  perf::print_result({{"p50_ns", static_cast<double>(cycles->quantile(0.5)) * ns_per_cycle},
                      {"held_up_share", held_up_cycles / all_cycles}});
  return 0;
}
