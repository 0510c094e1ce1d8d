/* Scenario 3: what the nodes agree on. Each call of the registry once, explained with what it
 * answered and how long it took; then writes and reads one after the other for the duration.
 *
 * Every write, and every linearizable read, takes a round among the nodes: a majority has it before
 * the program is told.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tools/distributed_network_demo/agreement.h"
#include "tools/distributed_network_demo/pace.h"
#include "tools/distributed_network_demo/round_trips.h"

enum { kTimeoutMs = 5000, kKindMax = 1000000, kEventsMax = 16 };

typedef struct {
  Demo* demo;
  dist_registry_t* registry;
  char color[32], presence[32], all[32], end[32]; /* keys: this node's, and the range of them */
  int64_t began_ns;                               /* the step under way */
  int code;                                       /* an exit code once a step failed, else -1 */
} Agreement;

static void begin_step(Agreement* run) { run->began_ns = now_ns(); }

/* Ends a step: a line of the call, what it did, and how long that took. */
__attribute__((format(printf, 4, 5))) static bool end_step(Agreement* run, const char* call,
                                                           dist_registry_error_t error,
                                                           const char* format, ...) {
  const int64_t took = now_ns() - run->began_ns;
  if (error != DIST_REGISTRY_OK) {
    run->code = report_registry_error(run->demo, call, error);
    return false;
  }
  char text[160];
  TimeText time;
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  printf("%-30s %s (%s)\n", call, text, time_text(took, &time));
  return true;
}

static dist_registry_error_t swap(Agreement* run, const char* from, const char* to) {
  const dist_registry_compare_t compare = {
      .condition = DIST_REGISTRY_IF_VALUE, .expected = from, .expected_size = strlen(from)};
  return dist_registry_compare_and_swap(run->registry, run->color, strlen(run->color), &compare, to,
                                        strlen(to), 0, kTimeoutMs, nullptr);
}

static bool show_keys(Agreement* run, uint64_t* revision) {
  dist_registry_t* registry = run->registry;
  const size_t size = strlen(run->color);
  dist_registry_result_t result;
  dist_registry_item_t item;
  begin_step(run);
  dist_registry_error_t error =
      dist_registry_put(registry, run->color, size, "blue", 4, 0, kTimeoutMs, &result);
  if (!end_step(run, "dist_registry_put", error, "%s = blue, as revision %llu", run->color,
                (unsigned long long)result.revision)) {
    return false;
  }
  *revision = result.revision;
  begin_step(run);
  error =
      dist_registry_get(registry, run->color, size, DIST_REGISTRY_LINEARIZABLE, kTimeoutMs, &item);
  if (!end_step(run, "dist_registry_get", error, "linearizable: %.*s, the last write anywhere",
                error == DIST_REGISTRY_OK ? (int)item.value_size : 0,
                error == DIST_REGISTRY_OK ? (const char*)item.value : "")) {
    return false;
  }
  begin_step(run);
  error = dist_registry_get(registry, run->color, size, DIST_REGISTRY_STALE, kTimeoutMs, &item);
  /* A node that is behind may not have the key yet: that is what stale means. */
  const bool is_behind = error == DIST_REGISTRY_NOT_FOUND;
  if (!end_step(run, "dist_registry_get", is_behind ? DIST_REGISTRY_OK : error,
                "stale: %.*s, what this node knows, without asking",
                error == DIST_REGISTRY_OK ? (int)item.value_size : 7,
                error == DIST_REGISTRY_OK ? (const char*)item.value : "nothing")) {
    return false;
  }
  begin_step(run);
  error = swap(run, "blue", "red");
  if (!end_step(run, "dist_registry_compare_and_swap", error, "blue became red")) return false;
  begin_step(run);
  error = swap(run, "blue", "green");
  if (error == DIST_REGISTRY_OK) error = DIST_REGISTRY_BAD_REQUEST;
  return end_step(run, "dist_registry_compare_and_swap",
                  error == DIST_REGISTRY_COMPARE_FAILED ? DIST_REGISTRY_OK : error,
                  "from blue again: refused, it is red by now");
}

static bool show_lease(Agreement* run) {
  dist_registry_t* registry = run->registry;
  uint64_t lease = 0;
  dist_registry_result_t result = {0};
  begin_step(run);
  dist_registry_error_t error = dist_registry_lease_grant(registry, 10000, kTimeoutMs, &lease);
  if (!end_step(run, "dist_registry_lease_grant", error, "lease %llu lives 10 s after each keep",
                (unsigned long long)lease)) {
    return false;
  }
  begin_step(run);
  error = dist_registry_put(registry, run->presence, strlen(run->presence), "here", 4, lease,
                            kTimeoutMs, nullptr);
  if (!end_step(run, "dist_registry_put", error, "%s = here, as long as the lease lives",
                run->presence)) {
    return false;
  }
  begin_step(run);
  error = dist_registry_lease_keep_alive(registry, lease, kTimeoutMs);
  if (!end_step(run, "dist_registry_lease_keep_alive", error, "10 s more")) return false;
  begin_step(run);
  error = dist_registry_lease_revoke(registry, lease, kTimeoutMs, &result);
  return end_step(run, "dist_registry_lease_revoke", error, "the lease is gone, and %u key with it",
                  result.deleted);
}

static bool show_watch(Agreement* run, uint64_t revision) {
  static const char* const kTypes[] = {"put", "deleted", "expired"};
  dist_registry_event_t events[kEventsMax];
  dist_registry_watch_t watch = {.next_revision = revision};
  begin_step(run);
  const dist_registry_error_t error =
      dist_registry_watch(run->registry, run->all, strlen(run->all), run->end, strlen(run->end),
                          kTimeoutMs, events, kEventsMax, &watch);
  if (!end_step(run, "dist_registry_watch", error, "%u events from revision %llu on", watch.count,
                (unsigned long long)revision)) {
    return false;
  }
  for (uint32_t i = 0; i < watch.count; ++i) {
    const dist_registry_item_t* item = &events[i].item;
    printf("%30s %llu: %s %.*s\n", "", (unsigned long long)item->modified, kTypes[events[i].type],
           (int)item->key_size, (const char*)item->key);
  }
  return true;
}

static bool show_log(Agreement* run) {
  uint64_t position = 0;
  dist_registry_entry_t entry;
  uint32_t count = 1;
  begin_step(run);
  dist_registry_error_t error =
      dist_registry_append(run->registry, "an entry", 8, kTimeoutMs, &position);
  if (!end_step(run, "dist_registry_append", error, "position %llu of the log that all share",
                (unsigned long long)position)) {
    return false;
  }
  begin_step(run);
  error = dist_registry_read_log(run->registry, position, kTimeoutMs, &entry, &count, nullptr);
  return end_step(run, "dist_registry_read_log", error, "%u from there on: \"%.*s\"", count,
                  error == DIST_REGISTRY_OK && count > 0 ? (int)entry.size : 0,
                  error == DIST_REGISTRY_OK && count > 0 ? (const char*)entry.data : "");
}

/* ---- for the duration ---- */

typedef enum { kWrites, kReads, kStaleReads, kKinds } MeasuredKind;

static bool measure_one(Agreement* run, MeasuredKind kind, RoundTrips* trips) {
  const size_t size = strlen(run->color);
  dist_registry_item_t item;
  const uint64_t number = trips->sent;
  note_sent(trips, now_ns());
  const dist_registry_error_t error =
      kind == kWrites
          ? dist_registry_put(run->registry, run->color, size, &number, sizeof number, 0,
                              kTimeoutMs, nullptr)
          : dist_registry_get(run->registry, run->color, size,
                              kind == kReads ? DIST_REGISTRY_LINEARIZABLE : DIST_REGISTRY_STALE,
                              kTimeoutMs, &item);
  if (error == DIST_REGISTRY_OK) return note_answer(trips, number, now_ns());
  run->code = report_registry_error(
      run->demo, kind == kWrites ? "dist_registry_put" : "dist_registry_get", error);
  return false;
}

static void measure(Agreement* run, RoundTrips* trips) {
  printf("\n   s      writes       p50       reads       p50       stale       p50\n");
  Pace pace = begin_pace(now_ns(), run->demo->options.duration_s, 1);
  size_t shown[kKinds] = {0};
  for (int64_t now = now_ns(); now < pace.end_ns && run->code == -1; now = now_ns()) {
    if (is_interrupted(run->demo) || trips[kWrites].sent == kKindMax) break;
    for (int kind = 0; kind < kKinds && run->code == -1; ++kind) {
      (void)measure_one(run, (MeasuredKind)kind, &trips[kind]);
    }
    const uint32_t second = take_second(&pace, now_ns());
    if (second == 0) continue;
    printf("%4u", second);
    for (int kind = 0; kind < kKinds; ++kind) {
      NumberText count;
      TimeText median;
      printf("%12s%10s", grouped(trips[kind].answered - shown[kind], &count),
             time_text(take_median_ns(&trips[kind]), &median));
      shown[kind] = trips[kind].answered;
    }
    printf("\n");
    fflush(stdout);
  }
}

static void print_kind(const char* name, RoundTrips* trips) {
  NumberText count, rate;
  TimeText half, most;
  int64_t sum_ns = 0;
  for (size_t i = 0; i < trips->answered; ++i) sum_ns += trips->took_ns[i];
  const double seconds = (double)sum_ns / 1e9;
  finish_round_trips(trips);
  printf("%-11s %s; p50 %s, p99 %s; %s a second, one at a time\n", name,
         grouped(trips->answered, &count), time_text(percentile_ns(trips, 50), &half),
         time_text(percentile_ns(trips, 99), &most),
         grouped(seconds > 0 ? (uint64_t)((double)trips->answered / seconds) : 0, &rate));
}

static void measure_and_sum_up(Agreement* run) {
  static const char* const kNames[] = {"writes", "reads", "stale reads"};
  RoundTrips trips[kKinds] = {};
  bool is_made = true;
  for (int kind = 0; kind < kKinds; ++kind) is_made &= make_round_trips(&trips[kind], kKindMax);
  if (is_made) {
    measure(run, trips);
    printf("\n");
    for (int kind = 0; kind < kKinds; ++kind) print_kind(kNames[kind], &trips[kind]);
  } else {
    run->code = fail(kExitFailed, "no memory for its measurements");
  }
  for (int kind = 0; kind < kKinds; ++kind) free_round_trips(&trips[kind]);
}

int run_consensus(Demo* demo) {
  Agreement run = {.demo = demo, .code = -1};
  const unsigned node = demo->node.node_id;
  snprintf(run.color, sizeof run.color, "demo/%u/color", node);
  snprintf(run.presence, sizeof run.presence, "demo/%u/presence", node);
  snprintf(run.all, sizeof run.all, "demo/%u/", node);
  snprintf(run.end, sizeof run.end, "demo/%u0", node); /* '0' follows '/' */
  const int code = open_registry(demo, &run.registry);
  if (code != -1) return code;
  uint64_t revision = 0;
  if (show_keys(&run, &revision) && show_lease(&run) && show_watch(&run, revision) &&
      show_log(&run)) {
    measure_and_sum_up(&run);
    (void)dist_registry_delete_range(run.registry, run.all, strlen(run.all), run.end,
                                     strlen(run.end), kTimeoutMs, nullptr);
  }
  dist_registry_close(run.registry);
  return run.code == -1 ? kExitOk : run.code;
}
