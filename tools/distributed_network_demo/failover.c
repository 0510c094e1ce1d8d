/* Scenario 5: what a program sees of a leader's death. Writes one after the other through its node,
 * and tells how long none was acknowledged when somebody ends the leader meanwhile. The program
 * does nothing about it: its node asks the new leader, once for each write.
 */
#include <stdio.h>
#include <string.h>

#include "tools/distributed_network_demo/agreement.h"
#include "tools/distributed_network_demo/pace.h"

enum { kTimeoutMs = 1000 };
static const int64_t kGapNs = 100000000; /* less is no failover, but a busy machine */

typedef struct {
  Demo* demo;
  dist_registry_t* registry;
  raft_node_id_t leader;
  uint64_t written, unanswered;
  int64_t last_ns; /* when the last write was acknowledged */
  uint32_t gaps;
  int64_t longest_ns;
  int code;
} Failover;

static void print_how_to(const Failover* run) {
  const unsigned own = run->demo->node.node_id;
  if (run->leader == own) {
    printf(
        "! node %u, the demo's own, leads: with it the demo would lose its way to the others. "
        "Hand\n"
        "  over first, with ringroad cluster transfer-leader N, or start the demo at another "
        "node\n",
        own);
    return;
  }
  printf(
      "now, from another terminal     ringroad deploy stop %u dataplane\n"
      "and, when you have seen it     ringroad deploy start %u dataplane\n",
      run->leader, run->leader);
}

static void report_gap(Failover* run, int64_t gap_ns) {
  const raft_node_id_t before = run->leader;
  const raft_node_id_t leader = find_leader(run->registry);
  ++run->gaps;
  if (gap_ns > run->longest_ns) run->longest_ns = gap_ns;
  printf("! no write was acknowledged for %.0f ms: ", (double)gap_ns / 1e6);
  if (leader != 0 && leader != before) {
    printf("node %u led before, node %u leads now\n", before, leader);
  } else {
    printf("node %u leads as before\n", before);
  }
  if (leader != 0) run->leader = leader;
  fflush(stdout);
}

static void write_one(Failover* run) {
  char key[32];
  const int size = snprintf(key, sizeof key, "demo/%u/failover", run->demo->node.node_id);
  const uint64_t value = run->written + run->unanswered;
  const dist_registry_error_t error = dist_registry_put(run->registry, key, (size_t)size, &value,
                                                        sizeof value, 0, kTimeoutMs, nullptr);
  if (error == DIST_REGISTRY_OK) {
    const int64_t now = now_ns(), gap = now - run->last_ns;
    ++run->written;
    run->last_ns = now;
    if (gap > kGapNs) {
      report_gap(run, gap);
      run->last_ns = now_ns(); /* asking who leads took its time */
    }
  } else if (is_final(error)) {
    run->code = report_registry_error(run->demo, "dist_registry_put", error);
  } else {
    ++run->unanswered;
    printf("! a write failed: %s; the next one is tried\n", dist_registry_strerror(error));
    fflush(stdout);
  }
}

static void write_all(Failover* run) {
  Pace pace = begin_pace(now_ns(), run->demo->options.duration_s, 1);
  uint64_t shown = 0;
  printf("\n   s      writes   leader\n");
  fflush(stdout);
  run->last_ns = now_ns();
  while (run->code == -1 && now_ns() < pace.end_ns && !is_interrupted(run->demo)) {
    write_one(run);
    const uint32_t second = take_second(&pace, now_ns());
    if (second == 0) continue;
    NumberText writes;
    printf("%4u%12s   node %u\n", second, grouped(run->written - shown, &writes), run->leader);
    shown = run->written;
    fflush(stdout);
  }
}

static void print_summary(const Failover* run) {
  NumberText writes, failed;
  printf("\nwrites      %s acknowledged, %s failed or unknown\n", grouped(run->written, &writes),
         grouped(run->unanswered, &failed));
  if (run->gaps == 0) {
    printf("failover    none: no gap of more than %d ms\n", (int)(kGapNs / 1000000));
  } else {
    printf("failover    %u gap%s of more than %d ms, the longest %.0f ms\n", run->gaps,
           run->gaps == 1 ? "" : "s", (int)(kGapNs / 1000000), (double)run->longest_ns / 1e6);
  }
}

int run_failover(Demo* demo) {
  Failover run = {.demo = demo, .code = -1};
  const int code = open_registry(demo, &run.registry);
  if (code != -1) return code;
  run.leader = find_leader(run.registry);
  printf(
      "dist_registry_put              one after the other; a gap in what is acknowledged is the\n"
      "                               time in which nobody led\n");
  print_how_to(&run);
  write_all(&run);
  print_summary(&run);
  dist_registry_close(run.registry);
  if (run.code != -1) return run.code;
  return run.written > 0 ? kExitOk : kExitFailed;
}
