// Load on the registry of real nodes, recorded and judged:
//
//   registry-history load --output FILE [--seed N] [--rate N] [--handles N] [--pause-us N]
//   SOCKET...
//     runs until SIGTERM; says "ready" once the probe was answered; then reads every key again and
//     writes the history (recorded_history.h). 1 when a key could not be read.
//   registry-history bulk SOCKET...
//     large writes at each node until SIGTERM: fills logs.
//   registry-history check FILE
//     prints its judgement as JSON: whether the history is linearizable, counts, and the gaps in
//     the probe's acknowledged writes. 1 when it is not linearizable, with the contradiction.
#include <signal.h>

#include <atomic>
#include <charconv>
#include <fstream>
#include <iostream>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "tests/e2e/consensus/registry_load.h"
#include "tests/sim/history/linearizability.h"

namespace ringroad::e2e {
namespace {

constexpr Nanos kUnavailable = milliseconds(100);
constexpr std::size_t kBulkBytes = 32 * 1024;
constexpr std::uint32_t kBulkTimeoutMs = 1'000;
constexpr std::uint64_t kStepsMaxPerKey = 5'000'000;

struct Arguments {
  std::string output;
  LoadOptions load;
};

std::uint64_t number_of(const std::string& text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size()) {
    throw std::runtime_error(absl::StrCat(text, " is no number"));
  }
  return number;
}

Arguments read_arguments(std::span<char*> words) {
  Arguments arguments;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string word = words[i];
    const bool is_option = word.starts_with("--");
    if (is_option && ++i == words.size()) throw std::runtime_error(word + " needs a value");
    if (!is_option) {
      arguments.load.sockets.push_back(word);
    } else if (word == "--output") {
      arguments.output = words[i];
    } else if (word == "--seed") {
      arguments.load.seed = number_of(words[i]);
    } else if (word == "--rate") {
      arguments.load.probe_rate = static_cast<std::uint32_t>(number_of(words[i]));
    } else if (word == "--handles") {
      arguments.load.probe_handles = static_cast<std::uint32_t>(number_of(words[i]));
    } else if (word == "--pause-us") {
      arguments.load.work_pause = microseconds(static_cast<std::int64_t>(number_of(words[i])));
    } else {
      throw std::runtime_error(word + " is no option");
    }
  }
  return arguments;
}

sigset_t end_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

bool wait_for_end(std::int64_t ms) {
  const sigset_t signals = end_signals();
  const timespec patience{ms / 1'000, ms % 1'000 * 1'000'000};
  return sigtimedwait(&signals, nullptr, &patience) > 0;
}

int load(const Arguments& arguments) {
  RegistryLoad running(arguments.load);
  running.start();
  bool is_over = false;
  while (!is_over && running.acknowledged() == 0) is_over = wait_for_end(10);
  std::cerr << "ready" << std::endl;
  while (!is_over) is_over = wait_for_end(1'000);
  const bool was_read = running.stop();
  std::ofstream file(arguments.output);
  const std::vector<RecordedOperation> records = running.records();
  for (const RecordedOperation& record : records) file << line_of(record) << "\n";
  std::cerr << "recorded " << records.size() << " operations; of " << running.probes_due()
            << " probes due, " << running.probes_left_out() << " found no free handle" << std::endl;
  if (!was_read) std::cerr << "a key could not be read in the end" << std::endl;
  return was_read && file.flush() ? 0 : 1;
}

int fill_logs(const Arguments& arguments) {
  std::atomic<bool> is_ending = false;
  std::vector<std::thread> threads;
  for (std::size_t i = 0; i < arguments.load.sockets.size(); ++i) {
    threads.emplace_back([&, i] {
      RegistryClient client(static_cast<std::uint32_t>(i + 1), arguments.load.sockets[i],
                            kBulkBytes);
      while (!is_ending) client.put(absl::StrCat("bulk/", i), kBulkTimeoutMs);
    });
  }
  while (!wait_for_end(1'000)) {
  }
  is_ending = true;
  for (std::thread& thread : threads) thread.join();
  return 0;
}

std::vector<RecordedOperation> read_history(const std::string& path) {
  std::ifstream file(path);
  std::vector<RecordedOperation> operations;
  for (std::string line; std::getline(file, line);) {
    auto operation = parse_line(line);
    if (!operation) throw std::runtime_error(absl::StrCat("no operation: ", line));
    operations.push_back(std::move(*operation));
  }
  if (operations.empty()) throw std::runtime_error(absl::StrCat(path, " holds no operations"));
  return operations;
}

int judge(const std::string& path) {
  const std::vector<RecordedOperation> operations = read_history(path);
  std::uint64_t counts[3] = {}, probes = 0;
  for (const RecordedOperation& operation : operations) {
    ++counts[static_cast<std::size_t>(operation.outcome)];
    probes += operation.key.starts_with(kProbePrefix);
  }
  const NumberedHistory numbered = history_of(operations);
  const auto violation = sim::check(numbered.history, {.steps_max_per_key = kStepsMaxPerKey});
  if (violation) {
    std::cerr << "in " << numbered.keys[violation->key] << ": " << violation->account;
  }
  std::cout << "{\"linearizable\": " << (violation ? "false" : "true")
            << ", \"operations\": " << operations.size() << ", \"keys\": " << numbered.keys.size()
            << ", \"probes\": " << probes << ", \"ok\": " << counts[0]
            << ", \"refused\": " << counts[1] << ", \"unknown\": " << counts[2] << ", \"gaps\": [";
  const std::vector<Gap> gaps = gaps_of(operations, kUnavailable);
  for (std::size_t i = 0; i < gaps.size(); ++i) {
    std::cout << (i == 0 ? "[" : ", [") << gaps[i].from.count << ", " << gaps[i].until.count << "]";
  }
  std::cout << "]}" << std::endl;
  return violation ? 1 : 0;
}

int run(std::span<char*> words) {
  const std::string mode = words.empty() ? "" : words[0];
  if (mode == "check" && words.size() == 2) return judge(words[1]);
  const bool loads = mode == "load" || mode == "bulk";
  const Arguments arguments = read_arguments(loads ? words.subspan(1) : std::span<char*>{});
  if (!loads || arguments.load.sockets.empty() || (mode == "load" && arguments.output.empty())) {
    std::cerr << "usage: registry-history load --output FILE [--seed N] [--rate N] [--handles N]\n"
                 "       [--pause-us N] SOCKET... | bulk SOCKET... | check FILE\n";
    return 2;
  }
  // Blocked before there are threads, all of which inherit it.
  const sigset_t signals = end_signals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signal(SIGPIPE, SIG_IGN);
  return mode == "load" ? load(arguments) : fill_logs(arguments);
}

}  // namespace
}  // namespace ringroad::e2e

int main(int argc, char** argv) {
  try {
    return ringroad::e2e::run(std::span(argv, static_cast<std::size_t>(argc)).subspan(1));
  } catch (const std::exception& error) {
    std::cerr << "registry-history: " << error.what() << "\n";
    return 1;
  }
}
