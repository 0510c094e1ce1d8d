/* A C program that follows the manual of 0.5.0. It must compile and pass unchanged with every later
 * release. It needs nodes 1 and 2 of a new encrypted cluster, with their control processes. */
#include <dist_agent.h>
#include <dist_net.h>
#include <dist_registry.h>
#include <load_balancer.h>
#include <poll.h>
#include <service_discovery.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { kGreeting = 1000, kUnbound = 1001, kTimeoutMs = 60000, kPage = 8, kRunSeconds = 240 };

#define EXPECT(condition) expect(condition, __LINE__)
/* The alarm in main() ends a wait that is in vain. */
#define AWAIT(condition) \
  while (!(condition)) poll(NULL, 0, 10)

static void expect(bool holds, int line) {
  if (holds) return;
  fprintf(stderr, "program.c:%d: the expectation failed\nlast errors: %s; %s\n", line,
          dist_net_last_error(), dist_agent_last_error());
  _Exit(1);
}

static bool equals(const void* data, size_t size, const char* text) {
  return size == strlen(text) && memcmp(data, text, size) == 0;
}

/* Waits as an event loop does, for a message from node 1. */
static void expect_message(dist_net_context_t* context, const char* text) {
  dist_net_message_t message;
  int32_t count = 0;
  while ((count = dist_net_receive(context, &message, 1)) == 0) {
    struct pollfd polled = {dist_net_event_fd(context), POLLIN, 0};
    poll(&polled, 1, dist_net_arm(context) ? -1 : 0);
    dist_net_disarm(context);
  }
  EXPECT(count == 1 && message.from == 1 && message.type == kGreeting);
  EXPECT(message.priority == DIST_NET_PRIORITY_NORMAL);
  EXPECT(equals(message.payload, message.size, text));
  dist_net_release(context, &message, 1);
}

static void expect_outcome(uint64_t token, dist_net_outcome_t outcome) {
  dist_net_outcome_report_t report;
  int32_t count = 0;
  while ((count = dist_net_poll_outcomes(NULL, &report, 1)) == 0) dist_net_wait(NULL, -1);
  EXPECT(count == 1 && report.token == token && report.node == 2 && report.outcome == outcome);
}

static void use_messages(dist_net_context_t* second) {
  dist_net_outgoing_t message = {.node = 2,
                                 .type = kGreeting,
                                 .priority = DIST_NET_PRIORITY_NORMAL,
                                 .flags = DIST_NET_WANT_OUTCOME,
                                 .token = 7,
                                 .payload = "hello",
                                 .size = 5};
  dist_net_claim_t claim = {0};
  dist_net_node_info_t info;
  EXPECT(dist_net_bind(second, kGreeting, DIST_NET_BIND_EXCLUSIVE) == DIST_NET_SUCCESS);
  AWAIT(dist_net_is_connected(NULL, 2));
  EXPECT(dist_net_get_node_info(NULL, &info) == DIST_NET_SUCCESS);
  EXPECT(info.node_id == 1 && info.peer_count == 1 && info.peers[0] == 2 && info.connected[0]);

  EXPECT(dist_net_send(NULL, &message, 1) == 1 && message.accepted == 1);
  expect_message(second, "hello");
  expect_outcome(7, DIST_NET_DELIVERED);

  EXPECT(dist_net_claim(NULL, 4096, &claim) == DIST_NET_SUCCESS);
  memcpy(claim.data, "claim", 5);
  EXPECT(dist_net_commit(NULL, &claim, &message) == DIST_NET_SUCCESS);
  expect_message(second, "claim");
  expect_outcome(7, DIST_NET_DELIVERED);

  message.type = kUnbound;
  message.token = 8;
  EXPECT(dist_net_send_within(NULL, &message, 1, -1) == 1);
  expect_outcome(8, DIST_NET_NO_RECEIVER);

  EXPECT(dist_net_send_message(2, kGreeting, "one", 3, DIST_NET_PRIORITY_NORMAL) == 0);
  EXPECT(dist_net_broadcast_message(kGreeting, "all", 3, DIST_NET_PRIORITY_NORMAL) == 1);
  expect_message(second, "one");
  expect_message(second, "all");
  EXPECT(dist_net_send_message(9, kGreeting, "", 0, DIST_NET_PRIORITY_NORMAL) ==
         DIST_NET_NO_SUCH_NODE);
  EXPECT(dist_net_error_details().error == DIST_NET_NO_SUCH_NODE);
}

static void use_signatures(dist_net_context_t* second) {
  char signature[DIST_NET_SIGNATURE_BYTES_MAX];
  size_t size = sizeof signature;
  raft_node_id_t signer = 0;
  EXPECT(dist_net_sign(NULL, "10 boxes", 8, signature, &size, kTimeoutMs) == DIST_NET_SUCCESS);
  EXPECT(dist_net_verify(second, "10 boxes", 8, signature, size, &signer, kTimeoutMs) == 0);
  EXPECT(signer == 1);
  EXPECT(dist_net_verify(second, "90 boxes", 8, signature, size, &signer, kTimeoutMs) ==
         DIST_NET_BAD_SIGNATURE);
}

static void use_keys(dist_registry_t* registry) {
  dist_registry_compare_t compare = {.condition = DIST_REGISTRY_IF_ABSENT};
  dist_registry_item_t items[kPage];
  dist_registry_result_t first;
  uint32_t count = kPage;
  uint64_t lease = 0;
  bool more = true;
  EXPECT(dist_registry_get(registry, "c/a", 3, DIST_REGISTRY_LINEARIZABLE, kTimeoutMs, items) ==
         DIST_REGISTRY_NOT_FOUND);
  EXPECT(dist_registry_compare_and_swap(registry, "c/a", 3, &compare, "1", 1, 0, kTimeoutMs,
                                        &first) == DIST_REGISTRY_OK);
  EXPECT(dist_registry_compare_and_swap(registry, "c/a", 3, &compare, "x", 1, 0, kTimeoutMs,
                                        NULL) == DIST_REGISTRY_COMPARE_FAILED);
  compare.condition = DIST_REGISTRY_IF_REVISION;
  compare.revision = first.revision;
  EXPECT(dist_registry_compare_and_swap(registry, "c/a", 3, &compare, "2", 1, 0, kTimeoutMs,
                                        NULL) == DIST_REGISTRY_OK);
  EXPECT(dist_registry_lease_hold(registry, kTimeoutMs, kTimeoutMs, &lease) == DIST_REGISTRY_OK);
  EXPECT(dist_registry_put(registry, "c/b", 3, "3", 1, lease, kTimeoutMs, NULL) == 0);

  EXPECT(dist_registry_range(registry, "c/", 2, "c0", 2, DIST_REGISTRY_LINEARIZABLE, kTimeoutMs,
                             items, &count, &more) == DIST_REGISTRY_OK);
  EXPECT(count == 2 && !more && items[0].version == 2 && items[0].created == first.revision);
  EXPECT(equals(items[0].value, items[0].value_size, "2") && items[1].lease == lease);

  dist_registry_watch_t watch = {.next_revision = dist_registry_revision(registry) + 1};
  dist_registry_event_t event;
  EXPECT(dist_registry_delete(registry, "c/a", 3, kTimeoutMs, NULL) == DIST_REGISTRY_OK);
  EXPECT(dist_registry_watch(registry, "c/", 2, "c0", 2, kTimeoutMs, &event, 1, &watch) == 0);
  EXPECT(watch.count == 1 && event.type == DIST_REGISTRY_DELETED);
  EXPECT(equals(event.item.key, event.item.key_size, "c/a"));
  EXPECT(dist_registry_lease_revoke(registry, lease, kTimeoutMs, NULL) == DIST_REGISTRY_OK);
  EXPECT(dist_registry_get(registry, "c/b", 3, DIST_REGISTRY_LINEARIZABLE, kTimeoutMs, items) ==
         DIST_REGISTRY_NOT_FOUND);
}

static void use_the_log_and_pipelined_writes(dist_registry_t* registry) {
  dist_registry_entry_t entry;
  dist_registry_write_t write;
  uint64_t position = 0;
  uint32_t count = 1;
  EXPECT(dist_registry_append(registry, "entry", 5, kTimeoutMs, &position) == DIST_REGISTRY_OK);
  EXPECT(dist_registry_read_log(registry, position, kTimeoutMs, &entry, &count, NULL) == 0);
  EXPECT(count == 1 && entry.position == position && equals(entry.data, entry.size, "entry"));
  EXPECT(dist_registry_put_async(registry, "c/c", 3, "4", 1, 0, kTimeoutMs, 5) == 0);
  EXPECT(dist_registry_poll_writes(registry, kTimeoutMs, &write, &count) == DIST_REGISTRY_OK);
  EXPECT(count == 1 && write.token == 5 && write.error == DIST_REGISTRY_OK && write.version == 1);
}

static void use_services_and_balancing(void) {
  const network_endpoint_t http = {.address = "10.0.0.1", .port = 8080};
  const service_discovery_query_t query = {.type = "inference", .metadata = "model=small"};
  const load_balancer_request_t request = {.algorithm = LOAD_BALANCER_ROUND_ROBIN,
                                           .among = LOAD_BALANCER_NODE(2)};
  service_discovery_service_t found;
  raft_node_id_t node = 0;
  AWAIT(service_discovery_init(1, NULL) == 0 && service_discovery_has_quorum());
  EXPECT(service_discovery_register_service("inference", "gpu", &http, 1, "model=small") == 0);
  AWAIT(service_discovery_lookup(&query, &found, 1, NULL) == 1);
  EXPECT(strcmp(found.name, "gpu") == 0 && found.node == 1 && found.endpoints[0].port == 8080);
  EXPECT(found.message_type == service_discovery_get_message_type("inference", "gpu"));
  EXPECT(service_discovery_deregister_service("inference", "gpu") == 0);

  AWAIT(load_balancer_init() == 0 && load_balancer_select(&request, &node, 1) == 1);
  EXPECT(node == 2);
  load_balancer_report_request_result(node, true, 1000);
}

static const dist_agent_message_t* next(dist_agent_source_t* source, dist_agent_kind_t kind,
                                        const char* text) {
  const dist_agent_message_t* message = NULL;
  EXPECT(dist_agent_next(source, kTimeoutMs, &message) == DIST_AGENT_OK);
  EXPECT(message->kind == kind && equals(message->data, message->size, text));
  return message;
}

static void answer(dist_agent_source_t* service, dist_agent_kind_t kind, const char* request) {
  const dist_agent_message_t* message = next(service, kind, request);
  EXPECT(strcmp(message->sender, "ann") == 0);
  EXPECT(dist_agent_finish(message, "done", 4) == DIST_AGENT_OK);
  dist_agent_release(message);
}

static void use_agents(dist_agent_t* ann, dist_agent_t* ben) {
  const dist_agent_bytes_t data = {"data", 4};
  const dist_agent_keep_t keep = {.bytes_max = 1 << 20};
  const dist_agent_follow_t how = {.kind = DIST_AGENT_TOPIC, .from = DIST_AGENT_FROM_BEGINNING};
  const dist_agent_message_t* result = NULL;
  dist_agent_source_t *service = NULL, *replies = NULL, *events = NULL;
  dist_agent_written_t written;
  EXPECT(dist_agent_serve(ben, "c.work", 1, kTimeoutMs, &service) == DIST_AGENT_OK);
  EXPECT(dist_agent_submit(ann, "c.work", &data, 1, NULL, kTimeoutMs, &written) == DIST_AGENT_OK);
  answer(service, DIST_AGENT_JOB, "data");
  EXPECT(dist_agent_result(ann, "c.work", written.first, kTimeoutMs, &result) == DIST_AGENT_OK);
  EXPECT(result->state == DIST_AGENT_JOB_DONE && equals(result->data, result->size, "done"));
  dist_agent_release(result);

  EXPECT(dist_agent_begin_call(ann, "c.work", "call", 4, kTimeoutMs, &replies) == DIST_AGENT_OK);
  answer(service, DIST_AGENT_CALL, "call");
  dist_agent_release(next(replies, DIST_AGENT_REPLY, "done"));
  EXPECT(dist_agent_call(ann, "nobody", "", 0, kTimeoutMs, &result) == DIST_AGENT_NO_RECEIVER);

  EXPECT(dist_agent_declare(ann, DIST_AGENT_TOPIC, "c.news", &keep, kTimeoutMs) == DIST_AGENT_OK);
  EXPECT(dist_agent_publish(ann, "c.news", &data, 1, kTimeoutMs, &written) == DIST_AGENT_OK);
  EXPECT(written.first == 1 && written.count == 1);
  EXPECT(dist_agent_follow(ben, "c.*", &how, kTimeoutMs, &events) == DIST_AGENT_OK);
  dist_agent_release(next(events, DIST_AGENT_EVENT, "data"));
  dist_agent_source_close(events);
  dist_agent_source_close(replies);
  dist_agent_source_close(service);
}

int main(void) {
  const dist_net_options_t at_first = {.node_id = 1}, at_second = {.node_id = 2};
  dist_net_context_t* second = NULL;
  dist_registry_t* registry = NULL;
  dist_agent_t *ann = NULL, *ben = NULL;
  alarm(kRunSeconds);
  /* After dist_net_init(), all of these would attach to the node that it names. */
  EXPECT(dist_net_open(&at_second, &second) == DIST_NET_SUCCESS);
  EXPECT(dist_registry_open(&at_second, &registry) == DIST_NET_SUCCESS);
  EXPECT(dist_agent_open("ann", &at_first, kTimeoutMs, kTimeoutMs, &ann) == DIST_AGENT_OK);
  EXPECT(dist_agent_open("ben", &at_second, kTimeoutMs, kTimeoutMs, &ben) == DIST_AGENT_OK);
  use_keys(registry);
  use_the_log_and_pipelined_writes(registry);
  use_agents(ann, ben);
  dist_agent_close(ann);
  dist_agent_close(ben);
  dist_registry_close(registry);

  EXPECT(dist_net_init(1, NULL, NULL, NULL) == DIST_NET_SUCCESS);
  EXPECT(dist_net_start(NULL, 0) == DIST_NET_SUCCESS);
  use_messages(second);
  use_signatures(second);
  use_services_and_balancing();
  dist_net_close(second);
  dist_net_shutdown();
  return 0;
}
