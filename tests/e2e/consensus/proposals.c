/* Proposes to the cluster's log of applications and reads it back, by the C API: its arguments are
 * a node and its configuration. Prints what does not hold, and ends with how much that was. */
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dataplane/client/dist_registry.h"

#define TIMEOUT_MS 10000u
/* More than the 8 MB to which the test limits the log. */
#define LARGE_BYTES ((size_t)60000)
#define LARGE_COUNT 400

enum { kThreads = 8, kEach = 200, kPipelined = 50000 };

static int failures = 0;

static int check(int is_true, const char* what) {
  if (!is_true) {
    printf("not so: %s (%s)\n", what, dist_net_last_error());
    ++failures;
  }
  return is_true;
}

static void read_back(dist_registry_t* registry) {
  dist_registry_entry_t entries[4];
  uint32_t count = 4;
  check(
      dist_registry_read_log(registry, 1, TIMEOUT_MS, entries, &count, nullptr) == DIST_REGISTRY_OK,
      "the log is read");
  if (!check(count == 2, "it holds two entries")) return;
  check(entries[0].position == 1 && entries[0].size == 3 && !memcmp(entries[0].data, "one", 3),
        "the first is \"one\"");
  check(entries[1].position == 2 && entries[1].size == 3 && !memcmp(entries[1].data, "two", 3),
        "the second is \"two\"");
}

static void fill(void) {
  char* large = calloc(1, LARGE_BYTES);
  if (!check(large != nullptr, "there is memory")) return;
  for (int i = 0; i < LARGE_COUNT; ++i) {
    if (!check(dist_net_propose(large, LARGE_BYTES, TIMEOUT_MS) == DIST_NET_SUCCESS,
               "a large payload is agreed on")) {
      break;
    }
  }
  free(large);
}

static void read_what_is_gone(dist_registry_t* registry) {
  dist_registry_entry_t entry;
  uint32_t count = 1;
  uint64_t gone = 0;
  check(dist_registry_read_log(registry, 1, TIMEOUT_MS, &entry, &count, &gone) ==
            DIST_REGISTRY_COMPACTED,
        "who asks for what is gone is told so");
  check(gone > kPipelined, "and up to where");
  count = 1;
  check(dist_registry_read_log(registry, gone + 1, TIMEOUT_MS, &entry, &count, nullptr) ==
                DIST_REGISTRY_OK &&
            count == 1 && entry.position == gone + 1 && entry.size == LARGE_BYTES,
        "what follows is there");
}

static void* propose_some(void* thread) {
  for (uint32_t i = 0; i < kEach; ++i) {
    const uint32_t entry[2] = {*(uint32_t*)thread, i};
    if (dist_net_propose(entry, sizeof entry, TIMEOUT_MS) != DIST_NET_SUCCESS) abort();
  }
  return nullptr;
}

/* Waits only by the handle's descriptor. `next` has the number that each writer's next entry has.
 */
static void read_by_event_loop(dist_registry_t* registry, uint64_t* position, uint32_t entries,
                               uint32_t* next) {
  for (const uint64_t end = *position + entries; *position < end;) {
    struct pollfd waiting = {dist_registry_event_fd(registry), POLLIN, 0};
    const int timeout_ms = dist_registry_arm(registry, *position);
    poll(&waiting, 1, timeout_ms);
    dist_registry_disarm(registry);
    dist_registry_write_t writes[512];
    uint32_t count = 512;
    dist_registry_poll_writes(registry, 0, writes, &count);
    for (uint32_t i = 0; i < count; ++i) {
      if (!check(writes[i].error == DIST_REGISTRY_OK, "a pipelined proposal is stored")) return;
    }
    dist_registry_entry_t read[100];
    count = 100;
    if (!check(dist_registry_read_log(registry, *position, 0, read, &count, nullptr) == 0,
               "an event loop reads the log")) {
      return;
    }
    for (uint32_t i = 0; i < count; ++i) {
      uint32_t entry[2];
      memcpy(entry, read[i].data, sizeof entry);
      if (!check(read[i].position == (*position)++ && entry[1] == next[entry[0]]++,
                 "each writer's entries come once and in order")) {
        return;
      }
    }
  }
}

static void write_from_threads_and_in_batches(dist_registry_t* registry) {
  uint64_t position = 3, token = 0;
  uint32_t numbers[kThreads], next[kThreads + 1] = {0};
  pthread_t threads[kThreads];
  for (uint32_t i = 0; i < kThreads; ++i) {
    numbers[i] = i;
    pthread_create(&threads[i], nullptr, propose_some, &numbers[i]);
  }
  read_by_event_loop(registry, &position, kThreads * kEach, next);
  for (uint32_t i = 0; i < kThreads; ++i) pthread_join(threads[i], nullptr);

  dist_registry_set_window(registry, kPipelined, SIZE_MAX);
  for (uint32_t i = 0; i <= kPipelined; ++i) {
    const uint32_t entry[2] = {kThreads, i};
    const dist_registry_error_t error =
        dist_registry_propose_async(registry, entry, sizeof entry, 10 * TIMEOUT_MS, i);
    if (!check(error == (i < kPipelined ? DIST_REGISTRY_OK : DIST_REGISTRY_BUSY),
               "the window holds as many as it was set to")) {
      return;
    }
  }
  read_by_event_loop(registry, &position, kPipelined, next);
  check(dist_registry_last_stored(registry, TIMEOUT_MS, &token) == 0 && token == kPipelined - 1,
        "the last one is stored");
}

int main(int argc, char** argv) {
  dist_registry_t* registry = nullptr;
  if (argc != 3) return 2;
  check(dist_net_init((raft_node_id_t)strtoul(argv[1], nullptr, 10), argv[2], nullptr, nullptr) ==
                DIST_NET_SUCCESS &&
            dist_net_start(nullptr, 0) == DIST_NET_SUCCESS,
        "the node is there");
  check(dist_net_propose("one", 3, TIMEOUT_MS) == DIST_NET_SUCCESS, "\"one\" is agreed on");
  check(dist_net_propose("two", 3, TIMEOUT_MS) == DIST_NET_SUCCESS, "\"two\" is agreed on");
  if (check(dist_registry_open(nullptr, &registry) == DIST_NET_SUCCESS, "the registry opens")) {
    read_back(registry);
    write_from_threads_and_in_batches(registry);
    fill();
    read_what_is_gone(registry);
    dist_registry_close(registry);
  }
  dist_net_stop();
  return failures;
}
