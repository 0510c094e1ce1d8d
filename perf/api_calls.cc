// api_calls: what a message costs a program that makes a call of the C API for each. The program
// sends to its own node, whose socket it is given. api_calls.py does the same in Python. With
// `broadcast` and `each` it sends to nodes 2 to 5 instead, and counts the copies.
//
// Prints one JSON object. `value` is the median round trip in ns, or messages a second.
#include <string>
#include <vector>

#include "dataplane/system/command_line.h"
#include "perf/dataplane_child.h"

namespace {

using namespace ringroad;
using perf::fail_call;

constexpr std::uint32_t kType = 7;
constexpr std::int64_t kPatienceUs = 1'000'000;

void send(dist_net_context_t* context, dist_net_outgoing_t& message) {
  while (dist_net_send(context, &message, 1) != 1) {
    if (dist_net_error_details().error != DIST_NET_WOULD_BLOCK) fail_call("send");
    if (dist_net_wait(context, kPatienceUs) != DIST_NET_SUCCESS) fail_call("wait");
  }
}

void receive(dist_net_context_t* context) {
  dist_net_message_t message;
  std::int32_t count = 0;
  while ((count = dist_net_receive(context, &message, 1)) == 0) {
    if (dist_net_wait(context, kPatienceUs) != DIST_NET_SUCCESS) fail_call("wait");
  }
  if (count < 0) fail_call("receive");
  dist_net_release(context, &message, 1);
}

double round_trip(dist_net_context_t* context, dist_net_outgoing_t& message, double seconds) {
  if (dist_net_bind(context, kType, DIST_NET_BIND_EXCLUSIVE) != DIST_NET_SUCCESS) fail_call("bind");
  std::vector<double> times;
  perf::run_for(seconds, [&] {
    const Nanos sent = monotonic_now();
    send(context, message);
    receive(context);
    times.push_back(static_cast<double>((monotonic_now() - sent).count));
  });
  return perf::quantile(times, 0.5);
}

double send_rate(dist_net_context_t* context, dist_net_outgoing_t& message, double seconds) {
  double count = 0;
  const double took = perf::run_for(seconds, [&] {
    for (int i = 0; i < 100; ++i) send(context, message);
    count += 100;
  });
  return count / took;
}

double copy_rate(dist_net_context_t* context, dist_net_outgoing_t& message, double seconds) {
  const bool is_broadcast = message.node == DIST_NET_BROADCAST;
  double count = 0;
  const double took = perf::run_for(seconds, [&] {
    for (std::uint32_t i = 0; i < 100; ++i) {
      if (!is_broadcast) message.node = 2 + i % 4;
      send(context, message);
      count += is_broadcast ? message.accepted : 1;
    }
  });
  return count / took;
}

}  // namespace

int main(int argc, char** argv) {
  std::string mode, socket;
  std::size_t size = 64;
  double seconds = 1;
  args::App app{"What a message costs with a call for each"};
  app.add_option("mode", mode, "roundtrip, send, broadcast or each")
      ->required()
      ->check(args::one_of({"roundtrip", "send", "broadcast", "each"}));
  app.add_option("--socket", socket, "the node's socket")->required();
  app.add_option("--size", size, "message bytes")->capture_default_str();
  app.add_option("--seconds", seconds, "how long to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  dist_net_context_t* const context = perf::attach(socket);
  const std::vector<char> payload(size);
  dist_net_outgoing_t message{};
  message.node = mode == "broadcast" ? DIST_NET_BROADCAST : 1;
  message.type = kType;
  message.priority = DIST_NET_PRIORITY_NORMAL;
  message.payload = payload.data();
  message.size = size;
  const auto measure = mode == "roundtrip" ? round_trip : mode == "send" ? send_rate : copy_rate;
  perf::print_result({{"value", measure(context, message, seconds)}});
  dist_net_close(context);
  return 0;
}
