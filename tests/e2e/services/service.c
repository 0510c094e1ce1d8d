/* A program that offers a service, and one that looks for services.
 *
 *   service offer NODE TYPE NAME [METADATA]   registers it and stays; answers messages to it.
 *                                             Without its dataplane, it reconnects on SIGUSR1
 *   service find NODE TYPE                    prints a line for each: NAME NODE HEALTH METADATA
 *   service call NODE TYPE                    sends a message to one, by the type that it got
 *   service send NODE TYPE [COUNT]            likewise, but names the service and not its node
 *   service state NODE                        prints: STALE QUORUM PARTITIONED AGE_MS
 *   service time NODE TYPE                    prints how many nanoseconds a lookup takes */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "dataplane/client/dist_net.h"
#include "dataplane/client/load_balancer.h"
#include "dataplane/client/service_discovery.h"

enum { kPatienceUs = 10000000, kFoundMax = 64, kLookups = 2000, kRounds = 20 };

static service_discovery_service_t found[kFoundMax];

static int fail(const char* what) {
  fprintf(stderr, "%s: %s\n", what, dist_net_last_error());
  return 1;
}

static void print_messages(void) {
  dist_net_message_t message;
  int32_t count = 0;
  while ((count = dist_net_receive(nullptr, &message, 1)) >= 0) {
    if (count == 0) {
      dist_net_wait(nullptr, -1);
      continue;
    }
    printf("got %.*s\n", (int)message.size, (const char*)message.payload);
    fflush(stdout);
    dist_net_release(nullptr, &message, 1);
  }
}

static int offer(const char* type, const char* name, const char* metadata) {
  const network_endpoint_t endpoint = {.address = "10.0.0.1", .port = 8080};
  sigset_t go_on;
  int signal_number = 0;
  sigemptyset(&go_on);
  sigaddset(&go_on, SIGUSR1);
  sigprocmask(SIG_BLOCK, &go_on, nullptr);
  if (service_discovery_register_service(type, name, &endpoint, 1, metadata) != 0) {
    return fail("register");
  }
  const uint32_t messages = service_discovery_get_message_type(type, name);
  if (dist_net_start(nullptr, 0) != DIST_NET_SUCCESS ||
      dist_net_bind(nullptr, messages, DIST_NET_BIND_EXCLUSIVE) != DIST_NET_SUCCESS) {
    return fail("bind");
  }
  puts("registered");
  fflush(stdout);
  do {
    print_messages();
    sigwait(&go_on, &signal_number);
  } while (dist_net_reconnect(nullptr) == DIST_NET_SUCCESS);
  return fail("reconnect");
}

static int32_t find(const char* type, service_discovery_copy_t* copy) {
  const service_discovery_query_t query = {.type = type};
  return service_discovery_lookup(&query, found, kFoundMax, copy);
}

static int print_found(const char* type) {
  const int32_t count = find(type, nullptr);
  if (count < 0) return fail("lookup");
  for (int32_t i = 0; i < count; ++i) {
    char metadata[SERVICE_DISCOVERY_METADATA_MAX + 1];
    service_discovery_get_metadata(&found[i], metadata, sizeof metadata);
    printf("%s %u %s %s\n", found[i].name, found[i].node,
           found[i].is_reachable ? "healthy" : "unreachable", metadata);
  }
  return 0;
}

static int call_once(const char* type, bool by_name) {
  dist_net_outgoing_t message = {.priority = DIST_NET_PRIORITY_NORMAL,
                                 .flags = DIST_NET_WANT_OUTCOME,
                                 .payload = "hello",
                                 .size = 5};
  dist_net_outcome_report_t report;
  int32_t count = 0;
  if (find(type, nullptr) < 1) return fail("lookup");
  if (by_name && load_balancer_init() != 0) return fail("load balancer");
  message.node = by_name ? load_balancer_service(type) : found[0].node;
  message.type = found[0].message_type;
  if (dist_net_send(nullptr, &message, 1) != 1) return fail("send");
  while ((count = dist_net_poll_outcomes(nullptr, &report, 1)) == 0) {
    if (dist_net_wait(nullptr, kPatienceUs) != DIST_NET_SUCCESS) return fail("wait");
  }
  if (count < 0) return fail("outcome");
  puts(dist_net_outcome_name(report.outcome));
  return report.outcome == DIST_NET_DELIVERED ? 0 : 1;
}

static int call(const char* type, bool by_name, int count) {
  int code = dist_net_start(nullptr, 0) == DIST_NET_SUCCESS ? 0 : fail("start");
  for (; count > 0 && code == 0; --count) code = call_once(type, by_name);
  return code;
}

static int print_state(void) {
  service_discovery_copy_t copy;
  if (find(nullptr, &copy) < 0) return fail("lookup");
  printf("%d %d %d %.0f\n", copy.is_stale, service_discovery_has_quorum(),
         service_discovery_is_partitioned(), (double)copy.age_ns / 1e6);
  return 0;
}

static int64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

/* The best of several rounds: other programs may use the CPU too. */
static int print_time(const char* type) {
  int64_t best = INT64_MAX;
  for (int round = 0; round < kRounds; ++round) {
    const int64_t begun = now_ns();
    for (int i = 0; i < kLookups; ++i) {
      if (find(type, nullptr) < 1) return fail("lookup");
    }
    const int64_t each = (now_ns() - begun) / kLookups;
    if (each < best) best = each;
  }
  printf("%lld\n", (long long)best);
  return 0;
}

int main(int argc, char** argv) {
  const char* verb = argc > 2 ? argv[1] : "";
  const raft_node_id_t node = argc > 2 ? (raft_node_id_t)strtol(argv[2], nullptr, 10) : 0;
  const char* type = argc > 3 ? argv[3] : "";
  if (dist_net_init(node, nullptr, nullptr, nullptr) != DIST_NET_SUCCESS) return fail("init");
  if (service_discovery_init(node, nullptr) != 0) return fail("discovery");
  if (strcmp(verb, "offer") == 0 && argc > 4) return offer(type, argv[4], argc > 5 ? argv[5] : "");
  if (strcmp(verb, "find") == 0) return print_found(type);
  if (strcmp(verb, "call") == 0) return call(type, false, 1);
  if (strcmp(verb, "send") == 0)
    return call(type, true, argc > 4 ? (int)strtol(argv[4], nullptr, 10) : 1);
  if (strcmp(verb, "state") == 0) return print_state();
  if (strcmp(verb, "time") == 0) return print_time(type);
  fputs("usage: service offer|find|call|send|state|time NODE [TYPE [NAME [METADATA]]]\n", stderr);
  return 2;
}
