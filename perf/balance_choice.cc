// balance_choice: what a choice of load_balancer.h costs, through the library as a program calls
// it. The table is written here, for a node that is not there. Google Benchmark times one thread.
// With several, turns of a few milliseconds follow
// each other: in one all threads choose, and then each is alone. Prints one JSON object: the median
// nanoseconds a choice, of the thread that the others slow most, and what it takes alone.
// `busiest` is from busiest_share().
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "control/core/balancer.h"
#include "dataplane/client/load_balancer.h"
#include "dataplane/system/command_line.h"
#include "perf/dataplane_child.h"
#include "perf/microbenchmark.h"

namespace {

using namespace ringroad;
using perf::fail_call;

constexpr int kChoicesAtOnce = 1'024;
constexpr Nanos kTurn = milliseconds(5);
constexpr const char* kService = "inference";

// kService has an instance on each node. The others have one each, as far as the registry has room.
void write_services(InstanceTable& table, std::size_t nodes, std::uint32_t services) {
  control::Balancer balancer(NodeId{1}, {.slow_start = Nanos{0}});
  std::vector<control::BalanceMember> members;
  members.reserve(nodes);
  for (std::size_t id = 1; id <= nodes; ++id) {
    members.push_back({NodeId{static_cast<std::uint16_t>(id)}, ""});
  }
  balancer.set_members(members);
  balancer.set_links(kAllMembers);
  control::ServiceList list;
  for (std::uint32_t slot = 0; slot < kServiceSlots && slot + 1 < services + nodes; ++slot) {
    const std::string name = slot < nodes ? kService : "service-" + std::to_string(slot);
    list[name].push_back({slot, members[slot % nodes].id, "instance"});
  }
  balancer.services().set_services(list);
  balancer.tick(seconds(1));
  balancer.services().publish(table);
}

void write_table(const std::string& path, std::size_t nodes, std::uint32_t services) {
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || ::ftruncate(file, sizeof(BalanceFile)) != 0) fail_call(path.c_str());
  void* at = ::mmap(nullptr, sizeof(BalanceFile), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  ::close(file);
  if (at == MAP_FAILED) fail_call(path.c_str());
  BalanceTable* const table = &static_cast<BalanceFile*>(at)->nodes;
  if (services != 0) write_services(static_cast<BalanceFile*>(at)->services, nodes, services);
  control::NodeWeights weights{};
  std::fill_n(weights.begin(), nodes, 1.0f);
  const auto rows = std::make_unique<BalancePool>();
  const auto hash = control::build_hash(weights);
  rows->hash_version = table->write_hash(std::span<const std::uint8_t, kHashEntries>{hash});
  rows->known = rows->usable = rows->near =
      nodes == kNodesMax ? ~std::uint64_t{0} : balance_bit(nodes) - 1;
  rows->uses_model = 1;
  rows->rounds = control::build_rounds(weights);
  for (std::size_t i = 0; i < nodes; ++i) {
    rows->rows[i] = {.share = 1, .load = 0.01f * static_cast<float>(i), .service_ns = 1e6f};
  }
  table->write(*rows);
  ::munmap(at, sizeof(BalanceFile));
}

void choose_instances(int algorithm, std::uint64_t& choices) {
  char key[16] = {};
  const load_balancer_request_t request{
      .algorithm = algorithm, .session_keys = key, .key_len = sizeof key, .service = kService};
  for (int i = 0; i < kChoicesAtOnce; ++i, ++choices) {
    std::memcpy(key, &choices, sizeof choices);
    load_balancer_instance_t instance;
    if (load_balancer_select_instances(&request, &instance, 1) != 1) fail_call("a choice");
  }
}

void choose_some(int algorithm, std::uint64_t& choices) {
  char key[16] = {};
  for (int i = 0; i < kChoicesAtOnce; ++i) {
    const std::uint64_t session = choices + static_cast<std::uint64_t>(i);
    std::memcpy(key, &session, sizeof session);
    if (load_balancer_select_node(algorithm, key, sizeof key) == 0) fail_call("a choice");
  }
  choices += kChoicesAtOnce;
}

// Returns nanoseconds a choice.
double choose_until(Nanos end, int algorithm) {
  std::uint64_t choices = 0;
  const Nanos begin = read_clock(CLOCK_THREAD_CPUTIME_ID);
  do {
    choose_some(algorithm, choices);
  } while (monotonic_now() < end);
  const Nanos took = read_clock(CLOCK_THREAD_CPUTIME_ID) - begin;
  return static_cast<double>(took.count) / static_cast<double>(choices);
}

// The requests of the node that gets most, in even shares. Eight a node are under way at a time.
double busiest_share(int algorithm, std::size_t nodes) {
  constexpr std::uint64_t kTurns = 2'000;
  std::vector<double> counts(nodes + 1);
  std::vector<raft_node_id_t> chosen(8 * nodes);
  for (std::uint64_t turn = 0, key = 0; turn < kTurns; ++turn) {
    for (raft_node_id_t& node : chosen) {
      node = load_balancer_select_node(algorithm, &++key, sizeof key);
      ++counts.at(node);
    }
    for (const raft_node_id_t node : chosen)
      load_balancer_report_request_result(node, true, 1'000'000);
  }
  return std::ranges::max(counts) / (8 * kTurns);
}

struct Times {
  double with_others = 0, alone = 0;
};

// One of `threads` that begin together.
Times choose(int algorithm, std::size_t self, std::size_t threads, Nanos begin,
             double run_seconds) {
  const auto kinds = static_cast<std::int64_t>(threads) + 1;
  const auto turns = std::max(kinds, static_cast<std::int64_t>(run_seconds * 1e9) / kTurn.count);
  std::vector<double> with_others, alone;
  Nanos end = begin;
  for (std::int64_t turn = 0; turn < turns; ++turn) {
    end = end + kTurn;
    const std::int64_t kind = turn % kinds;  // 0: all; otherwise the thread before that number
    if (kind == 0) {
      with_others.push_back(choose_until(end, algorithm));
    } else if (kind == static_cast<std::int64_t>(self) + 1) {
      alone.push_back(choose_until(end, algorithm));
    } else {
      std::this_thread::sleep_for(std::chrono::nanoseconds((end - monotonic_now()).count));
    }
  }
  return {perf::quantile(with_others, 0.5), perf::quantile(alone, 0.5)};
}

}  // namespace

int main(int argc, char** argv) {
  int algorithm = 0;
  std::size_t nodes = 16;
  std::uint32_t services = 0;
  bool is_of_service = false;
  std::vector<int> cpus = {0};
  double run_seconds = 1;
  args::App app{"Nanoseconds a choice of a node"};
  app.add_option("--algorithm", algorithm, "0 to 4, as in load_balancer.h")
      ->check(args::range(0, 4));
  app.add_option("--nodes", nodes, "in the table")->check(args::range(1u, 64u));
  app.add_option("--services", services, "in the table")->check(args::range(0u, kServiceSlots));
  app.add_flag("--instances", is_of_service, "one thread chooses instances of a service instead");
  app.add_option("--cpu", cpus, "a thread on each");
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  const TemporaryFolder folder;
  if (folder.path().empty()) fail_call("mkdtemp");
  write_table(folder.path() + "/node-1-balance", nodes, services);
  ::setenv("RINGROAD_RUNTIME_DIR", folder.path().c_str(), 1);
  if (dist_net_init(1, nullptr, nullptr, nullptr) != DIST_NET_SUCCESS) fail_call("dist_net_init");
  if (load_balancer_init() != 0) fail_call("load_balancer_init");
  for (raft_node_id_t node = 1; node <= nodes; ++node) {
    load_balancer_report_request_result(node, true, 1'000'000);
  }
  const double busiest = busiest_share(algorithm, nodes);
  if (cpus.size() == 1) {
    perf::pin_to(cpus[0]);
    std::uint64_t choices = 0;
    const auto cost =
        is_of_service
            ? perf::microbenchmark(run_seconds, [&] { choose_instances(algorithm, choices); })
            : perf::microbenchmark(run_seconds, [&] { choose_some(algorithm, choices); });
    const double ns = cost.cpu_seconds * 1e9 / kChoicesAtOnce;
    perf::print_result({{"busiest", busiest}, {"value", ns}, {"alone", ns}});
    return 0;
  }
  std::vector<Times> times(cpus.size());
  std::vector<std::thread> threads;
  const Nanos begin = monotonic_now();
  for (std::size_t i = 0; i < cpus.size(); ++i) {
    threads.emplace_back([&, i] {
      perf::pin_to(cpus[i]);
      times[i] = choose(algorithm, i, cpus.size(), begin, run_seconds);
    });
  }
  for (std::thread& thread : threads) thread.join();
  const Times slowed = *std::ranges::max_element(
      times, {}, [](const Times& time) { return time.with_others / time.alone; });
  perf::print_result(
      {{"busiest", busiest}, {"value", slowed.with_others}, {"alone", slowed.alone}});
  return 0;
}
