/* Proposes to the cluster's log of applications and reads it back, by the C API: its arguments are
 * a node and its configuration. Prints what does not hold, and ends with how much that was. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dataplane/client/dist_registry.h"

#define TIMEOUT_MS 10000u
/* More than the 64 MiB that are kept. */
#define LARGE_BYTES ((size_t)60000)
#define LARGE_COUNT 1200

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
  check(dist_registry_read_log(registry, 1, TIMEOUT_MS, entries, &count, NULL) == DIST_REGISTRY_OK,
        "the log is read");
  if (!check(count == 2, "it holds two entries")) return;
  check(entries[0].position == 1 && entries[0].size == 3 && !memcmp(entries[0].data, "one", 3),
        "the first is \"one\"");
  check(entries[1].position == 2 && entries[1].size == 3 && !memcmp(entries[1].data, "two", 3),
        "the second is \"two\"");
}

static void fill(void) {
  char* large = calloc(1, LARGE_BYTES);
  if (!check(large != NULL, "there is memory")) return;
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
  check(gone >= 2 && gone < LARGE_COUNT, "and up to where");
  count = 1;
  check(dist_registry_read_log(registry, gone + 1, TIMEOUT_MS, &entry, &count, NULL) ==
                DIST_REGISTRY_OK &&
            count == 1 && entry.position == gone + 1 && entry.size == LARGE_BYTES,
        "what follows is there");
}

int main(int argc, char** argv) {
  dist_registry_t* registry = NULL;
  if (argc != 3) return 2;
  check(dist_net_init((raft_node_id_t)atoi(argv[1]), argv[2], NULL, NULL) == DIST_NET_SUCCESS &&
            dist_net_start(NULL, 0) == DIST_NET_SUCCESS,
        "the node is there");
  check(dist_net_propose("one", 3, TIMEOUT_MS) == DIST_NET_SUCCESS, "\"one\" is agreed on");
  check(dist_net_propose("two", 3, TIMEOUT_MS) == DIST_NET_SUCCESS, "\"two\" is agreed on");
  if (check(dist_registry_open(NULL, &registry) == DIST_NET_SUCCESS, "the registry opens")) {
    read_back(registry);
    fill();
    read_what_is_gone(registry);
    dist_registry_close(registry);
  }
  dist_net_stop();
  return failures;
}
