// null_tx: how many 64-byte packets a second one core hands to a port that takes everything.
//
// A null port answers nothing, so no link comes up over it. Each packet has the headers that the
// packet stack writes, and a stamp behind them. The baseline is testpmd's txonly on the same
// driver, which also writes headers and no more. Prints one JSON object.
#include <rte_mbuf.h>

#include <array>
#include <cstring>

#include "dataplane/net/stack.h"
#include "dataplane/process/runtime.h"
#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"

namespace {

using namespace ringroad;

constexpr std::uint16_t kBurst = 64;

NodeConfig null_node(std::uint32_t cpu) {
  NodeConfig config;
  config.local_node.node_id = NodeId{1};
  config.local_node.bind_address = *parse_ipv4("10.77.0.1");
  config.ports.push_back({.kind = PortKind::kNull});
  config.security.tls_enabled = false;
  config.cpu.idle = IdlePolicy::kPoll;
  config.cpu.io = {cpu};
  return config;
}

// Lets the stack learn a neighbour from the request it sends, as if it had answered.
bool resolve(Stack& stack, Stack::Destination& to, Nanos now) {
  (void)stack.route(to, now);
  std::array<std::byte, 16'384> request{}, reply{};
  if (stack.poll_packet(now, request) == 0) return false;
  const MacAddress peer{{2, 0, 0, 0, 0, 2}};
  std::memcpy(reply.data(), request.data(), 42);
  std::memcpy(reply.data(), stack.config().mac.bytes.data(), 6);
  std::memcpy(reply.data() + 6, peer.bytes.data(), 6);
  reply[21] = std::byte{2};                              // operation: reply
  std::memcpy(reply.data() + 22, peer.bytes.data(), 6);  // sender: who was asked for
  std::memcpy(reply.data() + 28, request.data() + 38, 4);
  std::memcpy(reply.data() + 32, request.data() + 22, 10);  // target: us
  (void)stack.on_packet({reply.data(), 60}, now);
  return stack.route(to, now) == Route::kReady;
}

}  // namespace

int main(int argc, char** argv) {
  double run_seconds = 1;
  std::uint32_t cpu = 0, packet_bytes = 64;
  args::App app{"Packets a second into the null port"};
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  app.add_option("--cpu", cpu)->capture_default_str();
  app.add_option("--size", packet_bytes, "packet bytes, Ethernet header on")
      ->capture_default_str()
      ->check(args::range(64, 1'500));
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  const NodeConfig config = null_node(cpu);
  auto runtime = Runtime::create(config, {.applications = false});
  if (!runtime.ok()) return perf::fail(std::string{runtime.status().message()});
  Port& port = (*runtime)->node().port();
  PortQueue& queue = port.queue(0);
  rte_mempool* pool = (*runtime)->pool();
  Stack stack{{.mac = port.mac(),
               .address = config.local_node.bind_address.ipv4(),
               .udp_port = config.local_node.bind_port,
               .mtu = port.capabilities().mtu}};
  Stack::Destination to = stack.destination(*parse_ipv4("10.77.0.2"), 8801, 0xc000);
  if (!resolve(stack, to, monotonic_now())) return perf::fail("the neighbour was not learnt");
  const std::size_t payload_bytes = packet_bytes - Stack::kHeadroomBytes;
  std::array<rte_mbuf*, kBurst> burst;
  std::uint64_t sent = 0, sequence = 0, calls = 0;
  const perf::Cost cost = perf::microbenchmark(run_seconds, [&] {
    ++calls;
    const Nanos now = monotonic_now();
    for (int i = 0; i < 64; ++i) {
      if (rte_pktmbuf_alloc_bulk(pool, burst.data(), kBurst) != 0) break;
      for (rte_mbuf* packet : burst) {
        auto* bytes = rte_pktmbuf_mtod(packet, std::byte*);
        stack.encapsulate(to, bytes, payload_bytes);
        std::memcpy(bytes + Stack::kHeadroomBytes, &++sequence, sizeof sequence);
        std::memcpy(bytes + Stack::kHeadroomBytes + 8, &now, sizeof now);
        packet->data_len = static_cast<std::uint16_t>(packet_bytes);
        packet->pkt_len = packet_bytes;
      }
      const std::uint16_t taken = queue.transmit_burst(burst);
      sent += taken;
      for (std::uint16_t k = taken; k < kBurst; ++k) rte_pktmbuf_free(burst[k]);
    }
  });
  perf::print_result(
      {{"value", static_cast<double>(sent) / static_cast<double>(calls) / cost.seconds}});
  return 0;
}
