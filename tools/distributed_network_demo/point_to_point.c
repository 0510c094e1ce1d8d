/* Scenario 1: every node sends numbered messages to the next one, which answers each.
 * Scenario 4: the same, but the load balancer chooses the node for each message. It is told how
 * each request ended, and so leaves out nodes that do not answer.
 *
 * Three things can be told apart by its figures. An outcome (DIST_NET_WANT_OUTCOME) is what the
 * other node's dataplane says of a message: delivered to a program, or not. An answer is what the
 * other program sends back. The round trip is from just before sending to holding the answer.
 */
#include <stdio.h>
#include <string.h>

#include "dataplane/client/load_balancer.h"
#include "tools/distributed_network_demo/demo.h"
#include "tools/distributed_network_demo/pace.h"
#include "tools/distributed_network_demo/round_trips.h"

enum { kPerSecond = 1000, kBurst = 64 };

typedef struct {
  Demo* demo;
  bool balances;
  raft_node_id_t to; /* of all messages, unless it balances */
  uint64_t asked_of[kNodesMax + 1], answers_of[kNodesMax + 1]; /* by node */
  RoundTrips trips;
  uint64_t delivered, no_receiver, not_sent, unknown; /* outcomes */
  uint64_t received, answered;                        /* questions of others */
  uint64_t skipped;                                   /* not accepted: no link, no room */
  uint64_t stray;                                     /* answers to nothing that was asked */
  bool told_no_receiver, told_refused;
  int failed; /* an exit code once the attachment is lost; else 0 */
} PointToPoint;

/* The next higher peer, or the lowest; this node itself when it has no peers. */
static raft_node_id_t next_node(const dist_net_node_info_t* node) {
  raft_node_id_t lowest = 0, higher = 0;
  for (uint32_t i = 0; i < node->peer_count; ++i) {
    const raft_node_id_t peer = node->peers[i];
    if (lowest == 0 || peer < lowest) lowest = peer;
    if (peer > node->node_id && (higher == 0 || peer < higher)) higher = peer;
  }
  return higher != 0 ? higher : lowest != 0 ? lowest : node->node_id;
}

static void report_no_receiver(PointToPoint* run, raft_node_id_t node) {
  if (run->told_no_receiver) return;
  run->told_no_receiver = true;
  printf(
      "! no receiver on node %u: the message came to that node, and no program there has bound\n"
      "  its type; start the demo there too:\n"
      "  distributed_network_demo --node-id %u --scenario %u --duration %u\n",
      node, node, run->demo->options.scenario, run->demo->options.duration_s);
}

static void report_refused(PointToPoint* run, raft_node_id_t node, dist_net_error_t error) {
  if (run->told_refused) return;
  run->told_refused = true;
  printf("! not accepted: %s\n", dist_net_last_error());
  if (error == DIST_NET_NOT_CONNECTED && node != 0) {
    printf("  no link to node %u: does that node run? it is tried again all the while\n", node);
  }
}

static void send_question(PointToPoint* run, int64_t now) {
  const DemoMessage payload = {.number = run->trips.sent};
  dist_net_outgoing_t message = {
      .node = run->balances ? load_balancer_select_node(LOAD_BALANCER_ROUND_ROBIN, nullptr, 0)
                            : run->to,
      .type = kQuestion,
      .priority = DIST_NET_PRIORITY_NORMAL,
      .flags = DIST_NET_WANT_OUTCOME,
      .token = payload.number,
      .payload = &payload,
      .size = sizeof payload,
  };
  /* Node 0: no healthy node is left. */
  if (message.node != 0 && dist_net_send(nullptr, &message, 1) == 1) {
    ++run->asked_of[message.node];
    note_sent(&run->trips, now);
    return;
  }
  const dist_net_error_t error = dist_net_error_details().error;
  ++run->skipped;
  if (error == DIST_NET_DISCONNECTED) run->failed = kExitUnreachable;
  report_refused(run, message.node, error);
  if (run->balances && message.node != 0) load_balancer_take_back(message.node);
}

static void answer(PointToPoint* run, const dist_net_message_t* question) {
  /* dist_net_send_message is the short way: one node, a copy, no outcome asked for. */
  ++run->received;
  if (dist_net_send_message(question->from, kAnswer, question->payload, question->size,
                            question->priority) == DIST_NET_SUCCESS) {
    ++run->answered;
  }
}

/* A payload may be of any size and content: another program chose it. */
static void take_answer(PointToPoint* run, const dist_net_message_t* message, int64_t now) {
  DemoMessage payload;
  const bool fits = run->asked_of[message->from] > 0 && message->size == sizeof payload;
  if (fits) memcpy(&payload, message->payload, sizeof payload);
  if (!fits || !note_answer(&run->trips, payload.number, now)) {
    ++run->stray;
    return;
  }
  ++run->answers_of[message->from];
  const int64_t took_ns = run->trips.took_ns[run->trips.answered - 1];
  if (run->balances) load_balancer_report_request_result(message->from, true, (uint64_t)took_ns);
}

static uint32_t receive(PointToPoint* run) {
  dist_net_message_t messages[kBurst];
  const int32_t count = dist_net_receive(nullptr, messages, kBurst);
  if (count < 0) {
    run->failed = kExitUnreachable;
    return 0;
  }
  const int64_t now = now_ns();
  for (int32_t i = 0; i < count; ++i) {
    if (messages[i].type == kQuestion) {
      answer(run, &messages[i]);
    } else {
      take_answer(run, &messages[i], now);
    }
  }
  /* Until here the payloads lay in the memory shared with the node. */
  if (count > 0) dist_net_release(nullptr, messages, (uint32_t)count);
  return (uint32_t)count;
}

static void collect_outcomes(PointToPoint* run) {
  dist_net_outcome_report_t reports[kBurst];
  int32_t count = 0;
  while ((count = dist_net_poll_outcomes(nullptr, reports, kBurst)) > 0) {
    for (int32_t i = 0; i < count; ++i) {
      if (run->balances && reports[i].outcome != DIST_NET_DELIVERED) {
        load_balancer_report_request_result(reports[i].node, false, 0);
      }
      switch (reports[i].outcome) {
        case DIST_NET_DELIVERED:
          ++run->delivered;
          break;
        case DIST_NET_NO_RECEIVER:
          ++run->no_receiver;
          report_no_receiver(run, reports[i].node);
          break;
        case DIST_NET_NOT_SENT:
          ++run->not_sent;
          break;
        case DIST_NET_UNKNOWN:
          ++run->unknown;
          break;
      }
    }
  }
}

static uint64_t resolved(const PointToPoint* run) {
  return run->delivered + run->no_receiver + run->not_sent + run->unknown;
}

/* A health check runs on one node alone. "No receiver" is the other node's reply, too. */
static bool is_healthy_alone(const PointToPoint* run) {
  return !run->balances && run->failed == 0 && run->no_receiver > 0 &&
         run->no_receiver == resolved(run) && dist_net_is_connected(nullptr, run->to);
}

static void print_line(PointToPoint* run, uint32_t second) {
  NumberText sent, delivered, answers, received;
  TimeText median;
  printf("%4u%11s%12s%11s%12s   %s\n", second, grouped(run->trips.sent, &sent),
         grouped(run->delivered, &delivered), grouped(run->trips.answered, &answers),
         grouped(run->received, &received), time_text(take_median_ns(&run->trips), &median));
  fflush(stdout);
}

/* Sends on schedule until the time is over, then only answers and listens for a moment more. */
static void exchange(PointToPoint* run) {
  Pace pace = begin_pace(now_ns(), run->demo->options.duration_s, kPerSecond);
  for (int64_t now = now_ns(); run->failed == 0 && !is_over(&pace, now); now = now_ns()) {
    if (is_interrupted(run->demo)) end_early(&pace, now);
    while (take_due(&pace, now)) send_question(run, now);
    const uint32_t received = receive(run);
    collect_outcomes(run);
    const uint32_t second = take_second(&pace, now);
    if (second != 0) print_line(run, second);
    if (received == 0) (void)dist_net_wait(nullptr, idle_us(&pace, now));
  }
}

static void print_summary(PointToPoint* run) {
  NumberText a, b, c, d;
  TimeText p50, p90, p99, most;
  const uint64_t sent = run->trips.sent, answers = run->trips.answered;
  finish_round_trips(&run->trips);
  printf("\nsent        %s messages", grouped(sent, &a));
  if (!run->balances) printf(" to node %u", run->to);
  if (run->skipped > 0) printf("; %s more were not accepted", grouped(run->skipped, &b));
  for (uint32_t node = 1; run->balances && node <= kNodesMax; ++node) {
    if (run->asked_of[node] == 0) continue;
    printf("\nnode %-6u chosen %s times, answered %s", node, grouped(run->asked_of[node], &a),
           grouped(run->answers_of[node], &b));
  }
  printf("\noutcomes    %s delivered, %s no receiver, %s not sent, %s unknown",
         grouped(run->delivered, &a), grouped(run->no_receiver, &b), grouped(run->not_sent, &c),
         grouped(run->unknown, &d));
  if (resolved(run) < sent) printf(", %s still open", grouped(sent - resolved(run), &a));
  printf("\nanswers     %s; lost %s (delivered, and no answer came)\n", grouped(answers, &a),
         grouped(run->delivered > answers ? run->delivered - answers : 0, &b));
  if (run->stray > 0)
    printf("            %s more answered nothing sent\n", grouped(run->stray, &a));
  printf("received    %s messages of other nodes, answered %s\n", grouped(run->received, &a),
         grouped(run->answered, &b));
  printf("round trip  p50 %s, p90 %s, p99 %s, max %s\n",
         time_text(percentile_ns(&run->trips, 50), &p50),
         time_text(percentile_ns(&run->trips, 90), &p90),
         time_text(percentile_ns(&run->trips, 99), &p99),
         time_text(percentile_ns(&run->trips, 100), &most));
  if (run->failed != 0) printf("! the node is gone: %s\n", dist_net_last_error());
  if (is_healthy_alone(run)) {
    printf("healthy: node %u confirmed each message; only answers need a demo there\n", run->to);
  } else if (run->delivered == 0) {
    printf("nothing was delivered\n");
  }
}

static void explain(const PointToPoint* run) {
  if (run->balances) {
    printf(
        "load_balancer_select_node      chooses the node for each of %d messages a second, in "
        "turn\n"
        "load_balancer_report_request_result\n"
        "                               says how each ended: a node that fails is left out\n",
        kPerSecond);
    return;
  }
  printf(
      "dist_net_send                  %d messages a second to node %u, asking for each one's\n"
      "                               outcome (DIST_NET_WANT_OUTCOME)\n",
      kPerSecond, run->to);
  if (run->to == run->demo->node.node_id) printf("! no other node is configured: it asks itself\n");
}

int run_point_to_point(Demo* demo, bool balances) {
  PointToPoint run = {.demo = demo, .balances = balances, .to = next_node(&demo->node)};
  if (balances && load_balancer_init() != DIST_NET_SUCCESS) {
    return fail(kExitFailed, "%s\n  fix: ringroad deploy --cluster-size 3", dist_net_last_error());
  }
  int code = bind_type(kQuestion, "questions");
  if (code == -1) code = bind_type(kAnswer, "answers");
  if (code != -1) return code;
  if (!make_round_trips(&run.trips, (size_t)kPerSecond * (demo->options.duration_s + 1))) {
    return fail(kExitFailed, "out of memory");
  }
  explain(&run);
  printf("\n   s       sent   delivered    answers    received   round trip p50\n");
  exchange(&run);
  print_summary(&run);
  free_round_trips(&run.trips);
  if (run.failed != 0) return run.failed;
  return run.delivered > 0 || is_healthy_alone(&run) ? kExitOk : kExitFailed;
}
