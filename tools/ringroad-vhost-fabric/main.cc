// ringroad-vhost-fabric: the switch of ringroad-fabric, with virtual cards in place of memif. So a
// cluster of up to kCardsMax nodes runs on ports of kind nic, on a machine without a card.
//
// Exit codes: 0 stopped as asked, 1 failed, 2 the command line is wrong.
#include <csignal>
#include <iostream>
#include <string>
#include <thread>

#include "dataplane/config/config.h"
#include "dataplane/host/spin.h"
#include "dataplane/loop/loop.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "dataplane/system/stop_signals.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-fabric/control_server.h"
#include "tools/ringroad-fabric/fabric.h"
#include "tools/ringroad-fabric/polled_fabric.h"
#include "tools/ringroad-vhost-fabric/cards.h"

namespace ringroad::fabric {
namespace {

absl::Status run(const CardsOptions& options, const std::string& control_socket) {
  block_stop_signals();  // before any thread is started, for PolledFabric takes them
  auto control = ControlServer::create(control_socket);
  if (!control.ok()) return control.status();
  auto cards = open_cards(options);
  if (!cards.ok()) return cards.status();
  const std::uint32_t frame_bytes_max = options.mtu + kHeaderBytesMax;
  Fabric fabric(std::move(cards->ports),
                {.frame_bytes_max = frame_bytes_max, .buffer_bytes = frame_bytes_max}, /*seed=*/1);
  Loop loop(
      {.idle = IdlePolicy::kAdaptive, .spin = host::spin_on(std::thread::hardware_concurrency())});
  auto polled = PolledFabric::create(fabric, **control, {.on_end = [&loop] { loop.stop(); }});
  if (!polled.ok()) return polled.status();
  if (absl::Status status = loop.add(**polled); !status.ok()) return status;
  std::cerr << cat("ready: ", options.count, " ports on ", options.socket_directory,
                   "/port-N.sock, control on ", control_socket)
            << std::endl;
  loop.run();
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  args::App app{
      "A userspace Ethernet switch over DPDK's virtual cards, until SIGINT or SIGTERM.\n"
      "\n"
      "  ringroad-vhost-fabric --ports 3        node N has a port of kind nic, net_virtio_user0,\n"
      "                                         with path=DIR/port-N.sock in its eal_extra\n"
      "  ringroad-fabric ctl show ports         and faults between them, at run time"};
  CardsOptions options{.socket_directory = runtime_directory(), .mtu = 9'000};
  std::string control = default_control_socket();
  app.add_option("--ports", options.count, "number of ports")
      ->required()
      ->check(args::range(1u, kCardsMax));
  app.add_option("--socket-dir", options.socket_directory, "port N listens at DIR/port-N.sock")
      ->capture_default_str();
  app.add_option("--control", control, "control socket, for ringroad-fabric ctl")
      ->capture_default_str();
  app.add_option("--mtu", options.mtu, "largest IP packet, in bytes")
      ->check(args::range(68u, 9'000u))
      ->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  const absl::Status status = run(options, control);
  return status.ok() ? 0 : fail(1, status);
}

}  // namespace ringroad::fabric

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, ringroad::fabric::main); }
