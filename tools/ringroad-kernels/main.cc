// ringroad-kernels: which of the dataplane's inner loops run on this machine, whether they are
// right here, and how fast.
#include <csignal>
#include <iostream>

#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "tools/ringroad-kernels/commands.h"

namespace {

using namespace ringroad;
using namespace ringroad::kernels_tool;

constexpr char kAbout[] = R"(Shows which kernels this machine supports, and which a node uses.

Kernels are the loops that copy a message into its frame and checksum it on the way. They
are written for four instruction sets: portable (any x86-64 since 2009), avx2-pclmul,
avx2 and avx512. A node uses the widest set that its CPU supports. To choose another:

  "dataplane": {"kernels": "avx2"}     in its configuration
  RINGROAD_KERNELS=avx2                in its environment, which takes precedence)";

constexpr char kEnd[] = R"(Examples:
  ringroad-kernels                             the sets, and what the CPU lacks for them
  ringroad-kernels --check && echo ok          verify them on a new CPU model
  ringroad-kernels --measure                   is the wider set the faster one here?
  ringroad-kernels --json | jq -r .chosen      for scripts

Exit codes:
  0 ok   1 a kernel failed the check   2 wrong usage, or invalid RINGROAD_KERNELS)";

int run_command_line(int argc, char** argv) {
  bool is_json = false, checks = false, measures = false;
  args::App app{kAbout, "ringroad-kernels"};
  app.footer(kEnd);
  app.add_flag("--json", is_json, "print one JSON object");
  auto* modes = app.add_option_group("instead of the list");
  modes->add_flag("--check", checks,
                  "check each set that this CPU supports against the reference code");
  modes->add_flag("--measure", measures,
                  "measure each set's throughput, compared with memcpy and ISA-L's CRC");
  modes->require_option(0, 1);
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  if (checks) return check(all_kernels(), is_json, std::cout);
  if (measures) return measure(all_kernels(), is_json, std::cout);
  return list(kernels_request("auto"), is_json, std::cout, std::cerr);
}

}  // namespace

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, run_command_line); }
