#include "control/process/control_main.h"

#include <sched.h>
#include <csignal>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "asio/signal_set.hpp"
#include "control/process/control_process.h"
#include "control/state/cores.h"
#include "control/state/zones.h"
#include "control/tls/certificate.h"
#include "control/tls/tls_context.h"
#include "dataplane/aead/fips.h"
#include "dataplane/config/config.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/secret_memory.h"
#include "dataplane/system/spare_descriptor.h"

namespace ringroad::control {
namespace {

constexpr int kExitFailed = 1;
constexpr int kExitUsage = 2;

// Outlives the wait for each signal.
class Signals {
 public:
  Signals(asio::io_context& loop, ControlProcess& process, Log& log)
      : set_(loop, SIGINT, SIGTERM, SIGHUP), process_(process), log_(log) {
    wait();
  }

 private:
  void wait() {
    set_.async_wait([this](asio::error_code error, int number) {
      if (error) return;
      if (number == SIGHUP) {
        log_.info("SIGHUP: reading the configuration again");
        process_.reload();
        return wait();
      }
      log_.info("stopping", {{"signal", number == SIGINT ? "SIGINT" : "SIGTERM"}});
      process_.stop();
    });
  }

  asio::signal_set set_;
  ControlProcess& process_;
  Log& log_;
};

// The dataplane plans it into what is shared, and pins its own loops elsewhere while it can. On a
// hybrid processor the efficient cores are enough for this process, as far as it may use them.
absl::Status take_cpu(const std::optional<std::uint32_t>& wanted) {
  if (!wanted) {
    const auto mask = allowed_cpus();
    if (!mask.ok()) return mask.status();
    const std::vector<std::uint32_t> ordinary = avoiding(*mask, isolated_cpus());
    std::vector<std::uint32_t> efficient;
    std::ranges::set_intersection(ordinary, efficient_cpus(), std::back_inserter(efficient));
    const std::vector<std::uint32_t>& cpus = efficient.empty() ? ordinary : efficient;
    if (cpus != *mask) run_on(cpus);
    return absl::OkStatus();
  }
  cpu_set_t cpus;
  CPU_ZERO(&cpus);
  CPU_SET(*wanted, &cpus);
  if (sched_setaffinity(0, sizeof cpus, &cpus) == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "/cpu/control: ", *wanted, ": this process cannot run there: ", std::strerror(errno),
      "; fix: one of those that taskset -cp $$ prints"));
}

int run_process(const std::string& file, const NodeConfig& config) {
  raise_file_limit();
  if (auto status = take_cpu(config.cpu.control); !status.ok()) return fail(kExitUsage, status);
  asio::io_context loop(1);
  const auto log = Log::to_stderr(config.control);
  // A plain node may have a key, too, for those who ask from other machines.
  const bool are_keys_apart = keep_private_keys_apart();
  if (config.security.tls_enabled && !(are_keys_apart && can_protect_more())) {
    log->warning("secrets may reach the swap disk, since no more memory can be locked; fix: " +
                 Advice().raise(Advice::Limit::kLockedMemory));
  }
  ControlProcess process(loop, {.config_file = file, .config = config, .version = RINGROAD_VERSION},
                         *log);
  if (auto status = process.start(); !status.ok()) return fail(kExitFailed, status);
  const Signals signals(loop, process, *log);
  loop.run();
  log->info("stopped");
  return 0;
}

}  // namespace

int control_main(int argc, char** argv) {
  args::App app(
      "The control process of one Ringroad node. It serves the ringroad command on the control\n"
      "socket and metrics over HTTP, applies configuration changes at run time, and reports\n"
      "this node's health to the other nodes' control processes.\n\n"
      "It can start before the dataplane, and attaches once that is running. Links and\n"
      "messages keep working while the control process is down.");
  app.footer(
      "Signals: SIGINT and SIGTERM stop it; SIGHUP reloads the configuration file and applies\n"
      "the changes that need no restart.\n"
      "Query it with:\n"
      "  ringroad cluster status    ringroad node show    ringroad doctor\n"
      "Exit codes: 0 stopped on request, 1 failed, 2 invalid command line or configuration.");
  std::string file;
  bool check = false;
  app.add_option("-c,--config", file,
                 "the node's JSON configuration file, shared with the dataplane")
      ->required()
      ->type_name("FILE");
  app.add_flag("--check", check, "validate the configuration and exit");
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  const auto config = read_config(file);
  if (!config.ok()) return fail(kExitUsage, config.status());
  if (const std::string fault = config->security.fips ? use_fips_alone() : ""; !fault.empty()) {
    return fail(kExitUsage, absl::FailedPreconditionError("/security/tls/fips: " + fault));
  }
  if (config->security.post_quantum == PostQuantum::kRequired && !has_post_quantum()) {
    return fail(kExitUsage, absl::FailedPreconditionError(kNoPostQuantum));
  }
  if (check) {
    std::cout << file << ": right: node " << config->local_node.node_id.value << " of cluster "
              << config->cluster_name << ", control socket " << config->control.socket << "\n";
    for (const std::string& warning : zone_warnings(*config)) {
      std::cerr << "ringroad-control: warning: " << warning << "\n";
    }
    return 0;
  }
  try {
    return run_process(file, *config);
  } catch (const std::exception& error) {
    return fail(kExitFailed, absl::InternalError(error.what()));
  }
}

}  // namespace ringroad::control
