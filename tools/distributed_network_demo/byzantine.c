/* Scenario 6: what a program sees of a member that lies. It counts up by compare-and-swap and reads
 * each number back, while another node is restarted as a liar. The program does nothing about it:
 * its own node believes only what a quorum has signed.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/distributed_network_demo/agreement.h"
#include "tools/distributed_network_demo/deploy_command.h"
#include "tools/distributed_network_demo/pace.h"

enum { kTimeoutMs = 5000 };
static const int64_t kHonestNs = 900000000; /* less than the shortest duration */
static const int64_t kLookEveryNs = 50000000;

typedef struct {
  Demo* demo;
  dist_registry_t* registry;
  char key[48];
  uint64_t count;
  bool is_unsure; /* a write had no answer, and may have counted */
  uint64_t reads, wrong, unanswered;
  DeployCommand lie;
  bool is_proven;
  uint64_t count_at_lie;
  int code; /* an exit code once a call failed for good, else -1 */
} Counting;

static uint64_t bit_of(uint32_t node) { return (uint64_t)1 << (node - 1); }

static int refuse_cluster(const char* why) {
  return fail(kExitFailed,
              "%s\n"
              "  fix: ringroad deploy --byzantine --cluster-size 4    (destroy "
              "this deployment first)",
              why);
}

/* A node that has lied before lies again, so the cluster has no more liars than it had. */
static int choose_liar(Counting* run) {
  const uint32_t own = run->demo->node.node_id;
  dist_consensus_byzantine_t status;
  const dist_registry_error_t error = dist_consensus_byzantine(run->registry, kTimeoutMs, &status);
  if (error == DIST_REGISTRY_OTHER_MODE) {
    return refuse_cluster("this cluster agrees by Raft, which survives no liar");
  }
  if (error != DIST_REGISTRY_OK) {
    return report_registry_error(run->demo, "dist_consensus_byzantine", error);
  }
  if (status.liars_max == 0) return refuse_cluster("fewer than 4 voters survive no liar");
  if ((status.accused & bit_of(own)) != 0) {
    return fail(kExitFailed,
                "node %u has lied, and a program has to trust its own node\n"
                "  fix: start the demo with another --node-id",
                own);
  }
  const uint64_t accused = status.accused & status.voters;
  run->lie.node =
      (uint32_t)__builtin_ffsll((long long)(accused != 0 ? accused : status.voters & ~bit_of(own)));
  run->is_proven = accused != 0;
  printf("dist_consensus_byzantine       %d voters, of which %u may lie\n",
         __builtin_popcountll(status.voters), status.liars_max);
  if (run->is_proven) printf("%31snode %u is a proven liar already\n", "", run->lie.node);
  return -1;
}

static void on_error(Counting* run, const char* call, dist_registry_error_t error) {
  if (is_final(error)) {
    run->code = report_registry_error(run->demo, call, error);
    return;
  }
  ++run->unanswered;
  printf("! %s failed: %s; the next one is tried\n", call, dist_registry_strerror(error));
}

static void count_up(Counting* run) {
  const uint64_t next = run->count + 1;
  const dist_registry_compare_t compare = {.condition = DIST_REGISTRY_IF_VALUE,
                                           .expected = &run->count,
                                           .expected_size = sizeof run->count};
  const dist_registry_error_t error =
      dist_registry_compare_and_swap(run->registry, run->key, strlen(run->key), &compare, &next,
                                     sizeof next, 0, kTimeoutMs, nullptr);
  if (error == DIST_REGISTRY_OK) {
    run->count = next;
    run->is_unsure = false;
  } else if (error != DIST_REGISTRY_COMPARE_FAILED) { /* else the read finds out why */
    run->is_unsure = true;
    on_error(run, "dist_registry_compare_and_swap", error);
  }
}

static void read_back(Counting* run) {
  dist_registry_item_t item;
  const dist_registry_error_t error = dist_registry_get(
      run->registry, run->key, strlen(run->key), DIST_REGISTRY_LINEARIZABLE, kTimeoutMs, &item);
  if (error != DIST_REGISTRY_OK && error != DIST_REGISTRY_NOT_FOUND) {
    on_error(run, "dist_registry_get", error);
    return;
  }
  uint64_t read = UINT64_MAX;
  if (error == DIST_REGISTRY_OK && item.value_size == sizeof read) {
    memcpy(&read, item.value, sizeof read);
  }
  ++run->reads;
  if (read == run->count) return;
  if (run->is_unsure && read == run->count + 1) {
    run->count = read;
    run->is_unsure = false;
    return;
  }
  ++run->wrong;
  run->code = fail(kExitFailed, "%s is not %llu, as it was written", run->key,
                   (unsigned long long)run->count);
}

static void report_lie(Counting* run) {
  if (run->lie.state == kFailed) print_command("now, from another terminal", &run->lie);
  if (run->lie.state != kDone) return;
  run->count_at_lie = run->count;
  printf("! node %u lies now: it sends other blocks and votes to each peer, withholds, replays\n",
         run->lie.node);
}

static void look_for_proof(Counting* run) {
  dist_consensus_byzantine_t status;
  if (run->is_proven ||
      dist_consensus_byzantine(run->registry, kTimeoutMs, &status) != DIST_REGISTRY_OK ||
      (status.accused & bit_of(run->lie.node)) == 0) {
    return;
  }
  run->is_proven = true;
  printf(
      "dist_consensus_byzantine       node %u is a proven liar: it has signed two votes that\n"
      "                               contradict each other\n",
      run->lie.node);
}

static void count_all(Counting* run) {
  Pace pace = begin_pace(now_ns(), run->demo->options.duration_s, 1);
  uint64_t shown = 0;
  int64_t next_look_ns = pace.started_ns + kHonestNs;
  printf("\n   s      writes   node %u\n", run->lie.node);
  while (run->code == -1 && now_ns() < pace.end_ns && !is_interrupted(run->demo)) {
    count_up(run);
    if (run->code == -1) read_back(run);
    if (now_ns() >= next_look_ns) {
      next_look_ns = now_ns() + kLookEveryNs;
      if (run->lie.state == kNotBegun) {
        print_command("the demo runs", &run->lie);
        begin_command(&run->lie);
        report_lie(run);
      }
      if (poll_command(&run->lie, false)) report_lie(run);
      if (run->lie.state != kRunning) look_for_proof(run);
    }
    const uint32_t second = take_second(&pace, now_ns());
    if (second != 0) {
      NumberText writes;
      printf("%4u%12s   %s\n", second, grouped(run->count - shown, &writes),
             run->lie.state == kRunning ? "restarts"
             : run->is_proven           ? "is a proven liar"
             : run->lie.state == kDone  ? "lies"
                                        : "is honest");
      shown = run->count;
    }
    fflush(stdout);
  }
}

static void make_honest(Counting* run) {
  if (poll_command(&run->lie, true)) report_lie(run);
  if (run->lie.state == kNotBegun) return;
  DeployCommand restart = run->lie;
  restart.verb = "restart";
  if (run->lie.state == kDone) {
    print_command("the demo runs", &restart);
    begin_command(&restart);
    (void)poll_command(&restart, true);
  }
  if (restart.state == kDone) {
    printf("! node %u is honest again\n", restart.node);
  } else {
    print_command("to make it honest again", &restart);
  }
}

static void print_summary(const Counting* run) {
  NumberText count, beside, reads, failed;
  printf("\ncounter     %s writes", grouped(run->count, &count));
  if (run->lie.state == kDone) {
    printf(", %s of them beside the liar", grouped(run->count - run->count_at_lie, &beside));
  }
  printf("\nreads       %s, of which %llu wrong; %s calls failed\n", grouped(run->reads, &reads),
         (unsigned long long)run->wrong, grouped(run->unanswered, &failed));
  if (run->is_proven) {
    printf("liar        node %u, proven. The evidence stays: ringroad audit evidence --node %u\n",
           run->lie.node, run->demo->node.node_id);
  } else {
    printf("liar        none is proven%s\n",
           run->lie.state == kDone ? " yet; try a longer --duration" : "");
  }
}

static void play_with_liar(Counting* run) {
  const dist_registry_error_t error =
      dist_registry_put(run->registry, run->key, strlen(run->key), &run->count, sizeof run->count,
                        0, kTimeoutMs, nullptr);
  if (error != DIST_REGISTRY_OK) {
    run->code = report_registry_error(run->demo, "dist_registry_put", error);
    return;
  }
  printf(
      "dist_registry_compare_and_swap counts up, and dist_registry_get reads each number back: a\n"
      "                               write that is lost, repeated or changed would show\n");
  count_all(run);
  make_honest(run);
  print_summary(run);
  (void)dist_registry_delete(run->registry, run->key, strlen(run->key), kTimeoutMs, nullptr);
}

int run_byzantine(Demo* demo) {
  Counting run = {.demo = demo, .lie = {.verb = "lie", .directory = demo->options.directory}};
  snprintf(run.key, sizeof run.key, "demo/%u/counter-%d", demo->node.node_id, (int)getpid());
  run.code = open_registry(demo, &run.registry);
  if (run.code != -1) return run.code;
  run.code = choose_liar(&run);
  if (run.code == -1) play_with_liar(&run);
  dist_registry_close(run.registry);
  if (run.code != -1) return run.code;
  return run.count > 0 ? kExitOk : kExitFailed;
}
