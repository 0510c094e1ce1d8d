// ringroad-gen: sends, receives and verifies messages between nodes, and measures them; as a
// program of a running node, or hosting a node in this process (--inline).

#include <unistd.h>

#include <algorithm>

#include "dataplane/system/program.h"
#include "dataplane/system/prompt_thread.h"
#include "dataplane/system/stop_signals.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gen/application_driver.h"
#include "tools/ringroad-gen/complaint.h"
#include "tools/ringroad-gen/consensus_run.h"
#include "tools/ringroad-gen/inline_host.h"
#include "tools/ringroad-gen/options.h"
#include "tools/ringroad-gen/qualifier.h"
#include "tools/ringroad-gen/session.h"
#include "tools/ringroad-gen/traffic_plan.h"

namespace ringroad {
extern const std::string_view kReportPageText;  // report_page.py
}  // namespace ringroad

namespace {

using namespace ringroad;
using namespace ringroad::gen;

// Returns only if Python does not start.
int write_report(const ReportOptions& report) {
  const std::string script{kReportPageText};
  const std::string page = report.output.empty() ? report.folder + "/report.html" : report.output;
  execlp("python3", "python3", "-ISXutf8", "-c", script.c_str(), report.folder.c_str(),
         page.c_str(), nullptr);
  return fail(kExitFailed, absl::ErrnoToStatus(errno, "report needs python3"));
}

// A link needs the peer's replies, so a run over a null port would only wait for its timeout.
absl::Status check_port(const Options& options, Host& host) {
  const NodeId self = host.node().self;
  const auto is_self = [self](NodeId node) { return node == self; };
  const bool stays = !options.to_all && std::ranges::all_of(options.to, is_self);
  if (options.mode == Mode::kSink || stays || !host.discards_packets()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      cat("node ", self.value,
          " has a null port, which discards all packets: no peer replies, so no link comes up\n"
          "  fix: to measure the send path without a card, connect two nodes by memif ports\n"
          "       to measure the node without its port: ringroad gen run --to ",
          self.value, "\n       see null-and-tap.md in the manual"));
}

int run_traffic(const Options& options, Host& host) {
  if (auto status = check_port(options, host); !status.ok()) return fail(kExitUsage, status);
  auto plan = plan_traffic(options, host.node());
  if (!plan.ok()) return fail(kExitUsage, plan.status());
  if (auto status = host.start(); !status.ok()) return fail(kExitFailed, status);
  if (options.mode == Mode::kQualify) {
    Qualifier qualifier{options, plan->facts, host};
    qualifier.start();
    return qualifier.finish(host.run(qualifier.role()));
  }
  TrafficRole role{std::move(plan->role)};
  TrafficSession session{role, std::move(plan->facts), options, [&host] { host.stop(); }};
  session.start();
  return session.finish(host.run(role));
}

int run_command_line(int argc, char** argv) {
  const auto parsed = read_options(argc, argv);
  if (const int* code = std::get_if<int>(&parsed)) return *code;
  const Options& options = std::get<Options>(parsed);
  if (!options.report.folder.empty()) return write_report(options.report);
  block_stop_signals();
  use_exact_timers();
  if (options.mode == Mode::kConsensus) return run_consensus(options);
  const auto host =
      options.is_inline ? host_inline(options) : attach_to(options.node, options.spin_us);
  if (host.ok()) return run_traffic(options, **host);
  return fail(options.is_inline ? kExitUsage : exit_code_of(host.status()), host.status());
}

}  // namespace

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, run_command_line); }
