// ringroad-fabric: `run` is the switch, `ctl` talks to a running one. Options become objects here
// and nowhere else. Nothing is switched in this file: it opens ports, sets the first faults, and
// hands the fabric to its loop.
#include <bit>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/config/config.h"
#include "dataplane/host/spin.h"
#include "dataplane/loop/loop.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "dataplane/system/spare_descriptor.h"
#include "dataplane/system/text.h"
#include "drivers/memif/interface.h"
#include "tools/ringroad-fabric/commands.h"
#include "tools/ringroad-fabric/control_client.h"
#include "tools/ringroad-fabric/control_server.h"
#include "tools/ringroad-fabric/fabric.h"
#include "tools/ringroad-fabric/fault_words.h"
#include "tools/ringroad-fabric/memif_port.h"
#include "tools/ringroad-fabric/polled_fabric.h"
#include "tools/ringroad-fabric/report.h"
#include "tools/ringroad-fabric/words.h"

namespace ringroad::fabric {
namespace {

constexpr const char* kExamples = R"(examples:
  ringroad-fabric run --ports 3
      three ports on one socket; node N connects to it with memif id N
  ringroad-fabric run --ports 2 --loss 1% --delay 50us --seed 7
      the same faults, frame by frame, at every run with this seed
  ringroad-fabric run --ports 3 --fault '1->2 loss=5%' --partition '1<->3' --capture /tmp/a.pcap
  ringroad-fabric ctl show ports
  ringroad-fabric ctl set '1->2' delay=10ms jitter=2ms rate=100M     (or 1:2, without quotes)
  ringroad-fabric ctl partition '1<->2'          ringroad-fabric ctl heal
  ringroad-fabric ctl capture /tmp/b.pcap port 2 packets 1000
)";

constexpr std::uint32_t kMtuMax = 65'000;

struct RunOptions {
  MemifPorts ports;
  Limits limits;
  std::string control;
  std::uint32_t mtu = 9'000;
  std::uint64_t seed = 1;
  std::vector<std::string> all_pairs_words;  // "loss=1%"
  std::vector<std::string> faults;           // "1->2 loss=1%"
  std::vector<std::string> partitions;       // "1->2"
  std::string capture;
  std::string idle = "adaptive";
  std::string duration;
  bool json = false;
};

struct ControlOptions {
  std::string socket;
  std::vector<std::string> words;
  bool json = false;
};

absl::Status fill_defaults(RunOptions& options) {
  if (options.control.empty()) options.control = default_control_socket();
  MemifPorts& ports = options.ports;
  if (ports.socket.empty() && ports.socket_directory.empty()) {
    ports.socket = runtime_directory() + "/fabric.sock";
  }
  for (const auto& [name, value] : {std::pair{"--ring-slots", std::size_t{ports.ring_slots}},
                                    std::pair{"--queued-frames", options.limits.queued_frames}}) {
    if (std::has_single_bit(value)) continue;
    return absl::InvalidArgumentError(
        cat(name, ": ", value, " is not a power of two; did you mean ", std::bit_ceil(value), "?"));
  }
  const std::uint32_t needed = options.mtu + kHeaderBytesMax;
  if (ports.buffer_bytes == 0) ports.buffer_bytes = needed;
  if (ports.buffer_bytes < needed) {
    return absl::InvalidArgumentError(cat("--buffer-bytes: ", ports.buffer_bytes,
                                          " does not hold a frame of --mtu ", options.mtu,
                                          "; at least ", needed));
  }
  options.limits.frame_bytes_max = needed;
  options.limits.buffer_bytes = ports.buffer_bytes;
  return absl::OkStatus();
}

absl::Status of_option(const char* option, const absl::Status& status) {
  return absl::InvalidArgumentError(cat(option, ": ", message_of(status)));
}

absl::Status apply_faults(const RunOptions& options, Fabric& fabric) {
  const std::vector<std::string_view> words(options.all_pairs_words.begin(),
                                            options.all_pairs_words.end());
  absl::Status status = set_faults(fabric.faults(), fabric.ports(), Direction{}, words);
  if (!status.ok()) return status;
  for (const std::string& line : options.faults) {
    status = set_faults(fabric.faults(), fabric.ports(), split_words(line));
    if (!status.ok()) return of_option("--fault", status);
  }
  for (const std::string& direction : options.partitions) {
    status = set_partitioned(fabric.faults(), fabric.ports(), direction, true);
    if (!status.ok()) return of_option("--partition", status);
  }
  return absl::OkStatus();
}

absl::Status start_capture(const RunOptions& options, Fabric& fabric) {
  if (options.capture.empty()) return absl::OkStatus();
  return fabric.capture().start({.path = options.capture, .port = {}},
                                fabric.limits().frame_bytes_max,
                                wall_clock_now() - monotonic_now());
}

absl::Status run(RunOptions options) {
  absl::Status status = fill_defaults(options);
  if (!status.ok()) return status;
  std::optional<Nanos> duration;
  if (!options.duration.empty()) {
    duration = parse_delay(options.duration);
    if (!duration) {
      return absl::InvalidArgumentError(cat("--duration: \"", options.duration,
                                            "\" is not a time up to an hour such as 500ms, 10s"));
    }
  }
  auto ports = open_ports(options.ports);
  if (!ports.ok()) return ports.status();
  auto control = ControlServer::create(options.control);
  if (!control.ok()) return control.status();

  Fabric fabric(std::move(*ports), options.limits, options.seed);
  if (status = apply_faults(options, fabric); !status.ok()) return status;
  if (status = start_capture(options, fabric); !status.ok()) return status;
  // Sleeping takes about kSleepMin, wake-up included: a delayed frame due sooner is spun for.
  constexpr Nanos kSleepMin = microseconds(30);
  Loop loop({.idle = options.idle == "adaptive" ? IdlePolicy::kAdaptive : IdlePolicy::kPoll,
             .spin = host::spin_on(std::thread::hardware_concurrency()),
             .sleep_min = kSleepMin});
  auto polled = PolledFabric::create(fabric, **control,
                                     {.duration = duration, .on_end = [&loop] { loop.stop(); }});
  if (!polled.ok()) return polled.status();
  if (status = loop.add(**polled); !status.ok()) return status;
  const MemifPorts& opened = options.ports;
  std::fprintf(stderr, "ready: %u ports on %s, control on %s\n", opened.count,
               opened.socket_directory.empty()
                   ? opened.socket.c_str()
                   : cat(opened.socket_directory, "/port-N.sock").c_str(),
               options.control.c_str());
  loop.run();
  fabric.capture().stop();
  (*polled)->print_capture_failure();
  if (options.json) std::printf("%s\n", final_report(fabric).c_str());
  return absl::OkStatus();
}

int ctl(const ControlOptions& options) {
  std::vector<std::string> words = options.words;
  // The fabric may live in another directory than the one who asks.
  const bool ends = words.size() == 2 && ends_capture(words[1]);
  if (words.size() >= 2 && words[0] == "capture" && !ends) {
    words[1] = std::filesystem::absolute(words[1]).string();
  }
  const auto answer =
      ask(options.socket.empty() ? default_control_socket() : options.socket, join(words, " "));
  if (!answer.ok()) return fail(1, answer.status());
  const bool refused = is_refusal(*answer);
  if (options.json) {
    std::printf("%s\n", answer->c_str());
  } else if (refused) {
    return fail(1, absl::InvalidArgumentError(format_answer(*answer)));
  } else {
    std::printf("%s\n", format_answer(*answer).c_str());
  }
  return refused ? 1 : 0;
}

void declare_run(args::App& app, RunOptions& o) {
  app.add_option("--ports", o.ports.count, "number of ports, with memif ids 1 to N")
      ->required()
      ->check(args::range(1, static_cast<int>(kPortsMax)));
  auto* socket = app.add_option("--socket", o.ports.socket,
                                "one memif socket for all ports (default: <runtime>/fabric.sock)");
  app.add_option("--socket-dir", o.ports.socket_directory,
                 "one socket per port instead: DIR/port-N.sock")
      ->excludes(socket);
  app.add_option("--control", o.control, "control socket (default: <runtime>/fabric-control.sock)");
  app.add_option("--mtu", o.mtu, "largest IP packet, in bytes")
      ->check(args::range(68u, kMtuMax))
      ->capture_default_str();
  app.add_option("--ring-slots", o.ports.ring_slots, "slots per ring, a power of two")
      ->check(args::range(2u, 16'384u))
      ->capture_default_str();
  app.add_option("--buffer-bytes", o.ports.buffer_bytes,
                 "bytes per buffer (default: enough for the MTU)")
      ->check(args::range(128u, 65'536u));
  app.add_option("--delayed-frames", o.limits.delayed_frames, "maximum delayed frames in flight")
      ->check(args::range(1u, 1'000'000u))
      ->capture_default_str();
  app.add_option("--queued-frames", o.limits.queued_frames,
                 "maximum frames queued for each port's ring, a power of two")
      ->check(args::range(1u, 65'536u))
      ->capture_default_str();
  app.add_option("--seed", o.seed, "random seed for faults")->capture_default_str();
  app.add_option("--capture", o.capture, "write every incoming frame to this pcap file");
  app.add_option("--idle", o.idle, "adaptive sleeps when idle; poll needs a dedicated CPU")
      ->check(args::one_of({"adaptive", "poll"}))
      ->capture_default_str();
  app.add_option("--duration", o.duration, "stop after this long: 500ms, 10s (default: never)");
  app.add_flag("--json", o.json, "print the final counters as JSON on standard output");
  for (const FaultWord& word : fault_words()) {
    const std::string name(word.name);
    app.add_option_function(
           "--" + name,
           [&o, name](const std::string& value) {
             o.all_pairs_words.push_back(cat(name, "=", value));
           },
           cat(word.meaning, "; ", word.expected))
        ->group("Faults between all ports");
  }
  app.add_option("--fault", o.faults, "'1->2 loss=1% delay=50us'; may be repeated")
      ->group("Faults between some ports")
      ->allow_extra_args(false);
  app.add_option("--partition", o.partitions, "'1->2' or '1<->2'; may be repeated")
      ->group("Faults between some ports")
      ->allow_extra_args(false);
}

}  // namespace

int main(int argc, char** argv) {
  raise_file_limit();
  args::App app{"A userspace Ethernet switch over memif that can drop, delay and corrupt frames"};
  app.footer(kExamples);
  app.require_subcommand(1);
  RunOptions run_options;
  ControlOptions control_options;
  auto* run_command = app.add_subcommand("run", "switch frames until SIGINT or SIGTERM");
  run_command->footer(kExamples);
  declare_run(*run_command, run_options);
  auto* ctl_command = app.add_subcommand("ctl", "query or change a running fabric");
  ctl_command->footer(kExamples);
  ctl_command->add_option("--socket,--control", control_options.socket,
                          "its control socket (default: <runtime>/fabric-control.sock)");
  ctl_command->add_flag("--json", control_options.json, "print the fabric's raw JSON response");
  ctl_command
      ->add_option("command", control_options.words, "a command and its arguments; try: help")
      ->required();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  if (ctl_command->parsed()) return ctl(control_options);
  const absl::Status status = run(run_options);
  return status.ok() ? 0 : fail(1, status);
}

}  // namespace ringroad::fabric

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, ringroad::fabric::main); }
