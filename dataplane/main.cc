// ringroad-dataplane: owns a node's port and moves its messages. Reads one configuration file, says
// what it will take, takes it, and runs until it is told to stop.
//
// Exit codes: 0 stopped as asked, 1 failed, 2 the command line or the configuration is wrong.
#include <signal.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iostream>
#include <optional>
#include <thread>

#include "absl/strings/str_cat.h"
#include "consensus/lcore/consensus_threads.h"
#include "dataplane/config/config.h"
#include "dataplane/process/runtime.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "dataplane/system/service_notifier.h"
#include "dataplane/system/spare_descriptor.h"
#include "dataplane/system/stop_signals.h"
#include "drivers/factory.h"
#include "drivers/udp/routes.h"
#include "hugepages/eal.h"
#include "hugepages/heap.h"
#include "hugepages/heap_guard.h"

namespace {

using namespace ringroad;

constexpr int kFailed = 1;
constexpr int kUsage = 2;

using Stop = consensus::ConsensusThreads::Stop;

bool is_stop_signal(int number) {
  return number == SIGINT || number == SIGTERM || number == SIGUSR2;
}

void print_end(Runtime& runtime) {
  NodeReport report;
  if (runtime.report(report)) std::cerr << describe(report);
}

std::string ports_down_text(const NodeReport& report) {
  if (report.are_ports_up()) return "";
  if (!report.is_any_port_up()) return ", its port is down";
  return absl::StrCat(", port ", report.ports[0].is_up ? 1 : 0, " is down");
}

// "node 1 (demo): 2 of 3 links up", as systemctl status shows it.
std::string status_line(const NodeConfig& config, const NodeReport* report) {
  // Peers may have come and gone since the start.
  const std::uint64_t links = report == nullptr ? config.cluster_nodes.size() : report->link_count;
  std::uint64_t up = 0;
  for (std::uint64_t i = 0; report != nullptr && i < report->link_count; ++i) {
    up += report->links[i].state == LinkState::kUp ? 1 : 0;
  }
  return absl::StrCat("node ", config.local_node.node_id.value, " (", config.cluster_name,
                      "): ", up, " of ", links, " links up",
                      report == nullptr ? "" : ports_down_text(*report));
}

void tell(const std::vector<consensus::ConsensusThreads::Event>& events) {
  for (const auto& [node, text] : events) std::cerr << text << std::endl;
}

// Asks until it is done or the time is over. A second signal to stop ends that, too.
void wait_until(const std::function<bool()>& is_done, Nanos most, const sigset_t& signals) {
  constexpr timespec kPause{0, 1'000'000};
  const Nanos end = monotonic_now() + most;
  while (!is_done() && monotonic_now() < end) {
    if (is_stop_signal(sigtimedwait(&signals, nullptr, &kPause))) return;
  }
}

// Before the end: another node leads, a restart is announced, and no message's outcome is unknown.
void take_leave(Runtime& runtime, consensus::ConsensusThreads* consensus, Stop stop,
                const sigset_t& signals) {
  if (consensus != nullptr) {
    wait_until([=] { return consensus->hand_over(stop); }, seconds(1), signals);
  }
  wait_until([&runtime] { return runtime.finish_messages(); }, milliseconds(500), signals);
}

// DPDK's tap driver has the kernel send a real-time signal for each packet. Under traffic, a thread
// that takes them never waits long enough to time out.
void block_packet_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  for (int number = SIGRTMIN; number <= SIGRTMAX; ++number) sigaddset(&signals, number);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

// The thread that waits for signals until one says to stop; in between it looks after consensus,
// and tells the service manager how the node is, and that its loop still turns: only a loop that
// answers is alive.
void serve_signals(const sigset_t& signals, const NodeConfig& config, Runtime& runtime,
                   consensus::ConsensusThreads* consensus, ServiceNotifier& manager) {
  const Nanos pause = std::min(manager.ping_interval().value_or(seconds(1)), seconds(1));
  const timespec timeout{pause.count / 1'000'000'000, pause.count % 1'000'000'000};
  const bool looks = manager.is_heard() || consensus != nullptr;
  NodeReport report;
  block_packet_signals();
  int number = 0;
  for (;;) {
    number = sigtimedwait(&signals, nullptr, looks ? &timeout : nullptr);
    if (number < 0 && errno != EAGAIN) continue;
    if (is_stop_signal(number)) break;
    if (consensus != nullptr) tell(consensus->take_events());
    if (number < 0 && !manager.is_heard()) continue;
    if (!runtime.report(report)) continue;
    if (number == SIGUSR1) std::cerr << describe(report) << std::flush;
    if (manager.ping_interval()) manager.ping();
    manager.status(status_line(config, &report));
  }
  manager.stopping();
  take_leave(runtime, consensus, number == SIGUSR2 ? Stop::kRestart : Stop::kPlain, signals);
  runtime.stop();
}

// Without consensus, nothing grows toward the budget.
std::optional<std::uint64_t> heap_budget(const MemoryPlan& memory) {
  if (memory.consensus == 0) return std::nullopt;
  return memory.budgeted_bytes() - memory.buffer_bytes() - memory.base;
}

int run(const NodeConfig& config) {
  const sigset_t signals = block_stop_signals({SIGUSR1, SIGUSR2});
  raise_file_limit();
  ServiceNotifier manager;
  auto runtime = Runtime::create(
      config, {.on_event = [](const std::string& text) { std::cerr << text << std::endl; }});
  restart_without_hugepages(runtime.status());
  if (!runtime.ok()) return fail(kFailed, runtime.status());
  const RuntimePlan& plan = (*runtime)->plan();
  const std::jthread heap_guard = guard_heap(heap_budget(plan.memory), plan.cpus.other_cpus);
  auto started = consensus::ConsensusThreads::start(
      config, **runtime, [&](const char* step, std::uint64_t done, std::uint64_t total) {
        manager.extend_start(absl::StrCat(step, ": ", done, " of ", total), monotonic_now());
      });
  if (!started.ok()) return fail(kFailed, started.status());
  const std::unique_ptr<consensus::ConsensusThreads> consensus = *std::move(started);
  if (consensus != nullptr) tell(consensus->take_events());
  return_free_pages();  // recovery has read the log into memory of this thread
  std::cerr << describe(plan, config);
  std::cerr << print_capabilities((*runtime)->node().port());
  if (const Port* second = (*runtime)->second_port()) std::cerr << print_capabilities(*second);
  std::cerr << describe_security(config) << "ready    node " << config.local_node.node_id.value
            << " at " << to_string(config.local_node.bind_address, config.local_node.bind_port)
            << ", applications at " << config.host.socket << std::endl;
  manager.ready(status_line(config, nullptr));
  std::jthread signals_thread([&signals, &config, &consensus, &manager, raw = runtime->get()] {
    run_on(raw->plan().cpus.other_cpus);
    serve_signals(signals, config, *raw, consensus.get(), manager);
  });
  (*runtime)->run();
  if (consensus != nullptr) consensus->stop();
  print_end(**runtime);
  std::cerr << "stopped  node " << config.local_node.node_id.value << std::endl;
  return 0;
}

int run_command_line(int argc, char** argv) {
  args::App app{
      "Runs a Ringroad node: drives its port, maintains its links and serves local programs.\n\n"
      "  ringroad-dataplane --config node1.json          run until SIGTERM or ctrl-C\n"
      "  ringroad-dataplane --config node1.json --check  validate the file; exit code 0 or 2\n"
      "  ringroad-dataplane --config node1.json --plan   show the CPUs and memory it needs\n\n"
      "SIGUSR2 stops it for a restart, through which its agents keep their names and jobs.\n"
      "Prints its counters on SIGUSR1, and when it stops."};
  std::string path;
  bool check = false, print = false, plan_only = false, print_eal = false;
  app.add_option("-c,--config", path, "the node's JSON configuration file")->required();
  auto* modes = app.add_option_group("instead of running");
  modes->add_flag("--check", check, "read and check the configuration");
  modes->add_flag("--print-config", print, "print the full configuration, including defaults");
  modes->add_flag("--plan", plan_only, "print the CPUs and memory that the node needs");
  modes->add_flag("--print-eal", print_eal, "print the arguments DPDK would be started with");
  modes->require_option(0, 1);
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  auto config = read_config(path);
  if (!config.ok()) return fail(kUsage, config.status());
  if (auto status = check_fips(*config); !status.ok()) return fail(kUsage, status);
  if (print) {
    std::cout << print_config(*config) << "\n";
    return 0;
  }
  const auto kernels = kernels_for(*config, path);
  if (!kernels.ok()) return fail(kUsage, kernels.status());
  if (check) {
    if (const auto routes = udp_port::check_separate_routes(*config); !routes.ok())
      return fail(kFailed, routes);
    std::cout << path << ": ok\n";
    return 0;
  }
  if (plan_only || print_eal) {
    auto plan = plan_runtime(*config);
    if (!plan.ok()) return fail(kFailed, plan.status());
    if (plan_only) std::cout << describe(*plan, *config) << std::flush;
    if (!plan->lack.ok()) return fail(kFailed, plan->lack);
    if (print_eal) std::cout << print_eal_arguments(plan->eal_arguments) << "\n";
    return 0;
  }
  return run(*config);
}

}  // namespace

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, run_command_line); }
