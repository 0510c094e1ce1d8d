// Times a piece of single-threaded work with Google Benchmark, which chooses the number of
// iterations. BENCHMARK_OUT=FILE in the environment also writes its own report.
#pragma once

#include <benchmark/benchmark.h>

#include <string>
#include <vector>

#include "perf/program.h"

namespace ringroad::perf {

// Of one call. Cycles are those of the time stamp counter.
struct Cost {
  double seconds = 0, cpu_seconds = 0, cycles = 0;
};

// Shorter runs come first, so `work` is called more often than it is timed. Once in a process.
template <typename Work>
Cost microbenchmark(double seconds, Work work) {
  struct Reporter final : benchmark::BenchmarkReporter {
    bool ReportContext(const Context& /*context*/) override { return true; }
    void ReportRuns(const std::vector<Run>& runs) override {
      const auto calls = static_cast<double>(runs.front().iterations);
      cost = {runs.front().real_accumulated_time / calls, runs.front().cpu_accumulated_time / calls,
              runs.front().counters.at("cycles") / calls};
    }
    Cost cost;
  } reporter;
  int argc = 1;
  benchmark::Initialize(&argc, &program_invocation_name);
  benchmark::RegisterBenchmark(program_invocation_short_name,
                               [&work](benchmark::State& state) {
                                 const std::uint64_t began = __builtin_ia32_rdtsc();
                                 while (state.KeepRunning()) work();
                                 state.counters["cycles"] =
                                     static_cast<double>(__builtin_ia32_rdtsc() - began);
                               })
      ->MinTime(seconds)
      ->UseRealTime();
  benchmark::RunSpecifiedBenchmarks(&reporter);
  return reporter.cost;
}

}  // namespace ringroad::perf
