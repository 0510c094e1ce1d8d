// A program with an embedded node, for embedded_test.py. usage: embedded CONFIG MODE
//   idle     makes no call until SIGTERM
//   threads  several threads exchange numbered messages with themselves, and wait in all ways
//   series   sends single messages to node 2 as fast as it can, then makes no call until SIGTERM
//   stop     sends the same, and stops its node at once
//   exit     sends the same, and exits at once
//   writes   pipelined writes through the C++ header
#include <poll.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <set>

#include "dataplane/base/check.h"
#include "dataplane/client/dist_embedded.h"
#include "dataplane/client/ringroad_writes.hpp"

namespace {

void wait_somehow(dist_net_context_t* context, std::uint32_t way) {
  if (way == 0) dist_net_wait(context, -1);
  if (way == 1) std::this_thread::yield();
  if (way != 2) return;
  pollfd events{dist_net_event_fd(context), POLLIN, 0};
  if (dist_net_arm(context)) ::poll(&events, 1, -1);
  dist_net_disarm(context);
}

void exchange(const dist_net_options_t& options, std::uint32_t type) {
  dist_net_context_t* context = nullptr;
  RR_CHECK(dist_net_open(&options, &context) == DIST_NET_SUCCESS);
  RR_CHECK(dist_net_bind(context, type, DIST_NET_BIND_EXCLUSIVE) == DIST_NET_SUCCESS);
  for (std::uint32_t number = 0; number < 3'000; ++number) {
    dist_net_outgoing_t out{1, type, DIST_NET_PRIORITY_NORMAL, 0, 0, &number, sizeof number, 0};
    RR_CHECK(dist_net_send_within(context, &out, 1, -1) == 1);
    dist_net_message_t in;
    while (dist_net_receive(context, &in, 1) != 1) wait_somehow(context, number % 3);
    RR_CHECK(in.size == sizeof number && std::memcmp(in.payload, &number, in.size) == 0);
    dist_net_release(context, &in, 1);
    // This call blocks without polling, until the node's own thread has answered.
    if (number % 100 == 0) {
      RR_CHECK(dist_net_bind(context, 10 + type + number, DIST_NET_BIND_SHARED) ==
               DIST_NET_SUCCESS);
    }
  }
  dist_net_close(context);
}

void send_series(dist_net_context_t* context) {
  while (!dist_net_is_connected(context, 2)) dist_net_wait(context, 10'000);
  for (std::uint32_t number = 0; number < 2'000; ++number) {
    const std::string text = std::to_string(number);
    dist_net_outgoing_t out{2, 7, DIST_NET_PRIORITY_NORMAL, 0, 0, text.data(), text.size(), 0};
    RR_CHECK(dist_net_send_within(context, &out, 1, -1) == 1);
  }
}

void write_all(const dist_net_options_t& options) {
  constexpr std::chrono::minutes kTimeout{1};
  ringroad::Writer writer(options);
  RR_CHECK(writer.poll().empty());
  for (std::uint32_t token = 1; token <= DIST_REGISTRY_WRITES_MAX; ++token) {
    RR_CHECK((token % 2 == 0 ? writer.put("key", "v", kTimeout) : writer.propose("v", kTimeout)) ==
             token);
  }
  RR_CHECK(!writer.put("one", "too many"));
  std::set<std::uint64_t> tokens, versions, positions;
  for (auto ended = writer.poll(); !ended.empty(); ended = writer.poll()) {
    for (const dist_registry_write_t& write : ended) {
      RR_CHECK(write.error == DIST_REGISTRY_OK && tokens.insert(write.token).second);
      write.token % 2 == 0 ? versions.insert(write.version) : positions.insert(write.position);
    }
  }
  RR_CHECK(tokens.size() == DIST_REGISTRY_WRITES_MAX && versions == positions);
  RR_CHECK(versions.size() == tokens.size() / 2 && *versions.rbegin() == versions.size());
}

}  // namespace

int main(int argc, char** argv) {
  RR_CHECK(argc == 3);
  const std::string_view mode = argv[2];
  // The handles are static because mode "exit" leaves them open. After main() has returned,
  // LeakSanitizer would find local ones only where the stack happens to keep a copy.
  static dist_embedded_t* node = nullptr;
  static dist_net_context_t* context = nullptr;
  dist_embedded_t* second = nullptr;
  if (dist_embedded_start(argv[1], nullptr, nullptr, &node) != DIST_NET_SUCCESS) {
    std::puts(dist_net_last_error());
    return 1;
  }
  RR_CHECK(dist_embedded_start(argv[1], nullptr, nullptr, &second) == DIST_NET_ALREADY_STARTED);
  const dist_net_options_t options{.config_file = argv[1]};
  RR_CHECK(dist_net_open(&options, &context) == DIST_NET_SUCCESS);
  dist_net_message_t none;
  for (int i = 0; i < 10'000; ++i) RR_CHECK(dist_net_receive(context, &none, 1) == 0);
  if (mode == "series" || mode == "stop" || mode == "exit") send_series(context);
  if (mode == "exit") return 0;
  if (mode == "idle" || mode == "series") {
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, nullptr);
    std::fputs("ready\n", stderr);
    while (sigwaitinfo(&stop, nullptr) < 0) {
    }
  } else if (mode == "threads") {
    const std::jthread a(exchange, options, 1), b(exchange, options, 2), c(exchange, options, 3);
  } else if (mode == "writes") {
    write_all(options);
  }
  dist_embedded_stop(node);
  RR_CHECK(dist_net_receive(context, &none, 1) == DIST_NET_DISCONNECTED);
  dist_net_close(context);
  return 0;
}
