#include "tools/ringroad-gen/options.h"

#include <fcntl.h>
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/open_file.h"
#include "dataplane/system/quantity.h"
#include "tools/ringroad-gen/complaint.h"

namespace ringroad::gen {
namespace {

constexpr const char* kIntroduction =
    "Sends, receives and verifies messages between Ringroad nodes, and measures them.\n"
    "\n"
    "On the receiving node:\n"
    "  ringroad gen sink                                    receive, verify, report, answer pings\n"
    "On the sending node:\n"
    "  ringroad gen run --to 2 --rate 1M --duration 10s     a fixed rate, open loop\n"
    "  ringroad gen run --to 2 --rate max --size 64         as fast as the node accepts them\n"
    "  ringroad gen run --to all --size 64:70,1024:25,8192:5 --verify full\n"
    "                                                       broadcast, a mix of sizes, every byte\n"
    "  ringroad gen run --to 2,3 --priority 2,5 --json      two peers, two priorities, for "
    "scripts\n"
    "  ringroad gen pingpong --to 2 --size 64               round trips, one at a time\n"
    "  ringroad gen run --inline --config node1.json --to 2 hosts node 1 in this process\n"
    "  ringroad gen qualify --peer 2 --quick                tests a card and a path: pass or fail\n"
    "Writes and reads through consensus:\n"
    "  ringroad gen consensus --clients 4 --read-share 20\n"
    "                                                       through the node of this machine\n"
    "  ringroad gen consensus --embedded 3                  on a cluster in this process\n"
    "A page with plots of results that were written with --json:\n"
    "  ringroad gen report DIR\n"
    "\n"
    "Latency counts from the time a message was due, so a stall is charged to every message it\n"
    "delayed. Exit codes: 0 ok, 1 failed, 2 wrong usage, 4 node or peer not reachable,\n"
    "5 messages lost, duplicated, reordered or corrupt, 6 timed out.";

// Options as typed, before they are understood.
struct Typed {
  std::string to, size = "1024", priority = "4", rate = "max", limits;
  std::string peer;  // of qualify
};

// Thrown for a wrong value. The text has the field, the value and the expected one.
struct Fault {
  std::string text;
};
[[noreturn]] void refuse(const std::string& field, const std::string& value,
                         const std::string& expected) {
  throw Fault{field + ": \"" + value + "\" " + expected};
}

std::vector<std::uint32_t> number_list(const std::string& field, const std::string& text,
                                       std::uint32_t least, std::uint32_t most,
                                       const std::string& expected) {
  std::vector<std::uint32_t> numbers;
  for (const absl::string_view word : absl::StrSplit(text, ',')) {
    std::uint32_t number = 0;
    const bool is_good = absl::SimpleAtoi(word, &number) && number >= least && number <= most &&
                         std::ranges::find(numbers, number) == numbers.end();
    if (!is_good) refuse(field, text, expected);
    numbers.push_back(number);
  }
  return numbers;
}

// These two read their option while the line is parsed.
void add_duration(args::App& command, const std::string& name, Nanos& value,
                  const std::string& help, Nanos least = {}) {
  const auto read = [name, &value, least](const std::string& text) {
    const auto duration = parse_duration(text);
    if (!duration) refuse(name, text, "is not a duration; write 10s, 250ms or 2m");
    if (*duration < least) {
      refuse(name, text, "is below " + time_text(static_cast<std::uint64_t>(least.count)));
    }
    value = *duration;
  };
  command.add_option_function(name, read, help);
}

void add_quantity(args::App& command, const std::string& name, std::uint64_t& value,
                  const std::string& help, const std::string& expected) {
  const auto read = [name, &value, expected](const std::string& text) {
    const auto quantity = parse_quantity(text, 1000);
    if (!quantity || *quantity == 0) refuse(name, text, expected);
    value = *quantity;
  };
  command.add_option_function(name, read, help);
}

void understand_destination(const Typed& typed, Options& options) {
  if (options.mode == Mode::kSink || options.mode == Mode::kConsensus) return;
  if (options.mode == Mode::kQualify) {
    const auto peer = number_list("--peer", typed.peer, 1, kNodesMax, "is not a node's id");
    if (peer.size() != 1) refuse("--peer", typed.peer, "names several nodes; a path leads to one");
    options.to.emplace_back(static_cast<std::uint16_t>(peer.front()));
    return;
  }
  options.to_all = typed.to == "all";
  if (options.to_all && options.mode == Mode::kPingpong) {
    refuse("--to", typed.to, "cannot be played with; name one node");
  }
  if (options.to_all) return;
  const auto nodes = number_list("--to", typed.to, 1, kNodesMax,
                                 "is not a list of different node ids; write 2, or 2,3, or all");
  for (const std::uint32_t node : nodes) {
    options.to.emplace_back(static_cast<std::uint16_t>(node));
  }
  if (options.mode == Mode::kPingpong && options.to.size() != 1) {
    refuse("--to", typed.to, "names several nodes; a ping goes to one");
  }
}

void understand_traffic(const Typed& typed, Options& options) {
  auto sizes = SizeMix::parse(typed.size);
  if (!sizes.ok()) throw Fault{"--size: " + std::string{sizes.status().message()}};
  options.sizes = *std::move(sizes);
  if (options.mode == Mode::kPingpong && options.sizes.parts().size() != 1) {
    refuse("--size", typed.size, "is a mix; a ping has one size");
  }
  options.priorities.clear();
  for (const std::uint32_t priority :
       number_list("--priority", typed.priority, 1, kPriorities - 1,
                   "is not a list of different priorities from 1 (most urgent) to 7; 0 belongs "
                   "to consensus")) {
    options.priorities.emplace_back(static_cast<std::uint8_t>(priority));
  }
  if (typed.rate != "max") {
    const auto rate = parse_quantity(typed.rate, 1000);
    if (!rate || *rate == 0 || *rate > 1'000'000'000) {
      refuse("--rate", typed.rate, "is not a rate; write messages a second (250K, 1.5M) or max");
    }
    options.rate_per_s = *rate;
  }
}

void understand_consensus(const Typed& typed, Options& options) {
  ConsensusOptions& consensus = options.consensus;
  if (options.sizes.parts().size() != 1) {
    refuse("--size", typed.size, "is a mix; values have one size");
  }
  if (consensus.load.batch > consensus.load.depth) {
    refuse("--batch", std::to_string(consensus.load.batch),
           "is more than --depth " + std::to_string(consensus.load.depth) +
               " lets wait for an answer; a smaller batch, or more depth");
  }
  if (consensus.embedded > 0 && !options.node.empty()) {
    throw Fault{"--node: not together with --embedded, which asks the nodes it hosts"};
  }
  if (consensus.embedded == 0) {
    const char* const lonely = consensus.load.spreads            ? "--spread"
                               : !consensus.folder.empty()       ? "--folder"
                               : consensus.flush_interval_us > 0 ? "--flush-interval"
                                                                 : nullptr;
    if (lonely != nullptr) {
      throw Fault{std::string{lonely} + ": only together with --embedded NODES"};
    }
  }
}

void understand_qualify(const Typed& typed, bool has_sizes, Options& options) {
  QualifyOptions& qualify = options.qualify;
  for (const SizeMix::Part& part : options.sizes.parts()) {
    if (part.weight != 1) refuse("--size", typed.size, "has weights; write sizes alone: 64,1024");
    if (has_sizes) qualify.sizes.push_back(part.bytes);
  }
}

// While the result is open, a stream on the same pipe opens without waiting.
FileDescriptor open_output(const char* option, const std::string& path) {
  OpenedFile opened = open_file(path, O_WRONLY | O_CREAT | O_APPEND, Pipes::kAllowed, 0666);
  if (!opened.file.valid()) refuse(option, path, "cannot be written: " + opened.fault);
  return std::move(opened.file);
}

// Found out before the run, not after it.
void open_files(const Typed& typed, Options& options) {
  const std::string& result = options.qualify.json_path;
  // Appending leaves an earlier result alone until there is a new one.
  if (!result.empty())
    options.json_file = std::make_shared<FileDescriptor>(open_output("--json", result));
  const bool uses_limits = options.mode == Mode::kRun || options.mode == Mode::kQualify;
  const char* const usual = std::getenv("RINGROAD_LIMITS");
  const std::string path = typed.limits.empty() && usual != nullptr ? usual : typed.limits;
  if (uses_limits && !path.empty()) {
    auto limits = Limits::read(path);
    if (!limits.ok()) throw Fault{"--limits: " + std::string{limits.status().message()}};
    options.limits = *std::move(limits);
  }
  if (options.hdr_path.empty()) return;
  // Appending leaves an earlier run's figures alone until there are new ones.
  const FileDescriptor checked = open_output("--hdr", options.hdr_path);
  options.hdr_file = std::make_shared<std::ofstream>(options.hdr_path, std::ios::app);
  if (!*options.hdr_file) {
    refuse("--hdr", options.hdr_path, std::string{"cannot be written: "} + std::strerror(errno));
  }
}

void understand(const Typed& typed, Options& options) {
  understand_destination(typed, options);
  understand_traffic(typed, options);
  if (options.mode == Mode::kConsensus) understand_consensus(typed, options);
  if (options.is_inline && options.config.empty()) {
    throw Fault{"--inline: needs --config FILE, the configuration of the node to host"};
  }
  if (!options.is_inline && !options.config.empty()) {
    throw Fault{"--config: only together with --inline; for a node that runs already use --node"};
  }
  open_files(typed, options);
}

// One of the three values of an enum, by its name.
template <typename Enum>
void add_choice(args::App& command, const std::string& name, Enum& value, const std::string& help) {
  std::vector<std::string> names;
  for (int i = 0; i < 3; ++i) names.emplace_back(name_of(static_cast<Enum>(i)));
  const auto choose = [names, &value](const std::string& text) {
    value = static_cast<Enum>(std::ranges::find(names, text) - names.begin());
  };
  command.add_option_function(name, choose, help)->check(args::one_of(names));
}

void add_node(args::App& command, Options& options) {
  command.add_option("--node", options.node,
                     "the running node: its configuration file, socket or id (default: the only "
                     "node on this machine)");
  command.add_option(
      "--spin", options.spin_us,
      "microseconds to spin before sleeping when idle (default 50; on two CPUs 200, and 20 for an "
      "embedded cluster; 2000 with --inline)");
}

void add_output(args::App& command, Options& options) {
  add_node(command, options);
  add_duration(command, "--duration", options.duration,
               "how long to measure: 10s, 250ms, 2m (default 10s; a sink: until ctrl-C)",
               microseconds(1));
  command.add_flag("--json", options.json, "one JSON object on stdout, progress on stderr");
  command.add_flag("--quiet", options.quiet, "do not print progress every second");
  command.add_option("--hdr", options.hdr_path, "write latencies as HdrHistogram text (.hgrm)");
}

void add_hosting(args::App& command, Options& options) {
  command.add_flag("--inline", options.is_inline, "host the node in this process instead");
  command.add_option("--config", options.config, "its configuration, with --inline");
  command.add_option("--type", options.type,
                     "message type of the data; the next two are used as well");
}

void add_common(args::App& command, Options& options) {
  add_output(command, options);
  add_hosting(command, options);
  add_choice(command, "--verify", options.verify, "off, stamp or full (default stamp)");
}

void add_connect_timeout(args::App& command, Options& options) {
  add_duration(command, "--connect-timeout", options.connect_timeout,
               "how long to wait for the peers' links (default 10s)");
}

void add_limits(args::App& command, Typed& typed) {
  command.add_option("--limits", typed.limits,
                     "output of perf/run --json on this machine, to report utilization (default: "
                     "$RINGROAD_LIMITS)");
}

void add_sending(args::App& command, Typed& typed, Options& options) {
  command.add_option("--to", typed.to, "node ids (2 or 2,3); run also accepts all, to broadcast")
      ->required();
  command.add_option("--size", typed.size, "payload bytes (default 1024; pingpong 64)");
  add_duration(command, "--warmup", options.warmup,
               "warm-up time, verified but not measured (default none)");
  add_quantity(command, "--count", options.count,
               "stop after this many messages: 1000, 10K (default: no limit)",
               "is not a number of messages from 1 up (1000, 10K); leave --count out for no limit");
  command.add_option("--priority", typed.priority, "1 (most urgent) to 7, or a list (default 4)");
  command.add_option("--seed", options.seed,
                     "random seed for sizes and the run id (default: the clock)");
  add_connect_timeout(command, options);
}

void add_qualify(args::App& command, Typed& typed, Options& options) {
  add_node(command, options);
  add_hosting(command, options);
  command.add_option("--peer", typed.peer, "the node at the other end, where a sink runs")
      ->required();
  command.add_flag("--quick", options.qualify.is_quick,
                   "finish in 60 s, with fewer sizes and shorter trials");
  command.add_option("--size", typed.size,
                     "payload sizes to test: 64,1024 (default 64 to 65536; quick: 3 sizes); with "
                     "--inline, frame sizes are tested too");
  add_duration(command, "--trial", options.qualify.trial,
               "duration of each trial (default 5s; quick: 1s, or 500ms per frame size)",
               milliseconds(100));
  add_duration(command, "--soak", options.qualify.soak,
               "duration of the final soak at half load (default 1h; quick: the rest of the 60 s)",
               milliseconds(100));
  add_quantity(
      command, "--link-speed", options.qualify.link_bits_per_s,
      "bits per second to compare results with: 25G (default: from the kernel or the driver)",
      "is not a speed; write bits a second: 25G, 2.5G");
  add_limits(command, typed);
  command.add_option("--json", options.qualify.json_path, "write the result to this file, too");
  add_connect_timeout(command, options);
}

void add_consensus(args::App& command, Typed& typed, Options& options) {
  add_output(command, options);
  ConsensusOptions& consensus = options.consensus;
  ConsensusLoad& load = consensus.load;
  command
      .add_option("--embedded", consensus.embedded,
                  "host a cluster of this many nodes in this process instead")
      ->check(args::range(1U, 9U));
  command.add_option("--folder", consensus.folder,
                     "directory for the embedded nodes' logs, on the disk to measure (default: a "
                     "temporary directory, removed afterwards)");
  command
      .add_option("--flush-interval", consensus.flush_interval_us,
                  "minimum microseconds between an embedded node's log flushes (default 0)")
      ->check(args::range(0U, 10'000U));
  command.add_option("--clients", load.clients, "sessions (default 4)")
      ->check(args::range(1U, 512U));
  command.add_option("--depth", load.depth, "maximum requests in flight per client (default 64)")
      ->check(args::range(1U, kDepthMax));
  command.add_option("--batch", load.batch, "requests that a client submits together (default 1)")
      ->check(args::range(1U, kDepthMax));
  command.add_option("--size", typed.size, "value size in bytes (default 256)");
  command.add_option("--rate", typed.rate,
                     "requests per second, open loop (250K), or max: closed loop (default)");
  command
      .add_option("--read-share", load.read_percent,
                  "percentage of requests that are reads (default 0)")
      ->check(args::range(0U, 100U));
  add_choice(command, "--reads", load.reads, "linearizable (default), lease or stale");
  command.add_flag("--spread", load.spreads,
                   "send requests to all nodes of the embedded cluster, not just the leader");
  command.add_flag("--compressible", load.is_compressible,
                   "fill values with zeros (default: random bytes)");
  add_duration(command, "--warmup", options.warmup,
               "warm-up time, verified but not measured (default none)");
  command.add_option("--seed", options.seed,
                     "random seed for keys and values (default: the clock)");
}

}  // namespace

std::variant<Options, int> read_options(int argc, char** argv) {
  Options options;
  Typed typed;
  args::App app{kIntroduction, "ringroad gen"};
  app.require_subcommand(1);
  auto* run = app.add_subcommand("run", "send at a rate, or as fast as possible");
  auto* pingpong = app.add_subcommand("pingpong", "round trips, one message at a time");
  auto* sink = app.add_subcommand("sink", "receive, verify, report to the senders, answer pings");
  auto* consensus = app.add_subcommand(
      "consensus", "writes and reads of the registry; every key is read back at the end");
  auto* qualify = app.add_subcommand("qualify",
                                     "test a card and a network path: loss-free rates by message "
                                     "and frame size, latency, bursts and a soak; pass or fail");
  auto* report =
      app.add_subcommand("report", "write an HTML page with plots and a table of results");
  report
      ->add_option("DIR", options.report.folder,
                   "a directory with the other commands' --json output")
      ->required();
  report->add_option("--output", options.report.output, "the page (default: report.html in DIR)");
  add_consensus(*consensus, typed, options);
  add_qualify(*qualify, typed, options);
  for (args::App* command : {run, pingpong, sink}) add_common(*command, options);
  for (args::App* command : {run, pingpong}) add_sending(*command, typed, options);
  run->add_option("--rate", typed.rate, "messages per second (250K, 1.5M), or max (default)");
  run->add_option("--arena-kb", options.arena_kb,
                  "KiB of payload memory in flight (default 256, which fits in L2 with the rings; "
                  "4096 at a fixed rate; up to 8192 on a path of several milliseconds)")
      ->check(args::range(1U, 1U << 20));
  add_limits(*run, typed);
  run->add_option("--limit-msgs", options.limit_msgs,
                  "the medium's measured capacity in messages per second, to report utilization");
  run->add_option("--limit-source", options.limit_source, "the command that measured it");
  try {
    if (const auto code = parse_command_line(app, argc, argv)) return *code;
    if (report->parsed()) return options;
    options.mode = run->parsed()        ? Mode::kRun
                   : pingpong->parsed() ? Mode::kPingpong
                   : sink->parsed()     ? Mode::kSink
                   : qualify->parsed()  ? Mode::kQualify
                                        : Mode::kConsensus;
    options.has_duration = sink->count("--duration") > 0;
    const bool has_sizes = qualify->count("--size") > 0;
    if (consensus->parsed() && consensus->count("--size") == 0) typed.size = "256";
    if (pingpong->parsed() && pingpong->count("--size") == 0) typed.size = "64";
    if (qualify->parsed() && !has_sizes) typed.size = "64";
    understand(typed, options);
    if (qualify->parsed()) understand_qualify(typed, has_sizes, options);
  } catch (const Fault& fault) {
    complain(fault.text);
    return kExitUsage;
  }
  return options;
}

}  // namespace ringroad::gen
