// entry_copies: the least that an entry replicated to three nodes costs, its bytes copied three
// times, as they are into three logs. Each log is a window of `--kept` entries, written round and
// round; a batch is copied as a whole before the next, from one node's window to the next.
// Prints entries a second.
#include <cstring>
#include <vector>

#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"

int main(int argc, char** argv) {
  using namespace ringroad;
  std::size_t size = 256, batch = 256, kept = 256;
  double run_seconds = 1;
  int cpu = 0;
  args::App app{"Entries a second, each copied three times"};
  app.add_option("--size", size, "payload bytes of an entry")->capture_default_str();
  app.add_option("--batch", batch, "entries at a time")->capture_default_str();
  app.add_option("--kept", kept, "entries in each window, a multiple of the batch")
      ->capture_default_str();
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  app.add_option("--cpu", cpu, "where to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  perf::pin_to(cpu);

  const std::vector<unsigned char> source(size * batch, 0x5a);
  std::vector<std::vector<unsigned char>> logs(3, std::vector<unsigned char>(size * kept));
  std::size_t at = 0;
  const perf::Cost cost = perf::microbenchmark(run_seconds, [&] {
    for (int i = 0; i < 16; ++i) {
      const unsigned char* from = source.data();
      for (auto& log : logs) {
        unsigned char* to = log.data() + at * size;
        for (std::size_t entry = 0; entry < batch; ++entry) {
          std::memcpy(to + entry * size, from + entry * size, size);
        }
        perf::keep(to);
        from = to;
      }
      at = at + 2 * batch <= kept ? at + batch : 0;
    }
  });
  perf::print_result({{"value", static_cast<double>(16 * batch) / cost.seconds}});
  return 0;
}
