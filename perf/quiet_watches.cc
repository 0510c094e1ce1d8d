// quiet_watches: watches of keys that never change, as a load on a node. A program has one for each
// of its attachments, so this one speaks the registry's protocol itself. Like the library, it asks
// again after each empty answer, which comes every five seconds.
//
// Prints "ready" when all have had their first answer. Runs until it is ended, or a watch is
// refused.
#include <cstring>
#include <vector>

#include "consensus/machine/answer.h"
#include "dataplane/core/local_service.h"
#include "dataplane/host/registry_protocol.h"
#include "dataplane/system/command_line.h"
#include "perf/dataplane_child.h"

namespace {

using namespace ringroad;

constexpr std::uint32_t kPatienceMs = 5'000;

void ask_for_news(dist_net_context_t* context, raft_node_id_t node, std::uint64_t number) {
  const std::string key = "quiet/" + std::to_string(number);
  const machine::Request request{.kind = machine::Kind::kWatch,
                                 .key = std::as_bytes(std::span(key))};
  const host::RegistryRequestHeader header{.token = number,
                                           .version = host::kRegistryVersion,
                                           .verb = host::RegistryVerb::kAsk,
                                           .consistency = 0,
                                           .flags = host::kWaits,
                                           .patience_ms = kPatienceMs};
  std::vector<std::byte> bytes(sizeof header + machine::encoded_bytes(request));
  std::memcpy(bytes.data(), &header, sizeof header);
  machine::encode(request, std::span(bytes).subspan(sizeof header));
  dist_net_outgoing_t message{.node = node,
                              .type = kRegistryRequest.value,
                              .priority = DIST_NET_PRIORITY_HIGH,
                              .payload = bytes.data(),
                              .size = bytes.size()};
  if (dist_net_send_within(context, &message, 1, -1) != 1) perf::fail_call("send");
}

}  // namespace

int main(int argc, char** argv) {
  std::string socket;
  std::uint64_t count = 10'000;
  args::App app{"Watches keys that never change"};
  app.add_option("--socket", socket, "the node's")->required();
  app.add_option("--count", count, "watches")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  dist_net_context_t* const context = perf::attach(socket);
  dist_net_set_spin(context, 0);
  dist_net_node_info_t info{};
  (void)dist_net_get_node_info(context, &info);
  for (std::uint64_t number = 0; number < count; ++number) {
    ask_for_news(context, info.node_id, number);
  }
  for (std::uint64_t answers = 0;;) {
    dist_net_message_t reply{};
    if (dist_net_receive(context, &reply, 1) != 1) {
      if (dist_net_wait(context, -1) == DIST_NET_DISCONNECTED) perf::fail_call("wait");
      continue;
    }
    host::RegistryReplyHeader header{};
    std::memcpy(&header, reply.payload, sizeof header);
    dist_net_release(context, &reply, 1);
    if (header.outcome == host::RegistryOutcome::kBusy) return perf::fail("a watch is refused");
    ask_for_news(context, info.node_id, header.token);
    if (++answers != count) continue;
    std::puts("ready");
    std::fflush(stdout);
  }
}
